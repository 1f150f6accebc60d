#include "config.h"
#include "command/roll_call.h"

#include <errno.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "check/check.h"
#include "member/member.h"
#include "status/gather.h"

/* The pause between two questions grows with the age of the roll call. */
#define PAUSE_MIN   (20 * USEC_PER_MSEC)
#define PAUSE_SHARE 8
#define UNFINISHED  "its checks timed out"

struct roll_call {
	const struct command_env *env;
	bool all;
	usec_t began;
	struct fanout *fanout;
	struct loop_timer *timer;
	json *reports; /* the `value` of each member that has finished, by its name */
};

/* ---- answering ---- */

static json *roll_call_answer(const struct command_env *env, usec_t since, bool all)
{
	bool inspected =
		all ? check_refresh(env->check, since) : check_refresh_start(env->check, since);

	if (status_refresh(env->status, since, all) && inspected)
		return status_own_json(env->status);
	return json_new_object();
}

int roll_call_accept(const struct command_env *env, struct link_stream *stream, const json *subject,
	struct err *err)
{
	static const struct link_stream_ops ops = {0};
	CLEANUP(buf_done) struct buf text = BUF_INIT(LINK_WINDOW);
	CLEANUP(json_freep) json *answer = NULL;
	int64_t age;
	bool all, sent;

	if (json_i64(subject, "age", &age, err) < 0 || json_bool(subject, "all", &all, err) < 0)
		return -EINVAL;
	age = usec_max(0, usec_min(age, ROLL_CALL_LIMIT));
	answer = roll_call_answer(env, loop_now(env->rt->loop) - age, all);
	link_stream_take(stream, &ops, NULL);
	sent = json_print(answer, &text) == 0 && link_stream_send(stream, text.data, text.len) == 0;
	link_stream_finish(stream, sent ? NULL : "its answer can't be encoded");
	return 0;
}

/* ---- asking ---- */

/* Returns `no_restart`. NULL: the member has not finished. */
static const char *answer_restart_error(const json *answer)
{
	return report_text(answer, "value") ? report_text(answer, "no_restart") : NULL;
}

static void question_on_answer(struct fanout_question *q)
{
	const struct roll_call *r = q->arg;

	if (!answer_restart_error(q->answer))
		return;
	json_set_str(r->reports, q->member, report_text(q->answer, "value"));
	fanout_end(q, 0, NULL);
}

static void question_ask(struct fanout_question *q, usec_t age)
{
	const struct roll_call *r = q->arg;
	CLEANUP(json_freep) json *message = NULL;

	if (text_eq(q->member, member_name(r->env->parts->member))) {
		fanout_set_answer(q, roll_call_answer(r->env, r->began, r->all));
		return;
	}
	message = json_new_object();
	json_set_str(message, "service", SERVICE_FINDINGS);
	json_set_number(message, "age", age);
	json_set_bool(message, "all", r->all);
	fanout_ask_json(q, message, LINK_WINDOW);
}

static void roll_call_on_timer(void *arg)
{
	const struct roll_call *r = arg;
	const usec_t age = loop_now(r->env->rt->loop) - r->began;
	struct fanout_question *q;

	list_foreach (q, fanout_questions(r->fanout), link) {
		if (!q->ended && !q->stream)
			question_ask(q, age);
	}
	if (fanout_open(r->fanout) > 0)
		loop_timer_after(r->timer, PAUSE_MIN + age / PAUSE_SHARE);
}

struct roll_call *roll_call_new(const struct command_env *env, const char *const *names, size_t n,
	bool all, loop_fn *done, void *arg)
{
	struct roll_call *r = xmalloc(sizeof(*r));

	*r = (struct roll_call){.env = env, .all = all, .began = loop_now(env->rt->loop)};
	r->reports = json_new_object();
	r->fanout = fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.channel = env->parts->channel,
		.timeout = ROLL_CALL_LIMIT,
		.answered = question_on_answer,
		.done = done,
		.arg = arg,
	});
	for (size_t i = 0; i < n; i++) {
		const struct roster_member *m =
			roster_find(member_roster(env->parts->member), names[i]);

		if (m && m->is_active)
			fanout_add(r->fanout, m->name, r);
	}
	r->timer = loop_timer_new(env->rt->loop, "roll_call", roll_call_on_timer, r);
	loop_timer_after(r->timer, 0);
	return r;
}

void roll_call_free(struct roll_call *r)
{
	if (!r)
		return;
	fanout_free(r->fanout);
	loop_timer_free(r->timer);
	json_free(r->reports);
	free(r);
}

/* ---- the results ---- */

const char *roll_call_restart_error(const struct roll_call *r, struct gather *g, const char *member)
{
	const struct fanout_question *q = fanout_find(r->fanout, member);
	const char *error = q ? answer_restart_error(q->answer) : NULL;

	/* A server that hangs or is cut off is the one that most needs a reboot. */
	if (!q || !q->answer)
		return status_restart_error(g, member);
	if (!error)
		return gather_keep(g, xasprintf("%s might not start again: " UNFINISHED, member));
	return *error ? error : status_shared_restart_error(g, member);
}

void roll_call_gather(const struct roll_call *r, struct gather *g)
{
	const struct fanout_question *q;

	g->reports = r->reports;
	list_foreach (q, fanout_questions(r->fanout), link) {
		const char *error = q->error.text;

		if (q->rc == -ECANCELED)
			error = q->answer ? UNFINISHED : "it does not answer";
		if (q->rc < 0)
			status_add_unknown(g, q->member, q->member, error);
	}
}
