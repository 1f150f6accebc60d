#include "config.h"
#include "barrier/barrier.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "barrier/rounds.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "core/roster.h"
#include "io/loop.h"

/* How release 0.2.0 refuses the stream; the channel carries a refusal only as text. */
#define NO_SERVICE "has no service '" SERVICE_BARRIER "'"

struct barrier {
	struct barrier_config config;
	struct rounds rounds;
	struct loop_timer *timer;
	struct log_limit timeouts;
};

struct barrier_wait {
	struct rounds_wait wait;
	barrier_done_fn *done;
	void *arg;
};

/* A question to another member. */
struct question {
	struct barrier *barrier;
	struct rounds_member *member;
	struct link_stream *stream;
};

static void discard(struct buf *received, void *arg UNUSED)
{
	buf_reset(received);
}

/* ---- questions to other members ---- */

static void question_on_closed(int rc, const char *why, void *arg)
{
	struct question *q = arg;
	bool older = rc == -EPROTONOSUPPORT || (rc == -EREMOTEIO && strstr(why, NO_SERVICE));

	q->member->question = NULL;
	rounds_answered(q->member, rc == 0 || older, loop_now(q->barrier->config.loop));
	barrier_changed(q->barrier);
	free(q);
}

static void question_ask(struct barrier *b, struct rounds_member *member)
{
	static const struct link_stream_ops ops = {
		.readable = discard, .closed = question_on_closed};
	CLEANUP(json_freep) json *subject = json_new_object();
	struct question *q = xcalloc(1, sizeof(*q));
	struct err err = {""};
	int rc;

	*q = (struct question){.barrier = b, .member = member};
	member->question = q;
	json_set_str(subject, "service", SERVICE_BARRIER);
	json_set_i64(subject, "revision", member->asked);
	rc = channel_open(&q->stream, b->config.channel, member->name, subject, &ops, q, &err);
	if (rc < 0)
		question_on_closed(rc, err.text, q);
}

static void question_cancel(struct rounds_member *member)
{
	struct question *q = TAKE(member->question);

	if (q)
		link_stream_free(q->stream, "nobody waits any more");
	free(q);
}

/* ---- waiting ---- */

static void barrier_end_wait(struct rounds_wait *ended, bool complete)
{
	struct barrier_wait *wait = CONTAINER_OF(ended, struct barrier_wait, wait);

	list_del(&ended->link);
	wait->done(complete, wait->arg);
	free(wait);
}

static void barrier_log_timeout(struct barrier *b, const struct rounds_action *action)
{
	char duration[NUM_DURATION_MAX];
	unsigned left_out;

	if (action->wait->local ||
		!log_limit_pass(&b->timeouts, loop_now(b->config.loop), &left_out))
		return;
	log_warning("bridge",
		"confluent on %s has not confirmed revision %" PRId64 " within %s, so it may "
		"give installing nodes old data: check collective show there",
		action->member ? action->member->name : "this server", action->wait->revision,
		num_format_duration(b->config.timeout, duration));
}

static void barrier_on_timer(void *arg)
{
	struct barrier *b = arg;
	const struct barrier_config *config = &b->config;
	const char *names[ROSTER_MAX];
	struct rounds_action action;
	enum rounds_step step;

	rounds_set_members(&b->rounds, names, config->members(names, ROSTER_MAX, config->arg));
	do {
		int64_t applied = config->applied ? config->applied(config->arg) : INT64_MAX;

		step = rounds_next(&b->rounds, applied, loop_now(config->loop), &action);
		if (step == ROUNDS_TIMEOUT)
			barrier_log_timeout(b, &action);
		if (step == ROUNDS_ASK)
			question_ask(b, action.member);
		else if (step == ROUNDS_CANCEL)
			question_cancel(action.member);
		else if (step != ROUNDS_IDLE)
			barrier_end_wait(action.wait, step == ROUNDS_COMPLETE);
	} while (step != ROUNDS_IDLE);
	loop_timer_at(b->timer, action.wake);
}

void barrier_changed(struct barrier *barrier)
{
	if (barrier)
		loop_timer_after(barrier->timer, 0);
}

struct barrier_wait *barrier_wait(
	struct barrier *barrier, int64_t revision, barrier_done_fn *done, void *arg)
{
	const struct barrier_config *config = &barrier->config;
	struct barrier_wait *wait = xcalloc(1, sizeof(*wait));

	*wait = (struct barrier_wait){.done = done, .arg = arg};
	wait->wait.revision = revision;
	wait->wait.begun = loop_now(config->loop);
	rounds_add(&barrier->rounds, &wait->wait);
	barrier_changed(barrier);
	if (config->asked)
		config->asked(revision, config->arg);
	return wait;
}

void barrier_forget(struct barrier_wait *wait)
{
	if (!wait)
		return;
	list_del(&wait->wait.link);
	free(wait);
}

/* ---- questions of other members ---- */

static void answer_on_done(bool complete, void *arg)
{
	link_stream_finish(arg, complete ? NULL : "confluent does not have that revision yet");
}

static void answer_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	barrier_forget(arg);
}

int barrier_accept(
	struct barrier *barrier, struct link_stream *stream, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {.readable = discard, .closed = answer_on_closed};
	struct barrier_wait *wait;
	int64_t revision;
	int rc = json_i64(subject, "revision", &revision, err);

	if (rc < 0)
		return rc;
	wait = barrier_wait(barrier, revision, answer_on_done, stream);
	wait->wait.local = true;
	link_stream_take(stream, &ops, wait);
	return 0;
}

/* ---- life ---- */

struct barrier *barrier_new(const struct barrier_config *config)
{
	struct barrier *b = xcalloc(1, sizeof(*b));

	b->config = *config;
	rounds_init(&b->rounds, config->timeout);
	b->timer = loop_timer_new(config->loop, "barrier", barrier_on_timer, b);
	return b;
}

void barrier_free(struct barrier *barrier)
{
	struct rounds_member *member;
	struct rounds_wait *wait;

	if (!barrier)
		return;
	while ((wait = list_first(&barrier->rounds.waits, struct rounds_wait, link)))
		barrier_end_wait(wait, false);
	list_foreach (member, &barrier->rounds.members, link)
		question_cancel(member);
	rounds_done(&barrier->rounds);
	loop_timer_free(barrier->timer);
	free(barrier);
}
