/*
 * collective dump: writes a backup of all nodes and groups, as of one revision, to files in a folder. With
 * --config it writes only what administrators have set.
 */
#include "config.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/backup.h"
#include "cli/backup/dump_files.h"
#include "cli/frame/ask.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"
#include "cli/frame/progress.h"
#include "cli/frame/rows.h"
#include "expression/catalog_source.h"
#include "expression/expression.h"
#include "expression/former_name.h"
#include "model/account_rules.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "plan/backup_edit.h"
#include "wire/json.h"

#define PAUSE_MAX (60 * USEC_PER_SEC)
#define INDEX	  "id.index"
#define AUTOSENSE "discovery.autosense"

struct dump_state {
	struct dump_files *files;
	struct dump_export *export; /* NULL: the backup is for a collective */
	json *begin;		    /* the first frame; it may have keys in clear */
	json *end;
	json *parts;		  /* the attributes of the next entry; NULL: it has them itself */
	size_t nodes;		  /* received so far */
	json *users, *usergroups; /* the names that were received; NULL: they are not collected */
	bool config;
	bool groups_use_index; /* in an expression; the agent sends the groups first */
};

/* ---- confluent's format ---- */

/*
 * struct dump_export: reduces the entries of a backup to what `confluentdbutil restore` takes, and notes what is left
 * out. That command deletes confluent's database first, and then ends at the first name or value that it does not know.
 *
 * Each version of confluent knows other attributes, so their names are read from the one that is installed.
 */

struct dump_export {
	struct catalog *catalog; /* NULL: confluent is not installed */
	json *notes;		 /* by their text, the list of the names that each is about */
	json *roles;		 /* not owned; NULL: roles that become Stub get a note instead */
	int64_t last_index;
};

static bool is_one_of(const char *text, const char *const *list)
{
	while (*list && !text_eq(text, *list))
		list++;
	return *list != NULL;
}

#define ONE_OF(text, ...) is_one_of(text, (const char *const[]){__VA_ARGS__, NULL})

/* If confluent's table can't be read, the attributes of version 3.15 are exported. */
static struct dump_export *dump_export_new(void)
{
	CLEANUP(buf_done) struct buf source = BUF_INIT(CATALOG_SOURCE_MAX);
	CLEANUP(freep) char *table = NULL;
	struct dump_export *e = xcalloc(1, sizeof(*e));

	e->notes = json_new_object();
	if (file_read(CATALOG_SOURCE, &source, NULL) == 0 &&
		catalog_source_parse(buf_cstr(&source), &table, NULL) == 0) {
		e->catalog = catalog_new();
		catalog_add(e->catalog, table, strlen(table));
	}
	return e;
}

/* NULL is fine */
static void dump_export_free(struct dump_export *e)
{
	if (!e)
		return;
	catalog_release(e->catalog);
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
	char former[ATTRIBUTE_NAME_MAX + 1];

	if (text_starts(name, "custom.") || text_eq(name, "noderange"))
		return true;
	if (e->catalog)
		return catalog_is_listed(e->catalog, name);
	/* The attributes that have former names came after 3.15, too. */
	if (!attribute_is_built_in(name) || former_name_of(NULL, name, former))
		return false;
	return !ONE_OF(attribute_find(name)->name, "collective.preferredmanager",
		"deployment.state_last_updated", "deployment.storage", "net.extra_settings",
		"pubkeys.tls_lifetime");
}

/* Returns a copy of the item. Only built-in attributes are stored as booleans, and confluent refuses a string for one. */
static json *export_value(const struct dump_export *e, const char *name, const json *item)
{
	const struct attribute *row = catalog_find(e->catalog, name);
	const char *text = json_text(json_get(item, "value"));
	json *boolean;

	if (!text || !row || row->kind != ATTRIBUTE_BOOLEAN)
		return json_clone(item);
	boolean = json_new_object();
	json_set_bool(boolean, "value", attribute_truth(text));
	return boolean;
}

/* Why confluentdbutil refuses the value; NULL: it takes it. */
static const char *export_refusal(const struct dump_export *e, const char *name, const json *item)
{
	const char *expression = json_text(json_get(item, "expression"));

	if (!export_knows(e, name))
		return e->catalog ? "this server's confluent has no such attribute"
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

	json_foreach (it, groups) {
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
	json_foreach (it, entry) {
		const char *attribute = former_name_resolve(e->catalog, json_name(it));
		const char *why = json_is_array(it) ? NULL : export_refusal(e, attribute, it);

		if (attribute != json_name(it) && json_get(entry, attribute))
			continue;
		if (why)
			export_note(e, name,
				xasprintf("%s is left out, because %s: %s", attribute, why, kind));
		else
			json_set(exported, attribute,
				json_is_array(it) ? export_groups(e, name, it)
						  : export_value(e, attribute, it));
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
	if (account_role_is_built_in(role))
		return role;
	if (e->roles && role && *role && account_name_fits_path(name)) {
		CLEANUP(freep) char *path = xasprintf("/%ss/%s", kind, name);

		json_set_str(e->roles, path, role);
		return "Stub";
	}
	export_note(e, name,
		role && *role ? xasprintf("the role %s becomes Stub; when confluent runs, use "
					  "'confetty set /%ss/NAME role=%s': %s",
					role, kind, role, kind)
			      : xasprintf("an empty role becomes Stub: %s", kind));
	return "Stub";
}

/* Returns a new entry, or NULL if the whole account is left out. */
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
	json_foreach (it, entry) {
		if (text_eq(json_name(it), "role")) {
			json_set_str(exported, "role", export_role(e, kind, name, role));
			continue;
		}
		json_set(exported, json_name(it), json_clone(it));
		/* `disable` adds what confluentdbutil drops (cli/enable/hardware_accounts.h). */
		if (!e->roles &&
			!ONE_OF(json_name(it), "id", "displayname", "cryptpass", "authenticators"))
			export_note(e, name,
				xasprintf(
					"%s is in the backup, but confluentdbutil drops it unless "
					"its version knows it: %s",
					json_name(it), kind));
	}
	return exported;
}

static void dump_export_add_notes(const struct dump_export *e, json *lines)
{
	const json *note, *it;

	json_foreach (note, e->notes) {
		CLEANUP(freep) const char **names = xcalloc(json_count(note), sizeof(*names));
		CLEANUP(freep) char *range = NULL;
		CLEANUP(freep) char *line = NULL;
		size_t n = 0;

		json_foreach (it, note)
			names[n++] = json_text(it);
		range = noderange_fold(names, n);
		line = xasprintf("%s %s", json_name(note), range);
		json_add_str(lines, line);
	}
}

/* ---- the command ---- */

static void dump_state_done(struct dump_state *d)
{
	dump_files_free(d->files);
	dump_export_free(d->export);
	json_wipe(d->begin);
	json_free(d->end);
	json_free(d->parts);
	json_free(d->users);
	json_free(d->usergroups);
}

/* Marks a value that a restore would refuse if somebody had typed it. */
static void dump_config_mark(json *item, bool node)
{
	const char *expression = json_text(json_get(item, "expression"));
	const struct backup_edit edit = {.node = node,
		.expression = expression != NULL,
		.object = "",
		.attribute = json_name(item),
		.text = expression ? expression : json_text(json_get(item, "value"))};
	struct err err;

	if (edit.text && backup_edit_check(&edit, &err) < 0) {
		CLEANUP(freep) char *mark = backup_edit_mark(&edit);

		json_set_str(item, BACKUP_EDIT_MARK, mark);
	}
}

/* The same for an account. A role of the site is marked too, because another server may not define it yet. */
static void dump_config_mark_account(json *config, const char *name)
{
	const char *role = json_text(json_get(config, "role"));
	CLEANUP(freep) char *mark = backup_edit_mark_account(name, role);

	if (!account_name_fits_path(name) || (role && !account_role_is_built_in(role)))
		json_set_str(config, BACKUP_EDIT_MARK, mark);
}

/* Returns what administrators have set in the entry; the caller frees it. The number of a node depends on the order in
 * which nodes were defined, so it is kept only where a value may be computed from it. */
static json *dump_config_entry(
	struct dump_state *d, const char *kind, const char *name, const json *entry)
{
	json *config = json_new_object();
	bool account = text_starts(kind, "user"), uses_index = d->groups_use_index;
	const json *it;

	json_foreach (it, entry) {
		const char *expression = json_text(json_get(it, "expression"));

		if (account ? !text_eq(json_name(it), "role") : !attribute_is_config(json_name(it)))
			continue;
		dump_config_mark(
			json_set(config, json_name(it), json_clone(it)), text_eq(kind, "node"));
		if (expression && strstr(expression, INDEX))
			uses_index = true;
	}
	if (account)
		dump_config_mark_account(config, name);
	if (text_eq(kind, "group"))
		d->groups_use_index = uses_index;
	if (text_eq(kind, "group") && text_eq(name, DB_EVERYTHING))
		json_set_null(json_set(config, BACKUP_EDIT_STRICT, json_new_object()), "value");
	if (!uses_index)
		json_remove(config, INDEX);
	return config;
}

static void dump_add(struct dump_state *d, const char *kind, const char *name, const json *entry)
{
	CLEANUP(json_wipep) json *exported = NULL;

	if (d->export && entry && text_starts(kind, "user"))
		entry = exported = export_account(d->export, kind, name, entry);
	else if (d->export && entry)
		entry = exported = export_object(d->export, kind, name, entry);
	else if (d->config && entry)
		entry = exported = dump_config_entry(d, kind, name, entry);
	if (text_eq(kind, "node"))
		dump_files_node(d->files, name, entry);
	else if (text_eq(kind, "group"))
		dump_files_group(d->files, name, entry);
	else
		dump_files_account(d->files, text_eq(kind, "user"), name, entry);
}

static int dump_on_frame(const json *frame, void *arg)
{
	static const char *const kinds[] = {"node", "group", "user", "usergroup"};
	struct dump_state *d = arg;
	const json *entry = d->parts ? d->parts : json_at(frame, "entry");
	const json *part = json_first(json_at(frame, "part"));
	const char *name;

	if (part && json_name(part)) {
		if (!d->parts)
			d->parts = json_new_object();
		json_set(d->parts, json_name(part), json_clone(part));
		return 0;
	}
	if (json_at(frame, "node"))
		progress_report("%zu nodes read", ++d->nodes);
	if (d->users && json_str(frame, "user", &name, NULL) == 0)
		json_set_null(d->users, name);
	if (d->usergroups && json_str(frame, "usergroup", &name, NULL) == 0)
		json_set_null(d->usergroups, name);
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		if (json_str(frame, kinds[i], &name, NULL) == 0)
			dump_add(d, kinds[i], name, entry);
	}
	if (json_at(frame, "begin") && !d->begin)
		d->begin = json_clone(json_at(frame, "begin"));
	json_free(TAKE(d->parts));
	return 0;
}

/* ---- the options ---- */

static int check_folder(struct call *call, const char *folder, struct err *err)
{
	static const char *const names[] = {DUMP_MAIN, DUMP_KEYS};
	bool config = call_option(call, "config") != NULL;
	CLEANUP(freep) char *other = file_join(folder, config ? DUMP_MAIN : DUMP_CONFIG);

	/* Secrets must not get into a repository, and a restore must not have to choose between two dumps. */
	if (file_exists(other))
		return err_set(err, -EEXIST,
			"%s already exists: a backup and a dump with --config can't share a "
			"folder; choose another one",
			other);
	for (size_t i = 0; i < ARRAY_SIZE(names) && !config && !call_option(call, "force"); i++) {
		CLEANUP(freep) char *path = file_join(folder, names[i]);

		if (file_exists(path))
			return err_set(err, -EEXIST,
				"%s already exists: choose another folder, or use --force to "
				"overwrite the backup",
				path);
	}
	return 0;
}

/* The "keys" of the request: how the backup keeps the keys of its secrets. NULL and err: the options don't say it,
 * and nobody can be asked for a password. */
static const char *choose_keys(struct call *call, struct err *err)
{
	static const struct {
		const char *option, *keys;
	} ways[] = {{"password-file", "password"}, {"unprotected", "unencrypted"},
		{"skipkeys", "none"}, {"redact", "none"}, {"for-confluent", "confluent"},
		{"config", "none"}};
	const char *keys = NULL;
	unsigned n = 0;

	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		if (!call_option(call, ways[i].option))
			continue;
		keys = ways[i].keys;
		n++;
	}
	if (n > 1 && call_option(call, "config"))
		err_set(err, -EINVAL,
			"--config writes neither secrets nor keys, so the options that control "
			"them do not apply");
	else if (n > 1)
		err_set(err, -EINVAL,
			"--password-file, --unprotected, --skipkeys, --redact and --for-confluent "
			"cannot be used together");
	else if (n == 0 && !ask_possible(call))
		err_set(err, -EINVAL,
			"choose how to store the secrets: --password-file FILE encrypts their "
			"keys, --unprotected writes the keys in plain text, --skipkeys leaves the "
			"keys "
			"out, --redact leaves the secrets out");
	else
		return n ? keys : "password";
	return NULL;
}

/* ---- the result ---- */

static void dump_add_notes(const struct dump_state *d, json *lines)
{
	int64_t invalid = answer_count(d->end, "odd");

	if (invalid > 0) {
		CLEANUP(freep)
		char *line = xasprintf(
			"%lld key%s in etcd can't be used, so the backup of %s is incomplete (see "
			"collective show -v; for plain-text secrets, run collective secret "
			"seal and back up again)",
			(long long)invalid, invalid == 1 ? "" : "s", invalid == 1 ? "it" : "them");

		json_add_str(lines, line);
	}
	if (d->export)
		dump_export_add_notes(d->export, lines);
}

static void dump_print_notes(struct call *call, const struct dump_state *d)
{
	CLEANUP(json_freep) json *lines = json_new_array();

	dump_add_notes(d, lines);
	output_print_lines(call->err, "", lines, "");
	if (call_option(call, "unprotected") || call_option(call, "for-confluent"))
		fprintf(call->err, "%s decrypts all secrets of this backup: store it separately\n",
			DUMP_KEYS);
}

static int dump_print(struct call *call, struct dump_state *d, const char *folder)
{
	size_t nodes, groups;
	const char *revision = answer_text(d->end, "revision");
	struct output *w;

	dump_files_count(d->files, &nodes, &groups);
	dump_print_notes(call, d);
	if (call_option(call, "json")) {
		w = command_output(call, call->out);
		output_number(w, "nodes", (double)nodes, NULL, NULL);
		output_number(w, "groups", (double)groups, NULL, NULL);
		output_text(w, "revision", NULL, revision);
		output_free(w);
		return CLI_OK;
	}
	output_line(call->out, "dumped %zu node%s and %zu group%s as of revision %s to %s", nodes,
		nodes == 1 ? "" : "s", groups, groups == 1 ? "" : "s", revision, folder);
	return CLI_OK;
}

static int dump_save(struct dump_state *d, const char *folder, struct err *err)
{
	int rc;

	if (!d->begin || !json_is_object(json_at(d->begin, "members")))
		return err_set(err, -EPROTO, "unexpected answer from collectived");
	if (json_text(json_at(d->end, "uuid")))
		json_set_str(dump_files_globals(d->files), DUMP_UUID, answer_text(d->end, "uuid"));
	/* confluentdbutil gives this id.index to the next node that is created */
	if (d->export)
		json_set_number(
			dump_files_globals(d->files), "max_node_index", d->export->last_index + 1);
	progress_report("Writing the files");
	/* confluentdbutil would take the members for those of its own collective mode */
	rc = dump_files_write(d->files, folder, d->export ? NULL : json_at(d->begin, "members"),
		json_at(d->begin, "keys"), err);
	progress_end();
	return rc;
}

static int dump_write(struct call *call, struct dump_state *d, const char *folder, json *request)
{
	struct err err = {""};

	json_set_bool(request, "parts", true);
	if (rows_ask(call, request, PAUSE_MAX, dump_on_frame, d, &d->end) != CLI_OK)
		return CLI_FAILED;
	return dump_save(d, folder, &err) < 0 ? command_failed(call, err.text) : CLI_OK;
}

int dump_to(struct call *call, const char *folder, json *request)
{
	bool config = call_option(call, "config");
	CLEANUP(dump_state_done)
	struct dump_state d = {.files = dump_files_new(config), .config = config};

	if (call_option(call, "redact"))
		dump_files_set_redacted(d.files);
	if (call_option(call, "for-confluent"))
		d.export = dump_export_new();
	if (dump_write(call, &d, folder, request) != CLI_OK)
		return CLI_FAILED;
	return dump_print(call, &d, folder);
}

int dump_before_restore(struct call *call, const char *folder, const json *nodes)
{
	CLEANUP(dump_state_done) struct dump_state d = {.files = dump_files_new(false)};
	json *request = command_request("dump");

	if (nodes) {
		json_set(request, "nodes", json_clone(nodes));
		dump_files_set_partial(d.files);
	}
	json_set_bool(dump_files_globals(d.files), DUMP_EXACT, true);
	return dump_write(call, &d, folder, request);
}

int dump_exact(struct call *call, const char *folder, int64_t *ret_revision, struct err *err)
{
	CLEANUP(dump_state_done) struct dump_state d = {.files = dump_files_new(false)};
	json *request = command_request("dump");
	int rc;

	json_set_bool(request, "parts", true);
	json_set_bool(request, "without_quorum", true);
	json_set_bool(dump_files_globals(d.files), DUMP_EXACT, true);
	rc = rows_answer(call, request, PAUSE_MAX, dump_on_frame, &d, &d.end, err);
	progress_end();
	if (rc >= 0 && ret_revision)
		rc = json_i64(d.end, "revision", ret_revision, err);
	return rc < 0 ? rc : dump_save(&d, folder, err);
}

/* Adds what only confluent's own database has. An import that takes the users also stores a UUID. */
static void dump_add_own(struct dump_state *d, const struct dump_standalone *standalone)
{
	const json *autosense = json_get(standalone->own_globals, AUTOSENSE);
	const json *uuid = json_get(standalone->own_globals, DUMP_UUID);
	const json *it;

	if (autosense)
		json_set(dump_files_globals(d->files), AUTOSENSE, json_clone(autosense));
	if (json_text(json_at(d->end, "uuid")))
		return;
	if (uuid)
		json_set(dump_files_globals(d->files), DUMP_UUID, json_clone(uuid));
	json_foreach (it, json_get(standalone->own_accounts, "users")) {
		if (!json_get(d->users, json_name(it)))
			dump_add(d, "user", json_name(it), it);
	}
	json_foreach (it, json_get(standalone->own_accounts, "usergroups")) {
		if (!json_get(d->usergroups, json_name(it)))
			dump_add(d, "usergroup", json_name(it), it);
	}
}

int dump_for_standalone(
	struct call *call, const char *folder, struct dump_standalone *standalone, struct err *err)
{
	CLEANUP(dump_state_done) struct dump_state d = {.files = dump_files_new(false)};
	json *request = command_request("dump");
	int rc;

	d.export = dump_export_new();
	d.users = json_new_object();
	d.usergroups = json_new_object();
	d.export->roles = standalone->roles = json_new_object();
	json_set_str(request, "keys", "confluent");
	json_set_bool(request, "parts", true);
	json_set_bool(request, "without_quorum", true);
	json_set_bool(request, "standalone", true);
	if (standalone->own_key)
		json_set_str(request, "cryptkey", standalone->own_key);
	rc = rows_answer(call, request, PAUSE_MAX, dump_on_frame, &d, &d.end, err);
	progress_end();
	if (rc < 0)
		return rc;
	if (!json_is_array(json_at(d.end, "notes")))
		return err_set(err, -EPROTO,
			"the agent is older than this command: systemctl restart collectived");
	dump_add_own(&d, standalone);
	standalone->notes = json_clone(json_at(d.end, "notes"));
	if (json_at(d.end, "stale"))
		json_add_str(standalone->notes, "The database is from this member's cache, and "
						"lacks what the other members "
						"have changed since it was current.");
	dump_add_notes(&d, standalone->notes);
	return dump_save(&d, folder, err);
}

void dump_standalone_done(struct dump_standalone *standalone)
{
	json_free(TAKE(standalone->notes));
	json_free(TAKE(standalone->roles));
}

int run_dump(struct call *call)
{
	char *password = NULL;
	const char *folder = call->args[0], *keys;
	struct err err = {""};
	json *request;

	if (check_folder(call, folder, &err) < 0)
		return command_failed(call, err.text);
	keys = choose_keys(call, &err);
	if (!keys ||
		(text_eq(keys, "password") && backup_password(call, true, &password, &err) < 0))
		return command_failed(call, err.text);
	request = command_request("dump");
	json_set_bool(
		request, "redact", call_option(call, "redact") || call_option(call, "config"));
	json_set_str(request, "keys", keys);
	json_set_bool(request, "without_quorum", call_option(call, "without-quorum") != NULL);
	if (password)
		json_set_str(request, "password", password);
	secret_free(password);
	return dump_to(call, folder, request);
}
