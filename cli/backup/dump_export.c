#include "config.h"
#include "cli/backup/dump_export.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/output.h"
#include "expression/attribute.h"
#include "expression/expression.h"
#include "noderange/noderange.h"

#define TABLE_MAX ((size_t)1 << 20)

struct dump_export {
	struct buf table; /* Python; empty: confluent is not installed */
	json *notes;	  /* by their text, the list of the names that each is about */
	int64_t last_index;
};

static bool is_one_of(const char *text, const char *const *list)
{
	while (*list && !text_eq(text, *list))
		list++;
	return *list != NULL;
}
#define ONE_OF(text, ...) is_one_of(text, (const char *const[]){__VA_ARGS__, NULL})

/* A row of the table begins with the quoted name. Those of former attributes are comments. */
static bool export_has_row(const struct dump_export *e, const char *name)
{
	CLEANUP(freep) char *single = xasprintf("\n    '%s':", name);
	CLEANUP(freep) char *twice = xasprintf("\n    \"%s\":", name);

	return strstr(buf_cstr(&e->table), single) || strstr(buf_cstr(&e->table), twice);
}

struct dump_export *dump_export_new(const char *path)
{
	struct dump_export *e = xcalloc(1, sizeof(*e));

	*e = (struct dump_export){.table = BUF_INIT(TABLE_MAX), .notes = json_new_object()};
	if (file_read(path, &e->table, NULL) < 0 || !export_has_row(e, "collective.manager"))
		buf_cut(&e->table, 0);
	return e;
}

void dump_export_free(struct dump_export *e)
{
	if (!e)
		return;
	buf_done(&e->table);
	json_free(e->notes);
	free(e);
}

/* Takes the text. */
static void export_note(struct dump_export *e, const char *name, char *text)
{
	json *names = (json *)(uintptr_t)json_get(e->notes, text);

	json_add_str(names ? names : json_set(e->notes, text, json_new_array()), name);
	free(text);
}

/* ---- nodes and groups ---- */

static bool export_knows(const struct dump_export *e, const char *name)
{
	const struct attribute *attribute = attribute_find(name);

	if (text_starts(name, "custom.") || text_eq(name, "noderange"))
		return true;
	if (!attribute)
		return false;
	if (e->table.len)
		return export_has_row(e, attribute->name);
	return !ONE_OF(attribute->name, "deployment.state_last_updated", "deployment.storage",
		"net.extra_settings", "pubkeys.tls_lifetime");
}

/* Why confluentdbutil refuses the value; NULL: it takes it. */
static const char *export_refusal(const struct dump_export *e, const json *item)
{
	const char *expression = json_text(json_get(item, "expression"));

	if (!export_knows(e, json_name(item)))
		return e->table.len ? "this server's confluent has no such attribute"
				    : "confluent 3.15 has no such attribute";
	if (expression &&
		expression_classify(expression, strlen(expression), NULL) == EXPRESSION_INVALID)
		return "its expression is invalid";
	return NULL;
}

/* confluentdbutil takes a list with one of these words for a value of that form. */
static json *export_groups(struct dump_export *e, const char *name, const json *groups)
{
	json *list = json_new_array();
	const json *it;

	json_foreach(it, groups)
	{
		if (!ONE_OF(json_text(it), "expression", "cryptvalue"))
			json_add(list, json_clone(it));
		else
			export_note(e, name,
				xasprintf("left out of the group %s, whose name confluent can't "
					  "restore: node",
					json_text(it)));
	}
	return list;
}

static json *export_object(
	struct dump_export *e, const char *kind, const char *name, const json *entry)
{
	json *exported = json_new_object();
	const json *it;
	int64_t index;

	if (json_i64(json_get(entry, "id.index"), "value", &index, NULL) == 0)
		e->last_index = MAX(e->last_index, index);
	/* the nodes have their groups, and a list here could have one of those words */
	if (text_eq(kind, "group") && !json_get(entry, "noderange"))
		json_set(exported, "nodes", json_new_array());
	json_foreach(it, entry)
	{
		const char *why = json_is_array(it) ? NULL : export_refusal(e, it);

		if (why)
			export_note(e, name,
				xasprintf("%s is left out, because %s: %s", json_name(it), why,
					kind));
		else
			json_set(exported, json_name(it),
				json_is_array(it) ? export_groups(e, name, it) : json_clone(it));
	}
	return exported;
}

/* ---- users and user groups ---- */

/* confluentdbutil parses even these names as noderanges. */
static bool export_name_restores(const char *name)
{
	while (*name && (text_is_alnum(*name) || strchr("~^$/=-_:.*+!@, ", *name)))
		name++;
	return !*name;
}

/* confluentdbutil refuses a role of the site's own, and makes an Administrator of an account with an empty one. */
static const char *export_role(
	struct dump_export *e, const char *kind, const char *name, const char *role)
{
	if (ONE_OF(role, "Administrator", "Operator", "Monitor", "Stub"))
		return role;
	export_note(e, name,
		role && *role ? xasprintf("the role %s becomes Stub; when confluent runs, use "
					  "'confetty set /%ss/NAME role=%s': %s",
					role, kind, role, kind)
			      : xasprintf("an empty role becomes Stub: %s", kind));
	return "Stub";
}

static json *export_account(
	struct dump_export *e, const char *kind, const char *name, const json *entry)
{
	const char *role = json_text(json_get(entry, "role"));
	json *exported;
	const json *it;

	if (!export_name_restores(name)) {
		export_note(e, name,
			xasprintf(
				"left out because of its name; when confluent runs, use 'confetty "
				"create /%ss/ name=NAME role=%s': %s",
				kind, role ? role : "ROLE", kind));
		return NULL;
	}
	exported = json_new_object();
	json_foreach(it, entry)
	{
		if (text_eq(json_name(it), "role"))
			json_set_str(exported, "role", export_role(e, kind, name, role));
		else if (text_eq(kind, "user") && ONE_OF(json_name(it), "id", "displayname",
							  "cryptpass", "authid", "authenticators"))
			json_set(exported, json_name(it), json_clone(it));
		else
			export_note(e, name,
				xasprintf("%s is left out, because confluentdbutil does not "
					  "restore it: %s",
					json_name(it), kind));
	}
	return exported;
}

json *dump_export_entry(
	struct dump_export *e, const char *kind, const char *name, const json *entry)
{
	return text_starts(kind, "user") ? export_account(e, kind, name, entry)
					 : export_object(e, kind, name, entry);
}

int64_t dump_export_next_index(const struct dump_export *e)
{
	return e->last_index + 1;
}

void dump_export_print_notes(const struct dump_export *e, FILE *out)
{
	const json *note, *it;

	json_foreach(note, e->notes)
	{
		CLEANUP(freep) const char **names = xcalloc(json_count(note), sizeof(*names));
		CLEANUP(freep) char *range = NULL;
		size_t n = 0;

		json_foreach(it, note) names[n++] = json_text(it);
		range = noderange_fold(names, n);
		output_line(out, "%s %s", json_name(note), range);
	}
}
