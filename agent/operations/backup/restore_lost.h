/*
 * struct restore_lost: turns a cache that a member of this collective has saved into the backup that brings back what a rescue
 * has lost, and nothing else. Each node, group and account is given as the database has it now, with those keys of the
 * cache that plan/lost_change.h lets return. The keys that yield to a later change are reported.
 *
 * etcd keeps no trace of a key that was created and removed again after the rescue, so the history is asked for those.
 */
#ifndef BACKUP_RESTORE_LOST_H
#define BACKUP_RESTORE_LOST_H

#include "wire/json.h"

struct command_env;
struct db;
struct restore_lost;
struct restore_reader;
struct snapshot_contents;
struct store_kv;

/* Copies what it needs of the history. The arguments must outlive it. */
struct restore_lost *restore_lost_new(const struct command_env *env,
	const struct snapshot_contents *cache, struct restore_reader *reader);
void restore_lost_free(struct restore_lost *lost); /* NULL is fine */

/* Gives the reader the next node or group, or prepares for that. False: it has all. */
bool restore_lost_feed(struct restore_lost *lost);
/* Calls fn with each user, user group and UUID that the database is to have. */
void restore_lost_accounts(
	struct restore_lost *lost, void (*fn)(const struct store_kv *kv, void *arg), void *arg);

#endif
