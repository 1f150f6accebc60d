/*
 * struct status: answers whether all is well. It gathers the facts (status/gather.h), has findings/findings.def decide,
 * and adds the findings that other members have shared (status/share.h). All of that comes from memory, so it works
 * without quorum, and on a server that is no member. It outlives the member.
 */
#ifndef STATUS_STATUS_H
#define STATUS_STATUS_H

#include "findings/findings.h"
#include "identity/runtime.h"
#include "status/parts.h"
#include "wire/json.h"

struct gather;
struct link_stream;
struct status;

struct status_env {
	const struct runtime *rt;
	const struct member_parts *parts;
	struct database *database;
	struct hooks *hooks;
	struct api_server *api;
	struct renewal *renewal;
};

/* Copies env. */
struct status *status_new(const struct status_env *env);
/* NULL is fine. */
void status_free(struct status *status);
/* Call it before the member is freed. */
void status_detach(struct status *status);
/* This member's own findings may have changed. They are decided every few seconds anyway. */
void status_changed(struct status *status);

/* Raises the finding of a row with findings_reported, until the next call for it. Copies detail; NULL: it is over. */
void status_report(struct status *status, enum finding_id id, const char *detail);
/* True: that finding is raised here, and also on another member if there is one. */
bool status_is_common(struct status *status, enum finding_id id);
/* What is compared with the other members, as in struct member_facts. Copies both; NULL: not known. */
void status_set_installation(struct status *status, const char *pyghmi, const char *site);
/* As floating_watch_set_named(). */
void status_set_named(struct status *status, const json *addresses);

/* True: this member's polls have begun at `since` or later, and have ended. Otherwise it begins them: call it again soon.
 * all: not only that of its files and its next start. There must be a member. */
bool status_refresh(struct status *status, usec_t since, bool all);
/* The same for the test of a standalone server's external etcd. It is true at once on any other server. */
bool status_refresh_standalone(struct status *status, usec_t since);
/* The answer of command/roll_call.h; new. */
json *status_own_json(struct status *status);
/* Adds the finding that the present state of a subject is not known. member: where to look for the cause. */
void status_add_unknown(struct gather *g, const char *member, const char *subject, const char *why);

/* Evaluates everything. *ret is zeroed, but for findings and newer facts of the caller, who frees it with gather_done(). */
void status_decide(struct status *status, struct gather *ret);
extern const char *const status_etcd_roles[]; /* by enum etcd_role */
/* "leader", "active", "offline" or "unknown". */
const char *status_member_state(const struct facts *facts, const struct member_facts *member);
/* The answer of the operation `status` (docs/reference/protocol.md); new. */
json *status_json(struct status *status);
/* The same with g as for status_decide(). */
json *status_json_of(struct status *status, struct gather *g);
/* The history to show, valid in this turn of the loop: the cached one until etcd has answered. NULL: there is no member. */
const struct history *status_history(struct status *status);
/* Adds "attention" and "health" to an answer of `show`. */
void status_add_attention(struct status *status, json *answer);
/* The text of a finding that etcd takes no changes, even if it is silenced; new. NULL: there is none. */
char *status_unwritable(struct status *status);
/* A sentence on why an active member would not start again, even if the finding is silenced; NULL: no reason is known. It is
 * valid as long as g, a result of status_decide(). */
const char *status_restart_error(struct gather *g, const char *member);
/* The part of that which the member does not test itself: what the supervisor of its etcd and the other members have reported. */
const char *status_shared_restart_error(struct gather *g, const char *member);

/* -EAGAIN: this member could not take over right now. Its lease does not show that: it outlasts a stopped server by up to
 * member.ttl, and exists before a server that has just started can drive hardware. */
[[nodiscard]] int status_check_ready(const struct status *status, struct err *err);
/* Takes the question {"service":"ready"} of another member; as channel_ops.open. A member that is not ready refuses it with the
 * reason. Any other sends the error of its program for hardware, if there is one, and tests its links to etcd (cluster/links.h).
 * If some are broken, it sends a zero byte and the names of those servers. Then it finishes the stream. */
[[nodiscard]] int status_accept_ready(
	struct status *status, struct link_stream *stream, struct err *err);

#endif
