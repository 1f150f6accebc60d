/*
 * The state table of local/builtin_etcd.h. The help of a state is also the error of a request that it refuses.
 */
#include "config.h"
#include "local/builtin_etcd.h"

#include "base/macros.h"

#define STOPS "the member stops or restarts"

static const struct sm_state states[] = {
	[BUILTIN_ETCD_IDLE] = {"idle",
		"this server is no member of a collective with a built-in etcd",
		{{"a collective is founded, or migrates to a built-in etcd", BUILTIN_ETCD_STARTING},
			{"the member starts", BUILTIN_ETCD_RUNNING},
			{"the member starts, and a rescue was interrupted", BUILTIN_ETCD_RESCUING},
			{"the member starts with an external etcd, and has data of a built-in one",
				BUILTIN_ETCD_MIGRATING},
			{"the collective uses an external etcd", BUILTIN_ETCD_DISCARDING}}},
	[BUILTIN_ETCD_STARTING] = {"starting", "this server starts the first etcd of a new cluster",
		{{"the start for a new collective has ended, or " STOPS, BUILTIN_ETCD_IDLE},
			{"the start for a migration has ended", BUILTIN_ETCD_MIGRATING}}},
	[BUILTIN_ETCD_RUNNING] = {"running",
		"this server runs a voter, a learner or no etcd, as the leader decides",
		{{"the first other server joins", BUILTIN_ETCD_OPENING},
			{"an administrator has ordered a rescue", BUILTIN_ETCD_RESCUING},
			{"another etcd has replaced this one", BUILTIN_ETCD_GIVEN_UP},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_OPENING] = {"opening",
		"etcd moves from a loopback address to the one that the joining server has reached",
		{{"the move has ended", BUILTIN_ETCD_RUNNING},
			{"another etcd has replaced this one", BUILTIN_ETCD_GIVEN_UP},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_RESCUING] = {"rescuing", "a rescue is replacing this server's etcd",
		{{"the new etcd takes writes, or " STOPS, BUILTIN_ETCD_IDLE},
			{"the rescue has failed, and changed nothing", BUILTIN_ETCD_RUNNING},
			{"another server was rescued", BUILTIN_ETCD_GIVEN_UP}}},
	[BUILTIN_ETCD_GIVEN_UP] = {"given up",
		"this server's etcd is stopped, because another one has replaced it",
		{{STOPS, BUILTIN_ETCD_IDLE}, {"the settings of the other etcd can't be saved now",
						     BUILTIN_ETCD_RUNNING}}},
	[BUILTIN_ETCD_MIGRATING] = {"migrating",
		"the collective uses an external etcd, and is migrating to or from this server's",
		{{"a migration to a built-in etcd begins", BUILTIN_ETCD_STARTING},
			{"no member needs this server's etcd any more", BUILTIN_ETCD_DISCARDING},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_DISCARDING] = {"discarding",
		"this server stops its etcd and archives the data",
		{{"the data are archived, or " STOPS, BUILTIN_ETCD_IDLE},
			{"that has failed, or was cancelled", BUILTIN_ETCD_MIGRATING}}},
};

const struct sm_machine builtin_etcd_machine = {
	.name = "builtin",
	.help = "This server's part of the built-in etcd. Requests wait while it is starting, "
		"opening or discarding.",
	.states = states,
	.count = ARRAY_SIZE(states),
};
