/*
 * Answers of the program to the requests of hardware/feed_exchange.c.
 *
 * Attributes that are read are compared with those that the node is known to have. How a difference is taken depends on when
 * it appears:
 *
 *     the node was not known        the program's attributes are taken as they are
 *     the attribute was just sent   the program shows it in a form of its own, or has refused it: it would do so again, so
 *                                   that may stay. The same holds for what it adds to a new node, or sets again
 *     at any other time             somebody has changed it by hand: it is taken as it is, and so differs from the database
 */
#include "config.h"
#include "hardware/feed_exchange.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"

#define FOUND_MAX                                                                                  \
	1024 /* attributes that wait for feed_exchange_found(); the others are found again */
#define NODES_MAX ((size_t)1 << 21)

/* ---- frames ---- */

static bool feed_request_is_refused(struct feed_request *request, const json *about)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *text = json_text(json_get(about, "error"));

	if (!json_get(about, "errorcode") && !text)
		return false;
	text = text ? text : "unspecified error";
	if (!request->failed)
		err_set(&request->why, 0, "%s", text_printable(text, strlen(text), shown));
	request->failed = true;
	return true;
}

/* {"item":{"href":"n1/"}} */
static void feed_on_item(struct feed_exchange *x, struct feed_request *request, const json *frame)
{
	const char *href = json_text(json_at(frame, "item/href"));
	size_t len = href ? strcspn(href, "/") : 0;
	char name[NAME_OBJECT_MAX + 1];
	struct feed_node *node;

	if (len == 0 || len > NAME_OBJECT_MAX)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)len, href);
	if (!name_object_valid(name) || x->nodes.by_name.count >= NODES_MAX)
		return;
	if (request->kind == FEED_FIND) {
		node = feed_nodes_find(&x->nodes, name);
		if (node && node->stage == FEED_EQUAL)
			feed_node_move(&x->nodes, node, FEED_UNPROVED);
		return;
	}
	node = feed_nodes_get(&x->nodes, name);
	node->listed = request->number;
	if (!node->there && node->written < request->number)
		node->there = node->unread = true;
}

/* The value of an attribute as text: {"value":…}; NULL: it has none, or is not shown. */
static char *feed_attribute_text(const json *attribute, bool *ret_hidden)
{
	const json *value = json_get(attribute, "value");
	const char *text = json_text(value);
	int64_t number;
	bool truth;

	*ret_hidden = json_bool(attribute, "isset", &truth, NULL) == 0 && truth;
	if (text)
		return *text ? xstrdup(text) : NULL;
	if (json_bool(attribute, "value", &truth, NULL) == 0)
		return xstrdup(truth ? "true" : "false");
	if (value && json_i64(attribute, "value", &number, NULL) == 0)
		return xasprintf("%" PRId64, number);
	return NULL;
}

/* {"location.u":{"value":"3"}} */
static void feed_on_attributes(
	struct feed_exchange *x, struct feed_values *read, const json *attributes)
{
	const json *it;

	json_foreach (it, attributes) {
		CLEANUP(secret_freep) char *text = NULL;
		const char *name = json_name(it);
		bool hidden;

		/* what the program inherits from its own groups would have to be changed there */
		if (!name || !json_is_object(it) || !feed_is_fed(name) ||
			json_get(it, "inheritedfrom") || read->n >= FEED_ATTRIBUTES_MAX)
			continue;
		text = feed_attribute_text(it, &hidden);
		if (text || hidden)
			feed_values_set(read, &x->nodes.names, name, text);
	}
}

static struct feed_values *feed_request_values(struct feed_request *request, const char *name)
{
	for (size_t i = 0; i < request->n; i++) {
		size_t at = (request->at + i) % request->n;

		if (text_eq(request->nodes[at]->name, name)) {
			request->at = at;
			return &request->read[at];
		}
	}
	return NULL;
}

static void feed_on_read(struct feed_exchange *x, struct feed_request *request, const json *frame)
{
	const json *nodes = json_get(frame, "databynode"), *it;

	if (!nodes) {
		if (request->n == 1)
			feed_on_attributes(x, &request->read[0], frame);
		return;
	}
	json_foreach (it, nodes) {
		struct feed_values *read = feed_request_values(request, json_name(it));

		if (read && !feed_request_is_refused(request, it))
			feed_on_attributes(x, read, it);
	}
}

void feed_exchange_frame(struct feed_exchange *x, struct feed_request *request, const json *frame)
{
	if (feed_request_is_refused(request, frame))
		return;
	if (request->kind == FEED_LIST || request->kind == FEED_FIND)
		feed_on_item(x, request, frame);
	else if (request->kind == FEED_READ)
		feed_on_read(x, request, frame);
}

/* ---- what the program has found ---- */

static void feed_keep_found(
	struct feed_exchange *x, const struct feed_node *node, const struct feed_value *value)
{
	struct feed_found *found;

	if (!value->text || x->n_found == FOUND_MAX)
		return;
	found = xcalloc(1, sizeof(*found));
	found->node = xstrdup(node->name);
	found->name = xstrdup(feed_value_name(value));
	found->text = xstrdup(value->text);
	list_add_tail(&x->found, &found->link);
	x->n_found++;
}

struct feed_found *feed_exchange_found(struct feed_exchange *x)
{
	struct feed_found *found = list_first(&x->found, struct feed_found, link);

	if (!found)
		return NULL;
	list_del(&found->link);
	x->n_found--;
	return found;
}

void feed_found_free(struct feed_found *found)
{
	if (!found)
		return;
	free(found->node);
	free(found->name);
	free(found->text);
	free(found);
}

/* Did the database have this value when the program was fed? If not, the program has found it. */
static bool feed_was_kept(
	const struct feed_node *node, const struct feed_values *read, const char *name)
{
	CLEANUP(freep) char *mark = NULL;

	if (!node->unread)
		return feed_values_find(&node->has, name);
	if (!feed_is_pin(name))
		return false;
	mark = xasprintf(FEED_KEPT "%s", name);
	return feed_values_find(read, mark);
}

static void feed_take_found(
	struct feed_exchange *x, struct feed_node *node, struct feed_values *read)
{
	for (size_t i = read->n; i-- > 0;) {
		struct feed_value *value = &read->at[i];

		if (!feed_is_found(feed_value_name(value)) ||
			feed_was_kept(node, read, feed_value_name(value)))
			continue;
		feed_keep_found(x, node, value);
		feed_values_remove(read, &x->nodes.names, value);
	}
}

/* ---- attributes that were read ---- */

static void feed_note_changed(
	const struct feed_exchange *x, const struct feed_node *node, const char *name)
{
	struct err text = {""};
	bool pin = feed_is_pin(name);

	if (pin)
		err_set(&text, 0,
			"%s of %s in the hardware program differs from the key in the database, "
			"and will be reverted: if the device has a new key, clear the attribute "
			"with nodeattrib %s -c %s",
			name, node->name, node->name, name);
	else
		err_set(&text, 0,
			"%s of %s was changed in the hardware program, and will be reverted", name,
			node->name);
	x->note(pin, text.text, x->arg);
}

static void feed_take_value(const struct feed_exchange *x, const struct feed_node *node,
	struct feed_value *value, const struct feed_value *before)
{
	if (before ? before->own || before->cleared : node->created) {
		value->own = true;
	} else if (before && value->hidden) {
		value->hash = before->hash;
	} else if (before && (before->sent || value->hash == before->shown)) {
		value->shown = value->hash;
		value->hash = before->hash;
	} else if (!before || value->hash != before->hash) {
		feed_note_changed(x, node, feed_value_name(value));
	}
}

/* Values that the program was sent, and does not show. */
static void feed_take_absent(
	struct feed_exchange *x, const struct feed_node *node, struct feed_values *read)
{
	for (size_t i = 0; i < node->has.n; i++) {
		const struct feed_value *before = &node->has.at[i];
		const char *name = feed_value_name(before);
		struct feed_value *value;

		if (before->own || before->cleared || feed_values_find(read, name))
			continue;
		if (!before->sent && before->shown != FEED_ABSENT) {
			feed_note_changed(x, node, name);
			continue;
		}
		value = feed_values_set(read, &x->nodes.names, name, NULL);
		value->hash = before->hash;
		value->hidden = before->hidden;
		value->shown = FEED_ABSENT;
	}
}

static void feed_take_read(
	struct feed_exchange *x, struct feed_node *node, struct feed_values *read)
{
	feed_take_found(x, node, read);
	if (node->unread) {
		node->foreign = !feed_values_find(read, FEED_MARK);
	} else {
		for (size_t i = 0; i < read->n; i++)
			feed_take_value(x, node, &read->at[i],
				feed_values_find(&node->has, feed_value_name(&read->at[i])));
		feed_take_absent(x, node, read);
	}
	feed_values_done(&node->has, &x->nodes.names);
	node->has = *read;
	*read = (struct feed_values){0};
	feed_values_forget(&node->has);
}

/* ---- ends ---- */

static void feed_end_read(struct feed_exchange *x, struct feed_request *request)
{
	for (size_t i = 0; i < request->n; i++) {
		struct feed_node *node = request->nodes[i];

		node->reading = false;
		if (node->there && node->written <= request->number) {
			if (!request->failed)
				feed_take_read(x, node, &request->read[i]);
			/* nothing is known of it, so that everything is sent */
			else if (node->unread)
				feed_values_done(&node->has, &x->nodes.names);
			node->unread = node->created = node->unproved = false;
		}
		feed_values_done(&request->read[i], &x->nodes.names);
	}
	/* one of them may have been deleted there */
	if (request->failed)
		x->list_at = 0;
}

static void feed_note_deleted(const struct feed_exchange *x, const struct feed_node *node)
{
	struct err text = {""};

	err_set(&text, 0, "%s was deleted in the hardware program, and will be recreated",
		node->name);
	x->note(false, text.text, x->arg);
}

static void feed_end_list(struct feed_exchange *x, const struct feed_request *request)
{
	struct table_link *link, *next;
	bool first = !x->nodes.listed;

	x->listing = false;
	if (request->failed && !first)
		return;
	x->nodes.listed = true;
	x->empty = first;
	for (link = table_each(&x->nodes.by_name, NULL); link; link = next) {
		struct feed_node *node = table_entry(link, struct feed_node, by_name);
		bool listed = node->listed == request->number;
		bool gone = node->there && !listed && node->written < request->number;

		next = table_each(&x->nodes.by_name, link);
		x->empty &= !listed;
		if (gone) {
			feed_note_deleted(x, node);
			feed_node_gone(&x->nodes, node);
		}
		if (first || gone || (listed && node->unread))
			feed_node_judge(&x->nodes, node);
	}
}

static void feed_end_change(struct feed_exchange *x, const struct feed_request *request)
{
	struct feed_node *node = request->nodes[0];

	if (!request->failed || !node->there)
		return;
	if (request->kind == FEED_CLEAR)
		node->unproved = false;
	else if (request->attributes > 1)
		node->apart = node->unread = true;
	else if (x->refused.n < FEED_REFUSED_MAX)
		feed_values_set(&x->refused, &x->nodes.names, request->name, NULL);
}

static void feed_note_refused(struct feed_exchange *x, const struct feed_request *request)
{
	/* several attributes are sent again one by one, and each that is refused is told once */
	if (request->kind == FEED_SET &&
		(request->attributes > 1 || feed_values_find(&x->refused, request->name)))
		return;
	if (request->kind == FEED_SET)
		err_set(&x->trouble, 0, "the hardware program rejected %s of %s: %s", request->name,
			request->nodes[0]->name, request->why.text);
	else
		err_set(&x->trouble, 0, "the hardware program rejected a request: %s",
			request->why.text);
}

/* The request does not point to the node any more. */
static void feed_node_answered(
	struct feed_exchange *x, struct feed_node *node, enum feed_kind kind, bool failed)
{
	bool settled = node->stage == FEED_EQUAL || node->stage == FEED_UNPROVED;

	if (kind == FEED_READ || kind == FEED_DELETE || (failed && kind != FEED_CREATE))
		feed_node_judge(&x->nodes, node);
	else if (settled && node->busy == 0 && !node->fed)
		node->fed = x->news = true;
}

void feed_exchange_end(struct feed_exchange *x, struct feed_request *request, usec_t now)
{
	if (request->failed)
		feed_note_refused(x, request);
	switch (request->kind) {
	case FEED_LIST:
		feed_end_list(x, request);
		break;
	case FEED_READ:
		feed_end_read(x, request);
		break;
	case FEED_CREATE:
		if (x->empty)
			x->create_at = usec_add(now, FEED_FIRST_PAUSE);
		x->empty = false;
		break;
	case FEED_SET:
	case FEED_CLEAR:
		feed_end_change(x, request);
		break;
	case FEED_DELETE:
		if (request->failed)
			x->list_at = 0;
		break;
	case FEED_FIND:
		break;
	}
	for (size_t i = 0; i < request->n; i++) {
		request->nodes[i]->busy--;
		feed_node_answered(x, request->nodes[i], request->kind, request->failed);
	}
	request->n = 0;
	feed_request_free(x, request);
}

void feed_exchange_lost(struct feed_exchange *x)
{
	feed_nodes_lost(&x->nodes);
	feed_values_done(&x->refused, &x->nodes.names);
	err_clear(&x->trouble);
	x->listing = x->empty = false;
	x->create_at = x->check_at = x->list_at = 0;
	x->check = 0;
}
