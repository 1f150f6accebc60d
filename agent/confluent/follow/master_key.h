/*
 * struct master_key: gives this server's confluent the master key that it needs, and keeps that key in etcd.
 *
 * The master key is the passphrase of confluent's SSH keys, so a reinstalled member needs its former one. Members that
 * were enabled separately have different keys. So each member stores its own, sealed, as masterkeys/NAME, which stays when
 * the member is deleted.
 *
 * Once after each start a worker thread chooses: the key that opens the SSH keys, this server's own if it does. Without
 * such a key, the one that is stored under this name, else the oldest of the collective. The file of bridge/enabled.h is
 * replaced, and its former key is kept and tried again at later starts. A stored key that is kept there returns only if
 * SSH keys need it, so that an administrator can change the key.
 */
#ifndef FOLLOW_MASTER_KEY_H
#define FOLLOW_MASTER_KEY_H

#include "identity/runtime.h"

struct master_key;
struct member;

struct master_key_config {
	const struct runtime *rt;
	struct member *member;
	/* The choice was made. replaced: the file has another key now. */
	void (*chosen)(bool replaced, void *arg);
	void *arg;
};

/* Copies config. */
struct master_key *master_key_new(const struct master_key_config *config);
void master_key_free(struct master_key *mk);
/* Call it regularly while the cache is current. own: the key in the file. in_use: confluent has loaded this collective's
 * database with it, so it is not replaced merely to equal those of other members. True: a load should wait, because
 * another key would repeat it. */
bool master_key_poll(struct master_key *mk, const char *own, bool in_use);

#endif
