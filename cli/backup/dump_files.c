#include "config.h"
#include "cli/backup/dump_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"

#define SMALL_MAX	((size_t)16 << 20)
#define ATTRIBUTE_DEPTH 3 /* in main.json */

/* ---- printing ---- */

static int dump_files_indent(struct buf *b, unsigned depth)
{
	return buf_printf(b, "\n%*s", (int)(4 * depth), "");
}

/* Prints the members of an object sorted by name, and the elements of a list in their order. JSON that was parsed is
 * never deeper than JSON_DEPTH_MAX. compact: prints each attribute on one line. */
static int dump_files_print(struct buf *b, const json *value, unsigned depth, bool compact)
{
	CLEANUP(freep) const json **children = NULL;
	bool object = json_is_object(value);
	size_t n;
	int rc;

	if (depth > JSON_DEPTH_MAX)
		return -EMSGSIZE;
	if ((compact && depth == ATTRIBUTE_DEPTH) || (!object && !json_is_array(value)))
		return json_print(value, b);
	children = answer_sorted(value, &n);
	rc = buf_str(b, object ? "{" : "[");
	for (size_t i = 0; i < n && rc == 0; i++) {
		json *name = object ? json_new_str(json_name(children[i])) : NULL;

		rc = i ? buf_str(b, ",") : 0;
		if (rc == 0)
			rc = dump_files_indent(b, depth + 1);
		if (rc == 0 && object)
			rc = json_print(name, b);
		if (rc == 0 && object)
			rc = buf_str(b, ": ");
		if (rc == 0)
			rc = dump_files_print(b, children[i], depth + 1, compact);
		json_free(name);
	}
	if (rc == 0 && n > 0)
		rc = dump_files_indent(b, depth);
	return rc == 0 ? buf_str(b, object ? "}" : "]") : rc;
}

/* ---- the entries ---- */

struct entry {
	char *name;
	size_t order;
	json *group;   /* of a group */
	json *nodes;   /* in group; NULL: the agent knows them by a noderange */
	char *text;    /* of a node, printed */
	char **groups; /* of a node */
	size_t n_groups;
};

struct entries {
	struct entry *at;
	size_t n;
	bool sorted;
};

struct dump_files {
	bool partial;
	struct entries nodes, groups;
	json *users, *usergroups;
	json *globals;	 /* NULL: none */
	bool config;	 /* only DUMP_CONFIG is written */
	bool incomplete; /* a node could not be printed */
};

static void entry_done(struct entry *e)
{
	free(e->name);
	json_free(e->group);
	free(e->text);
	for (size_t i = 0; i < e->n_groups; i++)
		free(e->groups[i]);
	free(e->groups);
}

static void entries_done(struct entries *entries)
{
	for (size_t i = 0; i < entries->n; i++)
		entry_done(&entries->at[i]);
	free(entries->at);
}

struct dump_files *dump_files_new(bool config)
{
	struct dump_files *f = xcalloc(1, sizeof(*f));

	f->config = config;
	f->users = json_new_object();
	f->usergroups = json_new_object();
	return f;
}

void dump_files_free(struct dump_files *f)
{
	if (!f)
		return;
	entries_done(&f->nodes);
	entries_done(&f->groups);
	json_wipe(f->users);
	json_free(f->usergroups);
	json_free(f->globals);
	free(f);
}

static struct entry *dump_files_add(struct entries *entries, const char *name)
{
	struct entry *e;

	entries->at = xgrow(entries->at, entries->n, sizeof(*entries->at));
	e = &entries->at[entries->n];
	*e = (struct entry){.name = xstrdup(name), .order = entries->n++};
	entries->sorted = false;
	return e;
}

void dump_files_group(struct dump_files *f, const char *name, const json *entry)
{
	struct entry *e = dump_files_add(&f->groups, name);

	e->group = json_is_object(entry) ? json_clone(entry) : NULL;
}

void dump_files_node(struct dump_files *f, const char *name, const json *entry)
{
	struct entry *e = dump_files_add(&f->nodes, name);
	const json *list = json_get(entry, "groups"), *it;
	struct buf text = BUF_INIT(DUMP_MAIN_MAX);

	if (!json_is_object(entry))
		return;
	e->groups = xcalloc(json_count(list) + 1, sizeof(char *));
	json_foreach (it, list) {
		if (json_text(it))
			e->groups[e->n_groups++] = xstrdup(json_text(it));
	}
	if (dump_files_print(&text, entry, 2, f->config) == 0)
		e->text = buf_take(&text);
	else
		f->incomplete = true;
	buf_done(&text);
}

void dump_files_account(struct dump_files *f, bool user, const char *name, const json *entry)
{
	if (json_is_object(entry))
		json_set(user ? f->users : f->usergroups, name, json_clone(entry));
}

void dump_files_set_partial(struct dump_files *f)
{
	f->partial = true;
}

json *dump_files_globals(struct dump_files *f)
{
	if (!f->globals)
		f->globals = json_new_object();
	return f->globals;
}

static int by_name_and_order(const void *a, const void *b)
{
	const struct entry *entry_a = a, *entry_b = b;
	int order = strcmp(entry_a->name, entry_b->name);

	if (order != 0)
		return order;
	return entry_a->order < entry_b->order ? -1 : entry_a->order > entry_b->order;
}

/* Sorts the entries, and keeps only the last one of each name, unless it deletes the object. */
static void dump_files_merge(struct entries *entries)
{
	size_t kept = 0;

	if (entries->sorted)
		return;
	if (entries->n > 1)
		qsort(entries->at, entries->n, sizeof(*entries->at), by_name_and_order);
	for (size_t i = 0; i < entries->n; i++) {
		struct entry *e = &entries->at[i];
		bool last = i + 1 == entries->n || !text_eq(e->name, entries->at[i + 1].name);

		if (last && (e->group || e->text))
			entries->at[kept++] = *e;
		else
			entry_done(e);
	}
	entries->n = kept;
	entries->sorted = true;
}

void dump_files_count(struct dump_files *f, size_t *ret_nodes, size_t *ret_groups)
{
	dump_files_merge(&f->nodes);
	dump_files_merge(&f->groups);
	*ret_nodes = f->nodes.n;
	*ret_groups = f->groups.n;
}

/* ---- the nodes of each group ---- */

static int dump_files_compare_name(const void *name, const void *entry)
{
	return strcmp(name, ((const struct entry *)entry)->name);
}

/* Adds "nodes" to the groups: the agent sends only the groups of each node. The nodes are sorted, and so are the
 * lists. */
static void dump_files_add_members(struct dump_files *f)
{
	for (size_t i = 0; i < f->groups.n; i++) {
		struct entry *group = &f->groups.at[i];

		if (!json_get(group->group, "noderange") && !json_get(group->group, "nodes"))
			group->nodes = json_set(group->group, "nodes", json_new_array());
	}
	for (size_t i = 0; f->groups.n > 0 && i < f->nodes.n; i++) {
		const struct entry *node = &f->nodes.at[i];

		for (size_t j = 0; j < node->n_groups; j++) {
			struct entry *group = bsearch(node->groups[j], f->groups.at, f->groups.n,
				sizeof(*group), dump_files_compare_name);

			if (group && group->nodes)
				json_add_str(group->nodes, node->name);
		}
	}
}

/* ---- the files ---- */

static int print_objects(
	struct buf *b, const char *title, const struct entries *entries, bool compact)
{
	int rc = buf_printf(b, "\n    \"%s\": {", title);

	for (size_t i = 0; i < entries->n && rc == 0; i++) {
		const struct entry *e = &entries->at[i];

		/* names have no characters that JSON must escape */
		rc = buf_printf(b, "%s\n        \"%s\": ", i ? "," : "", e->name);
		if (rc == 0)
			rc = e->text ? buf_str(b, e->text)
				     : dump_files_print(b, e->group, 2, compact);
	}
	if (rc == 0 && entries->n > 0)
		rc = dump_files_indent(b, 1);
	return rc == 0 ? buf_str(b, "},") : rc;
}

static int print_main(struct buf *b, const struct dump_files *f)
{
	int rc = buf_str(b, "{");

	if (rc == 0)
		rc = print_objects(b, "nodegroups", &f->groups, f->config);
	if (rc == 0)
		rc = print_objects(b, "nodes", &f->nodes, f->config);
	if (rc == 0)
		rc = buf_str(b, "\n    \"usergroups\": ");
	if (rc == 0)
		rc = dump_files_print(b, f->usergroups, 1, f->config);
	if (rc == 0)
		rc = buf_str(b, ",\n    \"users\": ");
	if (rc == 0)
		rc = dump_files_print(b, f->users, 1, f->config);
	return rc == 0 ? buf_str(b, "\n}\n") : rc;
}

/* value NULL: removes the file of an earlier backup. */
static int write_small(const char *folder, const char *name, const json *value, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(SMALL_MAX);
	int rc;

	if (!value)
		return file_remove(path, err);
	rc = dump_files_print(&b, value, 0, false);
	if (rc == 0)
		rc = buf_str(&b, "\n");
	if (rc < 0)
		return err_errno(err, rc, "cannot write %s", path);
	return file_replace(path, b.data, b.len, 0600, err);
}

/* main.json is the largest file and the most likely to fail, so it is written first; it is renamed last. */
static int dump_files_write_all(const struct dump_files *f, const struct buf *main_text,
	const char *folder, const json *members, const json *keys, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, f->partial ? DUMP_PARTIAL : DUMP_MAIN);
	CLEANUP(freep) char *aside = xasprintf("%s.part", path);
	int rc = file_replace(aside, main_text->data, main_text->len, 0600, err);

	if (rc < 0)
		return rc;
	rc = write_small(folder, DUMP_KEYS, keys, err);
	if (rc == 0)
		rc = write_small(folder, DUMP_GLOBALS, f->globals, err);
	if (rc == 0)
		rc = write_small(folder, DUMP_COLLECTIVE, members, err);
	if (rc == 0 && rename(aside, path) < 0)
		rc = err_errno(err, -errno, "cannot write %s", path);
	if (rc < 0) {
		unlink(aside);
		return rc;
	}
	return file_sync_folder(folder, err);
}

int dump_files_write(struct dump_files *f, const char *folder, const json *members,
	const json *keys, struct err *err)
{
	CLEANUP(buf_done) struct buf main_text = BUF_INIT(DUMP_MAIN_MAX);
	CLEANUP(freep) char *path = file_join(folder, f->config ? DUMP_CONFIG : DUMP_MAIN);
	int rc;

	dump_files_merge(&f->nodes);
	dump_files_merge(&f->groups);
	if (!f->config)
		dump_files_add_members(f);
	rc = f->incomplete ? -EMSGSIZE : print_main(&main_text, f);
	if (rc < 0)
		return err_errno(err, rc, "cannot write %s", path);
	rc = file_make_folder(folder, 0700, err);
	if (rc < 0)
		return rc;
	if (f->config)
		return file_replace(path, main_text.data, main_text.len, 0600, err);
	return dump_files_write_all(f, &main_text, folder, members, keys, err);
}
