/*
 * The bridge: a process beside the agent, `collectived --bridge`, and the only code that knows confluent's internal
 * collective protocol. Confluent is a non-voting follower in that protocol, and the bridge its only leader. It gives
 * confluent the view that the agent sends (bridge/message.h), and carries confluent's writes out at the agent's socket.
 *
 * Each new connection makes confluent load the whole database, and answer nobody meanwhile. That is why the connection is
 * held by a process of its own, which outlives restarts and upgrades of the agent and then sends only the difference.
 */
#ifndef BRIDGE_BRIDGE_H
#define BRIDGE_BRIDGE_H

struct conf;
struct sm_machine;

enum bridge_state {
	BRIDGE_UNREACHABLE, /* only for the agent, which has no status */
	BRIDGE_ABSENT,
	BRIDGE_WAITING,
	BRIDGE_FOREIGN,
	BRIDGE_LOADING,
	BRIDGE_FOLLOWING
};
extern const struct sm_machine bridge_machine;

/* Runs until SIGTERM or SIGINT; returns the exit status of the program. A confluent without a leader still makes boot offers,
 * so the bridge first ends these, and completes the writes that are under way. A second signal ends it at once. */
int bridge_run(const struct conf *conf);

#endif
