#include "config.h"
#include "tests/unit/confluent/hardware/feed_rig.h"

#include <check.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"

/* ---- the program ---- */

struct model_node *model_find(struct rig *r, const char *name)
{
	for (size_t i = 0; i < MODEL_NODES; i++) {
		if (r->nodes[i].name && text_eq(r->nodes[i].name, name))
			return &r->nodes[i];
	}
	return NULL;
}

static size_t model_index(const struct model_node *node, const char *name)
{
	size_t i = 0;

	while (i < node->n && !text_eq(node->values[i].name, name))
		i++;
	return i;
}

static void model_node_set(struct model_node *node, const char *name, const char *text)
{
	size_t i = model_index(node, name);

	if (i == node->n && !text)
		return;
	if (i == node->n) {
		ck_assert_uint_lt(node->n, MODEL_VALUES);
		node->values[node->n++].name = xstrdup(name);
	} else {
		free(node->values[i].text);
	}
	if (text) {
		node->values[i].text = xstrdup(text);
		return;
	}
	free(node->values[i].name);
	node->values[i] = node->values[--node->n];
}

static struct model_node *model_get(struct rig *r, const char *name)
{
	struct model_node *node = model_find(r, name);

	for (size_t i = 0; i < MODEL_NODES && !node; i++) {
		if (r->nodes[i].name)
			continue;
		node = &r->nodes[i];
		node->name = xstrdup(name);
		if (r->adds)
			model_node_set(node, r->adds, "default");
	}
	ck_assert_ptr_nonnull(node);
	return node;
}

void model_set(struct rig *r, const char *node, const char *name, const char *text)
{
	model_node_set(model_get(r, node), name, text);
}

void model_delete(struct rig *r, const char *name)
{
	struct model_node *node = model_find(r, name);

	ck_assert_ptr_nonnull(node);
	while (node->n > 0)
		model_node_set(node, node->values[0].name, NULL);
	free(node->name);
	node->name = NULL;
}

const char *model_text(struct rig *r, const char *name, const char *attribute)
{
	const struct model_node *node = model_find(r, name);
	size_t i = node ? model_index(node, attribute) : 0;

	return node && i < node->n ? node->values[i].text : "";
}

static int model_compare(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const char *model_names(struct rig *r)
{
	static char text[8192];
	const char *names[MODEL_NODES];
	size_t n = 0, len = 0;

	for (size_t i = 0; i < MODEL_NODES; i++) {
		if (r->nodes[i].name)
			names[n++] = r->nodes[i].name;
	}
	qsort(names, n, sizeof(*names), model_compare);
	text[0] = '\0';
	for (size_t i = 0; i < n; i++)
		len += (size_t)snprintf(
			text + len, sizeof(text) - len, "%s%s", i ? " " : "", names[i]);
	return text;
}

/* ---- its answers ---- */

static void model_say(struct rig *r, const char *text)
{
	size_t len = strlen(r->said);

	snprintf(r->said + len, sizeof(r->said) - len, "%s", text);
}

static void model_reply(struct rig *r, struct feed_request *request, const char *fmt, ...)
	PRINTF_LIKE(3, 4);

static void model_reply(struct rig *r, struct feed_request *request, const char *fmt, ...)
{
	CLEANUP(json_freep) json *frame = NULL;
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	ck_assert_int_eq(json_parse(text, strlen(text), &frame, NULL), 0);
	feed_exchange_frame(&r->x, request, frame);
}

static void model_apply(struct rig *r, struct feed_request *request, const char *name, bool say)
{
	const json *parameters = json_get(request->message, "parameters");
	struct model_node *node = model_get(r, name);
	const json *it;

	json_foreach (it, parameters) {
		const json *value = json_is_object(it) ? json_get(it, "value") : it;
		CLEANUP(freep) char *text = xstrdup_null(json_text(value));
		int64_t number;
		bool truth;

		if (text_eq(json_name(it), "name"))
			continue;
		if (!text && json_is_object(it) && json_i64(it, "value", &number, NULL) == 0)
			text = xasprintf("%lld", (long long)number);
		if (!text && json_is_object(it) && json_bool(it, "value", &truth, NULL) == 0)
			text = xstrdup(truth ? MODEL_TRUE : MODEL_FALSE);
		model_node_set(node, json_name(it), text);
		if (!say)
			continue;
		model_say(r, " ");
		model_say(r, json_name(it));
		model_say(r, "=");
		model_say(r, text ? text : "");
	}
	model_reply(r, request, "{\"created\":\"%s\"}", name);
}

static void model_show(struct rig *r, struct feed_request *request, const char *name, bool by_node)
{
	const struct model_node *node = model_find(r, name);

	for (size_t i = 0; i < node->n; i++) {
		const char *attribute = node->values[i].name;
		CLEANUP(freep) char *text = xstrdup(node->values[i].text);
		CLEANUP(freep) char *value = NULL;

		for (char *at = text; *at && text_eq(attribute, r->capital); at++)
			*at = (char)toupper((unsigned char)*at);
		if (text_starts(attribute, "secret."))
			value = xstrdup("{\"isset\":true}");
		else if (text_eq(text, MODEL_TRUE) || text_eq(text, MODEL_FALSE))
			value = xasprintf(
				"{\"value\":%s}", text_eq(text, MODEL_TRUE) ? "true" : "false");
		else
			value = xasprintf("{\"value\":\"%s\"}", text);
		if (by_node)
			model_reply(r, request, "{\"databynode\":{\"%s\":{\"%s\":%s}}}", name,
				attribute, value);
		else
			model_reply(r, request, "{\"%s\":%s}", attribute, value);
	}
}

/* /noderange/pubkeys.tls!=,-custom.kept.pubkeys.tls=1/nodes/ */
static void model_find_pinned(struct rig *r, struct feed_request *request, const char *range)
{
	CLEANUP(freep) char *pin = xstrndup(range, strcspn(range, "!"));
	CLEANUP(freep) char *kept = xasprintf("custom.kept.%s", pin);
	CLEANUP(freep) char *expected = xasprintf("%s!=,-%s=1", pin, kept);

	ck_assert_str_eq(range, expected);
	for (size_t i = 0; i < MODEL_NODES; i++) {
		const char *name = r->nodes[i].name;

		if (name && *model_text(r, name, pin) && !text_eq(model_text(r, name, kept), "1"))
			model_reply(r, request, "{\"item\":{\"href\":\"%s/\"}}", name);
	}
}

static void model_list(struct rig *r, struct feed_request *request)
{
	for (size_t i = 0; i < MODEL_NODES; i++) {
		if (r->nodes[i].name)
			model_reply(r, request, "{\"item\":{\"href\":\"%s/\"}}", r->nodes[i].name);
	}
}

static void model_on_nodes(struct rig *r, struct feed_request *request, const char *operation,
	const struct noderange_names *names)
{
	const json *parameters = json_get(request->message, "parameters");

	r->largest = MAX(r->largest, names->n);
	if (text_eq(operation, "create") && r->refuses && json_get(parameters, r->refuses)) {
		model_reply(r, request,
			"{\"errorcode\":400,\"error\":\"Bad Request - %s is invalid\"}",
			r->refuses);
		return;
	}
	for (size_t i = 0; i < names->n && !text_eq(operation, "create"); i++) {
		if (!model_find(r, names->at[i])) {
			model_reply(
				r, request, "{\"errorcode\":404,\"error\":\"Target not found\"}");
			return;
		}
	}
	if (!text_eq(operation, "retrieve")) {
		r->changes++;
		model_say(r, operation);
		for (size_t i = 0; i < names->n; i++) {
			model_say(r, " ");
			model_say(r, names->at[i]);
		}
	}
	for (size_t i = 0; i < names->n; i++) {
		if (text_eq(operation, "retrieve"))
			model_show(r, request, names->at[i],
				text_starts(json_text(json_get(request->message, "path")),
					"/noderange/"));
		else if (text_eq(operation, "delete"))
			model_delete(r, names->at[i]);
		else
			model_apply(r, request, names->at[i], i == 0);
	}
	if (!text_eq(operation, "retrieve"))
		model_say(r, "\n");
}

/* Answers the first request. */
static void model_answer(struct rig *r)
{
	struct feed_request *request = list_first(&r->requests, struct feed_request, link);
	const char *operation = json_text(json_get(request->message, "operation"));
	const char *path = json_text(json_get(request->message, "path"));
	const char *range = text_after(path, "/noderange/"), *one = text_after(path, "/nodes/");
	const char *name = json_text(json_at(request->message, "parameters/name"));
	CLEANUP(freep) char *part = NULL;
	struct noderange_names names;

	if (text_eq(path, "/nodes/")) {
		model_list(r, request);
	} else if (range && strstr(range, "!=")) {
		part = xstrndup(range, strcspn(range, "/"));
		model_find_pinned(r, request, part);
	} else if (text_eq(path, "/nodes") || (one && *one)) {
		part = one ? xstrndup(one, strcspn(one, "/")) : xstrdup(name);
		names = (struct noderange_names){.at = &part, .n = 1};
		model_on_nodes(r, request, operation, &names);
	} else {
		part = *range ? xstrndup(range, strcspn(range, "/")) : xstrdup(name);
		ck_assert_int_eq(noderange_expand(part, &names, NULL), 0);
		model_on_nodes(r, request, operation, &names);
		noderange_names_done(&names);
	}
	feed_exchange_end(&r->x, request, r->now);
}

/* ---- the member ---- */

static int rig_open(
	const char *key, const char *text, size_t len, char **ret, struct err *err, void *arg)
{
	(void)key;
	(void)arg;
	if (strstr(text, "lost"))
		return err_set(err, -ENOKEY, "no key");
	*ret = xstrndup(text + strlen("sealed:1:"), len - strlen("sealed:1:"));
	return 0;
}

static void rig_on_note(bool bad, const char *text, void *arg)
{
	struct rig *r = arg;
	size_t len = strlen(r->notes);

	snprintf(r->notes + len, sizeof(r->notes) - len, "%s%s\n", bad ? "! " : "", text);
}

static void rig_start(struct rig *r)
{
	const struct hash_key key = {3, 4};

	feed_exchange_init(&r->x, "mgt1", &key);
	feed_nodes_set_consoles(&r->x.nodes, true);
	r->x.note = rig_on_note;
	r->x.arg = r;
}

void rig_init(struct rig *r)
{
	*r = (struct rig){.db = db_new(1), .now = 1000 * USEC_PER_SEC, .seed = 5};
	r->source = (struct feed_source){.db = r->db, .open = rig_open};
	list_init(&r->requests);
	rig_start(r);
}

static void rig_drop(struct rig *r)
{
	struct feed_request *request;

	while ((request = list_first(&r->requests, struct feed_request, link)))
		feed_request_free(&r->x, request);
	feed_exchange_lost(&r->x);
}

void rig_done(struct rig *r)
{
	rig_drop(r);
	feed_exchange_done(&r->x);
	db_free(r->db);
	for (size_t i = 0; i < MODEL_NODES; i++) {
		if (r->nodes[i].name)
			model_delete(r, r->nodes[i].name);
	}
}

void rig_restart(struct rig *r)
{
	rig_drop(r);
	feed_exchange_done(&r->x);
	rig_start(r);
}

/* One step. False: there is nothing to do at this time. */
static bool rig_step(struct rig *r)
{
	struct feed_request *request;
	enum feed_step step;

	while (!feed_nodes_look(&r->x.nodes, r->db, r->now, 3))
		;
	step = feed_exchange_next(&r->x, &r->source, r->now, &request);
	if (step == FEED_SEND)
		list_add_tail(&r->requests, &request->link);
	if (!list_empty(&r->requests) && (step == FEED_WAIT || test_pick(&r->seed, 4) == 0))
		model_answer(r);
	else if (step == FEED_WAIT)
		return false;
	return true;
}

static void rig_run_until(struct rig *r, usec_t until, usec_t patience)
{
	unsigned steps = 0;

	for (;;) {
		usec_t next;

		/* nothing is repeated for ever */
		while (rig_step(r))
			ck_assert_uint_lt(++steps, 200000);
		next = feed_exchange_wakeup(&r->x);
		if (next > until || next > usec_add(r->now, patience))
			break;
		ck_assert(next > r->now);
		r->now = next;
	}
}

void rig_run(struct rig *r)
{
	/* the regular checks are further apart than this, but one may be due soon */
	r->x.check_at = r->x.list_at = usec_add(r->now, 100 * USEC_PER_SEC);
	rig_run_until(r, USEC_NEVER, 2 * USEC_PER_SEC);
}

void rig_pass(struct rig *r, usec_t time)
{
	usec_t until = usec_add(r->now, time);

	r->x.check_at = r->x.list_at = r->now;
	rig_run_until(r, until, time);
	r->now = until;
}

void rig_cut(struct rig *r, size_t requests)
{
	while (requests-- > 0 && rig_step(r))
		;
	rig_drop(r);
}

void rig_forget(struct rig *r)
{
	r->said[0] = r->notes[0] = '\0';
	r->changes = r->largest = 0;
}
