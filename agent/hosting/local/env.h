/*
 * What the modules of this folder need from the agent. They outlive the member, so they read its parts anew each time.
 */
#ifndef LOCAL_ENV_H
#define LOCAL_ENV_H

#include <stdbool.h>

#include "base/err.h"
#include "identity/runtime.h"

/* The modules that run only on a member. All are NULL while the server is standalone. */
struct member_parts {
	struct member *member;
	struct keyring *keyring;
	struct rekeyer *rekeyer;
	struct orders *orders;
	struct history *history;
	struct failover_executor *executor;
	struct health *health;
	struct channel *channel;
	struct hardware *hardware;
	struct guard_client *guard;
	struct join_listener *join_listener;
	struct peers *peers;	 /* usually NULL with an external etcd */
	struct cluster *cluster; /* NULL with an external etcd, and during a rescue */
};

enum member_restart {
	RESTART_RELOAD, /* load the identity again */
	RESTART_FOLLOW, /* the same, and accept another etcd if the bundle's epoch has changed */
	RESTART_JOINED, /* load the identity again, and accept etcd as it is now: the cache may be that of a copied disk */
	RESTART_ADDRESS, /* keep the identity, whose files may be damaged, and find this server's address again */
	RESTART_ADOPT, /* keep the identity, and accept etcd as it is now */
};

/* Frees and creates all member_parts; commands that use them fail. After an error the member is stopped. */
typedef int member_restart_fn(enum member_restart how, struct err *err, void *arg);

struct local_env {
	const struct runtime *rt;
	const struct member_parts *parts;
	member_restart_fn *restart;
	bool (*busy)(void *arg);      /* a command is about to replace the identity */
	bool (*restoring)(void *arg); /* a backup is being uploaded */
	void *arg;
};

#endif
