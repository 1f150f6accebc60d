#include "config.h"
#include "barrier/barrier.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "barrier/rounds.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "cluster/publish.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"

#define NEEDS_MAX 3800 /* bytes; they have to fit into the subject of a stream */

struct barrier {
	struct barrier_config config;
	struct rounds rounds;
	struct loop_timer *timer;
	struct log_limit timeouts;
	struct publish *key; /* this member's in etcd */
	struct replica_listener listener;
	int64_t heard,
		answered; /* the highest revisions that this member was asked for there, and has confirmed */
	int64_t heard_report;
	int64_t withheld; /* the highest that another member has answered */
};

struct barrier_wait {
	struct rounds_wait wait;
	json *needs;
	bool report;
	barrier_done_fn *done;
	void *arg;
	/* For the question of another member. */
	const struct barrier *barrier;
	struct link_stream *stream;
};

/* A question to another member. */
struct question {
	struct barrier *barrier;
	struct rounds_member *member;
	struct link_stream *stream;
};

static int64_t barrier_withheld_here(const struct barrier *b)
{
	return b->config.withheld ? b->config.withheld(b->config.arg) : 0;
}

/* ---- questions to other members ---- */

static void question_on_answer(int rc, const char *why UNUSED, const struct buf *answer, void *arg)
{
	struct question *q = arg;
	/* A member that is too old to have this service never confirms, so waiting for it would hold up every node. */
	bool lacks_service = rc == -EPROTONOSUPPORT;
	int64_t withheld;

	assert(q->member->question == q);
	if (rc == 0 && answer->len && num_i64(answer->data, &withheld) == 0)
		q->barrier->withheld = MAX(q->barrier->withheld, MIN(withheld, q->member->asked));
	q->member->question = NULL;
	rounds_answered(q->member, rc == 0 || lacks_service, loop_now(q->barrier->config.loop));
	barrier_changed(q->barrier);
	free(q);
}

/* Returns what the waits need that the member is asked for; NULL: everything. If that is too much for one question, it lowers
 * the revision that is asked for. */
static json *question_needs(const struct barrier *b, struct rounds_member *member)
{
	CLEANUP(json_freep) json *needs = json_new_array();
	const struct barrier_wait *w;
	const json *need;
	int64_t lowest = INT64_MAX;
	size_t size = 0;

	list_foreach (w, &b->rounds.waits, wait.link) {
		int64_t revision = w->wait.revision;

		if (!rounds_awaits(&w->wait, member) || revision > member->asked)
			continue;
		json_foreach (need, w->needs)
			size += strlen(json_text(need)) + strlen("\"\",");
		if (w->needs && size <= NEEDS_MAX) {
			json_foreach (need, w->needs)
				json_add_str(needs, json_text(need));
		} else if (w->needs && revision > lowest) {
			member->asked = revision - 1;
		} else {
			return NULL;
		}
		lowest = MIN(lowest, revision);
	}
	return json_first(needs) ? TAKE(needs) : NULL;
}

static bool question_has_report(const struct barrier *b, const struct rounds_member *member)
{
	const struct barrier_wait *w;

	list_foreach (w, &b->rounds.waits, wait.link) {
		if (w->report && rounds_awaits(&w->wait, member))
			return true;
	}
	return false;
}

static void question_ask(struct barrier *b, struct rounds_member *member)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct question *q = xcalloc(1, sizeof(*q));
	json *needs = question_needs(b, member);
	int rc;

	/* A member has one open question at most. */
	assert(member->active && !member->question);
	*q = (struct question){.barrier = b, .member = member};
	member->question = q;
	json_set_str(subject, "service",
		b->config.kind == BARRIER_PACE ? SERVICE_PACE : SERVICE_BARRIER);
	json_set_i64(subject, "revision", member->asked);
	if (b->config.kind == BARRIER_POLL)
		json_set_bool(subject, "poll", true);
	if (question_has_report(b, member))
		json_set_bool(subject, "report", true);
	if (needs)
		json_set(subject, "needs", needs);
	rc = channel_ask(&q->stream, b->config.channel, member->name, subject, LINK_WINDOW,
		question_on_answer, q, NULL);
	if (rc < 0)
		question_on_answer(rc, "", NULL, q);
}

static void question_cancel(struct rounds_member *member)
{
	struct question *q = TAKE(member->question);

	if (q)
		link_stream_free(q->stream, "the request was cancelled");
	free(q);
}

/* ---- the detour through etcd ---- */

/* questions: the revisions that a member's key asks for, by member. */
static void detour_hear(
	struct barrier *b, const struct store_kv *kv, const json *questions, enum asker asker)
{
	int64_t *heard = asker == ASKER_REPORT ? &b->heard_report : &b->heard;
	int64_t revision;

	if (json_i64(questions, member_name(b->config.member), &revision, NULL) < 0 ||
		revision <= *heard || revision >= kv->mod_revision)
		return;
	*heard = revision;
	b->config.asked(revision, NULL, asker, b->config.arg);
}

static void detour_on_key(const struct store_kv *kv, void *arg)
{
	struct barrier *b = arg;
	CLEANUP(json_freep) json *record = NULL;
	struct rounds_member *m;
	int64_t revision, withheld;

	if (json_parse(kv->value, kv->value_len, &record, NULL) < 0)
		return;
	barrier_changed(b);
	list_foreach (m, &b->rounds.members, link) {
		if (text_eq(text_after(kv->key, KEY_BARRIER), m->name) &&
			json_i64(record, "has", &revision, NULL) == 0 &&
			revision < kv->mod_revision) {
			if (json_i64(record, "withheld", &withheld, NULL) == 0)
				b->withheld = MAX(b->withheld, MIN(withheld, revision));
			m->whole = revision;
			m->confirmed = MAX(m->confirmed, revision);
			b->config.confirmed(m->name, revision, b->config.arg);
		}
	}
	detour_hear(b, kv, json_get(record, "asks"), ASKER_PATIENT);
	detour_hear(b, kv, json_get(record, "reports"), ASKER_REPORT);
}

static void detour_write(struct barrier *b, int64_t applied)
{
	CLEANUP(json_freep) json *record = json_new_object();
	CLEANUP(buf_done) struct buf text = BUF_INIT(ROSTER_MAX * 2 * NAME_MAX_LEN);
	json *asks = json_set(record, "asks", json_new_object());
	json *reports = json_set(record, "reports", json_new_object());
	struct rounds_member *m;

	list_foreach (m, &b->rounds.members, link) {
		if (m->detour)
			json_set_i64(asks, m->name, m->detour);
		if (m->detour > MAX(m->report, m->confirmed) && question_has_report(b, m))
			m->report = m->detour;
		if (m->report)
			json_set_i64(reports, m->name, m->report);
	}
	/* a confluent that stays a little behind the questions still confirms the earlier ones */
	b->answered = MAX(b->answered, MIN(applied, b->heard));
	json_set_i64(record, "has", b->answered);
	json_set_i64(record, "withheld", MIN(barrier_withheld_here(b), b->answered));
	if ((b->heard || json_first(asks)) && json_print(record, &text) == 0)
		publish_set(b->key, text.data, false);
}

static void detour_on_written(void *arg)
{
	barrier_changed(arg);
}

static void detour_on_revision(int64_t revision UNUSED, void *arg)
{
	struct barrier *b = arg;

	replica_each_below(member_replica(b->config.member), KEY_BARRIER, detour_on_key, b);
}

/* ---- waiting ---- */

static void barrier_end_wait(struct rounds_wait *ended, bool complete)
{
	struct barrier_wait *wait = CONTAINER_OF(ended, struct barrier_wait, wait);

	assert(!complete || ended->has_here);
	list_del(&ended->link);
	wait->done(complete, wait->arg);
	barrier_forget(wait);
}

static void barrier_log_timeout(struct barrier *b, const struct rounds_action *action)
{
	char duration[NUM_DURATION_MAX];
	unsigned left_out;

	if (action->wait->local || b->config.kind != BARRIER_NODES ||
		!log_limit_pass(&b->timeouts, loop_now(b->config.loop), &left_out))
		return;
	log_warning("bridge",
		"confluent on %s has not confirmed revision %" PRId64 " within %s, so "
		"installing nodes have to wait: check collective show there",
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
	int64_t applied;

	rounds_set_members(&b->rounds, names, config->members(names, ROSTER_MAX, config->arg));
	do {
		applied = config->applied ? config->applied(config->arg) : INT64_MAX;
		b->rounds.narrow = config->needed ? config->needed(config->arg) : 0;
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
	if (b->key)
		detour_write(b, applied);
}

void barrier_changed(struct barrier *barrier)
{
	if (barrier)
		loop_timer_after(barrier->timer, 0);
}

static struct barrier_wait *barrier_add(struct barrier *barrier, int64_t revision,
	const json *needs, barrier_done_fn *done, void *arg)
{
	const struct barrier_config *config = &barrier->config;
	struct barrier_wait *wait = xcalloc(1, sizeof(*wait));

	*wait = (struct barrier_wait){
		.needs = needs ? json_clone(needs) : NULL, .done = done, .arg = arg};
	wait->wait.narrow = needs;
	wait->wait.revision = revision;
	wait->wait.begun = loop_now(config->loop);
	rounds_add(&barrier->rounds, &wait->wait);
	barrier_changed(barrier);
	return wait;
}

struct barrier_wait *barrier_wait(struct barrier *barrier, int64_t revision, const json *needs,
	barrier_done_fn *done, void *arg)
{
	const struct barrier_config *config = &barrier->config;
	struct barrier_wait *wait = barrier_add(barrier, revision, needs, done, arg);

	if (needs && config->servers)
		wait->wait.servers = config->servers(needs, config->arg);
	rounds_reopen(&barrier->rounds, &wait->wait);
	if (config->asked)
		config->asked(revision, needs, ASKER_SELF, config->arg);
	return wait;
}

struct barrier_wait *barrier_wait_for_member(struct barrier *barrier, int64_t revision,
	const char *member, barrier_done_fn *done, void *arg)
{
	struct barrier_wait *wait = barrier_add(barrier, revision, NULL, done, arg);

	wait->wait.servers = xcalloc(2, sizeof(*wait->wait.servers));
	wait->wait.servers[0] = member;
	rounds_reopen(&barrier->rounds, &wait->wait);
	return wait;
}

struct barrier_wait *barrier_wait_for_node(struct barrier *barrier, int64_t revision,
	const char *node, barrier_done_fn *done, void *arg)
{
	CLEANUP(json_freep) json *needs = json_new_array();

	json_add_str(needs, node);
	return barrier_wait(barrier, revision, needs, done, arg);
}

void barrier_mark_report(struct barrier_wait *wait)
{
	wait->report = true;
}

bool barrier_withholds(const struct barrier *barrier, int64_t revision)
{
	return revision <= MAX(barrier->withheld, barrier_withheld_here(barrier));
}

const char *barrier_late_member(struct barrier *barrier, const struct barrier_wait *wait)
{
	const struct rounds_member *member = rounds_late(&barrier->rounds, &wait->wait);

	return member ? member->name : NULL;
}

void barrier_forget(struct barrier_wait *wait)
{
	if (!wait)
		return;
	list_del(&wait->wait.link);
	free(wait->wait.servers);
	json_free(wait->needs);
	free(wait);
}

/* ---- questions of other members ---- */

static void answer_on_done(bool complete, void *arg)
{
	const struct barrier_wait *wait = arg;
	CLEANUP(freep) char *withheld = xasprintf("%" PRId64, barrier_withheld_here(wait->barrier));

	(void)link_stream_send(wait->stream, withheld, strlen(withheld));
	link_stream_finish(
		wait->stream, complete ? NULL : "confluent does not have that revision yet");
}

static void answer_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	barrier_forget(arg);
}

int barrier_accept(
	struct barrier *barrier, struct link_stream *stream, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {.closed = answer_on_closed};
	const json *needs = json_get(subject, "needs");
	struct barrier_wait *wait;
	int64_t revision;
	int rc = json_i64(subject, "revision", &revision, err);

	if (rc < 0)
		return rc;
	wait = barrier_add(
		barrier, revision, json_is_array(needs) ? needs : NULL, answer_on_done, NULL);
	wait->arg = wait;
	wait->barrier = barrier;
	wait->stream = stream;
	wait->wait.local = true;
	if (barrier->config.asked)
		barrier->config.asked(revision, wait->needs,
			json_get(subject, "report") ? ASKER_REPORT : ASKER_PATIENT,
			barrier->config.arg);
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
	if (config->member) {
		CLEANUP(freep)
		char *path = xasprintf(KEY_BARRIER "%s", member_name(config->member));

		b->key = publish_new(&(struct publish_config){.loop = config->loop,
			.member = config->member,
			.path = path,
			.leased = true,
			.written = detour_on_written,
			.arg = b});
		b->listener = (struct replica_listener){.fn = detour_on_revision, .arg = b};
		replica_listen(member_replica(config->member), &b->listener);
	}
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
	list_del(&barrier->listener.link);
	publish_free(barrier->key);
	loop_timer_free(barrier->timer);
	free(barrier);
}
