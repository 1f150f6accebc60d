#include "config.h"
#include "record/change_filter.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "record/history.h"

#define NAMES_PER_PIECE 8192

void change_filter_done(struct change_filter *f)
{
	noderange_list_done(&f->names);
	noderange_list_done(&f->groups);
	noderange_names_done(&f->expanded);
	noderange_progress_free(f->progress);
}

static void filter_add(struct change_filter *f, const char *name)
{
	uint32_t number;

	(void)noderange_list_add(&f->names, name, strlen(name), &number);
}

/* The evaluation has decided about the nodes that exist. */
static void filter_add_former(const char *name, void *arg)
{
	struct change_filter *f = arg;
	uint32_t number;

	if (db_node_find(f->db, name, &number))
		return;
	filter_add(f, name);
	if (!db_group_find(f->db, name, &number))
		f->since = 0;
}

/* A node gets both keys when it is created, and a later command seldom writes both. */
static int64_t node_created(const struct db *db, uint32_t node)
{
	struct db_value groups, index;

	if (!db_node_own(db, node, "groups", &groups) || !db_node_own(db, node, "id.index", &index))
		return 0;
	return MIN(groups.mod_revision, index.mod_revision);
}

static void filter_add_nodes(struct change_filter *f, const struct bitset *nodes)
{
	CLEANUP(bitset_done) struct bitset all = BITSET_INIT;
	uint32_t node, group, number;

	bitset_foreach (node, nodes) {
		const int64_t created = node_created(f->db, node);
		const uint32_t *groups;
		const size_t n = db_node_groups(f->db, node, &groups);

		filter_add(f, db_node_name(f->db, node));
		f->since = f->nodes ? MIN(f->since, created) : created;
		f->nodes++;
		for (size_t i = 0; i < n; i++)
			bitset_add(&all, groups[i]);
	}
	bitset_foreach (group, &all) {
		const char *name = db_group_name(f->db, group);

		(void)noderange_list_add(&f->groups, name, strlen(name), &number);
	}
}

static bool filter_ignore_missing(const void *arg UNUSED, const char *name UNUSED)
{
	return true;
}

static int filter_evaluate(struct change_filter *f, const char *noderange, struct err *err)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	struct noderange_source source = db_noderange_source(f->db);
	uint32_t node;
	int rc;

	source.progress = f->progress;
	source.missing = filter_ignore_missing;
	source.complete = true;
	rc = noderange_evaluate(&source, noderange, &nodes, err);
	if (rc < 0)
		return rc == -EAGAIN ? rc : err_wrap(err, rc, "Invalid Noderange");
	filter_add_nodes(f, &nodes);
	/* A former node may have had a name that looks like a range. */
	if (!db_node_find(f->db, noderange, &node))
		filter_add(f, noderange);
	f->step = CHANGE_FILTER_EXPAND;
	return -EAGAIN;
}

/* Only the expansion applies exclusions to former nodes, but it refuses filters and patterns. */
static int filter_expand(struct change_filter *f, const char *noderange)
{
	int rc = noderange_expand_piece(f->progress, noderange, &f->expanded, NULL);

	if (rc != -EAGAIN)
		f->step = rc == 0 ? CHANGE_FILTER_COPY : CHANGE_FILTER_MENTION;
	return -EAGAIN;
}

static int filter_copy(struct change_filter *f)
{
	size_t end = MIN(f->copied + NAMES_PER_PIECE, f->expanded.n);

	for (; f->copied < end; f->copied++)
		filter_add_former(f->expanded.at[f->copied], f);
	if (f->copied < f->expanded.n)
		return -EAGAIN;
	noderange_names_done(&f->expanded);
	return 0;
}

int change_filter_select(
	struct change_filter *f, const struct db *db, const char *noderange, struct err *err)
{
	if (!f->progress)
		f->progress = noderange_progress_new();
	f->by_name = true;
	f->db = db;
	switch (f->step) {
	case CHANGE_FILTER_EVALUATE:
		return filter_evaluate(f, noderange, err);
	case CHANGE_FILTER_EXPAND:
		return filter_expand(f, noderange);
	case CHANGE_FILTER_COPY:
		return filter_copy(f);
	case CHANGE_FILTER_MENTION:
		break;
	}
	if (noderange_each_name_piece(
		    f->progress, noderange, NODERANGE_NAMES_MAX, filter_add_former, f))
		return -EAGAIN;
	return 0;
}

/* An item without brackets is a name, even if it looks like a range. */
static bool item_any(const char *item, size_t len, change_name_fn *fn, void *arg)
{
	CLEANUP(freep) char *text = xstrndup(item, len);
	struct noderange_names names = {.n = 0};
	bool found = false;

	if (!strchr(text, '[') || noderange_expand(text, &names, NULL) < 0)
		return fn(text, arg);
	for (size_t i = 0; i < names.n && !found; i++)
		found = fn(names.at[i], arg);
	noderange_names_done(&names);
	return found;
}

bool change_list_any(const char *list, change_name_fn *fn, void *arg)
{
	while (list && *list) {
		size_t len = 0;

		for (bool bracket = false; list[len] && (bracket || list[len] != ','); len++)
			bracket = list[len] == '[' || (bracket && list[len] != ']');
		if (item_any(list, len, fn, arg))
			return true;
		list += len + (list[len] == ',');
	}
	return false;
}

bool change_filter_has(struct change_filter *f, const char *name)
{
	uint32_t number;

	return noderange_list_find(&f->names, name, strlen(name), &number);
}

bool change_filter_has_group(struct change_filter *f, const char *name)
{
	uint32_t number;

	return noderange_list_find(&f->groups, name, strlen(name), &number);
}

static bool filter_is_node(const char *name, void *arg)
{
	return change_filter_has(arg, name);
}

static bool filter_may_have(const char *name, void *arg)
{
	return text_eq(name, CHANGE_LIST_REST) || text_eq(name, DB_EVERYTHING) ||
	       change_filter_has(arg, name);
}

static bool filter_is_in(struct change_filter *f, const struct history_entry *e, const char *list)
{
	return change_list_any(list, e->revision < f->since ? filter_is_node : filter_may_have, f);
}

static bool filter_is_listed(struct change_filter *f, const struct history_entry *e)
{
	return filter_is_in(f, e, e->lists[HISTORY_GROUPS]) ||
	       filter_is_in(f, e, e->lists[HISTORY_NEW_GROUPS]) ||
	       filter_is_in(f, e, e->lists[HISTORY_NODES]) ||
	       filter_is_in(f, e, e->lists[HISTORY_NEW_NODES]);
}

static bool filter_accepts_change(struct change_filter *f, const struct history_entry *e)
{
	if (e->kind != HISTORY_CHANGED && e->kind != HISTORY_RESTORED)
		return false;
	if (f->member && !text_eq(f->member, *e->origin ? e->origin : e->by))
		return false;
	/* Restores up to 0.8.0 have not listed their nodes. */
	if (e->kind == HISTORY_RESTORED && !e->restores)
		return e->revision >= f->since;
	return !f->by_name || filter_is_listed(f, e);
}

static bool attribute_is_about_managers(const char *name, void *arg UNUSED)
{
	return text_starts(name, "collective.") || text_eq(name, CHANGE_LIST_REST);
}

static bool attribute_is_about_groups(const char *name, void *arg UNUSED)
{
	return text_eq(name, "groups") || text_eq(name, "nodes");
}

/* An undo does not list its attributes. */
static bool change_may_set_managers(const struct history_entry *e)
{
	const char *attributes = e->lists[HISTORY_ATTRIBUTES];

	if (e->lacks_moves && change_list_any(attributes, attribute_is_about_groups, NULL))
		return true;
	return e->undoes || change_list_any(attributes, attribute_is_about_managers, NULL);
}

static bool filter_accepts_manager(struct change_filter *f, const struct history_entry *e)
{
	switch (e->kind) {
	case HISTORY_REMOVED:
		return filter_is_in(f, e, e->noderange);
	case HISTORY_ASSIGNED:
	case HISTORY_RESTORED:
		return filter_is_listed(f, e);
	case HISTORY_CHANGED:
		return change_may_set_managers(e) && filter_is_listed(f, e);
	default:
		break;
	}
	for (size_t i = 0; i < e->n_counts; i++) {
		if (change_list_any(e->counts[i].noderange, filter_is_node, f))
			return true;
	}
	return false;
}

bool change_filter_accepts(struct change_filter *f, const struct history_entry *e)
{
	return f->managers ? filter_accepts_manager(f, e) : filter_accepts_change(f, e);
}
