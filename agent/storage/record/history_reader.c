/*
 * The reader holds all entries that exist when it is made. It goes through them from the newest to
 * the oldest, and adds each to the result for its batch or begins a new result. Then it returns the
 * results, the oldest first.
 */
#include "config.h"
#include "record/history.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "wire/history_sentence.h"

/* The number of results that are searched for a batch: few other entries are written in between. */
#define BATCHES_BACK 32
/* The largest number of pairs in a merged entry. */
#define SUM_MAX 1024
/* The entries that history_latest() reads for each result: a batch has a few for each slot. */
#define ENTRIES_PER_RESULT 16

/* Several entries that are returned as one. */
struct sum {
	const struct history_entry *newest;
	usec_t at;		      /* of the earliest one */
	struct history_count *counts; /* NULL: those of the newest one */
	size_t n;
	int64_t nodes; /* of a removal */
};

struct history_reader {
	struct history_entry **entries; /* held; the newest first */
	size_t n_entries, next;
	size_t max;
	history_filter_fn *wanted; /* NULL: all */
	void *arg;
	struct sum *sums;
	size_t n_sums, printed;
};

/* The newest first, by the time in the key. */
static int history_reader_compare_keys(const void *a, const void *b)
{
	const struct history_entry *const *x = a, *const *y = b;

	return strcmp(strchr((*y)->key, '/'), strchr((*x)->key, '/'));
}

/* A migration copies one folder after the other, so the revisions before it are in no order. */
static void history_reader_sort_migrated(struct history_reader *t)
{
	for (size_t i = 0; i < t->n_entries; i++) {
		if (t->entries[i]->kind != HISTORY_MIGRATED)
			continue;
		qsort(t->entries + i + 1, t->n_entries - i - 1, sizeof(*t->entries),
			history_reader_compare_keys);
		return;
	}
}

struct history_reader *history_reader_new_changes(
	const struct history *history, size_t max, history_filter_fn *wanted, void *arg)
{
	struct history_reader *t = xcalloc(1, sizeof(*t));
	const struct list *all = history_list(history), *at;
	size_t n = history_count(history);

	t->max = max ? max : SIZE_MAX;
	t->wanted = wanted;
	t->arg = arg;
	t->entries = xcalloc(n + 1, sizeof(*t->entries));
	t->sums = xcalloc(MIN(n, t->max) + 1, sizeof(*t->sums));
	for (at = all->prev; at != all; at = at->prev) {
		struct history_entry *e = list_entry(at, struct history_entry, link);

		if (e->kind == HISTORY_CHANGED && !wanted)
			continue;
		history_hold(e);
		t->entries[t->n_entries++] = e;
	}
	history_reader_sort_migrated(t);
	return t;
}

struct history_reader *history_reader_new(const struct history *history, size_t max)
{
	return history_reader_new_changes(history, max, NULL, NULL);
}

void history_reader_free(struct history_reader *t)
{
	if (!t)
		return;
	for (size_t i = 0; i < t->n_entries; i++)
		history_release(t->entries[i]);
	for (size_t i = 0; i < t->n_sums; i++)
		free(t->sums[i].counts);
	free(t->entries);
	free(t->sums);
	free(t);
}

/* ---- sums ---- */

static void history_reader_add_count(struct sum *sum, const struct history_count *count)
{
	for (size_t i = 0; i < sum->n; i++) {
		if (text_eq(sum->counts[i].from, count->from) &&
			text_eq(sum->counts[i].to, count->to)) {
			sum->counts[i].nodes += count->nodes;
			return;
		}
	}
	if (sum->n == SUM_MAX)
		return;
	sum->counts = xgrow(sum->counts, sum->n, sizeof(*sum->counts));
	sum->counts[sum->n++] = *count;
}

static void history_reader_add_counts(struct sum *sum, const struct history_entry *e)
{
	for (size_t i = 0; i < e->n_counts; i++)
		history_reader_add_count(sum, &e->counts[i]);
}

static struct sum *history_reader_sum_of(struct history_reader *t, const struct history_entry *e)
{
	for (size_t back = 1; *e->batch && back <= MIN(t->n_sums, (size_t)BATCHES_BACK); back++) {
		struct sum *sum = &t->sums[t->n_sums - back];

		if (sum->newest->kind == e->kind && text_eq(sum->newest->batch, e->batch))
			return sum;
	}
	return NULL;
}

/* Even when there are `max` results, an older entry may belong to one of them. */
static void history_reader_add_entry(struct history_reader *t, const struct history_entry *e)
{
	struct sum *sum = history_reader_sum_of(t, e);

	if (t->wanted && e->kind != HISTORY_CHANGED && e->kind != HISTORY_RESTORED)
		return;
	if (!sum && t->n_sums < t->max && (!t->wanted || t->wanted(e, t->arg))) {
		t->sums[t->n_sums++] = (struct sum){.newest = e, .at = e->at, .nodes = e->nodes};
	} else if (sum) {
		if (!sum->counts)
			history_reader_add_counts(sum, sum->newest);
		history_reader_add_counts(sum, e);
		sum->nodes += e->nodes;
		sum->at = MIN(sum->at, e->at);
	}
}

static int history_reader_compare_counts(const void *a, const void *b)
{
	const struct history_count *x = a, *y = b;
	int from = natsort_compare(x->from, y->from);

	return from ? from : natsort_compare(x->to, y->to);
}

/* Sorts the moves by name, so that the result does not depend on the number and order of the
 * transactions. */
static json *history_reader_print(const struct sum *sum)
{
	struct history_entry e = *sum->newest;

	e.at = sum->at;
	e.nodes = sum->nodes;
	if (sum->counts) {
		qsort(sum->counts, sum->n, sizeof(*sum->counts), history_reader_compare_counts);
		e.counts = sum->counts;
		e.n_counts = sum->n;
	}
	return history_to_json(&e);
}

int history_reader_next(struct history_reader *t, json **ret)
{
	if (t->next < t->n_entries) {
		history_reader_add_entry(t, t->entries[t->next++]);
		return -EAGAIN;
	}
	if (t->printed == t->n_sums)
		return 0;
	t->printed++;
	*ret = history_reader_print(&t->sums[t->n_sums - t->printed]);
	return 1;
}

json *history_latest(const struct history *history, size_t max)
{
	struct history_reader *t = history_reader_new(history, max);
	json *list = json_new_array(), *entry;
	int rc;

	while (max && t->n_entries > max * ENTRIES_PER_RESULT)
		history_release(t->entries[--t->n_entries]);
	while ((rc = history_reader_next(t, &entry)) != 0) {
		CLEANUP(freep) char *text = rc == 1 ? history_sentence(entry) : NULL;

		if (text)
			json_set_str(json_add(list, entry), "text", text);
	}
	history_reader_free(t);
	return list;
}
