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
#include "record/change_filter.h"
#include "wire/history_sentence.h"

/* The number of results that are searched for a batch: few other entries are written in between. */
#define BATCHES_BACK 32
/* The largest number of pairs in a merged entry. */
#define SUM_MAX 1024
/* The entries that history_latest() reads for each result: a batch has a few for each slot. */
#define ENTRIES_PER_RESULT 16

/* The moves from one member to another. */
struct pair {
	struct history_count count;  /* without a noderange */
	struct noderange_list names; /* of the nodes that the filter selects */
};

/* Several entries that are returned as one. */
struct sum {
	struct history_entry *newest;
	usec_t at;	    /* of the earliest one */
	struct pair *pairs; /* the newest first, until they are printed */
	size_t n;
	bool merged;
	int64_t nodes; /* of a removal */
};

struct history_reader {
	struct history_entry **entries; /* held; the newest first */
	size_t n_entries, next;
	size_t max;
	struct change_filter *filter; /* NULL: none */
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

struct history_reader *history_reader_new_filtered(
	const struct history *history, size_t max, struct change_filter *filter)
{
	struct history_reader *t = xcalloc(1, sizeof(*t));
	const struct list *all = history_list(history), *at;
	size_t n = history_count(history);

	t->max = max ? max : SIZE_MAX;
	t->filter = filter;
	t->entries = xcalloc(n + 1, sizeof(*t->entries));
	t->sums = xcalloc(MIN(n, t->max) + 1, sizeof(*t->sums));
	for (at = all->prev; at != all; at = at->prev) {
		struct history_entry *e = list_entry(at, struct history_entry, link);

		if ((e->kind == HISTORY_CHANGED || e->kind == HISTORY_MOVED) && !filter)
			continue;
		history_hold(e);
		t->entries[t->n_entries++] = e;
	}
	history_reader_sort_migrated(t);
	return t;
}

struct history_reader *history_reader_new(const struct history *history, size_t max)
{
	return history_reader_new_filtered(history, max, NULL);
}

static void sum_done(struct sum *sum)
{
	for (size_t i = 0; i < sum->n; i++)
		noderange_list_done(&sum->pairs[i].names);
	free(sum->pairs);
}

void history_reader_free(struct history_reader *t)
{
	if (!t)
		return;
	for (size_t i = 0; i < t->n_entries; i++)
		history_release(t->entries[i]);
	for (size_t i = 0; i < t->n_sums; i++)
		sum_done(&t->sums[i]);
	free(t->entries);
	free(t->sums);
	free(t);
}

/* ---- sums ---- */

/* Finds or adds the pair. NULL: there are too many. */
static struct pair *sum_pair(struct sum *sum, const struct history_count *like)
{
	struct pair *pair;

	for (size_t i = 0; i < sum->n; i++) {
		pair = &sum->pairs[i];
		if (text_eq(pair->count.from, like->from) && text_eq(pair->count.to, like->to))
			return pair;
	}
	if (sum->n == SUM_MAX)
		return NULL;
	sum->pairs = xgrow(sum->pairs, sum->n, sizeof(*sum->pairs));
	pair = &sum->pairs[sum->n++];
	*pair = (struct pair){.count = *like};
	pair->count.nodes = 0;
	pair->count.noderange = NULL;
	return pair;
}

struct selection {
	struct change_filter *filter;
	struct sum *sum;
	const struct history_count *count;
};

static bool selection_on_node(const char *name, void *arg)
{
	const struct selection *s = arg;
	struct pair *pair = change_filter_has(s->filter, name) ? sum_pair(s->sum, s->count) : NULL;

	if (pair && noderange_list_append(&pair->names, name, strlen(name)) == 0)
		pair->count.nodes++;
	return false;
}

static void sum_add_moves(
	struct sum *sum, const struct history_count *count, struct change_filter *filter)
{
	struct selection selection = {filter, sum, count};
	struct pair *pair;

	if (filter) {
		change_list_any(count->noderange, selection_on_node, &selection);
		return;
	}
	pair = sum_pair(sum, count);
	if (pair)
		pair->count.nodes += count->nodes;
}

static const char *command_key(const struct history_entry *e)
{
	return e->kind == HISTORY_MOVED ? e->command : e->key;
}

/* A command is shown together with its moves where these are of interest. */
static bool history_reader_merges(const struct history_reader *t, const struct history_entry *a,
	const struct history_entry *b)
{
	if (*a->batch)
		return a->kind == b->kind && text_eq(a->batch, b->batch);
	return t->filter && t->filter->managers && text_eq(command_key(a), command_key(b));
}

static struct sum *history_reader_sum_of(struct history_reader *t, const struct history_entry *e)
{
	for (size_t back = 1; back <= MIN(t->n_sums, (size_t)BATCHES_BACK); back++) {
		struct sum *sum = &t->sums[t->n_sums - back];

		if (history_reader_merges(t, e, sum->newest))
			return sum;
	}
	return NULL;
}

/* Even when there are `max` results, an older entry may belong to one of them. */
static void history_reader_add_entry(struct history_reader *t, struct history_entry *e)
{
	struct sum *sum = history_reader_sum_of(t, e);

	if (sum) {
		sum->merged = true;
	} else if (t->n_sums < t->max && (!t->filter || change_filter_accepts(t->filter, e))) {
		sum = &t->sums[t->n_sums++];
		*sum = (struct sum){.newest = e, .at = e->at};
	} else {
		return;
	}
	for (size_t i = e->n_counts; i-- > 0;)
		sum_add_moves(sum, &e->counts[i], t->filter);
	sum->nodes += e->nodes;
	sum->at = MIN(sum->at, e->at);
}

static int pair_compare(const void *a, const void *b)
{
	const struct pair *x = a, *y = b;
	int from = natsort_compare(x->count.from, y->count.from);

	return from ? from : natsort_compare(x->count.to, y->count.to);
}

static void sum_swap(struct sum *sum, size_t a, size_t b)
{
	const struct pair pair = sum->pairs[a];

	sum->pairs[a] = sum->pairs[b];
	sum->pairs[b] = pair;
}

/* True: a move from `first` on leads to the member where this one starts. A move and its reverse keep their order. */
static bool sum_leads_to(const struct sum *sum, size_t first, size_t index)
{
	const struct history_count *move = &sum->pairs[index].count;

	for (size_t i = first; i < sum->n; i++) {
		const struct history_count *other = &sum->pairs[i].count;

		if (text_eq(other->to, move->from) &&
			(i < index || !text_eq(other->from, move->to)))
			return true;
	}
	return false;
}

/* A command may move a node twice. Its entries are continued side by side, so their revisions don't tell which move came first. */
static void sum_chain(struct sum *sum)
{
	for (size_t first = 0; first < sum->n; first++) {
		size_t next = first;

		while (next < sum->n && sum_leads_to(sum, first, next))
			next++;
		for (; next < sum->n && next > first; next--)
			sum_swap(sum, next, next - 1);
	}
}

/* Sorts the moves of a batch by name, so that the result does not depend on the number and order of the
 * transactions. Those of a command end with the present manager. */
static json *history_reader_print(struct sum *sum)
{
	CLEANUP(freep) struct history_count *counts = xcalloc(sum->n + 1, sizeof(*counts));
	struct history_entry e = *sum->newest;
	json *object, *move;

	for (size_t i = 0; i < sum->n / 2; i++)
		sum_swap(sum, i, sum->n - 1 - i);
	if (sum->merged && *e.batch && sum->n > 1)
		qsort(sum->pairs, sum->n, sizeof(*sum->pairs), pair_compare);
	else if (sum->merged)
		sum_chain(sum);
	for (size_t i = 0; i < sum->n; i++)
		counts[i] = sum->pairs[i].count;
	e.at = sum->at;
	e.nodes = sum->nodes;
	e.counts = counts;
	e.n_counts = sum->n;
	object = history_to_json(&e);
	move = (json *)json_first(json_at(object, "moves"));
	for (size_t i = 0; i < sum->n; i++, move = (json *)json_next(move)) {
		CLEANUP(freep) char *noderange = history_fold(&sum->pairs[i].names);

		if (noderange)
			json_set_str(move, "noderange", noderange);
	}
	return object;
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

struct history_entry *history_reader_current(const struct history_reader *t)
{
	return t->sums[t->n_sums - t->printed].newest;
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
