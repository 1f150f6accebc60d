/*
 * struct snapshot_keys: keeps the keys for the secrets in snapshots and in dumps without keys, with either kind of etcd.
 * Members forget the former collective key when it is changed, but the backups from before are still encrypted with it.
 *
 * The file lies beside the bundle, because the user of etcd can read the snapshots. It is a keys.json as `collective dump
 * --unprotected` writes it, for the last KEYSET_KEYS_MAX collective keys. These open secrets and nothing else
 * (trust/keyset.h).
 */
#ifndef CLUSTER_SNAPSHOT_KEYS_H
#define CLUSTER_SNAPSHOT_KEYS_H

struct bundle;
struct keyset;
struct loop;
struct snapshot_keys;
struct worker;

struct snapshot_keys *snapshot_keys_new(struct loop *loop, struct worker *worker);
void snapshot_keys_free(struct snapshot_keys *keys); /* NULL is fine */
/* Adds the bundle's keys to the file if its current key is new; call it now and then. A failure is logged, and tried
 * again. */
void snapshot_keys_update(
	struct snapshot_keys *keys, const char *config_dir, const struct bundle *bundle);
/* Adds the keys in the file to the set, if there is a valid file of the set's collective. Blocks on the disk. */
void snapshot_keys_load(const char *config_dir, struct keyset *set);

#endif
