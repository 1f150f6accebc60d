/*
 * Changes of nodes and groups. The parameters become a plan, which refuses every mistake before anything is written;
 * the plan is written; the answer shows the new values. A large change may have to wait before its plan is made
 * (write/admission.h).
 *
 * If only a part of the plan could be applied, that part is answered as usual, and the answer ends with an error that
 * names what was not applied, and why.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <string.h>

#include "api/audit.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "io/loop.h"
#include "model/db_catalog.h"
#include "plan/plan_effect.h"

/* For up to so many nodes the answer has the whole listing, for more only what was changed. So has that to
 * a node's report, which the bridge does not read. */
#define LISTED_MAX 100

/* Estimates of memory: a parameter without its texts, and for each node the warning about a cleared attribute and the name of a
 * written one. */
#define PARAMETER_BYTES 128
#define WARNING_BYTES	512
#define EFFECT_BYTES	160

void resource_write_free(struct resource_request *request)
{
	admission_leave(&request->ticket);
	plan_pieces_free(request->pieces);
	for (size_t i = 0; i < request->n_changed; i++)
		free(request->changed[i]);
	free(request->changed);
	for (size_t i = 0; request->new_names && i < request->n_names; i++)
		free(request->new_names[i]);
	free(request->new_names);
	for (size_t i = 0; request->warnings && i < request->n_names; i++)
		json_free(request->warnings[i]);
	free(request->warnings);
	for (size_t i = 0; request->effects && i < request->n_names; i++)
		json_free(request->effects[i].attributes);
	free(request->effects);
}

/* ---- the outcome, which is copied because the plan is freed before the answer is sent ---- */

static void write_add_texts(json *array, const char *const *texts, size_t n)
{
	for (size_t i = 0; i < n; i++)
		json_add_str(array, texts[i]);
}

/* Sends notes about the change as a whole as warnings of the first of the n nodes or groups. */
static void write_copy_notes(struct resource_request *request, const struct plan *plan, size_t n)
{
	const char *const *notes;
	size_t n_notes = plan_notes(plan, &notes);

	if (!n || !n_notes)
		return;
	if (!request->warnings)
		request->warnings = xcalloc(n, sizeof(*request->warnings));
	if (!request->warnings[0])
		request->warnings[0] = json_new_array();
	write_add_texts(request->warnings[0], notes, n_notes);
}

static bool write_has_flag(const struct resource_request *request, const char *name)
{
	bool set;

	return json_bool(api_request_message(request->req), name, &set, NULL) == 0 && set;
}

/* For `collective undo`. After a failure the entry of history is written once more, and has another revision. */
static void write_send_revision(
	struct resource_request *request, const struct plan_outcome *outcome)
{
	json *frame;

	if (!write_has_flag(request, "with_revision") || !outcome->revision || outcome->why)
		return;
	frame = json_new_object();
	json_set_i64(frame, "revision", outcome->revision);
	if (api_request_peer(request->req)->access != API_FULL)
		json_set_bool(frame, "undo_denied", true);
	api_request_reply(request->req, frame);
}

/* Announces an exact answer, so that the client can distinguish it from that of an agent which ignores the flag. */
static void write_copy_effects(struct resource_request *request, const struct plan *plan, size_t n)
{
	struct plan_effect effect;

	request->effects = xcalloc(n + 1, sizeof(*request->effects));
	for (size_t i = 0, at = 0; i < n && plan_next_effect(plan, &at, &effect); i++) {
		request->effects[i].created = effect.created;
		request->effects[i].attributes = effect.n ? json_new_array() : NULL;
		write_add_texts(request->effects[i].attributes, effect.attributes, effect.n);
	}
	api_request_reply(request->req, json_new_object_with("exact", json_new_bool(true)));
}

/* ---- answers about one node or group ---- */

static void reply_warnings(struct resource_request *request, const char *name)
{
	if (request->warnings && request->warnings[request->at])
		resource_reply_about(
			request, name, "_warnings", TAKE(request->warnings[request->at]));
}

/* Sends a frame about a node or group that was created, deleted or renamed, with its warnings. */
static void reply_report(struct resource_request *request, json *report)
{
	if (request->warnings && request->warnings[request->at])
		json_set(report, "_warnings", TAKE(request->warnings[request->at]));
	api_request_reply(request->req, report);
}

/* True: a changed attribute does not appear in the listing, so the answer adds it. RESOURCE_CURRENT lists neither
 * cleared attributes nor hashes that were emptied. RESOURCE_ALL lists a cleared attribute only if the catalogue has
 * its very name, not a pattern such as custom.*. value NULL: it was cleared. */
static bool write_is_unlisted(const struct resource_request *request, const struct db *db,
	const char *name, const struct db_value *value)
{
	const struct attribute *row = db_attribute(db, name);
	bool current = request->listing == RESOURCE_CURRENT;

	if (!row)
		return true;
	if (row->kind == ATTRIBUTE_LIST || row->kind == ATTRIBUTE_NODERANGE)
		return false;
	if (value)
		return current && row->kind == ATTRIBUTE_HASH && value->len == 0;
	return current || !text_eq(row->name, name);
}

static void answer_changed(
	struct resource_request *request, const struct db *db, const char *object)
{
	bool whole = request->listing != RESOURCE_CHANGED, group = request->about_group;
	uint32_t number;

	reply_warnings(request, object);
	if (whole)
		resource_emit_attributes(request, db, object);
	if (request->sent_to ||
		!(group ? db_group_find(db, object, &number) : db_node_find(db, object, &number)))
		return;
	for (size_t i = 0; i < request->n_changed; i++) {
		const char *name = request->changed[i];
		struct db_value value;
		bool set = group ? db_group_own(db, number, name, &value)
				 : db_node_value(db, number, name, &value);

		if (!whole || write_is_unlisted(request, db, name, set ? &value : NULL))
			resource_emit_attribute(request, db, object, name);
	}
}

static void answer_lock(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	resource_reply_about(request, name, "lock",
		resource_pair("value", json_text(json_get(request->parameters, "lock"))));
}

static void answer_created(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	reply_report(request, resource_pair("created", name));
}

static void answer_deleted(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	reply_report(request, resource_pair("deleted", name));
}

static void answer_renamed(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	reply_warnings(request, name);
	resource_reply_about(
		request, name, "rename", resource_pair("value", request->new_names[request->at]));
}

static void answer_group_renamed(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	json *value = resource_pair("oldname", name);

	json_set_str(value, "newname", request->new_names[request->at]);
	reply_report(request, value);
}

/* ---- kinds of changes ---- */

#define NO_NAME	    "Bad Request - name not specified"
#define NO_NEW_NAME "Bad Request - rename must be a string, the new name"

static const struct change_kind {
	resource_emit_fn *answer;
	bool attributes;      /* the parameters are attributes */
	const char *argument; /* a parameter that must be there and a text; NULL: none */
	const char *missing;  /* the error if it is not */
	const char *verb;     /* in the history; NULL: the parameters say it all */
} kinds[] = {
	[RESOURCE_SET_NODES] = {answer_changed, true},
	[RESOURCE_SET_GROUP] = {answer_changed, true},
	[RESOURCE_LOCK_NODES] = {answer_lock, false, "lock",
		"Bad Request - lock must be unlocked, locked or autolock"},
	[RESOURCE_CREATE_RANGE] = {answer_created, true, "name", NO_NAME, "defined"},
	[RESOURCE_CREATE_NODE] = {answer_created, true, "name", NO_NAME, "defined"},
	[RESOURCE_CREATE_GROUP] = {answer_created, true, "name", NO_NAME, "defined"},
	[RESOURCE_DELETE_NODES] = {answer_deleted, .verb = "removed"},
	[RESOURCE_DELETE_GROUP] = {answer_deleted, .verb = "removed"},
	[RESOURCE_RENAME_NODES] = {answer_renamed, false, "rename", NO_NEW_NAME, "renamed"},
	[RESOURCE_RENAME_GROUP] = {answer_group_renamed, false, "rename", NO_NEW_NAME, "renamed"},
};

/* The answer for one node or group, without what the request has found as it should be. */
static void answer_exact(struct resource_request *request, const struct db *db, const char *name)
{
	const struct resource_effect *effect = &request->effects[request->at];
	resource_emit_fn *answer = kinds[request->change].answer;
	const json *it;

	if (answer == answer_changed) {
		reply_warnings(request, name);
		json_foreach (it, effect->attributes)
			resource_emit_attribute(request, db, name, json_text(it));
	} else if (answer == answer_created ? effect->created : effect->attributes != NULL) {
		answer(request, db, name);
	} else {
		reply_report(
			request, resource_pair(effect->attributes ? "updated" : "unchanged", name));
	}
}

/* argument: the text of change_kind.argument. */
static int write_make_plan(const struct resource_request *request, const struct db *db,
	const char *argument, const struct resource_changes *changes, struct plan **ret,
	struct err *err)
{
	struct plan_pieces *pieces = request->pieces;
	const char *scope = request->scope;
	const struct plan_change *at = changes->at;
	size_t n = changes->n;

	switch (request->change) {
	case RESOURCE_SET_NODES:
		return plan_new_node_set(ret, db, pieces, scope, at, n, err);
	case RESOURCE_SET_GROUP:
		return plan_new_group_set(ret, db, pieces, scope, at, n, err);
	case RESOURCE_LOCK_NODES:
		return plan_new_node_lock(ret, db, pieces, scope, argument, err);
	case RESOURCE_CREATE_RANGE:
		return plan_new_node_create(ret, db, pieces, argument, false, at, n, err);
	case RESOURCE_CREATE_NODE:
		return plan_new_node_create(ret, db, pieces, argument, true, at, n, err);
	case RESOURCE_CREATE_GROUP:
		return plan_new_group_create(ret, db, pieces, argument, at, n, err);
	case RESOURCE_DELETE_NODES:
		return plan_new_node_delete(ret, db, pieces, scope, err);
	case RESOURCE_DELETE_GROUP:
		return plan_new_group_delete(ret, db, pieces, scope, err);
	case RESOURCE_RENAME_NODES:
		return plan_new_node_rename(ret, db, pieces, scope, argument, err);
	case RESOURCE_RENAME_GROUP:
		break;
	}
	return plan_new_group_rename(ret, db, pieces, scope, argument, err);
}

/* ---- admission ---- */

static bool write_admit(size_t nodes, void *arg)
{
	struct resource_request *request = arg;

	return admission_ask(request->database->admission, &request->ticket, nodes);
}

static void write_on_admitted(void *arg)
{
	resource_again(arg);
}

static void write_on_refused(const char *why, void *arg)
{
	resource_fail(arg, -EIO, why);
}

/* argument: as for write_make_plan(). */
static struct admission_ticket write_ticket(struct resource_request *request, const char *argument,
	const struct resource_changes *changes)
{
	struct admission_ticket ticket = {
		.request_bytes = 2 * strlen(request->scope) + (argument ? strlen(argument) : 0),
		.admitted = write_on_admitted,
		.refused = write_on_refused,
		.arg = request};

	for (size_t i = 0; i < changes->n; i++) {
		const struct plan_change *change = &changes->at[i];

		ticket.request_bytes +=
			PARAMETER_BYTES + strlen(change->name) + strlen(change->value);
		if (change->how == PLAN_CLEAR && !request->about_group)
			ticket.node_bytes += WARNING_BYTES;
	}
	if (write_has_flag(request, "exact"))
		ticket.node_bytes += changes->n * EFFECT_BYTES;
	return ticket;
}

static void write_wait(struct resource_request *request)
{
	struct err err = {""};

	plan_pieces_free(TAKE(request->pieces));
	if (admission_wait(&request->ticket, &err) < 0)
		resource_fail(request, -EIO, err.text);
}

/* ---- writing ---- */

/* True: a parameter is to be cleared. Upstream answers that with a list of warnings, even an empty one. */
static bool write_clears(const struct resource_request *request)
{
	const json *it;

	json_foreach (it, request->parameters) {
		if (json_is_null(it))
			return true;
	}
	return false;
}

/* The group, if it was changed or created: the answer is about it alone, though the plan may also have changed nodes.
 * NULL: the answer is about everything that the plan has changed. */
static const char *write_only_group(const struct resource_request *request)
{
	if (request->change == RESOURCE_SET_GROUP)
		return request->scope;
	if (request->change == RESOURCE_CREATE_GROUP)
		return json_text(json_get(request->parameters, "name"));
	return NULL;
}

static void write_on_written(int rc, const char *why, struct plan *plan, void *arg)
{
	struct resource_request *request = arg;
	CLEANUP(freep) const char **names = NULL;
	const char *group = write_only_group(request);
	struct plan_outcome outcome;
	struct plan_result result;
	size_t n = 0;

	request->write = NULL;
	admission_answering(&request->ticket);
	loop_doing(request->loop, request->doing);
	resource_note_written(request, rc);
	if (plan_is_superseded(plan))
		api_request_reply(
			request->req, json_new_object_with("superseded", json_new_bool(true)));
	plan_outcome(plan, &outcome);
	if (rc < 0)
		/* the plan has a reason only if a part of it failed; else something other than the plan failed */
		request->failure = outcome.why && (outcome.applied > 0 || outcome.unknown > 0)
					   ? plan_report(plan)
					   : xstrdup(why);
	audit_request(request->req, 500, request->failure);
	trail_written(request->req, request->database, plan);
	write_send_revision(request, &outcome);
	request->n_changed = plan_changed_names(plan, &request->changed);
	names = xcalloc(outcome.applied + 1, sizeof(*names));
	if (group && outcome.applied > 0)
		names[n++] = group;
	if (request->change == RESOURCE_RENAME_NODES || request->change == RESOURCE_RENAME_GROUP)
		request->new_names = xcalloc(outcome.applied + 1, sizeof(*request->new_names));
	if (request->change == RESOURCE_SET_NODES && request->listing != RESOURCE_CURRENT &&
		write_clears(request))
		request->warnings = xcalloc(outcome.applied + 1, sizeof(*request->warnings));
	if (!group && (outcome.applied > LISTED_MAX || plan_is_deferrable(plan)))
		request->listing = RESOURCE_CHANGED;
	for (size_t at = 0; !group && plan_next_result(plan, &at, &result); n++) {
		names[n] = result.object;
		if (request->new_names)
			request->new_names[n] = xstrdup(result.new_name);
		if (request->warnings) {
			request->warnings[n] = json_new_array();
			write_add_texts(request->warnings[n], result.warnings, result.n_warnings);
		}
	}
	write_copy_notes(request, plan, n);
	if (write_has_flag(request, "exact"))
		write_copy_effects(request, plan, n);
	resource_stream(
		request, names, n, request->effects ? answer_exact : kinds[request->change].answer);
}

static bool write_parse(struct resource_request *request, struct resource_changes *changes)
{
	bool of_confluent = audit_is_confluent(
		api_request_peer(request->req), api_request_message(request->req));
	struct err err = {""};

	if (!request->parameters || json_count(request->parameters) == 0) {
		resource_fail(request, -EINVAL, "Bad Request - no request data provided");
		return false;
	}
	if (resource_changes_parse(request->parameters, changes, &err) < 0) {
		resource_fail(request, -EINVAL, err.text);
		return false;
	}
	for (size_t i = 0; i < changes->n; i++)
		changes->at[i].of_confluent = of_confluent;
	return true;
}

/* Gives the plan its entry of history. argument: as for write_make_plan(). */
static void write_record(const struct resource_request *request, const struct db *db,
	const char *argument, struct plan *plan)
{
	struct trail_change change = {.verb = kinds[request->change].verb,
		.list = HISTORY_GROUPS,
		.removes_nodes = request->change == RESOURCE_DELETE_NODES};
	CLEANUP(freep) const char **members = NULL;
	uint32_t group, node;

	if (kinds[request->change].attributes || request->change == RESOURCE_LOCK_NODES)
		change.parameters = request->parameters;
	if (request->about_group)
		change.name = request->change == RESOURCE_CREATE_GROUP ? argument : request->scope;
	if (request->change == RESOURCE_RENAME_GROUP)
		change.new_name = argument;
	/* The members inherit the change, unless it only adds or removes some; the plan has those. */
	if (change.name && !text_eq(change.name, DB_EVERYTHING) &&
		db_group_find(db, change.name, &group) &&
		!(json_count(change.parameters) == 1 && json_get(change.parameters, "nodes"))) {
		members = xcalloc(bitset_count(db_group_members(db, group)) + 1, sizeof(*members));
		bitset_foreach (node, db_group_members(db, group))
			members[change.n_members++] = db_node_name(db, node);
		change.members = members;
	}
	trail_add(request->req, plan, &change);
}

static void write_note_report(const struct resource_request *request, struct plan *plan)
{
	const json *message = api_request_message(request->req);

	if (audit_is_report(api_request_peer(request->req), message))
		plan_set_deferrable(plan);
	plan_set_deployment(plan, message_deployment(message));
}

void resource_change(struct resource_request *request)
{
	CLEANUP(resource_changes_done) struct resource_changes changes = {0};
	const struct change_kind *kind = &kinds[request->change];
	const struct db *db = resource_db(request);
	const char *argument = NULL;
	struct plan *plan = NULL;
	struct err err = {""};
	int rc;

	if (!db || (kind->attributes && !write_parse(request, &changes)))
		return;
	if (kind->argument) {
		argument = json_text(json_get(request->parameters, kind->argument));
		if (!argument) {
			resource_fail(request, -EINVAL, kind->missing);
			return;
		}
	}
	api_hardware_note_change(request->req, request->parameters);
	if (!request->ticket.arg)
		request->ticket = write_ticket(request, argument, &changes);
	if (!request->pieces) {
		request->pieces = plan_pieces_new();
		plan_pieces_set_admit(request->pieces, write_admit, request);
	}
	rc = write_make_plan(request, db, argument, &changes, &plan, &err);
	/* A plan that is made in one piece may not have asked. */
	if (rc == 0 && !write_admit(plan_reach(plan, db), request)) {
		plan_free(plan);
		rc = -EBUSY;
	}
	if (rc == 0)
		write_record(request, db, argument, plan);
	if (rc == 0)
		write_note_report(request, plan);
	if (rc == 0 && write_has_flag(request, "exact"))
		plan_track(plan);
	if (rc == -EAGAIN)
		resource_again(request);
	else if (rc == -EBUSY)
		write_wait(request);
	else if (rc < 0)
		resource_fail(request, rc, err.text);
	else
		request->write = request->database->write(
			plan, write_on_written, request, request->database->arg);
}

/* Fails if the group already has one of the values. Changes nothing. */
void resource_check_group(struct resource_request *request)
{
	CLEANUP(resource_changes_done) struct resource_changes changes = {0};
	const struct db *db = resource_db(request);
	struct db_value value;
	uint32_t group;

	if (!db || !write_parse(request, &changes) || !db_group_find(db, request->scope, &group))
		return;
	for (size_t i = 0; i < changes.n; i++) {
		if (db_group_own(db, group, attribute_unalias(changes.at[i].name), &value) &&
			value.kind != DB_HIDDEN && text_eq(value.text, changes.at[i].value)) {
			resource_fail(request, -EINVAL,
				"Bad Request - Checked value matches existing value");
			return;
		}
	}
	resource_done(request);
}
