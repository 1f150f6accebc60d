/*
 * What confluent is to have of an entry, and the database for a load.
 */
#include "config.h"
#include "bridge/mirror_private.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "expression/attribute.h"
#include "model/db.h"

#define API_KEY "crypted.selfapikey"

/* Confluent names its attributes only when it has a leader, and refuses a whole load for one that it does not know. These
 * are unknown to 3.15, so they follow by calls. */
static const char *const recent_attributes[] = {"deployment.state_last_updated",
	"deployment.storage", "net.extra_settings", "pubkeys.tls_lifetime"};

static bool view_takes(const struct mirror *m, const char *attribute, bool loading)
{
	const char *first = strchr(attribute, '.'), *last = strrchr(attribute, '.');
	char plain[ATTRIBUTE_NAME_MAX + 1];

	if (text_eq(attribute, "groups") || text_starts(attribute, "custom."))
		return !text_eq(attribute, MIRROR_MARK);
	/* net.eth0.switch is net.switch */
	if (text_starts(attribute, "net.") || text_starts(attribute, "power.")) {
		snprintf(plain, sizeof(plain), "%.*s%s", (int)(first - attribute), attribute, last);
		attribute = plain;
	}
	for (size_t i = 0; loading && i < ARRAY_SIZE(recent_attributes); i++) {
		if (text_eq(attribute, recent_attributes[i]))
			return false;
	}
	return !m->attributes || json_get(m->attributes, attribute);
}

static json *view_replace(json *node, const char *attribute)
{
	json_remove(node, attribute);
	return json_set(node, attribute, json_new_object());
}

char *mirror_stored_name(const struct mirror *m, const char *attribute)
{
	if (attribute_find(attribute) || !attribute_name_valid(attribute) ||
		text_starts(attribute, "crypted.") || !m->attributes ||
		!view_takes(m, attribute, false))
		return xstrdup(attribute);
	return xasprintf(
		"custom.%s%s", text_starts(attribute, "secret.") ? "nodesecret." : "", attribute);
}

/* Reverses mirror_stored_name(): adds the item under confluent's name. False: it has no other name. */
static bool view_add_original(const struct mirror *m, json *node, const json *item)
{
	const char *name = text_after(json_name(item), "custom.nodesecret.");
	const char *value = message_text(item, "value");
	CLEANUP(freep) char *stored = NULL;

	if (!name)
		name = text_after(json_name(item), "custom.");
	stored = name ? mirror_stored_name(m, name) : NULL;
	if (!text_eq(stored, json_name(item)))
		return false;
	/* confluent refuses a string for a boolean attribute */
	if (!text_starts(name, "secret.") && (text_eq(value, "True") || text_eq(value, "False")))
		json_set_bool(view_replace(node, name), "value", attribute_truth(value));
	else
		json_set(node, name, json_clone(item));
	return true;
}

static json *view_node(const struct mirror *m, const struct entry *e, bool loading)
{
	const struct entry *member = mirror_find(m, MIRROR_MEMBERS, e->name);
	bool placeholder = m->members_as_nodes && member && member->wanted;
	json *node = entry_parse(
		e->wanted || !placeholder ? e->wanted : "{\"groups\":[\"" DB_EVERYTHING "\"]}");
	const char *manager = message_text(node, DB_MANAGER "/value");
	bool unmanaged = !manager || !*manager;
	bool console = !e->own || (m->allow_consoles && !loading && !e->console_at);

	if (!node)
		return NULL;
	for (const json *at = json_first(node), *next; at; at = next) {
		next = json_next(at);
		if (!view_takes(m, json_name(at), loading) ||
			(!loading && view_add_original(m, node, at)))
			json_remove(node, json_name(at));
	}
	/* a follower fails every request that involves a node without a manager, such as the PDU of an own node */
	if (unmanaged && (e->referred || loading))
		json_set_str(view_replace(node, DB_MANAGER), "value", e->referred ? m->member : "");
	if (mirror_has_console(node) && (!console || (unmanaged && e->referred)))
		json_set_str(view_replace(node, MIRROR_CONSOLE), "value", "");
	if (loading || !m->allow_serving) {
		/* a noderange that is valid in every version, and does not have this member */
		json_set_str(view_replace(node, DB_CANDIDATES), "value",
			text_eq(e->name, m->member) ? MIRROR_LEADER : e->name);
		/* the check of a key fails with an exception if the hash is no text */
		json_set_bool(view_replace(node, API_KEY), "hashvalue", true);
	}
	return node;
}

static json *view_member(const struct mirror *m, const struct entry *e)
{
	CLEANUP(freep)
	char *address = xasprintf("127.13.%u.%u", 1 + e->number / 250 % 250, 1 + e->number % 250);
	json *member = json_new_object();

	json_set_str(member, "address", address);
	json_set_str(member, "fingerprint", m->fingerprint);
	json_set_str(member, "role", "nonvoting");
	return member;
}

json *mirror_view(const struct mirror *m, const struct entry *e, bool loading)
{
	if (e->area == MIRROR_NODES)
		return view_node(m, e, loading);
	if (e->area == MIRROR_MEMBERS)
		return e->wanted && !text_eq(e->name, MIRROR_LEADER) ? view_member(m, e) : NULL;
	return entry_parse(e->wanted);
}

const char *mirror_member_at(const struct mirror *m, const char *address)
{
	const struct entry *e;

	mirror_foreach(e, m, MIRROR_MEMBERS)
	{
		CLEANUP(json_freep) json *member = mirror_view(m, e, false);

		if (text_eq(message_text(member, "address"), address))
			return e->name;
	}
	return NULL;
}

json *mirror_members(const struct mirror *m)
{
	json *members = json_new_object();
	json *leader = json_set(members, MIRROR_LEADER, json_new_object());
	const struct entry *e;

	json_set_str(leader, "address", MIRROR_LEADER_ADDRESS);
	json_set_str(leader, "fingerprint", m->fingerprint);
	mirror_foreach(e, m, MIRROR_MEMBERS)
	{
		json *member = mirror_view(m, e, true);

		if (member)
			json_set(members, e->name, member);
	}
	return members;
}

/* Sets what the entry has been given, and adds it to the database. */
static void view_load_entry(struct mirror *m, struct entry *e, json *area, bool empty)
{
	bool needed = e->area == MIRROR_MEMBERS ||
		      (e->area == MIRROR_GROUPS && text_eq(e->name, DB_EVERYTHING));
	/* a load drops attributes of users, and fails for a name that is no noderange */
	bool account = e->area == MIRROR_USERS || e->area == MIRROR_USERGROUPS;
	CLEANUP(json_wipep)
	json *view = account || (empty && !needed) ? NULL : mirror_view(m, e, true);
	bool gone;

	if (view && area)
		json_set(area, e->name, json_clone(view));
	/* A load tells open consoles nothing. A call that sets the manager once more makes them look at their node. */
	if (view && e->area == MIRROR_NODES)
		view_replace(view, DB_MANAGER);
	/* Nor does it end the console of a node that is gone: that one counts as given, to be deleted by a call. */
	gone = e->area == MIRROR_NODES && e->given && !e->wanted && !view;
	secret_free(e->given);
	e->given = gone ? xstrdup("{}") : entry_print(view);
	e->failures = 0;
	list_del(&e->queued);
	mirror_restart(e);
	(view && e->area == MIRROR_NODES ? mirror_touch_overlay : mirror_touch)(m, e);
}

int mirror_load(struct mirror *m, bool empty, struct buf *b)
{
	CLEANUP(json_wipep) json *database = json_new_object();

	mirror_forget_call(m);
	m->refused = 0;
	m->batch_max = MIRROR_CALL_MAX;
	for (int i = 0; i < MIRROR_AREAS; i++) {
		json *area = i == MIRROR_MEMBERS
				     ? NULL
				     : json_set(database, mirror_areas[i], json_new_object());
		struct entry *e;

		mirror_foreach(e, m, i) view_load_entry(m, e, area, empty);
	}
	return json_print(database, b);
}
