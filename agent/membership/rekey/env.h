/*
 * struct rekey_env: the objects that all modules of this folder use. It must exist as long as this
 * server is a member.
 */
#ifndef REKEY_ENV_H
#define REKEY_ENV_H

struct keyring;
struct member;
struct runtime;

struct rekey_env {
	const struct runtime *rt;
	struct keyring *keyring;
	struct member *member;
	/* True while a join or a later bundle replaces the files of the identity, so that nothing else may write
	 * them. */
	bool (*busy)(void *arg);
	void *arg;
};

#endif
