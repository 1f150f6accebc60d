/*
 * Requests. hardware/feed_answer.c has the answers.
 *
 * What is sent is taken for done at once: the next comparison is with what the program will have then. A request that fails
 * corrects that.
 */
#include "config.h"
#include "hardware/feed_exchange.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "noderange/noderange.h"
#include "wire/frame.h"

#define READS 2 /* under way */

void feed_exchange_init(struct feed_exchange *x, const char *member, const struct hash_key *key)
{
	*x = (struct feed_exchange){0};
	feed_nodes_init(&x->nodes, member, key);
	list_init(&x->found);
}

void feed_exchange_done(struct feed_exchange *x)
{
	struct feed_found *found;

	while ((found = feed_exchange_found(x)))
		feed_found_free(found);
	feed_values_done(&x->refused, &x->nodes.names);
	feed_nodes_done(&x->nodes);
}

/* ---- requests ---- */

static struct feed_request *feed_request_new(struct feed_exchange *x, enum feed_kind kind)
{
	struct feed_request *request = xcalloc(1, sizeof(*request));

	list_init(&request->link);
	request->kind = kind;
	request->number = ++x->last;
	x->under_way++;
	x->creating += kind == FEED_CREATE;
	x->reading += kind == FEED_READ;
	x->listing |= kind == FEED_LIST;
	return request;
}

void feed_request_free(struct feed_exchange *x, struct feed_request *request)
{
	list_del(&request->link);
	json_wipe(request->message);
	free(request->name);
	for (size_t i = 0; i < request->n; i++) {
		if (request->read)
			feed_values_done(&request->read[i], &x->nodes.names);
		request->nodes[i]->busy--;
	}
	x->under_way--;
	x->creating -= request->kind == FEED_CREATE;
	x->reading -= request->kind == FEED_READ;
	free(request->read);
	free(request->nodes);
	free(request);
}

static void feed_request_write(
	struct feed_request *request, const char *operation, const char *path)
{
	json_wipe(request->message);
	request->message = json_new_object();
	json_set_str(request->message, "operation", operation);
	json_set_str(request->message, "path", path);
	if (!text_eq(operation, "retrieve") && !text_eq(operation, "delete"))
		request->parameters = json_set(request->message, "parameters", json_new_object());
}

static void feed_request_add(struct feed_request *request, struct feed_node *node)
{
	request->nodes = xgrow(request->nodes, request->n, sizeof(struct feed_node *));
	request->nodes[request->n++] = node;
	node->busy++;
}

/* False: in a list of names, the program could take the name for a range. */
static bool feed_node_can_be_listed(const struct feed_node *node)
{
	struct noderange_names names;
	bool same;

	if (!strchr(node->name, '-') && !strstr(node->name, ".."))
		return true;
	if (noderange_expand(node->name, &names, NULL) < 0)
		return false;
	same = names.n == 1 && text_eq(names.at[0], node->name);
	noderange_names_done(&names);
	return same;
}

/* A request for the first nodes at this stage, which are taken from there. */
static struct feed_request *feed_request_take(
	struct feed_exchange *x, enum feed_kind kind, enum feed_stage stage, size_t max)
{
	struct feed_request *request = feed_request_new(x, kind);
	struct feed_node *node;
	bool listed = true;

	while (request->n < max && listed && (node = feed_nodes_first(&x->nodes, stage))) {
		listed = feed_node_can_be_listed(node);
		if (!listed && request->n > 0)
			break;
		feed_node_move(&x->nodes, node, FEED_NOWHERE);
		feed_request_add(request, node);
	}
	return request;
}

static char *feed_request_names(const struct feed_request *request)
{
	struct buf names = BUF_INIT(FRAME_REQUEST_MAX);
	int rc = 0;

	for (size_t i = 0; i < request->n && rc == 0; i++)
		rc = buf_printf(&names, "%s%s", i ? "," : "", request->nodes[i]->name);
	assert(rc == 0);
	return buf_take(&names);
}

/* "/nodes/n1/attributes/current" or "/noderange/n1,n2/attributes/current" */
static char *feed_request_path(const struct feed_request *request, const char *rest)
{
	CLEANUP(freep) char *names = feed_request_names(request);

	return xasprintf("/%s/%s%s", request->n == 1 ? "nodes" : "noderange", names, rest);
}

static struct feed_request *feed_make_delete(struct feed_exchange *x)
{
	struct feed_request *request =
		feed_request_take(x, FEED_DELETE, FEED_LEAVING, FEED_CREATE_MAX);
	CLEANUP(freep) char *path = feed_request_path(request, "");

	feed_request_write(request, "delete", path);
	for (size_t i = 0; i < request->n; i++) {
		feed_node_gone(&x->nodes, request->nodes[i]);
		request->nodes[i]->written = request->number;
		feed_node_judge(&x->nodes, request->nodes[i]);
	}
	return request;
}

/* Only names, and the mark that says who has created them: the attributes follow node by node. That takes a tenth of the time
 * that the program needs to create them singly. */
static struct feed_request *feed_make_create(struct feed_exchange *x)
{
	struct feed_request *request =
		feed_request_take(x, FEED_CREATE, FEED_MISSING, x->empty ? 1 : FEED_CREATE_MAX);
	CLEANUP(freep) char *names = feed_request_names(request);

	feed_request_write(request, "create", request->n == 1 ? "/nodes" : "/noderange/");
	json_set_str(request->parameters, "name", names);
	json_set_str(request->parameters, FEED_MARK, "0");
	for (size_t i = 0; i < request->n; i++) {
		request->nodes[i]->there = request->nodes[i]->created = true;
		request->nodes[i]->written = request->number;
		feed_node_judge(&x->nodes, request->nodes[i]);
	}
	return request;
}

static struct feed_request *feed_make_read(struct feed_exchange *x, enum feed_stage stage)
{
	struct feed_request *request = feed_request_take(x, FEED_READ, stage, FEED_READ_MAX);
	CLEANUP(freep) char *path = feed_request_path(request, "/attributes/current");

	feed_request_write(request, "retrieve", path);
	request->read = xcalloc(request->n + 1, sizeof(*request->read));
	for (size_t i = 0; i < request->n; i++)
		request->nodes[i]->reading = true;
	return request;
}

/* ---- comparing ---- */

/* The program does not show secrets, but it has those of the database if its mark is the right one. */
static void feed_take_secrets(struct feed_node *node, const struct feed_values *wanted)
{
	const struct feed_value *mark = feed_values_find(&node->has, FEED_MARK);
	bool same = mark && mark->hash == feed_values_find(wanted, FEED_MARK)->hash;

	for (size_t i = 0; i < node->has.n; i++) {
		struct feed_value *there = &node->has.at[i];
		const struct feed_value *value;

		if (!there->hidden || there->hash)
			continue;
		value = same ? feed_values_find(wanted, feed_value_name(there)) : NULL;
		there->hash = value ? value->hash : FEED_ABSENT;
	}
}

/* Adds the attribute to a FEED_SET. */
static void feed_send_value(
	struct feed_exchange *x, struct feed_request *request, const struct feed_value *value)
{
	const char *name = feed_value_name(value);
	json *object = json_set(request->parameters, name, json_new_object());
	struct feed_value *there =
		feed_values_set(&request->nodes[0]->has, &x->nodes.names, name, NULL);
	int64_t number;

	if (value->boolean)
		json_set_bool(object, "value", attribute_truth(value->text));
	else if (value->number && num_i64_range(value->text, 0, (int64_t)1 << 52, &number) == 0)
		json_set_number(object, "value", number);
	else
		json_set_str(object, "value", value->text);
	there->hash = value->hash;
	there->hidden = value->hidden;
	there->sent = true;
	free(request->name);
	request->name = xstrdup(name);
	request->attributes++;
}

/* Adds the attributes that the program lacks. alone: only one of those that have to be sent alone. Returns how many are left. */
static size_t feed_send_missing(struct feed_exchange *x, struct feed_request *request,
	const struct feed_values *wanted, bool alone)
{
	const struct feed_node *node = request->nodes[0];
	size_t left = 0;

	for (size_t i = 0; i < wanted->n; i++) {
		const struct feed_value *value = &wanted->at[i];
		const struct feed_value *there =
			feed_values_find(&node->has, feed_value_name(value));

		if (there && there->hash == value->hash)
			continue;
		if (alone ? request->attributes > 0
			  : node->apart || feed_values_find(&x->refused, feed_value_name(value)))
			left++;
		else
			feed_send_value(x, request, value);
	}
	return left;
}

/* Adds the attributes that the program should not have. False: there are none. */
static bool feed_send_surplus(
	struct feed_exchange *x, struct feed_request *request, const struct feed_values *wanted)
{
	struct feed_node *node = request->nodes[0];
	bool any = false;

	for (size_t i = node->has.n; i-- > 0;) {
		struct feed_value *there = &node->has.at[i];

		if (there->own || there->cleared ||
			feed_values_find(wanted, feed_value_name(there)))
			continue;
		if (there->shown == FEED_ABSENT) {
			feed_values_remove(&node->has, &x->nodes.names, there);
			continue;
		}
		json_set_null(request->parameters, feed_value_name(there));
		there->cleared = any = true;
		there->hash = FEED_ABSENT;
	}
	return any;
}

/* NULL: there is no difference. *ret_left: there may be more. */
static struct feed_request *feed_make_change(struct feed_exchange *x, struct feed_node *node,
	const struct feed_values *wanted, bool *ret_left)
{
	struct feed_request *request = feed_request_new(x, FEED_SET);
	CLEANUP(freep) char *path = NULL;
	size_t left;

	feed_request_add(request, node);
	feed_request_write(request, "create", "/nodes");
	json_set_str(request->parameters, "name", node->name);
	left = feed_send_missing(x, request, wanted, false);
	if (left > 0 && request->attributes == 0)
		left = feed_send_missing(x, request, wanted, true);
	*ret_left = left > 0 || (request->attributes > 0 && node->has.n > wanted->n);
	if (request->attributes > 0)
		return request;
	request->kind = FEED_CLEAR;
	path = feed_request_path(request, "/attributes/current");
	feed_request_write(request, "update", path);
	if (feed_send_surplus(x, request, wanted))
		return request;
	feed_request_free(x, request);
	return NULL;
}

/* The program has what it should have, as far as is known, or will have it when it has answered. */
static void feed_node_settled(struct feed_exchange *x, struct feed_node *node)
{
	node->apart = false;
	feed_node_move(&x->nodes, node, node->unproved ? FEED_UNPROVED : FEED_EQUAL);
	if (node->busy == 0 && !node->fed)
		node->fed = x->news = true;
}

static enum feed_step feed_compare(struct feed_exchange *x, const struct feed_source *source,
	struct feed_node *node, struct feed_request **ret)
{
	bool console = node->mine && x->nodes.consoles, left = false;
	struct feed_values wanted;
	struct err why;

	feed_values_wanted(&wanted, &x->nodes.names, source, node->number, console, &why);
	if (*why.text)
		x->trouble = x->unreadable = why;
	x->nodes.unreadable -= node->unreadable;
	node->unreadable = *why.text;
	x->nodes.unreadable += node->unreadable;
	feed_take_secrets(node, &wanted);
	*ret = feed_make_change(x, node, &wanted, &left);
	feed_values_done(&wanted, &x->nodes.names);
	if (*ret) {
		node->written = (*ret)->number;
		node->unproved = true;
		node->foreign = false;
	}
	if (!left)
		feed_node_settled(x, node);
	return *ret ? FEED_SEND : FEED_MORE;
}

/* ---- what comes next ---- */

static struct feed_request *feed_make_list(struct feed_exchange *x, usec_t now)
{
	struct feed_request *request = feed_request_new(x, FEED_LIST);

	x->list_at = usec_add(now, FEED_LIST_PERIOD);
	feed_request_write(request, "retrieve", "/nodes/");
	return request;
}

/* Nodes with a pinned key that the database does not have. */
static struct feed_request *feed_make_find(struct feed_exchange *x, const char *pin)
{
	struct feed_request *request = feed_request_new(x, FEED_FIND);
	CLEANUP(freep)
	char *path = xasprintf("/noderange/%s!=,-" FEED_KEPT "%s=1/nodes/", pin, pin);

	feed_request_write(request, "retrieve", path);
	return request;
}

/* One step of the regular checks, which begin only while there is nothing else to do. */
static struct feed_request *feed_make_check(struct feed_exchange *x, usec_t now)
{
	if (x->under_way > 0)
		return NULL;
	if (now >= x->list_at)
		return feed_make_list(x, now);
	if (now < x->check_at || !feed_nodes_any(&x->nodes, FEED_EQUAL))
		return NULL;
	if (feed_pins[x->check])
		return feed_make_find(x, feed_pins[x->check++]);
	x->check = 0;
	x->check_at = usec_add(now, FEED_CHECK_PERIOD);
	return feed_make_read(x, FEED_EQUAL);
}

enum feed_step feed_exchange_next(struct feed_exchange *x, const struct feed_source *source,
	usec_t now, struct feed_request **ret)
{
	struct feed_nodes *nodes = &x->nodes;
	struct feed_node *node;

	*ret = NULL;
	if (!nodes->listed) {
		if (!x->listing)
			*ret = feed_make_list(x, now);
		return *ret ? FEED_SEND : FEED_WAIT;
	}
	node = feed_nodes_first(nodes, FEED_COMING);
	if (node && node->due <= now) {
		node->due = 0;
		feed_node_judge(nodes, node);
		return FEED_MORE;
	}
	if (feed_nodes_any(nodes, FEED_LEAVING))
		*ret = feed_make_delete(x);
	else if (feed_nodes_any(nodes, FEED_MISSING) && !x->creating && now >= x->create_at)
		*ret = feed_make_create(x);
	else if (feed_nodes_any(nodes, FEED_UNREAD) && x->reading < READS)
		*ret = feed_make_read(x, FEED_UNREAD);
	else if ((node = feed_nodes_first(nodes, FEED_UNEQUAL)))
		return feed_compare(x, source, node, ret);
	else if (feed_nodes_any(nodes, FEED_UNPROVED) && !x->reading)
		*ret = feed_make_read(x, FEED_UNPROVED);
	else
		*ret = feed_make_check(x, now);
	return *ret ? FEED_SEND : FEED_WAIT;
}

usec_t feed_exchange_wakeup(const struct feed_exchange *x)
{
	const struct feed_node *coming = feed_nodes_first(&x->nodes, FEED_COMING);
	usec_t at = coming ? coming->due : USEC_NEVER;

	if (feed_nodes_any(&x->nodes, FEED_MISSING) && !x->creating)
		at = usec_min(at, x->create_at);
	if (x->nodes.listed && !x->under_way)
		at = usec_min(at, x->list_at);
	if (feed_nodes_any(&x->nodes, FEED_EQUAL) && !x->under_way)
		at = usec_min(at, x->check_at);
	return at;
}

void feed_exchange_hurry(struct feed_exchange *x, const char *name)
{
	struct feed_node *node = feed_nodes_find(&x->nodes, name);

	if (!node || node->fed ||
		(node->stage != FEED_MISSING && node->stage != FEED_UNREAD &&
			node->stage != FEED_UNEQUAL))
		return;
	list_del(&node->link);
	list_add(&x->nodes.stages[node->stage], &node->link);
}
