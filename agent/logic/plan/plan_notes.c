/*
 * Notes about side effects of a change. Noderanges and candidates may mention nodes and groups that
 * the change deletes or renames, or whose name then means something else. The change is made all
 * the same.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "plan/plan_mentions.h"
#include "plan/plan_private.h"

/* The greatest length of a list of names in a note. */
#define LIST_MAX 400
/* A note lists at most this many names; for more it only has their number. */
#define LISTED_MAX 1000
/* The number of nodes that one piece looks at. */
#define NODES_OF_A_PIECE 8192

size_t plan_notes(const struct plan *plan, const char *const **ret)
{
	*ret = (const char *const *)plan->notes.at;
	return plan->notes.n;
}

/* ---- names of deleted and renamed objects ---- */

/* Returns a text such as "n[1:12]", cut if it is too long; the caller frees it. */
static char *plan_notes_list_names(const struct plan_names *names)
{
	char *text = noderange_fold((const char *const *)names->at, names->n);
	size_t len = strlen(text);

	if (len > LIST_MAX) {
		for (len = LIST_MAX; len && text[len] != ','; len--)
			;
		text[len] = '\0';
	}
	return text;
}

/* Notes groups whose noderange mentions a deleted object, and is therefore invalid from now on. */
static void plan_notes_about_groups(
	struct plan *plan, struct plan_mentions *mentions, const char *what)
{
	CLEANUP(plan_names_done) struct plan_names names = {NULL, 0, 0};
	CLEANUP(freep) uint32_t *groups = NULL;
	CLEANUP(freep) char *list = NULL;
	size_t n = db_groups_sorted(mentions->db, &groups);

	for (size_t i = 0; i < n; i++) {
		const char *text = db_group_noderange(mentions->db, groups[i]);

		if (*text && !text_eq(db_group_name(mentions->db, groups[i]), plan->group) &&
			plan_mentions_in_text(mentions, text))
			plan_names_add(&names, db_group_name(mentions->db, groups[i]));
	}
	if (!names.n)
		return;
	list = plan_notes_list_names(&names);
	plan_names_addf(&plan->notes,
		"The noderange of %s %s names %s: it is invalid until you set it again",
		names.n == 1 ? "group" : "groups", list, what);
}

/* Adds nodes whose own candidates mention the group to plan->names. plan->made counts the node
 * numbers of the database. */
static int plan_notes_find_candidates(struct plan *plan, struct plan_mentions *mentions)
{
	size_t end = plan->made + NODES_OF_A_PIECE;
	uint32_t node;

	while (bitset_next(db_nodes(mentions->db), (uint32_t)plan->made, &node)) {
		if (node >= end) {
			plan->made = end;
			return -EAGAIN;
		}
		if (plan_mentions_by_node(mentions, node))
			plan_names_add(&plan->names, db_node_name(mentions->db, node));
		plan->made = (size_t)node + 1;
	}
	return 0;
}

static void plan_notes_about_candidates(
	struct plan *plan, struct plan_mentions *mentions, const char *what)
{
	CLEANUP(plan_names_done) struct plan_names of_groups = {NULL, 0, 0};
	const struct plan_names *of_nodes = &plan->names;
	CLEANUP(freep) uint32_t *groups = NULL;
	CLEANUP(freep) char *these = NULL;
	CLEANUP(freep) char *those = NULL;
	const struct db *db = mentions->db;
	size_t n = db_groups_sorted(db, &groups);

	for (size_t i = 0; i < n; i++) {
		if (plan_mentions_by_group(mentions, groups[i]))
			plan_names_add(&of_groups, db_group_name(db, groups[i]));
	}
	if (!of_groups.n && !of_nodes->n)
		return;
	these = plan_notes_list_names(&of_groups);
	those = plan_notes_list_names(of_nodes);
	plan_names_addf(&plan->notes,
		DB_CANDIDATES
		" of %s%s%s%s%s names %s: it yields no candidate until you set it again",
		of_groups.n ? "group " : "", these, of_groups.n && of_nodes->n ? " and " : "",
		of_nodes->n ? "node " : "", those, what);
}

int plan_note_group_gone(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	struct plan_mentions mentions = {.db = db, .group = plan->group};
	CLEANUP(freep) char *what = NULL;

	if (plan_notes_find_candidates(plan, &mentions) < 0)
		return -EAGAIN;
	what = plan->to ? xasprintf("%s, which is %s now", plan->group, plan->to)
			: xasprintf("%s, which is gone", plan->group);
	plan_notes_about_groups(plan, &mentions, what);
	plan_notes_about_candidates(plan, &mentions, what);
	return 0;
}

int plan_note_nodes_gone(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	struct plan_mentions mentions = {.db = db};
	uint32_t node;

	for (size_t i = 0; i < plan->n_jobs; i++) {
		if (db_node_find(db, plan->jobs[i].object, &node))
			bitset_add(&mentions.nodes, node);
	}
	plan_notes_about_groups(plan, &mentions,
		plan->n_jobs == 1 ? "this node, which is gone"
				  : "some of these nodes, which are gone");
	bitset_done(&mentions.nodes);
	return 0;
}

/* ---- names of both a node and a group ---- */

int plan_note_hidden(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t end = plan_piece_end(plan, 1);
	const struct plan_names *names = &plan->names;
	CLEANUP(freep) char *list = NULL;
	uint32_t other;

	for (; plan->made < end; plan->made++) {
		const struct job *job = &plan->jobs[plan->made];
		const char *name = job->to ? job->to : job->object;
		bool new = job->group || job->to || job->number >= 0;

		if (!new || job->group != plan->about_group)
			continue;
		if (job->group ? db_node_find(db, name, &other) : db_group_find(db, name, &other))
			plan_names_add(&plan->names, name);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	if (!names->n)
		return 0;
	list = plan_notes_list_names(names);
	plan_names_addf(&plan->notes,
		"%s %s a node and a group now: in noderanges, candidates among them, the "
		"name means the node only",
		list, names->n == 1 ? "is" : "are each");
	return 0;
}

/* ---- changes without an effect ---- */

/* Upstream's tools report these objects as created or deleted, so only a note can say that nothing
 * was changed. */
int plan_note_existing(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t end = plan_piece_end(plan, 1);
	CLEANUP(freep) char *list = NULL;
	uint32_t number;

	for (; plan->made < end; plan->made++) {
		const struct job *job = &plan->jobs[plan->made];

		if (job->group != plan->about_group ||
			!(job->group ? db_group_find(db, job->object, &number)
				     : db_node_find(db, job->object, &number)))
			continue;
		if (plan->n_found++ < LISTED_MAX)
			plan_names_add(&plan->names, job->object);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	if (!plan->n_found)
		return 0;
	list = plan_notes_list_names(&plan->names);
	if (plan->n_found > LISTED_MAX)
		plan_names_addf(&plan->notes, "%zu of these nodes existed already", plan->n_found);
	else
		plan_names_addf(&plan->notes, "%s existed already", list);
	return 0;
}

int plan_note_missing(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	char shown[TEXT_PRINTABLE_MAX];
	uint32_t group;

	if (!db_group_find(db, plan->group, &group))
		plan_names_addf(&plan->notes, "There was no group %s",
			text_printable(plan->group, strlen(plan->group), shown));
	return 0;
}
