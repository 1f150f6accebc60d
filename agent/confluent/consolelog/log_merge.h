/*
 * struct log_merge: asks members for their logs of a console, and merges the lines by time, then by the member's name.
 *
 * It keeps one window of each member's stream, and asks for more when that is used up. A member that fails, or is silent for
 * too long, causes a warning, and the others continue. For the latest N lines, each member announces how many of its own it
 * sends, and the oldest of them all are dropped.
 *
 * Members that share their storage send the same lines, with the same places in the same logs. Such a line counts once, for
 * the first of them by name.
 */
#ifndef CONSOLELOG_LOG_MERGE_H
#define CONSOLELOG_LOG_MERGE_H

#include "consolelog/log_reader.h"
#include "identity/runtime.h"

struct channel;
struct log_merge;

struct log_merge_config {
	const struct runtime *rt;
	struct channel *channel;
	const struct log_query *query;
	const char *const *members; /* this one is asked even if it is not among them */
	size_t n_members;
	void (*wake)(void *arg); /* log_merge_next() may have more; must not free the merge */
	void *arg;
};

enum log_step {
	LOG_STEP_LINE,
	LOG_STEP_WARNING, /* lines of the member may be missing */
	LOG_STEP_AGAIN,	  /* there is no item yet */
	LOG_STEP_WAIT,	  /* for `wake` */
	LOG_STEP_END,
};

struct log_item {
	const char *member; /* valid as long as the merge */
	const char *text;   /* printable; valid until the next step, or the return to the loop */
	int64_t at;
};

struct log_merge *log_merge_new(const struct log_merge_config *config);
/* NULL is fine. */
void log_merge_free(struct log_merge *merge);
/* Takes one short step. A line or a warning is in *ret. */
enum log_step log_merge_next(struct log_merge *merge, struct log_item *ret);
/* True: a member has said so far that it has files of the node. */
bool log_merge_has_found(const struct log_merge *merge);

#endif
