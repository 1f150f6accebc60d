/*
 * Events that have a hook go into a queue, which finds and runs the
 * programs.
 *
 * Quorum has its own queue: what has to stop when this member is cut off can't wait for other
 * programs, because other members take over its nodes meanwhile.
 *
 * A program that fails, hangs or writes without end harms only its own run. The result is logged
 * and kept for `show -v`.
 */
#include "config.h"
#include "events/hooks.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "base/usec.h"
#include "conf/conf.h"
#include "events/event.h"
#include "events/events.h"
#include "events/hooks_find.h"
#include "events/hooks_results.h"
#include "hookrun/hooks_runner.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/child.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "wire/json.h"

struct hooks_refused {
	struct list list;
	size_t n;
};

struct hooks {
	const struct runtime *rt;
	struct events *events;
	struct events_listener listener;
	bool started; /* the `started` event was queued */
	struct hooks_queue *quorum, *others;
	struct hooks_refused refused;
	struct hooks_results results;
};

/* ---- a run of a hook ---- */

/*
 * struct hooks_job: one run of a hook: an event, or several events about nodes that are reported
 * together.
 *
 * Builds what a program gets: its environment, and the names of nodes for its standard input.
 */

#define HOOKS_NAMES_MAX ((size_t)16 << 20) /* all names of nodes in a queue */

struct hooks_job {
	struct list link;
	const char *hook; /* a constant text */
	int64_t revision;
	usec_t wall;
	usec_t created, changed; /* when it was created, and last extended; by the loop's clock */
	bool collects;		 /* more nodes may be added */
	bool quorum;
	char leader[NAME_MAX_LEN + 1];
	char *name, *from, *to; /* NULL: there is none; from and to are "" where events differ */
	struct buf nodes;	/* one name a line */
	size_t n_nodes;
};

#define VARIABLES_MAX 16

static struct hooks_job *hooks_job_new(const char *hook, const struct event *event, usec_t now)
{
	struct hooks_job *job = xcalloc(1, sizeof(*job));

	job->hook = hook;
	job->created = now;
	job->collects = event->kind == EVENT_MANAGER;
	buf_init(&job->nodes, HOOKS_NAMES_MAX);
	job->name = *event->name ? xstrdup(event->name) : NULL;
	job->from = xstrdup(event->from);
	job->to = xstrdup(event->to);
	return job;
}

static void hooks_job_free(struct hooks_job *job)
{
	free(job->name);
	free(job->from);
	free(job->to);
	buf_done(&job->nodes);
	free(job);
}

/* Makes the text "" where the events differ. */
static void join_side(char *side, const char *text)
{
	if (!text_eq(side, text))
		*side = '\0';
}

/* Adds an event: the one that the job was created for, or one that may join it. */
static void hooks_job_add(
	struct hooks_job *job, const struct event *event, const struct events *events, usec_t now)
{
	job->changed = now;
	job->revision = event->revision;
	job->wall = event->wall;
	job->quorum = events_quorum(events);
	snprintf(job->leader, sizeof(job->leader), "%s", job->quorum ? events_leader(events) : "");
	join_side(job->from, event->from);
	join_side(job->to, event->to);
	for (size_t i = 0; i < event->n_nodes; i++) {
		if (buf_str(&job->nodes, event->nodes[i]) < 0 || buf_str(&job->nodes, "\n") < 0)
			break;
		job->n_nodes++;
	}
}

struct variables {
	char **at;
	size_t n;
};

static void hooks_job_put(struct variables *v, const char *name, const char *value)
{
	if (value && v->n + 1 < VARIABLES_MAX)
		v->at[v->n++] = xasprintf("%s=%s", name, value);
}

static void hooks_job_put_number(struct variables *v, const char *name, int64_t value)
{
	CLEANUP(freep) char *text = xasprintf("%" PRId64, value);

	hooks_job_put(v, name, text);
}

/* The manager of a node may be any text that a user has typed, so only valid names are passed to
 * programs. */
static void put_name(struct variables *v, const char *name, const char *value)
{
	hooks_job_put(v, name, name_valid(value) ? value : NULL);
}

/* The environment for the program, "NAME=value" each, NULL-terminated; new. first (may be NULL) is
 * put before the others. */
static char **hooks_job_environment(
	const struct hooks_job *job, const char *member, const char *first)
{
	struct variables v = {.at = xcalloc(VARIABLES_MAX, sizeof(char *))};

	if (first)
		v.at[v.n++] = xstrdup(first);
	hooks_job_put(&v, "PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
	hooks_job_put(&v, "COLLECTIVE_EVENT", job->hook);
	hooks_job_put(&v, "COLLECTIVE_MEMBER", member);
	hooks_job_put_number(&v, "COLLECTIVE_REVISION", job->revision);
	hooks_job_put_number(&v, "COLLECTIVE_TIME", job->wall / USEC_PER_SEC);
	hooks_job_put(&v, "COLLECTIVE_LEADER", job->leader);
	hooks_job_put(&v, "COLLECTIVE_QUORUM", job->quorum ? "yes" : "no");
	hooks_job_put(&v, "COLLECTIVE_NAME", job->name);
	if (job->nodes.len)
		hooks_job_put_number(&v, "COLLECTIVE_NODES", (int64_t)job->n_nodes);
	put_name(&v, "COLLECTIVE_FROM", job->from);
	put_name(&v, "COLLECTIVE_TO", job->to);
	return v.at;
}

static void hooks_environment_free(char **environment)
{
	for (char **one = environment; *one; one++)
		free(*one);
	free(environment);
}

/* ---- refused programs ---- */

/*
 * The programs that were not run when their event happened last, with the reasons. Each reason is
 * logged once until it no longer applies.
 *
 * A list of reasons. Those of an event that its latest search did not find again are dropped.
 */

#define REFUSALS_MAX 128
/* Stands for the event of misnamed programs. */
#define NO_EVENT "hooks.d"

struct refusal {
	struct list link;
	const char *event;
	char *text;
	usec_t at; /* when a search last found it */
};

static void hooks_refused_drop(struct hooks_refused *refused, struct refusal *refusal)
{
	list_del(&refusal->link);
	refused->n--;
	free(refusal->text);
	free(refusal);
}

static void refusal_add(struct hooks_refused *refused, const char *event, const char *text)
{
	struct refusal *refusal;
	usec_t now = clock_wall();

	list_foreach (refusal, &refused->list, link) {
		if (text_eq(refusal->event, event) && text_eq(refusal->text, text)) {
			refusal->at = now;
			return;
		}
	}
	if (refused->n >= REFUSALS_MAX)
		hooks_refused_drop(refused, list_first(&refused->list, struct refusal, link));
	refusal = xcalloc(1, sizeof(*refusal));
	refusal->event = event;
	refusal->text = xstrdup(text);
	refusal->at = now;
	list_add_tail(&refused->list, &refusal->link);
	refused->n++;
	log_warning("hooks", "%s: not run: %s", event, text);
}

/* Updates the list with the result of a search. event must be a constant text. */
static void hooks_refused_update(
	struct hooks_refused *refused, const char *event, char *const *texts, size_t n)
{
	struct refusal *refusal, *tmp;

	list_foreach_safe (refusal, tmp, &refused->list, link) {
		size_t i = 0;

		while (i < n && !text_eq(refusal->text, texts[i]))
			i++;
		if (i == n && text_eq(refusal->event, event))
			hooks_refused_drop(refused, refusal);
	}
	for (size_t i = 0; i < n; i++)
		refusal_add(refused, event, texts[i]);
}

/* [{"event","error","at"}], new. */
static json *hooks_refused_to_json(const struct hooks_refused *refused)
{
	const struct refusal *refusal;
	json *rows = json_new_array();

	list_foreach (refusal, &refused->list, link) {
		json *row = json_add(rows, json_new_object());

		json_set_str(row, "event", refusal->event);
		json_set_str(row, "error", refusal->text);
		json_set_seconds(row, "at", refusal->at);
	}
	return rows;
}

/* ---- the queue ---- */

/*
 * struct hooks_queue: runs the programs of events, one event after the other, and for each event
 * one program after the other.
 *
 * A failover changes the managers of many nodes in many events. Such events that directly follow
 * each other become one run: it starts once no more come, but after a second at most. A queue that
 * is full, because programs take longer than events take to come, loses its oldest event that has
 * not started.
 *
 * The first job passes three states: it waits for more nodes, its programs are searched on the
 * worker thread, and they run one after the other.
 */

#define QUEUE_MAX   1000
#define OUTPUT_MAX  ((size_t)4 << 10)
#define SETTLE	    (250 * USEC_PER_MSEC) /* the time without another event after which a run starts */
#define SETTLE_MOST USEC_PER_SEC
#define CHECK_AGAIN (50 * USEC_PER_MSEC)

struct hooks_queue {
	const struct runtime *rt;
	struct hooks *hooks; /* records what became of the programs */
	struct loop_defer *next;
	struct loop_timer *settled;
	struct list queue; /* of struct hooks_job; the first one runs */
	size_t waiting;	   /* how many jobs are in the queue */
	size_t names;	   /* the size of all names in the queue */
	uint64_t dropped;
	struct log_limit over_limit;

	/* the state of the first job */
	struct worker_job *search; /* searches its programs */
	bool found;
	struct hooks_programs programs;
	size_t at;
	struct child *child;
	usec_t began, began_wall;
};

/* True: the programs of the first job are being searched or run, so nothing can be added to it. */
static bool first_is_started(const struct hooks_queue *queue)
{
	return queue->search || queue->found;
}

static struct hooks_job *hooks_queue_first(const struct hooks_queue *queue)
{
	return list_first(&queue->queue, struct hooks_job, link);
}

static void hooks_queue_drop(struct hooks_queue *queue, struct hooks_job *job)
{
	list_del(&job->link);
	queue->waiting--;
	queue->names -= job->nodes.len;
	hooks_job_free(job);
}

static void hooks_queue_drop_oldest(struct hooks_queue *queue)
{
	struct hooks_job *oldest = hooks_queue_first(queue);
	unsigned left_out;

	if (first_is_started(queue))
		oldest = list_entry(oldest->link.next, struct hooks_job, link);
	queue->dropped++;
	if (log_limit_pass(&queue->over_limit, loop_now(queue->rt->loop), &left_out))
		log_warning("hooks",
			"%s was dropped: events arrive faster than the hooks run (%" PRIu64
			" were dropped so far)",
			oldest->hook, queue->dropped);
	hooks_queue_drop(queue, oldest);
}

static size_t size_of_names(const struct event *event)
{
	size_t size = 0;

	for (size_t i = 0; i < event->n_nodes; i++)
		size += strlen(event->nodes[i]) + 1;
	return size;
}

/* The last job, if the event can be added to it; else NULL. */
static struct hooks_job *job_to_join(
	const struct hooks_queue *queue, const char *hook, const struct event *event)
{
	struct hooks_job *last = list_empty(&queue->queue)
					 ? NULL
					 : list_entry(queue->queue.prev, struct hooks_job, link);

	if (!last || (last == hooks_queue_first(queue) && first_is_started(queue)))
		return NULL;
	return event->kind == EVENT_MANAGER && text_eq(last->hook, hook) ? last : NULL;
}

/* hook must be a constant text. */
static void hooks_queue_add(struct hooks_queue *queue, const char *hook, const struct event *event)
{
	usec_t now = loop_now(queue->rt->loop);
	struct hooks_job *job;
	size_t before;

	while (queue->waiting > (first_is_started(queue) ? 1u : 0u) &&
		(queue->waiting >= QUEUE_MAX ||
			queue->names + size_of_names(event) > HOOKS_NAMES_MAX))
		hooks_queue_drop_oldest(queue);
	job = job_to_join(queue, hook, event);
	if (!job) {
		job = hooks_job_new(hook, event, now);
		list_add_tail(&queue->queue, &job->link);
		queue->waiting++;
	}
	before = job->nodes.len;
	hooks_job_add(job, event, queue->hooks->events, now);
	queue->names += job->nodes.len - before;
	loop_defer_schedule(queue->next);
}

/* ---- running ---- */

static void hooks_queue_add_result(struct hooks_queue *queue, const struct child_result *result)
{
	struct hooks_run run = {
		.event = hooks_queue_first(queue)->hook,
		.program = queue->programs.paths[queue->at],
		.began = queue->began_wall,
		.took = loop_now(queue->rt->loop) - queue->began,
	};

	hooks_results_add(&queue->hooks->results, &run, result);
	queue->at++;
	loop_defer_schedule(queue->next);
}

static void hooks_queue_on_done(const struct child_result *result, void *arg)
{
	struct hooks_queue *queue = arg;

	hooks_queue_add_result(queue, result);
	child_free(TAKE(queue->child));
}

static void hooks_queue_run(struct hooks_queue *queue, const struct hooks_job *job)
{
	const char *program = queue->programs.paths[queue->at];
	const char *argv[] = {"/proc/self/exe", "--relay-hook", program, NULL};
	const char *path = getenv(HOOKS_SOCKET);
	CLEANUP(freep) char *socket = path ? xasprintf("%s=%s", HOOKS_SOCKET, path) : NULL;
	char **environment = hooks_job_environment(job, queue->rt->identity->name, socket);
	struct child_options options = {
		.argv = argv,
		.program = program,
		.environment = (const char *const *)environment,
		.input = buf_cstr(&job->nodes),
		.input_len = job->nodes.len,
		.max_output = OUTPUT_MAX,
		.timeout = queue->rt->conf->hooks.timeout,
		.done = hooks_queue_on_done,
		.arg = queue,
	};
	struct err err = {""};
	int rc;

	queue->began = loop_now(queue->rt->loop);
	queue->began_wall = clock_wall();
	rc = child_new(&queue->child, queue->rt->loop, &options, &err);
	if (rc < 0)
		hooks_queue_add_result(
			queue, &(struct child_result){
				       .rc = rc, .status = -1, .why = err.text, .output = ""});
	hooks_environment_free(environment);
}

static void hooks_queue_on_found(struct hooks_programs *programs, void *arg)
{
	struct hooks_queue *queue = arg;

	queue->search = NULL;
	queue->programs = *programs;
	queue->found = true;
	queue->at = 0;
	hooks_refused_update(&queue->hooks->refused, hooks_queue_first(queue)->hook,
		programs->refused, programs->n_refused);
	hooks_refused_update(
		&queue->hooks->refused, NO_EVENT, programs->misnamed, programs->n_misnamed);
	loop_defer_schedule(queue->next);
}

/* True: more nodes may still be added to the job. Sets the timer for the next check. */
static bool must_wait_for_more(struct hooks_queue *queue, const struct hooks_job *job)
{
	usec_t now = loop_now(queue->rt->loop);
	usec_t until = usec_min(job->changed + SETTLE, job->created + SETTLE_MOST);

	if (!job->collects)
		return false;
	if (now >= until && events_unfinished(queue->hooks->events))
		until = now + CHECK_AGAIN;
	if (now < until)
		loop_timer_at(queue->settled, until);
	return now < until;
}

static void hooks_queue_on_next(void *arg)
{
	struct hooks_queue *queue = arg;
	struct hooks_job *job = hooks_queue_first(queue);
	CLEANUP(freep) char *folder = NULL;

	loop_doing(queue->rt->loop, "hooks");
	if (!job || queue->child || queue->search || queue->rt->stopping)
		return;
	if (!queue->found) {
		if (must_wait_for_more(queue, job))
			return;
		folder = file_join(queue->rt->conf->paths.config_dir, "hooks.d");
		queue->search = hooks_search(
			queue->rt->worker, folder, job->hook, hooks_queue_on_found, queue);
		return;
	}
	if (queue->at < queue->programs.n) {
		hooks_queue_run(queue, job);
		return;
	}
	hooks_programs_done(&queue->programs);
	queue->found = false;
	hooks_queue_drop(queue, job);
	if (hooks_queue_first(queue))
		loop_defer_schedule(queue->next);
}

/* ---- new and free ---- */

static struct hooks_queue *hooks_queue_new(struct hooks *h)
{
	struct hooks_queue *queue = xcalloc(1, sizeof(*queue));

	queue->hooks = h;
	queue->rt = h->rt;
	list_init(&queue->queue);
	queue->next = loop_low_priority_new(h->rt->loop, hooks_queue_on_next, queue);
	queue->settled = loop_timer_new(h->rt->loop, "hooks", hooks_queue_on_next, queue);
	return queue;
}

/* Ends the program that runs. NULL is fine. */
static void hooks_queue_free(struct hooks_queue *queue)
{
	if (!queue)
		return;
	if (queue->child)
		log_warning("hooks", "%s: %s was killed because the agent is stopping",
			hooks_queue_first(queue)->hook, queue->programs.paths[queue->at]);
	worker_forget(queue->search);
	child_free(queue->child);
	hooks_programs_done(&queue->programs);
	while (hooks_queue_first(queue))
		hooks_queue_drop(queue, hooks_queue_first(queue));
	loop_timer_free(queue->settled);
	loop_defer_free(queue->next);
	free(queue);
}

/* The event whose program runs; NULL: none runs. */
static const char *hooks_queue_running(const struct hooks_queue *queue)
{
	return queue->child ? hooks_queue_first(queue)->hook : NULL;
}

static size_t hooks_queue_waiting(const struct hooks_queue *queue)
{
	return queue->waiting - (queue->child ? 1 : 0);
}

/* How long the oldest of them has waited; 0: there is none. */
static usec_t hooks_queue_delay(const struct hooks_queue *queue)
{
	const struct hooks_job *job;

	list_foreach (job, &queue->queue, link) {
		if (job != hooks_queue_first(queue) || !first_is_started(queue))
			return loop_now(queue->rt->loop) - job->created;
	}
	return 0;
}

/* ---- which events have a hook ---- */

static void hooks_on_event(const struct event *event, void *arg)
{
	struct hooks *h = arg;
	const char *self = h->rt->identity->name;
	bool was = text_eq(event->from, self);
	bool is = text_eq(event->to, self);

	if (h->rt->stopping)
		return;
	switch (event->kind) {
	case EVENT_LEADER:
		if (was || is)
			hooks_queue_add(h->others, is ? "leader" : "follower", event);
		break;
	case EVENT_QUORUM:
		if (!event->first)
			hooks_queue_add(
				h->quorum, event->on ? "quorum-regained" : "quorum-lost", event);
		break;
	case EVENT_MEMBER:
		if (!event->first && event->on != event->was_on && !text_eq(event->name, self))
			hooks_queue_add(
				h->others, event->on ? "member-online" : "member-offline", event);
		break;
	case EVENT_MANAGER:
		if (was)
			hooks_queue_add(h->others, "manager-lost", event);
		if (is)
			hooks_queue_add(h->others, "manager-gained", event);
		break;
	}
}

/* The first state was published. A member that has lost all its nodes while its agent was not
 * running learns that from this event only. */
static void hooks_on_begun(void *arg)
{
	struct hooks *h = arg;
	struct event event = {
		.kind = EVENT_QUORUM,
		.revision = events_revision(h->events),
		.wall = clock_wall(),
		.name = "",
		.from = "",
		.to = "",
	};

	if (!h->started && !h->rt->stopping)
		hooks_queue_add(h->others, "started", &event);
	h->started = true;
}

/* ---- new and free ---- */

struct hooks *hooks_new(const struct runtime *rt, struct events *events)
{
	struct hooks *h = xcalloc(1, sizeof(*h));

	h->rt = rt;
	h->events = events;
	h->listener =
		(struct events_listener){.fn = hooks_on_event, .begun = hooks_on_begun, .arg = h};
	list_init(&h->refused.list);
	hooks_results_init(&h->results);
	h->quorum = hooks_queue_new(h);
	h->others = hooks_queue_new(h);
	events_listen(events, &h->listener);
	return h;
}

void hooks_free(struct hooks *h)
{
	if (!h)
		return;
	events_unlisten(&h->listener);
	hooks_queue_free(h->quorum);
	hooks_queue_free(h->others);
	hooks_results_done(&h->results);
	while (!list_empty(&h->refused.list))
		hooks_refused_drop(&h->refused, list_first(&h->refused.list, struct refusal, link));
	free(h);
}

void hooks_to_json(const struct hooks *h, json *answer)
{
	json *one = json_set(answer, "hooks", json_new_object());
	const char *running = hooks_queue_running(h->quorum);

	if (!running)
		running = hooks_queue_running(h->others);
	json_set_str(one, "running", running);
	json_set_number(one, "waiting",
		(int64_t)(hooks_queue_waiting(h->quorum) + hooks_queue_waiting(h->others)));
	json_set_number(one, "dropped", (int64_t)(h->quorum->dropped + h->others->dropped));
	json_set(one, "refused", hooks_refused_to_json(&h->refused));
	json_set(one, "last", hooks_results_to_json(&h->results));
}

struct hooks_failures *hooks_failures(struct hooks *h)
{
	return &h->results.failures;
}

usec_t hooks_delay(const struct hooks *h)
{
	return usec_max(hooks_queue_delay(h->quorum), hooks_queue_delay(h->others));
}
