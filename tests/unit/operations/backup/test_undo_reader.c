/*
 * Which writes an undo reads from etcd's former revisions.
 *
 * A script has a transaction for each revision from 1 on, with ';' between them. Its words are "KEY=VALUE", "!KEY" for a
 * deletion, and the entries of commands: "A:OBJECTS", or "A@NODERANGE" as a release before 0.7.0 wrote them.
 */
#include "config.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "backup/undo_reader.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/undo.h"
#include "record/history.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/record/past_etcd.h"

#define N1  "nodes/n1/"
#define N2  "nodes/n2/"
#define TWO N1 "a=0 " N2 "a=0;" N1 "a=1 A:nodes/n1;" N1 "b=other;" N2 "a=2 A:nodes/n2"
#define LARGE                                                                                      \
	N1 "a=0 " N1 "b=0 " N1 "e=0;!" N1 "a !" N1 "b " N1 "c=1 " N1 "d=1 " N2                     \
	   "a=1 A:nodes/n1,nodes/n2"
#define READ_LARGE N1 "a 0>- 2;" N1 "b 0>- 2;" N1 "c ->1 2;" N1 "d ->1 2;" N2 "a ->1 2;"

/* clang-format off */
static const struct row {
	const char *script, *commands;
	const char *writes; /* "KEY BEFORE>AFTER REVISION;" */
	int rc;
	struct past_etcd etcd;
} rows[] = {
	{N1 "a=0 " N1 "b=0 " N1 "c=0;" N1 "a=1 !" N1 "b " N1 "d=1 A:nodes/n1;" N1 "a=2", "A",
		N1 "a 0>1 2;" N1 "b 0>- 2;" N1 "d ->1 2;"},
	{";groups/g/a=1 A:groups/g", "A", "groups/g/a ->1 2;"},
	/* What others write between the transactions of a command, or in them, is not a part of it. */
	{TWO, "A", N1 "a 0>1 2;" N2 "a 0>2 4;"},
	{";" N1 "a=1 A:nodes/n1 nodes/n10/a=1 B:nodes/n10", "A", N1 "a ->1 2;"},
	/* Several commands are read in the order of their writes. */
	{";" N1 "a=1 A:nodes/n1;" N1 "a=2 B:nodes/n1;" N1 "a=3 A:nodes/n1", "BA", N1 "a ->1 2;" N1 "a 1>2 3;" N1 "a 2>3 4;"},
	/* A restore names an account with '+'. Another one may begin with that name, and no other record is ever read. */
	{"users/a,b=0;users/a,b=1 users/a,bc=1 A+users/a,b;uuid=1 A+uuid", "A", "users/a,b 0>1 2 restores;uuid ->1 3 restores;"},
	{";members/x=1 A+members/x", "A", ""},
	/* Older entries. */
	{N1 "a=0;" N1 "a=1 A@n[1:2];" N1 "b=other;" N2 "a=2 nodes/n3/a=other A@n[1:2]", "A", N1 "a 0>1 2;" N2 "a ->2 4;"},
	{";" N1 "a=1 " N2 "a=1 A@n1,...", "A", N1 "a ->1 2;" N2 "a ->1 2;"},
	/* Answers that are too large are divided, by objects and then by keys. */
	{LARGE, "A", READ_LARGE, .etcd.answer_max = 6},
	{LARGE, "A", READ_LARGE, .etcd.answer_max = 4},
	{LARGE, "A", READ_LARGE, .etcd.answer_max = 2},
	{LARGE, "A", "", -EIO, .etcd.answer_max = 1},
	/* Nothing is undone in part. */
	{TWO, "A", "", -ESTALE, .etcd.compacted = 2},
	{TWO, "A", "", -ESTALE, .etcd.compacted = 4},
};
/* clang-format on */

static struct history_entry *entries['Z' + 1]; /* the latest version of each */
static struct buf writes;
static int result;

static int on_write(const struct undo_write *w, void *arg UNUSED)
{
	return buf_printf(&writes, "%s %s>%s %d%s;", w->key, w->before ? w->before : "-",
		w->after ? w->after : "-", (int)w->revision, w->restores ? " restores" : "");
}

static void write_entry(int64_t revision, const char *word)
{
	struct history_entry **latest = &entries[(int)word[0]];
	struct history_entry *entry = history_entry_new(
		&(struct history_spec){.kind = HISTORY_CHANGED, .by = "mgt1", .actor = "root"});
	CLEANUP(freep) char *key = xasprintf(KEY_EDITS "%c", word[0]);
	CLEANUP(freep) char *value = NULL;

	if (word[1] == ':')
		entry->objects = xstrdup(word + 2);
	else if (word[1] == '@')
		entry->lists[HISTORY_NODES] = xstrdup(word + 2);
	if (word[1] == '+') {
		entry->restores = true;
		entry->objects = xstrdup("");
		entry->accounts = xasprintf("%s\n", word + 2);
	}
	value = history_encode(entry);
	history_release(entry);
	if (*latest)
		history_release(*latest);
	ck_assert_int_eq(
		history_entry_read(latest, key, past_write(revision, key, value), NULL), 0);
}

static void write_script(const char *script)
{
	CLEANUP(freep) char *copy = xstrdup(script);
	char *rest = copy, *transaction, *word;

	for (int64_t revision = 1; (transaction = strsep(&rest, ";")); revision++) {
		while ((word = strsep(&transaction, " ")) && *word) {
			const char *key = strsep(&word, "=");

			if (isupper((unsigned char)*key))
				write_entry(revision, key);
			else
				past_write(revision, key + (*key == '!'), word);
		}
	}
}

static void on_read(int rc, const char *why UNUSED, void *arg UNUSED)
{
	ck_assert_int_eq(result, -EINPROGRESS);
	result = rc;
}

static struct undo_reader *start(const struct row *row)
{
	struct undo_reader *reader = undo_reader_new(NULL, PAST_PREFIX);

	write_script(row->script);
	past_etcd = row->etcd;
	for (const char *name = row->commands; *name; name++)
		ck_assert_int_eq(undo_reader_add(reader, entries[(int)*name], NULL), 0);
	undo_reader_start(reader, on_write, on_read, NULL);
	return reader;
}

START_TEST(the_writes_of_the_commands_are_read)
{
	struct undo_reader *reader = start(&rows[_i]);

	while (past_answer())
		;
	undo_reader_free(reader);
	ck_assert_int_eq(result, rows[_i].rc);
	ck_assert_str_eq(buf_cstr(&writes), rows[_i].writes);
}
END_TEST

START_TEST(freeing_it_ends_its_call)
{
	undo_reader_free(start(&rows[0]));
	ck_assert_uint_eq(past_etcd.calls, 1);
	ck_assert(!past_answer());
}
END_TEST

static void set_up(void)
{
	buf_init(&writes, 4096);
	result = -EINPROGRESS;
}

static void tear_down(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
		if (entries[i])
			history_release(TAKE(entries[i]));
	}
	buf_done(&writes);
	past_reset();
}

static Suite *suite(void)
{
	Suite *s = suite_create("undo_reader");
	TCase *t = tcase_create("undo_reader");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, the_writes_of_the_commands_are_read, 0, (int)ARRAY_SIZE(rows));
	tcase_add_test(t, freeing_it_ends_its_call);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
