/*
 * Notes nodes that a change has left with the MAC address or UUID of another node. Confluent knows a booting machine by these,
 * and takes it for either node. The change is made all the same, because two nodes can only exchange addresses that way.
 *
 * The check follows the write, so it sees the values of expressions and groups as they are.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "plan/plan_private.h"

struct twin_search {
	struct plan *plan;
	const struct db *db;
	uint32_t node;
	bool found;
};

static bool twins_on_group_value(const char *name, const struct db_value *value UNUSED, void *arg)
{
	bool *found = arg;

	*found = attribute_identifies_node(name);
	return !*found;
}

static bool group_has_address(const struct db *db, const char *name)
{
	bool found = false;
	uint32_t group;

	if (db_group_find(db, name, &group))
		db_group_each(db, group, twins_on_group_value, &found);
	return found;
}

static bool request_gives_address(
	const struct plan *plan, const struct db *db, const struct plan_request *request)
{
	/* Nobody would read a note about what confluent has learned. */
	if (request->of_confluent || request->how == PLAN_UNSET || request->how == PLAN_REMOVE ||
		!*request->value)
		return false;
	if (text_eq(request->name, "nodes"))
		return group_has_address(db, plan->group);
	for (size_t i = 0; i < request->list.n; i++) {
		if (group_has_address(db, request->list.at[i]))
			return true;
	}
	return attribute_identifies_node(request->name);
}

/* Finds the nodes that the plan has changed, and those that must be indexed before they can be compared. */
static int twins_begin(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t number;

	for (; plan->made < end; plan->made++) {
		const struct job *job = &plan->jobs[plan->made];

		if (job->state != JOB_APPLIED ||
			!plan_find_object(db, !job->group, job->object, &number))
			continue;
		if (job->group)
			bitset_unite(&plan->subjects, db_group_members(db, number));
		else
			bitset_add(&plan->subjects, number);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	db_references_unindexed(db, &plan->suspects);
	return 0;
}

static int twins_index(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t work = 0;
	uint32_t node;

	bitset_foreach (node, &plan->suspects.nodes) {
		if (work >= PLAN_PIECE_WORK)
			return -EAGAIN;
		work += db_references_visit(db, false, node, NULL, NULL);
		bitset_remove(&plan->suspects.nodes, node);
	}
	return 0;
}

static void twins_on_reference(const struct db_reference *reference, void *arg)
{
	struct twin_search *s = arg;
	struct plan *plan = s->plan;
	char shown[TEXT_PRINTABLE_MAX];
	uint32_t twin;

	if (s->found || reference->kind != DB_REFERENCE_ADDRESS ||
		!db_references_find_twin(s->db, s->node, reference->text, &twin))
		return;
	s->found = true;
	if (plan->n_found++ > 0) {
		plan_names_add(&plan->names, db_node_name(s->db, s->node));
		return;
	}
	bitset_remove(&plan->subjects, twin);
	plan_names_addf(&plan->notes,
		"%s of %s is %s, which %s has too: confluent can't distinguish these nodes",
		reference->attribute, db_node_name(s->db, s->node),
		text_printable(reference->text, strlen(reference->text), shown),
		db_node_name(s->db, twin));
}

static int twins_compare(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	CLEANUP(freep) char *list = NULL;
	size_t work = 0;
	uint32_t node;

	bitset_foreach (node, &plan->subjects) {
		struct twin_search search = {.plan = plan, .db = db, .node = node};

		if (work >= PLAN_PIECE_WORK)
			return -EAGAIN;
		work += db_references_visit(db, false, node, twins_on_reference, &search);
		bitset_remove(&plan->subjects, node);
	}
	if (!plan->names.n)
		return 0;
	list = plan_list_names(&plan->names);
	plan_names_addf(&plan->notes, "%s also %s a MAC address or UUID with another node", list,
		plan->names.n == 1 ? "shares" : "share");
	return 0;
}

void plan_review_addresses(struct plan *plan, const struct db *db)
{
	static plan_make_fn *const steps[] = {twins_begin, twins_index, twins_compare, NULL};

	for (size_t i = 0; i < plan->n_requests && !plan->review; i++) {
		if (request_gives_address(plan, db, &plan->requests[i]))
			plan->review = steps;
	}
}
