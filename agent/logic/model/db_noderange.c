/*
 * The database as a source of noderanges (noderange/noderange.h): names, groups, and filters by
 * attributes.
 *
 * A filter names an attribute, or a pattern with '*'. A pattern stands for all attributes of the
 * node, own or inherited, that it matches. Where it matches none, or the named attribute is not
 * set, the only value is "". `groups` has one value for each group's name. Hidden values never take
 * part: a filter that names one is refused, and a pattern skips them. The value of a broken
 * expression is "".
 */
#include "config.h"
#include "noderange/noderange.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "model/db_private.h"

/* What a step of an expression (DB_EVALUATION_WORK), and the comparison of a name with a pattern,
 * cost of the work that a noderange may do. */
#define STEP_WORK 4
#define NAME_WORK 16

static bool db_noderange_find_node(const void *arg, const char *name, uint32_t *ret)
{
	return db_node_find(arg, name, ret);
}

static bool db_noderange_find_group(
	const void *arg, const char *name, struct bitset *members, const char **noderange)
{
	const struct db *db = arg;
	uint32_t group;

	if (!db_group_find(db, name, &group))
		return false;
	bitset_unite(members, db_group_members(db, group));
	*noderange = db_group_noderange(db, group);
	return true;
}

static const char *db_noderange_name_of(const void *arg, uint32_t node)
{
	return db_node_name(arg, node);
}

static const uint32_t *db_noderange_ranks_of(const void *arg)
{
	return db_ranks(arg);
}

static uint64_t db_noderange_numbered(const void *arg, uint32_t node)
{
	return db_node_at(arg, node)->object.numbered;
}

/* ---- filters ---- */

static bool db_noderange_is_pattern(const char *name)
{
	return strchr(name, '*') != NULL;
}

/* Does the pattern match a name of the catalog, or one that is in use? */
static bool db_noderange_matches_some(const struct db *db, const char *pattern)
{
	struct table_link *link = NULL;
	const struct attribute *row;

	for (size_t i = 0; (row = catalog_at(db->catalog, i)); i++) {
		if (row->on_node && attribute_matches(pattern, row->name))
			return true;
	}
	while ((link = table_each(&db->names, link))) {
		const struct db_name *name = table_entry(link, struct db_name, link);

		if (name->row->on_node && attribute_matches(pattern, name->text))
			return true;
	}
	return false;
}

static int db_noderange_may_filter(const void *arg, const char *name, struct err *err)
{
	const struct attribute *row =
		db_noderange_is_pattern(name) ? NULL : db_attribute(arg, name);
	char shown[TEXT_PRINTABLE_MAX], hint[ATTRIBUTE_HINT_MAX];

	if (text_starts(name, "secret.") || text_starts(name, "custom.nodesecret."))
		return err_set(err, -EINVAL, "Filter by secret attributes is not supported");
	if (text_starts(name, "custom.") || text_starts(name, "net.") ||
		text_starts(name, "power.") || (row && row->on_node) ||
		(db_noderange_is_pattern(name) && db_noderange_matches_some(arg, name)))
		return 0;
	return err_set(err, -EINVAL, "%s is not a valid attribute name%s",
		text_printable(name, strlen(name), shown), attribute_hint(name, hint));
}

/* The values of one node are offered to fn until it accepts one. */
struct filter_query {
	const struct db *db;
	uint32_t node;
	const char *pattern;
	bool (*fn)(const char *value, void *fn_arg);
	void *fn_arg;
	uint64_t *spent;
	bool matched; /* the pattern matches an attribute of the node */
	bool accepted;
};

static bool offer_groups(struct filter_query *query)
{
	const uint32_t *groups;
	size_t n = db_node_groups(query->db, query->node, &groups);
	bool accepted = false;

	for (size_t i = 0; i < n && !accepted; i++)
		accepted = query->fn(db_group_name(query->db, groups[i]), query->fn_arg);
	return accepted;
}

static bool offer_value(struct filter_query *query, const struct db_value *value)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t work = 0;

	if (value->kind == DB_PLAIN)
		return query->fn(value->text, query->fn_arg);
	/* It is a hash, since may_filter refuses secrets. It counts as it is shown, which matches
	 * no password; an empty one is empty. */
	if (value->kind == DB_HIDDEN && value->len > 0)
		return query->fn("********", query->fn_arg);
	if (value->kind == DB_EXPRESSION) {
		int rc = db_evaluate_counted(
			query->db, query->node, value->text, &text, &work, NULL);

		*query->spent += work * STEP_WORK;
		return query->fn(rc < 0 ? "" : buf_cstr(&text), query->fn_arg);
	}
	return query->fn("", query->fn_arg);
}

static bool offer_if_matching(const char *name, const struct db_value *value, void *arg)
{
	struct filter_query *query = arg;

	*query->spent += NAME_WORK;
	if (value->kind == DB_HIDDEN || !attribute_matches(query->pattern, name))
		return true;
	query->matched = true;
	query->accepted = offer_value(query, value);
	return !query->accepted;
}

static bool db_noderange_some_value(const void *arg, uint32_t node, const char *name,
	bool (*fn)(const char *value, void *fn_arg), void *fn_arg, uint64_t *spent)
{
	struct filter_query query = {.db = arg,
		.node = node,
		.pattern = name,
		.fn = fn,
		.fn_arg = fn_arg,
		.spent = spent};
	struct db_value value;

	if (text_eq(name, "groups"))
		return offer_groups(&query);
	if (!db_noderange_is_pattern(name)) {
		char other[ATTRIBUTE_NAME_MAX + 1];

		db_node_value(arg, node, db_effective_name(arg, node, name, other), &value);
		return offer_value(&query, &value);
	}
	if (attribute_matches(name, "groups")) {
		query.matched = true;
		query.accepted = offer_groups(&query);
	}
	if (!query.accepted)
		db_node_each(arg, node, offer_if_matching, &query);
	return query.matched ? query.accepted : fn("", fn_arg);
}

struct noderange_source db_noderange_source(const struct db *db)
{
	return (struct noderange_source){.node = db_noderange_find_node,
		.group = db_noderange_find_group,
		.all = db_nodes(db),
		.name = db_noderange_name_of,
		.ranks = db_noderange_ranks_of,
		.may_filter = db_noderange_may_filter,
		.some_value = db_noderange_some_value,
		.epoch = db->key.k0,
		.removals = db->nodes.gone,
		.numbered = db_noderange_numbered,
		.arg = db};
}

/* Without groups that a noderange can't name: those with the name of a node, and those being
 * deleted or renamed. */
size_t db_noderange_groups(const struct db *db, struct noderange_group **ret)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	size_t count = db_groups_sorted(db, &sorted), n = 0;
	struct noderange_group *groups = xcalloc(count, sizeof(*groups));

	for (size_t i = 0; i < count; i++) {
		const char *name = db_group_name(db, sorted[i]);
		uint32_t node;

		if (*db_group_noderange(db, sorted[i]) || db_group_leaving(db, sorted[i]) ||
			db_node_find(db, name, &node))
			continue;
		groups[n++] = (struct noderange_group){.name = name,
			.members = db_group_members(db, sorted[i]),
			.created = db_group_created(db, sorted[i])};
	}
	*ret = groups;
	return n;
}
