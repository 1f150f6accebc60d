#include "config.h"
#include "check/name_survey.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "check/bmc_names.h"
#include "check/check.h"
#include "core/roster.h"
#include "member/member.h"
#include "findings/findings.h"
#include "noderange/noderange_list.h"

/* For connecting, and for the transfer of the answer. */
#define MARGIN (2 * USEC_PER_SEC)

struct name_survey {
	struct fanout *fanout;
	json *answers;	/* {MEMBER:{NODE:ADDRESS,…},…} */
	json *owing;	/* its keys are the members without a usable answer */
	size_t n_names; /* in the longest answer */
};

static void question_on_report(const json *report, void *arg)
{
	struct fanout_question *q = arg;
	struct name_survey *s = q->arg;
	const json *addresses = json_get(report, "addresses");

	s->n_names = MAX(s->n_names, json_count(addresses));
	if (report && !json_get(report, "timed_out") && !json_get(report, "unreadable"))
		json_remove(s->owing, q->member);
	if (json_is_object(addresses))
		json_set(s->answers, q->member, json_clone(addresses));
	fanout_end(q, 0, NULL);
}

static void question_on_answer(int rc, const char *why UNUSED, const struct buf *answer, void *arg)
{
	CLEANUP(json_freep) json *report = NULL;

	if (rc == 0)
		(void)json_parse(buf_cstr(answer), answer->len, &report, NULL);
	question_on_report(report, arg);
}

static void question_on_cancel(struct fanout_question *q)
{
	check_answer_cancel(q->call);
}

struct name_survey *name_survey_new(
	struct check *check, const char *manager, unsigned seconds, loop_fn *done, void *arg)
{
	const struct check_env *env = check_env(check);
	const struct member *member = env->parts->member;
	const struct roster_member *all[ROSTER_MAX];
	const unsigned n =
		member ? roster_list(member_roster(member), ROSTER_ACTIVE, NULL, all, ROSTER_MAX)
		       : 0;
	CLEANUP(json_freep) json *question = json_new_object();
	struct name_survey *s = xcalloc(1, sizeof(*s));

	s->answers = json_new_object();
	s->owing = json_new_object();
	s->fanout = fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.channel = env->parts->channel,
		.timeout = seconds * USEC_PER_SEC + MARGIN,
		.cancel = question_on_cancel,
		.done = done,
		.arg = arg,
	});
	json_set_str(question, "service", SERVICE_NAMES);
	json_set_str(question, "manager", manager);
	json_set_number(question, "seconds", seconds);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		struct fanout_question *q = fanout_add(s->fanout, all[i]->name, s);
		struct check_answer *own;

		json_set_bool(s->owing, q->member, true);
		if (!text_eq(q->member, member_name(member)))
			fanout_ask(q, question, CHECK_REPORT_MAX, question_on_answer);
		else if (check_answer(&own, check, question, question_on_report, q, NULL) == 0)
			q->call = own;
		else
			question_on_report(NULL, q);
	}
	return s;
}

void name_survey_free(struct name_survey *s)
{
	if (!s)
		return;
	fanout_free(s->fanout);
	json_free(s->answers);
	json_free(s->owing);
	free(s);
}

bool name_survey_has_names(const struct name_survey *s)
{
	return s->n_names > 0;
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
	const struct name_survey *s, struct noderange_list *only, struct findings *list)
{
	struct bmc_names *names = bmc_names_new();
	const json *it;
	size_t n = 0;

	json_foreach (it, s->answers) {
		CLEANUP(json_freep) json *addresses = addresses_select(it, only);

		n = MAX(n, json_count(addresses));
		bmc_names_add(names, json_name(it), addresses);
	}
	bmc_names_add_findings(names, list);
	bmc_names_free(names);
	if (!n)
		return;
	json_foreach (it, s->owing)
		findings_add(list, FINDING_NAMES_LATE, json_name(it), n, NULL);
}
