#include "config.h"
#include "noderange/noderange_progress.h"

#include "base/mem.h"
#include "base/text.h"

#define SPENT_MAX ((uint64_t)1 << 33)

struct noderange_progress {
	struct noderange_tested *at;
	size_t n;
	uint64_t epoch, spent;
};

struct noderange_progress *noderange_progress_new(void)
{
	return xcalloc(1, sizeof(struct noderange_progress));
}

static void progress_forget(struct noderange_progress *progress)
{
	for (size_t i = 0; i < progress->n; i++) {
		free(progress->at[i].filter);
		bitset_done(&progress->at[i].all);
		bitset_done(&progress->at[i].passed);
	}
	free(TAKE(progress->at));
	progress->n = 0;
}

void noderange_progress_free(struct noderange_progress *progress)
{
	if (!progress)
		return;
	progress_forget(progress);
	free(progress);
}

struct noderange_tested *noderange_progress_of(
	struct noderange_progress *progress, const char *filter, uint64_t epoch)
{
	if (progress->epoch != epoch)
		progress_forget(progress);
	progress->epoch = epoch;
	for (size_t i = 0; i < progress->n; i++) {
		if (text_eq(progress->at[i].filter, filter))
			return &progress->at[i];
	}
	progress->at = xrealloc(progress->at, progress->n + 1, sizeof(*progress->at));
	progress->at[progress->n] =
		(struct noderange_tested){xstrdup(filter), false, BITSET_INIT, BITSET_INIT};
	return &progress->at[progress->n++];
}

bool noderange_progress_spend(struct noderange_progress *progress, uint64_t work)
{
	progress->spent += work;
	return progress->spent <= SPENT_MAX;
}
