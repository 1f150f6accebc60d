/*
 * struct hooks: runs the administrator's programs when something happens:
 * CONFIG_DIR/hooks.d/<event>, and those in CONFIG_DIR/hooks.d/<event>.d/ (events/hooks_find.h).
 * Programs run one after the other in the order of the events (events/events.h), each with a
 * deadline, outside the loop (io/child.h). Those of quorum have a queue of their own.
 *
 *     leader, follower                 this member leads, or no longer leads
 *     quorum-lost, quorum-regained     of this member
 *     member-online, member-offline    another member
 *     manager-gained, manager-lost     this member has become, or is no longer, the manager of nodes:
 *                                      their names are on standard input, one a line
 *     started                          the state is known for the first time since the agent's start
 *
 * Before `started`, `leader` and `manager-gained` report the first state, because a program that
 * serves nodes has to begin with it. All other events report changes only. Events about nodes that
 * directly follow each other are reported together. Once the agent was told to end, no program is
 * started.
 *
 * The environment has PATH, COLLECTIVE_EVENT, _MEMBER (this member), _REVISION, _TIME (seconds
 * since 1970), _LEADER ("": unknown), _QUORUM (yes, no), _NAME (the member of member-…), _NODES
 * (how many), _FROM and _TO (of leader, follower and manager-…, if there is exactly one, and it is
 * a valid name of a member).
 */
#ifndef EVENTS_HOOKS_H
#define EVENTS_HOOKS_H

#include "base/usec.h"
#include "wire/json.h"

struct events;
struct hooks;
struct hooks_failures;
struct runtime;

struct hooks *hooks_new(const struct runtime *rt, struct events *events);
/* Call it before the events are freed. Kills the program that runs. NULL is fine. */
void hooks_free(struct hooks *hooks);
/* Adds what `show -v` tells: "hooks":
 * {"running":…,"waiting":N,"dropped":N,"refused":[{"event","error","at"}],"last":
 * [{"event","program","at","took","status","error","output"}]}. "last" begins with the latest run;
 * "refused" has the programs that were not run when their event happened last. */
void hooks_to_json(const struct hooks *hooks, json *answer);
/* See events/hooks_results.h; they belong to the hooks. */
struct hooks_failures *hooks_failures(struct hooks *hooks);
/* How long the oldest event has waited for the programs of earlier ones; 0: none waits. */
usec_t hooks_delay(const struct hooks *hooks);

#endif
