/*
 * The objects that the modules of this folder work with. The owner keeps them up to date; member,
 * and what depends on it, is NULL while this server is not a member of a collective.
 */
#ifndef FAILOVER_ENV_H
#define FAILOVER_ENV_H

#include "identity/runtime.h"

struct history;
struct keyring;
struct member;
struct orders;

struct failover_env {
	const struct runtime *rt;
	struct member *member;
	const struct keyring *keyring;
	const struct orders *orders;
	const struct history *history;
};

#endif
