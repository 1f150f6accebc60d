/*
 * struct noderange_progress: the state of a long evaluation of one noderange between its pieces.
 *
 * With one, an evaluation returns -EAGAIN after some 5 ms of work. The caller lets other work run and calls it again with
 * the same text, or frees the progress. Names and nodes that were tested are not tested again, even if they have changed
 * since. A node that is removed meanwhile is not in the result, nor is a new node that has got its number. The evaluation
 * starts over only if the epoch of the source has changed. Its filters may take some 10 s of work.
 *
 * The evaluator is recursive. While -EAGAIN travels up, each function moves its variables into a frame on the stack of
 * the progress; in the next piece each takes its frame back on the way down.
 */
#ifndef NODERANGE_NODERANGE_PROGRESS_H
#define NODERANGE_NODERANGE_PROGRESS_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/macros.h"

#define NODERANGE_PIECE                                                                            \
	((uint64_t)1 << 22) /* work of one call, as in struct noderange_source.work_max */

struct noderange_progress;
struct noderange_source;

struct noderange_tested {
	bool valid;		   /* its regular expression has been compiled without an error */
	struct bitset all, passed; /* nodes that were tested, and those that the filter selects */
};

struct noderange_progress *noderange_progress_new(void);
void noderange_progress_free(struct noderange_progress *progress); /* NULL is fine */
DEFINE_CLEANUP(struct noderange_progress *, noderange_progress_free)

/* Begins a piece. Returns a copy of the text, into which frames may point. source may be NULL. */
const char *noderange_progress_begin(struct noderange_progress *progress, const char *text,
	const struct noderange_source *source);
/* Removes the numbers that may stand for another node than in an earlier piece, or for none. */
void noderange_progress_drop_stale(const struct noderange_source *source, struct bitset *set);
/* Only one evaluation of the process at a time may keep a long list of names, which limits the memory of many requests.
 * Returns false while another one does. */
bool noderange_progress_reserve(const struct noderange_progress *progress);
void noderange_progress_release(const struct noderange_progress *progress);

/* Frees what a frame owns. It also identifies the type of the frame. */
typedef void noderange_frame_fn(void *frame);
/* Returns rc. If that is -EAGAIN, the frame is moved to the stack; otherwise `done` is called for it. */
int noderange_frame_leave(struct noderange_progress *progress, int rc, void *frame, size_t size,
	noderange_frame_fn *done);
/* Takes the top frame back. Returns false if there is none, or no progress. */
bool noderange_frame_resume(
	struct noderange_progress *progress, void *frame, size_t size, noderange_frame_fn *done);
/* Returns the type of the top frame, or NULL. */
noderange_frame_fn *noderange_frame_next(const struct noderange_progress *progress);

/* The results of a filter, which is added if it is new. The pointer is valid until the next call.
 * NULL: there are too many. */
struct noderange_tested *noderange_progress_of(
	struct noderange_progress *progress, const char *filter);
/* One byte for each of n nodes, in which filters on this attribute note what they have seen; 0 at first. The bytes are kept until
 * another attribute is named, and the pointer is valid until the next call. */
uint8_t *noderange_progress_digests(
	struct noderange_progress *progress, const char *attribute, size_t n);
/* Adds the work of a piece. Returns false if the limit for the whole evaluation is exceeded. */
bool noderange_progress_spend(struct noderange_progress *progress, uint64_t work);

#endif
