#include "config.h"
#include "cli/backup/restore_repair.h"

#include <stdarg.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/backup/restore_groups.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "wire/plain.h"

#define REDACTED "*REDACTED*"
#define STEM_MAX 220 /* bytes of a new name, without its prefix and number */

struct repair {
	const json *groups; /* of the dump */
	json *notes;
	json *node_names, *group_names; /* the new names by the old ones */
	const json *object;		/* the node or group that is being repaired */
	bool node;
};

/* attribute NULL: the note is about the whole object. */
static PRINTF_LIKE(3, 4) void repair_note(
	const struct repair *r, const char *attribute, const char *fmt, ...)
{
	const char *name = json_name(r->object);
	char shown[TEXT_PRINTABLE_MAX], shown_attribute[TEXT_PRINTABLE_MAX] = "";
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *note = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	if (attribute)
		text_printable(attribute, strlen(attribute), shown_attribute);
	note = xasprintf("%s %s: %s%s%s", r->node ? "node" : "group",
		text_printable(name, strlen(name), shown), shown_attribute, attribute ? " " : "",
		text);
	json_add_str(r->notes, note);
}

/* ---- names ---- */

/* Replaces each character that no name can have by '_', and each dot that is not between two others. */
static void repair_stem(const char *name, char stem[STEM_MAX + 1])
{
	size_t len = 0;

	for (const char *s = name; *s && len < STEM_MAX; s++) {
		bool dot = *s == '.' && len > 0 && len < STEM_MAX - 1 && s[1] && s[-1] != '.';

		/* one '_' stands for all bytes of a character */
		if (((unsigned char)*s & 0xc0) != 0x80)
			stem[len++] = text_is_alnum(*s) || *s == '-' || dot ? *s : '_';
	}
	if (len == 0)
		stem[len++] = '_';
	stem[len] = '\0';
}

/* Returns a name that neither object has as a member. The caller frees it. */
static char *repair_unused(const char *prefix, const char *stem, const json *a, const json *b)
{
	char *name = xasprintf("%s%s", prefix, stem);

	for (unsigned n = 2; json_get(a, name) || json_get(b, name); n++) {
		free(name);
		name = xasprintf("%s%s-%u", prefix, stem, n);
	}
	return name;
}

/* Returns the new names of the nodes or groups that need one, by the old ones. */
static json *repair_object_names(struct repair *r, const json *objects, bool node)
{
	CLEANUP(json_freep) json *taken = json_new_object();
	json *names = json_new_object();

	r->node = node;
	json_foreach (r->object, json_is_object(objects) ? objects : NULL) {
		CLEANUP(freep) char *name = NULL;
		char stem[STEM_MAX + 1];

		if (name_object_valid(json_name(r->object)))
			continue;
		repair_stem(json_name(r->object), stem);
		name = repair_unused(text_is_alnum(*stem) ? "" : "x", stem, objects, taken);
		json_set_null(taken, name);
		json_set_str(names, json_name(r->object), name);
		repair_note(r, NULL,
			"invalid name, renamed to %s: check the noderanges and expressions that "
			"use it",
			name);
	}
	return names;
}

static const char *repair_renamed(const json *names, const char *name)
{
	const char *renamed = json_text(json_get(names, name));

	return renamed ? renamed : name;
}

static json *repair_list(const json *list, const json *names)
{
	json *repaired = json_new_array();
	const json *it;

	json_foreach (it, list) {
		if (json_text(it))
			json_add_str(repaired, repair_renamed(names, json_text(it)));
	}
	return repaired;
}

/* True: the group can be defined by this noderange. */
static bool repair_noderange_fits(const struct repair *r, const json *item)
{
	const char *text = json_text(json_get(item, "value"));
	size_t others = json_count(r->object) - 1;

	return !r->node && text &&
	       (!*text ||
		       (*text != '#' && !others && !text_eq(json_name(r->object), DB_EVERYTHING)));
}

/* True: the object can have the item under this name. */
static bool repair_fits(const struct repair *r, const char *name, const json *item)
{
	const struct attribute *row = attribute_find(name);

	if (!row || !(r->node ? row->on_node : row->on_group) || row->kind == ATTRIBUTE_LIST)
		return false;
	if (row->kind == ATTRIBUTE_NODERANGE)
		return repair_noderange_fits(r, item);
	return !json_get(item, "cryptvalue") || row->kind == ATTRIBUTE_SECRET;
}

/* True if a repaired name needs no prefix. That of a secret must not get one: nodes can read custom.nodesecret.*. */
static bool repair_is_recognized(const char *stem)
{
	return attribute_is_built_in(stem) || text_starts(stem, "secret.") ||
	       text_starts(stem, "crypted.");
}

/* Returns the name under which the item is stored in entry. The caller frees it. */
static char *repair_attribute_name(const struct repair *r, const json *item, const json *entry)
{
	const char *old = json_name(item), *prefix = "custom.";
	char stem[STEM_MAX + 1], *name;

	if (repair_fits(r, attribute_unalias(old), item))
		return xstrdup(attribute_unalias(old));
	repair_stem(old, stem);
	if (text_starts(old, "secret.") || text_starts(old, "crypted.") ||
		json_get(item, "cryptvalue") || text_eq(json_text(item), REDACTED))
		prefix = "custom.nodesecret.";
	if (text_starts(stem, prefix) ||
		(repair_is_recognized(stem) && repair_fits(r, stem, item) &&
			!json_get(r->object, stem) && !json_get(entry, stem)))
		prefix = "";
	name = repair_unused(prefix, stem, r->object, entry);
	repair_note(r, old, "is not a valid %s attribute, and is stored as %s",
		r->node ? "node" : "group", name);
	return name;
}

/* ---- values ---- */

/* The item that the node inherits, or would inherit without its own; NULL: none. */
static const json *repair_inherited(const struct repair *r, const char *name)
{
	const json *it, *item = NULL;

	json_foreach (it, json_get(r->object, "groups")) {
		if (!item && json_text(it))
			item = json_get(json_get(r->groups, json_text(it)), name);
	}
	return item;
}

/* Removes the characters that no value can have. Returns the size in etcd, where literal braces are doubled. */
static size_t repair_characters(const struct repair *r, const char *name, struct buf *b)
{
	size_t kept = 0, braces = 0, len;

	for (size_t i = 0; i < b->len; i += len) {
		len = MAX(text_char_len(b->data + i, b->len - i), (size_t)1);
		if (attribute_check_text(b->data + i, len, NULL) < 0)
			continue;
		braces += b->data[i] == '{' || b->data[i] == '}';
		memmove(b->data + kept, b->data + i, len);
		kept += len;
	}
	if (kept < b->len)
		repair_note(r, name, "is stored without its control characters");
	buf_cut(b, kept);
	return kept + braces;
}

/* Returns an item that has the value as text in this member; NULL: it is left out. */
static json *repair_text(
	const struct repair *r, const char *name, const char *member, const json *value)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	json *item;

	if (plain_print(value, &text) < 0 ||
		(repair_characters(r, name, &text) > ATTRIBUTE_VALUE_MAX &&
			text_eq(member, "value"))) {
		repair_note(r, name, "is left out: it is longer than %zu KiB",
			ATTRIBUTE_VALUE_MAX >> 10);
		return NULL;
	}
	if (json_is_array(value) || json_is_object(value))
		repair_note(r, name, "is %s, and is stored as a string", json_type_name(value));
	item = json_new_object();
	json_set_str(item, member,
		attribute_refers_to_node(name) ? repair_renamed(r->node_names, buf_cstr(&text))
					       : buf_cstr(&text));
	return item;
}

static json *repair_hash(const struct repair *r, const char *name, const json *item)
{
	const char *hash = json_text(json_get(item, "hashvalue"));
	const char *grub = json_text(json_get(item, "grubhashvalue"));
	json *repaired = json_new_object();

	if (hash && *hash && !attribute_is_hash(hash)) {
		repair_note(
			r, name, "is stored empty: its hash has no scheme prefix; set it again");
		hash = NULL;
	}
	json_set_str(repaired, "hashvalue", hash ? hash : "");
	if (grub && attribute_is_hash(grub))
		json_set_str(repaired, "grubhashvalue", grub);
	return repaired;
}

/* Returns what is stored of the item under this name; NULL: nothing. */
static json *repair_item(const struct repair *r, const char *name, const json *item)
{
	const struct attribute *row = attribute_find(name);
	const json *value = json_get(item, "value"), *expression = json_at(item, "expression");
	const char *crypt = json_text(json_get(item, "cryptvalue"));

	if (text_eq(json_text(item), REDACTED) ||
		(crypt && strlen(crypt) < 2 * ATTRIBUTE_VALUE_MAX))
		return json_clone(item);
	if (row->kind == ATTRIBUTE_HASH && json_is_object(item) && !value)
		return repair_hash(r, name, item);
	if (expression && row->expression)
		return repair_text(r, name, "expression", expression);
	if (expression)
		repair_note(r, name, "can't be an expression here, and is stored as %s",
			value ? "its result" : "literal text");
	if (!value)
		value = expression ? expression : json_get(item, "hashvalue");
	if (!value && !(json_is_object(item) && !json_first(item)))
		value = item;
	/* an empty value is needed only to override that of a group */
	if (json_is_null(value) && r->node && !repair_inherited(r, json_name(item)))
		return NULL;
	return repair_text(r, name, "value", value);
}

/* ---- nodes and groups ---- */

static void repair_attribute(const struct repair *r, const json *item, json *entry)
{
	CLEANUP(freep) char *name = repair_attribute_name(r, item, entry);
	json *repaired = repair_item(r, name, item);

	if (repaired)
		json_set(entry, name, repaired);
}

/* Confluent lets a node stay outside the group of all nodes, after that was deleted or renamed. */
static void repair_check_everything(const struct repair *r)
{
	const json *everything = json_get(r->groups, DB_EVERYTHING), *it;

	json_foreach (it, json_get(r->object, "groups")) {
		if (text_eq(json_text(it), DB_EVERYTHING))
			return;
	}
	if (json_first(everything))
		repair_note(r, NULL, "was not in the group %s, but now inherits from it",
			DB_EVERYTHING);
}

static json *repair_object(const struct repair *r)
{
	const char *list = r->node ? "groups" : "nodes";
	json *entry = json_new_object();
	const json *it;

	json_foreach (it, r->object) {
		const char *name = json_name(it);

		if (text_eq(name, list))
			json_set(entry, list,
				repair_list(it, r->node ? r->group_names : r->node_names));
		else if (!text_eq(name, "_expressionkeys"))
			repair_attribute(r, it, entry);
	}
	if (r->node)
		repair_check_everything(r);
	return entry;
}

static json *repair_objects(struct repair *r, const json *objects, bool node)
{
	const json *names = node ? r->node_names : r->group_names;
	json *repaired = json_new_object();

	r->node = node;
	json_foreach (r->object, objects) {
		json_set(repaired, repair_renamed(names, json_name(r->object)),
			json_is_object(r->object) ? repair_object(r) : json_clone(r->object));
	}
	return repaired;
}

json *restore_repair(json *dump, json *notes)
{
	struct repair r = {.groups = json_get(dump, "nodegroups"), .notes = notes};
	json *repaired = json_new_object();
	const json *part;

	restore_groups_reconcile(dump, notes);
	r.group_names = repair_object_names(&r, r.groups, false);
	r.node_names = repair_object_names(&r, json_get(dump, "nodes"), true);
	json_foreach (part, dump) {
		bool nodes = text_eq(json_name(part), "nodes");

		if (json_is_object(part) && (nodes || part == r.groups))
			json_set(repaired, json_name(part), repair_objects(&r, part, nodes));
		else
			json_set(repaired, json_name(part), json_clone(part));
	}
	json_free(r.group_names);
	json_free(r.node_names);
	return repaired;
}
