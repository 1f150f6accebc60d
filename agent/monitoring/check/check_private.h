/*
 * What the files of check/ that run in the agent share.
 */
#ifndef CHECK_CHECK_PRIVATE_H
#define CHECK_CHECK_PRIVATE_H

#include "base/list.h"
#include "check/check.h"
#include "findings/findings.h"

#define CHECK_REPORT_MAX ((size_t)8 << 20)

struct check {
	struct check_env env;
	struct inspector *questions, *periodic;
	struct list answers;
	unsigned n_answers;
	struct connections *connections; /* NULL: no run is under way */
	struct loop_timer *timer;
	struct inspector_request *request; /* of periodic */
	json *opened;			   /* see check/inspect.h */
};

/* A new order for `collectived --inspect`. */
json *check_order(const struct check *check);
/* For each row that a member's report decides, stores its detail, or NULL. deploys: the site does. The details are valid
 * as long as the report. */
void check_judge(
	const struct check *check, const json *report, bool deploys, const char *ret[FINDING_ROWS]);

bool report_flag(const json *report, const char *name);
/* NULL: there is none. */
const char *report_text(const json *report, const char *path);

#endif
