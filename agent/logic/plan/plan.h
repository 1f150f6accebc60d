/*
 * struct plan: turns the request of a command into conditional writes.
 *
 * 1. plan_new_…() checks the whole request against the database. If any part is invalid, it refuses
 *    the request before anything is written.
 * 2. plan_next() returns units. A unit changes one node or group, completely or not at all; its
 *    conditions are the facts that it is based on.
 * 3. The caller (write/writer.h) packs units into transactions and reports the outcome of each
 *    unit. If a condition was false, plan_next() returns a new unit, made from the current
 *    database. If the change is impossible by then, for example because the node was deleted, the
 *    plan notes a failure and goes on with the rest.
 *
 * Some work has stages, such as the deletion of a group that nodes list. The units of a stage come
 * only after those of the stage before are applied and in the database (PLAN_WAIT). While a group
 * is being deleted or renamed, its `noderange` key holds a marker, which is not a noderange. No
 * node can then be added to the group, because every such change compares the revision of that key.
 * After an interruption the same command completes the work.
 *
 * A plan does no I/O. The secrets of the request are wiped with the plan.
 */
#ifndef PLAN_PLAN_H
#define PLAN_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "model/db.h"
#include "model/deployment.h"

struct backup;
struct history_entry;
struct plan;

/* One `name=value` of a request. */
enum plan_how {
	PLAN_TYPED,	 /* as typed: braces make an expression */
	PLAN_VALUE,	 /* taken literally */
	PLAN_EXPRESSION, /* an expression */
	PLAN_CLEAR,
	PLAN_PREPEND, /* groups, nodes: comma list put in front */
	PLAN_REMOVE,  /* groups, nodes */
	PLAN_LIST,    /* groups, nodes: replace; the value is a comma list */
	PLAN_HASHED,  /* crypted.*: a ready-made hash */
	PLAN_UNSET, /* as PLAN_VALUE, but a node that has a value by then, own or inherited, keeps it */
};

/* A name may be an alias. When existing nodes are changed, a name with '*' stands for all matching
 * attributes that the node has or inherits, except groups, id.index and deployment.lock, which must
 * not be changed by accident. A value that the object already has is not written. */
struct plan_change {
	const char *name;
	enum plan_how how;
	const char *value; /* "" with PLAN_CLEAR */
	bool of_confluent; /* confluent has checked it by its own rules: any word and any scheme of a hash is accepted */
};

#define PLAN_CHANGES_MAX 1024		   /* attributes in one request */
#define PLAN_LIST_MAX	 100		   /* groups in one change */
#define PLAN_OBJECTS_MAX ((size_t)1 << 18) /* nodes in one request */

/* The functions below copy their arguments. They fail with upstream's messages: -ENOENT "Target not
 * found - …", -EINVAL "Bad Request - …". */

/*
 * Checking a request for many nodes may take longer than one round of the loop should. With a
 * struct plan_pieces, the functions below return -EAGAIN after some milliseconds; call them again
 * with the same arguments until they return another result. The database may change in between.
 * pieces NULL: do everything in one call.
 */
struct plan_pieces;
struct plan_pieces *plan_pieces_new(void);
void plan_pieces_free(struct plan_pieces *pieces); /* NULL is fine */
/* admit is asked, with the number of nodes, before a plan keeps them from one piece to the next. If it returns false, the
 * functions below fail with -EBUSY and no text; free the pieces then. */
typedef bool plan_admit_fn(size_t nodes, void *arg);
void plan_pieces_set_admit(struct plan_pieces *pieces, plan_admit_fn *admit, void *arg);

/* Changes existing nodes. The noderange must not be empty. */
[[nodiscard]] int plan_new_node_set(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *noderange, const struct plan_change *changes,
	size_t n, struct err *err);
/* Creates nodes. names: a noderange that names them explicitly; one: it is a single name instead.
 * Existing nodes are changed as by plan_new_node_set(), without patterns, and count as created. */
[[nodiscard]] int plan_new_node_create(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *names, bool one, const struct plan_change *changes,
	size_t n, struct err *err);
[[nodiscard]] int plan_new_node_delete(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *noderange, struct err *err);
/* The same for nodes by name; missing nodes are no error. */
struct plan *plan_new_node_delete_names(const char *const *names, size_t n);
/* to: an expression, evaluated on each node. No new name may be that of an existing node, even if
 * the same request renames that node. A node with invalid keys is not renamed, because they would
 * be lost. */
[[nodiscard]] int plan_new_node_rename(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *noderange, const char *to, struct err *err);
/* Sets deployment.lock, which can't be set as an attribute. word: unlocked, locked or autolock. */
[[nodiscard]] int plan_new_node_lock(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *noderange, const char *word, struct err *err);
/* The group is changed or created first; then a change of its attribute `nodes` adds or removes the
 * members one by one. The group `everything` has no members of its own and no noderange, and can't
 * be deleted or renamed. */
[[nodiscard]] int plan_new_group_set(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, const struct plan_change *changes, size_t n,
	struct err *err);
[[nodiscard]] int plan_new_group_create(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, const struct plan_change *changes, size_t n,
	struct err *err);
/* Deleting a missing group succeeds. */
[[nodiscard]] int plan_new_group_delete(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, struct err *err);
[[nodiscard]] int plan_new_group_rename(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, const char *to, struct err *err);
/* Makes `member` (a valid name) the manager of all nodes in the noderange that have no manager, or
 * the manager "". -ENOENT: the noderange is invalid or names something that does not exist; there
 * are no other errors for the whole request. members: the names of all members, for evaluating
 * candidates. plan_each_claim() returns the result for each node. A node that is managed by
 * `member` at the end counts as applied, any other as failed. */
[[nodiscard]] int plan_new_claim(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const char *member, const char *const *members, size_t n_members,
	struct err *err);
/* The same with another member for each node. member is an index into members. */
struct plan *plan_new_assignment(const char *const *members, size_t n_members);
void plan_add_assignment(struct plan *plan, const char *node, uint32_t member);
/* Seals or hashes secrets that are in etcd in clear (db_each_clear_secret()), and corrects the
 * spelling of their names. Add each key with its value at mod_revision; line ends at the end of a
 * value are dropped. A key that is deleted in the meantime counts as applied. */
struct plan *plan_new_seal(void);
void plan_add_seal(
	struct plan *plan, const char *key, const char *value, size_t len, int64_t mod_revision);
/* Restores a backup, which must be checked and without problems. Takes over the backup. */
struct plan *plan_new_restore(struct backup *backup);
/* Changes nothing, in one unit: for an entry of history without a change in etcd. */
struct plan *plan_new_empty(void);
/* The plan carries an entry of history for its transactions (write/writer.h), and calls release at its end. */
void plan_set_history(struct plan *plan, struct history_entry *entry,
	void (*release)(struct history_entry *entry));
const struct history_entry *plan_history(const struct plan *plan); /* NULL: none */
/* The change is one of an installing node. It may wait a moment, to share a transaction with those of other nodes. */
void plan_set_deferrable(struct plan *plan);
bool plan_is_deferrable(const struct plan *plan);
/* For a plan of plan_new_node_set(): it is a report of this deployment, and fails if that has been superseded. */
void plan_set_deployment(struct plan *plan, struct deployment deployment);
bool plan_is_superseded(const struct plan *plan);
/* Wipes the secrets. No unit may be in flight. NULL is fine. */
void plan_free(struct plan *plan);
DEFINE_CLEANUP(struct plan *, plan_free)

/* How a value must be protected before it is written to etcd (write/value_encoder.h). */
enum plan_protection {
	PLAN_CLEAR_TEXT,
	PLAN_SEAL,   /* seal it for its key */
	PLAN_HASH,   /* hash it */
	PLAN_RESEAL, /* it is sealed for the key `from`: open it, and seal it for its new key */
};

enum plan_op_kind { PLAN_PUT, PLAN_DELETE, PLAN_DELETE_PREFIX };
struct plan_op {
	enum plan_op_kind kind;
	const char *key; /* relative to the prefix: "nodes/n1/location.u" */
	const char *value;
	size_t len;
	enum plan_protection protection;
	const char *from;
};

enum plan_compare_kind {
	PLAN_MOD,	/* the key's mod_revision is `revision`; 0: the key does not exist */
	PLAN_EXISTS,	/* the key exists */
	PLAN_NONE,	/* no key begins with `key` */
	PLAN_UNCHANGED, /* no key that begins with `key` was written after `revision` */
};
struct plan_compare {
	enum plan_compare_kind kind;
	const char *key;
	int64_t revision;
	/* Of PLAN_NONE: no key is expected between this prefix and those of its neighbours, whose names differ by one in
	 * the last character. So one compare of the whole range may replace theirs. */
	bool dense;
};

/* Limits of a unit, so that it fits into a transaction together with the writer's own conditions. A
 * request that needs more is refused. */
#define PLAN_UNIT_COMPARES_MAX 1800
#define PLAN_UNIT_OPS_MAX      1800
#define PLAN_UNIT_BYTES_MAX    ((size_t)900 << 10)

/* Belongs to the plan, and does not change until its outcome is reported. */
struct plan_unit {
	const char *object; /* name of the node or group, for reports */
	struct plan_compare *compares;
	size_t n_compares;
	struct plan_op *ops;
	size_t n_ops;
	size_t bytes; /* approximate size of all keys and values */
};

/* False: the unit only deletes, or is a step of a deletion. */
bool plan_unit_stores(const struct plan *plan, const struct plan_unit *unit);

/* Adds up the least space that the plan needs in etcd. Call it before plan_next(), until it returns false. */
bool plan_measure(struct plan *plan, const struct db *db);
/* The bytes of that space for the nodes and groups that the plan has not worked on yet. */
size_t plan_space_needed(const struct plan *plan);

/* The caller assigns the numbers of new nodes (id.index): plan_wants_numbers() returns how many
 * this plan still needs, and plan_give_numbers() passes the first of them. plan_next() returns
 * PLAN_WAIT until then. */
size_t plan_wants_numbers(const struct plan *plan);
/* The numbers must be greater than this one. */
int64_t plan_numbers_above(const struct plan *plan);
void plan_give_numbers(struct plan *plan, int64_t first);

enum plan_step {
	PLAN_UNIT, /* *ret is a unit: report its outcome with exactly one of the next functions */
	PLAN_WAIT, /* call again after an outcome was reported or the database has changed */
	PLAN_DONE, /* nothing is left to do, and no unit is in flight */
	PLAN_MORE, /* many jobs without a change were skipped: call again in the next round */
};
enum plan_step plan_next(struct plan *plan, const struct db *db, struct plan_unit **ret);
/* The unit was applied at this revision. */
void plan_applied(struct plan *plan, struct plan_unit *unit, int64_t revision);
/* A condition was false. The plan makes a new unit when the database has this revision, and thus
 * the reason. */
void plan_retry(struct plan *plan, struct plan_unit *unit, int64_t revision);
/* The unit was refused, or its outcome is unknown; it is not tried again. Copies `why`. */
enum plan_failure { PLAN_REFUSED, PLAN_UNKNOWN };
void plan_not_applied(
	struct plan *plan, struct plan_unit *unit, enum plan_failure failure, const char *why);
/* Returns no more units. All remaining changes count as not applied, for this reason. */
void plan_stop(struct plan *plan, const char *why);

struct plan_outcome {
	size_t wanted;	  /* nodes or groups to be changed */
	size_t applied;	  /* completely changed */
	size_t unknown;	  /* unknown outcome */
	int64_t revision; /* of the last change; answer only when the database has it */
	const char *why;  /* reason of the first failure; NULL: all were applied */
};
void plan_outcome(const struct plan *plan, struct plan_outcome *ret);
/* The number of nodes that it changes, directly or through a group. db may be NULL. */
size_t plan_reach(const struct plan *plan, const struct db *db);
/* True: that is more than PLAN_BULK. */
bool plan_is_bulk(const struct plan *plan, const struct db *db);
#define PLAN_BULK 16
/* How many nodes and groups the plan has worked on, of those that it knows by now. Takes constant time. */
void plan_progress(const struct plan *plan, size_t *ret_done, size_t *ret_all);
/* An applied change. */
struct plan_result {
	const char *object;
	const char *new_name;	     /* NULL: it was not renamed */
	const char *const *warnings; /* upstream's `_warnings` about cleared attributes */
	size_t n_warnings;
};
/* Returns the applied changes one by one, in natural order; begin with *at = 0. False: there are no
 * more. */
bool plan_next_result(const struct plan *plan, size_t *at, struct plan_result *ret);
/* The result of a claim for one node. `detail` is the argument of the callback below, "" unless
 * said otherwise. */
enum plan_claim {
	PLAN_CLAIMED,		 /* the member manages the node now */
	PLAN_CLAIM_OWN,		 /* the member managed it before */
	PLAN_CLAIM_OTHER,	 /* it has another manager; detail: its name */
	PLAN_CLAIM_NO_CANDIDATE, /* the member is no candidate; detail: the candidates */
	PLAN_CLAIM_GONE,	 /* the node was deleted */
	PLAN_CLAIM_FAILED,	 /* refused, not tried, or of unknown outcome; detail: the reason */
};
/* Calls fn for each node of a completed claim, in natural order, until fn returns false. Other
 * plans have no results. */
void plan_each_claim(const struct plan *plan,
	bool (*fn)(const char *node, enum plan_claim claim, const char *detail, void *arg),
	void *arg);
/* The numbers of nodes and groups that a restore has written. */
void plan_restored(const struct plan *plan, size_t *ret_nodes, size_t *ret_groups);
/* Returns a text such as "12 of 40 nodes were changed (n1-n12); n13-n40 were not: …" for an error;
 * the caller frees it. */
char *plan_report(const struct plan *plan);
/* A noderange of at most max bytes for the objects of the plan, new; *ret_n: their number. If names are left out, it
 * ends with ",...," and the last name. max must hold two names and these commas and dots. */
char *plan_noderange(const struct plan *plan, size_t max, size_t *ret_n);
/* Notes about side effects of the change, such as noderanges and candidates that name a deleted
 * object. Returns their number. */
size_t plan_notes(const struct plan *plan, const char *const **ret);
/* Adds notes about managers and candidates in the request that are probably mistakes. members:
 * names of all members of the collective. */
void plan_check_members(
	struct plan *plan, const struct db *db, const char *const *members, size_t n);
/* Adds notes about expressions in the request that will have no value. */
void plan_check_expressions(struct plan *plan, const struct db *db);
/* The full names of the attributes that the request changes, sorted; *ret and each name are new.
 * Patterns stand for the attributes that they matched when the plan was made. */
size_t plan_changed_names(const struct plan *plan, char ***ret);

#endif
