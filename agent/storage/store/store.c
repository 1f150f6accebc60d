/*
 * Writes the copy on disk. Each store_apply() is one LMDB transaction. The sum over all keys is kept in memory
 * and written with the mark: before a key is replaced or deleted, its old record is subtracted from the sum.
 */
#include "config.h"
#include "store/store.h"

#include <errno.h>
#include <lmdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "store/pack.h"

/* Address space, not memory: twice the largest database that is advisable for etcd. */
#define MAP_SIZE ((size_t)MIN(SIZE_MAX / 4, UINT64_C(16) << 30))

struct store {
	char *folder;
	char *path; /* changes when the file is published */
	MDB_env *env;
	MDB_dbi dbi;
	MDB_txn *txn; /* in store_apply() */
	bool published;
	struct store_sum sum; /* of the keys; after a failed transaction it is wrong */
};

/* rc is positive for an errno, and negative for an error of LMDB's own. */
static int store_failed(const struct store *store, int rc, const char *what, struct err *err)
{
	/* LMDB reports a write that has filled the disk half way as an I/O error */
	if (rc == EIO && file_exists(store->path) && store_room(store->path) == 0)
		rc = ENOSPC;
	return err_set(
		err, rc > 0 ? -rc : -EIO, "cannot %s %s: %s", what, store->path, mdb_strerror(rc));
}

/* ---- one transaction: these functions return the errors of LMDB ---- */

/* The key points into buffer. */
static MDB_val store_record_key(const char *key, size_t len, char buffer[1 + STORE_KEY_MAX])
{
	struct store_sum sum = {0};

	if (len <= STORE_KEY_MAX) {
		buffer[0] = 'k';
		memcpy(buffer + 1, key, len);
		return (MDB_val){.mv_size = 1 + len, .mv_data = buffer};
	}
	store_sum_add(&sum, key, len);
	buffer[0] = 'l';
	memcpy(buffer + 1, &sum.a, sizeof(sum.a));
	memcpy(buffer + 1 + sizeof(sum.a), &sum.b, sizeof(sum.b));
	return (MDB_val){.mv_size = 1 + sizeof(sum.a) + sizeof(sum.b), .mv_data = buffer};
}

/* Subtracts the record that the key has now, if any, from the sum. */
static int store_subtract_old(struct store *store, MDB_val *key)
{
	MDB_val old;
	uint64_t hash;
	int rc = mdb_get(store->txn, store->dbi, key, &old);

	if (rc)
		return rc == MDB_NOTFOUND ? 0 : rc;
	if (old.mv_size < sizeof(hash))
		return MDB_CORRUPTED;
	memcpy(&hash, old.mv_data, sizeof(hash));
	if (hash != store_sum_remove(&store->sum, (char *)old.mv_data + sizeof(hash),
			    old.mv_size - sizeof(hash)))
		return MDB_CORRUPTED;
	return 0;
}

static int store_put(struct store *store, const struct store_frame *frame)
{
	char buffer[1 + STORE_KEY_MAX];
	MDB_val room = {.mv_size = STORE_HASH_SIZE + frame->len};
	struct store_kv kv;
	uint64_t hash;
	MDB_val key;
	int rc;

	if (store_unpack_kv(&kv, frame->bytes, frame->len) < 0)
		return EINVAL;
	key = store_record_key(kv.key, kv.key_len, buffer);
	/* a listing is sorted: appending is all that it needs */
	rc = mdb_put(store->txn, store->dbi, &key, &room, MDB_RESERVE | MDB_APPEND);
	if (rc == MDB_KEYEXIST) {
		room = (MDB_val){.mv_size = STORE_HASH_SIZE + frame->len};
		rc = store_subtract_old(store, &key);
		if (rc == 0)
			rc = mdb_put(store->txn, store->dbi, &key, &room, MDB_RESERVE);
	}
	if (rc)
		return rc;
	hash = store_sum_add(&store->sum, frame->bytes, frame->len);
	memcpy(room.mv_data, &hash, sizeof(hash));
	memcpy((char *)room.mv_data + sizeof(hash), frame->bytes, frame->len);
	return 0;
}

static int store_delete(struct store *store, const struct store_frame *frame)
{
	char buffer[1 + STORE_KEY_MAX];
	MDB_val key = store_record_key(frame->bytes, frame->len, buffer);
	int rc = store_subtract_old(store, &key);

	if (rc == 0)
		rc = mdb_del(store->txn, store->dbi, &key, NULL);
	return rc == MDB_NOTFOUND ? 0 : rc;
}

static int store_put_mark(struct store *store, const struct store_mark *mark)
{
	char bytes[STORE_MARK_BYTES];
	MDB_val key = {.mv_size = 1, .mv_data = (void *)(uintptr_t)STORE_MARK_KEY};
	MDB_val value = {.mv_size = sizeof(bytes), .mv_data = bytes};

	store_pack_mark(bytes, mark, &store->sum);
	return mdb_put(store->txn, store->dbi, &key, &value, 0);
}

static int store_put_all(
	struct store *store, const char *changes, size_t len, const struct store_mark *mark)
{
	struct store_frame frame;
	int rc = mdb_dbi_open(store->txn, NULL, 0, &store->dbi);

	while (rc == 0 && store_next_frame(&changes, &len, &frame)) {
		if (frame.tag == 'P')
			rc = store_put(store, &frame);
		else if (frame.tag == 'D')
			rc = store_delete(store, &frame);
		else
			rc = EINVAL;
	}
	if (rc == 0 && len)
		rc = EINVAL;
	if (rc == 0 && mark)
		rc = store_put_mark(store, mark);
	return rc;
}

/* ---- the file ---- */

int store_begin(struct store **ret, const char *folder, struct err *err)
{
	CLEANUP(store_closep) struct store *store = xcalloc(1, sizeof(*store));
	const unsigned flags = MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOTLS | MDB_NOMEMINIT | MDB_NOSYNC;
	int rc;

	store->folder = xstrdup(folder);
	store->path = file_join(folder, STORE_FILE_NEW);
	rc = file_make_folder(folder, 0700, err);
	if (rc == 0)
		rc = file_remove_unsynced(store->path, err);
	if (rc < 0)
		return rc;
	rc = mdb_env_create(&store->env);
	if (rc == 0)
		rc = mdb_env_set_mapsize(store->env, MAP_SIZE);
	if (rc == 0)
		rc = mdb_env_open(store->env, store->path, flags, 0600);
	if (rc)
		return store_failed(store, rc, "create", err);
	*ret = TAKE(store);
	return 0;
}

/* Replaces the published file, also one that has failed its trial and so has kept the other name. */
static int store_publish(struct store *store, struct err *err)
{
	CLEANUP(freep) char *path = file_join(store->folder, STORE_FILE);
	CLEANUP(freep) char *loading = file_join(store->folder, STORE_FILE_LOADING);
	int rc = mdb_env_sync(store->env, 1);

	if (rc == 0)
		rc = mdb_env_set_flags(store->env, MDB_NOSYNC, 0);
	if (rc)
		return store_failed(store, rc, "write", err);
	if (rename(store->path, path) < 0)
		return err_errno(err, -errno, "cannot rename %s to %s", store->path, path);
	(void)unlink(loading);
	free(store->path);
	store->path = TAKE(path);
	store->published = true;
	rc = file_sync_folder(store->folder, NULL);
	return rc < 0 ? err_errno(err, rc, "cannot sync the folder %s", store->folder) : 0;
}

int store_apply(struct store *store, const void *changes, size_t len, const struct store_mark *mark,
	struct err *err)
{
	int rc = mdb_txn_begin(store->env, NULL, 0, &store->txn);

	if (rc == 0) {
		rc = store_put_all(store, changes, len, mark);
		if (rc == 0)
			rc = mdb_txn_commit(store->txn);
		else
			mdb_txn_abort(store->txn);
	}
	if (rc)
		return store_failed(store, rc, "write", err);
	return mark && !store->published ? store_publish(store, err) : 0;
}

void store_close(struct store *store)
{
	if (!store)
		return;
	if (store->env)
		mdb_env_close(store->env);
	if (!store->published)
		(void)unlink(store->path);
	free(store->folder);
	free(store->path);
	free(store);
}

/* ---- the folder ---- */

int store_save(const char *folder, const char *path, struct err *err)
{
	CLEANUP(freep) char *published = file_join(folder, STORE_FILE);

	return file_rename(published, path, err);
}

uint64_t store_room(const char *folder)
{
	struct statvfs vfs;

	if (statvfs(folder, &vfs) < 0)
		return 0;
	return (uint64_t)vfs.f_bavail * vfs.f_frsize;
}
