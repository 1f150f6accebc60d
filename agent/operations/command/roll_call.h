/*
 * struct roll_call: has members test their own servers now. What they have shared (status/share.h) may be many seconds old.
 *
 *     {"service":"findings","age":MICROSECONDS,"all":BOOL}
 *     {"no_restart":TEXT,"value":TEXT}
 *
 * The member begins each poll whose last run is older than `age`, the time since the roll call began: with `all` those of its
 * findings, else only that of its next start. It answers {} until they have ended, and is asked again. So it keeps nothing for an
 * asker, and simultaneous roll calls share the polls. `no_restart` is "" if it would start; `value` is that of share_value().
 */
#ifndef COMMAND_ROLL_CALL_H
#define COMMAND_ROLL_CALL_H

#include "command/env.h"
#include "io/loop.h"
#include "wire/json.h"

#define ROLL_CALL_LIMIT (12 * USEC_PER_SEC)

struct gather;
struct roll_call;
struct link_stream;

/* Asks those of the named members that are active, which may include this one. done is called once, from the loop, after
 * ROLL_CALL_LIMIT at the latest. */
struct roll_call *roll_call_new(const struct command_env *env, const char *const *names, size_t n,
	bool all, loop_fn *done, void *arg);
/* Before the member. NULL is fine. */
void roll_call_free(struct roll_call *roll_call);

/* As status_restart_error(), but by the member's answer if it has given one. */
const char *roll_call_restart_error(
	const struct roll_call *roll_call, struct gather *g, const char *member);
/* For status_decide(): sets g->reports, and adds a finding for each member that has not answered. A release that lacks the service
 * is represented by what it has shared. */
void roll_call_gather(const struct roll_call *roll_call, struct gather *g);

/* Takes the question of another member; as channel_ops.open. */
[[nodiscard]] int roll_call_accept(const struct command_env *env, struct link_stream *stream,
	const json *subject, struct err *err);

#endif
