/*
 * The database says which nodes may have another manager. Each is compared with what was reported
 * of the node that had the same number. A report whose number belongs to another node now, or to
 * none, is displaced: once all numbers are compared, its node is looked up by name, and has either
 * another number or is gone. That covers deleted nodes as well as a new database, where all numbers
 * may differ.
 */
#include "config.h"
#include "events/manager_changes.h"

#include <stdlib.h>
#include <string.h>

#include "base/bitset.h"
#include "base/hash.h"
#include "base/mem.h"
#include "failover/node_scan.h"
#include "io/clock.h"
#include "io/loop.h"
#include "model/db.h"
#include "model/db_table.h"
#include "noderange/natsort.h"

#define STEP 128 /* nodes between two looks at the clock */

/* The name of a manager, shared by all reports that have it. */
struct manager {
	struct table_link link;
	size_t users;
	size_t next; /* index in a snapshot under construction */
	char name[];
};

/* A node that had a manager when it was last reported. */
struct report {
	struct manager *manager;
	char node[];
};

struct manager_changes {
	struct hash_key key;
	struct table managers;
	struct report **reports; /* by node number; NULL: no manager was reported */
	size_t n_reports;
	struct report **displaced;
	size_t n_displaced;
	size_t n_gone;	       /* the first of the displaced: their nodes were looked up in vain */
	struct bitset pending; /* node numbers to be compared */
	struct bitset changed; /* node numbers whose manager is not the reported one */
};

struct manager_changes *manager_changes_new(void)
{
	struct manager_changes *c = xcalloc(1, sizeof(*c));

	random_bytes(&c->key, sizeof(c->key));
	return c;
}

/* ---- reports ---- */

static struct manager *manager_use(struct manager_changes *c, const char *name)
{
	size_t len = strlen(name);
	uint64_t hash = hash_bytes(&c->key, name, len);
	struct table_link *link = table_first(&c->managers, hash);
	struct manager *manager;

	for (; link; link = table_next(link)) {
		manager = table_entry(link, struct manager, link);
		if (strcmp(manager->name, name) == 0) {
			manager->users++;
			return manager;
		}
	}
	manager = xcalloc(1, sizeof(*manager) + len + 1);
	manager->users = 1;
	memcpy(manager->name, name, len);
	table_add(&c->managers, &manager->link, hash);
	return manager;
}

static void manager_drop(struct manager_changes *c, struct manager *manager)
{
	if (--manager->users > 0)
		return;
	table_remove(&c->managers, &manager->link);
	free(manager);
}

static void report_free(struct manager_changes *c, struct report *report)
{
	if (!report)
		return;
	manager_drop(c, report->manager);
	free(report);
}

void manager_changes_free(struct manager_changes *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->n_reports; i++)
		report_free(c, c->reports[i]);
	for (size_t i = 0; i < c->n_displaced; i++)
		report_free(c, c->displaced[i]);
	free(c->reports);
	free(c->displaced);
	table_done(&c->managers);
	bitset_done(&c->pending);
	bitset_done(&c->changed);
	free(c);
}

static const char *manager_of(const struct report *report)
{
	return report ? report->manager->name : "";
}

static struct report *report_find(const struct manager_changes *c, uint32_t number)
{
	return number < c->n_reports ? c->reports[number] : NULL;
}

static void report_place(struct manager_changes *c, uint32_t number, struct report *report)
{
	if (number >= c->n_reports) {
		size_t n = (size_t)number + number / 2 + 64;

		c->reports = xrealloc(c->reports, n, sizeof(struct report *));
		memset(c->reports + c->n_reports, 0, (n - c->n_reports) * sizeof(struct report *));
		c->n_reports = n;
	}
	c->reports[number] = report;
}

static void report_displace(struct manager_changes *c, uint32_t number)
{
	c->displaced = xgrow(c->displaced, c->n_displaced, sizeof(struct report *));
	c->displaced[c->n_displaced++] = TAKE(c->reports[number]);
}

/* ---- comparing ---- */

static void compare_node(struct manager_changes *c, const struct db *db, uint32_t number)
{
	const struct report *report = report_find(c, number);
	bool exists = bitset_has(db_nodes(db), number);

	if (report && !(exists && strcmp(report->node, db_node_name(db, number)) == 0)) {
		report_displace(c, number);
		report = NULL;
	}
	/* it may be a node that counted as gone, and was created again */
	if (exists && !report)
		c->n_gone = 0;
	if (exists && strcmp(manager_of(report), db_managed_text(db, number)) != 0)
		bitset_add(&c->changed, number);
	else
		bitset_remove(&c->changed, number);
}

static bool compare_pending(
	struct manager_changes *c, const struct db *db, const struct loop *loop, usec_t until)
{
	uint32_t number = 0;
	unsigned n = 0;

	while (bitset_next(&c->pending, number, &number)) {
		if (++n % STEP == 0 && loop_now(loop) >= until)
			return false;
		compare_node(c, db, number);
		bitset_remove(&c->pending, number);
	}
	return true;
}

static bool look_up_displaced(
	struct manager_changes *c, const struct db *db, const struct loop *loop, usec_t until)
{
	uint32_t number;
	unsigned n = 0;

	while (c->n_gone < c->n_displaced) {
		struct report **report = &c->displaced[c->n_gone];

		if (++n % STEP == 0 && loop_now(loop) >= until)
			return false;
		if (!db_node_find(db, (*report)->node, &number)) {
			c->n_gone++;
			continue;
		}
		report_place(c, number, *report);
		*report = c->displaced[--c->n_displaced];
		compare_node(c, db, number);
	}
	return true;
}

/* The database is a new one: it says which numbers it has, but not which ones only the last one
 * had. */
static void expect_other_numbers(struct manager_changes *c)
{
	bitset_reset(&c->changed);
	bitset_reset(&c->pending);
	for (uint32_t i = 0; i < c->n_reports; i++) {
		if (c->reports[i])
			bitset_add(&c->pending, i);
	}
}

bool manager_changes_update(
	struct manager_changes *c, const struct db *db, const struct loop *loop, usec_t until)
{
	CLEANUP(bitset_done) struct bitset changed = BITSET_INIT;

	if (!node_scan_catch_up(db, loop, until))
		return false;
	if (db_managed_changed(db, &changed))
		expect_other_numbers(c);
	bitset_unite(&c->pending, &changed);
	return compare_pending(c, db, loop, until) && look_up_displaced(c, db, loop, until);
}

/* ---- reporting ---- */

static int compare_changes(const void *a, const void *b)
{
	const struct manager_change *x = a, *y = b;
	int order = x->from == y->from ? 0 : strcmp(x->from, y->from);

	if (order == 0)
		order = x->to == y->to ? 0 : strcmp(x->to, y->to);
	if (order == 0)
		order = x->gone - y->gone;
	if (order == 0 && x->rank != y->rank)
		order = x->rank < y->rank ? -1 : 1;
	return order ? order : natsort_compare(x->node, y->node);
}

static void set_reported(struct manager_changes *c, const struct manager_change *change)
{
	struct report *report = report_find(c, change->number);
	size_t size = strlen(change->node) + 1;

	if (!*change->to) {
		report_place(c, change->number, NULL);
		report_free(c, report);
	} else if (report) {
		manager_drop(c, report->manager);
		report->manager = manager_use(c, change->to);
	} else {
		report = xmalloc(sizeof(*report) + size);
		report->manager = manager_use(c, change->to);
		memcpy(report->node, change->node, size);
		report_place(c, change->number, report);
	}
	bitset_remove(&c->changed, change->number);
}

bool manager_changes_report(struct manager_changes *c, const struct db *db, size_t max,
	manager_changes_fn *fn, void *arg)
{
	size_t all = bitset_count(&c->changed) + c->n_displaced, n = 0, gone;
	CLEANUP(freep) struct manager_change *list = xcalloc(MIN(all, max) + 1, sizeof(*list));
	const uint32_t *ranks = all ? db_ranks(db) : NULL;
	uint32_t it;

	bitset_foreach (it, &c->changed) {
		if (n == max)
			break;
		list[n++] = (struct manager_change){
			.node = db_node_name(db, it),
			.from = manager_of(report_find(c, it)),
			.to = db_managed_text(db, it),
			.rank = ranks[it],
			.number = it,
		};
	}
	gone = MIN(c->n_displaced, max - n);
	for (size_t i = c->n_displaced - gone; i < c->n_displaced; i++)
		list[n++] = (struct manager_change){
			.node = c->displaced[i]->node,
			.from = c->displaced[i]->manager->name,
			.to = "",
			.gone = true,
			.rank = UINT32_MAX,
		};
	qsort(list, n, sizeof(*list), compare_changes);
	if (n > 0)
		fn(list, n, arg);
	for (size_t i = 0; i < n; i++) {
		if (!list[i].gone)
			set_reported(c, &list[i]);
	}
	while (gone-- > 0)
		report_free(c, c->displaced[--c->n_displaced]);
	c->n_gone = c->n_displaced;
	return n == all;
}

/* ---- all that was reported ---- */

static int compare_nodes(const void *a, const void *b)
{
	const struct report *const *x = a, *const *y = b;

	return natsort_compare((*x)->node, (*y)->node);
}

/* All reports in natural order of their nodes. No name is read where the number gives the place:
 * this has to fit into one turn of the loop for any number of nodes. Reports whose node is gone
 * come last. */
static size_t reports_in_order(
	const struct manager_changes *c, const struct db *db, struct report ***ret)
{
	const uint32_t *ranks = db_ranks(db);
	size_t end = db_node_count(db), rest = 0, n = 0;
	struct report **list = xcalloc(end + c->n_reports + c->n_displaced + 1, sizeof(*list));

	for (uint32_t i = 0; i < c->n_reports; i++) {
		if (!c->reports[i])
			continue;
		if (bitset_has(db_nodes(db), i))
			list[ranks[i]] = c->reports[i];
		else
			list[end + rest++] = c->reports[i];
	}
	for (size_t i = 0; i < c->n_displaced; i++)
		list[end + rest++] = c->displaced[i];
	qsort(list + end, rest, sizeof(*list), compare_nodes);
	for (size_t i = 0; i < end + rest; i++) {
		if (list[i])
			list[n++] = list[i];
	}
	*ret = list;
	return n;
}

static int compare_managers(const void *a, const void *b)
{
	const struct manager *const *x = a, *const *y = b;

	return strcmp((*x)->name, (*y)->name);
}

/* Gives each manager the part of the snapshot that its nodes fill. */
static void divide_by_manager(const struct manager_changes *c)
{
	CLEANUP(freep) struct manager **list = xcalloc(c->managers.count + 1, sizeof(*list));
	struct table_link *link = NULL;
	size_t n = 0, next = 0;

	while ((link = table_each(&c->managers, link)))
		list[n++] = table_entry(link, struct manager, link);
	qsort(list, n, sizeof(*list), compare_managers);
	for (size_t i = 0; i < n; i++) {
		list[i]->next = next;
		next += list[i]->users;
	}
}

size_t manager_changes_snapshot(
	const struct manager_changes *c, const struct db *db, struct manager_change **ret)
{
	CLEANUP(freep) struct report **reports = NULL;
	size_t n = reports_in_order(c, db, &reports);
	struct manager_change *list = xcalloc(n + 1, sizeof(*list));

	divide_by_manager(c);
	for (size_t i = 0; i < n; i++) {
		if (i + AHEAD < n)
			PREFETCH(reports[i + AHEAD]);
		list[reports[i]->manager->next++] = (struct manager_change){
			.node = reports[i]->node,
			.from = "",
			.to = reports[i]->manager->name,
			.rank = (uint32_t)i,
		};
	}
	*ret = list;
	return n;
}
