/*
 * Inside api/: struct resource_request, one request for a resource from its path to its last frame.
 *
 * resources.c creates the request and finds the row of its table that fits the path. The row names a function,
 * which reads (listing.c, attributes.c, evaluate.c, hardware.c) or changes something (write.c, with change.c for
 * the parameters). stream.c sends long answers. The request ends exactly once: with resource_done(), with
 * resource_fail(), or when the client goes away. It is freed then.
 */
#ifndef API_RESOURCE_REQUEST_H
#define API_RESOURCE_REQUEST_H

#include "api/database.h"
#include "api/hardware.h"
#include "api/resources.h"
#include "api/server.h"
#include "base/bitset.h"
#include "base/err.h"
#include "base/list.h"
#include "plan/plan.h"
#include "write/admission.h"

#define RESOURCE_PARTS_MAX  16
#define RESOURCE_WANTED_MAX 64

struct db;
struct loop_defer;
struct loop_timer;
struct resource_request;
struct worker_job;

/* Sends the frames about one name, which is request->names[request->at]; none if that node or group was deleted
 * meanwhile. If it leaves request->sent_to set, it is called again for the same name. */
typedef void resource_emit_fn(
	struct resource_request *request, const struct db *db, const char *name);

/* Which attributes an answer lists: those that are set, all, or (for an update) only those that it changed. */
enum resource_listing { RESOURCE_CURRENT, RESOURCE_ALL, RESOURCE_CHANGED };

/* The changes that write.c makes. */
enum resource_change {
	RESOURCE_SET_NODES,
	RESOURCE_SET_GROUP,
	RESOURCE_LOCK_NODES,
	RESOURCE_CREATE_RANGE,
	RESOURCE_CREATE_NODE,
	RESOURCE_CREATE_GROUP,
	RESOURCE_DELETE_NODES,
	RESOURCE_DELETE_GROUP,
	RESOURCE_RENAME_NODES,
	RESOURCE_RENAME_GROUP,
};

struct resource_request {
	struct list link;
	struct loop *loop;
	struct api_request *req;
	const struct api_database *database;
	const struct api_hardware *hardware; /* NULL: nobody serves requests for hardware */
	const char *operation;
	const json *parameters; /* NULL: none */
	const char *doing;	/* for loop_doing() */
	char *path;
	char *parts[RESOURCE_PARTS_MAX];
	size_t n_parts;
	/* The noderange, node or group that the path names; "": none. */
	const char *scope;
	bool by_node;	  /* frames name their node: {"databynode":{…}} */
	bool about_group; /* the path begins with nodegroups */
	enum resource_listing listing;
	const char *const *items;		 /* of a collection; ends with NULL */
	const char *wanted[RESOURCE_WANTED_MAX]; /* attributes to answer with; n_wanted 0: all */
	size_t n_wanted;
	/* Set while the request waits for the database of an agent that is starting. */
	struct loop_timer *wait_timer;
	uint64_t loaded; /* api_database.progress() when it was last set */
	struct loop_defer *begin;
	/* Set while the noderange is being evaluated, which may take several turns of the loop. */
	struct noderange_progress *progress;
	struct loop_defer *again;
	void (*serve)(struct resource_request *request);
	/* An answer that is sent in slices. */
	resource_emit_fn *emit;
	char **names; /* in one allocation with their texts */
	size_t n_names, at;
	char *sent_to; /* the last attribute that was sent of a large node or group; NULL: none is sent in part */
	struct loop_defer *more;
	char *failure;	    /* the error that the answer ends with; NULL: none */
	struct err refusal; /* the error for each node */
	/* A change. */
	struct api_founding *founding; /* NULL: it does not wait for a database to be made */
	struct admission_ticket ticket;
	struct plan_pieces *pieces;
	enum resource_change change;
	struct api_write *write;
	struct worker_job *hashing; /* of a user's password */
	char **changed;		    /* full names of the changed attributes */
	size_t n_changed;
	char **new_names; /* of renamed nodes or groups, parallel to names; NULL: nothing is renamed */
	json **warnings; /* parallel to names; NULL: none are answered */
	struct resource_effect {
		json *attributes; /* that were written; NULL: nothing was */
		bool created;
	} * effects; /* parallel to names; NULL: the client has not asked for an exact answer */
};

/* ---- ending a request: both free it ---- */
void resource_done(struct resource_request *request);
/* Frees the request only: the caller has to end the request of the connection. */
struct api_request *resource_hand_over(struct resource_request *request);
/* -ENOENT is 404, -EINVAL 400, -EACCES 403, -ENOSYS 501, anything else 500. */
void resource_fail(struct resource_request *request, int rc, const char *text);
/* Call it with the result of a write, before any reply: the bridge has to know a failure that is no refusal. */
void resource_note_written(struct resource_request *request, int rc);

/* The database, for this turn of the loop; NULL: the request has failed. The last frame of the answer will tell how
 * old the copy may be. */
const struct db *resource_db(struct resource_request *request);
/* Returns the new object {name: text}. */
json *resource_pair(const char *name, const char *text);
/* Sends {name: value}, or {"databynode":{node:{name: value}}} for a noderange; takes value. */
void resource_reply_about(
	struct resource_request *request, const char *node, const char *name, json *value);
/* Adds the nodes that the path names to ret. False: return at once. Either the request has failed, or a long
 * noderange needs another turn of the loop, and then the row's function is called again from its beginning. So call
 * this before anything is sent. */
bool resource_nodes(struct resource_request *request, const struct db *db, struct bitset *ret);
/* Has the row's function called again, from its beginning, in a later turn of the loop. */
void resource_again(struct resource_request *request);
bool resource_database_is_starting(const struct api_database *database);

/* ---- stream.c ---- */

/* Calls emit for each name in order, as fast as the client reads, and ends the request. Copies the names. */
void resource_stream(struct resource_request *request, const char *const *names, size_t n,
	resource_emit_fn *emit);
void resource_stream_nodes(struct resource_request *request, const struct db *db,
	const struct bitset *nodes, resource_emit_fn *emit);

/* ---- attributes.c ---- */

/* Sends the attributes of a node or group that request->listing and request->wanted select. */
resource_emit_fn resource_emit_attributes;
/* Sends one attribute with its present value. */
void resource_emit_attribute(struct resource_request *request, const struct db *db,
	const char *object, const char *name);

/* ---- change.c ---- */

/* The parameters of a request as changes for a plan, without the parameter `name`. The texts belong to the parameters
 * or to pool. */
struct resource_changes {
	struct plan_change *at;
	size_t n;
	char **pool;
	size_t n_pool;
};
void resource_changes_done(struct resource_changes *changes);
/* -EINVAL: err is the text of a 400. */
[[nodiscard]] int resource_changes_parse(
	const json *parameters, struct resource_changes *ret, struct err *err);

/* ---- write.c ---- */

/* Frees the request's members that belong to a change. */
void resource_write_free(struct resource_request *request);

/* ---- hardware.c ---- */

/* True: resource_hardware() serves this path, unless the table in resources.c has it. */
bool resource_is_hardware(const struct resource_request *request);
/* True: the path is about this member, and resource_own() serves it. */
bool resource_is_own(const struct resource_request *request);
/* Sends an item for each path of these two kinds that is directly below the request's. */
void resource_reply_hardware_items(struct resource_request *request);

/* ---- what the table in resources.c refers to ---- */
typedef void resource_fn(struct resource_request *request);
resource_fn resource_list_nodes, resource_list_groups, resource_list_range, resource_list_items;
resource_fn resource_read_attributes, resource_read_lock;
resource_fn resource_change, resource_check_group;
resource_fn resource_read_account, resource_change_account, resource_read_uuid,
	resource_change_uuid;
resource_fn resource_evaluate, resource_abbreviate, resource_hardware, resource_own;

#endif
