/*
 * The objects that the modules of this folder work with. The owner keeps them up to date; member,
 * and what depends on it, is NULL while this server is not a member of a collective.
 */
#ifndef FAILOVER_ENV_H
#define FAILOVER_ENV_H

#include <stdbool.h>

struct conf;
struct history;
struct identity;
struct keyring;
struct loop;
struct member;
struct orders;

struct failover_env {
	struct loop *loop;
	const struct conf *conf;
	const bool *stopping; /* the agent is about to end: no new moves */
	struct member *member;
	const struct identity *identity;
	const struct keyring *keyring;
	const struct orders *orders;
	const struct history *history;
};

#endif
