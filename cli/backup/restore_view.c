#include "config.h"
#include "cli/backup/restore_view.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/placeholders.h"

#define API_KEY "crypted.selfapikey"
#define CONSOLE "console.method"

/* The numbers of nodes of which a placeholder has hidden these values. */
struct hidden {
	size_t serving, consoles, managers;
};

static const char *view_value(const json *node, const char *attribute)
{
	return json_text(json_get(json_get(node, attribute), "value"));
}

static bool view_is_unserved(const json *node)
{
	bool placeholder;

	return json_as_bool(json_at(node, API_KEY "/hashvalue"), &placeholder);
}

bool restore_is_view(const json *dump, const json *members)
{
	const json *it, *item;

	if (members)
		return text_eq(json_text(json_at(members, MIRROR_LEADER "/address")),
			MIRROR_LEADER_ADDRESS);
	json_foreach (it, json_get(dump, "nodegroups")) {
		json_foreach (item, it) {
			if (!text_eq(json_name(item), "nodes") &&
				!text_eq(json_name(item), "noderange"))
				return false;
		}
	}
	json_foreach (it, json_get(dump, "nodes")) {
		if (json_get(it, MIRROR_MARK) || view_is_unserved(it))
			return true;
	}
	return false;
}

/* Returns an object with the names of the enclosure managers, PDUs and switches. */
static json *view_referred(const json *nodes)
{
	json *names = json_new_object();
	const json *node, *item;

	json_foreach (node, nodes) {
		json_foreach (item, json_is_object(node) ? node : NULL) {
			const char *name = json_text(json_get(item, "value"));

			if (name && attribute_refers_to_node(json_name(item)) &&
				!json_get(names, name))
				json_set_null(names, name);
		}
	}
	return names;
}

static void view_clean_node(json *node, bool referred, struct hidden *hidden)
{
	const char *console = view_value(node, CONSOLE), *manager = view_value(node, DB_MANAGER);
	const char *candidates = view_value(node, DB_CANDIDATES);
	bool unserved = view_is_unserved(node);

	if (text_eq(console, MIRROR_CLOSED) || (text_eq(console, "") && (unserved || referred))) {
		json_remove(node, CONSOLE);
		hidden->consoles++;
	}
	/* The bridge lends its member to such a node if it has no manager, and the dump does not show whether it has. */
	if (manager && (referred || !*manager)) {
		hidden->managers += *manager != '\0';
		json_remove(node, DB_MANAGER);
	}
	/* Up to release 0.9.0, a view had the candidates, or else one of these names. The bridge may need two calls to take them
	 * back, so they can be left without the key. */
	if (unserved || text_eq(candidates, MIRROR_LEADER) ||
		text_eq(candidates, json_name(node))) {
		json_remove(node, DB_CANDIDATES);
		hidden->serving++;
	} else if (candidates && strstr(candidates, MIRROR_UNSERVED)) {
		json_remove(node, DB_CANDIDATES);
	}
	if (unserved)
		json_remove(node, API_KEY);
	json_remove(node, MIRROR_MARK);
}

/* True: the node has only what confluent gives to each. */
static bool view_is_bare(const json *node)
{
	const json *item;

	json_foreach (item, node) {
		if (!text_eq(json_name(item), "groups") && !text_eq(json_name(item), "id.index"))
			return false;
	}
	return json_count(json_get(node, "groups")) <= 1;
}

static void view_note(json *notes, size_t nodes, const char *what)
{
	CLEANUP(freep)
	char *note = xasprintf("the dump may have a placeholder for %s of %zu node%s, which is "
			       "left out: check the newly created nodes",
		what, nodes, nodes == 1 ? "" : "s");

	if (nodes)
		json_add_str(notes, note);
}

void restore_view_clean(json *dump, const json *members, json *notes)
{
	json *nodes = (json *)json_get(dump, "nodes");
	CLEANUP(json_freep) json *referred = view_referred(nodes);
	struct hidden hidden = {0};
	const json *it;

	json_add_str(notes,
		"this dump comes from a confluent that follows a collective, and has "
		"no expressions or group attributes: only what is missing is restored, and "
		"a node that is created may lack " DB_CANDIDATES ". "
		"Make backups with 'collective dump'");
	json_foreach (it, json_is_object(nodes) ? nodes : NULL) {
		if (json_is_object(it))
			view_clean_node((json *)it, json_get(referred, json_name(it)), &hidden);
	}
	/* Up to release 0.9.0, confluent 4 was given an empty node for each member. */
	json_foreach (it, members) {
		const json *node = json_get(nodes, json_name(it));

		if (node && view_is_bare(node))
			json_remove(nodes, json_name(it));
	}
	/* The lists of the nodes are from the collective, so here they count. */
	json_foreach (it, json_get(dump, "nodegroups")) {
		if (json_get(it, "nodes"))
			json_remove((json *)it, "nodes");
	}
	view_note(notes, hidden.serving, DB_CANDIDATES " and " API_KEY);
	view_note(notes, hidden.consoles, CONSOLE);
	view_note(notes, hidden.managers, DB_MANAGER);
}
