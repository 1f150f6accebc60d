#include "config.h"
#include "command/roll_call.h"

#include <errno.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "check/check.h"
#include "member/member.h"
#include "status/gather.h"

/* The pause between two questions grows with the age of the roll call. */
#define PAUSE_MIN   (20 * USEC_PER_MSEC)
#define PAUSE_SHARE 8
#define UNFINISHED  "its checks timed out"

struct respondent {
	struct roll_call *roll_call;
	char *name;
	struct link_stream *stream;
	bool ended;
	bool testing;	  /* its last answer was {} */
	struct err error; /* why there is no result; "": there is one, or its release is too old */
	char *no_restart; /* NULL: there is no result */
};

struct roll_call {
	const struct command_env *env;
	bool all;
	usec_t began;
	struct loop_timer *timer;
	struct respondent *members;
	size_t n;
	json *reports;
	loop_fn *done;
	void *arg;
};

/* ---- answering ---- */

static json *roll_call_answer(const struct command_env *env, usec_t since, bool all)
{
	bool inspected = !all || check_refresh(env->check, since);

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

static void respondent_take(struct respondent *r, const json *answer)
{
	const char *no_restart = json_text(json_get(answer, "no_restart"));
	const char *value = json_text(json_get(answer, "value"));

	r->testing = !no_restart || !value;
	if (r->testing)
		return;
	r->ended = true;
	r->no_restart = xstrdup(no_restart);
	json_set_str(r->roll_call->reports, r->name, value);
}

static void respondent_on_answer(int rc, const char *why, const struct buf *text, void *arg)
{
	struct respondent *r = arg;
	CLEANUP(json_freep) json *answer = NULL;

	r->stream = NULL;
	r->testing = false;
	if (rc < 0 && rc != -EPROTONOSUPPORT)
		err_set(&r->error, rc, "%s", *why ? why : "no reason given");
	if (rc < 0 || json_parse(buf_cstr(text), text->len, &answer, &r->error) < 0)
		r->ended = true;
	else
		respondent_take(r, answer);
}

static void respondent_ask(struct respondent *r, usec_t age)
{
	const struct roll_call *q = r->roll_call;
	CLEANUP(json_freep) json *message = NULL;

	if (text_eq(r->name, member_name(q->env->parts->member))) {
		message = roll_call_answer(q->env, q->began, q->all);
		respondent_take(r, message);
		return;
	}
	message = json_new_object();
	json_set_str(message, "service", SERVICE_FINDINGS);
	json_set_number(message, "age", age);
	json_set_bool(message, "all", q->all);
	if (channel_ask(&r->stream, q->env->parts->channel, r->name, message, LINK_WINDOW,
		    respondent_on_answer, r, &r->error) < 0) {
		r->stream = NULL;
		r->ended = true;
	}
}

static void respondent_give_up(struct respondent *r)
{
	if (r->stream)
		link_stream_free(TAKE(r->stream), "the request was cancelled");
	if (!r->ended)
		err_set(&r->error, 0, "%s", r->testing ? UNFINISHED : "it does not answer");
	r->ended = true;
}

static void roll_call_on_timer(void *arg)
{
	struct roll_call *q = arg;
	usec_t age = loop_now(q->env->rt->loop) - q->began;
	bool ended = true;

	for (size_t i = 0; i < q->n; i++) {
		struct respondent *r = &q->members[i];

		if (age >= ROLL_CALL_LIMIT)
			respondent_give_up(r);
		else if (!r->ended && !r->stream)
			respondent_ask(r, age);
		ended &= r->ended;
	}
	if (ended)
		q->done(q->arg);
	else
		loop_timer_after(
			q->timer, usec_min(PAUSE_MIN + age / PAUSE_SHARE, ROLL_CALL_LIMIT - age));
}

struct roll_call *roll_call_new(const struct command_env *env, const char *const *names, size_t n,
	bool all, loop_fn *done, void *arg)
{
	struct roll_call *q = xmalloc(sizeof(*q));

	*q = (struct roll_call){.env = env, .all = all, .done = done, .arg = arg};
	q->began = loop_now(env->rt->loop);
	q->reports = json_new_object();
	q->members = xcalloc(n + 1, sizeof(*q->members));
	for (size_t i = 0; i < n; i++) {
		const struct roster_member *m =
			roster_find(member_roster(env->parts->member), names[i]);

		if (m && m->is_active)
			q->members[q->n++] =
				(struct respondent){.roll_call = q, .name = xstrdup(m->name)};
	}
	q->timer = loop_timer_new(env->rt->loop, "roll_call", roll_call_on_timer, q);
	loop_timer_after(q->timer, 0);
	return q;
}

void roll_call_free(struct roll_call *q)
{
	if (!q)
		return;
	for (size_t i = 0; i < q->n; i++) {
		respondent_give_up(&q->members[i]);
		free(q->members[i].name);
		free(q->members[i].no_restart);
	}
	loop_timer_free(q->timer);
	json_free(q->reports);
	free(q->members);
	free(q);
}

/* ---- the results ---- */

const char *roll_call_restart_error(const struct roll_call *q, struct gather *g, const char *member)
{
	for (size_t i = 0; q && i < q->n; i++) {
		const struct respondent *r = &q->members[i];

		if (!text_eq(r->name, member))
			continue;
		if (r->testing)
			return gather_keep(
				g, xasprintf("%s might not start again: " UNFINISHED, member));
		if (r->no_restart)
			return *r->no_restart ? r->no_restart
					      : status_etcd_restart_error(g, member);
	}
	/* A server that hangs or is cut off is the one that most needs a reboot. */
	return status_restart_error(g, member);
}

void roll_call_gather(const struct roll_call *q, struct gather *g)
{
	g->reports = q->reports;
	for (size_t i = 0; i < q->n; i++) {
		const struct respondent *r = &q->members[i];

		if (*r->error.text)
			status_add_unknown(g, r->name, r->name, r->error.text);
	}
}
