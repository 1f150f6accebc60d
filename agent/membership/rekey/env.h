/*
 * struct rekey_env: the objects that all modules of this folder use. It must exist as long as this
 * server is a member.
 */
#ifndef REKEY_ENV_H
#define REKEY_ENV_H

#include <stdbool.h>

struct conf;
struct identity;
struct keyring;
struct loop;
struct member;
struct worker;

struct rekey_env {
	struct loop *loop;
	struct worker *worker; /* writes the keys to disk */
	const struct conf *conf;
	struct identity *identity;
	struct keyring *keyring;
	struct member *member;
	/* True while a join replaces the files of the identity, so that nothing else may write
	 * them. */
	bool (*busy)(void *arg);
	void *arg;
};

#endif
