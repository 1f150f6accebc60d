/*
 * Finds the programs for an event: FOLDER/<event>, then those in FOLDER/<event>.d/ in the order of
 * their names' bytes. Names in that folder begin with a letter or digit, and consist of letters,
 * digits, '-', '_' and '.'. Files that package managers and editors leave behind (.rpmsave,
 * .dpkg-old, .bak, …) are ignored.
 *
 * A program that others could have written is not run, nor one behind a folder or link that others
 * can change, because it would run as the agent's user.
 */
#ifndef EVENTS_HOOKS_FIND_H
#define EVENTS_HOOKS_FIND_H

#include <stddef.h>

struct worker;
struct worker_job;

#define HOOKS_PROGRAMS_MAX 64 /* for one event */
#define HOOKS_REFUSED_MAX  16 /* how many refused programs of one event are reported */

struct hooks_programs {
	char **paths; /* the programs to run, without symbolic links */
	size_t n;
	char **names; /* their paths as they were found */
	size_t n_names;
	char **refused; /* texts that name a program that is not run, and why */
	size_t n_refused;
	char **misnamed; /* the same for files whose name resembles an event's */
	size_t n_misnamed;
};

/* The names of all events; NULL-terminated. */
extern const char *const hooks_events[];

/* A program must be a regular file that is executable, and pass the test of ownership (base/owner.h). */
void hooks_find(const char *folder, const char *event, struct hooks_programs *ret);
void hooks_programs_done(struct hooks_programs *programs);

/* The same on the worker thread, so that a slow disk does not hold up the loop. event must be a
 * constant text. done is called from the loop, and owns the programs; worker_forget() cancels
 * it. */
typedef void hooks_found_fn(struct hooks_programs *programs, void *arg);
struct worker_job *hooks_search(struct worker *worker, const char *folder, const char *event,
	hooks_found_fn *done, void *arg);

#endif
