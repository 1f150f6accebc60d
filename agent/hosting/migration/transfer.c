#include "config.h"
#include "migration/transfer.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "etcd/client.h"
#include "model/keys.h"

#define PAGE	    1000 /* keys; fewer if the answers are too large */
#define PAGE_LEAST  10
#define ATTEMPTS    5	/* for a transaction */
#define TXN_KEYS    120 /* etcd allows 128 operations */
#define COMMIT_TIME (10 * USEC_PER_SEC)

/* A key of a page, relative to the prefix. */
struct item {
	const char *key;
	size_t key_len;
	const char *value;
	size_t value_len;
	int64_t mod; /* in the other etcd; 0: it has no such key */
};

struct page {
	struct item *at;
	size_t n;
	char *pool; /* of the texts */
};

struct transfer {
	struct transfer_config config;
	char *from_prefix, *to_prefix;
	struct etcd_pages pages;
	int64_t limit;
	bool more; /* pages */
	struct page from, to;
	/* The range of the page, in the other etcd. */
	char *key, *end;
	size_t key_len, end_len;
	bool other_more; /* the other etcd has further keys in that range; `key` is the next */
	size_t compared; /* items of `from` */
	/* What differs: value NULL deletes the key. */
	struct item *changes;
	size_t n_changes, next, sent;
	unsigned attempts;
	struct etcd_call *call;
	struct transfer_result result;
};

static void transfer_ask(struct transfer *t);
static void transfer_ask_other(struct transfer *t);

static void transfer_fail(struct transfer *t, const char *why)
{
	t->config.done(-EIO, why, &t->result, t->config.arg);
}

/* ---- pages ---- */

static void page_done(struct page *page)
{
	free(page->at);
	free(page->pool);
	*page = (struct page){.n = 0};
}

static bool transfer_leaves_out(const struct etcd_kv *kv, size_t prefix_len)
{
	return kv->lease ||
	       keys_has_flag(kv->key + prefix_len, kv->key_len - prefix_len, KEYS_PER_ETCD);
}

/* The answer lives only during its callback. */
static void page_take(struct page *page, const struct etcd_reply *reply, size_t prefix_len)
{
	size_t size = 0, at = 0;

	page_done(page);
	for (size_t i = 0; i < reply->n_kvs; i++)
		size += reply->kvs[i].key_len + reply->kvs[i].value_len + 2;
	page->pool = xmalloc(size + 1);
	page->at = xcalloc(reply->n_kvs + 1, sizeof(*page->at));
	for (size_t i = 0; i < reply->n_kvs; i++) {
		const struct etcd_kv *kv = &reply->kvs[i];
		struct item *item = &page->at[page->n];

		if (transfer_leaves_out(kv, prefix_len))
			continue;
		page->n++;
		item->key = page->pool + at;
		item->key_len = kv->key_len - prefix_len;
		memcpy(page->pool + at, kv->key + prefix_len, item->key_len + 1);
		at += item->key_len + 1;
		item->value = page->pool + at;
		item->value_len = kv->value_len;
		memcpy(page->pool + at, kv->value, kv->value_len + 1);
		at += kv->value_len + 1;
		item->mod = kv->mod_revision;
	}
}

/* ---- writing what differs ---- */

static void transfer_next_page(struct transfer *t)
{
	if (t->other_more) {
		transfer_ask_other(t);
		return;
	}
	t->result.keys += t->from.n;
	t->config.progress(t->result.keys, t->config.arg);
	if (t->more)
		transfer_ask(t);
	else
		t->config.done(0, "", &t->result, t->config.arg);
}

static void transfer_commit(struct transfer *t);

static bool transfer_is_guarded(const struct transfer *t, const struct etcd_reply *reply)
{
	return reply->n_ops && reply->ops[0].n_kvs &&
	       reply->ops[0].kvs->mod_revision == t->config.guard.revision;
}

static void transfer_on_committed(const struct etcd_result *result, void *arg)
{
	struct transfer *t = arg;

	t->call = NULL;
	if (result->outcome == ETCD_COMPARE_FAILED && !transfer_is_guarded(t, result->reply)) {
		transfer_fail(t, "another program removed keys from the new etcd");
		return;
	}
	if (result->rebuild) {
		transfer_commit(t);
		return;
	}
	/* perhaps an earlier attempt was applied: the next transfer shows what is there */
	if (result->outcome == ETCD_COMPARE_FAILED)
		t->result.unsure += t->sent;
	if (result->outcome == ETCD_OK || result->outcome == ETCD_COMPARE_FAILED) {
		t->next += t->sent;
		t->attempts = 0;
	} else if (++t->attempts == ATTEMPTS || etcd_error_permanent(result->error)) {
		transfer_fail(t, result->text);
		return;
	}
	transfer_commit(t);
}

static void transfer_commit(struct transfer *t)
{
	static const struct etcd_call_options options = {
		.timeout = COMMIT_TIME, .attempt = COMMIT_TIME, .pool = "transfer"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;

	if (t->next == t->n_changes) {
		transfer_next_page(t);
		return;
	}
	txn = etcd_new_batch(t->config.to);
	etcd_txn_if_mod(txn, t->config.guard.key, ETCD_EQUAL, t->config.guard.revision);
	etcd_txn_get(txn, ETCD_ELSE, t->config.guard.key);
	for (t->sent = 0; t->sent < TXN_KEYS && t->next + t->sent < t->n_changes; t->sent++) {
		const struct item *item = &t->changes[t->next + t->sent];
		CLEANUP(freep) char *key = xasprintf("%s%s", t->to_prefix, item->key);

		if (t->sent && !etcd_txn_fits(txn, 1, 1, 2 * strlen(key) + item->value_len))
			break;
		etcd_txn_if_mod(txn, key, ETCD_EQUAL, item->mod);
		if (item->value)
			etcd_txn_put(txn, ETCD_THEN, key, item->value, item->value_len, 0);
		else
			etcd_txn_delete(txn, ETCD_THEN, key);
	}
	t->call = etcd_commit(t->config.to, txn, &options, transfer_on_committed, t);
}

static int item_order(const struct item *a, const struct item *b)
{
	int order = memcmp(a->key, b->key, MIN(a->key_len, b->key_len));

	return order ? order : (a->key_len > b->key_len) - (a->key_len < b->key_len);
}

/* Both pages are sorted. */
static void transfer_compare(struct transfer *t)
{
	size_t i = t->compared, k = 0;

	free(t->changes);
	t->changes = xcalloc(t->from.n + t->to.n + 1, sizeof(*t->changes));
	t->n_changes = t->next = 0;
	while (k < t->to.n || (i < t->from.n && !t->other_more)) {
		const struct item *from = i < t->from.n ? &t->from.at[i] : NULL;
		const struct item *to = k < t->to.n ? &t->to.at[k] : NULL;
		int order = !from ? 1 : !to ? -1 : item_order(from, to);
		struct item *change = &t->changes[t->n_changes];

		i += order <= 0;
		k += order >= 0;
		if (order > 0) {
			*change = (struct item){.key = to->key, .mod = to->mod};
		} else {
			if (order == 0 && from->value_len == to->value_len &&
				memcmp(from->value, to->value, to->value_len) == 0)
				continue;
			*change = *from;
			change->mod = order == 0 ? to->mod : 0;
		}
		t->n_changes++;
	}
	t->compared = i;
	t->result.changed += t->n_changes;
}

/* ---- reading ---- */

static void transfer_on_to(const struct etcd_result *result, void *arg)
{
	struct transfer *t = arg;

	t->call = NULL;
	if (result->outcome != ETCD_OK) {
		transfer_fail(t, result->text);
		return;
	}
	page_take(&t->to, result->reply, strlen(t->to_prefix));
	t->other_more = result->reply->more && result->reply->n_kvs;
	if (t->other_more) {
		const struct etcd_kv *last = &result->reply->kvs[result->reply->n_kvs - 1];

		/* with the NUL: the first key that can follow */
		t->key_len = last->key_len + 1;
		t->key = xrealloc(t->key, t->key_len, 1);
		memcpy(t->key, last->key, t->key_len);
	}
	transfer_compare(t);
	transfer_commit(t);
}

/* It may have many more keys in the range, if nodes were removed since they were copied. */
static void transfer_ask_other(struct transfer *t)
{
	const struct etcd_range_request range = {.key = t->key,
		.key_len = t->key_len,
		.end = t->end,
		.end_len = t->end_len,
		.limit = t->limit};

	t->call = etcd_range(t->config.to, &range, NULL, transfer_on_to, t);
}

/* The same place in the other etcd. It is behind the last key of the prefix if it does not begin with that. */
static char *transfer_map(const struct transfer *t, const char *key, size_t len, size_t *ret_len)
{
	size_t from_len = strlen(t->from_prefix), to_len = strlen(t->to_prefix);
	char *mapped;

	if (len < from_len || memcmp(key, t->from_prefix, from_len) != 0)
		return etcd_prefix_end(t->to_prefix, to_len, ret_len);
	*ret_len = to_len + len - from_len;
	mapped = xmalloc(*ret_len + 1);
	memcpy(mapped, t->to_prefix, to_len);
	memcpy(mapped + to_len, key + from_len, len - from_len);
	return mapped;
}

static void transfer_on_from(const struct etcd_result *result, void *arg)
{
	struct transfer *t = arg;
	const struct etcd_reply *reply = result->reply;
	const struct etcd_kv *last = reply->n_kvs ? &reply->kvs[reply->n_kvs - 1] : NULL;
	struct etcd_range_request range = {.limit = 0};

	t->call = NULL;
	if (result->error == ETCD_ERROR_ANSWER_TOO_LARGE && t->limit > PAGE_LEAST) {
		t->limit /= 2;
		transfer_ask(t);
		return;
	}
	if (result->outcome != ETCD_OK) {
		transfer_fail(t, result->text);
		return;
	}
	if (!t->result.revision)
		t->result.revision = reply->header.revision;
	page_take(&t->from, reply, strlen(t->from_prefix));
	free(t->key);
	free(t->end);
	etcd_pages_ask(&t->pages, &range);
	t->key = transfer_map(t, range.key, range.key_len, &t->key_len);
	/* with the NUL: the first key that can follow */
	t->end = reply->more && last ? transfer_map(t, last->key, last->key_len + 1, &t->end_len)
				     : transfer_map(t, range.end, range.end_len, &t->end_len);
	t->more = etcd_pages_take(&t->pages, reply, t->limit);
	t->compared = 0;
	transfer_ask_other(t);
}

static void transfer_ask(struct transfer *t)
{
	struct etcd_range_request range = {.limit = t->limit, .revision = t->result.revision};

	etcd_pages_ask(&t->pages, &range);
	t->call = etcd_range(t->config.from, &range, NULL, transfer_on_from, t);
}

struct transfer *transfer_new(const struct transfer_config *config)
{
	struct transfer *t = xcalloc(1, sizeof(*t));

	t->config = *config;
	t->from_prefix = xstrdup(config->from_prefix);
	t->to_prefix = xstrdup(config->to_prefix);
	t->limit = PAGE;
	etcd_pages_init(&t->pages, t->from_prefix);
	transfer_ask(t);
	return t;
}

void transfer_free(struct transfer *t)
{
	if (!t)
		return;
	etcd_cancel(t->call);
	etcd_pages_done(&t->pages);
	page_done(&t->from);
	page_done(&t->to);
	free(t->changes);
	free(t->key);
	free(t->end);
	free(t->from_prefix);
	free(t->to_prefix);
	free(t);
}
