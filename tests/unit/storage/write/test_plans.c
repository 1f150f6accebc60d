/* Plans applied to a small etcd that can be made to misbehave. */
#include "config.h"
#include "write/writer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "io/loop.h"
#include "model/db.h"
#include "tests/unit/storage/write/test_write.h"

static const char *value_of(const char *node)
{
	char key[64];

	snprintf(key, sizeof(key), "/c/nodes/%s/a", node);
	return kv_get(&rig.kv, key)->value;
}

START_TEST(a_plan_is_packed_into_few_transactions)
{
	struct command c;

	rig_begin();
	rig_run(&c, "n", 300, "v");
	rig_rc(&c, 0);
	ck_assert_uint_eq(c.facts.applied, 300);
	ck_assert_uint_eq(rig.kv.puts, 300);
	/* 64 of them, and what each transaction compares and writes besides */
	ck_assert_uint_eq(rig.kv.most_ops, 65);
	ck_assert_uint_eq(rig.kv.txns, 5);
	ck_assert_str_eq(value_of("n299"), "v");
	ck_assert_int_ge(rig.expected, rig.kv.fake.revision);
	rig_end();
}
END_TEST

START_TEST(a_plan_without_work_ends_at_once)
{
	struct command c;

	rig_begin();
	rig_run(&c, "n", 0, "v");
	rig_rc(&c, 0);
	ck_assert_uint_eq(rig.kv.txns, 0);
	rig_end();
}
END_TEST

START_TEST(the_answer_comes_when_the_copy_has_it)
{
	const struct toy_options options = {.prefix = "n", .n = 1, .value = "v"};
	struct command c;

	rig_begin();
	rig.lagging = true;
	rig_submit(&c, &options);
	while (!c.facts.applied)
		fake_run_for(rig.loop, USEC_PER_MSEC);
	fake_run_for(rig.loop, 50 * USEC_PER_MSEC);
	ck_assert(!c.done);
	rig.lagging = false;
	rig_wait(&c);
	rig_rc(&c, 0);
	ck_assert_int_ge(db_revision(rig.db), kv_get(&rig.kv, "/c/nodes/n0/a")->mod);
	rig_end();
}
END_TEST

START_TEST(a_copy_that_lags_behind_is_reported)
{
	struct command c;

	rig_begin();
	rig.lagging = true;
	rig_run(&c, "n", 1, "v");
	rig_rc(&c, -ETIMEDOUT);
	rig_says(&c, "but this member has not seen it yet");
	ck_assert_str_eq(value_of("n0"), "v");
	rig_end();
}
END_TEST

/* Before the plan begins, and at its end. */
START_TEST(a_plan_waits_while_the_copy_is_loaded)
{
	struct command c;

	rig_begin();
	rig.may_not = _i ? 0 : -EAGAIN;
	rig.lagging = true;
	rig.loads_until = loop_now(rig.loop) + 1500 * USEC_PER_MSEC;
	rig_run(&c, "n", 1, "v");
	ck_assert_int_gt(loop_now(rig.loop), rig.loads_until);
	rig_rc(&c, _i ? -ETIMEDOUT : -EHOSTDOWN);
	rig_end();
}
END_TEST

static void change_n5(struct kv *k, void *arg)
{
	int *times = arg;

	kv_put(k, "/c/nodes/n5/a", "other");
	if (--*times > 0)
		k->before = change_n5;
}

START_TEST(a_conflict_is_planned_again)
{
	struct command c;
	int times = 1;

	rig_begin();
	rig.kv.before = change_n5;
	rig.kv.arg = &times;
	rig_run(&c, "n", 20, "v");
	rig_rc(&c, 0);
	ck_assert_uint_eq(c.facts.again, 20);
	ck_assert_uint_eq(rig.kv.puts, 21);
	ck_assert_str_eq(value_of("n5"), "v");
	rig_end();
}
END_TEST

START_TEST(a_node_with_many_conflicts_does_not_block_the_rest)
{
	struct command c;
	int times = 1000;

	rig_begin();
	rig.kv.before = change_n5;
	rig.kv.arg = &times;
	rig_run(&c, "n", 100, "v");
	rig_rc(&c, -EIO);
	ck_assert_uint_eq(c.facts.applied, 99);
	ck_assert_uint_eq(c.facts.unknown, 0);
	rig_says(&c, "gave up");
	ck_assert_str_eq(value_of("n5"), "other");
	ck_assert_str_eq(value_of("n99"), "v");
	rig_end();
}
END_TEST

START_TEST(lost_answers_and_lost_requests_do_no_harm)
{
	struct command c;

	rig_begin();
	kv_fault(&rig.kv, KV_APPLY_AND_CUT);
	kv_fault(&rig.kv, KV_CUT);
	kv_fault(&rig.kv, KV_KEEP);
	kv_fault(&rig.kv, KV_TWICE);
	rig_run(&c, "n", 300, "v");
	rig_rc(&c, 0);
	ck_assert_uint_eq(rig.kv.puts, 300);
	while (rig.kv.n_kept)
		ck_assert(!kv_replay(&rig.kv));
	ck_assert_uint_eq(rig.kv.puts, 300);
	rig_end();
}
END_TEST

START_TEST(an_unknown_outcome_is_reported)
{
	struct command c;

	rig_begin();
	rig.kv.always = KV_KEEP;
	rig_run(&c, "n", 3, "v");
	rig_rc(&c, -EINPROGRESS);
	ck_assert_uint_eq(c.facts.unknown, 3);
	rig_says(&c, "3 unknown");
	/* a duplicate that arrives late is still applied, as the answer has warned */
	ck_assert(kv_replay(&rig.kv));
	rig_end();
}
END_TEST

START_TEST(an_etcd_out_of_space_stops_the_plan)
{
	struct command c;

	rig_begin();
	kv_fault(&rig.kv, KV_FINE);
	rig.kv.always = KV_FULL;
	rig_run(&c, "n", 300, "v");
	rig_rc(&c, -EIO);
	ck_assert_uint_eq(c.facts.applied, rig.kv.puts);
	ck_assert_uint_gt(c.facts.applied, 0);
	ck_assert_uint_eq(c.facts.unknown, 0);
	rig_says(&c, "space");
	rig_end();
}
END_TEST

START_TEST(without_quorum_nothing_is_sent)
{
	struct command c;

	rig_begin();
	rig.may_not = -EHOSTDOWN;
	rig_run(&c, "n", 3, "v");
	rig_rc(&c, -EHOSTDOWN);
	ck_assert_str_eq(c.why, "Collective does not have quorum");
	ck_assert_uint_eq(rig.kv.fake.requests, 0);
	rig_end();
}
END_TEST

static fake_script *kv_script;

/* The slot is read before the transaction is sent. */
static bool lose_quorum_with_first_request(struct fake *fake, struct fake_request *request,
	const char *path, const char *body, void *arg)
{
	rig.may_not = -EHOSTDOWN;
	writer_moved(rig.writer);
	fake->script = kv_script;
	return kv_script(fake, request, path, body, arg);
}

START_TEST(a_plan_given_up_before_it_was_sent_says_why)
{
	struct command c;

	rig_begin();
	kv_script = rig.kv.fake.script;
	rig.kv.fake.script = lose_quorum_with_first_request;
	rig_run(&c, "n", 1, "v");
	rig_rc(&c, -EIO);
	rig_says(&c, "Collective does not have quorum");
	ck_assert_uint_eq(rig.kv.txns, 0);
	rig_end();
}
END_TEST

static void lose_quorum(struct kv *k, void *arg)
{
	(void)k;
	(void)arg;
	rig.may_not = -EHOSTDOWN;
}

START_TEST(a_plan_that_loses_quorum_stops)
{
	struct command c;

	rig_begin();
	kv_fault(&rig.kv, KV_HANG);
	rig.kv.before = lose_quorum;
	rig_run(&c, "n", 300, "v");
	/* the writer has waited for the transactions under way, so their outcome is certain */
	rig_rc(&c, -EIO);
	ck_assert_uint_eq(c.facts.applied, rig.kv.puts);
	ck_assert_uint_eq(c.facts.unknown, 0);
	ck_assert_uint_lt(c.facts.applied, 300);
	rig_says(&c, "Collective does not have quorum");
	rig_end();
}
END_TEST

START_TEST(a_plan_waits_while_the_member_registers)
{
	const struct toy_options options = {.prefix = "n", .n = 1, .value = "v"};
	struct command c;

	rig_begin();
	rig.may_not = -EAGAIN;
	rig_submit(&c, &options);
	fake_run_for(rig.loop, 30 * USEC_PER_MSEC);
	ck_assert(!c.done);
	ck_assert_uint_eq(rig.kv.txns, 0);
	rig.may_not = 0;
	rig_wait(&c);
	rig_rc(&c, 0);
	rig_end();
}
END_TEST

static void fall_behind(struct kv *k, void *arg)
{
	(void)k;
	(void)arg;
	rig.may_not = -EAGAIN;
}

START_TEST(a_plan_that_waited_too_long_says_for_what)
{
	struct command c;

	rig_begin();
	rig.kv.before = fall_behind;
	rig_run(&c, "n", 600, "v");
	rig_rc(&c, -EIO);
	ck_assert_uint_gt(c.facts.applied, 0);
	ck_assert_uint_lt(c.facts.applied, 600);
	rig_says(&c, "gave up after 1 s: Collective does not have quorum");
	rig_end();
}
END_TEST

START_TEST(a_long_plan_outlasts_a_short_loss_of_quorum)
{
	const struct toy_options options = {.prefix = "n", .n = 600, .value = "v"};
	struct command c;

	rig_begin();
	rig.kv.before = fall_behind;
	rig.loads_until = loop_now(rig.loop) + USEC_PER_SEC;
	rig_submit(&c, &options);
	fake_run_for(rig.loop, 1400 * USEC_PER_MSEC);
	rig.kv.before = NULL;
	rig.may_not = -EHOSTDOWN;
	fake_run_for(rig.loop, 100 * USEC_PER_MSEC);
	ck_assert(!c.done && c.facts.applied < 600);
	rig.may_not = _i ? 0 : -EHOSTDOWN;
	rig_wait(&c);
	rig_rc(&c, _i ? 0 : -EIO);
	rig_end();
}
END_TEST

static void change_record(struct kv *k, void *arg)
{
	(void)arg;
	kv_put(k, RIG_RECORD, "{\"again\":1}");
}

START_TEST(a_record_that_was_replaced_is_compared_anew)
{
	struct command c;

	rig_begin();
	rig.kv.before = change_record;
	rig_run(&c, "n", 2, "v");
	rig_rc(&c, 0);
	ck_assert_uint_eq(c.facts.again, 2);
	rig_end();
}
END_TEST

START_TEST(a_small_plan_does_not_wait_for_a_large_one)
{
	const struct toy_options large = {.prefix = "big", .n = 400, .value = "v", .compares = 60};
	const struct toy_options small = {.prefix = "small", .n = 1, .value = "v"};
	struct command big, little;

	rig_begin();
	rig_submit(&big, &large);
	while (big.facts.applied < 10)
		fake_run_for(rig.loop, USEC_PER_MSEC);
	rig_submit(&little, &small);
	rig_wait(&little);
	ck_assert(!big.done);
	ck_assert_uint_lt(big.facts.applied, 300);
	rig_wait(&big);
	rig_rc(&big, 0);
	rig_end();
}
END_TEST

START_TEST(a_large_plan_leaves_room_at_etcd)
{
	const struct toy_options large = {.prefix = "big", .n = 400, .value = "v"};
	struct command big, little;

	rig_begin();
	rig.kv.always = KV_HANG;
	rig_submit(&big, &large);
	while (rig.kv.txns < WRITER_PLAN_SLOTS)
		fake_run_for(rig.loop, USEC_PER_MSEC);
	fake_run_for(rig.loop, 20 * USEC_PER_MSEC);
	ck_assert_uint_eq(rig.kv.txns, WRITER_PLAN_SLOTS);
	rig.kv.always = KV_FINE;
	rig_run(&little, "small", 1, "v");
	rig_rc(&little, 0);
	ck_assert(!big.done);
	writer_free(TAKE(rig.writer));
	rig.lagging = true;
	rig_end();
}
END_TEST

START_TEST(a_plan_that_does_not_fit_writes_nothing)
{
	const struct toy_options options = {
		.prefix = "n", .n = 101, .value = "v", .numbers = 101, .space = 10};
	struct command command;

	rig_begin();
	rig_submit(&command, &options);
	rig_wait(&command);
	rig_rc(&command, -EIO);
	rig_says(&command, "no room");
	ck_assert_uint_eq(rig.kv.txns, 0);
	rig_end();
}
END_TEST

START_TEST(two_plans_do_not_count_on_the_same_space)
{
	struct command first, second;

	rig_begin();
	rig_submit(
		&first, &(struct toy_options){.prefix = "a", .n = 60, .value = "v", .space = 10});
	rig_submit(
		&second, &(struct toy_options){.prefix = "b", .n = 60, .value = "v", .space = 10});
	rig_wait(&first);
	rig_wait(&second);
	rig_rc(&first, 0);
	rig_says(&second, "no room");
	ck_assert_uint_eq(second.facts.applied, 0);
	rig_end();
}
END_TEST

START_TEST(many_plans_take_their_turns)
{
	static struct command commands[2 * WRITER_PLANS_MAX];
	char prefix[16];
	const struct toy_options options = {.prefix = prefix, .n = 1, .value = "v"};
	struct writer_status status;

	rig_begin();
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		snprintf(prefix, sizeof(prefix), "p%zu-", i);
		rig_submit(&commands[i], &options);
	}
	writer_status(rig.writer, &status);
	ck_assert_uint_eq(status.waiting, 2 * WRITER_PLANS_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], 0);
	}
	writer_status(rig.writer, &status);
	ck_assert_uint_eq(status.done, 2 * WRITER_PLANS_MAX);
	ck_assert_uint_eq(status.plans + status.waiting, 0);
	rig_end();
}
END_TEST

START_TEST(a_plan_behind_others_does_not_wait_for_ever)
{
	static struct command commands[WRITER_PLANS_MAX];
	const struct toy_options options = {.prefix = "p", .n = 1, .value = "v"};
	struct command last;

	rig_begin();
	rig.kv.always = KV_HANG;
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
		rig_submit(&commands[i], &options);
	rig_submit(&last, &options);
	/* its deadline passes once while the member may write, but other plans are first */
	fake_run_for(rig.loop, 800 * USEC_PER_MSEC);
	ck_assert(!last.done);
	rig.may_not = -EAGAIN;
	rig_wait(&last);
	rig_rc(&last, -EHOSTDOWN);
	writer_free(TAKE(rig.writer));
	rig_end();
}
END_TEST

/* One plan is under way, another waits for it. */
struct forgotten {
	struct command begun, waiting;
	unsigned writes;
};

/* True in the middle of the first plan. */
static void forget_both(struct kv *kv, void *arg)
{
	const struct toy_options other = {.prefix = "other", .n = 1, .value = "v"};
	struct forgotten *f = arg;

	if (++f->writes < 2) {
		kv->before = forget_both;
		return;
	}
	writer_forget(f->begun.job);
	rig_submit(&f->waiting, &other);
	writer_forget(f->waiting.job);
}

START_TEST(a_forgotten_plan_is_completed_if_it_has_begun)
{
	const struct toy_options options = {.prefix = "n", .n = 300, .value = "v"};
	struct forgotten f = {.writes = 0};

	rig_begin();
	rig.kv.before = forget_both;
	rig.kv.arg = &f;
	rig_submit(&f.begun, &options);
	fake_run_until(rig.loop, &f.waiting.facts.freed, "the plan that waits was dropped");
	ck_assert(!f.begun.facts.freed);
	fake_run_until(rig.loop, &f.begun.facts.freed, "the rest was written");
	ck_assert_uint_eq(rig.kv.puts, 300);
	ck_assert(!f.begun.done);
	ck_assert_int_eq(kv_get(&rig.kv, "/c/nodes/other0/a")->mod, 0);
	rig_end();
}
END_TEST

START_TEST(a_unit_too_large_for_a_transaction_is_refused)
{
	CLEANUP(freep) char *value = xcalloc(1, (2 << 20) + 1);
	const struct toy_options options = {.prefix = "n", .n = 1, .value = value};
	struct command c;

	memset(value, 'v', 2 << 20);
	rig_begin();
	rig_submit(&c, &options);
	rig_wait(&c);
	rig_rc(&c, -EIO);
	rig_says(&c, "too large for one etcd transaction");
	rig_end();
}
END_TEST

START_TEST(the_end_of_the_writer_reports_what_is_known)
{
	const struct toy_options options = {.prefix = "n", .n = 3, .value = "v"};
	const struct toy_options other = {.prefix = "other", .n = 1, .value = "v"};
	struct command sent, unsent;

	rig_begin();
	rig.kv.always = KV_HANG;
	rig_submit(&sent, &options);
	while (!rig.kv.txns)
		fake_run_for(rig.loop, USEC_PER_MSEC);
	rig_submit(&unsent, &other);
	writer_free(TAKE(rig.writer));
	ck_assert(sent.done && unsent.done);
	rig_rc(&sent, -EINPROGRESS);
	rig_rc(&unsent, -EHOSTDOWN);
	rig.lagging = true;
	rig_end();
}
END_TEST

TCase *writer_plans_case(void)
{
	TCase *tc = tcase_create("plans");

	tcase_add_test(tc, a_plan_is_packed_into_few_transactions);
	tcase_add_test(tc, a_plan_without_work_ends_at_once);
	tcase_add_test(tc, the_answer_comes_when_the_copy_has_it);
	tcase_add_test(tc, a_copy_that_lags_behind_is_reported);
	tcase_add_loop_test(tc, a_plan_waits_while_the_copy_is_loaded, 0, 2);
	tcase_add_test(tc, a_conflict_is_planned_again);
	tcase_add_test(tc, a_node_with_many_conflicts_does_not_block_the_rest);
	tcase_add_test(tc, lost_answers_and_lost_requests_do_no_harm);
	tcase_add_test(tc, an_unknown_outcome_is_reported);
	tcase_add_test(tc, an_etcd_out_of_space_stops_the_plan);
	tcase_add_test(tc, without_quorum_nothing_is_sent);
	tcase_add_test(tc, a_plan_given_up_before_it_was_sent_says_why);
	tcase_add_test(tc, a_plan_that_loses_quorum_stops);
	tcase_add_test(tc, a_plan_waits_while_the_member_registers);
	tcase_add_test(tc, a_plan_that_waited_too_long_says_for_what);
	tcase_add_loop_test(tc, a_long_plan_outlasts_a_short_loss_of_quorum, 0, 2);
	tcase_add_test(tc, a_record_that_was_replaced_is_compared_anew);
	tcase_add_test(tc, a_small_plan_does_not_wait_for_a_large_one);
	tcase_add_test(tc, a_large_plan_leaves_room_at_etcd);
	tcase_add_test(tc, many_plans_take_their_turns);
	tcase_add_test(tc, a_plan_that_does_not_fit_writes_nothing);
	tcase_add_test(tc, two_plans_do_not_count_on_the_same_space);
	tcase_add_test(tc, a_plan_behind_others_does_not_wait_for_ever);
	tcase_add_test(tc, a_forgotten_plan_is_completed_if_it_has_begun);
	tcase_add_test(tc, a_unit_too_large_for_a_transaction_is_refused);
	tcase_add_test(tc, the_end_of_the_writer_reports_what_is_known);
	return tc;
}
