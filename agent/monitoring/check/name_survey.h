/*
 * struct name_survey: has all active members resolve the names of their nodes' BMCs, and compares the results
 * (check/bmc_names.h). A member that does not answer is left out.
 */
#ifndef CHECK_NAME_SURVEY_H
#define CHECK_NAME_SURVEY_H

#include "io/loop.h"

struct check;
struct findings;
struct name_survey;
struct noderange_list;

/* manager: only its nodes; NULL: all. done is called once, from the loop, two seconds after that time at the latest. */
struct name_survey *name_survey_new(
	struct check *check, const char *manager, unsigned seconds, loop_fn *done, void *arg);
/* At any time, but before the member. NULL is fine. */
void name_survey_free(struct name_survey *survey);
/* True: a member has had a name to resolve. */
bool name_survey_has_names(const struct name_survey *survey);
/* only: the nodes that matter; NULL: all do. */
void name_survey_add_findings(
	const struct name_survey *survey, struct noderange_list *only, struct findings *list);

#endif
