/*
 * What the modules of this folder need from the agent. They outlive the member, so they read its parts anew each time.
 */
#ifndef LOCAL_ENV_H
#define LOCAL_ENV_H

#include "base/err.h"
#include "identity/runtime.h"

enum member_restart {
	RESTART_RELOAD, /* load the identity again */
	RESTART_FOLLOW, /* the same, and accept another etcd if the bundle's epoch has changed */
	RESTART_JOINED, /* load the identity again, and accept etcd as it is now: the cache may be that of a copied disk */
	RESTART_ADOPT, /* keep the identity, and accept etcd as it is now */
};

/* Frees and creates all modules of the member; commands that use them fail. After an error the member is stopped. */
typedef int member_restart_fn(enum member_restart how, struct err *err, void *arg);

struct local_env {
	const struct runtime *rt;
	/* NULL while the server is standalone. */
	struct member *member;
	const struct keyring *keyring;
	const struct orders *orders;
	struct health *health;
	struct channel *channel;
	/* Where local/peering.h and local/builtin_etcd.h keep what they create for the member. */
	struct peers **peers;
	struct cluster **cluster;
	member_restart_fn *restart;
	bool (*busy)(void *arg);      /* a command is about to replace the identity */
	bool (*restoring)(void *arg); /* a backup is being uploaded */
	/* See struct cluster_config. */
	void (*etcd_members_changed)(void *arg);
	void *arg;
};

#endif
