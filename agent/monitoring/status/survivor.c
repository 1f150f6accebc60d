#include "config.h"
#include "status/survivor.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/last_known.h"
#include "member/member.h"
#include "record/history.h"
#include "record/orders.h"
#include "status/parts.h"
#include "wire/json.h"

#define INDEX_SLICE (4 * USEC_PER_MSEC)
#define LOAD_POLL   (50 * USEC_PER_MSEC)
#define PROBES	    8 /* in one round */
/* Before each round, and once more for each answer in the last: an outage of etcd must not keep all agents busy with TLS. */
#define PROBE_PAUSE (2 * USEC_PER_SEC)

struct probe {
	struct survivor *survivor;
	char member[NAME_MAX_LEN + 1];
};

struct survivor {
	const struct runtime *rt;
	const struct member_parts *parts;
	struct loop_timer *index_timer, *probe_timer;

	/* Each is read from the cache when it is first needed. */
	int64_t revision;
	struct roster *roster;
	struct orders *orders;
	struct history *history;

	json *answers; /* {MEMBER:BOOLEAN}; NULL: probing is off */
	struct probe probes[PROBES];
	unsigned running, answered; /* in this round */
	unsigned turn;
};

/* ---- the cache ---- */

static const struct replica *survivor_replica(const struct survivor *s)
{
	return member_replica(s->parts->member);
}

/* Unlike last_known_members(), this waits for the roster while there is quorum: a status must not show old states needlessly. */
static bool survivor_uses_cache(const struct survivor *s)
{
	const struct member *member = s->parts->member;

	return !member_quorum(member) && !roster_complete(member_roster(member)) &&
	       replica_db(survivor_replica(s));
}

static void survivor_drop_cached(struct survivor *s)
{
	roster_free(TAKE(s->roster));
	orders_free(TAKE(s->orders));
	history_free(TAKE(s->history));
}

const struct roster *survivor_roster(struct survivor *s)
{
	if (!survivor_uses_cache(s))
		return member_roster(s->parts->member);
	if (!s->roster)
		s->roster = last_known_roster(
			survivor_replica(s), s->rt->identity, loop_now(s->rt->loop));
	return s->roster;
}

const struct orders *survivor_orders(struct survivor *s)
{
	if (!survivor_uses_cache(s))
		return s->parts->orders;
	if (!s->orders)
		s->orders = last_known_orders(survivor_replica(s));
	return s->orders;
}

const struct history *survivor_history(struct survivor *s)
{
	if (!survivor_uses_cache(s))
		return s->parts->history;
	if (!s->history)
		s->history = last_known_history(survivor_replica(s));
	return s->history;
}

static void survivor_index(void *arg)
{
	struct survivor *s = arg;
	const struct db *db = replica_db(survivor_replica(s));
	const struct loop *loop = s->rt->loop;

	if (replica_loading(survivor_replica(s)))
		loop_timer_after(s->index_timer, LOAD_POLL);
	else if (db && !node_scan_catch_up(db, loop, loop_now(loop) + INDEX_SLICE))
		loop_timer_after(s->index_timer, 0);
}

/* ---- probes ---- */

static void survivor_note(struct survivor *s, const char *member, bool answers)
{
	json_remove(s->answers, member);
	json_set_bool(s->answers, member, answers);
}

static void survivor_on_probed(int rc, const char *why UNUSED, const json *hello UNUSED, void *arg)
{
	const struct probe *probe = arg;
	struct survivor *s = probe->survivor;

	survivor_note(s, probe->member, rc == 0);
	if (rc == 0)
		s->answered++;
	if (--s->running == 0)
		loop_timer_after(s->probe_timer, (1 + s->answered) * PROBE_PAUSE);
}

/* Nonvoting members need not reach each other. */
static bool should_answer(
	const struct roster *roster, const char *self, const struct roster_member *m)
{
	return !text_eq(m->name, self) && (m->voting || !roster_is_nonvoting(roster, self));
}

static void survivor_on_probe_timer(void *arg)
{
	struct survivor *s = arg;
	const struct roster *roster = survivor_roster(s);
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = roster_list(roster, 0, NULL, all, ROSTER_MAX);

	assert(n <= ROSTER_MAX);
	s->answered = 0;
	for (unsigned i = 0; i < n && s->running < PROBES; i++) {
		const struct roster_member *m = all[s->turn++ % n];
		struct probe *probe = &s->probes[s->running];

		if (!should_answer(roster, member_name(s->parts->member), m))
			continue;
		probe->survivor = s;
		memcpy(probe->member, m->name, sizeof(probe->member));
		if (channel_probe(s->parts->channel, m->name, survivor_on_probed, probe, NULL) < 0)
			survivor_note(s, m->name, false);
		else
			s->running++;
	}
	if (!s->running)
		loop_timer_after(s->probe_timer, PROBE_PAUSE);
}

static void survivor_stop_probes(struct survivor *s)
{
	if (!s->answers)
		return;
	for (size_t i = 0; i < PROBES; i++)
		channel_probe_cancel(s->parts->channel, &s->probes[i]);
	s->running = 0;
	loop_timer_at(s->probe_timer, USEC_NEVER);
	json_free(TAKE(s->answers));
}

enum survivor_probe survivor_probed(const struct survivor *s, const char *member)
{
	bool answers;

	if (!json_as_bool(json_get(s->answers, member), &answers))
		return SURVIVOR_NOT_PROBED;
	return answers ? SURVIVOR_ANSWERS : SURVIVOR_NO_ANSWER;
}

/* ---- life ---- */

void survivor_update(struct survivor *s)
{
	const struct member *member = s->parts->member;
	int64_t revision = replica_revision(survivor_replica(s));

	if (revision != s->revision || roster_complete(member_roster(member)))
		survivor_drop_cached(s);
	s->revision = revision;
	if (!member_quorum(member))
		survivor_index(s);
	if (member_quorum(member) || member_removed(member)) {
		survivor_stop_probes(s);
	} else if (!s->answers) {
		s->answers = json_new_object();
		loop_timer_after(s->probe_timer, PROBE_PAUSE);
	}
}

struct survivor *survivor_new(const struct runtime *rt, const struct member_parts *parts)
{
	struct survivor *s = xcalloc(1, sizeof(*s));

	s->rt = rt;
	s->parts = parts;
	/* Members that lose quorum together should not all probe the same ones. */
	s->turn = (unsigned)(random_u64() % ROSTER_MAX);
	s->index_timer = loop_timer_new(rt->loop, "index of managers", survivor_index, s);
	s->probe_timer = loop_timer_new(rt->loop, "probes of members", survivor_on_probe_timer, s);
	return s;
}

void survivor_free(struct survivor *s)
{
	if (!s)
		return;
	survivor_stop_probes(s);
	survivor_drop_cached(s);
	loop_timer_free(s->index_timer);
	loop_timer_free(s->probe_timer);
	free(s);
}
