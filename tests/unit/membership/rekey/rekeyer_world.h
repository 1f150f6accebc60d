/*
 * A collective in virtual time for the tests of rekey/: each member has a real keyring, database and rekeyer, and a
 * bundle on disk, and follows one small etcd (tests/lib/etcd_kv.h). It replaces member/member.h, copy/replica.h and
 * io/worker.h.
 *
 * As time passes, the world checks that every member could open every secret after a loss of power.
 */
#ifndef TESTS_UNIT_REKEY_REKEYER_WORLD_H
#define TESTS_UNIT_REKEY_REKEYER_WORLD_H

#include "identity/identity.h"
#include "identity/runtime.h"
#include "rekey/env.h"
#include "tests/lib/etcd_kv.h"
#include "tests/lib/suite.h"
#include "trust/seal.h"

#define PREFIX	"/c/"
#define MEMBERS 3

typedef char key_id[SEAL_KEY_ID_LEN + 1];

struct member {
	struct identity identity;
	struct runtime rt;
	struct rekey_env env;
	struct bundle *on_disk;
	bool disk_full;
	bool copy_unsaved; /* its copy of the database on disk does not follow */
	/* while it runs */
	struct rekeyer *rekeyer;
	struct watch_dispatch *dispatch;
	struct roster *roster;
	struct orders *orders;
	struct history *history;
	struct db *db;
	int64_t revision, seen[KV_KEYS_MAX];
	int64_t active_rev, leader_rev; /* leader_rev 0: it does not believe that it leads */
};

extern struct world {
	struct loop *loop;
	struct http *http;
	struct etcd *etcd;
	struct kv kv;
	struct member members[MEMBERS]; /* mgt1, which leads, mgt2 and mgt3 */
	key_id first_key;
} world;

/* There are secrets of nodes for more than one transaction, of a group, and a user. */
void world_begin(void);
void world_end(void);
void world_run(usec_t time);

/* Loss of power: its lease ends, and only its bundle on disk remains. */
void world_kill(struct member *m);
void world_start(struct member *m);
void world_lead(struct member *m);

/* These write to etcd; paths are relative to the prefix. */
void world_put(const char *path, const char *value);
void world_put_secret(const struct member *by, const char *path, const char *clear);
/* The secret must open with this member's keys. The caller frees it. */
char *world_open(const struct member *m, const char *path);
/* How many secrets are sealed with this key. */
unsigned world_count_secrets(const char *key);

/* Runs until the condition holds; fails the test after a minute. */
#define WAIT(condition)                                                                            \
	for (int waited_ = 0; !(condition); waited_++) {                                           \
		if (waited_ == 6000)                                                               \
			ck_abort_msg("%s does not come", #condition);                              \
		world_run(10 * USEC_PER_MSEC);                                                     \
	}

#endif
