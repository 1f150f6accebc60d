/*
 * Nodes that one command has defined share one list of groups in confluent's memory. When some of them join a group, all
 * list it from then on. Only the first one inherits the group's values, and is written to disk.
 */
#include "config.h"
#include "cli/backup/restore_groups.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "model/db.h"
#include "noderange/noderange.h"

struct reconciling {
	const json *groups;
	const json **nodes; /* sorted by name */
	json **listed;	    /* for each of them, the names of the groups that list it */
	size_t n;
	json *notes; /* arrays of nodes, by the note that applies to them */
};

static PRINTF_LIKE(3, 4) void groups_note(
	struct reconciling *r, const char *node, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	json *nodes;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	nodes = (json *)json_get(r->notes, text);
	if (!nodes)
		nodes = json_set(r->notes, text, json_new_array());
	json_add_str(nodes, node);
}

/* Returns a noderange of the names in the array. The caller frees it. */
static char *groups_fold(const json *list)
{
	CLEANUP(freep) const char **names = xcalloc(json_count(list) + 1, sizeof(*names));
	const json *it;
	size_t n = 0;

	json_foreach (it, list)
		names[n++] = json_text(it);
	return noderange_fold(names, n);
}

static bool groups_list_has(const json *list, const char *name)
{
	const json *it;

	json_foreach (it, list) {
		if (text_eq(json_text(it), name))
			return true;
	}
	return false;
}

static int groups_compare_name(const void *name, const void *node)
{
	return strcmp(name, json_name(*(const json *const *)node));
}

/* NULL: the group is static. */
static const char *groups_noderange(const json *group)
{
	const char *text = json_text(json_at(group, "noderange/value"));

	return text && *text ? text : NULL;
}

/* In confluent a group with a noderange also has the nodes that it lists. */
static void groups_extend_noderange(struct reconciling *r, json *group, const json *nodes)
{
	CLEANUP(freep) char *more = groups_fold(nodes);
	CLEANUP(freep) char *range = xasprintf("%s,%s", groups_noderange(group), more);
	const json *it;

	json_replace_str((json *)json_get(group, "noderange"), "value", range);
	json_foreach (it, nodes)
		groups_note(r, json_text(it), "added to the noderange of group %s, which lists it",
			json_name(group));
}

/* Moves the group's list of nodes into r->listed, and leaves an empty one. */
static void groups_take_list(struct reconciling *r, json *group)
{
	CLEANUP(json_freep) json *found = json_new_array();
	const json *it;

	json_foreach (it, json_get(group, "nodes")) {
		const char *name = json_text(it);
		const json **node;

		if (!name)
			continue;
		node = bsearch(name, r->nodes, r->n, sizeof(*r->nodes), groups_compare_name);
		if (!node) {
			groups_note(r, name, "left out of group %s: there is no such node",
				json_name(group));
			continue;
		}
		json_add_str(r->listed[node - r->nodes], json_name(group));
		json_add_str(found, name);
	}
	if (groups_noderange(group) && json_first(found))
		groups_extend_noderange(r, group, found);
	json_remove(group, "nodes");
	json_set(group, "nodes", json_new_array());
}

/* True: a member of the group that has this item could inherit it. */
static bool groups_passes_on(const json *item, const json *node)
{
	const char *name = json_name(item);

	return name && !text_eq(name, "nodes") && !text_eq(name, "groups") &&
	       !text_eq(name, "noderange") && !json_get(node, name);
}

/* The item that a node with this list of groups inherits; NULL: none. */
static const json *groups_item(const struct reconciling *r, const json *list, const char *attribute)
{
	const json *it;

	json_foreach (it, list) {
		const json *item = json_get(json_get(r->groups, json_text(it)), attribute);

		if (item)
			return item;
	}
	return json_get(json_get(r->groups, DB_EVERYTHING), attribute);
}

static void groups_keep_empty(
	struct reconciling *r, json *node, const json *group, const char *attribute)
{
	json_set(node, attribute, json_new_object_with("value", json_new_str("")));
	groups_note(r, json_name(node),
		"%s stays empty, as in confluent: clear it to inherit from group %s", attribute,
		json_name(group));
}

/* Gives the node an own value wherever it would inherit another one than it has in confluent. */
static void groups_keep_inherited(struct reconciling *r, json *node, json *list)
{
	const json *inherited = json_get(node, RESTORE_INHERITED), *it, *item;

	json_foreach (it, inherited) {
		const char *name = json_name(it);

		item = json_text(it) ? json_get(json_get(r->groups, json_text(it)), name) : it;
		if (!item || !groups_passes_on(it, node) ||
			json_equal(item, groups_item(r, list, name)))
			continue;
		json_set(node, name, json_clone(item));
		groups_note(r, json_name(node),
			"%s is set on the node to keep its value from confluent: clear it to "
			"inherit from the groups",
			name);
	}
	if (!groups_list_has(list, DB_EVERYTHING))
		json_add_str(list, DB_EVERYTHING);
	json_foreach (it, list) {
		const json *group = json_get(r->groups, json_text(it));

		json_foreach (item, group) {
			if (groups_passes_on(item, node) && !json_get(inherited, json_name(item)))
				groups_keep_empty(r, node, group, json_name(item));
		}
	}
	json_remove(node, RESTORE_INHERITED);
}

static void groups_leave(struct reconciling *r, const json *node, const json *group)
{
	const json *item;

	groups_note(r, json_name(node),
		"left out of group %s, as in confluent's noderanges: the group does not list the "
		"node",
		json_name(group));
	if (json_get(node, RESTORE_INHERITED))
		return;
	/* The dump does not show whether the node has inherited from the group. */
	json_foreach (item, group) {
		if (groups_passes_on(item, node))
			groups_note(r, json_name(node),
				"check %s: in confluent it may have come from group %s",
				json_name(item), json_name(group));
	}
}

/* The node has inherited nothing from the group, and keeps its values. Takes its list of groups, and returns the new one. */
static json *groups_join(struct reconciling *r, json *node, const json *group, json *list)
{
	bool overrides = false;
	const json *it;
	json *joined;

	groups_note(r, json_name(node),
		"added to group %s, as in confluent's noderanges: the node does not list the group",
		json_name(group));
	json_foreach (it, group) {
		if (!groups_passes_on(it, node))
			continue;
		if (groups_item(r, list, json_name(it)))
			overrides = true;
		else if (!json_get(node, RESTORE_INHERITED))
			groups_keep_empty(r, node, group, json_name(it));
	}
	if (overrides) {
		groups_note(r, json_name(node),
			"group %s is placed last, so that the node's other groups keep precedence",
			json_name(group));
		json_add_str(list, json_name(group));
		return list;
	}
	joined = json_new_array();
	json_add_str(joined, json_name(group));
	json_foreach (it, list)
		json_add_str(joined, json_text(it));
	json_free(list);
	return joined;
}

static bool groups_can_join(const struct reconciling *r, const json *list, const char *group)
{
	return !groups_noderange(json_get(r->groups, group)) && !groups_list_has(list, group) &&
	       !text_eq(group, DB_EVERYTHING);
}

/* When confluent renames a group of nodes that share their list, it fails halfway: they keep the former name and the
 * values. Appends the groups that the missing one may have become. False: there are none. */
static bool groups_add_renamed(struct reconciling *r, const json *node, const char *missing,
	const json *listed, json *list)
{
	bool any = false;
	const json *it;

	json_foreach (it, listed) {
		const char *name = json_text(it);

		if (!groups_can_join(r, list, name) ||
			groups_list_has(json_get(node, "groups"), name))
			continue;
		json_add_str(list, name);
		groups_note(r, json_name(node),
			"added to group %s, which lists it, in place of the missing group %s", name,
			missing);
		any = true;
	}
	return any;
}

static void groups_reconcile_node(struct reconciling *r, json *node, const json *listed)
{
	json *list = json_new_array();
	const json *it;

	json_foreach (it, json_get(node, "groups")) {
		const char *name = json_text(it);
		const json *group = name ? json_get(r->groups, name) : NULL;

		if (!name || (!group && !text_eq(name, DB_EVERYTHING) &&
				     groups_add_renamed(r, node, name, listed, list)))
			continue;
		if (json_get(group, "nodes") && !groups_list_has(listed, name) &&
			!text_eq(name, DB_EVERYTHING))
			groups_leave(r, node, group);
		else if (!groups_noderange(group) || !groups_list_has(listed, name))
			json_add_str(list, name);
	}
	if (json_at(r->groups, DB_EVERYTHING "/nodes") && !groups_list_has(listed, DB_EVERYTHING))
		groups_note(r, json_name(node),
			"the noderange " DB_EVERYTHING
			" now includes this node, unlike in confluent");
	json_foreach (it, listed) {
		const json *group = json_get(r->groups, json_text(it));

		if (groups_can_join(r, list, json_text(it)))
			list = groups_join(r, node, group, list);
	}
	if (json_is_object(json_get(node, RESTORE_INHERITED)))
		groups_keep_inherited(r, node, list);
	json_remove(node, "groups");
	json_set(node, "groups", list);
}

void restore_groups_reconcile(json *dump, json *notes)
{
	struct reconciling r = {.groups = json_get(dump, "nodegroups")};
	const json *nodes = json_get(dump, "nodes"), *it;

	if (!json_is_object(r.groups) || (nodes && !json_is_object(nodes)))
		return;
	r.notes = json_new_object();
	r.nodes = answer_sorted(nodes, &r.n);
	r.listed = xcalloc(r.n + 1, sizeof(*r.listed));
	for (size_t i = 0; i < r.n; i++)
		r.listed[i] = json_new_array();
	json_foreach (it, r.groups) {
		if (json_get(it, "nodes"))
			groups_take_list(&r, (json *)it);
	}
	for (size_t i = 0; i < r.n; i++) {
		if (json_is_object(r.nodes[i]))
			groups_reconcile_node(&r, (json *)r.nodes[i], r.listed[i]);
		json_free(r.listed[i]);
	}
	json_foreach (it, r.groups) {
		if (json_get(it, "nodes"))
			json_remove((json *)it, "nodes");
	}
	json_foreach (it, r.notes) {
		CLEANUP(freep) char *range = groups_fold(it);
		CLEANUP(freep) char *note = xasprintf("node %s: %s", range, json_name(it));

		json_add_str(notes, note);
	}
	json_free(r.notes);
	free(r.listed);
	free(r.nodes);
}
