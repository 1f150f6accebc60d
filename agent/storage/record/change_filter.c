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

void change_filter_done(struct change_filter *f)
{
	noderange_list_done(&f->names);
	noderange_progress_free(f->progress);
}

static void filter_add(struct change_filter *f, const char *name)
{
	uint32_t number;

	(void)!noderange_list_add(&f->names, name, strlen(name), &number);
}

/* The evaluation has decided about the nodes that exist. */
static void filter_add_former(const char *name, void *arg)
{
	struct change_filter *f = arg;
	uint32_t node;

	if (!db_node_find(f->db, name, &node))
		filter_add(f, name);
}

static bool filter_ignore_missing(const void *arg UNUSED, const char *name UNUSED)
{
	return true;
}

int change_filter_select(
	struct change_filter *f, const struct db *db, const char *noderange, struct err *err)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	struct noderange_source source = db_noderange_source(db);
	struct noderange_names named = {.n = 0};
	uint32_t node;
	int rc;

	if (!f->progress)
		f->progress = noderange_progress_new();
	source.progress = f->progress;
	source.missing = filter_ignore_missing;
	source.complete = true;
	rc = noderange_evaluate(&source, noderange, &nodes, err);
	if (rc < 0)
		return rc == -EAGAIN ? rc : err_wrap(err, rc, "Invalid Noderange");
	f->by_name = true;
	f->db = db;
	bitset_foreach (node, &nodes)
		filter_add(f, db_node_name(db, node));
	filter_add_former(noderange, f);
	/* Only the expansion applies exclusions to former nodes, but it refuses filters and patterns. */
	if (noderange_expand(noderange, &named, NULL) < 0)
		noderange_each_name(noderange, NODERANGE_NAMES_MAX, filter_add_former, f);
	for (size_t i = 0; i < named.n; i++)
		filter_add_former(named.at[i], f);
	noderange_names_done(&named);
	return 0;
}

/* An item without brackets is a name, even if it looks like a range. */
static bool filter_has_item(struct change_filter *f, const char *item, size_t len)
{
	CLEANUP(freep) char *text = xstrndup(item, len);
	struct noderange_names names = {.n = 0};
	uint32_t number;
	bool found = false;

	if (text_eq(text, "...") || text_eq(text, DB_EVERYTHING))
		return true;
	if (!strchr(text, '[') || noderange_expand(text, &names, NULL) < 0)
		return noderange_list_find(&f->names, text, len, &number);
	for (size_t i = 0; i < names.n && !found; i++)
		found = noderange_list_find(&f->names, names.at[i], strlen(names.at[i]), &number);
	noderange_names_done(&names);
	return found;
}

static bool filter_has_any(struct change_filter *f, const char *list)
{
	while (list && *list) {
		size_t len = 0;

		for (bool bracket = false; list[len] && (bracket || list[len] != ','); len++)
			bracket = list[len] == '[' || (bracket && list[len] != ']');
		if (filter_has_item(f, list, len))
			return true;
		list += len + (list[len] == ',');
	}
	return false;
}

bool change_filter_accepts(const struct history_entry *e, void *arg)
{
	struct change_filter *f = arg;

	if (f->member && !text_eq(f->member, *e->origin ? e->origin : e->by))
		return false;
	return !f->by_name || e->kind == HISTORY_RESTORED ||
	       filter_has_any(f, e->lists[HISTORY_GROUPS]) ||
	       filter_has_any(f, e->lists[HISTORY_NEW_GROUPS]) ||
	       filter_has_any(f, e->lists[HISTORY_NODES]) ||
	       filter_has_any(f, e->lists[HISTORY_NEW_NODES]);
}
