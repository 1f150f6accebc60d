#include "config.h"
#include "check/survey.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "check/differences.h"
#include "check/pending.h"
#include "check/survey_private.h"
#include "core/roster.h"
#include "database/database.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "noderange/natsort.h"

/* For connecting, and for the transfer of the answer. */
#define MARGIN (2 * USEC_PER_SEC)
/* The entries that all members together may list in one round, and the least for one of them. */
#define ROUND_ENTRIES 60000
#define ENTRIES_MIN   200
/* How release 0.2.0 refuses the stream; the channel carries a refusal only as text. */
#define NO_SERVICE "has no service '" SERVICE_CHECK "'"

/* ---- a question ---- */

static void question_cancel(struct surveyed *m)
{
	if (m->stream)
		link_stream_free(TAKE(m->stream), "nobody waits any more");
	check_answer_cancel(TAKE(m->answer));
	buf_done(&m->received);
}

/* Takes the report; NULL: see why. */
static void question_end(struct surveyed *m, json *report, const char *why)
{
	struct survey *s = m->survey;

	question_cancel(m);
	if (s->round > 1) {
		differences_set(s->differences, m->variant, json_get(report, "listings"));
		json_free(report);
	} else {
		m->report = report;
		m->error = report ? NULL : xstrdup(why);
	}
	if (--s->open == 0)
		loop_timer_after(s->timer, 0);
}

static void question_on_answer(const json *report, void *arg)
{
	struct surveyed *m = arg;

	m->answer = NULL;
	question_end(m, json_clone(report), NULL);
}

static void question_on_readable(struct buf *received, void *arg)
{
	struct surveyed *m = arg;
	int rc = buf_add(&m->received, buf_cstr(received), received->len);

	buf_reset(received);
	if (rc < 0)
		question_end(m, NULL, "its report is too long");
}

static void question_on_closed(int rc, const char *why, void *arg)
{
	struct surveyed *m = arg;
	CLEANUP(json_freep) json *report = NULL;

	m->stream = NULL;
	if (rc == -EPROTONOSUPPORT || (rc == -EREMOTEIO && strstr(why, NO_SERVICE)))
		question_end(m, NULL, "its collectived is too old for collective check");
	else if (rc < 0)
		question_end(m, NULL, why);
	else if (json_parse(buf_cstr(&m->received), m->received.len, &report, NULL) < 0 ||
		 !json_is_object(json_get(report, "problems")))
		question_end(m, NULL, "its answer is not a report");
	else
		question_end(m, TAKE(report), NULL);
}

static void question_ask(struct surveyed *m, const json *question)
{
	static const struct link_stream_ops ops = {
		.readable = question_on_readable, .closed = question_on_closed};
	struct check *check = m->survey->check;
	struct err err = {""};
	int rc;

	if (text_eq(m->name, check->env.rt->identity->name))
		rc = check_answer(&m->answer, check, question, question_on_answer, m, &err);
	else
		rc = channel_open(
			&m->stream, check->env.parts->channel, m->name, question, &ops, m, &err);
	if (rc < 0)
		question_end(m, NULL, err.text);
}

/* ---- rounds ---- */

/* Begins a round of n questions, and returns the question; new. Takes folders. */
static json *survey_begin_round(struct survey *s, size_t n, json *folders)
{
	const struct member *member = s->check->env.parts->member;
	json *question = json_new_object();
	usec_t timeout = s->seconds * USEC_PER_SEC + MARGIN;

	/* A forwarder that does not reach the member passes the question on only after its own timeout. */
	if (member && roster_is_nonvoting(member_roster(member), member_name(member)))
		timeout += CHANNEL_TIMEOUT;
	s->round++;
	s->open = n;
	loop_timer_after(s->timer, timeout);
	json_set_str(question, "service", SERVICE_CHECK);
	json_set_number(question, "seconds", s->seconds);
	json_set_bool(question, "full", s->round == 1);
	json_set(question, "folders", folders);
	json_set_number(question, "entries", (int64_t)MAX(ROUND_ENTRIES / n, ENTRIES_MIN));
	return question;
}

static void survey_ask_variants(struct survey *s, json *folders)
{
	size_t n = differences_variants(s->differences);
	CLEANUP(json_freep) json *question = survey_begin_round(s, n, folders);

	for (size_t variant = 0; variant < n; variant++) {
		struct surveyed *m = s->members;

		while (!text_eq(m->name, differences_member(s->differences, variant)))
			m++;
		m->variant = variant;
		question_ask(m, question);
	}
}

/* A member with neither confluent nor its folder only keeps the database. */
static void survey_take_reports(struct survey *s)
{
	for (size_t i = 0; i < s->n; i++)
		s->deploys |= report_flag(s->members[i].report, "deploys");
	for (size_t i = 0; i < s->n; i++) {
		struct surveyed *m = &s->members[i];
		bool serves = report_flag(m->report, "serves");

		m->compared =
			s->deploys && (serves || report_flag(m->report, "folder")) &&
			differences_add(s->differences, m->name, json_get(m->report, "listings"));
		pending_add_member(s->pending, m->name, m->active,
			json_at(m->report, "ipxe") && (serves || report_flag(m->report, "folder"))
				? m->report
				: NULL);
	}
}

static void survey_on_timer(void *arg)
{
	struct survey *s = arg;
	struct loop *loop = s->check->env.rt->loop;
	json *folders;

	for (size_t i = 0; i < s->n; i++) {
		if (s->members[i].stream || s->members[i].answer)
			question_end(&s->members[i], NULL, "it has not answered in time");
	}
	loop_timer_at(s->timer, USEC_NEVER);
	if (s->round == 1)
		survey_take_reports(s);
	folders = differences_next(
		s->differences, loop_now(loop) > s->begun + 2 * s->seconds * USEC_PER_SEC);
	if (folders)
		survey_ask_variants(s, folders);
	else
		loop_defer_schedule(s->slice);
}

static void survey_on_slice(void *arg)
{
	struct survey *s = arg;
	const struct check_env *env = &s->check->env;
	const struct api_database *d = database_api(env->database);
	struct err why = {""};
	struct api_age age;
	const struct db *db = env->parts->member ? d->read(&age, &why, d->arg) : NULL;

	if (db && !pending_continue(s->pending, db))
		loop_defer_schedule(s->slice);
	else
		s->done(survey_judge(s), s->arg);
}

/* ---- life ---- */

static int surveyed_compare(const void *a, const void *b)
{
	return natsort_compare(
		((const struct surveyed *)a)->name, ((const struct surveyed *)b)->name);
}

static void survey_add_member(struct survey *s, const char *name, bool active)
{
	struct surveyed *m = &s->members[s->n++];

	*m = (struct surveyed){
		.survey = s, .active = active, .received = BUF_INIT(CHECK_REPORT_MAX)};
	snprintf(m->name, sizeof(m->name), "%s", name);
}

static void survey_add_members(struct survey *s)
{
	const struct member *member = s->check->env.parts->member;
	const char *self = s->check->env.rt->identity->name;
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = member ? roster_list(member_roster(member), 0, NULL, all, ROSTER_MAX) : 0;

	if (n > ROSTER_MAX)
		n = ROSTER_MAX;
	s->members = xcalloc(n + 1, sizeof(*s->members));
	survey_add_member(s, self, true);
	for (unsigned i = 0; i < n; i++) {
		if (!text_eq(all[i]->name, self))
			survey_add_member(s, all[i]->name, all[i]->is_active);
	}
	qsort(s->members, s->n, sizeof(*s->members), surveyed_compare);
}

struct survey *survey_new(struct check *check, unsigned seconds, survey_done_fn *done, void *arg)
{
	struct loop *loop = check->env.rt->loop;
	struct survey *s = xcalloc(1, sizeof(*s));
	CLEANUP(json_freep) json *question = NULL;
	json *top = json_new_array();

	*s = (struct survey){.check = check,
		.seconds = seconds,
		.begun = loop_now(loop),
		.timer = loop_timer_new(loop, "survey", survey_on_timer, s),
		.slice = loop_low_priority_new(loop, survey_on_slice, s),
		.differences = differences_new(),
		.pending = pending_new(),
		.done = done,
		.arg = arg};
	survey_add_members(s);
	json_add_str(top, "");
	question = survey_begin_round(s, s->n, top);
	for (size_t i = 0; i < s->n; i++)
		question_ask(&s->members[i], question);
	return s;
}

void survey_free(struct survey *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->n; i++) {
		question_cancel(&s->members[i]);
		json_free(s->members[i].report);
		free(s->members[i].error);
	}
	pending_free(s->pending);
	differences_free(s->differences);
	loop_defer_free(s->slice);
	loop_timer_free(s->timer);
	free(s->members);
	free(s);
}
