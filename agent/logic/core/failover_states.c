/*
 * The state table of core/failover.h.
 */
#include "config.h"

#include "core/failover.h"

#include "base/macros.h"

static const struct sm_state states[] = {
	[FAILOVER_FOLLOWING] = {"following", "another member leads, or none does",
		{{"this member leads", FAILOVER_PLANNING},
			{"this member leads, and its cache is not current", FAILOVER_BLIND},
			{"this member leads, and moves are paused", FAILOVER_PAUSED}}},
	[FAILOVER_BLIND] = {"blind", "leads, but its cache is not current, so nothing is decided",
		{{"the cache is current", FAILOVER_PLANNING},
			{"the cache is current, and moves are paused", FAILOVER_PAUSED},
			{"this member does not lead any more", FAILOVER_FOLLOWING}}},
	[FAILOVER_PAUSED] = {"paused", "leads; an administrator has stopped automatic moves",
		{{"moves are resumed", FAILOVER_PLANNING},
			{"this member does not lead any more", FAILOVER_FOLLOWING},
			{"the cache is not current", FAILOVER_BLIND}}},
	[FAILOVER_WATCHING] = {"watching", "leads; there is no node to move",
		{{"members, orders or settings have changed", FAILOVER_PLANNING},
			{"nodes have changed, and some have to be moved", FAILOVER_MOVING},
			{"nodes have changed, and some have to be moved later", FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member does not lead any more", FAILOVER_FOLLOWING}}},
	[FAILOVER_PLANNING] = {"planning", "leads; searches for nodes that have to be moved",
		{{"there are nodes to move", FAILOVER_MOVING},
			{"there are no nodes to move", FAILOVER_WATCHING},
			{"there are nodes to move later", FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member does not lead any more", FAILOVER_FOLLOWING}}},
	[FAILOVER_MOVING] = {"moving", "leads; moves nodes to other managers",
		{{"all moves are done, or the situation has changed", FAILOVER_PLANNING},
			{"the moves did not succeed, and are tried again after a pause",
				FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member does not lead any more", FAILOVER_FOLLOWING}}},
	[FAILOVER_WAITING] = {"waiting",
		"leads; some nodes have to be moved later: after the delay, a hold-down, or a "
		"pause after a failure",
		{{"the wait is over, or the situation has changed", FAILOVER_PLANNING},
			{"nodes have changed, and some have to be moved now", FAILOVER_MOVING},
			{"nodes have changed, and none has to be moved", FAILOVER_WATCHING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member does not lead any more", FAILOVER_FOLLOWING}}},
};

const struct sm_machine failover_machine = {
	.name = "failover",
	.help = "The leader's work on managers: which member manages which node.",
	.states = states,
	.count = ARRAY_SIZE(states),
};
