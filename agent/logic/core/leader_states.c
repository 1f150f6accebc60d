/*
 * The state table of core/leader.h.
 */
#include "config.h"

#include "core/leader.h"

#include "base/macros.h"

static const struct sm_state states[] = {
	[LEADER_FOLLOWER] = {"follower",
		"another member leads, or this member is not eligible to lead",
		{{"there is no leader key, and this member is eligible to lead", LEADER_WAITING},
			{"the leader key is this member's", LEADER_CONFIRMING},
			{"the leader key is this member's, but it has to resign",
				LEADER_RESIGNING}}},
	[LEADER_WAITING] = {"waiting",
		"this member waits for up to 100 ms, so that not all campaign at once",
		{{"the delay has passed", LEADER_CAMPAIGNING},
			{"another member leads, or this member is no longer eligible to lead",
				LEADER_FOLLOWER},
			{"the leader key is this member's", LEADER_CONFIRMING},
			{"the leader key is this member's, but it has to resign",
				LEADER_RESIGNING}}},
	[LEADER_CAMPAIGNING] = {"campaigning", "this member creates the leader key",
		{{"the key was created, or is this member's already", LEADER_LEADER},
			{"another member leads, or the lease is gone", LEADER_FOLLOWER},
			{"the outcome is unknown", LEADER_CONFIRMING},
			{"the key was created, but the lease is not valid any more",
				LEADER_SUSPENDED},
			{"the key was created, but this member has to resign", LEADER_RESIGNING}}},
	[LEADER_LEADER] = {"leader", "this member leads, as long as its lease is valid",
		{{"the lease is not valid any more", LEADER_SUSPENDED},
			{"the leader key or the lease is gone", LEADER_FOLLOWER},
			{"the leader key was overwritten", LEADER_CONFIRMING},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_SUSPENDED] = {"suspended",
		"the lease is not valid by the local clock: this member keeps the leader key, but "
		"does nothing as leader",
		{{"the lease is valid again", LEADER_CONFIRMING},
			{"the leader key or the lease is gone", LEADER_FOLLOWER},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_CONFIRMING] = {"confirming",
		"this member reads from etcd whether the leader key is its own",
		{{"the key is this member's", LEADER_LEADER},
			{"the key is not this member's, or the lease is gone", LEADER_FOLLOWER},
			{"the lease is not valid any more", LEADER_SUSPENDED},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_RESIGNING] = {"resigning", "this member deletes the leader key",
		{{"the key is gone", LEADER_FOLLOWER}}},
};

const struct sm_machine leader_machine = {
	.name = "leader",
	.help = "This member's part in leadership.",
	.states = states,
	.count = ARRAY_SIZE(states),
};
