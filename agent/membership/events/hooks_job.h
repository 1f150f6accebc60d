/*
 * struct hooks_job: one run of a hook: an event, or several events about nodes that are reported
 * together.
 */
#ifndef EVENTS_HOOKS_JOB_H
#define EVENTS_HOOKS_JOB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"

struct event;
struct events;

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

struct hooks_job *hooks_job_new(const char *hook, const struct event *event, usec_t now);
void hooks_job_free(struct hooks_job *job);
/* True: the event can be reported together with those of the job. */
bool hooks_job_joins(const struct hooks_job *job, const char *hook, const struct event *event);
/* Adds an event: the one that the job was created for, or one that may join it. */
void hooks_job_add(
	struct hooks_job *job, const struct event *event, const struct events *events, usec_t now);
/* The environment for the program, "NAME=value" each, NULL-terminated; new. first (may be NULL) is
 * put before the others. */
char **hooks_job_environment(const struct hooks_job *job, const char *member, const char *first);
void hooks_environment_free(char **environment);

#endif
