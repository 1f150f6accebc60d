/*
 * The first job passes three states: it waits for more nodes, its programs are searched on the
 * worker thread, and they run one after the other.
 */
#include "config.h"
#include "events/hooks_queue.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "events/event.h"
#include "events/events.h"
#include "events/hooks_find.h"
#include "events/hooks_job.h"
#include "hookrun/hooks_runner.h"
#include "identity/identity.h"
#include "io/child.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "identity/runtime.h"

#define QUEUE_MAX   1000
#define OUTPUT_MAX  ((size_t)4 << 10)
#define SETTLE	    (250 * USEC_PER_MSEC) /* the time without another event after which a run starts */
#define SETTLE_MOST USEC_PER_SEC
#define CHECK_AGAIN (50 * USEC_PER_MSEC)

struct hooks_queue {
	const struct runtime *rt;
	struct events *events;
	struct hooks_refused *refused;
	struct hooks_results *results;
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

/* ---- the queue ---- */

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
			"%s is dropped: events arrive faster than the hooks run (%" PRIu64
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
	return hooks_job_joins(last, hook, event) ? last : NULL;
}

void hooks_queue_add(struct hooks_queue *queue, const char *hook, const struct event *event)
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
	hooks_job_add(job, event, queue->events, now);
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

	hooks_results_add(queue->results, &run, result);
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
	hooks_refused_note(queue->refused, hooks_queue_first(queue)->hook, &queue->programs);
	loop_defer_schedule(queue->next);
}

/* True: more nodes may still be added to the job. Sets the timer for the next check. */
static bool must_wait_for_more(struct hooks_queue *queue, const struct hooks_job *job)
{
	usec_t now = loop_now(queue->rt->loop);
	usec_t until = usec_min(job->changed + SETTLE, job->created + SETTLE_MOST);

	if (!job->collects)
		return false;
	if (now >= until && events_unfinished(queue->events))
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

struct hooks_queue *hooks_queue_new(const struct runtime *rt, struct events *events,
	struct hooks_refused *refused, struct hooks_results *results)
{
	struct hooks_queue *queue = xcalloc(1, sizeof(*queue));

	queue->rt = rt;
	queue->events = events;
	queue->refused = refused;
	queue->results = results;
	list_init(&queue->queue);
	queue->next = loop_low_priority_new(rt->loop, hooks_queue_on_next, queue);
	queue->settled = loop_timer_new(rt->loop, "hooks", hooks_queue_on_next, queue);
	return queue;
}

void hooks_queue_free(struct hooks_queue *queue)
{
	if (!queue)
		return;
	if (queue->child)
		log_warning("hooks", "%s: %s is killed, because the agent is stopping",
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

const char *hooks_queue_running(const struct hooks_queue *queue)
{
	return queue->child ? hooks_queue_first(queue)->hook : NULL;
}

size_t hooks_queue_waiting(const struct hooks_queue *queue)
{
	return queue->waiting - (queue->child ? 1 : 0);
}

usec_t hooks_queue_delay(const struct hooks_queue *queue)
{
	const struct hooks_job *job;

	list_foreach (job, &queue->queue, link) {
		if (job != hooks_queue_first(queue) || !first_is_started(queue))
			return loop_now(queue->rt->loop) - job->created;
	}
	return 0;
}

uint64_t hooks_queue_dropped(const struct hooks_queue *queue)
{
	return queue->dropped;
}
