#include "config.h"
#include "follow/failsafe.h"

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "member/last_known.h"
#include "member/member.h"
#include "record/history.h"
#include "record/records.h"

struct failsafe {
	const struct runtime *rt;
	struct member *member;
	struct channel *channel;
	struct list questions; /* of the present round */
	usec_t asked_at, shared_at;
};

struct question {
	struct list link;
	struct failsafe *failsafe;
	struct link_stream *stream;
};

static void question_free(struct question *q)
{
	list_del(&q->link);
	free(q);
}

static void question_on_answer(
	int rc, const char *why UNUSED, const struct buf *answer UNUSED, void *arg)
{
	struct question *q = arg;
	struct failsafe *failsafe = q->failsafe;

	question_free(q);
	if (rc < 0)
		failsafe->asked_at = 0;
	if (list_empty(&failsafe->questions))
		failsafe->shared_at = usec_max(failsafe->shared_at, failsafe->asked_at);
}

static void question_ask(struct failsafe *failsafe, const char *member, int64_t revision)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct question *q = xcalloc(1, sizeof(*q));
	int rc;

	q->failsafe = failsafe;
	list_add_tail(&failsafe->questions, &q->link);
	json_set_str(subject, "service", SERVICE_FAILSAFE);
	json_set_i64(subject, "revision", revision);
	rc = channel_ask(&q->stream, failsafe->channel, member, subject, LINK_WINDOW,
		question_on_answer, q, NULL);
	if (rc < 0)
		question_on_answer(rc, "", NULL, q);
}

struct round {
	struct failsafe *failsafe;
	int64_t revision;
	unsigned eligible; /* this member counts too */
};

static void round_add(struct round *round, const char *member)
{
	round->eligible++;
	if (!text_eq(member, member_name(round->failsafe->member)))
		question_ask(round->failsafe, member, round->revision);
}

static void round_on_last_known(const struct member_record *record, void *arg)
{
	if (!record->nonvoting)
		round_add(arg, record->name);
}

void failsafe_poll(struct failsafe *failsafe, int64_t revision, usec_t now)
{
	const struct roster *roster = member_roster(failsafe->member);
	struct round round = {.failsafe = failsafe, .revision = revision};

	if (!list_empty(&failsafe->questions))
		return;
	failsafe->asked_at = now;
	if (roster_complete(roster)) {
		const struct roster_member *members[ROSTER_MAX];
		unsigned n = roster_list(roster, ROSTER_VOTING, NULL, members, ROSTER_MAX);

		for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
			round_add(&round, members[i]->name);
	} else {
		last_known_members(member_replica(failsafe->member), failsafe->rt->identity->bundle,
			NULL, round_on_last_known, &round);
	}
	/* Without any such member the registry is not known. */
	if (round.eligible && list_empty(&failsafe->questions) && failsafe->asked_at)
		failsafe->shared_at = now;
}

usec_t failsafe_shared_at(const struct failsafe *failsafe)
{
	return failsafe->shared_at;
}

int failsafe_accept(const struct member *member, const struct history *history,
	struct link_stream *stream, const char *asker, const json *subject, struct err *err)
{
	int64_t revision, moved = 0;
	int rc = json_i64(subject, "revision", &revision, err);

	if (rc < 0)
		return rc;
	(void)history_moved_at(history, asker, &moved);
	if (member_quorum(member))
		link_stream_finish(stream, "this member has quorum");
	else
		link_stream_finish(stream, moved > revision ? "your nodes have moved" : NULL);
	return 0;
}

struct failsafe *failsafe_new(
	const struct runtime *rt, struct member *member, struct channel *channel)
{
	struct failsafe *failsafe = xcalloc(1, sizeof(*failsafe));

	failsafe->rt = rt;
	failsafe->member = member;
	failsafe->channel = channel;
	list_init(&failsafe->questions);
	return failsafe;
}

void failsafe_free(struct failsafe *failsafe)
{
	struct question *q;

	if (!failsafe)
		return;
	while ((q = list_first(&failsafe->questions, struct question, link))) {
		link_stream_free(q->stream, "the request was cancelled");
		question_free(q);
	}
	free(failsafe);
}
