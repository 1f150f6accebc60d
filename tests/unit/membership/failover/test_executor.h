/*
 * The world of a leader for the tests of scan and executor: a roster, a copy of a small etcd
 * (test_etcd_kv.h) that follows after a few milliseconds, orders and history. It replaces
 * member/member.h and copy/replica.h.
 */
#ifndef TESTS_UNIT_FAILOVER_TEST_EXECUTOR_H
#define TESTS_UNIT_FAILOVER_TEST_EXECUTOR_H

#include <check.h>
#include <stdint.h>

#include "failover/env.h"
#include "base/list.h"
#include "failover/executor.h"
#include "identity/identity.h"
#include "tests/lib/etcd_kv.h"

TCase *node_scan_case(void);
TCase *successor_case(void);
TCase *failover_executor_case(void);
TCase *failover_executor_fault_case(void);

#define PREFIX "/c/"

extern struct world {
	struct loop *loop;
	struct http *http;
	struct etcd *etcd;
	struct kv kv;
	struct runtime rt;
	struct failover_env env;
	struct conf *conf;
	struct orders *orders;
	struct history *history;
	struct failover_executor *executor;
	struct identity identity;
	struct roster *roster;
	struct db *db;
	struct db *next_db; /* replaces db after it was asked for that many more times */
	unsigned next_after;
	int64_t seen[KV_KEYS_MAX];
	struct list listeners;
	struct loop_timer *follow;
	bool unrecorded; /* false: the history has each going and return already, so only moves are written */
	bool lagging;	/* the copy does not follow etcd */
	bool following; /* another member leads */
	bool behind;	/* this member lacks the latest collective key */
	int64_t leader_rev, record_rev, active_rev;
	int64_t expected;
	int64_t revision; /* of the copy */
} world;

/* mgt1, which is this member, mgt2 and mgt3, all active; no nodes. */
void world_begin(void);
void world_end(void);
/* Creates world.executor. */
void world_move(void);
/* The member says that these nodes, with commas, are in a network that is "doubted", "lost" or "due". NULL: it has none. */
void world_reach(const char *member, const char *state, const char *nodes);
/* The member becomes active or inactive now. */
void world_active(const char *name, bool active);
/* The member has been inactive for longer than all delays. */
void world_gone(const char *name);
void world_delete(const char *name);
/* nodes n<first> to n<last>; manager and candidates NULL: none. */
void world_nodes(
	int first, int last, const char *groups, const char *manager, const char *candidates);
void world_group(const char *name, const char *manager, const char *candidates);
/* The node's own manager in etcd; "": none. */
const char *manager_of(int node);
/* How many nodes in etcd have that manager. */
unsigned managed_by(const char *manager);
/* The copy catches up with etcd at once. */
void world_sync(void);

/* Turns the loop until the condition holds; fails the test after some seconds. */
#define WAIT(condition)                                                                            \
	do {                                                                                       \
		for (int waited_ = 0; !(condition); waited_++) {                                   \
			if (waited_ == 8000)                                                       \
				ck_abort_msg("%s does not come", #condition);                      \
			fake_run_for(world.loop, USEC_PER_MSEC);                                   \
		}                                                                                  \
	} while (0)
/* Waits until the state machine is in this state and no transaction is under way. */
void wait_state(const char *state);

#endif
