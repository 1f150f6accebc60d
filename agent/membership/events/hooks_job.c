/*
 * Builds what a program gets: its environment, and the names of nodes for its standard input.
 */
#include "config.h"
#include "events/hooks_job.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "events/event.h"
#include "events/events.h"

#define VARIABLES_MAX 16

struct hooks_job *hooks_job_new(const char *hook, const struct event *event, usec_t now)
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

void hooks_job_free(struct hooks_job *job)
{
	free(job->name);
	free(job->from);
	free(job->to);
	buf_done(&job->nodes);
	free(job);
}

bool hooks_job_joins(const struct hooks_job *job, const char *hook, const struct event *event)
{
	return event->kind == EVENT_MANAGER && text_eq(job->hook, hook);
}

/* Makes the text "" where the events differ. */
static void join_side(char *side, const char *text)
{
	if (!text_eq(side, text))
		*side = '\0';
}

void hooks_job_add(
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

char **hooks_job_environment(const struct hooks_job *job, const char *member, const char *first)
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

void hooks_environment_free(char **environment)
{
	for (char **one = environment; *one; one++)
		free(*one);
	free(environment);
}
