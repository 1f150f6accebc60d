#include "config.h"
#include "cli/backup/dump_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/restore_files.h"
#include "cli/frame/commands.h"

#define SMALL_MAX	((size_t)16 << 20)
#define ATTRIBUTE_DEPTH 3	    /* in main.json */
#define SEALED		"sealed:1:" /* and the id of the key, as in trust/seal.h */
#define KEY_IDS		"key_ids"
#define PART		".part" /* after the name of a file that is not in its place yet */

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
	json *globals; /* NULL: none */
	json *key_ids; /* of the collective keys that the secrets are sealed with */
	bool redacted;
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
	f->key_ids = json_new_array();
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
	json_free(f->key_ids);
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

static bool list_has(const json *list, const char *text)
{
	const json *it;

	json_foreach (it, list) {
		if (text_eq(json_text(it), text))
			return true;
	}
	return false;
}

static void dump_files_note_secrets(struct dump_files *f, const json *entry)
{
	const json *attribute;

	json_foreach (attribute, entry) {
		const char *secret = json_text(json_get(attribute, "cryptvalue"));
		const char *rest = secret ? text_after(secret, SEALED) : NULL;
		CLEANUP(freep) char *id = rest ? xstrndup(rest, strcspn(rest, ":")) : NULL;

		if (id && !list_has(f->key_ids, id))
			json_add_str(f->key_ids, id);
	}
}

void dump_files_group(struct dump_files *f, const char *name, const json *entry)
{
	struct entry *e = dump_files_add(&f->groups, name);

	dump_files_note_secrets(f, entry);
	e->group = json_is_object(entry) ? json_clone(entry) : NULL;
}

void dump_files_node(struct dump_files *f, const char *name, const json *entry)
{
	struct entry *e = dump_files_add(&f->nodes, name);
	const json *list = json_get(entry, "groups"), *it;
	struct buf text = BUF_INIT(DUMP_MAIN_MAX);

	if (!json_is_object(entry))
		return;
	dump_files_note_secrets(f, entry);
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
	dump_files_note_secrets(f, entry);
	if (json_is_object(entry))
		json_set(user ? f->users : f->usergroups, name, json_clone(entry));
}

void dump_files_set_redacted(struct dump_files *f)
{
	f->redacted = true;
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

const char *const dump_files_names[DUMP_FILES] = {
	DUMP_MAIN, DUMP_CONFIG, DUMP_PARTIAL, DUMP_KEYS, DUMP_GLOBALS, DUMP_COLLECTIVE};

char *dump_files_yaml_path(const char *path)
{
	return xasprintf("%.*syaml", (int)(strlen(path) - strlen("json")), path);
}

static char *part_path(const char *folder, const char *name)
{
	return xasprintf("%s/%s" PART, folder, name);
}

/* False: the parts in the folder are those of a dump whose database has not replaced the earlier one. */
static bool parts_are_committed(const char *folder)
{
	for (size_t i = 0; i < DUMP_DATABASES; i++) {
		CLEANUP(freep) char *part = part_path(folder, dump_files_names[i]);

		if (!file_is_missing(part))
			return false;
	}
	return true;
}

char *dump_files_path(const char *folder, const char *name)
{
	CLEANUP(freep) char *part = part_path(folder, name);
	struct stat st;

	if (stat(part, &st) < 0 || !parts_are_committed(folder))
		return file_join(folder, name);
	return st.st_size ? TAKE(part) : NULL;
}

/* Puts the parts of a committed dump in their places, or removes those of another. The database's part goes last, because
 * without it the others would count as committed. */
static int parts_settle(const char *folder, struct err *err)
{
	int rc = 0;

	for (size_t i = DUMP_FILES; i-- > 0 && rc == 0;) {
		CLEANUP(freep) char *path = file_join(folder, dump_files_names[i]);
		CLEANUP(freep) char *part = part_path(folder, dump_files_names[i]);
		CLEANUP(freep) char *valid = dump_files_path(folder, dump_files_names[i]);

		if (!valid)
			rc = file_remove(path, err);
		else if (text_eq(valid, part))
			rc = file_rename(part, path, err);
		if (rc == 0)
			rc = file_remove(part, err);
	}
	return rc;
}

static const char *dump_files_name(const struct dump_files *f)
{
	if (f->config)
		return DUMP_CONFIG;
	return f->partial ? DUMP_PARTIAL : DUMP_MAIN;
}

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

/* Writes the part of that file. value NULL: it is empty, and so removes the file of an earlier backup. */
static int write_small(const char *folder, const char *name, const json *value, struct err *err)
{
	CLEANUP(freep) char *path = part_path(folder, name);
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(SMALL_MAX);
	int rc;

	if (!value)
		return file_replace(path, "", 0, 0600, err);
	rc = dump_files_print(&b, value, 0, false);
	if (rc == 0)
		rc = buf_str(&b, "\n");
	if (rc < 0)
		return err_errno(err, rc, "cannot write %s", path);
	return file_replace(path, b.data, b.len, 0600, err);
}

/* The ids are in clear, so that a later dump can tell without the password whether these keys open it. */
static int write_keys(
	const struct dump_files *f, const char *folder, const json *keys, struct err *err)
{
	CLEANUP(json_wipep) json *file = json_clone(keys);

	if (json_at(keys, "collective")) {
		json *ids = json_clone(f->key_ids);
		const json *id;

		json_foreach (id, json_at(keys, KEY_IDS)) {
			if (json_text(id) && !list_has(ids, json_text(id)))
				json_add(ids, json_clone(id));
		}
		json_remove(file, KEY_IDS);
		json_set(file, KEY_IDS, ids);
	}
	return write_small(folder, DUMP_KEYS, file, err);
}

/* A dump without keys leaves those of the earlier one in place. If they did not open it, the folder would look complete, and
 * its secrets would be lost with the collective. */
static int check_kept_keys(const struct dump_files *f, const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, DUMP_KEYS);
	CLEANUP(restore_files_done) struct restore_files kept = {0};
	const json *id;

	if (file_is_missing(path))
		return 0;
	if (f->redacted)
		return err_set(err, -EEXIST,
			"%s has the keys of a backup, which a dump without secrets must not "
			"replace: choose another folder; nothing was written",
			path);
	if (restore_files_read_keys(&kept, path, err) < 0)
		return err_wrap(err, -EINVAL,
			"nothing was written, because the keys of the earlier dump can't be read");
	json_foreach (id, f->key_ids) {
		if (!list_has(json_at(kept.keys, KEY_IDS), json_text(id)))
			return err_set(err, -ENOKEY,
				"%s is not known to open secrets under the collective key %s: "
				"dump once with --password-file or --unprotected, or move that "
				"file away; nothing was written",
				path, json_text(id));
	}
	return 0;
}

/* A restore refuses a folder in which it would have to choose between two files. */
static int check_no_rival(const struct dump_files *f, const char *folder, struct err *err)
{
	const size_t n = f->config ? DUMP_DATABASES : DUMP_FILES;

	for (size_t i = 0; i < n; i++) {
		CLEANUP(freep) char *path = file_join(folder, dump_files_names[i]);
		CLEANUP(freep) char *yaml = dump_files_yaml_path(path);
		const char *rival = file_exists(yaml) ? yaml : NULL;

		if (i < DUMP_DATABASES && !text_eq(dump_files_names[i], dump_files_name(f)) &&
			file_exists(path))
			rival = path;
		if (rival)
			return err_set(err, -EEXIST,
				"%s is from another kind of dump, which can't share a folder with "
				"this one: move it away, or choose another folder",
				rival);
	}
	return 0;
}

/* The part of main.json comes first, and its rename commits the dump: see dump_files.h. */
static int dump_files_write_all(const struct dump_files *f, const struct buf *main_text,
	const char *folder, const json *members, const json *keys, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, dump_files_name(f));
	CLEANUP(freep) char *part = part_path(folder, dump_files_name(f));
	int rc = file_replace(part, main_text->data, main_text->len, 0600, err);

	if (rc == 0 && keys)
		rc = write_keys(f, folder, keys, err);
	if (rc == 0)
		rc = write_small(folder, DUMP_GLOBALS, f->globals, err);
	if (rc == 0)
		rc = write_small(folder, DUMP_COLLECTIVE, members, err);
	if (rc == 0 && rename(part, path) < 0)
		rc = err_errno(err, -errno, "cannot write %s", path);
	if (rc == 0)
		rc = file_sync_folder(folder, err);
	if (rc == 0)
		return parts_settle(folder, err);
	(void)parts_settle(folder, NULL);
	return rc;
}

int dump_files_write(struct dump_files *f, const char *folder, const json *members,
	const json *keys, struct err *err)
{
	CLEANUP(buf_done) struct buf main_text = BUF_INIT(DUMP_MAIN_MAX);
	CLEANUP(freep) char *path = file_join(folder, dump_files_name(f));
	int rc;

	dump_files_merge(&f->nodes);
	dump_files_merge(&f->groups);
	if (!f->config)
		dump_files_add_members(f);
	rc = f->incomplete ? -EMSGSIZE : print_main(&main_text, f);
	if (rc < 0)
		return err_errno(err, rc, "cannot write %s", path);
	rc = file_make_folder(folder, 0700, err);
	if (rc == 0)
		rc = parts_settle(folder, err);
	if (rc == 0)
		rc = check_no_rival(f, folder, err);
	if (rc == 0 && !keys && !f->config)
		rc = check_kept_keys(f, folder, err);
	if (rc < 0)
		return rc;
	if (f->config)
		return file_replace(path, main_text.data, main_text.len, 0600, err);
	return dump_files_write_all(f, &main_text, folder, members, keys, err);
}
