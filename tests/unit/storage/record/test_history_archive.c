/*
 * The commands that were pruned from the history. One has ended at each revision up to LATEST, and etcd has kept the newest
 * HISTORY_MAX at any time.
 */
#include "config.h"

#include <errno.h>

#include "base/mem.h"
#include "etcd/codec.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/history_archive.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/record/past_etcd.h"

#define LATEST 3500
#define PRUNED (LATEST - HISTORY_MAX) /* the newest that the history lacks */

/* clang-format off */
static const struct row {
	int64_t first, last;
	int64_t newest, oldest; /* that are returned; 0: none */
	unsigned calls;		/* 0: any number */
	int rc;
	struct past_etcd etcd;
	int64_t began, ended; /* one command has taken these revisions */
} rows[] = {
	{1, LATEST, PRUNED, 1, 3},
	{PRUNED + 2, LATEST},
	{PRUNED, PRUNED, PRUNED, PRUNED, 1},
	/* An old command costs one call, however many came after it. */
	{40, 50, 50, 40, 1},
	{1, LATEST, PRUNED, 1, .etcd.answer_max = 400},
	{1, LATEST, PRUNED, 1502, .rc = -ESTALE, .etcd.compacted = 2000},
	/* A command that was running at the revision of a window is returned once, as it has ended. */
	{1, LATEST, PRUNED, 1, .began = 1490, .ended = 1510},
	{1, LATEST, PRUNED, 1, .began = PRUNED - 10, .ended = PRUNED + 10},
	{40, 50, 50, 40, .began = 45, .ended = 60},
};
/* clang-format on */

static struct history *history;
static unsigned readies;

static char *key_of(const struct row *row, int64_t revision)
{
	return xasprintf(KEY_EDITS "%05d", (int)(revision == row->began ? row->ended : revision));
}

static void write_commands(const struct row *row)
{
	struct history_entry *entry = history_entry_new(
		&(struct history_spec){.kind = HISTORY_CHANGED, .by = "mgt1", .actor = "root"});
	CLEANUP(freep) char *value = history_encode(entry);
	int64_t oldest = 1;
	size_t n = 0; /* entries in etcd */

	history_release(entry);
	for (int64_t revision = 1; revision <= LATEST; revision++) {
		CLEANUP(freep) char *key = key_of(row, revision);
		const struct etcd_kv *kv = past_write(revision, key, value);
		int rc;

		if (revision > PRUNED)
			ck_assert(history_key(history, key, kv, false, 1, 1, &rc, NULL) && rc == 0);
		if (revision != row->ended)
			n++;
		for (; n > HISTORY_MAX; oldest++) {
			CLEANUP(freep) char *old = key_of(row, oldest);

			if (oldest == row->began)
				continue;
			past_write(revision, old, NULL);
			n--;
		}
	}
}

static void on_ready(void *arg UNUSED)
{
	readies++;
}

static struct history_archive *archive_of(const struct row *row)
{
	const struct history_archive_config config = {
		.prefix = PAST_PREFIX, .first = row->first, .last = row->last, .ready = on_ready};

	write_commands(row);
	past_etcd = row->etcd;
	return history_archive_new(history, &config);
}

static int next_entry(struct history_archive *archive, struct history_entry **ret)
{
	int rc;

	while ((rc = history_archive_next(archive, ret, NULL)) == -EAGAIN) {
		readies = 0;
		while (!readies)
			ck_assert(past_answer());
	}
	return rc;
}

START_TEST(each_pruned_command_comes_once_and_the_newest_first)
{
	const struct row *row = &rows[_i];
	struct history_archive *archive = archive_of(row);
	struct history_entry *entry;

	for (int64_t revision = row->newest; revision && revision >= row->oldest; revision--) {
		if (revision == row->began)
			continue;
		ck_assert_int_eq(next_entry(archive, &entry), 1);
		ck_assert_int_eq(entry->revision, revision);
	}
	ck_assert_int_eq(next_entry(archive, &entry), row->rc);
	if (row->calls || !row->newest)
		ck_assert_uint_eq(past_etcd.calls, row->calls);
	history_archive_free(archive);
}
END_TEST

START_TEST(freeing_it_ends_its_call)
{
	struct history_archive *archive = archive_of(&rows[0]);
	struct history_entry *entry;

	ck_assert_int_eq(history_archive_next(archive, &entry, NULL), -EAGAIN);
	ck_assert_int_eq(history_archive_next(archive, &entry, NULL), -EAGAIN);
	history_archive_free(archive);
	ck_assert(!past_answer());
}
END_TEST

static void set_up(void)
{
	history = history_new();
}

static void tear_down(void)
{
	history_free(history);
	past_reset();
}

static Suite *suite(void)
{
	Suite *s = suite_create("history_archive");
	TCase *t = tcase_create("history_archive");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(
		t, each_pruned_command_comes_once_and_the_newest_first, 0, (int)ARRAY_SIZE(rows));
	tcase_add_test(t, freeing_it_ends_its_call);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
