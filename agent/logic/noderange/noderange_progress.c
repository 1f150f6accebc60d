#include "config.h"
#include "noderange/noderange_progress.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "noderange/noderange_list.h"

#define SPENT_MAX ((uint64_t)1 << 33)

struct progress_frame {
	struct progress_frame *below;
	noderange_frame_fn *done;
	void *data;
};

struct noderange_progress {
	char *text;
	struct progress_frame *top;
	struct noderange_list filters;
	struct noderange_tested *at; /* by number of the filter */
	size_t n;
	char *attribute; /* of the digests */
	uint8_t *digests;
	size_t n_digests;
	uint64_t epoch, removals; /* of the source, in the first piece */
	uint64_t spent;
};

static const struct noderange_progress *reserved_by;

struct noderange_progress *noderange_progress_new(void)
{
	return xcalloc(1, sizeof(struct noderange_progress));
}

bool noderange_progress_reserve(const struct noderange_progress *progress)
{
	if (!reserved_by)
		reserved_by = progress;
	return reserved_by == progress;
}

void noderange_progress_release(const struct noderange_progress *progress)
{
	if (progress && reserved_by == progress)
		reserved_by = NULL;
}

static void progress_pop(struct noderange_progress *progress)
{
	struct progress_frame *top = progress->top;

	progress->top = top->below;
	free(top->data);
	free(top);
}

int noderange_frame_leave(struct noderange_progress *progress, int rc, void *frame, size_t size,
	noderange_frame_fn *done)
{
	if (rc == -EAGAIN) {
		const struct progress_frame top = {progress->top, done, xmemdup(frame, size)};

		progress->top = xmemdup(&top, sizeof(top));
	} else {
		done(frame);
	}
	return rc;
}

noderange_frame_fn *noderange_frame_next(const struct noderange_progress *progress)
{
	return progress && progress->top ? progress->top->done : NULL;
}

bool noderange_frame_resume(
	struct noderange_progress *progress, void *frame, size_t size, noderange_frame_fn *done)
{
	if (!noderange_frame_next(progress))
		return false;
	assert(progress->top->done == done);
	memcpy(frame, progress->top->data, size);
	progress_pop(progress);
	return true;
}

static void progress_forget(struct noderange_progress *progress)
{
	while (progress->top) {
		progress->top->done(progress->top->data);
		progress_pop(progress);
	}
	noderange_progress_release(progress);
	noderange_list_done(&progress->filters);
	free(TAKE(progress->text));
	for (size_t i = 0; i < progress->n; i++) {
		bitset_done(&progress->at[i].all);
		bitset_done(&progress->at[i].passed);
	}
	free(TAKE(progress->at));
	progress->n = 0;
	free(TAKE(progress->attribute));
	free(TAKE(progress->digests));
}

void noderange_progress_free(struct noderange_progress *progress)
{
	if (!progress)
		return;
	progress_forget(progress);
	free(progress);
}

const char *noderange_progress_begin(struct noderange_progress *progress, const char *text,
	const struct noderange_source *source)
{
	uint64_t epoch = source ? source->epoch : 0;

	if (!progress->text || progress->epoch != epoch || !text_eq(progress->text, text)) {
		progress_forget(progress);
		progress->text = xstrdup(text);
		progress->epoch = epoch;
		progress->removals = source ? source->removals : 0;
	}
	return progress->text;
}

void noderange_progress_drop_stale(const struct noderange_source *source, struct bitset *set)
{
	const struct noderange_progress *progress = source->progress;
	uint32_t node;

	if (!progress || progress->removals == source->removals)
		return;
	bitset_intersect(set, source->all);
	bitset_foreach (node, set) {
		if (source->numbered(source->arg, node) > progress->removals)
			bitset_remove(set, node);
	}
}

struct noderange_tested *noderange_progress_of(
	struct noderange_progress *progress, const char *filter)
{
	uint32_t number;

	if (noderange_list_add(&progress->filters, filter, strlen(filter), &number) < 0)
		return NULL;
	if (number == progress->n) {
		progress->at = xgrow(progress->at, progress->n, sizeof(*progress->at));
		progress->at[progress->n++] = (struct noderange_tested){.valid = false};
	}
	return &progress->at[number];
}

uint8_t *noderange_progress_digests(
	struct noderange_progress *progress, const char *attribute, size_t n)
{
	if (!text_eq(progress->attribute, attribute) || n > progress->n_digests) {
		free(progress->attribute);
		free(progress->digests);
		progress->attribute = xstrdup(attribute);
		progress->digests = xcalloc(n, sizeof(*progress->digests));
		progress->n_digests = n;
	}
	return progress->digests;
}

bool noderange_progress_spend(struct noderange_progress *progress, uint64_t work)
{
	progress->spent += work;
	return progress->spent <= SPENT_MAX;
}
