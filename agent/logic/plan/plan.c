/*
 * Runs a plan: makes units of jobs, takes their outcomes, and advances the stages.
 *
 * The unit of a job is made when plan_next() reaches the job, and again, from the current database,
 * after a condition was false. A stage ends when all its jobs have ended and the database has all
 * applied changes; then plan_kind.advance decides what follows. A failure ends its own job only;
 * the plan keeps the reason of the first one.
 */
#include "config.h"
#include "plan/plan.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "plan/backup.h"
#include "plan/plan_private.h"
#include "plan/plan_record.h"

/* Jobs without a change that one call of plan_next() may skip; this takes a millisecond or two. */
#define LOOKS_MAX 4096

struct plan *plan_alloc(const struct plan_kind *kind)
{
	struct plan *plan = xcalloc(1, sizeof(*plan));

	plan->kind = kind;
	plan->stage = 1;
	return plan;
}

void plan_free(struct plan *plan)
{
	if (!plan)
		return;
	for (size_t i = 0; i < plan->n_jobs; i++) {
		plan_names_done(&plan->jobs[i].warnings);
		plan_names_done(&plan->jobs[i].written);
		free(plan->jobs[i].object);
		free(plan->jobs[i].to);
	}
	for (size_t i = 0; i < plan->n_requests; i++)
		plan_request_done(&plan->requests[i]);
	if (plan->records)
		plan->records->release(plan->records_arg);
	if (plan->history)
		plan->release_history(plan->history);
	backup_free(plan->backup);
	plan_claiming_free(plan->claiming);
	plan_names_done(&plan->notes);
	noderange_names_done(&plan->range);
	plan_names_done(&plan->names);
	free(plan->requests);
	free(plan->jobs);
	free(plan->group);
	free(plan->to);
	free(plan->why);
	free(plan->stopped);
	free(plan);
}

static int plan_empty_work(struct plan *plan UNUSED, const struct db *db UNUSED,
	struct job *job UNUSED, struct unit *unit UNUSED, struct err *err UNUSED)
{
	return WORK_UNIT;
}

struct plan *plan_new_empty(void)
{
	static const struct plan_kind kind = {.done = "written", .work = plan_empty_work};
	struct plan *plan = plan_alloc(&kind);

	(void)plan_add_job(plan, "history");
	return plan;
}

void plan_set_history(struct plan *plan, struct history_entry *entry,
	void (*release)(struct history_entry *entry))
{
	plan->history = entry;
	plan->release_history = release;
}

const struct history_entry *plan_history(const struct plan *plan)
{
	return plan->history;
}

void plan_set_deferrable(struct plan *plan)
{
	plan->deferrable = true;
}

bool plan_is_deferrable(const struct plan *plan)
{
	return plan->deferrable;
}

struct job *plan_add_job(struct plan *plan, const char *name)
{
	struct job *job;

	if (plan->n_jobs == plan->cap_jobs) {
		plan->cap_jobs = plan->cap_jobs ? 2 * plan->cap_jobs : 8;
		plan->jobs = xrealloc(plan->jobs, plan->cap_jobs, sizeof(*plan->jobs));
	}
	job = &plan->jobs[plan->n_jobs++];
	*job = (struct job){.object = xstrdup(name), .number = -1, .stage = 1};
	return job;
}

void plan_redo(struct plan *plan, size_t job, int64_t not_before)
{
	plan->jobs[job].state = JOB_RETRY;
	plan->jobs[job].not_before = not_before;
	plan->jobs[job].next_retry = 0;
	if (plan->first_retry)
		plan->jobs[plan->last_retry - 1].next_retry = job + 1;
	else
		plan->first_retry = job + 1;
	plan->last_retry = job + 1;
}

void plan_fail(struct plan *plan, struct job *job, const char *why)
{
	job->state = JOB_FAILED;
	if (plan->claiming)
		plan_claiming_failed(plan, job, why);
	if (!plan->why)
		plan->why = xstrdup(why);
}

/* Returns the next job to be tried; NULL: none can be tried now. */
static struct job *plan_pick(struct plan *plan, const struct db *db)
{
	if (plan->first_retry) {
		struct job *job = &plan->jobs[plan->first_retry - 1];

		if (job->not_before <= db_revision(db)) {
			plan->first_retry = job->next_retry;
			return job;
		}
	}
	while (plan->cursor < plan->n_jobs && plan->jobs[plan->cursor].stage <= plan->stage) {
		struct job *job = &plan->jobs[plan->cursor++];

		if (job->state == JOB_READY)
			return job;
	}
	return NULL;
}

/* Makes the unit of a job. Returns as plan_kind.work; *ret is set with WORK_UNIT only. */
static int plan_make_unit(
	struct plan *plan, const struct db *db, struct job *job, struct unit **ret, struct err *err)
{
	CLEANUP(unit_freep) struct unit *unit = xcalloc(1, sizeof(*unit));
	int rc;

	unit->job = (size_t)(job - plan->jobs);
	unit->view.object = job->object;
	job->more = job->creates = false;
	plan_names_done(&job->warnings);
	rc = plan->kind->work(plan, db, job, unit, err);
	if (rc == WORK_UNIT)
		rc = unit_check(unit, err);
	if (rc == WORK_UNIT)
		*ret = TAKE(unit);
	return rc;
}

int plan_rehearse(struct plan *plan, const struct db *db, struct job *job, struct err *err)
{
	struct unit *unit = NULL;
	int rc = plan_make_unit(plan, db, job, &unit, err);
	int ops = unit ? (int)unit->view.n_ops : 0;

	unit_free(unit);
	return rc < 0 ? rc : ops;
}

/* Makes the unit of a job. False: there is nothing to write, or the job has failed. */
static bool plan_work(
	struct plan *plan, const struct db *db, struct job *job, struct plan_unit **ret)
{
	struct unit *unit = NULL;
	struct err err = {""};
	int rc = plan_make_unit(plan, db, job, &unit, &err);

	if (unit) {
		job->state = JOB_IN_FLIGHT;
		plan->in_flight++;
		*ret = &unit->view;
	} else if (rc == WORK_NOTHING) {
		job->state = job->more ? JOB_WAITING : JOB_APPLIED;
	} else {
		plan_fail(plan, job, err.text);
	}
	return unit != NULL;
}

enum plan_step plan_next(struct plan *plan, const struct db *db, struct plan_unit **ret)
{
	unsigned looks = plan->kind->looks ? plan->kind->looks
					   : LOOKS_MAX / (1 + (unsigned)plan->n_requests / 4);
	struct job *job;

	/* decrypting a secret takes much longer than comparing a value */
	if (plan->same_secret)
		looks = 1 + looks / 64;
	for (unsigned looked = 0;;) {
		if (plan->ended)
			return plan->in_flight ? PLAN_WAIT : PLAN_DONE;
		if (looked == looks)
			return PLAN_MORE;
		if (plan->numbers && !plan->first_number)
			return PLAN_WAIT;
		job = plan_pick(plan, db);
		if (job) {
			if (plan_work(plan, db, job, ret))
				return PLAN_UNIT;
			looked++;
			continue;
		}
		if (plan->in_flight || plan->first_retry)
			return PLAN_WAIT;
		if (plan->kind->advance) {
			if (db_revision(db) < plan->revision)
				return PLAN_WAIT;
			if (plan->kind->advance(plan, db))
				continue;
		}
		plan->ended = true;
	}
}

static struct job *plan_take_back(
	struct plan *plan, const struct plan_unit *view, struct unit **ret)
{
	*ret = CONTAINER_OF(view, struct unit, view);
	plan->in_flight--;
	return &plan->jobs[(*ret)->job];
}

void plan_applied(struct plan *plan, struct plan_unit *view, int64_t revision)
{
	struct unit *unit;
	struct job *job = plan_take_back(plan, view, &unit);

	plan->revision = MAX(plan->revision, revision);
	if (plan->tracks)
		plan_note_written(plan, job, view);
	if (unit->fails)
		plan_fail(plan, job, unit->fails);
	else if (job->more && plan->ended)
		plan_fail(plan, job, plan->stopped);
	else
		job->state = job->more ? JOB_WAITING : JOB_APPLIED;
	unit_free(unit);
}

void plan_retry(struct plan *plan, struct plan_unit *view, int64_t revision)
{
	struct unit *unit;
	struct job *job = plan_take_back(plan, view, &unit);

	plan->retried = true;
	if (plan->ended)
		plan_fail(plan, job, plan->stopped);
	else
		plan_redo(plan, unit->job, revision);
	unit_free(unit);
}

void plan_not_applied(
	struct plan *plan, struct plan_unit *view, enum plan_failure failure, const char *why)
{
	struct unit *unit;
	struct job *job = plan_take_back(plan, view, &unit);

	plan_fail(plan, job, why);
	if (failure == PLAN_UNKNOWN)
		job->state = JOB_UNKNOWN;
	unit_free(unit);
}

void plan_stop(struct plan *plan, const char *why)
{
	for (size_t i = 0; i < plan->n_jobs; i++) {
		struct job *job = &plan->jobs[i];

		if (job->state == JOB_READY || job->state == JOB_RETRY || job->state == JOB_WAITING)
			plan_fail(plan, job, why);
	}
	/* units in flight may still be applied; their outcomes count */
	if (!plan->stopped)
		plan->stopped = xstrdup(why);
	plan->ended = true;
}

bool plan_unit_stores(const struct plan *plan, const struct plan_unit *unit)
{
	for (size_t i = 0; i < unit->n_ops; i++) {
		if (unit->ops[i].kind == PLAN_PUT && unit->ops[i].len > 0)
			return !plan->kind->deletes;
	}
	return false;
}

bool plan_is_bulk(const struct plan *plan, const struct db *db)
{
	uint32_t group;

	return plan->n_jobs > PLAN_BULK ||
	       (db && plan->about_group && db_group_find(db, plan->group, &group) &&
		       bitset_count(db_group_members(db, group)) > PLAN_BULK);
}

void plan_progress(const struct plan *plan, size_t *ret_done, size_t *ret_all)
{
	*ret_done = plan->cursor - MIN(plan->in_flight, plan->cursor);
	*ret_all = plan->n_jobs;
}

size_t plan_wants_numbers(const struct plan *plan)
{
	return plan->first_number ? 0 : plan->numbers;
}

int64_t plan_numbers_above(const struct plan *plan)
{
	return plan->numbers_above;
}

void plan_give_numbers(struct plan *plan, int64_t first)
{
	plan->first_number = first;
}
