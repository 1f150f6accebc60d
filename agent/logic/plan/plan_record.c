#include "config.h"
#include "plan/plan_record.h"

#include <string.h>

#include "plan/plan_private.h"

/* Each decision may have to decrypt a value. */
#define RECORD_LOOKS 128

static int plan_record_work(struct plan *plan, const struct db *db UNUSED, struct job *job,
	struct unit *unit, struct err *err)
{
	struct plan_record record = {0};
	int rc = plan->records->decide(unit->job, &record, err, plan->records_arg);

	if (rc <= 0)
		return rc < 0 ? rc : WORK_NOTHING;
	unit_compare(unit, PLAN_MOD, job->object, record.revision);
	if (record.value)
		unit_put(unit, job->object, record.value, strlen(record.value), record.protection,
			NULL);
	else
		unit_delete(unit, job->object);
	return WORK_UNIT;
}

static const struct plan_kind recording = {
	.done = "changed", .work = plan_record_work, .looks = RECORD_LOOKS};

struct plan *plan_new_records(const struct plan_record_ops *ops, void *arg)
{
	struct plan *plan = plan_alloc(&recording);

	plan->records = ops;
	plan->records_arg = arg;
	return plan;
}

void plan_add_record(struct plan *plan, const char *key)
{
	(void)plan_add_job(plan, key);
}
