/*
 * Has all active members resolve the names of their nodes' BMCs, and compares the results
 * (check/bmc_names.h). A member that does not answer is left out.
 */
#ifndef CHECK_NAME_SURVEY_H
#define CHECK_NAME_SURVEY_H

#include "channel/fanout.h"
#include "io/loop.h"

struct check;
struct findings;
struct noderange_list;

/* manager: only its nodes; NULL: all. The rest is as for check_fanout_new(). */
struct fanout *name_survey_new(
	struct check *check, const char *manager, unsigned seconds, loop_fn *done, void *arg);
/* True: a member has had a name to resolve. */
bool name_survey_has_names(struct fanout *survey);
/* only: the nodes that matter; NULL: all do. */
void name_survey_add_findings(
	struct fanout *survey, struct noderange_list *only, struct findings *list);

#endif
