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

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/former_name.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "plan/backup.h"
#include "plan/plan_objects.h"
#include "plan/plan_private.h"
#include "plan/undo_object.h"
#include "plan/plan_record.h"

/* Jobs without a change that one call of plan_next() may skip; this takes a millisecond or two. */
#define LOOKS_MAX 4096
/* Keys that one call of plan_measure() looks at: about as many as a transaction has. */
#define MEASURED_MAX 256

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
	catalog_release(plan->catalog);
	if (plan->records)
		plan->records->release(plan->records_arg);
	if (plan->history)
		plan->release_history(plan->history);
	backup_free(plan->backup);
	undo_release(plan->undo);
	plan_claiming_free(plan->claiming);
	plan_names_done(&plan->notes);
	noderange_names_done(&plan->range);
	for (size_t i = 0; i < plan->n_referrers; i++) {
		free(plan->referrers[i].attribute);
		plan_names_done(&plan->referrers[i].groups);
		plan_names_done(&plan->referrers[i].nodes);
	}
	free(plan->referrers);
	bitset_done(&plan->subjects);
	db_objects_done(&plan->suspects);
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

	plan->jobs = xgrow(plan->jobs, plan->n_jobs, sizeof(*plan->jobs));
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

size_t plan_value_space(size_t key_len, size_t len, enum plan_protection protection)
{
	if (len == 0)
		return 0;
	/* An encrypted value is stored in base64. */
	return PLAN_KEY_OVERHEAD + key_len + (protection == PLAN_SEAL ? len / 3 * 4 : len);
}

size_t plan_rehearse_space(struct plan *plan, const struct db *db, struct job *job)
{
	CLEANUP(unit_freep) struct unit *unit = NULL;
	struct err err = {""};
	size_t space = 0;

	if (plan_make_unit(plan, db, job, &unit, &err) != WORK_UNIT)
		return 0;
	for (size_t i = 0; i < unit->view.n_ops; i++) {
		const struct plan_op *op = &unit->view.ops[i];

		if (op->kind == PLAN_PUT)
			space += plan_value_space(strlen(op->key), op->len, op->protection);
	}
	return space;
}

bool plan_measure(struct plan *plan, const struct db *db)
{
	size_t keys = 0;

	while (plan->kind->space && plan->measured < plan->n_jobs) {
		size_t space;

		if (keys >= MEASURED_MAX)
			return true;
		space = plan->kind->space(plan, db, &plan->jobs[plan->measured++]);
		plan->space += space;
		keys += 1 + MAX(plan->n_requests, space / PLAN_KEY_OVERHEAD);
	}
	return false;
}

size_t plan_space_needed(const struct plan *plan)
{
	if (plan->ended || !plan->space)
		return 0;
	return plan->space - plan->space / plan->n_jobs * plan->cursor;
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

/* Runs a piece of the first of these steps, and removes that step when it is complete. Returns as the step does. */
static int plan_run_step(
	struct plan *plan, plan_make_fn *const **steps, const struct db *db, struct err *err)
{
	int rc = (**steps)(plan, db, err);

	if (rc == 0) {
		++*steps;
		plan->made = plan->n_found = 0;
		plan_names_done(&plan->names);
	}
	return rc;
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
		if ((plan->kind->advance || plan->review) && db_revision(db) < plan->revision)
			return PLAN_WAIT;
		if (plan->kind->advance && plan->kind->advance(plan, db))
			continue;
		while (plan->review && *plan->review) {
			if (plan_run_step(plan, &plan->review, db, NULL) == -EAGAIN)
				return PLAN_MORE;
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

size_t plan_reach(const struct plan *plan, const struct db *db)
{
	size_t nodes = MAX(plan->n_jobs, plan->range.n);
	uint32_t group;

	if (db && plan->about_group && db_group_find(db, plan->group, &group))
		return MAX(nodes, bitset_count(db_group_members(db, group)));
	return nodes;
}

bool plan_is_bulk(const struct plan *plan, const struct db *db)
{
	return plan_reach(plan, db) > PLAN_BULK;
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

/* ---- making a plan ---- */

/*
 * Makes a plan of a request: adds a job for each node and checks the changes. Steps that look at
 * each job are divided into pieces if there are many jobs.
 */

/* The number of nodes that one piece may look at; this takes some milliseconds. */
#define PIECE 16384

struct plan_pieces *plan_pieces_new(void)
{
	struct plan_pieces *pieces = xcalloc(1, sizeof(*pieces));

	pieces->noderange = noderange_progress_new();
	return pieces;
}

void plan_pieces_free(struct plan_pieces *pieces)
{
	if (!pieces)
		return;
	noderange_progress_free(pieces->noderange);
	plan_free(pieces->plan);
	free(pieces);
}

void plan_pieces_set_admit(struct plan_pieces *pieces, plan_admit_fn *admit, void *arg)
{
	pieces->admit = admit;
	pieces->admit_arg = arg;
}

bool plan_pieces_admit(const struct plan_pieces *pieces, size_t nodes)
{
	return !pieces || !pieces->admit || pieces->admit(nodes, pieces->admit_arg);
}

struct plan *plan_resume(struct plan_pieces *pieces)
{
	return pieces ? TAKE(pieces->plan) : NULL;
}

size_t plan_piece_of(const struct plan *plan, size_t n, size_t cost)
{
	return MIN(n, plan->made + PIECE / cost);
}

size_t plan_piece_end(const struct plan *plan, size_t cost)
{
	return plan_piece_of(plan, plan->n_jobs, cost);
}

int plan_make(struct plan **ret, struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	struct err *err)
{
	if (!plan_pieces_admit(pieces, plan_reach(plan, db))) {
		plan_free(plan);
		return -EBUSY;
	}
	while (*plan->make) {
		int rc = plan_run_step(plan, &plan->make, db, err);

		if (rc < 0 && rc != -EAGAIN) {
			plan_free(plan);
			return rc;
		}
		if (pieces && (rc == -EAGAIN || plan->n_jobs > PIECE / 4)) {
			pieces->plan = plan;
			return -EAGAIN;
		}
	}
	*ret = plan;
	return 0;
}

/* ---- jobs and changes ---- */

int plan_bad(struct err *err)
{
	struct err inner;

	if (!err)
		return -EINVAL;
	inner = *err;
	return err_set(err, -EINVAL, "Bad Request - %s", inner.text);
}

struct plan_request *plan_find_request(struct plan *plan, const char *name)
{
	for (size_t i = 0; i < plan->n_requests; i++) {
		if (text_eq(plan->requests[i].name, name))
			return &plan->requests[i];
	}
	return NULL;
}

static void plan_note_unlisted(struct plan *plan, const struct plan_request *request)
{
	CLEANUP(freep) char *note = NULL;

	if (!request->attribute || request->n == 0 || !request->values[0]->plain)
		return;
	note = attribute_note(request->attribute, request->name, request->values[0]->plain);
	if (note)
		plan_names_add(&plan->notes, note);
}

/* Returns the row by which a change of this name is checked, or NULL if it is refused. */
static const struct attribute *plan_row_for(
	const struct db *db, const char *name, enum plan_how how)
{
	const char *meaning = former_name_meaning(db_catalog(db), name);
	const struct attribute *row = catalog_find(db_catalog(db), meaning ? meaning : name);

	if (row)
		return row;
	if (meaning)
		return attribute_find(meaning);
	/* What no confluent lists any more can still be cleared. */
	return how == PLAN_CLEAR ? db_attribute(db, name) : NULL;
}

static int plan_add_request(struct plan *plan, const struct plan_change *change,
	const struct attribute *row, const char *first, struct err *err)
{
	struct plan_request *request = &plan->requests[plan->n_requests++];

	request->catalog = plan->catalog;
	return plan_request_init(request, change, row, !first, first, first && !plan->create, err);
}

static int plan_add_change(struct plan *plan, const struct db *db, const struct plan_change *given,
	const char *first, struct err *err)
{
	const char *name = attribute_unalias(given->name);
	const struct attribute *row = plan_row_for(db, name, given->how);
	char stored[ATTRIBUTE_NAME_MAX + 1], other[ATTRIBUTE_NAME_MAX + 1];
	struct plan_change change = *given, clear = {.how = PLAN_CLEAR, .value = ""};
	int rc;

	change.name = row ? db_stored_name(db, name, stored) : name;
	if (plan_find_request(plan, change.name))
		return err_set(err, -EINVAL, "%s appears twice in the request", given->name);
	rc = change.how == PLAN_CLEAR ? 0 : db_check_storable(db, name, err);
	if (rc == 0)
		rc = plan_add_request(plan, &change, row, first, err);
	if (rc < 0)
		return rc;
	plan_note_unlisted(plan, &plan->requests[plan->n_requests - 1]);
	if (change.name == stored && change.how != PLAN_CLEAR)
		plan_names_addf(&plan->notes, "%s is stored as %s until all members are upgraded",
			former_name_meaning(plan->catalog, stored), stored);
	clear.name = db_other_name(db, change.name, other);
	if (!row || !clear.name || !db_uses_name(db, clear.name))
		return 0;
	plan->requests[plan->n_requests].implied = true;
	return plan_add_request(plan, &clear, row, first, err);
}

int plan_add_requests(struct plan *plan, const struct db *db, const struct plan_change *changes,
	size_t n, const char *first, struct err *err)
{
	int rc = 0;

	if (n > PLAN_CHANGES_MAX)
		return err_set(err, -EINVAL,
			"%zu attributes in one request, at most %d are accepted", n,
			PLAN_CHANGES_MAX);
	plan->catalog = catalog_retain(db_catalog(db));
	/* Each change may imply a second request. */
	plan->requests = xcalloc(MAX(2 * n, (size_t)1), sizeof(*plan->requests));
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = plan_add_change(plan, db, &changes[i], first, err);
	return rc;
}

int plan_add_nodes(struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, struct err *err)
{
	struct noderange_source source = db_noderange_source(db);
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	CLEANUP(freep) uint32_t *sorted = NULL;
	struct err inner = {""};
	size_t n;
	int rc;

	source.complete = true;
	source.progress = pieces ? pieces->noderange : NULL;
	rc = noderange_evaluate(&source, noderange, &nodes, &inner);
	if (rc == -EAGAIN)
		return rc;
	if (rc < 0)
		return err_set(
			err, -ENOENT, "Target not found - Invalid Noderange: %s", inner.text);
	n = bitset_count(&nodes);
	if (n > PLAN_OBJECTS_MAX)
		return err_set(err, -EINVAL,
			"Bad Request - %zu nodes in one request, at most %zu are accepted", n,
			PLAN_OBJECTS_MAX);
	if (!plan_pieces_admit(pieces, n))
		return -EBUSY;
	n = db_sorted(db, &nodes, &sorted);
	for (size_t i = 0; i < n; i++)
		(void)plan_add_job(plan, db_node_name(db, sorted[i]));
	return 0;
}

/* ---- the outcome ---- */

#define REPORT_MAX ((size_t)64 << 10)
/* The greatest length of a list of names. A longer one is cut; the numbers before it still say how
 * many there are. */
#define LIST_MAX ((size_t)2 << 10)

void plan_outcome(const struct plan *plan, struct plan_outcome *ret)
{
	*ret = (struct plan_outcome){.revision = plan->revision, .why = plan->why};
	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (job->step)
			continue;
		ret->wanted++;
		ret->applied += job->state == JOB_APPLIED;
		ret->unknown += job->state == JOB_UNKNOWN;
	}
}

bool plan_next_result(const struct plan *plan, size_t *at, struct plan_result *ret)
{
	while (*at < plan->n_jobs) {
		const struct job *job = &plan->jobs[(*at)++];

		if (job->step || job->state != JOB_APPLIED)
			continue;
		*ret = (struct plan_result){.object = job->object,
			.new_name = job->to,
			.warnings = (const char *const *)job->warnings.at,
			.n_warnings = job->warnings.n};
		return true;
	}
	return false;
}

/* Returns the names of the jobs in a state, and their number; the caller frees the text. */
static char *plan_report_names(
	const struct plan *plan, bool group, enum job_state state, size_t *ret_n)
{
	CLEANUP(freep) const char **names = xcalloc(plan->n_jobs + 1, sizeof(*names));
	char *text;
	size_t n = 0, len;

	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (!job->step && job->group == group && job->state == state)
			names[n++] = job->object;
	}
	*ret_n = n;
	text = noderange_fold(names, n);
	len = strlen(text);
	if (len > LIST_MAX) {
		while (len > LIST_MAX || text[len] != ',')
			len--;
		memcpy(text + len, ",...", sizeof(",..."));
	}
	return text;
}

/* Ends the text after the last whole item within max bytes. */
static void plan_report_cut(char *text, size_t max)
{
	size_t end = 0;
	bool bracket = false;

	for (size_t i = 0; i <= max; i++) {
		if (!text[i])
			return;
		if (text[i] == '[' || text[i] == ']')
			bracket = text[i] == '[';
		else if (text[i] == ',' && !bracket)
			end = i;
	}
	text[end] = '\0';
}

char *plan_fold(const char *const *names, size_t all, size_t max)
{
	size_t n = MIN(all, (size_t)PLAN_FOLDED_MAX);
	CLEANUP(freep) char *text = noderange_fold(names, n);
	const char *last;

	if (n == all && strlen(text) <= max)
		return TAKE(text);
	last = names[all - 1];
	max -= strlen(",...,") + strlen(last);
	/* a single bracket may be too long */
	for (plan_report_cut(text, max); !*text && n > 1; plan_report_cut(text, max)) {
		n = MIN(n / 2, max / 2);
		free(text);
		text = noderange_fold(names, n);
	}
	return xasprintf("%s,...,%s", text, last);
}

char *plan_noderange(const struct plan *plan, size_t max, size_t *ret_n)
{
	CLEANUP(freep) const char **names = xcalloc(plan->n_jobs + 1, sizeof(*names));

	*ret_n = plan->n_jobs;
	for (size_t i = 0; i < plan->n_jobs; i++)
		names[i] = plan->jobs[i].object;
	return plan_fold(names, plan->n_jobs, max);
}

bool plan_next_node(const struct plan *plan, size_t *at, const char **ret, const char **ret_new)
{
	while (*at < plan->n_jobs && (plan->jobs[*at].group || plan->jobs[*at].state == JOB_FAILED))
		++*at;
	if (*at == plan->n_jobs || plan->records)
		return false;
	*ret = plan->jobs[*at].object;
	*ret_new = plan->jobs[(*at)++].to;
	return true;
}

/* Adds the outcome for the groups or for the nodes of the plan. */
static int plan_report_add(const struct plan *plan, bool group, struct buf *b)
{
	const char *noun = plan->records ? "key" : group ? "group" : "node";
	const char *done =
		group == plan->about_group || plan->backup ? plan->kind->done : "changed";
	size_t applied, failed, unknown;
	CLEANUP(freep) char *these = plan_report_names(plan, group, JOB_APPLIED, &applied);
	CLEANUP(freep) char *those = plan_report_names(plan, group, JOB_FAILED, &failed);
	CLEANUP(freep) char *others = plan_report_names(plan, group, JOB_UNKNOWN, &unknown);
	size_t wanted = applied + failed + unknown;
	int rc;

	if (wanted == 0)
		return 0;
	rc = buf_str(b, b->len ? "; " : "");
	if (rc == 0 && applied == wanted)
		rc = buf_printf(b, "%zu %s%s %s %s (%s)", applied, noun, applied == 1 ? "" : "s",
			applied == 1 ? "was" : "were", done, these);
	else if (rc == 0)
		rc = buf_printf(b, "%zu of %zu %s%s %s %s%s%s%s", applied, wanted, noun,
			wanted == 1 ? "" : "s", applied == 1 ? "was" : "were", done,
			applied ? " (" : "", these, applied ? ")" : "");
	if (rc == 0 && failed)
		rc = buf_printf(b, "; %s %s not", those, failed == 1 ? "was" : "were");
	if (rc == 0 && unknown)
		rc = buf_printf(b, "; the outcome for %s is not known", others);
	return rc;
}

char *plan_report(const struct plan *plan)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(REPORT_MAX);
	int rc = plan_report_add(plan, plan->about_group, &b);

	if (rc == 0)
		rc = plan_report_add(plan, !plan->about_group, &b);
	if (rc == 0 && b.len == 0)
		rc = buf_str(&b, "there was nothing to do");
	if (rc == 0 && plan->why)
		rc = buf_printf(&b, ": %s", plan->why);
	if (rc == 0 && plan->why && plan->remedy)
		rc = buf_printf(&b, " (%s)", plan->remedy);
	(void)rc; /* on an error the text is cut, which is better than none */
	return xstrdup(buf_cstr(&b));
}

static int plan_report_by_bytes(const void *a, const void *b)
{
	const char *const *name_a = a, *const *name_b = b;

	return strcmp(*name_a, *name_b);
}

size_t plan_changed_names(const struct plan *plan, char ***ret)
{
	size_t n = 0, room = 0, unique = 0;
	char **names;

	for (size_t i = 0; i < plan->n_requests; i++)
		room += plan->requests[i].n + 1;
	names = xcalloc(room + 1, sizeof(*names));
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];

		if (request->attribute && !request->implied)
			names[n++] = request->name;
		for (size_t j = 0; j < request->n && !request->attribute; j++)
			names[n++] = request->values[j]->name;
	}
	qsort(names, n, sizeof(*names), plan_report_by_bytes);
	for (size_t i = 0; i < n; i++) {
		if (i == 0 || !text_eq(names[unique - 1], names[i]))
			names[unique++] = xstrdup(names[i]);
	}
	*ret = names;
	return unique;
}
