/*
 * The paths /users, /usergroups and /uuid, with upstream's parameters and answers. As there, an answer shows the role
 * and whether there is a password, never a hash or another attribute.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <string.h>

#include "accounts/accounts_change.h"
#include "api/audit.h"
#include "api/conn.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/worker.h"
#include "wire/envelope.h"

#define SITE_UUID "/var/lib/confluent/public/site/confluent_uuid"

/* The work of the worker thread. */
struct hashing {
	struct resource_request *request; /* for the loop only */
	json *attributes;
	bool latin1;
};

static enum account_kind users_kind(const struct resource_request *request)
{
	return text_eq(request->parts[0], "users") ? ACCOUNT_USER : ACCOUNT_GROUP;
}

static void users_fail(struct resource_request *request, int rc, const struct err *err)
{
	CLEANUP(freep)
	char *text = xasprintf("%s%s",
		rc == -ENOENT	? "Target not found - "
		: rc == -EINVAL ? "Bad Request - "
				: "",
		err->text);

	resource_fail(request, rc, text);
}

/* ---- reading ---- */

static void users_emit_item(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	api_request_reply(request->req, envelope_new_item(name));
}

static void users_list(struct resource_request *request)
{
	CLEANUP(json_freep)
	json *list = accounts_names(request->database->accounts, users_kind(request));
	CLEANUP(freep) const char **names = xcalloc(json_count(list) + 1, sizeof(*names));
	const json *it;
	size_t n = 0;

	json_foreach (it, list)
		names[n++] = json_text(it);
	resource_stream(request, names, n, users_emit_item);
}

void resource_read_account(struct resource_request *request)
{
	CLEANUP(json_wipep) json *record = NULL;
	struct err err = {""};
	int64_t revision;
	int rc;

	if (!resource_db(request))
		return;
	if (request->n_parts == 1) {
		users_list(request);
		return;
	}
	rc = accounts_get(request->database->accounts, users_kind(request), request->scope, &record,
		&revision, &err);
	if (rc < 0) {
		users_fail(request, rc, &err);
		return;
	}
	if (users_kind(request) == ACCOUNT_USER) {
		json *isset = json_new_bool(json_get(record, ACCOUNT_HASH) != NULL);

		resource_reply_about(request, "", "password", json_new_object_with("isset", isset));
	}
	resource_reply_about(
		request, "", "role", resource_pair("value", json_text(json_get(record, "role"))));
	resource_done(request);
}

void resource_read_uuid(struct resource_request *request)
{
	const char *uuid;

	if (!resource_db(request))
		return;
	uuid = accounts_uuid(request->database->accounts, NULL);
	if (!uuid) {
		resource_fail(request, -ENOENT,
			"Target not found - the site has no UUID yet (collective hardware enable "
			"gives it one)");
		return;
	}
	resource_reply_about(request, "", "uuid", resource_pair("value", uuid));
	resource_done(request);
}

/* ---- changing ---- */

static void users_on_written(int rc, const char *why, struct plan *plan, void *arg)
{
	struct resource_request *request = arg;

	request->write = NULL;
	resource_note_written(request, rc);
	trail_written(request->req, request->database, plan);
	if (rc < 0) {
		resource_fail(request, -EIO, why);
	} else if (request->serve == resource_change_uuid) {
		resource_read_uuid(request);
	} else if (text_eq(request->operation, "delete")) {
		resource_reply_about(request, "", "deleted", json_new_str(request->scope));
		resource_done(request);
	} else {
		resource_read_account(request);
	}
}

/* rc and err: of adding to the change, which is taken. */
static void users_write(struct resource_request *request, struct accounts_change *change, int rc,
	const struct err *err)
{
	struct trail_change record = {.parameters = request->parameters,
		.list = users_kind(request) == ACCOUNT_USER ? HISTORY_USERS : HISTORY_USERGROUPS,
		.name = *request->scope ? request->scope : NULL};
	struct plan *plan;

	if (rc < 0) {
		accounts_change_free(change);
		users_fail(request, rc, err);
		return;
	}
	if (text_eq(request->operation, "create")) {
		record.verb = "created";
		record.name = json_text(json_get(request->parameters, "name"));
	} else if (text_eq(request->operation, "delete")) {
		record.verb = "removed";
	}
	plan = accounts_change_plan(change);
	trail_add(request->req, plan, &record);
	request->write =
		request->database->write(plan, users_on_written, request, request->database->arg);
}

/* attributes: the parameters, with hashes in place of passwords. */
static void users_change(struct resource_request *request, json *attributes)
{
	struct accounts_change *change = accounts_change_new(request->database->accounts);
	bool create = text_eq(request->operation, "create");
	const char *name =
		create ? json_text(json_get(request->parameters, "name")) : request->scope;
	struct err err = {""};
	int rc;

	/* Only null is left of this parameter, and it removes the hash. */
	if (json_get(attributes, "password")) {
		json_remove(attributes, "password");
		json_set_null(attributes, ACCOUNT_HASH);
	}
	rc = accounts_change_add(change, users_kind(request), name,
		create					? ACCOUNT_CREATE
		: text_eq(request->operation, "update") ? ACCOUNT_UPDATE
							: ACCOUNT_DELETE,
		attributes, &err);
	users_write(request, change, rc, &err);
}

static int users_hash_run(void *data, struct err *err)
{
	struct hashing *hashing = data;

	return account_hash_changes(hashing->attributes, hashing->latin1, err);
}

static void users_hash_drop(void *data)
{
	struct hashing *hashing = data;

	json_wipe(hashing->attributes);
	free(hashing);
}

static void users_on_hashed(int rc, const char *why, void *arg)
{
	struct hashing *hashing = arg;
	struct err err;

	hashing->request->hashing = NULL;
	if (rc < 0)
		users_fail(hashing->request, err_set(&err, rc == -EIO ? rc : -EINVAL, "%s", why),
			&err);
	else
		users_change(hashing->request, hashing->attributes);
}

static int users_check_parameters(const struct resource_request *request, struct err *err)
{
	const json *parameters = request->parameters;
	const json *password = json_at(parameters, "password");

	if (!text_eq(request->operation, "delete") && json_count(parameters) == 0)
		return err_set(err, -EINVAL, "no request data provided");
	if (text_eq(request->operation, "create") &&
		(!json_text(json_get(parameters, "name")) || !json_at(parameters, "role")))
		return err_set(err, -EINVAL, "Missing user name or role");
	if (password &&
		(!json_text(password) || strlen(json_text(password)) > ACCOUNT_PASSWORD_MAX))
		return err_set(err, -EINVAL, "password must be a string of at most %d bytes",
			ACCOUNT_PASSWORD_MAX);
	if (text_eq(request->operation, "delete"))
		return 0;
	/* Confluent is the authority on what its users have. */
	if (users_kind(request) == ACCOUNT_USER &&
		audit_is_confluent(&request->req->peer, request->req->message))
		return 0;
	return account_check_attributes(users_kind(request), parameters, err);
}

static bool users_need_hash(const json *attributes)
{
	const json *it;

	json_foreach (it, attributes) {
		if (account_needs_hash(it))
			return true;
	}
	return false;
}

void resource_change_account(struct resource_request *request)
{
	const struct accounts *accounts = request->database->accounts;
	CLEANUP(json_wipep) json *attributes = NULL;
	struct hashing *hashing;
	struct err err = {""};

	if (!resource_db(request))
		return;
	if (users_check_parameters(request, &err) < 0) {
		users_fail(request, -EINVAL, &err);
		return;
	}
	attributes = json_is_object(request->parameters) ? json_clone(request->parameters)
							 : json_new_object();
	if (!users_need_hash(attributes)) {
		users_change(request, attributes);
		return;
	}
	hashing = xcalloc(1, sizeof(*hashing));
	*hashing = (struct hashing){.request = request,
		.attributes = TAKE(attributes),
		.latin1 = accounts && accounts_hash_latin1(accounts)};
	request->hashing = worker_submit(request->database->worker, users_hash_run, hashing,
		users_hash_drop, users_on_hashed, hashing);
}

/* Upstream reads the file itself. The agent does not: that folder is often on NFS, where a read may never end. */
void resource_change_uuid(struct resource_request *request)
{
	const char *uuid = json_text(json_get(request->parameters, "uuid"));
	struct accounts_change *change;
	struct err err = {""};
	int rc;

	if (!resource_db(request))
		return;
	change = accounts_change_new(request->database->accounts);
	rc = uuid ? accounts_change_uuid(change, uuid, true, &err)
		  : err_set(&err, -EINVAL,
			    "specify the UUID: confetty set /uuid uuid=$(cat " SITE_UUID ")");
	users_write(request, change, rc, &err);
}
