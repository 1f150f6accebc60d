/*
 * Internals of a plan, shared by the files of this folder: jobs, their units, and the values that
 * they write.
 *
 * A plan has one job per node or group. A job is carried out by a unit, which is a conditional
 * write of all its keys.
 *
 * Errors are set without upstream's "Bad Request - ". plan_bad() adds it when a request is refused
 * as a whole; errors of single nodes are reported without it.
 */
#ifndef PLAN_PLAN_PRIVATE_H
#define PLAN_PLAN_PRIVATE_H

#include "model/db_catalog.h"
#include "model/db_references.h"
#include "noderange/noderange.h"
#include "plan/plan.h"
#include "plan/plan_effect.h"

/* The text in a group's `noderange` key while the group is being given a noderange
 * (plan_group.c). */
#define PLAN_GIVEN_NODERANGE DB_LEAVING "given a noderange"

/* The database's functions for an object that is a node, or else a group. */
static inline bool plan_find_object(const struct db *db, bool node, const char *name, uint32_t *ret)
{
	return node ? db_node_find(db, name, ret) : db_group_find(db, name, ret);
}

static inline bool plan_own_value(
	const struct db *db, bool node, uint32_t number, const char *name, struct db_value *ret)
{
	return node ? db_node_own(db, number, name, ret) : db_group_own(db, number, name, ret);
}

/* ---- names ---- */

struct plan_names {
	char **at;
	size_t n;
};
void plan_names_add(struct plan_names *names, const char *name);
void plan_names_addf(struct plan_names *names, const char *fmt, ...) PRINTF_LIKE(2, 3);
void plan_names_done(struct plan_names *names);
/* Adds the names of a comma-separated list, without the blanks around them. */
void plan_names_split(struct plan_names *names, const char *list);
/* Returns a name that occurs twice; NULL: none does. */
const char *plan_names_twice(const struct plan_names *names);

/* ---- changes ---- */

/* The new value of one attribute, in the form that etcd holds. */
struct plan_value {
	char *name;
	const struct attribute *attribute;
	bool clear; /* delete the key; the members below are unset */
	enum plan_protection protection;
	char *raw;
	size_t len;
	char *plain; /* raw with its braces undone; NULL for an expression, a secret and a hash */
	size_t plain_len;
};

struct plan_request {
	enum plan_how how;
	bool of_confluent;
	bool implied; /* it clears the other name of an attribute that another request changes */
	const struct catalog *catalog;	   /* for the names that a pattern matches */
	char *name;			   /* never an alias */
	char *value;			   /* as given */
	const struct attribute *attribute; /* NULL: name is a pattern */
	struct plan_value *
		*values; /* sorted by name; of a pattern: those that were needed so far */
	size_t n;
	struct plan_names list; /* of `groups`, and of `nodes` as a list of names */
	int64_t revision;	/* plan_seal.c: at which the value was read */
};

/* Makes a request of a change, with all checks that need no node. first: a node to be named in
 * errors; NULL for a group. patterns: allows names with '*'. attribute: the row of the name, which must outlive the
 * request; NULL: the name is unknown. */
int plan_request_init(struct plan_request *ret, const struct plan_change *change,
	const struct attribute *attribute, bool clearing_any, const char *first, bool patterns,
	struct err *err);
/* The same for a literal value, without the checks. */
void plan_request_init_value(struct plan_request *ret, const char *name, const char *value);
void plan_request_done(struct plan_request *request);
/* Returns the value for this attribute name; it is made at the first call. */
int plan_request_value(struct plan_request *request, const char *name,
	const struct plan_value **ret, struct err *err);
/* False: the request is a pattern, or changes `groups`, `nodes` or `noderange`. */
bool plan_request_has_value(const struct plan_request *request);
/* True when the object already has this value. */
bool plan_value_same(const struct plan *plan, const char *key, const struct plan_value *value,
	const struct db_value *own);

/* ---- units ---- */

struct chunk;

struct unit {
	struct plan_unit view; /* first */
	size_t job;
	struct chunk *texts;
	char *fails; /* the job fails for this reason after the unit; NULL: it does not */
};

void unit_free(struct unit *unit); /* NULL is fine */
DEFINE_CLEANUP(struct unit *, unit_free)
/* Returns a NUL-terminated copy that belongs to the unit. */
char *unit_copy(struct unit *unit, const char *text, size_t len);
/* Returns a key such as nodes/n1/location.u, which belongs to the unit. */
const char *unit_key(
	struct unit *unit, const char *folder, const char *object, const char *attribute);
void unit_compare(
	struct unit *unit, enum plan_compare_kind kind, const char *key, int64_t revision);
/* Adds the condition that the key is as the database has it, or still absent. Returns its revision. */
int64_t plan_compare_key(const struct db *db, struct unit *unit, const char *folder,
	const char *object, const char *attribute);
/* A write replaces an earlier one of the same key. key, value and from must live as long as the unit. */
void unit_put(struct unit *unit, const char *key, const char *value, size_t len,
	enum plan_protection protection, const char *from);
void unit_put_text(struct unit *unit, const char *key, const char *text); /* copies the text */
void unit_put_value(struct unit *unit, const char *key, const struct plan_value *value);
void unit_delete(struct unit *unit, const char *key);
void unit_delete_prefix(struct unit *unit, const char *prefix);
/* True: a further write of this size keeps the unit within its limits. */
bool unit_has_room(
	const struct unit *unit, const char *key, size_t len, enum plan_protection protection);
/* -E2BIG: the unit is too large for a transaction. */
int unit_check(const struct unit *unit, struct err *err);

/* ---- the plan ---- */

enum job_state {
	JOB_READY,
	JOB_IN_FLIGHT,
	JOB_RETRY,
	JOB_WAITING,
	JOB_APPLIED,
	JOB_FAILED,
	JOB_UNKNOWN
};
enum membership_change { MEMBERSHIP_KEEP, MEMBERSHIP_JOIN, MEMBERSHIP_LEAVE };

struct job {
	char *object;
	char *to;	    /* of a rename: the new name */
	int64_t number;	    /* index of its new number (id.index); -1: needs none */
	int64_t not_before; /* try again only when the database has this revision */
	size_t next_retry;  /* in the queue of struct plan */
	struct plan_names warnings, written; /* written: see plan_track() */
	uint8_t state;			     /* enum job_state */
	uint8_t membership; /* enum membership_change: of the node in plan->group */
	uint8_t stage;
	bool more;    /* the job needs another unit when the database has the present one */
	bool group;   /* the object is a group */
	bool creates; /* its latest unit creates the object */
	bool step;    /* part of a change of a group; not reported by itself */
	bool strict;  /* it is an error if somebody else has made the membership change already */
};

/* Results of plan_kind.work, besides negative errors: the unit is filled, or there is nothing to
 * write. */
enum { WORK_UNIT = 0, WORK_NOTHING = 1 };

struct plan_kind {
	const char *done; /* for reports, such as "changed" */
	/* Fills the unit of a job. WORK_NOTHING counts as applied. */
	int (*work)(struct plan *plan, const struct db *db, struct job *job, struct unit *unit,
		struct err *err);
	/* Called when all jobs of a stage have ended and the database has their changes. Begins the
	 * next stage and returns true, or returns false at the end. NULL: there is one stage
	 * only. */
	bool (*advance)(struct plan *plan, const struct db *db);
	/* The bytes that the job will store, for plan_measure(). NULL: they are not measured. */
	size_t (*space)(struct plan *plan, const struct db *db, struct job *job);
	/* How many jobs without a change one call of plan_next() may skip; 0: the default. */
	unsigned looks;
	bool deletes; /* what it stores serves a deletion */
};

/* One step of making a plan. 0: complete. -EAGAIN: a piece is done, plan->made is the position, and
 * the step must be called again. Other errors refuse the request. */
typedef int plan_make_fn(struct plan *plan, const struct db *db, struct err *err);

/* One piece of a step ends after this much work, as db_references_visit() counts it. */
#define PLAN_PIECE_WORK ((size_t)1 << 15)

struct plan_pieces {
	struct noderange_progress *noderange;
	struct plan *plan; /* not complete yet */
	plan_admit_fn *admit;
	void *admit_arg;
};

/* The objects in which one attribute mentions a deleted object. */
struct plan_referrers {
	char *attribute;
	struct plan_names groups, nodes;
};

struct backup;
struct claiming;
struct plan_record_ops;
struct undo;

struct plan {
	const struct plan_kind *kind;
	plan_make_fn *const *make; /* remaining steps of plan_make(); ends with NULL */
	plan_make_fn *const
		*review; /* the same for steps that add notes after the write; NULL: none */
	size_t made;	 /* position of the present step, in jobs or in nodes of the database */
	struct noderange_names range; /* new nodes without a job yet */
	struct plan_names names;      /* names that the present step has found */
	size_t n_found;		      /* their number, if not all names are kept */
	struct job *jobs;
	size_t n_jobs;
	size_t measured, space; /* of plan_measure(): jobs, and their bytes */
	size_t cursor;		/* index of the first job that was not tried yet */
	/* Queue of the jobs to be tried again, linked by job.next_retry: index + 1; 0: none. */
	size_t first_retry, last_retry;
	size_t in_flight; /* units that plan_next() has returned and that have no outcome yet */
	unsigned stage;
	unsigned rounds; /* repetitions of the present stage */
	bool ended;
	bool retried; /* a condition was false */
	/* A search for references: the nodes that it is about, the objects that are still to be visited, and the result. */
	struct bitset subjects;
	struct db_objects suspects;
	struct plan_referrers *referrers;
	size_t n_referrers;
	size_t longest_name; /* see plan_node_measure_names() */
	char *stopped;	     /* reason given to plan_stop() */
	char *why;	     /* reason of the first failure */
	const char *remedy;  /* static text: how to complete interrupted work */
	int64_t revision;

	struct plan_request *requests;
	size_t n_requests;
	struct catalog *catalog; /* has the rows of the requests */
	char *group;		 /* that the request changes, or whose members change */
	char *to; /* new name of the group, or expression for the new names of nodes */
	bool create;
	bool removes_nodes;		       /* the nodes are deleted or renamed */
	bool new_group;			       /* the group did not exist when the plan was made */
	bool about_group;		       /* the request is for a group, not for nodes */
	size_t numbers;			       /* of new nodes that need one */
	int64_t numbers_above;		       /* see plan_numbers_above() */
	int64_t first_number;		       /* 0: not assigned yet */
	struct backup *backup;		       /* of a restore */
	struct undo *undo;		       /* of plan_new_undo() */
	struct claiming *claiming;	       /* of a claim */
	const struct plan_record_ops *records; /* of plan_new_records() */
	void *records_arg;
	struct history_entry *history; /* see plan_set_history() */
	void (*release_history)(struct history_entry *entry);
	struct plan_names notes;
	bool deferrable;
	struct deployment deployment; /* of a report; else zeroed */
	bool superseded;
	bool tracks; /* plan_track() */
	plan_same_secret_fn *same_secret;
	void *same_secret_arg;
};

/* Notes the attributes that an applied unit has written. */
void plan_note_written(struct plan *plan, struct job *job, const struct plan_unit *unit);

struct plan *plan_alloc(const struct plan_kind *kind);
/* Functions that make a plan in pieces begin with plan_resume(), which returns the incomplete plan
 * or NULL, and end with plan_make(), which takes over the plan and runs the steps in plan->make. */
struct plan *plan_resume(struct plan_pieces *pieces);
int plan_make(struct plan **ret, struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	struct err *err);
/* False: the plan may not keep so many nodes now; see plan_pieces_set_admit(). */
bool plan_pieces_admit(const struct plan_pieces *pieces, size_t nodes);
/* Index after the last job of the present piece. cost: of a job, in multiples of a look at a
 * node. */
size_t plan_piece_end(const struct plan *plan, size_t cost);
/* The same for n objects that are not jobs. */
size_t plan_piece_of(const struct plan *plan, size_t n, size_t cost);
/* Copies the name. The result is valid until the next job is added. */
struct job *plan_add_job(struct plan *plan, const char *name);
/* Repeats a job in the present stage, when the database has this revision. */
void plan_redo(struct plan *plan, size_t job, int64_t not_before);
/* Makes the unit of a job and drops it, to find errors before anything is written. Returns the number of its
 * operations. */
int plan_rehearse(struct plan *plan, const struct db *db, struct job *job, struct err *err);
/* As plan_kind.space, for a kind whose jobs can be rehearsed. */
size_t plan_rehearse_space(struct plan *plan, const struct db *db, struct job *job);
/* What etcd stores beside a key and its value, at least: the prefix, the revisions and the entry in a page. */
#define PLAN_KEY_OVERHEAD 48
/* The least space that etcd needs for the value. An empty one counts as 0, because emptying has to work in a full database. */
size_t plan_value_space(size_t key_len, size_t len, enum plan_protection protection);
/* Marks a job as failed; none of its units may be in flight. */
void plan_fail(struct plan *plan, struct job *job, const char *why);
/* Prepends "Bad Request - " to the error. Returns -EINVAL. */
int plan_bad(struct err *err);
/* Calls plan_request_init() for all changes. */
int plan_add_requests(struct plan *plan, const struct db *db, const struct plan_change *changes,
	size_t n, const char *first, struct err *err);
struct plan_request *plan_find_request(struct plan *plan, const char *name);
/* Adds writes of all new values to the unit of a new object. Returns WORK_UNIT or a negative errno. */
int plan_put_values(struct plan *plan, const char *folder, const char *object, struct unit *unit,
	struct err *err);
/* Adds a job for each node of a noderange, in natural order. */
int plan_add_nodes(struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, struct err *err);

/* ---- notes ---- */

/* Returns a text such as "n[1:12]", cut if it is too long. The caller frees it. */
char *plan_list_names(const struct plan_names *names);
/* These two steps note the values that name a node or group of the plan, which is deleted or renamed. */
plan_make_fn plan_find_referrers;
plan_make_fn plan_note_referrers;
/* If the requests give nodes a MAC address or UUID, the plan notes after the write which other nodes have it. */
void plan_review_addresses(struct plan *plan, const struct db *db);
/* Refuses a new name that would be that of both a node and a group, with confluent's words. */
plan_make_fn plan_refuse_shared_name;
/* Note that an object to be created exists already, or that a group to be deleted does not
 * exist. */
plan_make_fn plan_note_existing;
plan_make_fn plan_note_missing;

/* ---- locks ---- */

#define PLAN_LOCKED "Request to set deployment for a node that has locked deployment"

bool plan_is_locked(const struct db *db, uint32_t node);
/* False: the plan can't change the pending profile, arming or token of any node. */
bool plan_may_arm(struct plan *plan, const struct db *db);
/* An error if the unit of this node would change one of those in spite of its lock. If the node is not locked, the unit gets
 * that as a condition. */
int plan_check_lock(struct plan *plan, const struct db *db, const char *name, struct unit *unit,
	struct err *err);
/* The same error for the unit of plan->group, and nodes that stay in that group, join it or leave it. */
int plan_check_locks(struct plan *plan, const struct db *db, const struct bitset *nodes,
	enum membership_change membership, const struct unit *unit, struct err *err);

/* ---- claims ---- */

void plan_claiming_free(struct claiming *claiming);
/* The job has failed: keeps the reason, unless the job has a result already. */
void plan_claiming_failed(struct plan *plan, const struct job *job, const char *why);

/* ---- groups ---- */

/* An error if the group is being deleted, renamed or given a noderange, so that it can't be changed
 * now. */
int plan_group_check(const struct db *db, uint32_t group, struct err *err);
/* The same, and an error if nodes can't be added to the group. */
int plan_group_check_join(const struct db *db, const char *name, uint32_t *ret, struct err *err);
/* Adds the node's new list of groups to the unit, with the conditions for it. request NULL: a new
 * node without groups. Returns WORK_UNIT, WORK_NOTHING or a negative errno. */
int plan_node_groups(const struct db *db, const char *name, const struct plan_request *request,
	struct unit *unit, struct err *err);
/* Adds or removes one node, as job->membership says, to or from plan->group. Returns as
 * plan_node_groups(). */
int plan_change_membership(struct plan *plan, const struct db *db, struct job *job,
	struct unit *unit, struct err *err);
/* Gives a new node the groups of another node. */
int plan_copy_groups(
	const struct db *db, const char *from, const char *to, struct unit *unit, struct err *err);
/* Adds the condition that the group still exists and is of the same kind. */
void plan_compare_group(const struct db *db, const char *name, struct unit *unit);

/* Adds the text that etcd has for a value of the database: with literal braces doubled. */
int plan_raw_text(const char *name, const struct db_value *value, struct buf *out);
/* Returns the same as a string. The caller frees it. */
char *plan_raw_string(const char *name, const struct db_value *value);
/* Copies all keys but `groups` and `noderange` from one name below folder to another. Adds the
 * conditions that the old object is unchanged and that the new one does not exist. number: of the
 * node or group in the database. */
int plan_copy_object(const struct db *db, const char *folder, const char *from, const char *to,
	uint32_t number, struct unit *unit, struct err *err);

/* As plan_kind.work: renames the node to job->to. */
int plan_node_rename_work(struct plan *plan, const struct db *db, struct job *job,
	struct unit *unit, struct err *err);

/* For a new object: adds the condition that its prefix has no keys, or deletes stray keys that
 * somebody left there. */
void plan_compare_none(const struct db *db, const char *prefix, struct unit *unit);

#endif
