#include "config.h"
#include "copy/snapshot.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "io/worker.h"

struct snapshot *snapshot_new(void)
{
	struct snapshot *snapshot = xcalloc(1, sizeof(*snapshot));

	snapshot->db = db_new(random_u64());
	snapshot->others = other_keys_new();
	return snapshot;
}

void snapshot_free(struct snapshot *snapshot)
{
	if (!snapshot)
		return;
	db_free(snapshot->db);
	other_keys_free(snapshot->others);
	free(snapshot);
}

static int snapshot_run_free(void *data, struct err *err UNUSED)
{
	struct snapshot *snapshot = data;

	db_free(TAKE(snapshot->db));
	other_keys_free(TAKE(snapshot->others));
	return 0;
}

static void snapshot_drop(void *data)
{
	snapshot_free(data);
}

void snapshot_free_on(struct worker *worker, struct snapshot *snapshot)
{
	if (snapshot)
		worker_submit_last(worker, snapshot_run_free, snapshot, snapshot_drop);
}

int snapshot_put(struct snapshot *snapshot, const struct store_kv *kv)
{
	if (db_is_ours(kv->key, kv->key_len))
		return db_put(snapshot->db, kv->key, kv->key_len, kv->value, kv->value_len,
			kv->mod_revision, NULL);
	return other_keys_put(snapshot->others, kv) ? 0 : -ENOSPC;
}

int64_t snapshot_mod(const struct snapshot *snapshot, const char *key, size_t key_len)
{
	int64_t mod;

	if (!db_is_ours(key, key_len)) {
		const struct store_kv *kv = other_keys_get(snapshot->others, key, key_len);

		return kv ? kv->mod_revision : 0;
	}
	/* a key with a NUL inside would be taken for a shorter one */
	return strlen(key) == key_len && db_raw(snapshot->db, key, &mod) ? mod : 0;
}

void snapshot_delete(struct snapshot *snapshot, const char *key, size_t key_len)
{
	if (db_is_ours(key, key_len))
		db_delete(snapshot->db, key, key_len);
	else
		other_keys_delete(snapshot->others, key, key_len);
}
