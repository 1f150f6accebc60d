/*
 * Which command an undo takes. The caller is root, on mgt1, in session 7.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdio.h>
#include <string.h>

#include "backup/undo_choice.h"
#include "base/mem.h"
#include "etcd/codec.h"
#include "record/history.h"
#include "tests/lib/suite.h"

#define HOUR (3600 * USEC_PER_SEC)
#define NOW  (1000 * HOUR)
#define EDIT HISTORY_CHANGED

struct made {
	int64_t revision;
	enum history_kind kind;
	const char *actor, *by;
	int64_t session, undoes;
	int hours; /* ago */
	bool user; /* it has changed a user, not a node */
	const char *task;
	int64_t continues;
	bool unfinished;
};

/* clang-format off */
static const struct {
	struct made entries[4];
	const char *label;
	int rc;
	const char *result; /* the label, or those of the candidates */
} rows[] = {
	{{{10, EDIT, "alice", "mgt1"}}, NULL, -ENOENT, ""},
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt1"}, {12, EDIT, "alice", "mgt1"}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt2"}, {11, EDIT, "root", "mgt2"}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt2"}, {11, EDIT, "root", "mgt1"}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root:mgt1", "mgt2"}}, NULL, 0, "11"},
	/* A clock that was behind does not decide, except among what a migration has copied. */
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt1", .hours = 1}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt1", .hours = 1}, {12, HISTORY_MIGRATED, "root", "mgt1"}},
		NULL, -ESTALE, "10"},
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt2", .undoes = 10}}, NULL, 0, "10"},
	{{{10, EDIT, "root", "mgt1"}, {11, HISTORY_FAILOVER, "leader", "mgt2"}}, NULL, 0, "10"},

	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt2"}, {12, EDIT, "root", "mgt2"}}, NULL, -ENOTUNIQ, "12 10"},
	{{{10, EDIT, "root", "mgt3"}, {11, EDIT, "root", "mgt2"}}, NULL, -ENOTUNIQ, "11 10"},
	{{{10, EDIT, "root", "mgt1", .hours = 25}, {11, EDIT, "root", "mgt2"}}, NULL, 0, "11"},
	{{{10, HISTORY_INVITED, "root", "mgt1"}, {11, EDIT, "root", "mgt2"}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt1", 7}, {11, EDIT, "root", "mgt1", 8}}, NULL, -ENOTUNIQ, "11 10"},
	{{{10, EDIT, "root", "mgt1", 8}, {11, EDIT, "root", "mgt1", 7}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt1", 8}, {11, EDIT, "root", "mgt1", 9}}, NULL, 0, "11"},
	{{{10, EDIT, "root", "mgt1"}, {10, EDIT, "root", "mgt1"}}, NULL, -ENOTUNIQ, "10.1 10.2"},
	{{{10, EDIT, "root", "mgt1"}, {11, HISTORY_DRAIN_ORDERED, "root", "mgt1"}}, NULL, -EOPNOTSUPP, "11 10"},
	{{{10, EDIT, "root", "mgt1"}, {11, HISTORY_RESTORED, "root", "mgt1"}}, NULL, -EOPNOTSUPP, "11 10"},
	{{{10, EDIT, "root", "mgt1"}, {11, EDIT, "root", "mgt1", .user = true}}, NULL, -EOPNOTSUPP, "11 10"},

	{{{10, EDIT, "confluent", "mgt2"}}, "10", 0, "10"},
	{{{10, EDIT, "root", "mgt1", .undoes = 9}}, "10", 0, "10"},
	{{{10, EDIT, "root", "mgt1"}}, "11", -ENOENT, "11"},
	{{{10, EDIT, "root", "mgt1"}, {10, EDIT, "bob", "mgt1"}}, "10", -EINVAL, "10"},
	{{{10, EDIT, "root", "mgt1", .user = true}, {10, EDIT, "bob", "mgt1"}}, "10.2", 0, "10.2"},
	{{{10, HISTORY_PAUSED, "root", "mgt1"}}, "10", -EOPNOTSUPP, "10"},
	{{{10, EDIT, "root", "mgt1"}, {11, HISTORY_RESCUED, "root", "mgt1"}}, "10", -ESTALE, "10"},

	{{{10, EDIT, "root", "mgt1"}, {12, EDIT, "bob", "mgt2"}, {13, HISTORY_FAILOVER, "leader", "mgt1"}}, "9-99", 0, "9-12"},
	{{{10, EDIT, "root", "mgt1"}, {11, HISTORY_RESCUED, "root", "mgt1"}, {12, EDIT, "root", "mgt1"}},
		"10-12", -ESTALE, "10-12"},
	{{{10, EDIT, "root", "mgt1"}}, "11-12", -ENOENT, "11-12"},
	{{{10, EDIT, "root", "mgt1"}}, "10-9", -EINVAL, "10-9"},
	{{{10, EDIT, "root", "mgt1"}}, "10.1-12", -EINVAL, "10.1-12"},
};
/* clang-format on */

static struct undo_caller caller;

static void set_caller(void)
{
	caller = (struct undo_caller){"root", "mgt1", 7, NOW};
}

static void add(struct history *history, const struct made *made)
{
	struct history_entry *entry = history_entry_new(
		&(struct history_spec){.kind = made->kind, .by = made->by, .actor = made->actor});
	struct etcd_kv kv = {.create_revision = made->revision, .mod_revision = made->revision};
	CLEANUP(freep)
	char *key = xasprintf("%s%zu", history_kind_folder(made->kind), history_count(history));
	CLEANUP(freep) char *value = NULL;
	int rc;

	entry->at = NOW - made->hours * HOUR;
	entry->session = made->session;
	entry->undoes = made->undoes;
	entry->continues = made->continues;
	entry->unfinished = made->unfinished;
	snprintf(entry->task, sizeof(entry->task), "%s", made->task ? made->task : "");
	entry->lists[made->user ? HISTORY_USERS : HISTORY_NODES] = xstrdup("x");
	kv.value = value = history_encode(entry);
	kv.value_len = strlen(value);
	history_release(entry);
	ck_assert(history_key(history, key, &kv, false, 1, NOW, &rc, NULL) && rc == 0);
}

static int choose(const struct history *history, const char *label, struct buf *result)
{
	CLEANUP(undo_choice_done) struct undo_choice choice = {0};
	CLEANUP(json_freep) json *candidates = json_new_array();
	CLEANUP(freep) char *latest = NULL;
	struct history_entry *entry;
	struct err err;
	const json *it;
	int rc = label ? 0 : undo_find_latest(history, &caller, &latest, candidates, &err);

	json_foreach (it, candidates)
		(void)buf_printf(
			result, "%s%s", result->len ? " " : "", json_text(json_get(it, "label")));
	if (rc < 0)
		return rc;
	rc = undo_choice_parse(&choice, label ? label : latest, &err);
	if (rc == 0) {
		list_foreach (entry, history_list(history), link)
			undo_choice_offer(&choice, entry);
		rc = undo_choice_finish(&choice, history, &err);
	}
	(void)buf_str(result, choice.label);
	return rc;
}

START_TEST(each_argument_names_its_command)
{
	CLEANUP(buf_done) struct buf result = BUF_INIT(100);
	struct history *history = history_new();

	for (const struct made *made = rows[_i].entries; made->revision; made++)
		add(history, made);
	ck_assert_int_eq(choose(history, rows[_i].label, &result), rows[_i].rc);
	ck_assert_str_eq(buf_cstr(&result), rows[_i].result);
	history_free(history);
}
END_TEST

/* clang-format off */
static const struct {
	struct made entries[3];
	int64_t session; /* of the caller */
	int rc;
	const char *result;
} unseen[] = {
	{{{10, EDIT, "root", "mgt1", 7}}, 7, 0, "10"},
	{{{10, EDIT, "root", "mgt1", 8}, {11, EDIT, "root", "mgt1", 7}}, 7, 0, "11"},
	{{{10, EDIT, "root:mgt1", "mgt2", 7}}, 7, 0, "10"},
	{{{10, EDIT, "root", "mgt1", 7}, {11, EDIT, "alice", "mgt1", 8}}, 7, 0, "10"},
	{{{10, EDIT, "root", "mgt1", 8}}, 7, -ENOTUNIQ, "10"},
	{{{10, EDIT, "root", "mgt2", 7}}, 7, -ENOTUNIQ, "10"},
	{{{10, EDIT, "root", "mgt1", 7}, {11, EDIT, "root", "mgt1", 8}}, 7, -ENOTUNIQ, "11 10"},
	/* The name service did not answer for the second command. */
	{{{10, EDIT, "root", "mgt1", 7}, {11, EDIT, "uid 1000", "mgt1", 7}}, 7, 0, "11"},
	/* Two unknown sessions are not the same one. */
	{{{10, EDIT, "root", "mgt1", 0}}, 0, -ENOTUNIQ, "10"},
};
/* clang-format on */

START_TEST(without_a_question_only_the_own_session_counts)
{
	CLEANUP(buf_done) struct buf result = BUF_INIT(100);
	struct history *history = history_new();

	caller.unseen = true;
	caller.session = unseen[_i].session;
	for (const struct made *made = unseen[_i].entries; made->revision; made++)
		add(history, made);
	ck_assert_int_eq(choose(history, NULL, &result), unseen[_i].rc);
	ck_assert_str_eq(buf_cstr(&result), unseen[_i].result);
	history_free(history);
}
END_TEST

START_TEST(a_loop_elsewhere_may_hide_the_command_of_the_caller)
{
	CLEANUP(buf_done) struct buf result = BUF_INIT(100);
	struct history *history = history_new();

	for (int64_t revision = 1; revision <= HISTORY_MAX; revision++)
		add(history, &(struct made){revision, EDIT, "root", _i ? "mgt1" : "mgt2"});
	ck_assert_int_eq(choose(history, NULL, &result), -ENOTUNIQ);
	history_free(history);
}
END_TEST

#define UNDO(revision, of, text) revision, EDIT, "root", "mgt1", .undoes = of, .task = text

/* clang-format off */
static const struct {
	struct made entries[5];
	const char *runs; /* that an undo of 10 at revision 20 continues */
} repetitions[] = {
	{{{10, EDIT, "root", "mgt1"}}, ""},
	{{{UNDO(11, 10, "10")}, {12, EDIT, "bob", "mgt1"}, {UNDO(13, 10, "10")}}, "11 13 "},
	{{{UNDO(11, 10, "10.2")}, {UNDO(12, 10, "10")}, {UNDO(13, 10, "10-11")}, {UNDO(14, 9, "9")}}, "12 "},
	/* A redo ends them. */
	{{{UNDO(11, 10, "10")}, {UNDO(12, 11, "11")}}, ""},
	{{{UNDO(11, 10, "10")}, {UNDO(12, 11, "11")}, {UNDO(13, 10, "10")}}, "13 "},
	/* A migration has copied this one, so it was about another command. */
	{{{UNDO(5, 10, "10")}}, ""},
};
/* clang-format on */

static const struct history_entry undo_of_10 = {
	.kind = EDIT, .revision = 20, .undoes = 10, .task = "10"};

START_TEST(a_repeated_undo_includes_its_earlier_runs)
{
	CLEANUP(buf_done) struct buf runs = BUF_INIT(100);
	struct history *history = history_new();
	struct history_entry undo = undo_of_10;
	const struct history_entry *entry;

	for (const struct made *made = repetitions[_i].entries; made->revision; made++)
		add(history, made);
	undo.continues = undo_first_run(history, &undo);
	list_foreach (entry, history_list(history), link) {
		if (undo_is_earlier_run(entry, &undo))
			ck_assert_int_eq(buf_printf(&runs, "%d ", (int)entry->revision), 0);
	}
	ck_assert_str_eq(buf_cstr(&runs), repetitions[_i].runs);
	history_free(history);
}
END_TEST

#define RESTORE(revision, backup) revision, HISTORY_RESTORED, "root", "mgt1", .task = backup

/* clang-format off */
static const struct {
	struct made entries[4];
	int64_t first; /* run that a restore of "a" continues, which began after revision 15 */
} restores[] = {
	{{{RESTORE(11, "a"), .unfinished = true}}, 11},
	{{{RESTORE(11, "a"), .unfinished = true}, {12, EDIT, "bob", "mgt1"}, {RESTORE(13, "a"), .unfinished = true}}, 11},
	{{{RESTORE(11, "b"), .unfinished = true}}, 0},
	{{{RESTORE(11, "a")}}, 0},
	{{{RESTORE(11, "a"), .unfinished = true}, {RESTORE(12, "a"), .continues = 11}}, 0},
	/* It has gone on without its client. */
	{{{RESTORE(16, "a")}}, 16},
	{{{RESTORE(11, "a"), .unfinished = true}, {UNDO(12, 11, "11")}}, 0},
	/* No undo would reach these. */
	{{{RESTORE(11, "a"), .unfinished = true, .hours = 25}}, 0},
	{{{RESTORE(11, "a"), .unfinished = true}, {12, HISTORY_RESCUED, "root", "mgt1"}}, 0},
};
/* clang-format on */

START_TEST(a_restore_continues_the_interrupted_runs_of_its_backup)
{
	const struct history_entry restore = {
		.kind = HISTORY_RESTORED, .at = NOW, .began = 15, .task = "a"};
	struct history *history = history_new();

	for (const struct made *made = restores[_i].entries; made->revision; made++)
		add(history, made);
	ck_assert_int_eq(undo_first_run(history, &restore), restores[_i].first);
	history_free(history);
}
END_TEST

START_TEST(a_first_run_that_was_pruned_is_known_from_the_second)
{
	struct history *history = history_new();

	add(history, &(struct made){UNDO(13, 10, "10"), .continues = 11});
	ck_assert_int_eq(undo_first_run(history, &undo_of_10), 11);
	history_free(history);
}
END_TEST

START_TEST(only_an_undo_of_the_chosen_commands_counts_as_running)
{
	const struct undo_choice choice = {.first = 9, .last = 10};
	struct history *history = history_new();

	add(history, &(struct made){UNDO(12, 8, "8")});
	add(history, &(struct made){UNDO(14, 10, "10")});
	add(history, &(struct made){UNDO(15, 11, "11")});
	for (int64_t revision = 9; revision <= 16; revision++)
		ck_assert_int_eq(undo_was_running(&choice, history, revision), revision == 14);
	history_free(history);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("undo_choice");
	TCase *t = tcase_create("undo_choice");

	tcase_add_checked_fixture(t, set_caller, NULL);
	tcase_add_loop_test(
		t, without_a_question_only_the_own_session_counts, 0, (int)ARRAY_SIZE(unseen));
	tcase_add_loop_test(t, each_argument_names_its_command, 0, (int)ARRAY_SIZE(rows));
	tcase_add_loop_test(t, a_loop_elsewhere_may_hide_the_command_of_the_caller, 0, 2);
	tcase_add_loop_test(
		t, a_repeated_undo_includes_its_earlier_runs, 0, (int)ARRAY_SIZE(repetitions));
	tcase_add_loop_test(t, a_restore_continues_the_interrupted_runs_of_its_backup, 0,
		(int)ARRAY_SIZE(restores));
	tcase_add_test(t, a_first_run_that_was_pruned_is_known_from_the_second);
	tcase_add_test(t, only_an_undo_of_the_chosen_commands_counts_as_running);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
