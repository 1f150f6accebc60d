#include "config.h"
#include "tests/unit/storage/record/past_etcd.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client.h"

#define READS_MAX ETCD_TXN_OPS_MAX

struct version {
	struct etcd_kv kv;
	int64_t until; /* the revision that replaced or deleted it */
};

struct read {
	char *first, *end; /* end NULL: only that key */
	int64_t revision, limit, min_mod_revision;
};

struct past_etcd past_etcd;

static struct version *versions; /* in the order of their keys */
static size_t n_versions;

static struct etcd_call {
	struct read reads[READS_MAX];
	size_t n;
	bool txn;
	etcd_done_fn *done; /* NULL: no call is under way */
	void *arg;
} call;

/* Returns the position behind all versions of this key. */
static size_t versions_after(const char *key)
{
	size_t low = 0, high = n_versions;

	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (strcmp(versions[middle].kv.key, key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

const struct etcd_kv *past_write(int64_t revision, const char *path, const char *value)
{
	CLEANUP(freep) char *key = xasprintf(PAST_PREFIX "%s", path);
	const size_t at = versions_after(key);
	struct version *last = at ? &versions[at - 1] : NULL;
	struct etcd_kv kv = {.create_revision = revision, .mod_revision = revision};

	if (last && last->until == INT64_MAX && text_eq(last->kv.key, key)) {
		last->until = revision;
		kv.create_revision = last->kv.create_revision;
	}
	if (!value)
		return NULL;
	kv.key_len = strlen(key);
	kv.value_len = strlen(value);
	versions = xgrow(versions, n_versions, sizeof(*versions));
	memmove(versions + at + 1, versions + at, (n_versions - at) * sizeof(*versions));
	n_versions++;
	versions[at] = (struct version){kv, INT64_MAX};
	versions[at].kv.key = TAKE(key);
	versions[at].kv.value = xstrdup(value);
	return &versions[at].kv;
}

static bool read_has(const struct read *read, const struct version *version)
{
	const struct etcd_kv *kv = &version->kv;

	if (kv->mod_revision > read->revision || version->until <= read->revision ||
		kv->mod_revision < read->min_mod_revision)
		return false;
	if (!read->end)
		return text_eq(kv->key, read->first);
	return strcmp(kv->key, read->first) >= 0 && strcmp(kv->key, read->end) < 0;
}

/* kvs has room for all versions. */
static struct etcd_op_reply read_keys(const struct read *read, struct etcd_kv *kvs)
{
	struct etcd_op_reply op = {.kvs = kvs};

	for (size_t i = 0; i < n_versions && !op.more; i++) {
		if (!read_has(read, &versions[i]))
			continue;
		op.more = read->limit && (int64_t)op.n_kvs == read->limit;
		if (!op.more)
			kvs[op.n_kvs++] = versions[i].kv;
	}
	return op;
}

static void call_end(void)
{
	for (size_t i = 0; i < call.n; i++) {
		free(call.reads[i].first);
		free(call.reads[i].end);
	}
	call = (struct etcd_call){0};
}

bool past_answer(void)
{
	CLEANUP(freep) struct etcd_kv *kvs = NULL;
	struct etcd_op_reply ops[READS_MAX] = {0};
	struct etcd_reply reply = {0};
	struct etcd_result result = {.text = "", .reply = &reply};
	etcd_done_fn *done = call.done;
	void *arg = call.arg;
	size_t n = 0;

	if (!done)
		return false;
	kvs = xcalloc(call.n * n_versions + 1, sizeof(*kvs));
	for (size_t i = 0; i < call.n; i++) {
		ops[i] = read_keys(&call.reads[i], kvs + n);
		n += ops[i].n_kvs;
		if (call.reads[i].revision < past_etcd.compacted)
			result.error = ETCD_ERROR_COMPACTED;
	}
	if (!result.error && past_etcd.answer_max && n > past_etcd.answer_max)
		result.error = ETCD_ERROR_ANSWER_TOO_LARGE;
	if (result.error) {
		result.outcome = ETCD_REFUSED;
		result.text = "refused";
	} else if (call.txn) {
		reply = (struct etcd_reply){.ops = ops, .n_ops = call.n};
	} else {
		reply = (struct etcd_reply){.kvs = kvs, .n_kvs = n, .more = ops[0].more};
	}
	call_end();
	done(&result, arg);
	return true;
}

void past_reset(void)
{
	for (size_t i = 0; i < n_versions; i++) {
		free((char *)versions[i].kv.key);
		free((char *)versions[i].kv.value);
	}
	free(TAKE(versions));
	n_versions = 0;
	past_etcd = (struct past_etcd){0};
	call_end();
}

/* ---- in place of the client ---- */

typeof(etcd_range) __wrap_etcd_range;
typeof(etcd_commit) __wrap_etcd_commit;
typeof(etcd_cancel) __wrap_etcd_cancel;
typeof(etcd_txn_get_page) __wrap_etcd_txn_get_page;

static struct etcd_call *call_begin(etcd_done_fn *done, void *arg)
{
	ck_assert(!call.done);
	past_etcd.calls++;
	call.done = done;
	call.arg = arg;
	return &call;
}

struct etcd_call *__wrap_etcd_range(struct etcd *etcd UNUSED,
	const struct etcd_range_request *range, const struct etcd_call_options *options UNUSED,
	etcd_done_fn *done, void *arg)
{
	call.reads[call.n++] = (struct read){.first = xstrndup(range->key, range->key_len),
		.end = range->end ? xstrndup(range->end, range->end_len) : NULL,
		.revision = range->revision,
		.limit = range->limit,
		.min_mod_revision = range->min_mod_revision};
	return call_begin(done, arg);
}

void __wrap_etcd_txn_get_page(struct etcd_txn *txn UNUSED, const char *prefix, const char *first,
	int64_t revision, int64_t limit)
{
	ck_assert_uint_lt(call.n, READS_MAX);
	call.reads[call.n++] = (struct read){.first = xstrdup(first),
		.end = xasprintf("%s\xff", prefix),
		.revision = revision,
		.limit = limit};
}

struct etcd_call *__wrap_etcd_commit(struct etcd *etcd UNUSED, const struct etcd_txn *txn UNUSED,
	const struct etcd_call_options *options UNUSED, etcd_done_fn *done, void *arg)
{
	call.txn = true;
	return call_begin(done, arg);
}

/* cppcheck-suppress constParameter ; this is the signature of etcd_cancel() */
void __wrap_etcd_cancel(struct etcd_call *cancelled)
{
	if (cancelled)
		call_end();
}
