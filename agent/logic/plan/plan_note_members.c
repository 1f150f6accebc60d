/*
 * Notes about managers and candidates. A change gets a note if it names a manager or candidate that
 * is not a member, or if it removes a member's own node from a group by which candidates are
 * chosen. The change is made all the same.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/candidates.h"
#include "noderange/noderange.h"
#include "plan/plan_mentions.h"
#include "plan/plan_private.h"

/* The number of nodes whose own candidates are checked; most nodes have the same ones. */
#define NODES_MAX 65536

/* ---- names that are not those of members ---- */

static const char *nearest_member(const char *typed, const char *const *members, size_t n)
{
	const char *found = NULL;
	size_t best = NAME_FAR;

	for (size_t i = 0; i < n; i++) {
		if (name_nearer(typed, members[i], &best))
			found = members[i];
	}
	return found;
}

static void note_unknown_member(struct plan *plan, const char *attribute, const char *typed,
	const char *what, const char *const *members, size_t n)
{
	const char *meant = nearest_member(typed, members, n);
	char shown[TEXT_PRINTABLE_MAX];

	plan_names_addf(&plan->notes, "%s: %s is %s%s%s%s", attribute,
		text_printable(typed, strlen(typed), shown), what, meant ? " (did you mean " : "",
		meant ? meant : "", meant ? "?)" : "");
}

static void plan_note_members_check_manager(
	struct plan *plan, const char *value, const char *const *members, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (text_eq(members[i], value))
			return;
	}
	note_unknown_member(plan, DB_MANAGER, value, "no member of the collective", members, n);
}

static void plan_note_members_check_candidates(struct plan *plan, const struct db *db,
	const char *value, const char *const *members, size_t n)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	CLEANUP(buf_done) struct buf unknown = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	CLEANUP(plan_names_done) struct plan_names names = {NULL, 0, 0};
	struct err err = {""};

	if (noderange_lacks_operand(value, &err)) {
		char shown[TEXT_PRINTABLE_MAX];

		plan_names_addf(&plan->notes,
			DB_CANDIDATES " was set as it is, and an operand is missing in it (is a "
				      "variable empty?): %s",
			text_printable(value, strlen(value), shown));
		return;
	}
	if (candidates_evaluate(db, members, n, value, &set, &unknown, &err) < 0) {
		plan_names_addf(&plan->notes, DB_CANDIDATES ": %s", err.text);
		return;
	}
	if (unknown.len)
		plan_names_split(&names, buf_cstr(&unknown));
	for (size_t i = 0; i < names.n; i++)
		note_unknown_member(plan, DB_CANDIDATES, names.at[i],
			"neither a member of the collective nor a node or group", members, n);
	if (!names.n && bitset_empty(&set))
		plan_names_addf(
			&plan->notes, DB_CANDIDATES ": no member of the collective is among them");
}

/* ---- members whose nodes leave groups ---- */

/* The name of a group or node whose candidates mention one of the groups; NULL: none. */
static const char *find_candidates_naming(struct plan_mentions *left)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(left->db, &groups), looked = 0;
	uint32_t node;

	for (size_t i = 0; i < n; i++) {
		if (plan_mentions_by_group(left, groups[i]))
			return db_group_name(left->db, groups[i]);
	}
	bitset_foreach(node, db_nodes(left->db))
	{
		if (looked++ == NODES_MAX)
			break;
		if (plan_mentions_by_node(left, node))
			return db_node_name(left->db, node);
	}
	return NULL;
}

/* True when the change removes the node from the group. request: that changes the node's groups;
 * NULL: none does. */
static bool leaves_group(const struct plan *plan, const struct plan_request *request,
	const struct job *job, const char *group)
{
	bool listed = false;

	if (plan->removes_nodes)
		return true;
	if (job->membership == MEMBERSHIP_LEAVE)
		return text_eq(plan->group, group);
	if (!request)
		return false;
	for (size_t i = 0; i < request->list.n; i++)
		listed |= text_eq(request->list.at[i], group);
	return request->how == PLAN_REMOVE ? listed : request->how != PLAN_PREPEND && !listed;
}

/* Adds the groups that the node of the job leaves. False: it leaves none. */
static bool add_left_groups(struct plan_mentions *left, const struct plan *plan,
	const struct plan_request *request, const struct job *job, uint32_t node)
{
	const uint32_t *groups;
	size_t n = db_node_groups(left->db, node, &groups);
	bool any = false;

	for (size_t i = 0; i < n; i++) {
		if (!leaves_group(plan, request, job, db_group_name(left->db, groups[i])))
			continue;
		bitset_add(&left->groups, groups[i]);
		any = true;
	}
	return any;
}

static void note_left_groups(
	struct plan *plan, const struct db *db, const char *const *members, size_t n)
{
	const struct plan_request *request = plan_find_request(plan, "groups");
	CLEANUP(plan_names_done) struct plan_names gone = {NULL, 0, 0};
	CLEANUP(bitset_done) struct bitset nodes_of_members = BITSET_INIT;
	struct plan_mentions left = {.db = db};
	CLEANUP(freep) char *list = NULL;
	const char *who;
	uint32_t node;

	/* most changes remove no node from a group */
	if (!plan->removes_nodes && !plan->group && !request)
		return;
	for (size_t i = 0; i < n; i++) {
		if (db_node_find(db, members[i], &node))
			bitset_add(&nodes_of_members, node);
	}
	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (!job->group && db_node_find(db, job->object, &node) &&
			bitset_has(&nodes_of_members, node) &&
			add_left_groups(&left, plan, request, job, node))
			plan_names_add(&gone, job->object);
	}
	who = gone.n ? find_candidates_naming(&left) : NULL;
	if (who) {
		list = noderange_fold((const char *const *)gone.at, gone.n);
		plan_names_addf(&plan->notes,
			DB_CANDIDATES
			" of %s names a group that %s %s out of: it yields no candidate any more",
			who, list, gone.n == 1 ? "goes" : "go");
	}
	bitset_done(&left.groups);
}

void plan_check_members(
	struct plan *plan, const struct db *db, const char *const *members, size_t n)
{
	if (!plan->create)
		note_left_groups(plan, db, members, n);
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];
		const char *value = request->value;

		if ((request->how != PLAN_TYPED && request->how != PLAN_VALUE) || !value ||
			!*value || strpbrk(value, "{}"))
			continue;
		if (text_eq(request->name, DB_MANAGER))
			plan_note_members_check_manager(plan, value, members, n);
		else if (text_eq(request->name, DB_CANDIDATES))
			plan_note_members_check_candidates(plan, db, value, members, n);
	}
}
