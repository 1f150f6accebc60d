#include "config.h"
#include "channel/fanout.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "io/loop.h"

struct fanout {
	struct fanout_config config;
	struct list questions;
	size_t open;
	const struct fanout_question *failure;
	usec_t deadline;
	struct loop_timer *timer;
};

struct fanout_question *fanout_add(struct fanout *fanout, const char *member, void *arg)
{
	struct fanout_question *q = xmalloc(sizeof(*q));

	*q = (struct fanout_question){.fanout = fanout, .arg = arg};
	snprintf(q->member, sizeof(q->member), "%s", member);
	list_add_tail(&fanout->questions, &q->link);
	fanout->open++;
	loop_timer_at(fanout->timer, fanout->deadline);
	return q;
}

static void question_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	struct fanout_question *q = arg;

	q->stream = NULL;
	q->answered(rc, why, answer, q);
}

void fanout_ask(
	struct fanout_question *q, const json *subject, size_t max, link_answer_fn *answered)
{
	const struct buf nothing = BUF_INIT(0);
	struct err err = {""};
	int rc;

	assert(!q->ended && !q->stream);
	q->answered = answered;
	rc = channel_ask(&q->stream, q->fanout->config.channel, q->member, subject, max,
		question_on_answer, q, &err);
	if (rc < 0)
		question_on_answer(rc, err.text, &nothing, q);
}

void fanout_set_answer(struct fanout_question *q, json *answer)
{
	json_free(q->answer);
	q->answer = answer;
	if (q->fanout->config.answered)
		q->fanout->config.answered(q);
	else
		fanout_end(q, 0, NULL);
}

static void question_on_json(int rc, const char *why, const struct buf *text, void *arg)
{
	struct fanout_question *q = arg;
	CLEANUP(json_freep) json *answer = NULL;

	json_free(TAKE(q->answer));
	if (rc < 0)
		fanout_end(q, rc, why);
	else if (json_parse(buf_cstr(text), text->len, &answer, NULL) < 0 ||
		 !json_is_object(answer))
		fanout_end(q, -EBADMSG, "its answer is not a JSON object");
	else
		fanout_set_answer(q, TAKE(answer));
}

void fanout_ask_json(struct fanout_question *q, const json *subject, size_t max)
{
	fanout_ask(q, subject, max, question_on_json);
}

void fanout_end(struct fanout_question *q, int rc, const char *why)
{
	struct fanout *fanout = q->fanout;

	assert(!q->ended && !q->stream);
	q->ended = true;
	q->call = NULL;
	if (rc < 0)
		q->rc = err_set(&q->error, rc, "%s", *why ? why : "no reason given");
	if (rc < 0 && !fanout->failure)
		fanout->failure = q;
	fanout->open--;
	if (fanout->open == 0)
		loop_timer_after(fanout->timer, 0);
}

static void fanout_cancel_open(struct fanout *fanout)
{
	struct fanout_question *q;

	list_foreach (q, &fanout->questions, link) {
		if (q->ended)
			continue;
		if (q->stream)
			link_stream_free(TAKE(q->stream), "the request was cancelled");
		if (fanout->config.cancel)
			fanout->config.cancel(q);
		fanout_end(q, -ECANCELED, "the request timed out");
	}
	loop_timer_at(fanout->timer, USEC_NEVER);
}

static void fanout_on_timer(void *arg)
{
	struct fanout *fanout = arg;

	fanout_cancel_open(fanout);
	fanout->config.done(fanout->config.arg);
}

size_t fanout_open(const struct fanout *fanout)
{
	return fanout->open;
}

const struct fanout_question *fanout_failure(const struct fanout *fanout)
{
	return fanout->failure;
}

const struct fanout_question *fanout_find(struct fanout *fanout, const char *member)
{
	const struct fanout_question *q;

	list_foreach (q, &fanout->questions, link) {
		if (text_eq(q->member, member))
			return q;
	}
	return NULL;
}

struct list *fanout_questions(struct fanout *fanout)
{
	return &fanout->questions;
}

struct fanout *fanout_new(const struct fanout_config *config)
{
	struct fanout *fanout = xcalloc(1, sizeof(*fanout));

	fanout->config = *config;
	fanout->deadline = config->timeout ? loop_now(config->loop) + config->timeout : USEC_NEVER;
	list_init(&fanout->questions);
	fanout->timer = loop_timer_new(config->loop, "answers of members", fanout_on_timer, fanout);
	loop_timer_after(fanout->timer, 0);
	return fanout;
}

void fanout_free(struct fanout *fanout)
{
	struct fanout_question *q, *next;

	if (!fanout)
		return;
	fanout_cancel_open(fanout);
	list_foreach_safe (q, next, &fanout->questions, link) {
		json_free(q->answer);
		free(q);
	}
	loop_timer_free(fanout->timer);
	free(fanout);
}
