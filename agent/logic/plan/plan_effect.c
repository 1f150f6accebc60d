#include "config.h"
#include "plan/plan_effect.h"

#include <string.h>

#include "base/text.h"
#include "noderange/natsort.h"
#include "plan/plan_private.h"

void plan_track(struct plan *plan)
{
	plan->tracks = true;
}

void plan_compare_secrets(struct plan *plan, plan_same_secret_fn *same, void *arg)
{
	plan->same_secret = plan->tracks ? same : NULL;
	plan->same_secret_arg = arg;
}

/* The first job of a plan for a group has all effects. Its units repeat a name only one after the other. */
void plan_note_written(struct plan *plan, struct job *job, const struct plan_unit *unit)
{
	struct plan_names *written = plan->about_group ? &plan->jobs[0].written : &job->written;
	size_t before = written->n;

	for (size_t i = 0; i < unit->n_ops; i++) {
		const char *name = plan->about_group && !job->group
					   ? "nodes"
					   : strrchr(unit->ops[i].key, '/') + 1;

		if (!written->n || !text_eq(written->at[written->n - 1], name))
			plan_names_add(written, name);
	}
	if (!before)
		natsort_sort((const char **)written->at, written->n);
}

bool plan_next_effect(const struct plan *plan, size_t *at, struct plan_effect *ret)
{
	struct plan_result result;
	const struct job *job;

	if (!plan_next_result(plan, at, &result))
		return false;
	job = &plan->jobs[plan->about_group ? 0 : *at - 1];
	*ret = (struct plan_effect){.created = job->creates,
		.attributes = (const char *const *)job->written.at,
		.n = job->written.n};
	return true;
}
