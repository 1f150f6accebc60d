/*
 * Confluent lists the jobs of a noderange without saying whose they are, and keeps a finished job until a client deletes it.
 * So a range that has jobs is split until single nodes remain, and then the phase of each job is read.
 *
 * A finished job that is still listed has a result that nobody has read. Its client is either between two polls, and would
 * report a failure if the node moved now, or it is gone. So the search is repeated until such jobs have been deleted, or
 * their number has not changed for longer than a client's round of polls.
 */
#include "config.h"
#include "command/jobs.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/bitset.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "hardware/backend.h"
#include "hardware/hardware.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "status/gather.h"
#include "wire/fields.h"

/* Together with the polls of can_stop, this is less than a client waits. */
#define TIMEOUT (15 * USEC_PER_SEC)
/* Confluent's commands sleep for 2 s, and then poll their nodes one by one. */
#define ROUND	       (5 * USEC_PER_SEC)
#define ROUND_PER_NODE (5 * USEC_PER_MSEC)
#define REPEAT	       USEC_PER_SEC
/* The nodes in one request, and the parts into which a range is split. */
#define RANGE_MAX   1024
#define RANGE_PARTS 4
/* The jobs that are named for one member. */
#define NAMED_MAX   5
#define QUERIES_MAX 10000
#define ID_MAX	    1024

struct job_kind {
	const char *path, *title;
};

static const struct job_kind import_kind = {"deployment/importing", "osdeploy import"};
static const struct job_kind node_kinds[] = {
	{"support/servicedata", "support data download"},
	{"media/uploads", "media upload"},
	{"inventory/firmware/updates/active", "firmware update"},
};

struct query {
	const struct job_kind *kind;
	const char **nodes; /* point into search.nodes; NULL for imports */
	size_t n;
	char *id; /* of the job whose phase is read; NULL: the jobs are listed */
};

/* The search in one member's confluent. It sends one request at a time. */
struct search {
	struct jobs *jobs;
	char member[NAME_MAX_LEN + 1];
	struct row_names nodes;
	size_t n_nodes;
	struct backend *backend; /* NULL: the search has ended */
	struct query current, *stack;
	size_t n_stack;
	bool split;	    /* the current range has to be */
	usec_t answered_at; /* 0: never, so perhaps no confluent runs there */
	char *found;
	unsigned n_found;
	struct loop_timer *repeat;
	unsigned unread, unread_before; /* finished jobs in this pass, and in the one before */
	usec_t abandoned_at;		/* they have no client if they are still listed then */
	bool being_read;		/* their number has changed */
	struct err error;
};

struct jobs {
	const struct command_env *env;
	struct backend_env backends;
	enum jobs_scope scope;
	usec_t round;
	struct loop_timer *timer;
	struct search *searches;
	size_t n, running;
	char *busy;
	jobs_fn *done;
	void *arg;
};

/* Appends to a string that may be NULL, and frees `more`. */
static void append(char **string, const char *separator, char *more)
{
	CLEANUP(freep) char *before = *string;

	*string = before ? xasprintf("%s%s%s", before, separator, more) : xstrdup(more);
	free(more);
}

/* ---- requests ---- */

/* error: "" if the result is known. */
static void search_end(struct search *s, const char *error)
{
	assert(s->backend && s->jobs->running > 0);
	err_set(&s->error, 0, "%s", error);
	backend_free(TAKE(s->backend));
	loop_timer_at(s->repeat, USEC_NEVER);
	s->jobs->running--;
	if (s->jobs->running == 0)
		loop_timer_after(s->jobs->timer, 0);
}

static void search_push(struct search *s, struct query query)
{
	s->stack = xrealloc(s->stack, s->n_stack + 1, sizeof(*s->stack));
	s->stack[s->n_stack++] = query;
}

/* Pushes a range in parts of `size` nodes, so that the first part is on top. */
static void search_push_parts(struct search *s, struct query range, size_t size)
{
	while (range.n > 0) {
		size_t n = MIN(range.n, size);

		range.n -= n;
		search_push(s, (struct query){range.kind, range.nodes + range.n, n, NULL});
	}
}

static int compare_names(const void *a, const void *b)
{
	return natsort_compare(*(const char *const *)a, *(const char *const *)b);
}

/* The range is abbreviated, because confluent writes each path into its audit log. */
static char *query_path(const struct query *q)
{
	struct row_abbreviation range = {0};
	char *path;

	if (!q->nodes)
		return xasprintf("/%s/%s", q->kind->path, q->id ? q->id : "");
	if (q->id)
		return xasprintf("/nodes/%s/%s/%s", *q->nodes, q->kind->path, q->id);
	qsort(q->nodes, q->n, sizeof(*q->nodes), compare_names);
	for (bool complete = false; !complete;)
		complete = row_names_abbreviate(&range, q->nodes, q->n);
	path = xasprintf("/noderange/%s/%s/", range.text, q->kind->path);
	free(range.text);
	return path;
}

static void search_end_pass(struct search *s)
{
	const usec_t now = loop_now(s->jobs->env->rt->loop);

	if (s->unread != s->unread_before) {
		s->being_read = s->unread_before > 0;
		s->unread_before = s->unread;
		s->abandoned_at = now + s->jobs->round;
	}
	if (s->found || s->unread == 0 || now >= s->abandoned_at)
		search_end(s, "");
	else
		loop_timer_after(s->repeat, REPEAT);
}

static void search_next(struct search *s)
{
	CLEANUP(freep) char *path = NULL;
	CLEANUP(freep) char *body = NULL;
	struct err err = {""};
	json *request;

	if (s->split)
		search_push_parts(s, s->current, (s->current.n + RANGE_PARTS - 1) / RANGE_PARTS);
	s->split = false;
	if (s->n_stack == 0 || s->n_found > NAMED_MAX) {
		search_end_pass(s);
		return;
	}
	free(s->current.id);
	s->current = s->stack[--s->n_stack];
	path = query_path(&s->current);
	request = json_new_object();
	json_set_str(request, "operation", "retrieve");
	json_set_str(request, "path", path);
	body = fields_print(request, FRAME_BODY_MAX);
	if (backend_send(s->backend, FRAME_JSON, body, strlen(body), &err) < 0)
		search_end(s, err.text);
}

static void search_begin_pass(void *arg)
{
	struct search *s = arg;

	s->unread = 0;
	for (size_t i = 0; i < ARRAY_SIZE(node_kinds); i++)
		search_push_parts(s, (struct query){&node_kinds[i], s->nodes.at, s->n_nodes, NULL},
			RANGE_MAX);
	if (s->jobs->scope == JOBS_ALL)
		search_push(s, (struct query){.kind = &import_kind});
	search_next(s);
}

static void search_time_out(struct search *s)
{
	const bool stalls = loop_now(s->jobs->env->rt->loop) >= s->answered_at + ROUND;

	if (s->being_read && !s->found)
		s->found = xstrdup("a command is reading the results of its jobs");
	/* A search that is being repeated has had its answer, but no client can read a result while confluent stalls. */
	search_end(s, s->unread_before && !stalls ? "" : "timed out");
}

/* ---- answers ---- */

static void search_take_item(struct search *s, const char *id)
{
	const struct query *q = &s->current;

	if (q->n > 1)
		s->split = true;
	else if (s->n_stack >= QUERIES_MAX || strlen(id) > ID_MAX)
		search_end(s, "its list of jobs is too long");
	else
		search_push(s, (struct query){q->kind, q->nodes, q->n, xstrdup(id)});
}

static void search_take_phase(struct search *s, const char *phase, const json *answer)
{
	/* Firmware that is "pending" is on the node, and waits for its reboot. */
	static const char *const finished[] = {"complete", "error", "pending", NULL};
	const char *subject = s->current.nodes ? *s->current.nodes : s->current.id;
	char shown_subject[TEXT_PRINTABLE_MAX], shown_phase[TEXT_PRINTABLE_MAX];
	double percent;

	if (text_is_among(phase, finished)) {
		s->unread++;
		return;
	}
	s->n_found++;
	if (s->n_found > NAMED_MAX)
		return;
	if (json_number(answer, "progress", &percent, NULL) < 0 || percent < 0 || percent > 100)
		percent = 0;
	append(&s->found, ", ",
		xasprintf("%s of %s (%s, %d%%)", s->current.kind->title,
			text_printable(subject, strlen(subject), shown_subject),
			text_printable(phase, strlen(phase), shown_phase), (int)percent));
}

static void search_take_error(struct search *s, int64_t code, const json *answer)
{
	const char *error = json_text(json_at(answer, "error"));

	/* One unknown node fails its whole range. 400 and 501 come from a program that has no such jobs. */
	if (code == 404)
		s->split = s->current.n > 1;
	else if (code != 400 && code != 501)
		search_end(s, error && *error ? error : "it returned an error");
}

static void search_on_frame(const struct frame *frame, void *arg)
{
	struct search *s = arg;
	CLEANUP(json_freep) json *answer = NULL;
	const char *string;
	int64_t code;

	s->answered_at = loop_now(s->jobs->env->rt->loop);
	if (frame->type != FRAME_JSON || json_parse(frame->body, frame->len, &answer, NULL) < 0)
		search_end(s, "its answer is not JSON");
	else if (json_get(answer, "_requestdone"))
		search_next(s);
	else if (json_i64(answer, "errorcode", &code, NULL) == 0)
		search_take_error(s, code, answer);
	else if (!s->current.id && json_str(answer, "item/href", &string, NULL) == 0)
		search_take_item(s, string);
	else if (s->current.id && json_str(answer, "phase", &string, NULL) == 0)
		search_take_phase(s, string, answer);
}

static void search_on_closed(int rc UNUSED, const char *why, void *arg)
{
	search_end(arg, *why ? why : "the connection was closed");
}

/* Adds the result of a search to the sentence. */
static void jobs_describe(struct jobs *jobs, const struct search *s, const struct gather *status)
{
	const struct member_facts *m = gather_find(status, s->member);
	bool in_service = m && m->active && m->confluent && *m->confluent && !m->outage;
	char error[TEXT_PRINTABLE_MAX];

	if (s->found)
		append(&jobs->busy, "; ",
			xasprintf("confluent on %s is busy: %s%s", s->member, s->found,
				s->n_found > NAMED_MAX ? ", and more" : ""));
	else if (*s->error.text && (s->answered_at || in_service))
		append(&jobs->busy, "; ",
			xasprintf("confluent on %s may be busy; cannot list its jobs: %s",
				s->member,
				text_printable(s->error.text, strlen(s->error.text), error)));
}

static void jobs_on_timer(void *arg)
{
	struct jobs *jobs = arg;
	struct gather status = {0};

	status_decide(jobs->env->status, &status);
	for (size_t i = 0; i < jobs->n; i++) {
		if (jobs->searches[i].backend)
			search_time_out(&jobs->searches[i]);
		jobs_describe(jobs, &jobs->searches[i], &status);
	}
	gather_done(&status);
	loop_timer_at(jobs->timer, USEC_NEVER);
	jobs->done(jobs->busy, jobs->arg);
}

/* ---- life ---- */

/* The plugins for switches and PDUs have no jobs, and may connect to the device for any request. Without a method, confluent
 * 3 uses ipmi. */
static bool node_can_have_jobs(const struct db *db, uint32_t node)
{
	static const char *const methods[] = {"", "ipmi", "redfish", NULL};
	struct db_value method;

	return !db_node_value(db, node, "hardwaremanagement.method", &method) ||
	       method.kind != DB_PLAIN || text_is_among(method.text, methods);
}

static void search_find_nodes(struct search *s, const struct db *db)
{
	const struct bitset *managed = db_managed_by(db, s->member);
	CLEANUP(freep) uint32_t *nodes = xcalloc(bitset_count(managed) + 1, sizeof(*nodes));
	uint32_t node;
	size_t n = 0;

	bitset_foreach (node, managed) {
		if (node_can_have_jobs(db, node))
			nodes[n++] = node;
	}
	row_names_of_nodes(&s->nodes, db, nodes, n);
	s->n_nodes = n;
}

static void jobs_add_search(struct jobs *jobs, const struct db *db, const char *member)
{
	static const struct program_client client = {.name = "a search for running jobs"};
	static const struct program_ops ops = {
		.frame = search_on_frame, .closed = search_on_closed};
	struct search *s = &jobs->searches[jobs->n++];

	s->jobs = jobs;
	snprintf(s->member, sizeof(s->member), "%s", member);
	search_find_nodes(s, db);
	s->repeat = loop_timer_new(jobs->env->rt->loop, "jobs", search_begin_pass, s);
	s->backend = backend_new(&jobs->backends, member, &client, &ops, s);
	jobs->running++;
	search_begin_pass(s);
}

struct jobs *jobs_new(const struct command *cmd, const char *const *members, size_t n,
	enum jobs_scope scope, jobs_fn *done, void *arg)
{
	const struct member_parts *parts = cmd->env->parts;
	struct jobs *jobs = xcalloc(1, sizeof(*jobs));
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);

	assert(cmd->ends_with_member);
	*jobs = (struct jobs){.env = cmd->env, .scope = scope, .done = done, .arg = arg};
	jobs->timer = loop_timer_new(cmd->env->rt->loop, "jobs", jobs_on_timer, jobs);
	jobs->searches = xcalloc(n + 1, sizeof(*jobs->searches));
	hardware_backend_env(parts->hardware, &jobs->backends);
	if (!db)
		jobs->busy = xasprintf("cannot list running jobs: %s", err.text);
	else
		jobs->round = ROUND + ROUND_PER_NODE * (usec_t)db_node_count(db);
	for (size_t i = 0; i < n && db; i++) {
		const struct roster_member *m =
			roster_find(member_roster(parts->member), members[i]);

		if (m && m->is_active)
			jobs_add_search(jobs, db, members[i]);
	}
	loop_timer_after(jobs->timer, jobs->running ? TIMEOUT : 0);
	return jobs;
}

void jobs_free(struct jobs *jobs)
{
	if (!jobs)
		return;
	for (size_t i = 0; i < jobs->n; i++) {
		struct search *s = &jobs->searches[i];

		backend_free(s->backend);
		loop_timer_free(s->repeat);
		row_names_done(&s->nodes);
		for (size_t k = 0; k < s->n_stack; k++)
			free(s->stack[k].id);
		free(s->stack);
		free(s->current.id);
		free(s->found);
	}
	loop_timer_free(jobs->timer);
	free(jobs->searches);
	free(jobs->busy);
	free(jobs);
}
