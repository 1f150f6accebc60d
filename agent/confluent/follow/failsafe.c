#include "config.h"
#include "follow/failsafe.h"

#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "member/last_known.h"
#include "member/member.h"
#include "record/history.h"

struct failsafe {
	const struct runtime *rt;
	struct member *member;
	struct channel *channel;
	struct fanout *round; /* NULL: none is under way */
	int64_t revision;
	unsigned eligible; /* this member counts too */
	usec_t asked_at, shared_at;
};

static void failsafe_on_answer(int rc, const char *why, const struct buf *answer UNUSED, void *arg)
{
	fanout_end(arg, rc, why);
}

static void failsafe_ask(const struct roster_member *member, void *arg)
{
	struct failsafe *failsafe = arg;
	CLEANUP(json_freep) json *subject = json_new_object();

	failsafe->eligible += member->voting;
	if (!member->voting || text_eq(member->name, member_name(failsafe->member)))
		return;
	json_set_str(subject, "service", SERVICE_FAILSAFE);
	json_set_i64(subject, "revision", failsafe->revision);
	fanout_ask(fanout_add(failsafe->round, member->name, NULL), subject, LINK_WINDOW,
		failsafe_on_answer);
}

static void failsafe_end_round(void *arg)
{
	struct failsafe *failsafe = arg;

	/* Without any eligible member the registry is not known. */
	if (failsafe->eligible && !fanout_failure(failsafe->round))
		failsafe->shared_at = failsafe->asked_at;
	fanout_free(TAKE(failsafe->round));
}

void failsafe_poll(struct failsafe *failsafe, int64_t revision, usec_t now)
{
	if (failsafe->round)
		return;
	failsafe->asked_at = now;
	failsafe->revision = revision;
	failsafe->eligible = 0;
	failsafe->round = fanout_new(&(struct fanout_config){
		.loop = failsafe->rt->loop,
		.channel = failsafe->channel,
		.done = failsafe_end_round,
		.arg = failsafe,
	});
	last_known_members(
		failsafe->member, failsafe->rt->identity->bundle, NULL, failsafe_ask, failsafe);
	/* The only eligible member need not wait for its next poll to see the result. */
	if (fanout_open(failsafe->round) == 0)
		failsafe_end_round(failsafe);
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
	return failsafe;
}

void failsafe_free(struct failsafe *failsafe)
{
	if (!failsafe)
		return;
	fanout_free(failsafe->round);
	free(failsafe);
}
