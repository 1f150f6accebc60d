#include "config.h"
#include "check/name_survey.h"

#include <string.h>

#include "channel/subject.h"
#include "check/ask.h"
#include "check/bmc_names.h"
#include "check/check.h"
#include "core/roster.h"
#include "member/member.h"
#include "findings/findings.h"
#include "noderange/noderange_list.h"

struct fanout *name_survey_new(
	struct check *check, const char *manager, unsigned seconds, loop_fn *done, void *arg)
{
	const struct member *member = check_env(check)->parts->member;
	const struct roster_member *all[ROSTER_MAX];
	const unsigned n =
		member ? roster_list(member_roster(member), ROSTER_ACTIVE, NULL, all, ROSTER_MAX)
		       : 0;
	CLEANUP(json_freep) json *question = json_new_object();
	struct fanout *survey = check_fanout_new(check, seconds, NULL, done, arg);

	json_set_str(question, "service", SERVICE_NAMES);
	json_set_str(question, "manager", manager);
	json_set_number(question, "seconds", seconds);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
		check_ask(check, fanout_add(survey, all[i]->name, NULL), question);
	return survey;
}

bool name_survey_has_names(struct fanout *survey)
{
	const struct fanout_question *q;

	list_foreach (q, fanout_questions(survey), link) {
		if (json_first(json_get(q->answer, "addresses")))
			return true;
	}
	return false;
}

/* The caller frees the result. */
static json *addresses_select(const json *addresses, struct noderange_list *only)
{
	json *selected = json_new_object();
	const json *it;
	uint32_t number;

	json_foreach (it, addresses) {
		if (!only ||
			noderange_list_find(only, json_name(it), strlen(json_name(it)), &number))
			json_set(selected, json_name(it), json_clone(it));
	}
	return selected;
}

void name_survey_add_findings(
	struct fanout *survey, struct noderange_list *only, struct findings *list)
{
	struct bmc_names *names = bmc_names_new();
	const struct fanout_question *q;
	size_t n = 0;

	list_foreach (q, fanout_questions(survey), link) {
		const json *all = json_get(q->answer, "addresses");
		CLEANUP(json_freep) json *addresses = NULL;

		if (!json_is_object(all))
			continue;
		addresses = addresses_select(all, only);
		n = MAX(n, json_count(addresses));
		bmc_names_add(names, q->member, addresses);
	}
	bmc_names_add_findings(names, list);
	bmc_names_free(names);
	if (!n)
		return;
	list_foreach (q, fanout_questions(survey), link) {
		if (!q->answer || json_get(q->answer, "timed_out") ||
			json_get(q->answer, "unreadable"))
			findings_add(list, FINDING_NAMES_LATE, q->member, n, NULL);
	}
}
