/*
 * struct service_survey: finds the nodes that no member would serve after some members have stopped.
 *
 * A node is deployed by its candidates, or by any member if it has none. The survey goes through the nodes in slices, and has the
 * members that share a node with the stopping ones ask their own web and TFTP servers what a node asks (check/check.h). It does
 * not use shared findings: these may be many seconds old, and show only that a port is open.
 *
 * A node that the stopping members do not serve either loses nothing. A fault that is silenced does not count.
 */
#ifndef CHECK_SERVICE_SURVEY_H
#define CHECK_SERVICE_SURVEY_H

#include <stddef.h>

#include "io/loop.h"

struct check;
struct service_survey;
struct stopping_member;

/* NULL: the site does not deploy. Otherwise done is called once, from the loop. The names are not kept. */
struct service_survey *service_survey_new(
	struct check *check, const char *const *stopping, size_t n, loop_fn *done, void *arg);
/* At any time, but before the member. NULL is fine. */
void service_survey_free(struct service_survey *survey);

/* Returns the number of nodes that would not be served, and their names in natural order, as a new array. Sets `no_service` of
 * their other candidates. All strings live as long as the survey. */
size_t service_survey_judge(struct service_survey *survey, struct stopping_member *members,
	size_t n_members, const char ***ret_nodes);

#endif
