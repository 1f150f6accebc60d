#include "config.h"
#include "bridge/translate.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/mirror.h"
#include "model/db.h"
#include "plan/plan_apikey.h"
#include "wire/envelope.h"

#define NAMES_MAX ((size_t)64 << 10) /* bytes of the nodes in one request */

struct work {
	const char *member;
	const struct mirror *mirror;
	struct translation *ret;
	struct err *err;
	const char *folder;  /* "nodes", "users" and so on */
	const json *args[5]; /* those after the tenant */
	/* Nodes that get the same request are collected. */
	struct buf names;
	const char *operation, *suffix;
	json *parameters;
};

static bool work_on_nodes(const struct work *w)
{
	return text_eq(w->folder, "nodes");
}

static void work_flush(struct work *w)
{
	const char *names = buf_cstr(&w->names);
	const char *folder = work_on_nodes(w) && strchr(names, ',') ? "noderange" : w->folder;
	json *parameters = TAKE(w->parameters);

	if (*names && text_eq(w->operation, "create")) {
		json_set_str(parameters, "name", names);
		json_add(w->ret->requests, dialog_request("create", parameters, "/%s", folder));
	} else if (*names) {
		json_add(w->ret->requests, dialog_request(w->operation, parameters, "/%s/%s%s",
						   folder, names, w->suffix));
	}
	buf_reset(&w->names);
}

/* A name becomes part of a path. The agent has the further rules for those of users. */
static int work_check_name(const struct work *w, const char *name)
{
	if (!name)
		return err_set(w->err, -EINVAL, "a name must be a string");
	if (text_starts(w->folder, "node"))
		return name_object_check(name, work_on_nodes(w) ? "node" : "group", w->err);
	return *name && !strchr(name, '/')
		       ? 0
		       : err_set(w->err, -EINVAL, "a name must not be empty, or have '/'");
}

/* Takes the parameters. */
static int work_add(struct work *w, const char *operation, const char *name, const char *suffix,
	json *parameters)
{
	int rc = work_check_name(w, name);
	bool joins;

	if (rc < 0 || (work_on_nodes(w) && !text_eq(operation, "create") &&
			      mirror_is_placeholder(w->mirror, name))) {
		json_wipe(parameters);
		return rc;
	}
	/* in a noderange a name with '-' may be a range */
	joins = work_on_nodes(w) && w->names.len > 0 && w->names.len < NAMES_MAX &&
		!strchr(name, '-') && !strchr(buf_cstr(&w->names), '-') &&
		text_eq(operation, w->operation) && text_eq(suffix, w->suffix) &&
		(!parameters || json_equal(parameters, w->parameters));
	if (!joins)
		work_flush(w);
	json_wipe(w->parameters);
	w->parameters = parameters;
	w->operation = operation;
	w->suffix = suffix;
	return buf_printf(&w->names, "%s%s", joins ? "," : "", name);
}

/* ---- nodes and groups ---- */

static void work_note_attribute(struct work *w, const char *name)
{
	w->ret->everywhere |= text_starts(name, "deployment.") || text_eq(name, APIKEY_HASH) ||
			      text_eq(name, APIKEY_TOKEN);
}

/* A node's report is whatever its installer has printed, and must not be refused for a control character. */
static json *report_printable(const json *value)
{
	CLEANUP(freep) char *text = xstrdup(json_text(value));

	for (char *c = text; *c; c++) {
		if (((unsigned char)*c < ' ' && *c != '\n' && *c != '\t') || *c == 0x7f)
			*c = ' ';
	}
	return json_new_str(text);
}

/* Discovery names its own member as the manager if its view has none, along with what it has learnt of the BMC. */
static bool is_claim(const struct work *w, const json *attributes)
{
	const json *manager = json_get(attributes, DB_MANAGER);
	bool identified = json_get(attributes, "id.uuid") || json_get(attributes, "id.serial");
	bool pinned = json_get(attributes, "pubkeys.tls_hardwaremanager");

	if (!work_on_nodes(w))
		return false;
	if (manager)
		return text_eq(json_text(manager), w->member) && (identified || pinned);
	return identified && pinned && mirror_is_borrowed(w->mirror, json_name(attributes));
}

/* The hash of a key that a node has registered with its token; NULL: the write is another one. */
static const char *registered_key(const struct work *w, const json *attributes)
{
	return work_on_nodes(w) && json_count(attributes) == 1 &&
			       mirror_has_given(w->mirror, json_name(attributes), APIKEY_TOKEN)
		       ? message_text(attributes, APIKEY_HASH "/hashvalue")
		       : NULL;
}

/* Returns the arguments of the operation. */
static json *work_operation(struct work *w, const char *operation)
{
	json *arguments = json_new_object();

	work_flush(w);
	json_set_str(arguments, "operation", operation);
	json_add(w->ret->requests, envelope_new_collective(arguments));
	return arguments;
}

static json *work_parameters(struct work *w, const json *attributes, bool claim)
{
	json *parameters = json_new_object();
	const json *at;

	json_foreach(at, attributes)
	{
		const char *name = json_name(at);
		bool list = text_eq(name, "groups") || text_eq(name, "nodes") ||
			    text_eq(name, "noderange");

		work_note_attribute(w, name);
		if (json_is_null(at) || text_eq(name, "id.index") ||
			(claim && text_eq(name, DB_MANAGER)))
			continue;
		/* a bare text is literal here, and may be an expression on the socket */
		if (list || json_is_object(at))
			json_set(parameters, name, json_clone(at));
		else
			json_set(json_set(parameters, name, json_new_object()), "value",
				json_text(at) && text_starts(name, "deployment.state")
					? report_printable(at)
					: json_clone(at));
	}
	return parameters;
}

static int set_one(struct work *w, const json *attributes, bool create)
{
	const char *name = json_name(attributes);
	const char *hash = registered_key(w, attributes);
	bool claim = !create && is_claim(w, attributes);
	CLEANUP(json_wipep) json *parameters = NULL;
	int rc = work_check_name(w, name);

	if (rc == 0 && (!json_is_object(attributes) || json_get(attributes, "name")))
		rc = err_set(w->err, -EINVAL, "the attributes of %s are invalid", name);
	if (rc < 0)
		return rc;
	parameters = work_parameters(w, attributes, claim);
	if (claim)
		json_set_str(work_operation(w, "claim"), "noderange", name);
	if (hash) {
		json *arguments = work_operation(w, "apikey");

		json_set_str(arguments, "node", name);
		json_set_str(arguments, "hash", hash);
		return 0;
	}
	if (create || json_first(parameters))
		rc = work_add(w, create ? "create" : "update", name, "/attributes/current",
			TAKE(parameters));
	return rc;
}

static int set_attributes(struct work *w)
{
	const json *at;
	bool create;
	int rc = json_is_object(w->args[0]) ? 0 : -EINVAL;

	json_as_bool(w->args[1], &create);
	for (at = json_first(w->args[0]); at && rc == 0; at = json_next(at))
		rc = set_one(w, at, create);
	return rc;
}

/* For one name, or an array of them. */
static int work_add_each(
	struct work *w, const char *operation, const char *suffix, const json *what)
{
	const json *names = w->args[0];
	int rc = 0;

	if (!json_is_array(names))
		return work_add(
			w, operation, json_text(names), suffix, what ? json_clone(what) : NULL);
	for (const json *at = json_first(names); at && rc == 0; at = json_next(at))
		rc = work_add(w, operation, json_text(at), suffix, what ? json_clone(what) : NULL);
	return rc;
}

static int clear_attributes(struct work *w)
{
	CLEANUP(json_freep) json *parameters = json_new_object();
	const json *at;

	json_foreach(at, w->args[1])
	{
		if (!json_text(at))
			return -EINVAL;
		work_note_attribute(w, json_text(at));
		json_set_null(parameters, json_text(at));
	}
	return json_first(parameters)
		       ? work_add_each(w, "update", "/attributes/current", parameters)
		       : 0;
}

static int delete_objects(struct work *w)
{
	return work_add_each(w, "delete", "", NULL);
}

static int rename_objects(struct work *w)
{
	int rc = json_is_object(w->args[0]) ? 0 : -EINVAL;

	for (const json *at = json_first(w->args[0]); at && rc == 0; at = json_next(at)) {
		json *parameters;

		/* a valid name has no braces, so it stays literal */
		rc = work_check_name(w, json_text(at));
		if (rc < 0)
			break;
		parameters = json_new_object();
		json_set_str(parameters, "rename", json_text(at));
		rc = work_add(w, "update", json_name(at), "/attributes/rename", parameters);
	}
	return rc;
}

/* ---- users and their groups ---- */

/* name, role; for a user also id, display name, further attributes */
static int create_account(struct work *w)
{
	const char *role = json_text(w->args[1]);
	json *parameters = json_is_object(w->args[4]) ? json_clone(w->args[4]) : json_new_object();

	json_remove(parameters, "name");
	if (!json_get(parameters, "role"))
		json_set_str(parameters, "role", role ? role : "Administrator");
	if (json_text(w->args[3]) && !json_get(parameters, "displayname"))
		json_set_str(parameters, "displayname", json_text(w->args[3]));
	return work_add(w, "create", json_text(w->args[0]), "", parameters);
}

static int set_account(struct work *w)
{
	return json_is_object(w->args[1])
		       ? work_add(w, "update", json_text(w->args[0]), "", json_clone(w->args[1]))
		       : -EINVAL;
}

static const struct {
	const char *function; /* after "_rpc_master_" */
	const char *folder;
	int (*translate)(struct work *w);
} calls[] = {
	{"set_node_attributes", "nodes", set_attributes},
	{"clear_node_attributes", "nodes", clear_attributes},
	{"del_nodes", "nodes", delete_objects},
	{"rename_nodes", "nodes", rename_objects},
	{"set_group_attributes", "nodegroups", set_attributes},
	{"clear_group_attributes", "nodegroups", clear_attributes},
	{"del_groups", "nodegroups", delete_objects},
	{"rename_nodegroups", "nodegroups", rename_objects},
	{"create_user", "users", create_account},
	{"set_user", "users", set_account},
	{"del_user", "users", delete_objects},
	{"create_usergroup", "usergroups", create_account},
	{"set_usergroup", "usergroups", set_account},
	{"del_usergroup", "usergroups", delete_objects},
};

static int translate_as(size_t row, const json *args, struct work *w)
{
	const json *at = json_first(args);
	int rc;

	w->folder = calls[row].folder;
	w->ret->everywhere = text_starts(w->folder, "user");
	if (!json_is_array(args) || !json_is_null(at))
		return -EINVAL;
	for (size_t i = 0; at && i < ARRAY_SIZE(w->args); i++)
		w->args[i] = at = json_next(at);
	rc = calls[row].translate(w);
	work_flush(w);
	return rc;
}

int translate(const json *call, const char *member, const struct mirror *mirror,
	struct translation *ret, struct err *err)
{
	const char *function = message_text(call, "function");
	const char *verb = function ? text_after(function, "_rpc_master_") : NULL;
	struct work w = {member, mirror, ret, err, .names = BUF_INIT(2 * NAMES_MAX)};
	size_t row = 0;
	int rc;

	while (row < ARRAY_SIZE(calls) && !text_eq(verb, calls[row].function))
		row++;
	if (row == ARRAY_SIZE(calls))
		return err_set(err, -EINVAL,
			"confluent can change only nodes, groups and users of this collective; "
			"for anything else use the command collective");
	*ret = (struct translation){.requests = json_new_array()};
	err_set(err, 0, "the arguments of %s are invalid, or a value is not UTF-8 text", verb);
	rc = translate_as(row, json_get(call, "args"), &w);
	buf_done(&w.names);
	if (rc < 0)
		json_wipe(TAKE(ret->requests));
	return rc < 0 ? -EINVAL : 0;
}
