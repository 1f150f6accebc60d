#include "config.h"
#include "tests/unit/storage/store/store_help.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/suite.h"

char store_folder[64];
struct err store_err;

void make_folder(void)
{
	snprintf(store_folder, sizeof(store_folder), "/tmp/test_store.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(store_folder));
	err_clear(&store_err);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)type;
	(void)ftw;
	return remove(path);
}

void remove_folder(void)
{
	nftw(store_folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

char *store_path(void)
{
	return file_join(store_folder, "db");
}

static size_t find(const struct table *table, const char *key)
{
	size_t i = 0;

	while (i < table->n && strcmp(table->at[i].key, key) != 0)
		i++;
	return i;
}

static struct store_kv kv_of(const struct table *table, size_t i)
{
	return (struct store_kv){
		.key = table->at[i].key,
		.key_len = strlen(table->at[i].key),
		.value = table->at[i].value,
		.value_len = strlen(table->at[i].value),
		.create_revision = 1,
		.mod_revision = table->at[i].mod_revision,
		.lease = (int64_t)i,
	};
}

void table_put(struct table *table, struct buf *changes, const char *key, const char *value)
{
	size_t i = find(table, key);
	struct store_kv kv;

	ck_assert_uint_lt(i, TABLE_MAX);
	if (i == table->n)
		table->n++;
	snprintf(table->at[i].key, TEXT_ROOM, "%s", key);
	snprintf(table->at[i].value, TEXT_ROOM, "%s", value);
	table->at[i].mod_revision = ++table->revision;
	kv = kv_of(table, i);
	if (changes)
		ck_assert_int_eq(store_pack_put(changes, &kv), 0);
}

void table_delete(struct table *table, struct buf *changes, const char *key)
{
	size_t i = find(table, key);

	table->revision++;
	if (i < table->n) {
		table->n--;
		memmove(&table->at[i], &table->at[i + 1], (table->n - i) * sizeof(table->at[0]));
	}
	if (changes)
		ck_assert_int_eq(store_pack_delete(changes, key, strlen(key)), 0);
}

void table_pack(const struct table *table, struct buf *changes)
{
	for (size_t i = 0; i < table->n; i++) {
		const struct store_kv kv = kv_of(table, i);

		ck_assert_int_eq(store_pack_put(changes, &kv), 0);
	}
}

struct store_mark table_mark(const struct table *table)
{
	return (struct store_mark){
		.collective_id = "c0ffee",
		.cluster_id = 0xfedcba9876543210,
		.raft_term = 7,
		.revision = table->revision,
		.wall = 1700000000 * USEC_PER_SEC,
	};
}

void publish(const struct table *table)
{
	CLEANUP(buf_done) struct buf changes = BUF_INIT(1 << 24);
	CLEANUP(store_closep) struct store *store = NULL;
	struct store_mark mark = table_mark(table);

	table_pack(table, &changes);
	ck_assert_msg(store_begin(&store, store_folder, &store_err) == 0, "%s", store_err.text);
	ck_assert_msg(store_apply(store, buf_cstr(&changes), changes.len, &mark, &store_err) == 0,
		"%s", store_err.text);
}

static void check_key(const struct table *table, const struct store_kv *kv)
{
	for (size_t i = 0; i < table->n; i++) {
		const struct store_kv own = kv_of(table, i);

		if (own.key_len != kv->key_len || memcmp(own.key, kv->key, kv->key_len) != 0)
			continue;
		ck_assert_uint_eq(own.value_len, kv->value_len);
		ck_assert_int_eq(memcmp(own.value, kv->value, kv->value_len), 0);
		ck_assert_int_eq(own.mod_revision, kv->mod_revision);
		return;
	}
	ck_abort_msg("a key that was never written: %.*s", (int)kv->key_len, kv->key);
}

/* Packs what is read, which may be anything until the whole file was checked. */
static int collect(const struct store_kv *kv, void *arg)
{
	return store_pack_put(arg, kv);
}

int reread(const struct table *table)
{
	CLEANUP(buf_done) struct buf keys = BUF_INIT(1 << 24);
	struct store_mark expected = table_mark(table), mark;
	int rc = store_load(store_folder, "c0ffee", collect, &keys, &mark, &store_err);
	const char *at = buf_cstr(&keys);
	size_t left = keys.len, n = 0;
	struct store_frame frame;
	struct store_kv kv;

	if (rc < 0)
		return rc;
	for (; store_next_frame(&at, &left, &frame); n++) {
		ck_assert_int_eq(store_unpack_kv(&kv, frame.bytes, frame.len), 0);
		check_key(table, &kv);
	}
	ck_assert_uint_eq(n, table->n);
	ck_assert_int_eq(mark.revision, expected.revision);
	ck_assert_int_eq(mark.wall, expected.wall);
	ck_assert_uint_eq(mark.cluster_id, expected.cluster_id);
	ck_assert_uint_eq(mark.raft_term, expected.raft_term);
	return 0;
}
