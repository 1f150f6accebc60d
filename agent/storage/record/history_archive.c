#include "config.h"
#include "record/history_archive.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "record/history.h"

/* One page usually has the whole folder. */
#define PAGE (HISTORY_MAX + HISTORY_MAX / 5)
/* The first window is this many revisions after `last`, so that a command which was still running then is not taken for
 * one that has ended. */
#define MARGIN 128

struct history_archive {
	struct history_archive_config config;
	struct etcd_call *call;
	int64_t revision; /* of the window that is being read, or else of the next; 0: there is none */
	int64_t page;
	char *cursor;		       /* the first key of the next page */
	struct history_entry **window; /* held; the newest first */
	size_t n, next;
	struct noderange_list known; /* keys of the previous window that this one may have, too */
	int rc;
	struct err error;
};

static void window_add(struct history_archive *a, struct history_entry *entry)
{
	history_hold(entry);
	a->window = xgrow(a->window, a->n, sizeof(*a->window));
	a->window[a->n++] = entry;
}

static int window_compare(const void *a, const void *b)
{
	const struct history_entry *const *x = a, *const *y = b;

	return ((*x)->revision < (*y)->revision) - ((*x)->revision > (*y)->revision);
}

static void window_keep_newest(struct history_archive *a, size_t max)
{
	if (a->n)
		qsort(a->window, a->n, sizeof(*a->window), window_compare);
	while (a->n > max)
		history_release(a->window[--a->n]);
}

/* Empties the window, and determines the next one. */
static void window_leave(struct history_archive *a)
{
	const int64_t oldest = a->n >= HISTORY_MAX ? a->window[HISTORY_MAX - 1]->revision : 0;
	uint32_t number;

	a->revision = oldest >= a->config.first ? MIN(oldest, a->revision - 1) : 0;
	noderange_list_done(&a->known);
	a->known = (struct noderange_list){0};
	for (size_t i = 0; i < a->n; i++) {
		const struct history_entry *entry = a->window[i];

		if (entry->created <= a->revision)
			(void)noderange_list_add(
				&a->known, entry->key, strlen(entry->key), &number);
	}
	window_keep_newest(a, 0);
	a->next = 0;
}

/* An invalid entry was reported while it existed. */
static void archive_take(struct history_archive *a, const struct etcd_kv *kv)
{
	const char *path = text_after(kv->key, a->config.prefix);
	struct history_entry *entry;

	if (!path || history_entry_read(&entry, path, kv, NULL) < 0)
		return;
	window_add(a, entry);
	history_release(entry);
}

static void archive_ask(struct history_archive *a);

static void archive_on_page(const struct etcd_result *result, void *arg)
{
	const struct etcd_reply *reply = result->reply;
	struct history_archive *a = arg;

	a->call = NULL;
	if (result->error == ETCD_ERROR_ANSWER_TOO_LARGE && a->page > 1) {
		a->page /= 2;
		archive_ask(a);
		return;
	}
	if (result->outcome != ETCD_OK)
		a->rc = err_set(&a->error, result->error == ETCD_ERROR_COMPACTED ? -ESTALE : -EIO,
			"%s", result->text);
	for (size_t i = 0; i < reply->n_kvs; i++)
		archive_take(a, &reply->kvs[i]);
	window_keep_newest(a, HISTORY_KEPT_MAX);
	free(TAKE(a->cursor));
	if (reply->more && reply->n_kvs) {
		a->cursor = etcd_key_after(reply->kvs[reply->n_kvs - 1].key);
		archive_ask(a);
		return;
	}
	if (!a->n)
		a->revision = 0;
	a->config.ready(a->config.arg);
}

static void archive_ask(struct history_archive *a)
{
	CLEANUP(freep) char *folder = xasprintf("%s" KEY_EDITS, a->config.prefix);
	const char *key = a->cursor ? a->cursor : folder;
	struct etcd_range_request range = {.key = key,
		.key_len = strlen(key),
		.limit = a->page,
		.revision = a->revision,
		.min_mod_revision = a->config.first};
	CLEANUP(freep) char *end = etcd_prefix_end(folder, strlen(folder), &range.end_len);

	range.end = end;
	a->call = etcd_range(a->config.etcd, &range, NULL, archive_on_page, a);
}

int history_archive_next(struct history_archive *a, struct history_entry **ret, struct err *err)
{
	uint32_t number;

	if (a->rc < 0)
		return err_set(err, a->rc, "%s", a->error.text);
	if (a->call)
		return -EAGAIN;
	while (a->next < a->n) {
		struct history_entry *entry = a->window[a->next++];

		*ret = entry;
		if (entry->revision <= a->config.last &&
			!noderange_list_find(&a->known, entry->key, strlen(entry->key), &number))
			return 1;
	}
	if (a->n)
		window_leave(a);
	if (!a->revision)
		return 0;
	archive_ask(a);
	return -EAGAIN;
}

struct history_archive *history_archive_new(
	const struct history *history, const struct history_archive_config *config)
{
	struct history_archive *a = xmalloc(sizeof(*a));
	struct history_entry *entry;

	*a = (struct history_archive){.config = *config, .revision = INT64_MAX, .page = PAGE};
	list_foreach (entry, history_list(history), link) {
		if (text_starts(entry->key, KEY_EDITS))
			window_add(a, entry);
	}
	window_keep_newest(a, HISTORY_KEPT_MAX);
	window_leave(a);
	if (a->revision - MARGIN > config->last)
		a->revision = config->last + MARGIN;
	return a;
}

void history_archive_free(struct history_archive *a)
{
	if (!a)
		return;
	etcd_cancel(a->call);
	window_keep_newest(a, 0);
	noderange_list_done(&a->known);
	free(a->window);
	free(a->cursor);
	free(a);
}
