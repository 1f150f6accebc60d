/*
 * struct check_survey: one run of `collective check`. It asks all members at once (check/check.h), then follows the folders that
 * differ (check/differences.h), goes through the pending nodes (check/pending.h), has names resolved
 * (check/name_survey.h), and judges all of that by the table of
 * findings. It needs no quorum, and changes nothing.
 *
 * A member that fails, or has not answered shortly after its time, is a finding: what is not known is not OK.
 */
#ifndef CHECK_SURVEY_H
#define CHECK_SURVEY_H

#include "wire/json.h"

struct check;
struct check_survey;

/* Takes the answer of the operation `check` (docs/reference/protocol.md), and may free the survey. */
typedef void check_survey_done_fn(json *answer, void *arg);

/* seconds: how long a member may take for one answer. done is called once, from the loop, after three times that at most. */
struct check_survey *check_survey_new(
	struct check *check, unsigned seconds, check_survey_done_fn *done, void *arg);
/* At any time, but before the member. NULL is fine. */
void check_survey_free(struct check_survey *survey);

#endif
