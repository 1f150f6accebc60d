#include "config.h"
#include "check/ask.h"

#include "base/text.h"
#include "channel/channel.h"
#include "check/check.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "member/member.h"

/* For connecting, and for the transfer of the answer. */
constexpr usec_t MARGIN = 2 * USEC_PER_SEC;

static void question_on_cancel(struct fanout_question *q)
{
	check_answer_cancel(q->call);
}

struct fanout *check_fanout_new(struct check *check, unsigned seconds,
	void (*answered)(struct fanout_question *q), void (*done)(void *arg), void *arg)
{
	const struct check_env *env = check_env(check);
	const struct member *member = env->parts->member;
	usec_t timeout = seconds * USEC_PER_SEC + MARGIN;

	/* A forwarder that does not reach the member passes the question on only after its own timeout. */
	if (member && roster_is_nonvoting(member_roster(member), member_name(member)))
		timeout += CHANNEL_TIMEOUT;
	return fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.channel = env->parts->channel,
		.timeout = timeout,
		.cancel = question_on_cancel,
		.answered = answered,
		.done = done,
		.arg = arg,
	});
}

static void question_on_own_report(const json *report, void *arg)
{
	fanout_set_answer(arg, json_clone(report));
}

void check_ask(struct check *check, struct fanout_question *q, const json *question)
{
	struct check_answer *own;
	struct err err = {""};
	int rc;

	if (!text_eq(q->member, check_env(check)->rt->identity->name)) {
		fanout_ask_json(q, question, CHECK_REPORT_MAX);
		return;
	}
	rc = check_answer(&own, check, question, question_on_own_report, q, &err);
	if (rc < 0)
		fanout_end(q, rc, err.text);
	else
		q->call = own;
}
