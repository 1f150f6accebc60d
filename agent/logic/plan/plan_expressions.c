/*
 * Notes about expressions that a change sets, and that will have no value. Confluent stores them in silence, so the change is
 * made all the same.
 *
 * The check precedes the write, which may also set the attributes that an expression refers to. So it reports only what no
 * value of these could fix: an unknown name, or an error that the name of the node causes alone.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "plan/plan_private.h"

/* The finding broken_attributes has the rest. */
#define NODES_MAX 256
/* It stands for the future nodes of an empty group. */
#define ANY_NODE "r1c1s1u1n1p1"

struct trial {
	const struct db *db;
	size_t budget;
	bool guessed, unknown; /* a reference was */
};

static int trial_on_attribute(const char *name, struct buf *out, struct err *err, void *arg)
{
	struct trial *trial = arg;

	if (!db_attribute_referred(trial->db, name, err)) {
		trial->unknown = true;
		return -ENOENT;
	}
	trial->guessed = true;
	return buf_str(out, "1");
}

/* node NULL: there is none yet. Returns true if it has added a note. */
static bool trial_run(struct trial *trial, struct plan *plan, const struct plan_request *request,
	const char *node)
{
	const struct expression_scope scope = {
		node ? node : ANY_NODE, trial_on_attribute, trial, &trial->budget};
	CLEANUP(buf_done) struct buf value = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err err = {""};

	trial->guessed = trial->unknown = false;
	if (expression_evaluate(request->value, strlen(request->value), &scope, &value, &err) >= 0)
		return false;
	if (trial->unknown)
		plan_names_addf(&plan->notes, "%s was set as given, but has no value: %s",
			request->name, err.text);
	else if (node && !trial->guessed && trial->budget)
		plan_names_addf(&plan->notes, "%s was set as given, but has no value for %s: %s",
			request->name, node, err.text);
	else
		return false;
	return true;
}

/* Stores the first of the nodes that get the attribute, and returns their number. */
static size_t plan_sample_nodes(const struct plan *plan, const struct db *db, const char *attribute,
	const char *ret[NODES_MAX])
{
	size_t n = 0, seen = 0;
	struct db_value own;
	uint32_t group, node;

	for (size_t i = 0; !plan->about_group && i < MIN(plan->n_jobs, NODES_MAX); i++) {
		if (!plan->jobs[i].group)
			ret[n++] = plan->jobs[i].object;
	}
	if (!plan->about_group || !plan->group || !db_group_find(db, plan->group, &group))
		return n;
	bitset_foreach (node, db_group_members(db, group)) {
		if (seen++ == NODES_MAX)
			break;
		if (!db_node_own(db, node, attribute, &own))
			ret[n++] = db_node_name(db, node);
	}
	return n;
}

/* The error about a secret could quote it. */
static bool request_sets_expression(const struct plan_request *request)
{
	const struct attribute *attribute = request->attribute;

	if (request->how != PLAN_TYPED && request->how != PLAN_EXPRESSION)
		return false;
	return request->value && attribute && attribute->expression &&
	       !attribute_hidden(attribute) &&
	       expression_classify(request->value, strlen(request->value), NULL) ==
		       EXPRESSION_FIELDS;
}

void plan_check_expressions(struct plan *plan, const struct db *db)
{
	struct trial trial = {.db = db, .budget = EXPRESSION_BUDGET};
	const char *nodes[NODES_MAX];

	for (size_t i = 0; i < plan->n_requests && trial.budget; i++) {
		const struct plan_request *request = &plan->requests[i];
		size_t n;

		if (!request_sets_expression(request) || trial_run(&trial, plan, request, NULL))
			continue;
		n = plan_sample_nodes(plan, db, request->name, nodes);
		for (size_t k = 0; k < n && trial.budget; k++) {
			if (trial_run(&trial, plan, request, nodes[k]))
				break;
		}
	}
}
