/*
 * Normal operation: the path is split at '/', the row of the table that matches path and operation is found, and the
 * row's function answers the request, now or later.
 *
 * In a pattern, '*' stands for any one part of the path; the last '*' is the request's scope. A path that matches no
 * row is answered with 404 in upstream's words, a path without a row for the operation with 400.
 */
#include "config.h"
#include "api/resources.h"

#include <errno.h>
#include <string.h>

#include "api/audit.h"
#include "api/resource_request.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"

#define WAIT_MAX                                                                                   \
	(10 * USEC_PER_SEC) /* without progress of the database of an agent that is starting */

struct api_resources {
	struct loop *loop;
	const struct api_database *database;
	const struct api_hardware *hardware;
	struct list requests;
};

enum scope_kind { NOTHING, NODE, RANGE, GROUP };

struct row {
	const char *pattern;
	const char *operation;
	/* What the scope must be: an existing node or group, else 404. NOTHING: the function checks it. */
	enum scope_kind scope;
	resource_fn *serve;
	enum resource_listing listing;
	enum resource_change change; /* for resource_change() */
	const char *items[8];	     /* of a collection; ends with NULL */
};

static const struct row rows[] = {
	{"", "retrieve", NOTHING, resource_list_items,
		.items = {"noderange/", "nodes/", "nodegroups/", "usergroups/", "users/", "uuid",
			"version"}},
	{"nodes", "retrieve", NOTHING, resource_list_nodes},
	{"nodes", "create", NOTHING, resource_change, 0, RESOURCE_CREATE_NODE},
	{"nodes/*", "retrieve", NODE, resource_list_items, .items = {"attributes/", "deployment/"}},
	{"nodes/*", "delete", NODE, resource_change, 0, RESOURCE_DELETE_NODES},
	{"nodes/*/attributes", "retrieve", NODE, resource_list_items,
		.items = {"rename", "all", "current", "expression"}},
	{"nodes/*/attributes/all", "retrieve", NODE, resource_read_attributes, RESOURCE_ALL},
	{"nodes/*/attributes/all", "update", NODE, resource_change, RESOURCE_ALL,
		RESOURCE_SET_NODES},
	{"nodes/*/attributes/current", "retrieve", NODE, resource_read_attributes,
		RESOURCE_CURRENT},
	{"nodes/*/attributes/current", "update", NODE, resource_change, RESOURCE_CURRENT,
		RESOURCE_SET_NODES},
	{"nodes/*/attributes/changed", "update", NODE, resource_change, RESOURCE_CHANGED,
		RESOURCE_SET_NODES},
	{"nodes/*/attributes/rename", "update", NODE, resource_change, 0, RESOURCE_RENAME_NODES},
	{"nodes/*/attributes/expression", "create", NODE, resource_evaluate},
	{"nodes/*/deployment", "retrieve", NODE, resource_list_items, .items = {"lock"}},
	{"nodes/*/deployment/lock", "retrieve", NODE, resource_read_lock},
	{"nodes/*/deployment/lock", "update", NODE, resource_change, 0, RESOURCE_LOCK_NODES},
	{"noderange", "retrieve", NOTHING, resource_list_items},
	{"noderange", "create", NOTHING, resource_change, 0, RESOURCE_CREATE_RANGE},
	{"noderange/*", "retrieve", RANGE, resource_list_range,
		.items = {"nodes/", "attributes/", "deployment/", "abbreviate"}},
	{"noderange/*", "delete", RANGE, resource_change, 0, RESOURCE_DELETE_NODES},
	{"noderange/*/nodes", "retrieve", RANGE, resource_list_nodes},
	{"noderange/*/abbreviate", "create", NOTHING, resource_abbreviate},
	{"noderange/*/attributes", "retrieve", RANGE, resource_list_items,
		.items = {"rename", "all", "current", "expression"}},
	{"noderange/*/attributes/all", "retrieve", RANGE, resource_read_attributes, RESOURCE_ALL},
	{"noderange/*/attributes/all", "update", RANGE, resource_change, RESOURCE_ALL,
		RESOURCE_SET_NODES},
	{"noderange/*/attributes/current", "retrieve", RANGE, resource_read_attributes,
		RESOURCE_CURRENT},
	{"noderange/*/attributes/current", "update", RANGE, resource_change, RESOURCE_CURRENT,
		RESOURCE_SET_NODES},
	{"noderange/*/attributes/changed", "update", RANGE, resource_change, RESOURCE_CHANGED,
		RESOURCE_SET_NODES},
	{"noderange/*/attributes/rename", "update", RANGE, resource_change, 0,
		RESOURCE_RENAME_NODES},
	{"noderange/*/attributes/expression", "create", RANGE, resource_evaluate},
	{"noderange/*/deployment", "retrieve", RANGE, resource_list_items, .items = {"lock"}},
	{"noderange/*/deployment/lock", "retrieve", RANGE, resource_read_lock},
	{"noderange/*/deployment/lock", "update", RANGE, resource_change, 0, RESOURCE_LOCK_NODES},
	{"nodegroups", "retrieve", NOTHING, resource_list_groups},
	{"nodegroups", "create", NOTHING, resource_change, 0, RESOURCE_CREATE_GROUP},
	{"nodegroups/*", "retrieve", GROUP, resource_list_items, .items = {"attributes/"}},
	/* upstream reports success for a group that does not exist */
	{"nodegroups/*", "delete", NOTHING, resource_change, 0, RESOURCE_DELETE_GROUP},
	{"nodegroups/*/attributes", "retrieve", GROUP, resource_list_items,
		.items = {"check", "rename", "all", "current"}},
	{"nodegroups/*/attributes/all", "retrieve", GROUP, resource_read_attributes, RESOURCE_ALL},
	{"nodegroups/*/attributes/all", "update", NOTHING, resource_change, RESOURCE_ALL,
		RESOURCE_SET_GROUP},
	{"nodegroups/*/attributes/current", "retrieve", GROUP, resource_read_attributes,
		RESOURCE_CURRENT},
	{"nodegroups/*/attributes/current", "update", NOTHING, resource_change, RESOURCE_CURRENT,
		RESOURCE_SET_GROUP},
	{"nodegroups/*/attributes/changed", "update", NOTHING, resource_change, RESOURCE_CHANGED,
		RESOURCE_SET_GROUP},
	{"nodegroups/*/attributes/check", "update", GROUP, resource_check_group},
	{"nodegroups/*/attributes/rename", "update", NOTHING, resource_change, 0,
		RESOURCE_RENAME_GROUP},
	{"users", "retrieve", NOTHING, resource_read_account},
	{"users", "create", NOTHING, resource_change_account},
	{"users/*", "retrieve", NOTHING, resource_read_account},
	{"users/*", "update", NOTHING, resource_change_account},
	{"users/*", "delete", NOTHING, resource_change_account},
	{"usergroups", "retrieve", NOTHING, resource_read_account},
	{"usergroups", "create", NOTHING, resource_change_account},
	{"usergroups/*", "retrieve", NOTHING, resource_read_account},
	{"usergroups/*", "update", NOTHING, resource_change_account},
	{"usergroups/*", "delete", NOTHING, resource_change_account},
	{"uuid", "retrieve", NOTHING, resource_read_uuid},
	{"uuid", "update", NOTHING, resource_change_uuid},
};

/* All other paths below a node or a noderange, whatever the operation (hardware.c). */
static const struct row hardware_of_node = {"nodes/*/…", "", NODE, resource_hardware};
static const struct row hardware_of_range = {"noderange/*/…", "", RANGE, resource_hardware};

/* ---- the life of a request ---- */

static void resources_stop_waiting(struct resource_request *request)
{
	loop_timer_free(TAKE(request->wait_timer));
	loop_defer_free(TAKE(request->begin));
}

static void resources_stop_evaluating(struct resource_request *request)
{
	noderange_progress_free(TAKE(request->progress));
	loop_defer_free(TAKE(request->again));
}

static void resource_request_free(struct resource_request *request)
{
	resources_stop_waiting(request);
	resources_stop_evaluating(request);
	if (request->write)
		request->database->forget(request->write, request->database->arg);
	if (request->founding)
		request->database->forget_founding(request->founding, request->database->arg);
	worker_forget(request->hashing);
	resource_write_free(request);
	loop_defer_free(request->more);
	free(request->names);
	free(request->sent_to);
	free(request->failure);
	list_del(&request->link);
	mem_wipe(request->path, strlen(request->path));
	free(request->path);
	free(request);
}

struct api_request *resource_hand_over(struct resource_request *request)
{
	struct api_request *req = request->req;

	resource_request_free(request);
	return req;
}

void resource_done(struct resource_request *request)
{
	api_request_done(resource_hand_over(request));
}

void resource_fail(struct resource_request *request, int rc, const char *text)
{
	api_request_error(resource_hand_over(request),
		rc == -ENOENT	? 404
		: rc == -EINVAL ? 400
		: rc == -EACCES ? 403
		: rc == -ENOSYS ? 501
				: 500,
		text);
}

void resource_note_written(struct resource_request *request, int rc)
{
	struct api_request *req = request->req;

	if ((rc != -EINPROGRESS && rc != -ETIMEDOUT) ||
		!audit_is_confluent(api_request_peer(req), api_request_message(req)))
		return;
	api_request_reply(req, json_new_object_with("maybe_stored", json_new_bool(true)));
}

static void resources_on_cancelled(void *arg)
{
	resource_done(arg);
}

static void resources_on_drained(void *arg)
{
	struct resource_request *request = arg;

	if (request->more)
		loop_defer_schedule(request->more);
}

const struct db *resource_db(struct resource_request *request)
{
	struct api_age age = {0};
	struct err why = {""};
	const struct db *db = request->database->read(&age, &why, request->database->arg);

	if (!db && request->database->empty && text_eq(request->operation, "retrieve"))
		db = request->database->empty(request->database->arg);
	if (!db)
		resource_fail(request, -EIO, why.text);
	else if (!age.current)
		api_request_stale(request->req, age.age, age.revision);
	return db;
}

json *resource_pair(const char *name, const char *text)
{
	json *object = json_new_object();

	json_set_str(object, name, text);
	return object;
}

void resource_reply_about(
	struct resource_request *request, const char *node, const char *name, json *value)
{
	json *frame = json_new_object_with(name, value);

	if (request->by_node)
		frame = json_new_object_with("databynode", json_new_object_with(node, frame));
	api_request_reply(request->req, frame);
}

static void resources_on_again(void *arg)
{
	struct resource_request *request = arg;

	loop_doing(request->loop, request->doing);
	request->serve(request);
}

void resource_again(struct resource_request *request)
{
	if (!request->again)
		request->again = loop_low_priority_new(request->loop, resources_on_again, request);
	loop_defer_schedule(request->again);
}

bool resource_nodes(struct resource_request *request, const struct db *db, struct bitset *ret)
{
	struct noderange_source source = db_noderange_source(db);
	struct err err = {""};
	uint32_t node;
	int rc;

	if (!request->by_node) {
		/* resources_check_scope() has found the node, but it may have been deleted since */
		if (db_node_find(db, request->scope, &node))
			bitset_add(ret, node);
		return true;
	}
	if (!request->progress)
		request->progress = noderange_progress_new();
	source.progress = request->progress;
	rc = noderange_evaluate(&source, request->scope, ret, &err);
	if (rc == -EAGAIN) {
		resource_again(request);
		return false;
	}
	if (rc == 0) {
		resources_stop_evaluating(request);
		return true;
	}
	err_wrap(&err, -ENOENT, "Target not found - Invalid Noderange");
	resource_fail(request, -ENOENT, err.text);
	return false;
}

/* ---- paths ---- */

static int resources_split(struct resource_request *request)
{
	char *at = request->path;

	while (*at == '/') {
		*at++ = '\0';
		if (!*at)
			break;
		if (request->n_parts == RESOURCE_PARTS_MAX)
			return -E2BIG;
		request->parts[request->n_parts++] = at;
		at += strcspn(at, "/");
	}
	if (request->n_parts == 1 && !*request->parts[0])
		request->n_parts = 0; /* "//" */
	return 0;
}

/* *ret_last is the index of the part that the last '*' stands for, or -1. */
static bool resources_matches(
	const struct resource_request *request, const char *pattern, int *ret_last)
{
	size_t i = 0;

	*ret_last = -1;
	if (!*pattern)
		return !request->n_parts;
	for (const char *p = pattern;; p++, i++) {
		size_t len = strcspn(p, "/");

		if (i == request->n_parts)
			return false;
		if (len == 1 && *p == '*')
			*ret_last = (int)i;
		else if (strlen(request->parts[i]) != len || memcmp(p, request->parts[i], len) != 0)
			return false;
		p += len;
		if (!*p)
			return i + 1 == request->n_parts;
	}
}

/* Turns /noderange/X/nodes/n1/… into /nodes/n1/…, which means the same. */
static void resources_drop_noderange(struct resource_request *request)
{
	if (request->n_parts < 4 || !text_eq(request->parts[0], "noderange") ||
		!text_eq(request->parts[2], "nodes"))
		return;
	memmove(request->parts, request->parts + 2,
		(request->n_parts - 2) * sizeof(*request->parts));
	request->n_parts -= 2;
}

/* False: the node or group of the path does not exist, and the request has failed. */
static bool resources_check_scope(struct resource_request *request, const struct row *row)
{
	char shown[TEXT_PRINTABLE_MAX];
	const struct db *db;
	struct err text;
	uint32_t found;

	if (row->scope != NODE && row->scope != GROUP)
		return true;
	db = resource_db(request);
	if (!db)
		return false;
	text_printable(request->scope, strlen(request->scope), shown);
	if (row->scope == NODE && !db_node_find(db, request->scope, &found))
		err_set(&text, 0, "Target not found - Invalid Node: ['nodes', '%s']", shown);
	else if (row->scope == GROUP && !db_group_find(db, request->scope, &found))
		err_set(&text, 0, "Target not found - Invalid nodegroup: %s not found", shown);
	else
		return true;
	resource_fail(request, -ENOENT, text.text);
	return false;
}

/* known: the path exists, but not with this operation. */
static void resources_refuse(struct resource_request *request, bool known)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err text;
	bool top = false; /* a row begins with the same part: upstream words that differently */

	for (size_t i = 0; i < ARRAY_SIZE(rows) && request->n_parts > 0 && !top; i++) {
		const char *rest = text_after(rows[i].pattern, request->parts[0]);

		top = rest && (!*rest || *rest == '/');
	}
	if (known) {
		err_set(&text, 0, "Bad Request - operation '%s' is not possible here",
			text_printable(request->operation, strlen(request->operation), shown));
		resource_fail(request, -EINVAL, text.text);
	} else {
		resource_fail(request, -ENOENT,
			top ? "Target not found - Invalid element requested" : "Target not found");
	}
}

static void resources_on_founded(int rc, const char *why, void *arg);

/* True: the request is a change, and waits for the database that is made for it. */
static bool resources_wait_for_founding(struct resource_request *request, const struct row *row)
{
	const struct api_database *database = request->database;
	bool changes = row->serve == resource_change || row->serve == resource_change_account ||
		       row->serve == resource_change_uuid;

	if (changes && database->found)
		request->founding = database->found(resources_on_founded, request, database->arg);
	return request->founding != NULL;
}

static void resources_serve_row(
	struct resource_request *request, const struct row *row, const char *scope)
{
	request->doing = row->pattern;
	loop_doing(request->loop, request->doing);
	request->scope = scope;
	request->by_node = row->scope == RANGE;
	request->about_group = request->n_parts && text_eq(request->parts[0], "nodegroups");
	request->listing = row->listing;
	request->change = row->change;
	request->items = row->items;
	request->serve = row->serve;
	if (!resources_wait_for_founding(request, row) && resources_check_scope(request, row))
		request->serve(request);
}

static void resources_dispatch(struct resource_request *request)
{
	bool known = false;
	int last;

	if (resource_is_own(request)) {
		resource_own(request);
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		if (!resources_matches(request, rows[i].pattern, &last))
			continue;
		known = true;
		if (!text_eq(rows[i].operation, request->operation))
			continue;
		resources_serve_row(request, &rows[i], last < 0 ? "" : request->parts[last]);
		return;
	}
	if (!known && resource_is_hardware(request))
		resources_serve_row(request,
			text_eq(request->parts[0], "nodes") ? &hardware_of_node
							    : &hardware_of_range,
			request->parts[1]);
	else
		resources_refuse(request, known);
}

/* ---- waiting for the database ---- */

bool resource_database_is_starting(const struct api_database *database)
{
	return database->starting && database->starting(database->arg);
}

static void resources_set_timeout(struct resource_request *request)
{
	const struct api_database *d = request->database;

	request->loaded = d->progress(d->arg);
	loop_timer_after(request->wait_timer, d->wait_max ? d->wait_max : WAIT_MAX);
}

static void resources_on_begin(void *arg)
{
	struct resource_request *request = arg;

	resources_stop_waiting(request);
	resources_dispatch(request);
}

/* A request waits as long as the cache of the database grows. */
static void resources_on_timeout(void *arg)
{
	struct resource_request *request = arg;
	const struct api_database *d = request->database;

	if (resource_database_is_starting(d) && d->progress(d->arg) != request->loaded)
		resources_set_timeout(request);
	else
		resources_on_begin(request);
}

/* The list of what there is needs no database. */
static void resources_begin(struct resource_request *request)
{
	if (!request->n_parts || !resource_database_is_starting(request->database)) {
		resources_dispatch(request);
		return;
	}
	request->doing = "deferred request";
	request->begin = loop_low_priority_new(request->loop, resources_on_begin, request);
	request->wait_timer =
		loop_timer_new(request->loop, "request", resources_on_timeout, request);
	resources_set_timeout(request);
}

static void resources_on_founded(int rc, const char *why, void *arg)
{
	struct resource_request *request = arg;

	request->founding = NULL;
	if (rc < 0)
		resource_fail(request, -EIO, why);
	else
		resources_begin(request);
}

void api_resources_set_hardware(
	struct api_resources *resources, const struct api_hardware *hardware)
{
	resources->hardware = hardware;
}

void api_resources_changed(struct api_resources *resources)
{
	struct resource_request *request;

	if (resource_database_is_starting(resources->database))
		return;
	list_foreach (request, &resources->requests, link) {
		if (request->begin)
			loop_defer_schedule(request->begin);
	}
}

void api_resources_serve(struct api_resources *resources, struct api_request *req,
	const char *operation, const char *path, const json *parameters)
{
	static const struct api_request_hooks hooks = {
		.cancelled = resources_on_cancelled, .drained = resources_on_drained};
	struct resource_request *request = xcalloc(1, sizeof(*request));

	request->loop = resources->loop;
	request->req = req;
	request->database = resources->database;
	request->hardware = resources->hardware;
	request->operation = operation;
	request->parameters = parameters;
	request->path = xstrdup(path);
	request->scope = "";
	list_add_tail(&resources->requests, &request->link);
	api_request_watch(req, &hooks, request);
	if (resources_split(request) < 0) {
		resource_fail(request, -ENOENT, "Target not found - Invalid element requested");
		return;
	}
	resources_drop_noderange(request);
	resources_begin(request);
}

struct api_resources *api_resources_new(struct loop *loop, const struct api_database *database)
{
	struct api_resources *resources = xcalloc(1, sizeof(*resources));

	resources->loop = loop;
	resources->database = database;
	list_init(&resources->requests);
	return resources;
}

void api_resources_free(struct api_resources *resources)
{
	struct resource_request *request;

	if (!resources)
		return;
	while ((request = list_first(&resources->requests, struct resource_request, link)))
		resource_done(request);
	free(resources);
}
