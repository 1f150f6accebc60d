/*
 * The trace that requests leave: a line in this member's log (audit.c), and an entry in the history (trail.c).
 *
 * Both name all parameters of a change, but only the values of a few that are never secret.
 */
#ifndef API_AUDIT_H
#define API_AUDIT_H

#include <stddef.h>

#include "base/usec.h"
#include "record/history.h"
#include "wire/json.h"

struct api_conn;
struct api_database;
struct api_peer;
struct api_request;
struct api_server;
struct frame;
struct plan;
struct trail;

/* The limit on the lines that the refusals of one user cause. */
struct audit_limit {
	usec_t busy_until;
	unsigned long left_out;
};
#define AUDIT_LIMITS 61 /* users share one if their uids are equal modulo this */

/* Logs the request, unless it was logged before or only reads what is not secret.
 * error: why it has failed; NULL: it has not. */
void audit_request(struct api_request *req, int code, const char *error);
/* Logs that the peer may not send this message. message NULL: it may not even connect. */
void audit_forbidden(struct api_server *server, const struct api_peer *peer, const json *message);
/* Logs a change that goes to confluent unchanged, within a console. */
void audit_passed(const char *user, const char *client, const struct frame *frame);
/* True: the bridge has sent the message for confluent, which does not pass on who has asked it. */
bool audit_is_confluent(const struct api_peer *peer, const json *message);
/* True: the message is confluent's, and stores the status or a key of a node. */
bool audit_is_report(const struct api_peer *peer, const json *message);
/* Returns "location.u", "role=Operator" or "bmc cleared". The caller frees it. */
char *audit_parameter(const json *parameter);

/* What a request changes, beside the nodes of its plan. */
struct trail_change {
	const char *verb;	    /* "created"; NULL: the parameters say it all */
	const json *parameters;	    /* NULL: none */
	enum history_list list;	    /* of name */
	const char *name;	    /* of a group or an account; NULL: none */
	const char *new_name;	    /* of a group; NULL: it is not renamed */
	const char *const *members; /* further nodes that the change of a group concerns */
	size_t n_members;
	bool removes_nodes; /* which has an entry of HISTORY_REMOVED, too */
};

/* Gives the plan the entry of the command that the request is part of. Call it from the request's handler. */
void trail_add(struct api_request *req, struct plan *plan, const struct trail_change *change);
/* The plan has ended. After a failure the entry is written again without the nodes that have failed, and the next
 * request begins a new one. */
void trail_written(
	struct api_request *req, const struct api_database *database, const struct plan *plan);
/* The connection ends. */
void trail_close(struct api_conn *conn);
void trail_free(struct trail *trail); /* NULL is fine */

#endif
