#include "config.h"
#include "cli/enable/hardware_read.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_groups.h"
#include "cli/frame/client.h"
#include "cli/frame/output.h"

/* Confluent answers nobody else while it works on a request. */
#define BATCH	 250
#define REDACTED "*REDACTED*"

struct reading {
	struct client *client;
	json *groups, *nodes; /* as in main.json */
	size_t secrets;
	/* of the present request */
	char **names;
	size_t n_names;
	json *objects; /* by name of node */
	json *group;
	struct err *err;
};

static int reading_refused(const struct reading *r, const json *frame)
{
	const char *text = json_text(json_at(frame, "error"));

	return err_set(r->err, -EPROTO, "confluent refuses to list its nodes: %s",
		text ? text : "no reason given");
}

static int reading_request(struct reading *r, const char *path, client_frame_fn *on_frame)
{
	CLEANUP(json_freep) json *done = NULL;

	return client_request(r->client, "retrieve", path, NULL, on_frame, r, &done, r->err);
}

/* ---- names ---- */

static int reading_on_name(const json *frame, void *arg)
{
	struct reading *r = arg;
	const char *href = json_text(json_at(frame, "item/href"));
	char *name;

	if (!href)
		return reading_refused(r, frame);
	name = xstrndup(href, strcspn(href, "/"));
	r->names = xgrow(r->names, r->n_names, sizeof(*r->names));
	r->names[r->n_names++] = name;
	if (name_object_check(name, "node or group", r->err) == 0)
		return 0;
	return err_wrap(
		r->err, -EINVAL, "confluent has a name that can't be imported: rename it there");
}

static void reading_forget_names(struct reading *r)
{
	for (size_t i = 0; i < r->n_names; i++)
		free(r->names[i]);
	free(TAKE(r->names));
	r->n_names = 0;
}

/* ---- attributes ---- */

/* Adds an attribute in the form that a backup has. */
static void reading_add(struct reading *r, json *object, const json *item)
{
	const char *name = json_name(item), *expression = json_text(json_at(item, "expression"));
	const json *value = json_at(item, "value");
	const char *group = json_text(json_at(item, "inheritedfrom"));
	bool set = false;

	if (group && object != r->group) {
		object = (json *)json_get(object, RESTORE_INHERITED);
		if (json_get(item, "isset")) {
			json_set_str(object, name, group);
			return;
		}
	}
	if (json_is_array(item)) {
		if (text_eq(name, object == r->group ? "nodes" : "groups"))
			json_set(object, name, json_clone(item));
	} else if (json_bool(item, "isset", &set, NULL) == 0) {
		if (set)
			json_set_str(object, name, REDACTED);
		r->secrets += set;
	} else if (expression) {
		json_set_str(json_set(object, name, json_new_object()), "expression", expression);
	} else if (value) {
		json_set(json_set(object, name, json_new_object()), "value", json_clone(value));
	}
}

static int reading_on_node(const json *frame, void *arg)
{
	struct reading *r = arg;
	const json *nodes = json_at(frame, "databynode"), *node, *item;

	if (!nodes)
		return reading_refused(r, frame);
	json_foreach (node, nodes) {
		json *object = (json *)(uintptr_t)json_get(r->objects, json_name(node));

		if (!object)
			object = json_set(r->objects, json_name(node),
				json_new_object_with(RESTORE_INHERITED, json_new_object()));
		if (json_get(node, "errorcode"))
			return reading_refused(r, node);
		json_foreach (item, node)
			reading_add(r, object, item);
	}
	return 0;
}

static int reading_on_group(const json *frame, void *arg)
{
	struct reading *r = arg;
	const json *item;

	if (json_get(frame, "errorcode"))
		return reading_refused(r, frame);
	json_foreach (item, frame)
		reading_add(r, r->group, item);
	return 0;
}

static int reading_groups(struct reading *r)
{
	int rc = reading_request(r, "/nodegroups/", reading_on_name);

	for (size_t i = 0; i < r->n_names && rc == 0; i++) {
		CLEANUP(freep)
		char *path = xasprintf("/nodegroups/%s/attributes/current", r->names[i]);

		r->group = json_set(r->groups, r->names[i], json_new_object());
		rc = reading_request(r, path, reading_on_group);
		/* Confluent leaves out an empty list. */
		if (!json_get(r->group, "nodes"))
			json_set(r->group, "nodes", json_new_array());
	}
	reading_forget_names(r);
	return rc;
}

static int reading_some_nodes(struct reading *r, size_t from, size_t to)
{
	CLEANUP(buf_done) struct buf path = BUF_INIT(BATCH * (size_t)(NAME_OBJECT_MAX + 1) + 64);
	const json *node;
	int rc = buf_str(&path, "/noderange/");

	for (size_t i = from; i < to && rc == 0; i++)
		rc = buf_printf(&path, "%s%s", i > from ? "," : "", r->names[i]);
	if (rc == 0)
		rc = buf_str(&path, "/attributes/current");
	r->objects = json_new_object();
	if (rc == 0)
		rc = reading_request(r, buf_cstr(&path), reading_on_node);
	json_foreach (node, r->objects)
		json_set(r->nodes, json_name(node), json_clone(node));
	json_free(TAKE(r->objects));
	return rc;
}

static int reading_nodes(struct reading *r)
{
	int rc = reading_request(r, "/nodes/", reading_on_name);

	for (size_t i = 0; i < r->n_names && rc == 0; i += BATCH)
		rc = reading_some_nodes(r, i, MIN(i + BATCH, r->n_names));
	reading_forget_names(r);
	return rc;
}

int hardware_read(const char *socket, const char *folder, FILE *notes, struct hardware_read *ret,
	struct err *err)
{
	CLEANUP(json_freep) json *members = json_new_object();
	CLEANUP(json_freep) json *dump = json_new_object();
	CLEANUP(json_freep) json *lines = json_new_array();
	struct dump_files *files = dump_files_new(false);
	struct reading r = {.err = err};
	const json *it;
	int rc = client_open_confluent(socket, &r.client, err);

	r.groups = json_set(dump, "nodegroups", json_new_object());
	r.nodes = json_set(dump, "nodes", json_new_object());
	if (rc == 0)
		rc = reading_groups(&r);
	if (rc == 0)
		rc = reading_nodes(&r);
	restore_groups_reconcile(dump, lines);
	if (rc == 0 && notes)
		output_print_lines(notes, "", lines, "");
	json_foreach (it, r.groups)
		dump_files_group(files, json_name(it), it);
	json_foreach (it, r.nodes)
		dump_files_node(files, json_name(it), it);
	ret->secrets = r.secrets;
	dump_files_count(files, &ret->nodes, &ret->groups);
	if (rc == 0 && folder)
		rc = dump_files_write(files, folder, members, NULL, err);
	client_free(r.client);
	dump_files_free(files);
	return rc;
}

int hardware_read_names(const char *socket, size_t *ret_nodes, struct err *err)
{
	struct reading r = {.err = err};
	int rc = client_open_confluent(socket, &r.client, err);

	if (rc == 0)
		rc = reading_request(&r, "/nodes/", reading_on_name);
	*ret_nodes = r.n_names;
	reading_forget_names(&r);
	client_free(r.client);
	return rc;
}
