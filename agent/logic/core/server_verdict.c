#include "config.h"
#include "core/server_verdict.h"

#include "base/macros.h"

#define LAG_ENTRIES    1000
#define CONTRADICTIONS 2

/* What the servers are compared with. */
struct reference {
	const struct server_sample *leader; /* NULL: it has not shown itself */
	bool any_leader;
	int64_t revision; /* that a server has had since before this round */
	uint64_t newest;  /* entry of the log */
};

static bool is_ours(const struct server_round *round, const struct server_sample *s)
{
	if (s->reply != SERVER_ANSWERED || (s->id && s->id != s->listed_id))
		return false;
	return !s->cluster_id || !round->cluster_id || s->cluster_id == round->cluster_id;
}

static struct reference find_reference(
	const struct server_round *round, const struct server_verdict *verdicts)
{
	struct reference ref = {0};

	for (size_t i = 0; i < round->n; i++) {
		const struct server_sample *s = &round->samples[i];

		if (!is_ours(round, s))
			continue;
		ref.any_leader |= s->has_leader;
		if (s->leads && (!ref.leader || s->term > ref.leader->term))
			ref.leader = s;
		if (s->read == SERVER_READ_SERVED)
			ref.revision =
				MAX(ref.revision, MIN(s->revision, verdicts[i].last.revision));
	}
	/* Within its term the leader has the newest entry. A longer log must not make the others seem to lag. */
	for (size_t i = 0; i < round->n; i++) {
		const struct server_sample *s = &round->samples[i];

		if (is_ours(round, s) &&
			(!ref.leader || s == ref.leader || s->term > ref.leader->term))
			ref.newest = MAX(ref.newest, s->committed);
	}
	return ref;
}

/* ---- same history ---- */

/* Revisions can be compared only between servers that have applied the same entries, and are applying no further one. */
static bool rests_at(const struct server_sample *s, uint64_t index)
{
	return index && s->applied == index && s->committed == index;
}

/* Returns the revision that most voters have at this entry of the log, or else the leader's. 0: neither is known. */
static int64_t revision_at(
	const struct server_round *round, const struct reference *ref, uint64_t index)
{
	for (size_t i = 0; i < round->n; i++) {
		int64_t revision = round->samples[i].revision;
		unsigned voters = 0, agree = 0;

		for (size_t k = 0; k < round->n; k++) {
			const struct server_sample *s = &round->samples[k];

			if (s->learner)
				continue;
			voters++;
			if (is_ours(round, s) && rests_at(s, index) && s->revision == revision)
				agree++;
		}
		if (agree > voters / 2)
			return revision;
	}
	return ref->leader && rests_at(ref->leader, index) ? ref->leader->revision : 0;
}

static void compare_history(const struct server_round *round, const struct reference *ref,
	const struct server_sample *s, struct server_verdict *v)
{
	int64_t expected = rests_at(s, s->applied) ? revision_at(round, ref, s->applied) : 0;
	bool differs;

	if (ref->leader && s->term <= ref->leader->term &&
		MIN(s->committed, v->last.committed) > ref->leader->committed)
		differs = true;
	else if (expected)
		differs = s->revision != expected;
	else if (!s->applied && s->read == SERVER_READ_SERVED)
		differs = s->revision < ref->revision;
	else
		return;
	if (!differs)
		v->contradictions = 0;
	else if (v->contradictions < CONTRADICTIONS)
		v->contradictions++;
}

/* ---- keeps up ---- */

/* Returns true if the server keeps up. */
static bool follow_log(const struct server_round *round, uint64_t newest,
	const struct server_sample *s, struct server_verdict *v)
{
	bool arrived = s->applied >= v->awaited.index;
	bool current = s->read == SERVER_READ_SERVED || s->applied >= newest;

	if (s->read == SERVER_READ_FAILED)
		return false;
	if (current || arrived) {
		v->current_at = current ? round->began : v->awaited.began;
		v->awaited.index = newest;
		v->awaited.began = round->began;
		v->awaited.ended = round->ended;
	}
	if (current)
		return true;
	return s->applied + LAG_ENTRIES >= newest &&
	       round->ended - v->awaited.ended < SERVER_LAG_MAX;
}

/* ---- the verdict ---- */

static enum server_state judge(const struct server_round *round, const struct reference *ref,
	const struct server_sample *s, struct server_verdict *v)
{
	bool keeps_up;

	if (s->reply != SERVER_ANSWERED)
		return s->reply == SERVER_SILENT ? SERVER_DOWN : SERVER_UNKNOWN;
	if (!is_ours(round, s))
		return SERVER_FOREIGN;
	compare_history(round, ref, s, v);
	keeps_up = follow_log(round, ref->newest, s, v);
	v->last = *s;
	if (v->contradictions == CONTRADICTIONS)
		return SERVER_DIVERGED;
	if (!s->has_leader)
		return ref->any_leader ? SERVER_CUT_OFF : SERVER_NO_LEADER;
	return keeps_up ? SERVER_WORKS : SERVER_BEHIND;
}

/* A linearizable read at a follower passes through the leader and back. That outweighs etcd's list of connected peers, which
 * drops a peer when an old request fails after the new connection was made, and adds it again only with the next connection. */
static bool read_proves_link(
	const struct reference *ref, const struct server_sample *a, const struct server_sample *b)
{
	return (a == ref->leader && b->read == SERVER_READ_SERVED) ||
	       (b == ref->leader && a->read == SERVER_READ_SERVED);
}

static uint32_t find_unreached(const struct server_round *round, const struct reference *ref,
	const struct server_verdict *verdicts, size_t server)
{
	const struct server_sample *s = &round->samples[server];
	uint32_t set = 0;

	if (!s->n_peers || verdicts[server].state != SERVER_WORKS)
		return 0;
	for (size_t i = 0; i < round->n; i++) {
		bool connected = i == server || read_proves_link(ref, s, &round->samples[i]);

		for (size_t k = 0; k < s->n_peers; k++)
			connected |= s->peers[k] == round->samples[i].listed_id;
		if (!connected && verdicts[i].state == SERVER_WORKS)
			set |= 1u << i;
	}
	return set;
}

void server_verdicts_update(const struct server_round *round, struct server_verdict *verdicts)
{
	const struct reference ref = find_reference(round, verdicts);

	for (size_t i = 0; i < round->n; i++) {
		const struct server_sample *s = &round->samples[i];
		struct server_verdict *v = &verdicts[i];
		enum server_state state = judge(round, &ref, s, v);

		if (state != v->state || !v->since)
			v->since = round->ended;
		v->state = state;
		v->lasting = round->ended - v->since >= round->confirm_after;
		v->usable = s->usable && is_ours(round, s);
	}
	for (size_t i = 0; i < round->n; i++)
		verdicts[i].unreached = find_unreached(round, &ref, verdicts, i);
}

bool server_verdict_is_pending(const struct server_verdict *v, usec_t since)
{
	return v->state == SERVER_WORKS && (v->current_at < since || v->contradictions);
}

/* ---- what it means for its readers ---- */

static const struct {
	const char *word, *text;
	enum etcd_state shown;
	enum stopping_state stopping;
} states[] = {
	[SERVER_UNKNOWN] = {"unknown", "is in an unknown state", ETCD_STATE_UNKNOWN,
		STOPPING_UNKNOWN},
	[SERVER_DOWN] = {"down", "is down", ETCD_STATE_DOWN, STOPPING_DOWN},
	[SERVER_FOREIGN] = {"of another cluster", "belongs to another cluster", ETCD_STATE_DOWN,
		STOPPING_FOREIGN},
	[SERVER_DIVERGED] = {"diverged", "has diverged from the cluster", ETCD_STATE_DOWN,
		STOPPING_DIVERGED},
	[SERVER_CUT_OFF] = {"cut off", "has no leader", ETCD_STATE_DOWN, STOPPING_NO_LEADER},
	/* Without any leader, a server that answers is not the one to be repaired. */
	[SERVER_NO_LEADER] = {"no leader", "has no leader", ETCD_STATE_IN_SYNC, STOPPING_NO_LEADER},
	[SERVER_BEHIND] = {"behind", "is not in sync", ETCD_STATE_BEHIND, STOPPING_BEHIND},
	[SERVER_WORKS] = {"in sync", "works", ETCD_STATE_IN_SYNC, STOPPING_WORKS},
};

/* etcd goes on without its agent, but only a later answer shows that. */
static bool went_with_its_host(const struct server_circumstances *c)
{
	return c->host == SERVER_HOST_OFFLINE && c->quorum && c->answered_at <= c->host_since;
}

/* True: the voter works whatever its last poll says, because there would be no quorum otherwise. */
static bool quorum_proves(enum server_state state, const struct server_circumstances *c)
{
	return !c->learner && c->quorum && (c->voters == 1 || c->voters == 2) &&
	       state != SERVER_DIVERGED;
}

static enum etcd_state assess_shown(enum server_state state, const struct server_circumstances *c)
{
	/* An etcd that starts serves no client until there is a majority, so its silence does not show it down. */
	if (state == SERVER_DOWN && !c->quorum && !c->answered_at && c->host_is_up)
		return ETCD_STATE_UNKNOWN;
	/* The finding for a learner that is down would say that it does not answer. */
	if (state == SERVER_DIVERGED && c->learner)
		return ETCD_STATE_BEHIND;
	return states[state].shown;
}

static enum stopping_state assess_promise(
	enum server_state state, const struct server_circumstances *c)
{
	if (c->holds_stop)
		return STOPPING_HOLDS_STOP;
	if (c->host == SERVER_HOST_OFFLINE)
		return STOPPING_OFFLINE;
	if (state != SERVER_WORKS || !c->built_in)
		return states[state].stopping;
	/* The leader is about to remove a server that has no member. */
	if (c->host == SERVER_HOST_NONE)
		return STOPPING_UNKNOWN;
	if (c->misplaced)
		return STOPPING_MISPLACED;
	return c->restarts ? STOPPING_RESTARTS : STOPPING_WORKS;
}

static enum stopping_state assess_warning(
	enum server_state state, const struct server_circumstances *c)
{
	if (c->holds_stop)
		return STOPPING_HOLDS_STOP;
	if (c->host == SERVER_HOST_OFFLINE && state == SERVER_DOWN)
		return STOPPING_OFFLINE;
	if (state == SERVER_WORKS && c->misplaced)
		return STOPPING_MISPLACED;
	return state == SERVER_UNKNOWN ? STOPPING_WORKS : states[state].stopping;
}

struct server_assessment server_verdict_assess(
	const struct server_verdict *verdict, const struct server_circumstances *c)
{
	const enum server_state state = went_with_its_host(c) ? SERVER_DOWN : verdict->state;
	struct server_assessment a = {
		.state = quorum_proves(state, c) ? SERVER_WORKS : state,
		.for_promise = assess_promise(state, c),
		.for_warning = assess_warning(state, c),
		.by_membership = c->host == SERVER_HOST_ACTIVE ? STOPPING_WORKS : STOPPING_OFFLINE,
	};

	a.counted = states[a.state].shown;
	a.shown = assess_shown(a.state, c);
	a.by_membership_and_verdict =
		verdict->state == SERVER_WORKS ? a.by_membership : STOPPING_DOWN;
	return a;
}

const char *server_state_word(enum server_state state)
{
	return states[state].word;
}

const char *server_state_text(enum server_state state)
{
	return states[state].text;
}
