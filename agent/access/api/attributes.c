/*
 * The attributes of a node or group, one frame each, sorted by name (strcmp()). `current` lists the attributes that
 * are set; `all` also those of the catalogue (expression/catalog.h) that are not. The database stores neither
 * the latter nor the lists `groups` and `nodes`, so both are merged into the stored values as they are passed.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "model/db_catalog.h"

/* Bytes of one node or group that are sent at once. All of a very large one would overflow the connection's queue. */
#define PART_MAX ((size_t)1 << 20)

/* The node or group whose attributes are being sent. */
struct attributes_output {
	struct resource_request *request;
	const struct db *db;
	const char *object;
	uint32_t number;
	bool group;
	size_t row;	   /* of the catalogue: the next one to be merged */
	const char *after; /* attributes up to this one were sent before; NULL: none */
	size_t bytes;
};

/* False: the node or group does not exist any more. */
static bool attributes_begin(struct attributes_output *out, struct resource_request *request,
	const struct db *db, const char *object)
{
	*out = (struct attributes_output){
		.request = request, .db = db, .object = object, .group = request->about_group};
	return out->group ? db_group_find(db, object, &out->number)
			  : db_node_find(db, object, &out->number);
}

/* ---- one value ---- */

static json *attributes_list_of_groups(const struct db *db, uint32_t node)
{
	const uint32_t *groups;
	size_t n = db_node_groups(db, node, &groups);
	json *list = json_new_array();

	for (size_t i = 0; i < n; i++)
		json_add_str(list, db_group_name(db, groups[i]));
	return list;
}

static json *attributes_list_of_members(const struct db *db, uint32_t group)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	CLEANUP(freep) const char **names = NULL;
	size_t n = db_sorted(db, db_group_members(db, group), &sorted);

	names = xcalloc(n + 1, sizeof(*names));
	for (size_t i = 0; i < n; i++)
		names[i] = db_node_name(db, sorted[i]);
	return json_new_texts(names, n);
}

static void attributes_set_text(json *object, const struct attribute *row, const char *text)
{
	int64_t number;

	if (row && row->kind == ATTRIBUTE_INTEGER && num_i64(text, &number) == 0)
		json_set_number(object, "value", number);
	else if (row && row->kind == ATTRIBUTE_BOOLEAN && *text)
		json_set_bool(object, "value", attribute_truth(text));
	else
		json_set_str(object, "value", text);
}

static void attributes_set_evaluated(
	json *object, const struct attributes_output *out, const struct db_value *value)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err why = {""};

	if (db_node_text(out->db, out->number, value, &text, &why) == 0)
		json_set_str(object, "value", buf_cstr(&text));
	else
		json_set_str(object, "broken", why.text);
}

/* True: a hash that was set to nothing. No password fits it, and it overrides the hash of a group. */
static bool attributes_is_emptied(const struct attribute *row, const struct db_value *value)
{
	return row && row->kind == ATTRIBUTE_HASH && value->kind == DB_HIDDEN && value->len == 0;
}

static json *attributes_value(const struct attributes_output *out, const struct attribute *row,
	const struct db_value *value)
{
	json *object = json_new_object();

	switch (value->kind) {
	case DB_UNSET:
		if (row && attribute_hidden(row))
			json_set_bool(object, "isset", false);
		else
			json_set_null(object, "value");
		break;
	case DB_HIDDEN:
		json_set_bool(object, "isset", !attributes_is_emptied(row, value));
		break;
	case DB_PLAIN:
		attributes_set_text(object, row, value->text);
		break;
	case DB_EXPRESSION:
	case DB_BROKEN:
		json_set_str(object, "expression", value->text);
		break;
	}
	if (value->inherited)
		json_set_str(object, "inheritedfrom", db_group_name(out->db, value->group));
	if (!out->group && (value->kind == DB_EXPRESSION || value->kind == DB_BROKEN))
		attributes_set_evaluated(object, out, value);
	return object;
}

/* ---- selection ---- */

static bool attributes_below(const char *wanted, const char *name)
{
	size_t len = strlen(wanted);

	return strncasecmp(wanted, name, len) == 0 && (name[len] == '.' || !name[len]);
}

static bool attributes_is_wanted(const struct resource_request *request, const char *name)
{
	for (size_t i = 0; i < request->n_wanted; i++) {
		if (attributes_below(request->wanted[i], name) ||
			fnmatch(request->wanted[i], name, FNM_CASEFOLD) == 0)
			return true;
	}
	return request->n_wanted == 0;
}

/* Reads the parameter {"attributes":[…]}, if there is one; false: the request has failed. */
static bool attributes_read_wanted(struct resource_request *request)
{
	const json *list = json_get(request->parameters, "attributes");
	const json *it;

	request->n_wanted = 0;
	json_foreach (it, list) {
		const char *text = json_text(it);

		if (!text || strlen(text) > ATTRIBUTE_NAME_MAX ||
			request->n_wanted == RESOURCE_WANTED_MAX) {
			resource_fail(request, -EINVAL,
				"Bad Request - attributes must be a list of at most 64 names");
			return false;
		}
		request->wanted[request->n_wanted++] = text;
	}
	return true;
}

/* ---- all attributes of an object ---- */

static void attributes_reply(struct attributes_output *out, const char *name, json *value)
{
	const json *it;

	json_foreach (it, value)
		out->bytes += json_text(it) ? strlen(json_text(it)) : 0;
	out->bytes += strlen(out->object) + strlen(name);
	resource_reply_about(out->request, out->object, name, value);
}

/* Sends an attribute that the database has no value of: a list, or for `all`, one that is not set. */
static void attributes_reply_unstored(struct attributes_output *out, const struct attribute *row)
{
	static const struct db_value unset = {.kind = DB_UNSET, .text = ""};
	bool all = out->request->listing == RESOURCE_ALL;

	if (!(out->group ? row->on_group : row->on_node) || strchr(row->name, '*') ||
		!attributes_is_wanted(out->request, row->name))
		return;
	/* groups had no lock before 0.4.0, and the listing of those that have none stays the same */
	if (out->group && text_eq(row->name, "deployment.lock"))
		return;
	/* Likewise for this attribute of 0.5.0, unless the request selects it. */
	if (!out->request->n_wanted && text_eq(row->name, "collective.preferredmanager"))
		return;
	if (!out->group && text_eq(row->name, "groups")) {
		attributes_reply(out, row->name, attributes_list_of_groups(out->db, out->number));
	} else if (out->group && text_eq(row->name, "nodes")) {
		if (all || !bitset_empty(db_group_members(out->db, out->number)))
			attributes_reply(
				out, row->name, attributes_list_of_members(out->db, out->number));
	} else if (out->group && text_eq(row->name, "noderange") &&
		   *db_group_noderange(out->db, out->number)) {
		struct db_value value = {
			.kind = DB_PLAIN, .text = db_group_noderange(out->db, out->number)};

		attributes_reply(out, row->name, attributes_value(out, row, &value));
	} else if (all) {
		attributes_reply(out, row->name, attributes_value(out, row, &unset));
	}
}

/* Sends the rows of the catalogue that sort before name, and skips the row of that name. NULL: sends the rest. */
static void attributes_merge_rows(struct attributes_output *out, const char *name)
{
	const struct attribute *row;
	int order;

	while ((row = catalog_at(db_catalog(out->db), out->row))) {
		order = name ? strcmp(row->name, name) : -1;
		if (order > 0)
			return;
		out->row++;
		if (order == 0)
			return;
		if (!out->after || strcmp(row->name, out->after) > 0)
			attributes_reply_unstored(out, row);
	}
}

static bool attributes_on_value(const char *name, const struct db_value *value, void *arg)
{
	struct attributes_output *out = arg;
	const struct attribute *row;

	if (out->after && strcmp(name, out->after) <= 0)
		return true;
	row = db_attribute(out->db, name);
	attributes_merge_rows(out, name);
	if (attributes_is_wanted(out->request, name) &&
		(out->request->listing == RESOURCE_ALL || !attributes_is_emptied(row, value)))
		attributes_reply(out, name, attributes_value(out, row, value));
	if (out->bytes < PART_MAX)
		return true;
	out->request->sent_to = xstrdup(name);
	return false;
}

void resource_emit_attributes(
	struct resource_request *request, const struct db *db, const char *object)
{
	CLEANUP(freep) char *after = TAKE(request->sent_to);
	struct attributes_output out;

	if (!attributes_begin(&out, request, db, object))
		return;
	out.after = after;
	if (out.group)
		db_group_each(db, out.number, attributes_on_value, &out);
	else
		db_node_each(db, out.number, attributes_on_value, &out);
	if (!request->sent_to)
		attributes_merge_rows(&out, NULL);
}

void resource_read_attributes(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct db *db;

	if (!attributes_read_wanted(request))
		return;
	if (request->about_group) {
		resource_stream(request, &request->scope, 1, resource_emit_attributes);
		return;
	}
	db = resource_db(request);
	if (db && resource_nodes(request, db, &nodes))
		resource_stream_nodes(request, db, &nodes, resource_emit_attributes);
}

/* ---- one attribute ---- */

void resource_emit_attribute(
	struct resource_request *request, const struct db *db, const char *object, const char *name)
{
	const struct attribute *row = db_attribute(db, name);
	struct attributes_output out;
	struct db_value value;

	if (!row)
		row = attribute_find(name);
	if (!attributes_begin(&out, request, db, object))
		return;
	if (row && (row->kind == ATTRIBUTE_LIST || row->kind == ATTRIBUTE_NODERANGE)) {
		attributes_reply_unstored(&out, row);
		return;
	}
	if (out.group)
		db_group_own(db, out.number, name, &value);
	else
		db_node_value(db, out.number, name, &value);
	attributes_reply(&out, name, attributes_value(&out, row, &value));
}

static void attributes_emit_lock(
	struct resource_request *request, const struct db *db, const char *name)
{
	struct db_value value = {.text = ""};
	uint32_t node;

	if (!db_node_find(db, name, &node))
		return;
	db_node_value(db, node, "deployment.lock", &value);
	resource_reply_about(request, name, "lock",
		resource_pair("value", *value.text ? value.text : "unlocked"));
}

void resource_read_lock(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct db *db = resource_db(request);

	if (db && resource_nodes(request, db, &nodes))
		resource_stream_nodes(request, db, &nodes, attributes_emit_lock);
}
