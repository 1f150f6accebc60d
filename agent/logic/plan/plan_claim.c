/*
 * Claims nodes without a manager for a member. The conditions of a node's unit cover everything
 * that determines its manager and candidates (plan/move.h). If two members claim a node at the same
 * time, one claim is applied; the other one then finds that the node has a manager.
 *
 * A node that can't be claimed is a failed job. struct claiming keeps the result of each node.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/candidates.h"
#include "model/keys.h"
#include "plan/move.h"
#include "plan/plan_private.h"

/* The result for one node; only valid if `noted`. */
struct claim_result {
	enum plan_claim claim;
	char *detail;
	bool noted;
	uint32_t member; /* the index of the new manager in claiming.members */
};

struct claiming {
	struct plan_names members;    /* of the collective */
	char *member;		      /* that claims the nodes; NULL: an assignment */
	struct claim_result *results; /* by job */
	size_t n_results;
	struct candidates *candidates; /* evaluated with this database at this revision: */
	const struct db *db;
	int64_t revision;
};

void plan_claiming_free(struct claiming *claiming)
{
	if (!claiming)
		return;
	for (size_t i = 0; i < claiming->n_results; i++)
		free(claiming->results[i].detail);
	free(claiming->results);
	candidates_free(claiming->candidates);
	plan_names_done(&claiming->members);
	free(claiming->member);
	free(claiming);
}

static struct claim_result *plan_claim_result_of(const struct plan *plan, const struct job *job)
{
	return &plan->claiming->results[job - plan->jobs];
}

static void plan_claim_note_result(
	const struct plan *plan, const struct job *job, enum plan_claim claim, const char *detail)
{
	struct claim_result *end = plan_claim_result_of(plan, job);

	free(end->detail);
	end->claim = claim;
	end->detail = xstrdup(detail);
	end->noted = true;
}

/* The member that is to manage the job's node. */
static const char *plan_claim_member(const struct plan *plan, const struct job *job)
{
	const struct claiming *claiming = plan->claiming;

	return claiming->member ? claiming->member
				: claiming->members.at[plan_claim_result_of(plan, job)->member];
}

void plan_claiming_failed(struct plan *plan, const struct job *job, const char *why)
{
	if (!plan_claim_result_of(plan, job)->noted)
		plan_claim_note_result(plan, job, PLAN_CLAIM_FAILED, why);
}

/* ---- one node ---- */

/* 0: the node has no manager. 1: the member manages it already. Negative: an error, or another
 * manager. */
static int plan_claim_check_manager(struct plan *plan, const struct db *db, const struct job *job,
	uint32_t node, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	char shown[TEXT_PRINTABLE_MAX];
	struct db_value value;
	int rc;

	if (!db_node_value(db, node, DB_MANAGER, &value))
		return 0;
	rc = db_node_text(db, node, &value, &text, err);
	if (rc < 0)
		return err_wrap(err, rc, "%s: " DB_MANAGER, job->object);
	if (text.len == 0)
		return 0;
	if (text_eq(buf_cstr(&text), plan_claim_member(plan, job))) {
		plan_claim_note_result(plan, job, PLAN_CLAIM_OWN, "");
		return 1;
	}
	plan_claim_note_result(plan, job, PLAN_CLAIM_OTHER, buf_cstr(&text));
	return err_set(err, -EEXIST, "%s is managed by %s", job->object,
		text_printable(buf_cstr(&text), text.len, shown));
}

static struct candidates *plan_claim_candidates(struct claiming *claiming, const struct db *db)
{
	if (!claiming->candidates || claiming->db != db || claiming->revision != db_revision(db)) {
		candidates_free(claiming->candidates);
		claiming->db = db;
		claiming->revision = db_revision(db);
		claiming->candidates = candidates_new(
			db, (const char *const *)claiming->members.at, claiming->members.n);
	}
	return claiming->candidates;
}

static int plan_claim_check_candidates(struct plan *plan, const struct db *db,
	const struct job *job, uint32_t node, struct err *err)
{
	struct claiming *claiming = plan->claiming;
	char shown[TEXT_PRINTABLE_MAX];
	const char *text, *why;
	const struct bitset *set =
		candidates_of(plan_claim_candidates(claiming, db), node, &text, &why);

	if (why)
		return err_set(err, -EINVAL, "%s: %s", job->object, why);
	if (!set || bitset_has(set, plan_claim_result_of(plan, job)->member))
		return 0;
	plan_claim_note_result(plan, job, PLAN_CLAIM_NO_CANDIDATE, text);
	return err_set(err, -EPERM, "%s is not among the candidates of %s (%s)",
		plan_claim_member(plan, job), job->object,
		text_printable(text, strlen(text), shown));
}

static void plan_claim_add_compare(const struct plan_compare *compare, void *arg)
{
	struct unit *unit = arg;

	unit_compare(unit, compare->kind, unit_copy(unit, compare->key, strlen(compare->key)),
		compare->revision);
}

static int plan_claim_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	uint32_t node;
	int rc;

	plan_claim_result_of(plan, job)->noted = false;
	if (!db_node_find(db, job->object, &node)) {
		plan_claim_note_result(plan, job, PLAN_CLAIM_GONE, "");
		return err_set(err, -ENOENT, "%s no longer exists", job->object);
	}
	rc = plan_claim_check_manager(plan, db, job, node, err);
	if (rc != 0)
		return rc < 0 ? rc : WORK_NOTHING;
	rc = plan_claim_check_candidates(plan, db, job, node, err);
	if (rc < 0)
		return rc;
	move_compares(db, node, plan_claim_add_compare, unit);
	unit_put_text(unit, unit_key(unit, KEY_NODES, job->object, DB_MANAGER),
		plan_claim_member(plan, job));
	return WORK_UNIT;
}

/* Evaluating the expressions of a manager and its candidates may take half a millisecond
 * (DB_EVALUATION_WORK). */
static const struct plan_kind claim_kind = {
	.done = "claimed", .work = plan_claim_work, .looks = 64};

/* ---- the whole claim ---- */

/* Returns the index of the member; UINT32_MAX: it is not in the list, and thus not a candidate for
 * any node. */
static uint32_t plan_claim_place_of(const struct plan_names *members, const char *member)
{
	for (size_t i = 0; i < members->n; i++) {
		if (text_eq(members->at[i], member))
			return (uint32_t)i;
	}
	return UINT32_MAX;
}

int plan_new_claim(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const char *member, const char *const *members, size_t n_members,
	struct err *err)
{
	CLEANUP(plan_freep) struct plan *plan = plan_new_assignment(members, n_members);
	struct claiming *claiming = plan->claiming;
	uint32_t place = plan_claim_place_of(&claiming->members, member);
	int rc = plan_add_nodes(plan, db, pieces, noderange, err);

	if (rc < 0)
		return rc;
	claiming->member = xstrdup(member);
	claiming->results = xcalloc(plan->n_jobs + 1, sizeof(*claiming->results));
	while (claiming->n_results < plan->n_jobs)
		claiming->results[claiming->n_results++].member = place;
	*ret = TAKE(plan);
	return 0;
}

struct plan *plan_new_assignment(const char *const *members, size_t n_members)
{
	struct plan *plan = plan_alloc(&claim_kind);

	plan->claiming = xcalloc(1, sizeof(*plan->claiming));
	for (size_t i = 0; i < n_members; i++)
		plan_names_add(&plan->claiming->members, members[i]);
	return plan;
}

void plan_add_assignment(struct plan *plan, const char *node, uint32_t member)
{
	struct claiming *claiming = plan->claiming;

	(void)plan_add_job(plan, node);
	claiming->results =
		xgrow(claiming->results, claiming->n_results, sizeof(*claiming->results));
	claiming->results[claiming->n_results++] = (struct claim_result){.member = member};
}

void plan_each_claim(const struct plan *plan,
	bool (*fn)(const char *node, enum plan_claim claim, const char *detail, void *arg),
	void *arg)
{
	if (!plan->claiming)
		return;
	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];
		const struct claim_result *end = plan_claim_result_of(plan, job);
		bool more;

		if (end->noted)
			more = fn(job->object, end->claim, end->detail, arg);
		else if (job->state == JOB_APPLIED)
			more = fn(job->object, PLAN_CLAIMED, "", arg);
		else
			more = fn(job->object, PLAN_CLAIM_FAILED, "not attempted", arg);
		if (!more)
			return;
	}
}
