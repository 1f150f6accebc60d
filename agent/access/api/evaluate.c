/*
 * Resources that are computed: the value of an expression for each node, and a list of nodes as a short noderange.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "model/db.h"
#include "noderange/noderange.h"

#define SYNTAX                                                                                     \
	"Bad Request - Bad confluent expression syntax (must use \"{{\" and \"}}\" if not "        \
	"desiring confluent expansion)"

static const char *expression_of(const struct resource_request *request)
{
	return json_text(json_get(request->parameters, "expression"));
}

static void emit_evaluated(struct resource_request *request, const struct db *db, const char *name)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err err = {""};
	uint32_t node;

	if (db_node_find(db, name, &node) &&
		db_node_evaluate(db, node, expression_of(request), &text, &err) == 0)
		resource_reply_about(request, name, "value", json_new_str(buf_cstr(&text)));
}

/* Tries the expression on the first node, so that a broken one fails before anything is sent. */
static bool check_expression(
	struct resource_request *request, const struct db *db, const struct bitset *nodes)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err err = {""};
	uint32_t node;

	if (!bitset_next(nodes, 0, &node) ||
		db_node_evaluate(db, node, expression_of(request), &text, &err) == 0)
		return true;
	err_wrap(&err, -EINVAL, SYNTAX);
	resource_fail(request, -EINVAL, err.text);
	return false;
}

void resource_evaluate(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct db *db;

	if (!expression_of(request)) {
		resource_fail(request, -EINVAL, "Bad Request - expression must be a string");
		return;
	}
	db = resource_db(request);
	if (db && resource_nodes(request, db, &nodes) && check_expression(request, db, &nodes))
		resource_stream_nodes(request, db, &nodes, emit_evaluated);
}

/* ---- abbreviation ---- */

/* The names in the parameter, which is a list or a text with commas; NULL: it is neither. The caller frees the result
 * and *ret_pool. */
static const char **abbreviate_names(const json *nodes, char **ret_pool, size_t *ret_n)
{
	char *rest = *ret_pool = xstrdup_null(json_text(nodes));
	const char **names, *name;
	const json *it;
	size_t n = 0;

	if (!rest && !json_is_array(nodes))
		return NULL;
	names = xcalloc((rest ? strlen(rest) / 2 : json_count(nodes)) + 1, sizeof(*names));
	while ((name = strsep(&rest, ","))) {
		if (*name)
			names[n++] = name;
	}
	json_foreach (it, nodes) {
		if (!json_text(it)) {
			free(names);
			return NULL;
		}
		names[n++] = json_text(it);
	}
	*ret_n = n;
	return names;
}

void resource_abbreviate(struct resource_request *request)
{
	CLEANUP(freep) const char **names = NULL;
	CLEANUP(freep) char *pool = NULL, *text = NULL;
	CLEANUP(freep) struct noderange_group *groups = NULL;
	const struct db *db = resource_db(request);
	struct noderange_source source;
	size_t n = 0, n_groups;

	if (!db)
		return;
	names = abbreviate_names(json_get(request->parameters, "nodes"), &pool, &n);
	if (!names) {
		resource_fail(request, -EINVAL,
			"Bad Request - Must be given list of nodes under key named nodes");
		return;
	}
	source = db_noderange_source(db);
	n_groups = db_noderange_groups(db, &groups);
	text = noderange_abbreviate(&source, names, n, groups, n_groups);
	api_request_reply(request->req, resource_pair("noderange", text));
	resource_done(request);
}
