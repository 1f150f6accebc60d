/*
 * Notes about side effects of a change. Noderanges and other values may mention nodes and groups that
 * the change deletes or renames, or whose name then means something else. The change is made all
 * the same.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/candidates.h"
#include "noderange/noderange.h"
#include "plan/plan_private.h"

/* The greatest length of a list of names in a note. */
#define LIST_MAX 400
/* A note lists at most this many names; for more it only has their number. */
#define LISTED_MAX 1000
/* So many attributes get a note about a deleted object. */
#define ATTRIBUTES_MAX 32
/* The limit on the names in one noderange. */
#define NAMES_MAX ((size_t)1 << 16)

size_t plan_notes(const struct plan *plan, const char *const **ret)
{
	*ret = (const char *const *)plan->notes.at;
	return plan->notes.n;
}

/* ---- noderanges that mention a name ---- */

/* Finds noderanges and candidates that mention one of some given nodes and groups. It remembers the last texts, because
 * most of the texts that it is asked about are equal. */
#define PLAN_MENTIONS_TEXTS 32 /* remembered texts */

struct plan_mentions {
	const struct db *db;
	const char *group; /* also look for this name, even if no such group exists; NULL: none */
	const struct bitset *nodes; /* NULL: none */
	struct bitset groups;
	bool named; /* by the present text */
	struct {
		const char *text;
		bool named;
	} seen[PLAN_MENTIONS_TEXTS];
	size_t n_seen;
	size_t work; /* names and bytes of the evaluated texts */
};

static void plan_mentions_on_name(const char *name, void *arg)
{
	struct plan_mentions *mentions = arg;
	uint32_t number;

	mentions->work++;
	mentions->named |= text_eq(name, mentions->group) ||
			   (mentions->nodes && db_node_find(mentions->db, name, &number) &&
				   bitset_has(mentions->nodes, number)) ||
			   (db_group_find(mentions->db, name, &number) &&
				   bitset_has(&mentions->groups, number));
}

/* True when the noderange `text` mentions one of them. The text must outlive the struct. */
static bool plan_mentions_in_text(struct plan_mentions *mentions, const char *text)
{
	for (size_t i = 0; i < mentions->n_seen; i++)
		if (text_eq(mentions->seen[i].text, text))
			return mentions->seen[i].named;
	mentions->named = false;
	mentions->work += strlen(text);
	noderange_each_name(text, NAMES_MAX, plan_mentions_on_name, mentions);
	if (mentions->n_seen < ARRAY_SIZE(mentions->seen)) {
		mentions->seen[mentions->n_seen].text = text;
		mentions->seen[mentions->n_seen++].named = mentions->named;
	}
	return mentions->named;
}

/* The same for the own collective.managercandidates of a node or group. */
static bool plan_mentions_by(struct plan_mentions *mentions, bool node, uint32_t number)
{
	struct db_value value;

	return plan_own_value(mentions->db, node, number, DB_CANDIDATES, &value) &&
	       value.kind == DB_PLAIN && *value.text && plan_mentions_in_text(mentions, value.text);
}

/* ---- names of deleted and renamed objects ---- */

char *plan_list_names(const struct plan_names *names)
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

/* Visits the suspects, one piece at a time. */
struct referrer_search {
	struct plan *plan;
	struct plan_mentions mentions;
	bool of_group;
	uint32_t number;
};

int plan_find_referrers(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t number;

	if (plan->made == 0)
		db_references_unindexed(db, &plan->suspects);
	for (; plan->made < end; plan->made++) {
		const char *name = plan->jobs[plan->made].object;

		db_references_find(db, name, &plan->suspects);
		if (!plan->about_group && db_node_find(db, name, &number))
			bitset_add(&plan->subjects, number);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	if (plan->to)
		return 0;
	/* The values of deleted objects go with them. */
	bitset_subtract(&plan->suspects.nodes, &plan->subjects);
	if (plan->about_group && db_group_find(db, plan->group, &number))
		bitset_remove(&plan->suspects.groups, number);
	return 0;
}

static bool search_matches(struct referrer_search *s, const struct db_reference *reference)
{
	uint32_t node;

	if (reference->kind == DB_REFERENCE_NODE)
		return db_node_find(s->mentions.db, reference->text, &node) &&
		       bitset_has(&s->plan->subjects, node);
	/* A member is a candidate under its name, whether or not it has a node. */
	if (!s->plan->about_group && text_eq(reference->attribute, DB_CANDIDATES))
		return false;
	return reference->kind == DB_REFERENCE_NODERANGE &&
	       plan_mentions_in_text(&s->mentions, reference->text);
}

/* NULL: too many attributes have their note already. */
static struct plan_referrers *plan_referrers_of(struct plan *plan, const char *attribute)
{
	for (size_t i = 0; i < plan->n_referrers; i++) {
		if (text_eq(plan->referrers[i].attribute, attribute))
			return &plan->referrers[i];
	}
	if (plan->n_referrers == ATTRIBUTES_MAX)
		return NULL;
	plan->referrers = xgrow(plan->referrers, plan->n_referrers, sizeof(*plan->referrers));
	plan->referrers[plan->n_referrers] =
		(struct plan_referrers){.attribute = xstrdup(attribute)};
	return &plan->referrers[plan->n_referrers++];
}

static void search_on_reference(const struct db_reference *reference, void *arg)
{
	struct referrer_search *s = arg;
	struct plan_referrers *referrers = NULL;

	if (search_matches(s, reference))
		referrers = plan_referrers_of(s->plan, reference->attribute);
	if (referrers && s->of_group)
		plan_names_add(&referrers->groups, db_group_name(s->mentions.db, s->number));
	else if (referrers)
		plan_names_add(&referrers->nodes, db_node_name(s->mentions.db, s->number));
}

/* Removes the objects that it has visited from the set. False: the piece is over, and some are left. */
static bool search_visit(struct referrer_search *s, bool of_group, struct bitset *set)
{
	s->of_group = of_group;
	bitset_foreach (s->number, set) {
		size_t work;

		if (s->mentions.work >= PLAN_PIECE_WORK)
			return false;
		work = db_references_visit(
			s->mentions.db, of_group, s->number, search_on_reference, s);
		s->mentions.work += work;
		bitset_remove(set, s->number);
	}
	return true;
}

/* Returns the words for the deleted or renamed objects. The caller frees them. */
static char *plan_describe_gone(const struct plan *plan)
{
	const struct job *job = &plan->jobs[0];

	if (plan->n_jobs > 1)
		return xstrdup("some of these nodes, which no longer exist");
	if (job->to)
		return xasprintf("%s, which was renamed to %s", job->object, job->to);
	return xasprintf("%s, which no longer exists", job->group ? job->object : "this node");
}

static void plan_note_attribute(struct plan *plan, const struct plan_referrers *r)
{
	CLEANUP(freep) char *groups = plan_list_names(&r->groups);
	CLEANUP(freep) char *nodes = plan_list_names(&r->nodes);
	CLEANUP(freep) char *what = plan_describe_gone(plan);
	const char *remedy = text_eq(r->attribute, DB_CANDIDATES)
				     ? "it yields no candidate until you set it again"
				     : "set it again";

	if (text_eq(r->attribute, "noderange"))
		plan_names_addf(&plan->notes,
			"The noderange of %s %s refers to %s: the noderange is invalid until you "
			"set it again",
			r->groups.n == 1 ? "group" : "groups", groups, what);
	else
		plan_names_addf(&plan->notes, "%s of %s%s%s%s%s refers to %s: %s", r->attribute,
			r->groups.n ? "group " : "", groups,
			r->groups.n && r->nodes.n ? " and " : "", r->nodes.n ? "node " : "", nodes,
			what, remedy);
}

/* Noderanges come first, because commands fail on them. */
static int referrers_compare(const void *a, const void *b)
{
	const struct plan_referrers *x = a, *y = b;
	int order = text_eq(y->attribute, "noderange") - text_eq(x->attribute, "noderange");

	return order ? order : strcmp(x->attribute, y->attribute);
}

int plan_note_referrers(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	struct referrer_search search = {.plan = plan,
		.mentions = {.db = db, .group = plan->group, .nodes = &plan->subjects}};

	if (!search_visit(&search, true, &plan->suspects.groups) ||
		!search_visit(&search, false, &plan->suspects.nodes))
		return -EAGAIN;
	if (plan->n_referrers)
		qsort(plan->referrers, plan->n_referrers, sizeof(*plan->referrers),
			referrers_compare);
	for (size_t i = 0; i < plan->n_referrers; i++)
		plan_note_attribute(plan, &plan->referrers[i]);
	return 0;
}

/* ---- names of both a node and a group ---- */

/* In a noderange such a name means only the node. A pair that an import has brought may still be defined again. */
int plan_refuse_shared_name(struct plan *plan, const struct db *db, struct err *err)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t number;

	for (; plan->made < end; plan->made++) {
		const struct job *job = &plan->jobs[plan->made];
		const char *name = job->to ? job->to : job->object;

		if (job->group != plan->about_group ||
			!plan_find_object(db, job->group, name, &number) ||
			plan_find_object(db, !job->group, name, &number))
			continue;
		err_set(err, -EINVAL, "%s \"%s\" conflicts with an existing %s",
			job->group ? "Group" : "Node", name, job->group ? "node" : "group");
		return plan_bad(err);
	}
	return plan->made < plan->n_jobs ? -EAGAIN : 0;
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
			!plan_find_object(db, !job->group, job->object, &number))
			continue;
		if (plan->n_found++ < LISTED_MAX)
			plan_names_add(&plan->names, job->object);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	if (!plan->n_found)
		return 0;
	list = plan_list_names(&plan->names);
	if (plan->n_found > LISTED_MAX)
		plan_names_addf(&plan->notes, "%zu of these nodes already existed", plan->n_found);
	else
		plan_names_addf(&plan->notes, "%s already existed", list);
	return 0;
}

int plan_note_missing(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	char shown[TEXT_PRINTABLE_MAX];
	uint32_t group;

	if (!db_group_find(db, plan->group, &group))
		plan_names_addf(&plan->notes, "Group %s did not exist",
			text_printable(plan->group, strlen(plan->group), shown));
	return 0;
}

/* ---- managers and candidates ---- */

/*
 * Notes about managers and candidates. A change gets a note if it names a manager or candidate that
 * is not a member, or if it removes a member's own node from a group by which candidates are
 * chosen. The change is made all the same.
 */

/* The number of nodes whose own candidates are checked; most nodes have the same ones. */
#define NODES_MAX 65536
/* The search has no pieces, so it gives up after this much of plan_mentions.work. */
#define SEARCH_WORK_MAX (8 * NAMES_MAX)

/* ---- names that are not those of members ---- */

static void note_unknown_member(struct plan *plan, const char *attribute, const char *typed,
	const char *what, const char *const *members, size_t n)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *meant = NULL;
	size_t best = NAME_FAR;

	for (size_t i = 0; i < n; i++) {
		if (name_nearer(typed, members[i], &best))
			meant = members[i];
	}
	plan_names_addf(&plan->notes, "%s: %s is %s%s%s%s", attribute,
		text_printable(typed, strlen(typed), shown), what, meant ? " (did you mean " : "",
		meant ? meant : "", meant ? "?)" : "");
}

static void plan_note_members_check_manager(struct plan *plan, const char *attribute,
	const char *value, const char *const *members, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (text_eq(members[i], value))
			return;
	}
	note_unknown_member(plan, attribute, value, "not a member of the collective", members, n);
}

static void plan_note_members_check_candidates(struct plan *plan, const struct db *db,
	const char *value, const char *const *members, size_t n)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	CLEANUP(buf_done) struct buf unknown = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	CLEANUP(plan_names_done) struct plan_names names = {0};
	struct err err = {""};

	if (noderange_lacks_operand(value, &err)) {
		char shown[TEXT_PRINTABLE_MAX];

		plan_names_addf(&plan->notes,
			DB_CANDIDATES
			" was set as given, but an operand is missing (is a variable empty?): %s",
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
		plan_names_addf(&plan->notes,
			DB_CANDIDATES ": none of the candidates is a member of the collective");
}

/* ---- members whose nodes leave groups ---- */

/* The name of a group or node whose candidates mention one of the groups; NULL: none. */
static const char *find_candidates_naming(struct plan_mentions *left)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(left->db, &groups), looked = 0;
	uint32_t node;

	for (size_t i = 0; i < n && left->work < SEARCH_WORK_MAX; i++) {
		if (plan_mentions_by(left, false, groups[i]))
			return db_group_name(left->db, groups[i]);
	}
	bitset_foreach (node, db_nodes(left->db)) {
		if (looked++ == NODES_MAX || left->work >= SEARCH_WORK_MAX)
			break;
		if (plan_mentions_by(left, true, node))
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
	CLEANUP(plan_names_done) struct plan_names gone = {0};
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
			DB_CANDIDATES " of %s refers to a group that %s %s leaving: it no longer "
				      "yields a candidate",
			who, list, gone.n == 1 ? "is" : "are");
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
		if (text_eq(request->name, DB_MANAGER) ||
			text_eq(request->name, CANDIDATES_PREFERRED))
			plan_note_members_check_manager(plan, request->name, value, members, n);
		else if (text_eq(request->name, DB_CANDIDATES))
			plan_note_members_check_candidates(plan, db, value, members, n);
	}
}
