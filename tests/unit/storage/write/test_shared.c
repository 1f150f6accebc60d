/* Transactions that several plans share (write/writer.c). */
#include "config.h"

#include <errno.h>
#include <stdio.h>

#include "base/macros.h"
#include "tests/unit/storage/write/test_write.h"
#include "write/writer.h"

#define SINGLES 20

/* Submits that many plans for one node each; the nodes are n00, n10, n20, … */
static void submit_singles(struct command *commands, const char *beside)
{
	char prefix[16];
	const struct toy_options options = {.prefix = prefix,
		.n = 1,
		.value = "v",
		.compares = beside ? 2 : 1,
		.beside = beside};

	for (size_t i = 0; i < SINGLES; i++) {
		snprintf(prefix, sizeof(prefix), "n%zu", i);
		rig_submit(&commands[i], &options);
	}
}

START_TEST(plans_for_a_node_each_share_a_transaction)
{
	struct command commands[SINGLES];

	rig_begin();
	submit_singles(commands, NULL);
	for (size_t i = 0; i < SINGLES; i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], 0);
	}
	ck_assert_uint_eq(rig.kv.txns, 1);
	ck_assert_uint_eq(rig.kv.puts, SINGLES);
	rig_end();
}
END_TEST

/* Submits a deferrable plan for one node, and gives the writer a turn. */
static void submit_deferrable(struct command *command, size_t number)
{
	char prefix[32];
	const struct toy_options options = {
		.prefix = prefix, .n = 1, .value = "v", .deferrable = true};

	snprintf(prefix, sizeof(prefix), "n%zu", number);
	rig_submit(command, &options);
	fake_run_for(rig.loop, USEC_PER_MSEC / 10);
}

static size_t plans_waiting(void)
{
	struct writer_status status;

	writer_status(rig.writer, &status);
	return status.waiting;
}

static void wait_for_all(struct command *commands, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], 0);
	}
}

/* Writes as many deferrable plans as may come at once without waiting. */
static void write_a_burst(void)
{
	struct command commands[WRITER_CROWD_BURST];

	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		submit_deferrable(&commands[i], i);
		ck_assert_uint_eq(plans_waiting(), 0);
	}
	wait_for_all(commands, ARRAY_SIZE(commands));
}

START_TEST(a_crowd_of_deferrable_plans_shares_a_transaction)
{
	struct command commands[SINGLES];
	size_t before;

	rig_begin();
	write_a_burst();
	before = rig.kv.txns;
	for (size_t i = 0; i < SINGLES; i++) {
		submit_deferrable(&commands[i], i);
		ck_assert_uint_eq(plans_waiting(), i + 1);
	}
	wait_for_all(commands, SINGLES);
	ck_assert_uint_eq(rig.kv.txns, before + 1);
	fake_run_for(rig.loop, USEC_PER_SEC);
	write_a_burst();
	rig_end();
}
END_TEST

START_TEST(deferrable_plans_below_the_rate_of_a_crowd_never_wait)
{
	rig_begin();
	for (size_t i = 0; i < 3 * WRITER_CROWD_BURST; i++) {
		struct command command;

		submit_deferrable(&command, i);
		ck_assert_uint_eq(plans_waiting(), 0);
		wait_for_all(&command, 1);
		fake_run_for(rig.loop, USEC_PER_SEC / WRITER_CROWD_RATE);
	}
	rig_end();
}
END_TEST

START_TEST(a_command_does_not_wait_for_a_round_and_takes_deferrable_plans_along)
{
	const struct toy_options options = {.prefix = "c", .n = 1, .value = "v"};
	struct command commands[3];
	size_t before;

	rig_begin();
	write_a_burst();
	before = rig.kv.txns;
	submit_deferrable(&commands[0], 0);
	submit_deferrable(&commands[1], 1);
	ck_assert_uint_eq(plans_waiting(), 2);
	rig_submit(&commands[2], &options);
	fake_run_for(rig.loop, USEC_PER_MSEC / 10);
	ck_assert_uint_eq(plans_waiting(), 0);
	wait_for_all(commands, ARRAY_SIZE(commands));
	ck_assert_uint_eq(rig.kv.txns, before + 1);
	rig_end();
}
END_TEST

START_TEST(plans_that_compare_more_than_their_node_share_none)
{
	struct command commands[SINGLES];

	rig_begin();
	submit_singles(commands, "groups/g/noderange");
	for (size_t i = 0; i < SINGLES; i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], 0);
	}
	ck_assert_uint_eq(rig.kv.txns, SINGLES);
	ck_assert_uint_eq(rig.kv.most_ops, 2);
	rig_end();
}
END_TEST

START_TEST(plans_for_one_node_share_none)
{
	const struct toy_options options[] = {{.prefix = "n", .n = 1, .value = "v"},
		{.prefix = "n", .n = 1, .value = "w", .attribute = "b"}};
	struct command one, other;

	rig_begin();
	rig_submit(&one, &options[0]);
	rig_submit(&other, &options[1]);
	rig_wait(&one);
	if (!other.done)
		rig_wait(&other);
	ck_assert_uint_eq(rig.kv.txns, 2);
	ck_assert_uint_eq(rig.kv.most_ops, 2);
	rig_end();
}
END_TEST

static void change_n50(struct kv *k, void *arg)
{
	(void)arg;
	kv_put(k, "/c/nodes/n50/a", "other");
	k->before = change_n50;
}

/* The other plans are delayed by one transaction at most. */
START_TEST(a_conflict_of_one_plan_does_not_block_the_others)
{
	struct command commands[SINGLES];

	rig_begin();
	rig.kv.before = change_n50;
	submit_singles(commands, NULL);
	for (size_t i = 0; i < SINGLES; i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], i == 5 ? -EIO : 0);
		if (i != 5)
			ck_assert_uint_le(commands[i].facts.again, 1);
	}
	ck_assert_str_eq(kv_get(&rig.kv, "/c/nodes/n50/a")->value, "other");
	rig_end();
}
END_TEST

START_TEST(a_refused_shared_transaction_is_repeated_for_each_plan)
{
	struct command commands[SINGLES];

	rig_begin();
	kv_fault(&rig.kv, KV_FULL);
	submit_singles(commands, NULL);
	for (size_t i = 0; i < SINGLES; i++) {
		if (!commands[i].done)
			rig_wait(&commands[i]);
		rig_rc(&commands[i], 0);
		ck_assert_uint_eq(commands[i].facts.again, 1);
	}
	rig_end();
}
END_TEST

/* ---- compares that units share ---- */

#define DENSE 12 /* the ranges are n0 to n9, and n10 to n11 */

static const struct toy_options dense = {.prefix = "n", .n = DENSE, .value = "v", .dense = true};

START_TEST(a_range_guards_each_of_its_nodes)
{
	char foreign[32], own[32];
	struct command c;

	rig_begin();
	snprintf(foreign, sizeof(foreign), "/c/nodes/n%d/zz", _i);
	snprintf(own, sizeof(own), "/c/nodes/n%d/a", _i);
	kv_put(&rig.kv, foreign, "of another member");
	rig_submit(&c, &dense);
	rig_wait(&c);
	ck_assert_int_eq(kv_get(&rig.kv, own)->mod, 0);
	ck_assert_uint_eq(c.facts.applied, DENSE - 1);
	rig_end();
}
END_TEST

START_TEST(a_key_between_the_nodes_of_a_range_only_delays_them)
{
	struct command c;

	rig_begin();
	kv_put(&rig.kv, _i ? "/c/nodes/n3-bmc/a" : "/c/nodes/na/a", "of another node");
	rig_submit(&c, &dense);
	rig_wait(&c);
	rig_rc(&c, 0);
	ck_assert_uint_eq(c.facts.again, _i ? DENSE : 0);
	ck_assert_uint_eq(c.facts.applied, DENSE);
	rig_end();
}
END_TEST

/* ---- bulk ---- */

START_TEST(bulk_waits_for_the_readers_of_the_last_bulk_and_a_small_plan_does_not)
{
	struct command first, second, small;
	int64_t written;

	rig_begin();
	rig.readers = 0;
	rig_run(&first, "n", 20, "1");
	written = rig.expected;
	rig_submit(&second, &(struct toy_options){.prefix = "n", .n = 20, .value = "2"});
	rig_run(&small, "k", 1, "key");
	rig_run(&small, "k", 1, "another key");
	rig_rc(&small, 0);
	ck_assert_uint_eq(second.facts.applied, 0);
	if (_i == 0)
		rig.readers = written;
	else if (_i == 1)
		rig.may_not = -EHOSTDOWN;
	else
		writer_free(TAKE(rig.writer));
	if (rig.writer)
		rig_wait(&second);
	ck_assert(second.done);
	rig_rc(&second, _i ? -EHOSTDOWN : 0);
	rig_end();
}
END_TEST

/* The cache is stale for a moment, or too many plans wait. */
START_TEST(bulk_that_waits_for_the_readers_stays_held)
{
	static struct command crowd[WRITER_WAITING_MAX + 1];
	size_t n = _i ? ARRAY_SIZE(crowd) : 1;
	struct command first, small;

	rig_begin();
	rig.readers = 0;
	rig_run(&first, "n", 20, "1");
	for (size_t i = 0; i < n; i++)
		rig_submit(&crowd[i], &(struct toy_options){.prefix = "n", .n = 17, .value = "2"});
	if (_i == 0) {
		rig.may_not = -EAGAIN;
		rig.asked = false;
		fake_run_until(rig.loop, &rig.asked, "a turn of the writer");
		rig.may_not = 0;
	}
	rig_run(&small, "k", 1, "key");
	rig_rc(&small, 0);
	rig_run(&small, "k", 1, "another key");
	ck_assert(!crowd[0].done && crowd[0].facts.applied == 0);
	if (_i)
		rig_says(&crowd[n - 1], "too many changes");
	rig_end();
}
END_TEST

START_TEST(a_small_plan_passes_a_crowd_of_bulk_plans)
{
	static struct command crowd[WRITER_PLANS_MAX + 2];
	static char prefixes[ARRAY_SIZE(crowd)][8];
	struct command small;

	rig_begin();
	for (size_t i = 0; i < ARRAY_SIZE(crowd); i++) {
		snprintf(prefixes[i], sizeof(prefixes[i]), "b%zu-", i);
		rig_submit(&crowd[i],
			&(struct toy_options){.prefix = prefixes[i], .n = 17, .value = "v"});
	}
	rig_run(&small, "k", 1, "key");
	rig_rc(&small, 0);
	/* it was in the first transactions that were sent */
	ck_assert_int_le(kv_get(&rig.kv, "/c/nodes/k0/a")->mod - kv_get(&rig.kv, RIG_RECORD)->mod,
		2 * WRITER_SLOTS);
	rig_end();
}
END_TEST

TCase *writer_shared_case(void)
{
	TCase *tc = tcase_create("shared");

	tcase_add_test(tc, plans_for_a_node_each_share_a_transaction);
	tcase_add_test(tc, a_crowd_of_deferrable_plans_shares_a_transaction);
	tcase_add_test(tc, deferrable_plans_below_the_rate_of_a_crowd_never_wait);
	tcase_add_test(tc, a_command_does_not_wait_for_a_round_and_takes_deferrable_plans_along);
	tcase_add_test(tc, plans_that_compare_more_than_their_node_share_none);
	tcase_add_test(tc, plans_for_one_node_share_none);
	tcase_add_test(tc, a_conflict_of_one_plan_does_not_block_the_others);
	tcase_add_test(tc, a_refused_shared_transaction_is_repeated_for_each_plan);
	tcase_add_loop_test(tc, a_range_guards_each_of_its_nodes, 0, DENSE);
	tcase_add_loop_test(tc, a_key_between_the_nodes_of_a_range_only_delays_them, 0, 2);
	tcase_add_loop_test(
		tc, bulk_waits_for_the_readers_of_the_last_bulk_and_a_small_plan_does_not, 0, 3);
	tcase_add_loop_test(tc, bulk_that_waits_for_the_readers_stays_held, 0, 2);
	tcase_add_test(tc, a_small_plan_passes_a_crowd_of_bulk_plans);
	return tc;
}
