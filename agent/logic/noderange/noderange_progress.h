/*
 * struct noderange_progress: results of the filters of one noderange, for a long evaluation in pieces.
 *
 * If the source has one, noderange_evaluate() returns -EAGAIN after some 5 ms of work. The caller lets other work run
 * and calls it again with the same text; nodes that were tested are not tested again, even if they have changed since. All
 * nodes are tested anew if the epoch of the source has changed. The whole evaluation may take some 10 s of work.
 */
#ifndef NODERANGE_NODERANGE_PROGRESS_H
#define NODERANGE_NODERANGE_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/macros.h"

#define NODERANGE_PIECE                                                                            \
	((uint64_t)1 << 22) /* work of one call, as in struct noderange_source.work_max */

struct noderange_progress;

struct noderange_tested {
	char *filter;		   /* its text */
	bool valid;		   /* its regular expression has been compiled without an error */
	struct bitset all, passed; /* nodes that were tested, and those that the filter selects */
};

struct noderange_progress *noderange_progress_new(void);
void noderange_progress_free(struct noderange_progress *progress); /* NULL is fine */
DEFINE_CLEANUP(struct noderange_progress *, noderange_progress_free)

/* The results of a filter, which is added if it is new. The pointer is valid until the next call. */
struct noderange_tested *noderange_progress_of(
	struct noderange_progress *progress, const char *filter, uint64_t epoch);
/* Adds the work of a piece. Returns false if the limit for the whole evaluation is exceeded. */
bool noderange_progress_spend(struct noderange_progress *progress, uint64_t work);

#endif
