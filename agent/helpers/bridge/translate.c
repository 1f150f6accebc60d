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
#include "bridge/pack.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/deployment.h"
#include "wire/envelope.h"
#include "wire/plain.h"

#define NAMES_MAX ((size_t)64 << 10) /* bytes of the nodes in one request */
/* Upstream's nodes send a word as their state, and about 1 KiB as a key that their TPM has sealed. */
#define REPORT_MAX 4096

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
		       : err_set(w->err, -EINVAL, "a name must not be empty or contain '/'");
}

static void work_need(struct work *w, const char *name)
{
	CLEANUP(freep) char *account = xasprintf("%s/%s", w->folder, name);

	if (text_eq(w->folder, "nodegroups") || json_count(w->ret->needs) == MIRROR_CALL_MAX)
		json_free(TAKE(w->ret->needs));
	if (w->ret->needs)
		json_add_str(w->ret->needs, work_on_nodes(w) ? name : account);
}

/* Takes the parameters. */
static int work_add(struct work *w, const char *operation, const char *name, const char *suffix,
	json *parameters)
{
	int rc = work_check_name(w, name);
	bool joins;

	if (rc < 0) {
		json_wipe(parameters);
		return rc;
	}
	work_need(w, name);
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
	/* No step of a node depends on these. */
	if (text_starts(name, DEPLOYMENT_STATE) || text_eq(name, DEPLOYMENT_CLIENT))
		return;
	w->ret->everywhere |= text_starts(name, "deployment.") || text_eq(name, APIKEY_HASH) ||
			      text_eq(name, APIKEY_TOKEN);
}

/* Returns the string that is stored for a value. A node's report is whatever its installer has printed: control characters
 * become spaces there. Other values lose them, as in an import. What a node sends is cut off, because an error could end its
 * deployment. */
static json *value_text(const char *name, const json *value)
{
	bool report = text_starts(name, DEPLOYMENT_STATE);
	bool of_node = report || text_eq(name, DEPLOYMENT_CLIENT) || text_eq(name, APIKEY_SEALED);
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(8 * PACK_MAX);
	size_t kept = 0, size = 0;

	if (plain_print(value, &b) < 0)
		return json_clone(value);
	for (size_t i = 0, len; i < b.len; i += len) {
		char *c = b.data + i;
		size_t n = len = MAX(text_char_len(c, b.len - i), (size_t)1);

		if (attribute_check_text(c, len, NULL) < 0) {
			*c = ' ';
			n = report ? 1 : 0;
		}
		/* braces take two bytes in etcd, the others in the request */
		size += strchr("{}\"\\\n\t", *c) ? 2 : n;
		if (of_node && size > REPORT_MAX)
			break;
		memmove(b.data + kept, c, n);
		kept += n;
	}
	buf_cut(&b, kept);
	return json_new_str(buf_cstr(&b));
}

/* Returns the parameter for what confluent would store in an attribute that is no list. A bare string is literal here,
 * and could be an expression on the socket. */
static json *value_parameter(const char *name, const json *item)
{
	const struct attribute *row = attribute_find(name);
	const json *expression = json_get(item, "expression"), *value = json_get(item, "value");
	bool report = text_starts(name, DEPLOYMENT_STATE);
	json *parameter;

	/* a hash has its own members, and a secret that was altered would be worthless */
	if (attribute_hidden(row) && json_is_object(item))
		return json_clone(item);
	parameter = json_new_object();
	if (attribute_hidden(row))
		json_set(parameter, "value", json_clone(item));
	else if (json_text(expression)) /* a node must not be able to store one */
		json_set(parameter, report ? "value" : "expression", value_text(name, expression));
	else if (value || (json_is_object(item) && !json_first(item)))
		json_set(parameter, "value", value_text(name, value));
	else
		json_set(parameter, "value", value_text(name, item));
	return parameter;
}

/* Returns the name for an alias, or NULL if the attribute can't be changed. */
static const char *changeable_name(const char *given)
{
	const char *name = attribute_unalias(given);

	return text_eq(name, "id.index") || text_eq(name, MIRROR_MARK) ? NULL : name;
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

/* True: a client sends back what confluent shows in the place of this node's candidates: null, or a placeholder. Storing that
 * would replace the real ones. An empty string is a change, as is clearing the attribute. */
static bool is_shown_verdict(const char *node, const json *item)
{
	const json *value = json_is_object(item) ? json_get(item, "value") : item;
	const char *rest = json_text(value) ? text_after(json_text(value), node) : NULL;

	if (json_get(item, "expression"))
		return false;
	return json_is_null(value) || (rest && text_starts(rest, MIRROR_UNSERVED));
}

static json *work_parameters(struct work *w, const json *attributes, bool claim)
{
	json *parameters = json_new_object();
	const json *at;

	json_foreach (at, attributes) {
		const char *name = changeable_name(json_name(at));
		const struct attribute *row = name ? attribute_find(name) : NULL;

		if (!name || json_is_null(at) || (claim && text_eq(name, DB_MANAGER)))
			continue;
		if (text_eq(name, DB_CANDIDATES) && is_shown_verdict(json_name(attributes), at))
			continue;
		work_note_attribute(w, name);
		if (!row || row->kind == ATTRIBUTE_LIST || row->kind == ATTRIBUTE_NODERANGE)
			json_set(parameters, name, json_clone(at));
		else
			json_set(parameters, name, value_parameter(name, at));
	}
	return parameters;
}

/* Takes the parameters. */
static int work_change(struct work *w, const char *name, json *parameters, bool create)
{
	if (create || json_first(parameters))
		return work_add(
			w, create ? "create" : "update", name, "/attributes/current", parameters);
	json_free(parameters);
	return 0;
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
	if (claim || hash)
		work_need(w, name);
	if (claim)
		json_set_str(work_operation(w, "claim"), "noderange", name);
	if (hash) {
		json *arguments = work_operation(w, "apikey");

		json_set_str(arguments, "node", name);
		json_set_str(arguments, "hash", hash);
		return 0;
	}
	return work_change(w, name, TAKE(parameters), create);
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
static int work_each(struct work *w, int (*fn)(struct work *w, const char *name))
{
	const json *names = w->args[0];
	int rc = 0;

	if (!json_is_array(names))
		return fn(w, json_text(names));
	for (const json *at = json_first(names); at && rc == 0; at = json_next(at))
		rc = fn(w, json_text(at));
	return rc;
}

static bool clear_is_possible(const struct work *w, const char *name)
{
	return attribute_is_built_in(name) || mirror_knows_attribute(w->mirror, name);
}

/* Confluent expands a pattern to all that it has of the node, which may be more than a command could clear. */
static int clear_one(struct work *w, const char *object)
{
	CLEANUP(json_freep) json *parameters = json_new_object();
	const json *at;
	int rc = work_check_name(w, object);

	json_foreach (at, w->args[1]) {
		const char *name = json_text(at) ? changeable_name(json_text(at)) : NULL;

		if (!json_text(at))
			return -EINVAL;
		if (!name || !clear_is_possible(w, name) || json_get(parameters, name))
			continue;
		work_note_attribute(w, name);
		json_set_null(parameters, name);
	}
	return rc < 0 ? rc : work_change(w, object, TAKE(parameters), false);
}

static int clear_attributes(struct work *w)
{
	return work_each(w, clear_one);
}

static int delete_one(struct work *w, const char *name)
{
	return work_add(w, "delete", name, "", NULL);
}

static int delete_objects(struct work *w)
{
	return work_each(w, delete_one);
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
		work_need(w, json_text(at));
		parameters = json_new_object();
		json_set_str(parameters, "rename", json_text(at));
		rc = work_add(w, "update", json_name(at), "/attributes/rename", parameters);
	}
	return rc;
}

/* ---- users and their groups ---- */

/* Takes the parameters. */
static int work_add_account(struct work *w, const char *operation, json *parameters)
{
	const char *password = json_text(json_get(parameters, "password"));
	const char *challenge = message_text(parameters, "authenticators/challenges/request");

	if (password && strchr(password, PACK_SUBSTITUTE)) {
		json_wipe(parameters);
		return err_set(w->err, -EINVAL, "a password must be UTF-8 text without NUL");
	}
	/* With a new passkey, 4.0.0 to 4.0.4 write back the last challenge of 3.15 as raw bytes, and could not read it again. */
	if (challenge && strchr(challenge, PACK_SUBSTITUTE)) {
		json *kept = json_clone(json_get(parameters, "authenticators"));

		json_remove(kept, "challenges");
		json_remove(parameters, "authenticators");
		json_set(parameters, "authenticators", kept);
	}
	return work_add(w, operation, json_text(w->args[0]), "", parameters);
}

/* Confluent stores a number or a boolean for an account, but can't load one. */
static json *account_parameters(const json *attributes)
{
	json *parameters = json_new_object();
	const json *at;
	double number;
	bool truth;

	json_foreach (at, json_is_object(attributes) ? attributes : NULL) {
		bool scalar = json_as_number(at, &number) || json_as_bool(at, &truth);

		json_set(parameters, json_name(at), scalar ? value_text("", at) : json_clone(at));
	}
	return parameters;
}

/* name, role; for a user also id, display name, further attributes */
static int create_account(struct work *w)
{
	const char *role = json_text(w->args[1]);
	json *parameters = account_parameters(w->args[4]);

	json_remove(parameters, "name");
	if (!json_get(parameters, "role"))
		json_set_str(parameters, "role", role ? role : "Administrator");
	if (json_text(w->args[3]) && !json_get(parameters, "displayname"))
		json_set_str(parameters, "displayname", json_text(w->args[3]));
	return work_add_account(w, "create", parameters);
}

static int set_account(struct work *w)
{
	if (!json_is_object(w->args[1]))
		return -EINVAL;
	return json_first(w->args[1])
		       ? work_add_account(w, "update", account_parameters(w->args[1]))
		       : 0;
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
	if (!function)
		return err_set(
			err, -EINVAL, "cannot parse the call: a value may be nested too deeply");
	if (row == ARRAY_SIZE(calls))
		return err_set(err, -EINVAL,
			"confluent can change only nodes, groups and users of this collective; for "
			"anything else use the 'collective' command");
	*ret = (struct translation){.requests = json_new_array(), .needs = json_new_array()};
	err_set(err, 0, "the arguments of %s are invalid", verb);
	rc = translate_as(row, json_get(call, "args"), &w);
	buf_done(&w.names);
	if (rc < 0) {
		json_wipe(TAKE(ret->requests));
		json_free(TAKE(ret->needs));
	}
	return rc < 0 ? -EINVAL : 0;
}
