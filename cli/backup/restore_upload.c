/*
 * The size of a request is limited, so the objects are sent in pieces. Between them the agent keeps the upload under the
 * name of its session.
 */
#include "config.h"
#include "cli/backup/restore_upload.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/backup.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_config.h"
#include "cli/backup/restore_files.h"
#include "cli/enable/hardware_server.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"
#include "cli/frame/progress.h"
#include "noderange/noderange.h"
#include "wire/frame.h"

/* The size of a request. The agent needs a few milliseconds for so much JSON. */
#define PIECE	     ((size_t)48 << 10)
#define ENTRY_MAX    (FRAME_REQUEST_MAX - 4096)
#define OBJECT_BYTES 48 /* of the JSON around a name and its entry */
#define MANAGER	     "collective.manager"
#define CANDIDATES   "collective.managercandidates"
#define EVERYTHING   "everything"

/* ---- the files ---- */

int restore_check_files(struct call *call, const struct restore_files *files)
{
	size_t n = restore_files_check(files, call->err);

	output_print_lines(call->err, "", files->notes, "");
	if (files->view && call_option(call, "replace"))
		return command_failed(call,
			"this dump can't replace the database; nothing was written: use --merge");
	if (n == 0)
		return CLI_OK;
	fprintf(call->err, "the backup has %zu problem%s; nothing was written\n", n,
		n == 1 ? "" : "s");
	return CLI_FAILED;
}

/* ---- the upload ---- */

void restore_upload_done(struct restore_upload *u)
{
	secret_free(TAKE(u->password));
	json_wipe(TAKE(u->objects));
	json_wipe(TAKE(u->requests));
	json_free(TAKE(u->changes));
	free(TAKE(u->session));
}

/* ---- begin ---- */

/* Adds the keys and their password to the request, if they are needed. */
static int upload_add_keys(struct restore_upload *u, json *request, struct err *err)
{
	enum restore_keys keys = restore_files_keys(u->files);
	int rc;

	if (keys == RESTORE_NOT_KEYS && !u->without_secrets)
		return err_set(err, -EINVAL,
			"keys.json has no cryptkey: --without-secrets restores everything that is "
			"not encrypted");
	if (keys == RESTORE_NO_KEYS || keys == RESTORE_NOT_KEYS)
		return 0;
	if (keys == RESTORE_LOCKED) {
		/* without the password, --without-secrets restores the rest */
		if (u->without_secrets && !call_option(u->call, "password-file"))
			return 0;
		rc = u->password ? 0 : backup_password(u->call, false, &u->password, err);
		if (rc < 0)
			return rc;
		json_set_str(request, "password", u->password);
	}
	json_set(request, "keys", json_clone(u->files->keys));
	return 0;
}

static json *upload_step(const struct restore_upload *u, const char *name)
{
	json *request = command_request("restore");

	json_set_str(request, "step", name);
	if (u->session)
		json_set_str(request, "session", u->session);
	return request;
}

static json *upload_mode(const struct restore_upload *u)
{
	const char *name = u->files->view && text_eq(u->mode, "merge") ? "fill" : u->mode;
	json *mode;

	if (!u->preview && !u->keep_managers && !u->only && !u->deletes && !u->revision &&
		!u->files->config)
		return json_new_str(name);
	mode = json_new_object();
	json_set_str(mode, "name", name);
	json_set_bool(mode, "preview", u->preview);
	json_set_bool(mode, "keep_managers", u->keep_managers);
	json_set_bool(mode, "config", u->files->config);
	json_set_bool(mode, "strict", u->files->strict);
	if (u->files->config) {
		json_set_bool(mode, "keep_users", !json_at(u->files->main, "users"));
		json_set_bool(mode, "keep_usergroups", !json_at(u->files->main, "usergroups"));
	}
	json_set_str(mode, "only", u->only);
	if (u->revision)
		json_set_i64(mode, "revision", u->revision);
	if (u->deletes)
		json_set(mode, "deletes", json_clone(u->deletes));
	return mode;
}

/* The first request; NULL: the error was printed. */
static json *upload_first_step(struct restore_upload *u, const char *name)
{
	CLEANUP(json_wipep) json *request = NULL;
	struct err err = {""};

	free(TAKE(u->session));
	request = upload_step(u, name);
	json_set(request, "mode", upload_mode(u));
	json_set_bool(request, "without_secrets", u->without_secrets);
	if (json_at(u->files->globals, DUMP_UUID))
		json_set(request, "uuid", json_clone(json_at(u->files->globals, DUMP_UUID)));
	if (u->files->of_confluent)
		json_set_bool(request, "confluent", true);
	if (u->dry_run)
		json_set_bool(request, "dry_run", true);
	if (u->offers_copy)
		json_set_bool(request, "offers_copy", true);
	if (json_at(u->files->globals, DUMP_EXACT))
		json_set_bool(request, "exact", true);
	if (upload_add_keys(u, request, &err) == 0)
		return TAKE(request);
	command_failed(u->call, err.text);
	return NULL;
}

static int upload_begin(struct restore_upload *u)
{
	CLEANUP(json_freep) json *answer = NULL;
	json *request = upload_first_step(u, "begin");
	const char *session;
	struct err err = {""};

	if (!request)
		return CLI_FAILED;
	if (u->offline) {
		json_wipe(u->requests);
		u->requests = json_new_array();
		json_add(u->requests, request);
		return CLI_OK;
	}
	if (command_answer(u->call, request, CLIENT_ANSWER_TIMEOUT, &answer, &err) < 0)
		return command_failed(u->call, err.text);
	/* a dry run makes no database, so on a new server it is compared with an empty one */
	if (u->dry_run && u->preview &&
		text_starts(answer_text(answer, "error"), "Collective mode not enabled")) {
		u->offline = true;
		return upload_begin(u);
	}
	if (json_text(json_at(answer, "error")))
		return command_failed(u->call, answer_text(answer, "error"));
	if (answer_needs(u->call, answer, "session", &session) != CLI_OK)
		return CLI_FAILED;
	u->session = xstrdup(session);
	return CLI_OK;
}

/* ---- add ---- */

static int upload_flush_piece(struct restore_upload *u, const char *kind)
{
	CLEANUP(json_freep) json *answer = NULL;
	json *request;

	if (!u->objects)
		return CLI_OK;
	u->sent += json_count(u->objects);
	progress_report("%zu backup entries sent", u->sent);
	request = upload_step(u, "add");
	json_set_str(request, "kind", kind);
	json_set(request, "objects", TAKE(u->objects));
	u->bytes = 0;
	if (!u->offline)
		return command_ask(u->call, request, CLIENT_ANSWER_TIMEOUT, &answer);
	json_add(u->requests, request);
	return CLI_OK;
}

/* The node's value or expression in the backup, its own or a group's. NULL: it has none, or an empty one. */
static const char *upload_value(const struct restore_upload *u, const json *node, const char *name)
{
	const json *groups = json_at(u->files->main, "nodegroups"), *it;
	const json *item = json_get(node, name);
	const char *text;

	json_foreach (it, json_get(node, "groups")) {
		if (!item && json_text(it))
			item = json_get(json_get(groups, json_text(it)), name);
	}
	if (!item)
		item = json_get(json_get(groups, EVERYTHING), name);
	text = json_text(json_get(item, json_get(item, "expression") ? "expression" : "value"));
	return text && *text ? text : NULL;
}

/* Candidates that only the database can resolve, such as a group, do not count as naming the manager. */
static bool upload_may_manage(const struct restore_upload *u, const json *node)
{
	const char *candidates = upload_value(u, node, CANDIDATES);
	struct noderange_names names = {NULL};
	bool may = !candidates;

	if (candidates && noderange_expand(candidates, &names, NULL) == 0) {
		for (size_t i = 0; i < names.n; i++)
			may |= text_eq(names.at[i], u->manager);
		noderange_names_done(&names);
	}
	return may;
}

/* The entry for the agent, without the "nodes" of a group, because the nodes have "groups". */
static json *upload_make_entry(struct restore_upload *u, const json *object, bool node)
{
	json *entry =
		u->files->config ? restore_config_without_comments(object) : json_clone(object);

	while (!node && json_get(entry, "nodes"))
		json_remove(entry, "nodes");
	if (!node || !u->manager || !json_is_object(entry) || upload_value(u, object, MANAGER) ||
		json_get(u->managed_elsewhere, json_name(object)))
		return entry;
	if (upload_may_manage(u, object)) {
		json_remove(entry, MANAGER);
		json_set_str(json_set(entry, MANAGER, json_new_object()), "value", u->manager);
	} else {
		u->unmanaged++;
	}
	return entry;
}

/* Takes the entry. len: of its text. */
static int upload_add_entry(struct restore_upload *u, const char *kind, const char *name,
	json *entry, size_t len, bool continued)
{
	int status = CLI_OK;
	json *one;

	len += strlen(name) + OBJECT_BYTES;
	if (u->bytes + len > PIECE)
		status = upload_flush_piece(u, kind);
	if (!u->objects)
		u->objects = json_new_array();
	one = json_add(u->objects, json_new_object());
	json_set_str(one, "name", name);
	json_set(one, "entry", entry);
	if (continued)
		json_set_bool(one, "continued", true);
	u->bytes += len;
	return status;
}

/* The length of the value's text; SIZE_MAX: it does not fit into a request. */
static size_t upload_measure(const json *value)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(ENTRY_MAX);

	return json_print(value, &text) < 0 ? SIZE_MAX : text.len;
}

static int upload_too_large(struct restore_upload *u, const char *kind, const char *name)
{
	struct err err;

	err_set(&err, 0,
		"%s %s has a value of more than %zu KiB, which is too large for an attribute", kind,
		name, ENTRY_MAX >> 10);
	return command_failed(u->call, err.text);
}

/* A node or group that does not fit into a request is sent attribute by attribute. */
static int upload_add_object(struct restore_upload *u, const char *kind, const json *object)
{
	bool node = text_eq(kind, "node");
	CLEANUP(json_wipep) json *entry = upload_make_entry(u, object, node);
	size_t len = upload_measure(entry);
	const char *name = json_name(object);
	int status = CLI_OK;

	if (len != SIZE_MAX)
		return upload_add_entry(u, kind, name, TAKE(entry), len, false);
	if (!json_is_object(entry) || !(node || text_eq(kind, "group")))
		return upload_too_large(u, kind, name);
	for (const json *it = json_first(entry); it && status == CLI_OK; it = json_next(it)) {
		CLEANUP(json_wipep) json *part = json_new_object();

		json_set(part, json_name(it), json_clone(it));
		len = upload_measure(part);
		status = len == SIZE_MAX ? upload_too_large(u, kind, name)
					 : upload_add_entry(u, kind, name, TAKE(part), len,
						   it != json_first(entry));
	}
	return status;
}

static int upload_add_all(
	struct restore_upload *u, const char *kind, const json *const *objects, size_t n)
{
	int status = CLI_OK;

	for (size_t i = 0; i < n && status == CLI_OK; i++)
		status = upload_add_object(u, kind, objects[i]);
	return status == CLI_OK ? upload_flush_piece(u, kind) : status;
}

static int upload_add_accounts(struct restore_upload *u)
{
	const struct restore_files *f = u->files;
	int status = upload_add_all(u, "usergroup", f->usergroups, f->n_usergroups);

	return status == CLI_OK ? upload_add_all(u, "user", f->users, f->n_users) : status;
}

/* ---- commit ---- */

void restore_print_list(struct call *call, const json *answer, const char *name)
{
	int64_t more = answer_count(answer, "more");

	output_print_lines(call->err, "", json_at(answer, name), "");
	if (more > 0)
		fprintf(call->err, "and %lld more\n", (long long)more);
}

static int upload_on_frame(const json *frame, void *arg)
{
	struct restore_upload *u = arg;
	const json *it;

	if (!u->changes)
		u->changes = json_new_array();
	json_foreach (it, json_at(frame, "changes"))
		json_add(u->changes, json_clone(it));
	if (json_at(frame, "progress") || json_at(frame, "changes"))
		return 0;
	u->answer = json_clone(frame);
	return 1;
}

/* Sends the request that writes; takes it. fd: a file that goes with it, or -1. */
static int upload_commit(struct restore_upload *u, json *request, int fd, json **ret_answer)
{
	CLEANUP(json_freep) json *answer = NULL;
	const char *text;
	struct err err = {""};
	int rc;

	if (u->offline) {
		json_add(u->requests, request);
		rc = server_agent_try("--try-restore", u->requests, &answer, &err);
		if (u->preview && json_at(answer, "changes"))
			u->changes = json_clone(json_at(answer, "changes"));
	} else {
		rc = client_collect(u->call->socket, request, fd, CLIENT_WRITE_TIMEOUT,
			upload_on_frame, u, &err);
		answer = TAKE(u->answer);
	}
	if (!u->preview && (rc == -ETIMEDOUT || rc == -ECONNRESET || (rc < 0 && u->session)))
		err_wrap(&err, 0,
			"the outcome of the restore is not known (see collective history "
			"--changes)");
	if (rc < 0)
		return command_failed(u->call, err.text);
	command_check_paused(u->call, u->call->err, answer);
	if (json_str(answer, "error", &text, NULL) < 0 ||
		(u->may_refuse && json_at(answer, "problems"))) {
		*ret_answer = TAKE(answer);
		return CLI_OK;
	}
	restore_print_list(u->call, answer, "problems");
	return command_failed(u->call, text);
}

int restore_upload_snapshot(struct restore_upload *u, const char *name, int fd, json **ret_answer)
{
	json *request = upload_first_step(u, "snapshot");
	char shown[TEXT_PRINTABLE_MAX];

	if (!request)
		return CLI_FAILED;
	json_set_str(request, fd < 0 ? "name" : "file", text_printable(name, strlen(name), shown));
	json_set_str(request, "prefix", call_option(u->call, "prefix"));
	return upload_commit(u, request, fd, ret_answer);
}

int restore_upload(struct restore_upload *u, json **ret_answer)
{
	int status = upload_begin(u);

	u->sent = u->unmanaged = 0;
	if (status == CLI_OK)
		status = upload_add_all(u, "group", u->files->groups, u->files->n_groups);
	if (status == CLI_OK)
		status = upload_add_all(u, "node", u->files->nodes, u->files->n_nodes);
	if (status == CLI_OK)
		status = upload_add_accounts(u);
	return status == CLI_OK ? upload_commit(u, upload_step(u, "commit"), -1, ret_answer)
				: status;
}
