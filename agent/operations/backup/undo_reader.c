#include "config.h"
#include "backup/undo_reader.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client.h"
#include "etcd/txn.h"
#include "model/db.h"
#include "model/keys.h"
#include "plan/undo.h"
#include "record/change_filter.h"
#include "record/history.h"

#define PAGE	      512 /* keys of one object */
#define READS_AT_ONCE 32
#define MEMORY_MAX    ((size_t)64 << 20)
#define TOO_LARGE                                                                                  \
	"these commands have written too much for one undo: divide the range, and begin with its " \
	"newest part"

/* The keys below a prefix, at two revisions. */
struct reading {
	int64_t before, after;
	char *prefix;
	bool account; /* the prefix is the only key */
	bool restores;
};

struct undo_reader {
	struct etcd *etcd;
	const char *prefix;
	undo_write_fn *take;
	undo_read_fn *done;
	void *arg;
	undo_wanted_fn *wanted; /* NULL: everything is */
	void *wanted_arg;
	struct etcd_call *call;
	struct history_entry **unfinished; /* held: versions of entries that have an earlier one */
	size_t n_unfinished;
	int64_t *transactions;
	size_t n_transactions;
	struct reading *readings;
	size_t n_readings, next, asked, at_once;
	char *cursor; /* the first key that the next reading lacks; NULL: it has not begun */
	int64_t page;
	size_t memory;
};

static const struct etcd_call_options options = {
	.timeout = 10 * USEC_PER_SEC, .attempt = 3 * USEC_PER_SEC};

static void reader_fail(struct undo_reader *r, const struct etcd_result *result)
{
	r->done(result->error == ETCD_ERROR_COMPACTED ? -ESTALE : -EIO,
		*result->text ? result->text : "etcd's answer does not match the history", r->arg);
}

/* ---- what is to be read ---- */

struct adding {
	struct undo_reader *reader;
	const char *folder;
	int64_t before, after;
	bool restores;
};

/* path: a key, or the prefix of an object or of a whole folder. */
static bool reader_wants(const struct undo_reader *r, const char *path)
{
	const char *node = text_after(path, KEY_NODES);
	const char *rest = node ? node : text_after(path, KEY_GROUPS);
	CLEANUP(freep) char *name = NULL;

	if (!r->wanted)
		return true;
	if (!rest)
		return false;
	name = xstrndup(rest, strcspn(rest, "/"));
	return !*name || r->wanted(node != NULL, name, r->wanted_arg);
}

/* Takes the prefix. */
static void adding_reading(const struct adding *a, char *prefix, bool account)
{
	struct undo_reader *r = a->reader;

	if (!reader_wants(r, prefix)) {
		free(prefix);
		return;
	}
	r->readings = xgrow(r->readings, r->n_readings, sizeof(*r->readings));
	r->readings[r->n_readings++] =
		(struct reading){a->before, a->after, prefix, account, a->restores};
	r->memory += 2 * sizeof(*r->readings) + strlen(prefix);
}

static void adding_accounts(const struct adding *a, const char *keys)
{
	CLEANUP(freep) char *copy = xstrdup_null(keys);
	char *rest = copy;
	const char *key;

	while (rest && (key = text_take_word(&rest, "\n"))) {
		if (keys_has_flag(key, strlen(key), KEYS_ACCOUNT))
			adding_reading(a, xstrdup(key), true);
	}
}

/* name NULL: the whole folder. */
static bool adding_on_name(const char *name, void *arg)
{
	const struct adding *a = arg;

	adding_reading(a, name ? xasprintf("%s%s/", a->folder, name) : xstrdup(a->folder), false);
	return a->reader->memory > MEMORY_MAX;
}

static bool is_rest(const char *name, void *arg UNUSED)
{
	return text_eq(name, CHANGE_LIST_REST);
}

static void adding_lists(struct adding a, const char *names, const char *new_names)
{
	if (change_list_any(names, is_rest, NULL) || change_list_any(new_names, is_rest, NULL)) {
		adding_on_name(NULL, &a);
		return;
	}
	change_list_any(names, adding_on_name, &a);
	change_list_any(new_names, adding_on_name, &a);
}

/* entry: as that transaction has written it. */
static int reader_add_transaction(
	struct undo_reader *r, struct history_entry *entry, struct err *err)
{
	struct adding a = {r, entry->objects ? "" : KEY_GROUPS, entry->revision - 1,
		entry->revision, entry->restores};

	r->transactions = xgrow(r->transactions, r->n_transactions, sizeof(*r->transactions));
	r->transactions[r->n_transactions++] = entry->revision;
	/* Only a group's value between two transactions tells a rename from a removal. */
	if (entry->objects)
		change_list_any(entry->objects, adding_on_name, &a);
	else
		adding_lists(a, entry->lists[HISTORY_GROUPS], entry->lists[HISTORY_NEW_GROUPS]);
	adding_accounts(&a, entry->accounts);
	if (entry->created < entry->revision) {
		history_hold(entry);
		r->unfinished = xgrow(r->unfinished, r->n_unfinished, sizeof(*r->unfinished));
		r->unfinished[r->n_unfinished++] = entry;
		r->memory += sizeof(*entry);
	}
	return r->memory > MEMORY_MAX ? err_set(err, -E2BIG, TOO_LARGE) : 0;
}

int undo_reader_add(struct undo_reader *r, struct history_entry *entry, struct err *err)
{
	if (!entry->objects)
		adding_lists(
			(struct adding){r, KEY_NODES, entry->created - 1, entry->revision, false},
			entry->lists[HISTORY_NODES], entry->lists[HISTORY_NEW_NODES]);
	return reader_add_transaction(r, entry, err);
}

/* ---- the writes ---- */

static int revision_compare(const void *a, const void *b)
{
	const int64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static int reading_compare(const void *a, const void *b)
{
	const struct reading *x = a, *y = b;

	return x->after != y->after ? revision_compare(&x->after, &y->after)
				    : strcmp(x->prefix, y->prefix);
}

/* before, after: NULL if the key did not exist then. */
static int reader_take_key(
	const struct undo_reader *r, const struct etcd_kv *before, const struct etcd_kv *after)
{
	const struct reading *reading = &r->readings[r->next];
	const struct etcd_kv *kv = after ? after : before;
	const int64_t revision = after ? after->mod_revision : reading->after;
	const char *key = text_after(kv->key, r->prefix);
	const struct undo_write write = {.key = key,
		.before = before ? before->value : NULL,
		.after = after ? after->value : NULL,
		.revision = revision,
		.restores = reading->restores};

	/* No command can write a key with a NUL. */
	if (!key || strlen(kv->key) != kv->key_len || !reader_wants(r, key))
		return 0;
	if (reading->account ? !text_eq(key, reading->prefix) : !db_is_ours(key, strlen(key)))
		return 0;
	if (revision <= reading->before || !bsearch(&revision, r->transactions, r->n_transactions,
						   sizeof(revision), revision_compare))
		return 0;
	return r->take(&write, r->arg);
}

/* Takes the keys that both pages cover, and sets the cursor if the reading has more. */
static int reader_take_pages(struct undo_reader *r, const struct etcd_op_reply *before,
	const struct etcd_op_reply *after)
{
	const char *last = NULL;
	size_t i = 0, k = 0;
	int rc = 0;

	free(TAKE(r->cursor));
	while (rc == 0) {
		const struct etcd_kv *old = i < before->n_kvs ? &before->kvs[i] : NULL;
		const struct etcd_kv *new = k < after->n_kvs ? &after->kvs[k] : NULL;
		int order;

		if (last && ((!old && before->more) || (!new && after->more)))
			r->cursor = etcd_key_after(last);
		if (r->cursor || (!old && !new))
			break;
		order = !old ? 1 : !new ? -1 : strcmp(old->key, new->key);
		last = order > 0 ? new->key : old->key;
		rc = reader_take_key(r, order > 0 ? NULL : old, order < 0 ? NULL : new);
		i += order <= 0;
		k += order >= 0;
	}
	return rc;
}

static void reader_ask_pages(struct undo_reader *r);

/* False: the request can't be smaller. */
static bool reader_shrink(struct undo_reader *r, enum etcd_error_kind error)
{
	if (error != ETCD_ERROR_ANSWER_TOO_LARGE && error != ETCD_ERROR_TOO_MANY_OPS)
		return false;
	if (r->asked > 1)
		r->at_once = r->asked / 2;
	else
		r->page /= 2;
	return r->page > 0;
}

static void reader_on_pages(const struct etcd_result *result, void *arg)
{
	const struct etcd_reply *reply = result->reply;
	struct undo_reader *r = arg;

	r->call = NULL;
	if (reply->n_ops != 2 * r->asked && !reader_shrink(r, result->error)) {
		reader_fail(r, result);
		return;
	}
	for (size_t i = 0; i < reply->n_ops; i += 2) {
		if (reader_take_pages(r, &reply->ops[i], &reply->ops[i + 1]) < 0) {
			r->done(-E2BIG, TOO_LARGE, r->arg);
			return;
		}
		if (r->cursor)
			break;
		r->next++;
	}
	reader_ask_pages(r);
}

static void reader_ask_pages(struct undo_reader *r)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	r->asked = MIN(r->n_readings - r->next, r->cursor ? 1 : r->at_once);
	for (size_t i = 0; i < r->asked; i++) {
		const struct reading *reading = &r->readings[r->next + i];
		CLEANUP(freep) char *prefix = xasprintf("%s%s", r->prefix, reading->prefix);
		const char *first = r->cursor ? r->cursor : prefix;

		etcd_txn_get_page(txn, prefix, first, reading->before, r->page);
		etcd_txn_get_page(txn, prefix, first, reading->after, r->page);
	}
	if (r->asked)
		r->call = etcd_commit(r->etcd, txn, &options, reader_on_pages, r);
	else
		r->done(0, "", r->arg);
}

/* ---- the transactions ---- */

static void reader_ask_version(struct undo_reader *r);

static void reader_on_version(const struct etcd_result *result, void *arg)
{
	const struct etcd_kv *kv = result->reply->n_kvs ? result->reply->kvs : NULL;
	struct undo_reader *r = arg;
	struct history_entry *later = r->unfinished[r->n_unfinished - 1], *entry;
	struct err err = {""};
	int rc;

	r->call = NULL;
	if (!kv || kv->mod_revision >= later->revision ||
		history_entry_read(&entry, later->key, kv, NULL) < 0) {
		reader_fail(r, result);
		return;
	}
	r->n_unfinished--;
	history_release(later);
	rc = reader_add_transaction(r, entry, &err);
	history_release(entry);
	if (rc < 0)
		r->done(rc, err.text, r->arg);
	else
		reader_ask_version(r);
}

static void reader_ask_version(struct undo_reader *r)
{
	if (r->n_unfinished) {
		const struct history_entry *later = r->unfinished[r->n_unfinished - 1];
		CLEANUP(freep) char *key = xasprintf("%s%s", r->prefix, later->key);
		const struct etcd_range_request range = {
			.key = key, .key_len = strlen(key), .revision = later->revision - 1};

		r->call = etcd_range(r->etcd, &range, &options, reader_on_version, r);
		return;
	}
	if (r->n_readings) {
		qsort(r->transactions, r->n_transactions, sizeof(*r->transactions),
			revision_compare);
		qsort(r->readings, r->n_readings, sizeof(*r->readings), reading_compare);
	}
	reader_ask_pages(r);
}

/* ---- life ---- */

struct undo_reader *undo_reader_new(struct etcd *etcd, const char *prefix)
{
	struct undo_reader *r = xmalloc(sizeof(*r));

	*r = (struct undo_reader){
		.etcd = etcd, .prefix = prefix, .at_once = READS_AT_ONCE, .page = PAGE};
	return r;
}

void undo_reader_select(struct undo_reader *r, undo_wanted_fn *wanted, void *arg)
{
	r->wanted = wanted;
	r->wanted_arg = arg;
}

void undo_reader_start(struct undo_reader *r, undo_write_fn *take, undo_read_fn *done, void *arg)
{
	r->take = take;
	r->done = done;
	r->arg = arg;
	reader_ask_version(r);
}

void undo_reader_free(struct undo_reader *r)
{
	if (!r)
		return;
	etcd_cancel(r->call);
	for (size_t i = 0; i < r->n_unfinished; i++)
		history_release(r->unfinished[i]);
	for (size_t i = 0; i < r->n_readings; i++)
		free(r->readings[i].prefix);
	free(r->unfinished);
	free(r->transactions);
	free(r->readings);
	free(r->cursor);
	free(r);
}
