/*
 * The stream's splitter, batches that hold incomplete revisions back, the ranges of a listing, and
 * the building of transactions.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "etcd/batch.h"
#include "etcd/frames.h"
#include "etcd/txn.h"
#include "tests/lib/suite.h"

static const char stream[] =
	"{\"result\":{\"a\":\"}{\\\"\\\\\"}}\n\n{\"b\":[{},{\"c\":\"\\\\\"}]}\r\n"
	"{\"error\":{\"grpc_code\":14}}";
static const char *const messages[] = {"{\"result\":{\"a\":\"}{\\\"\\\\\"}}",
	"{\"b\":[{},{\"c\":\"\\\\\"}]}", "{\"error\":{\"grpc_code\":14}}"};

static size_t drain(struct etcd_frames *frames, size_t seen)
{
	const char *message;
	size_t len;
	int rc;

	while ((rc = etcd_frames_next(frames, &message, &len, NULL)) == 1) {
		ck_assert_uint_lt(seen, ARRAY_SIZE(messages));
		ck_assert_uint_eq(len, strlen(messages[seen]));
		ck_assert_int_eq(memcmp(message, messages[seen], len), 0);
		seen++;
	}
	ck_assert_int_eq(rc, 0);
	return seen;
}

START_TEST(messages_come_whole_wherever_they_are_cut)
{
	size_t len = strlen(stream);

	for (size_t cut = 0; cut <= len; cut++) {
		struct etcd_frames frames;
		size_t seen;

		etcd_frames_init(&frames, 100, 0);
		ck_assert_int_eq(etcd_frames_add(&frames, stream, cut, NULL), 0);
		seen = drain(&frames, 0);
		ck_assert_int_eq(etcd_frames_add(&frames, stream + cut, len - cut, NULL), 0);
		ck_assert_uint_eq(drain(&frames, seen), 3);
		ck_assert_uint_eq(etcd_frames_rest(&frames), 0);
		etcd_frames_done(&frames);
	}
}
END_TEST

START_TEST(messages_come_whole_byte_by_byte)
{
	struct etcd_frames frames;
	size_t seen = 0;

	etcd_frames_init(&frames, 100, 0);
	for (size_t i = 0; i < strlen(stream); i++) {
		ck_assert_int_eq(etcd_frames_add(&frames, stream + i, 1, NULL), 0);
		seen = drain(&frames, seen);
	}
	ck_assert_uint_eq(seen, 3);
	etcd_frames_done(&frames);
}
END_TEST

START_TEST(a_long_message_comes_in_parts)
{
	static const char text[] =
		"{\"r\":{\"h\":{\"i\":1},\"e\":[{\"a\":[1,{}]}, {\"b\":\"},{\"},{\"c\":3}]"
		",\"x\":1}}\n{\"r\":[{},{},{},{},{},{}]}{\"r\":{\"e\":[{\"d\":4}]}}";
	static const struct {
		const char *text;
		bool more;
	} parts[] = {
		{"{\"r\":{\"h\":{\"i\":1},\"e\":[{\"a\":[1,{}]}]}}", true},
		{"{\"r\":{\"h\":{\"i\":1},\"e\":[ {\"b\":\"},{\"}]}}", true},
		{"{\"r\":{\"h\":{\"i\":1},\"e\":[{\"c\":3}],\"x\":1}}", false},
		/* no list of a result */
		{"{\"r\":[{},{},{},{},{},{}]}", false},
		{"{\"r\":{\"e\":[{\"d\":4}]}}", false},
	};

	for (size_t cut = 0; cut <= strlen(text); cut++) {
		struct etcd_frames frames;
		const char *part;
		size_t len, seen = 0;

		etcd_frames_init(&frames, 100, 10);
		for (int half = 0; half < 2; half++) {
			ck_assert_int_eq(etcd_frames_add(&frames, half ? text + cut : text,
						 half ? strlen(text) - cut : cut, NULL),
				0);
			while (etcd_frames_next(&frames, &part, &len, NULL) == 1) {
				ck_assert_uint_lt(seen, ARRAY_SIZE(parts));
				ck_assert_uint_eq(len, strlen(parts[seen].text));
				ck_assert_int_eq(memcmp(part, parts[seen].text, len), 0);
				ck_assert(frames.more == parts[seen].more);
				seen++;
			}
		}
		ck_assert_uint_eq(seen, ARRAY_SIZE(parts));
		etcd_frames_done(&frames);
	}
}
END_TEST

START_TEST(a_message_has_a_ceiling)
{
	struct etcd_frames frames;
	const char *message;
	size_t len;
	struct err err = {""};

	etcd_frames_init(&frames, 10, 0);
	ck_assert_int_eq(etcd_frames_add(&frames, "{\"a\":1234}", 10, NULL), 0);
	ck_assert_int_eq(etcd_frames_next(&frames, &message, &len, &err), 1);
	ck_assert_int_eq(etcd_frames_add(&frames, "{\"a\":12345}", 11, NULL), 0);
	ck_assert_int_eq(etcd_frames_next(&frames, &message, &len, &err), -EMSGSIZE);
	ck_assert_str_eq(err.text, "a message has more than 10 bytes");
	etcd_frames_done(&frames);
	etcd_frames_init(&frames, 10, 0);
	ck_assert_int_eq(etcd_frames_add(&frames, "{\"a\":\"12345", 11, NULL), 0);
	ck_assert_int_eq(etcd_frames_next(&frames, &message, &len, &err), -EMSGSIZE);
	etcd_frames_done(&frames);
}
END_TEST

START_TEST(only_objects_are_accepted)
{
	static const char *const bad[] = {"<html>", "\n]", "\"text\"", "[{}]", "{}x"};
	struct etcd_frames frames;
	const char *message;
	size_t len;
	int rc;

	etcd_frames_init(&frames, 100, 0);
	ck_assert_int_eq(etcd_frames_add(&frames, bad[_i], strlen(bad[_i]), NULL), 0);
	do
		rc = etcd_frames_next(&frames, &message, &len, NULL);
	while (rc == 1);
	ck_assert_int_eq(rc, -EPROTO);
	etcd_frames_done(&frames);
}
END_TEST

/* Events "revision:key" delivered so far. */
struct told {
	char text[256];
};

static void on_event(const struct etcd_event *event, void *arg)
{
	struct told *told = arg;
	size_t len = strlen(told->text);

	snprintf(told->text + len, sizeof(told->text) - len, "%s%" PRId64 "%s", len ? " " : "",
		event->kv.mod_revision, event->kv.key);
}

/* A message with events of these revisions, keys a, b, c … */
static struct etcd_watch_message make(bool fragment, const int64_t *revisions)
{
	static const char *const keys[] = {"a", "b", "c", "d"};
	struct etcd_watch_message m = {.fragment = fragment};

	m.events = xcalloc(4, sizeof(*m.events));
	for (; revisions[m.n_events]; m.n_events++) {
		m.events[m.n_events].kv.key = keys[m.n_events];
		m.events[m.n_events].kv.mod_revision = revisions[m.n_events];
	}
	return m;
}

#define REVISIONS(...) ((const int64_t[]){__VA_ARGS__, 0})

static int take(struct etcd_batch *batch, struct told *told, struct etcd_watch_message m)
{
	struct err err = {""};
	int rc = etcd_batch_take(batch, &m, 100, on_event, told, &err);

	ck_assert(!m.events);
	return rc;
}

START_TEST(events_are_delivered_once_and_in_order)
{
	struct told told = {""};
	struct etcd_batch batch;

	etcd_batch_init(&batch, 5);
	ck_assert_int_eq(take(&batch, &told, make(false, REVISIONS(4, 5, 6, 6))), 0);
	ck_assert_str_eq(told.text, "6c 6d");
	ck_assert_int_eq(batch.applied, 6);
	ck_assert_int_eq(take(&batch, &told, make(false, REVISIONS(6))), 0);
	ck_assert_int_eq(take(&batch, &told, make(false, REVISIONS(9))), 0);
	ck_assert_str_eq(told.text, "6c 6d 9a");
	ck_assert_int_eq(batch.applied, 9);
	ck_assert_int_eq(take(&batch, &told, make(false, REVISIONS(12, 11))), -EPROTO);
	ck_assert_int_eq(batch.applied, 9);
	etcd_batch_done(&batch);
}
END_TEST

START_TEST(an_incomplete_revision_waits_for_its_rest)
{
	struct told told = {""};
	struct etcd_batch batch;

	etcd_batch_init(&batch, 0);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(3, 4, 4))), 0);
	ck_assert_str_eq(told.text, "3a");
	ck_assert_int_eq(batch.applied, 3);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(4, 4))), 0);
	ck_assert_str_eq(told.text, "3a");
	ck_assert_int_eq(take(&batch, &told, make(false, REVISIONS(4, 5))), 0);
	ck_assert_str_eq(told.text, "3a 4b 4c 4a 4b 4a 5b");
	ck_assert_int_eq(batch.applied, 5);
	etcd_batch_done(&batch);
}
END_TEST

START_TEST(a_fragment_that_ended_with_its_revision_is_completed_by_the_next_one)
{
	struct told told = {""};
	struct etcd_batch batch;

	etcd_batch_init(&batch, 0);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(3))), 0);
	ck_assert_int_eq(batch.applied, 0);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(4))), 0);
	ck_assert_str_eq(told.text, "3a");
	ck_assert_int_eq(batch.applied, 3);
	etcd_batch_done(&batch);
}
END_TEST

START_TEST(events_held_back_are_limited)
{
	struct told told = {""};
	struct etcd_batch batch;
	struct etcd_watch_message m = make(true, REVISIONS(3));

	etcd_batch_init(&batch, 0);
	ck_assert_int_eq(
		etcd_batch_take(&batch, &m, ETCD_BATCH_HELD_MAX - 100, on_event, &told, NULL), 0);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(3))), 0);
	ck_assert_int_eq(take(&batch, &told, make(true, REVISIONS(3))), -EMSGSIZE);
	etcd_batch_done(&batch);
}
END_TEST

START_TEST(a_transaction_in_json)
{
	struct etcd_txn *txn = etcd_txn_new();
	struct buf b = BUF_INIT(65536);

	etcd_txn_if_create(txn, "t", ETCD_EQUAL, 0);
	etcd_txn_if_mod(txn, "t", ETCD_LESS, 7);
	etcd_txn_if_lease(txn, "t", ETCD_GREATER, 5);
	etcd_txn_if_empty(txn, "p/");
	ck_assert(!etcd_txn_writes(txn));
	etcd_txn_put(txn, ETCD_THEN, "t", "1", 1, 0);
	etcd_txn_put(txn, ETCD_THEN, "u", "", 0, 1234);
	etcd_txn_delete(txn, ETCD_THEN, "v");
	etcd_txn_delete_prefix(txn, ETCD_THEN, "p/");
	etcd_txn_get(txn, ETCD_ELSE, "t");
	etcd_txn_count(txn, ETCD_ELSE, "p/", 3);
	ck_assert(etcd_txn_writes(txn));
	ck_assert_int_eq(etcd_txn_encode(txn, &b, NULL), 0);
	ck_assert_str_eq(buf_cstr(&b),
		"{\"compare\":[{\"key\":\"dA==\",\"target\":\"CREATE\",\"result\":\"EQUAL\","
		"\"create_revision\":\"0\"},{\"key\":\"dA==\",\"target\":\"MOD\",\"result\":"
		"\"LESS\","
		"\"mod_revision\":\"7\"},{\"key\":\"dA==\",\"target\":\"LEASE\",\"result\":"
		"\"GREATER\","
		"\"lease\":\"5\"},{\"key\":\"cC8=\",\"range_end\":\"cDA=\",\"target\":"
		"\"CREATE\","
		"\"result\":\"EQUAL\",\"create_revision\":\"0\"}],"
		"\"success\":[{\"request_put\":{\"key\":\"dA==\",\"value\":\"MQ==\"}},"
		"{\"request_put\":{\"key\":\"dQ==\",\"value\":\"\",\"lease\":\"1234\"}},"
		"{\"request_delete_range\":{\"key\":\"dg==\"}},"
		"{\"request_delete_range\":{\"key\":\"cC8=\",\"range_end\":\"cDA=\"}}],"
		"\"failure\":[{\"request_range\":{\"key\":\"dA==\"}},"
		"{\"request_range\":{\"key\":\"cC8=\",\"range_end\":\"cDA=\",\"count_only\":true,"
		"\"revision\":\"3\"}}]}");
	buf_done(&b);
	etcd_txn_free(txn);
}
END_TEST

START_TEST(a_transaction_has_ceilings)
{
	char *big = xcalloc(1, ETCD_TXN_BYTES_MAX);
	struct etcd_txn *txn = etcd_txn_new();
	struct buf b = BUF_INIT((size_t)4 << 20);
	struct err err = {""};

	for (int i = 0; i < ETCD_TXN_OPS_MAX; i++) {
		ck_assert(etcd_txn_fits(txn, 1, 1, 8));
		etcd_txn_put(txn, ETCD_THEN, "k", "v", 1, 0);
		etcd_txn_get(txn, ETCD_ELSE, "k");
		etcd_txn_if_mod(txn, "k", ETCD_EQUAL, 0);
	}
	ck_assert(!etcd_txn_fits(txn, 0, 1, 0));
	ck_assert(!etcd_txn_fits(txn, 1, 0, 0));
	ck_assert(etcd_txn_fits(txn, 0, 0, 0));
	ck_assert_int_eq(etcd_txn_encode(txn, &b, &err), 0);
	etcd_txn_put(txn, ETCD_THEN, "k", "v", 1, 0);
	ck_assert_int_eq(etcd_txn_encode(txn, &b, &err), -E2BIG);
	ck_assert_ptr_nonnull(strstr(err.text, "126"));
	etcd_txn_free(txn);

	txn = etcd_txn_new();
	ck_assert(!etcd_txn_fits(txn, 0, 1, ETCD_TXN_BYTES_MAX));
	ck_assert(etcd_txn_fits(txn, 0, 1, ETCD_TXN_BYTES_MAX - 100));
	etcd_txn_put(txn, ETCD_THEN, "k", big, ETCD_TXN_BYTES_MAX - 100, 0);
	buf_reset(&b);
	ck_assert_int_eq(etcd_txn_encode(txn, &b, &err), 0);
	etcd_txn_put(txn, ETCD_THEN, "l", big, 100, 0);
	ck_assert_int_eq(etcd_txn_encode(txn, &b, &err), -EMSGSIZE);
	etcd_txn_free(txn);

	txn = etcd_txn_new();
	etcd_txn_delete(txn, ETCD_THEN, "");
	ck_assert_int_eq(etcd_txn_encode(txn, &b, &err), -EINVAL);
	etcd_txn_free(txn);
	buf_done(&b);
	free(big);
}
END_TEST

/* Nodes with attributes, in the order of their bytes, beside others. */
#define LISTED_NODES 3000
#define LISTED	     (LISTED_NODES * 10 + 3)
static char listed[LISTED][32];

static int by_bytes(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void make_listed(void)
{
	size_t n = 0;

	snprintf(listed[n++], sizeof(listed[0]), "/p/groups/g/noderange");
	snprintf(listed[n++], sizeof(listed[0]), "/p/pulse");
	snprintf(listed[n++], sizeof(listed[0]), "/p/\xff\xff");
	for (int node = 1; node <= LISTED_NODES; node++)
		for (int attribute = 0; attribute < 10; attribute++)
			snprintf(listed[n++], sizeof(listed[0]), "/p/nodes/n%d/a%d", node,
				attribute);
	qsort(listed, LISTED, sizeof(listed[0]), by_bytes);
}

static bool is_below(const char *key, const void *end, size_t end_len)
{
	int order = memcmp(key, end, MIN(strlen(key), end_len));

	return order < 0 || (order == 0 && strlen(key) < end_len);
}

/* Every key is listed once, and the keys that etcd counts for it are in proportion to them. */
START_TEST(a_listing_is_cut_into_ranges)
{
	static const int64_t limits[] = {1, 7, 100, 5000, 100000};
	int64_t limit = limits[_i], counted = 0;
	struct etcd_range_request range = {.limit = limit};
	struct etcd_kv *kvs = xcalloc((size_t)MIN(limit, LISTED), sizeof(*kvs));
	size_t at = 0, requests = 0;
	struct etcd_pages pages;
	bool more = true;

	make_listed();
	etcd_pages_init(&pages, "/p/");
	while (more) {
		struct etcd_reply reply = {.kvs = kvs};

		etcd_pages_ask(&pages, &range);
		ck_assert(at == 0 || is_below(listed[at - 1], range.key, range.key_len));
		ck_assert(at == LISTED || !is_below(listed[at], range.key, range.key_len));
		for (; at + (size_t)reply.count < LISTED &&
			is_below(listed[at + (size_t)reply.count], range.end, range.end_len);
			reply.count++) {
			const char *key = listed[at + (size_t)reply.count];

			if (reply.count < limit)
				kvs[reply.n_kvs++] =
					(struct etcd_kv){.key = key, .key_len = strlen(key)};
		}
		reply.more = reply.count > limit;
		counted += reply.count;
		at += reply.n_kvs;
		requests++;
		more = etcd_pages_take(&pages, &reply, limit);
	}
	ck_assert_uint_eq(at, LISTED);
	ck_assert_int_le(counted, 12 * LISTED);
	ck_assert_uint_le(requests, 3 * (size_t)(LISTED / limit) + 60);
	etcd_pages_done(&pages);
	free(kvs);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("etcd frames");
	TCase *t = tcase_create("stream");

	tcase_add_test(t, messages_come_whole_wherever_they_are_cut);
	tcase_add_test(t, messages_come_whole_byte_by_byte);
	tcase_add_test(t, a_long_message_comes_in_parts);
	tcase_add_test(t, a_message_has_a_ceiling);
	tcase_add_loop_test(t, only_objects_are_accepted, 0, 5);
	tcase_add_test(t, events_are_delivered_once_and_in_order);
	tcase_add_test(t, an_incomplete_revision_waits_for_its_rest);
	tcase_add_test(t, a_fragment_that_ended_with_its_revision_is_completed_by_the_next_one);
	tcase_add_test(t, events_held_back_are_limited);
	suite_add_tcase(s, t);
	t = tcase_create("transaction");
	tcase_add_test(t, a_transaction_in_json);
	tcase_add_test(t, a_transaction_has_ceilings);
	tcase_add_loop_test(t, a_listing_is_cut_into_ranges, 0, 5);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
