/*
 * sim_keys: nodes get their API keys while confluents, bridges and agents are slow, hang, restart or are cut off (runner.h).
 *
 * The decisions are those of the product: barrier/rounds.c and follow/permit.c. Around them are models of etcd, the channel,
 * the bridge, the guard and confluent, which advance in steps of STEP. A key is the revision at which its hash was stored.
 *
 * Safety: a confluent that serves nodes has every key that was handed out. That includes one that hangs, because it answers
 * the requests that have waited when it goes on. Liveness: after CALM only one fault remains, for good; keys are handed out
 * in spite of it.
 *
 * In every fourth world mgt1 waits as release 0.3.0 does, which hands a key out when its time is up. Only confluents fail
 * there, since nothing protects a member that such a one can't reach.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "barrier/rounds.h"
#include "base/macros.h"
#include "core/prng.h"
#include "follow/permit.h"
#include "tests/sim/runner.h"

#define MS	 USEC_PER_MSEC
#define S	 USEC_PER_SEC
#define STEP	 (50 * MS)
#define TTL	 (6 * S)
#define ORPHAN	 (3 * S)
#define CALM	 (100 * S)
#define SETTLED	 (CALM + 15 * S)
#define RECOVERY (2 * PERMIT_SLOW + 30 * S)
#define MEMBERS	 3
#define NODES	 4
#define OVERLAY	 4 /* calls until confluent has been told of all nodes whether it serves them */

enum mutation {
	MUTATION_NONE,
	MUTATION_TIMEOUT,
	MUTATION_RETURN,
	MUTATION_MUTED,
	MUTATION_PATIENT,
	MUTATION_GUARD,
	MUTATION_REST,
	MUTATION_END,
	MUTATION_DETOUR,
	MUTATION_COUNT
};

static const char *const mutations[MUTATION_COUNT] = {
	[MUTATION_TIMEOUT] = "a key is handed out when the barrier's time is up",
	[MUTATION_RETURN] = "a member that returns serves as soon as its cache seems current",
	[MUTATION_MUTED] = "an order not to serve is taken for carried out",
	[MUTATION_PATIENT] = "a member of release 0.3.0 is expected to wait",
	[MUTATION_GUARD] = "the guard ignores the end of the lease",
	[MUTATION_REST] = "a slow confluent never rests",
	[MUTATION_END] = "a late confluent is never ended",
	[MUTATION_DETOUR] = "nobody is asked through etcd",
};

/* Those up to NO_CHANNEL may remain for good. */
enum fault {
	SLOW,
	HANGS,
	DEAD,
	NO_JOIN,
	NO_CHANNEL,
	NO_ETCD,
	NO_WATCH,
	AGENT_PAUSED,
	AGENT_DOWN,
	BRIDGE_PAUSED,
	BRIDGE_DOWN,
	FAULTS
};

static const char *const faults[FAULTS] = {"confluent is slow", "confluent hangs",
	"confluent is dead", "confluent does not join", "cut off from the members",
	"cut off from etcd", "the watch stalls", "the agent hangs", "the agent is down",
	"the bridge hangs", "the bridge is down"};
static const char *const names[MEMBERS] = {"mgt1", "mgt2", "mgt3"};

struct confluent {
	enum { ABSENT, JOINING, LOADING, FOLLOWING } state;
	usec_t due, silent_since; /* the state or the call ends */
	usec_t latency;		  /* while it is slow */
	int64_t has, call;
	bool call_serves;
	int served; /* of OVERLAY parts of the nodes */
};

/* A question of one member to another; the wait is in the rounds of the latter. */
struct question {
	struct rounds_member *member;
	struct rounds_wait wait;
	enum { CLOSED, SENT, TAKEN, CONFIRMED, FAILED } state;
};

struct server {
	usec_t until[FAULTS];
	/* etcd */
	usec_t expires;
	int64_t registered;		     /* 0: it is not active */
	int64_t asks[MEMBERS], has, written; /* barrier/NAME */
	/* the agent */
	struct rounds rounds;
	struct permit_facts facts;
	struct question questions[MEMBERS];
	bool active[MEMBERS], shut_down;
	int64_t heard, promised;
	usec_t silence;
	/* the bridge and the guard */
	int64_t view;
	struct permit allowed;
	usec_t deadline;
	struct confluent confluent;
};

struct node {
	struct rounds_wait wait;
	usec_t next; /* it gives up, or asks again */
};

struct tally {
	uint64_t keys, abandoned, ended;
};

struct world {
	const struct runner_world *options;
	struct tally *tally;
	struct prng prng;
	bool former;
	usec_t now, handed_at;
	int64_t revision, handed;
	struct server servers[MEMBERS];
	struct node nodes[NODES];
};

static bool broken(const struct world *w, enum mutation mutation)
{
	return w->options->mutation == (int)mutation;
}

static usec_t between(struct world *w, usec_t low, usec_t high)
{
	return low + (usec_t)prng_below(&w->prng, (uint64_t)(high - low));
}

static bool suffers(const struct world *w, const struct server *s, enum fault fault)
{
	return w->now < s->until[fault];
}

static bool agent_runs(const struct world *w, const struct server *s)
{
	return !suffers(w, s, AGENT_PAUSED) && !suffers(w, s, AGENT_DOWN);
}

static bool bridge_runs(const struct world *w, const struct server *s)
{
	return !suffers(w, s, BRIDGE_PAUSED) && !suffers(w, s, BRIDGE_DOWN);
}

static void trace(const struct world *w, const struct server *s, const char *what, int64_t number)
{
	if (w->options->trace)
		printf("%7" PRId64 " ms %s: %s (%" PRId64 ")\n", w->now / MS, names[s - w->servers],
			what, number);
}

/* ---- confluent, the bridge and the guard ---- */

static void confluent_end(struct world *w, struct server *s, const char *why)
{
	struct confluent *c = &s->confluent;

	if (c->state == ABSENT)
		return;
	trace(w, s, why, c->has);
	*c = (struct confluent){.due = w->now + between(w, 300 * MS, 3 * S), .latency = c->latency};
	if (s->until[HANGS] != USEC_NEVER)
		s->until[HANGS] = 0;
	w->tally->ended++;
}

static bool bridge_serves(const struct world *w, const struct server *s)
{
	return s->allowed.serving && w->now < s->allowed.until;
}

static bool bridge_is_idle(const struct world *w, const struct server *s)
{
	const struct confluent *c = &s->confluent;

	if (c->state != FOLLOWING)
		return c->state != JOINING;
	return !c->call && c->has == s->view && c->served == (bridge_serves(w, s) ? OVERLAY : 0);
}

static void confluent_follow(struct world *w, struct server *s)
{
	struct confluent *c = &s->confluent;

	if (c->call && w->now >= c->due && !suffers(w, s, HANGS)) {
		c->has = c->call;
		c->served = c->call_serves ? MIN(c->served + 1, OVERLAY) : MAX(c->served - 1, 0);
		c->call = 0;
	}
	if (!c->call || !suffers(w, s, HANGS))
		c->silent_since = w->now;
	if (c->call || bridge_is_idle(w, s) || !bridge_runs(w, s))
		return;
	c->call = s->view;
	c->call_serves = bridge_serves(w, s);
	c->due = w->now + (suffers(w, s, SLOW) ? c->latency : between(w, 0, 100 * MS));
}

static void confluent_step(struct world *w, struct server *s)
{
	struct confluent *c = &s->confluent;

	if (s->deadline && w->now >= s->deadline && (c->served || (c->call && c->call_serves)) &&
		!broken(w, MUTATION_GUARD))
		confluent_end(w, s, "the guard ends confluent");
	if (suffers(w, s, DEAD))
		confluent_end(w, s, "confluent dies");
	if (suffers(w, s, BRIDGE_DOWN)) {
		s->view = c->call = 0;
		s->allowed = (struct permit){0};
		c->state = MIN(c->state, JOINING);
	}
	if (c->state == FOLLOWING) {
		confluent_follow(w, s);
	} else if (w->now < c->due || suffers(w, s, DEAD)) {
		return;
	} else if (c->state != JOINING) {
		c->state++;
		c->silent_since = w->now;
	} else if (s->view && bridge_runs(w, s) && agent_runs(w, s) && !suffers(w, s, NO_JOIN)) {
		*c = (struct confluent){.state = LOADING,
			.due = w->now + between(w, 0, 2 * S),
			.latency = c->latency,
			.has = s->view};
	}
}

/* ---- the agent: follow/follow.c ---- */

static void agent_restart(struct world *w, struct server *s)
{
	struct rounds_wait *wait;

	while ((wait = list_first(&s->rounds.waits, struct rounds_wait, link)))
		list_del(&wait->link);
	for (int i = 0; i < MEMBERS; i++) {
		struct question *in = &w->servers[i].questions[s - w->servers];

		list_del(&s->questions[i].wait.link);
		s->questions[i].state = CLOSED;
		if (in->state != CLOSED)
			in->state = FAILED;
	}
	rounds_done(&s->rounds);
	s->facts = (struct permit_facts){
		.started = w->now, .ttl = TTL, .consoles = true, .idle = true};
	s->heard = s->promised = s->silence = 0;
	s->shut_down = false;
}

static int64_t agent_confirmed(const struct server *s)
{
	return s->shut_down ? INT64_MAX : permit_confirmed(&s->facts);
}

static void agent_asked(struct world *w, struct server *s, int64_t revision, bool patient)
{
	if (s->shut_down)
		s->promised = MAX(s->promised, revision);
	if (revision > agent_confirmed(s))
		permit_asked(&s->facts, revision, patient || broken(w, MUTATION_PATIENT), w->now);
}

static void agent_talk_to_etcd(struct world *w, struct server *s)
{
	struct permit_facts *f = &s->facts;

	f->was_current &= w->now < f->lease_end;
	if (suffers(w, s, NO_ETCD)) {
		f->stale_since = f->stale_since ? f->stale_since : w->now;
		return;
	}
	if (!s->registered)
		s->registered = ++w->revision;
	if (w->now >= f->lease_end - TTL * 2 / 3) {
		s->expires = w->now + TTL + 2 * STEP;
		s->deadline = f->lease_end = w->now + TTL;
	}
	/* a watch that stalls is not noticed at once */
	f->stale_since = 0;
	if (suffers(w, s, NO_WATCH))
		return;
	f->cached = w->revision;
	for (int i = 0; i < MEMBERS; i++)
		s->active[i] = w->servers[i].registered;
}

static void agent_read_status(struct world *w, struct server *s)
{
	const struct confluent *c = &s->confluent;
	struct permit_facts *f = &s->facts;

	if (bridge_runs(w, s)) {
		s->silence = 0;
		s->shut_down = false;
		f->revision = s->view;
		f->applied = c->state == FOLLOWING ? c->has : c->state == JOINING ? 0 : s->view;
		f->idle = bridge_is_idle(w, s);
		f->absent = c->state == ABSENT;
		f->silent_since = c->state == FOLLOWING && w->now - c->silent_since >= S
					  ? c->silent_since
					  : 0;
		return;
	}
	s->silence += STEP;
	if (s->silence >= ORPHAN || suffers(w, s, BRIDGE_DOWN)) {
		f->revision = f->applied = f->silent_since = 0;
		f->idle = true;
	}
	if (s->silence >= ORPHAN && !s->shut_down) {
		s->shut_down = true;
		s->promised = f->awaited.last;
		f->was_current = false;
		confluent_end(w, s, "confluent is shut down without its bridge");
	}
}

static void agent_follow(struct world *w, struct server *s)
{
	struct permit_facts *f = &s->facts;
	bool caught_up = f->cached >= MAX(s->registered, s->promised) || broken(w, MUTATION_RETURN);
	struct permit permit;
	usec_t again;

	agent_read_status(w, s);
	if (bridge_runs(w, s) && !f->stale_since && f->cached) {
		s->view = MAX(s->view, f->cached);
		f->was_current |= caught_up;
	}
	f->now = w->now;
	if (broken(w, MUTATION_REST))
		f->slow = 0;
	if (permit_decide(f, &permit, &again) && bridge_runs(w, s)) {
		if (permit.serving != s->allowed.serving)
			trace(w, s, permit.serving ? "may serve" : "must not serve", s->view);
		s->allowed = permit;
		f->said = true;
		f->muted |= !permit.serving && broken(w, MUTATION_MUTED);
	}
	if (permit_must_end(f, &again) && !broken(w, MUTATION_END))
		confluent_end(w, s, "the agent ends confluent");
}

/* ---- the agent: barrier/barrier.c and apikey/apikey.c ---- */

static void question_step(
	struct world *w, struct server *from, struct server *to, struct question *q)
{
	if (suffers(w, from, NO_CHANNEL) || suffers(w, to, NO_CHANNEL))
		return;
	if (q->state == SENT && suffers(w, to, AGENT_DOWN)) {
		q->state = FAILED;
	} else if (q->state == SENT && agent_runs(w, to)) {
		q->state = TAKEN;
		q->wait = (struct rounds_wait){
			.revision = q->member->asked, .begun = w->now, .local = true};
		rounds_add(&to->rounds, &q->wait);
		agent_asked(w, to, q->wait.revision, !w->former || from != w->servers);
	} else if (q->state >= CONFIRMED) {
		rounds_answered(q->member, q->state == CONFIRMED, w->now);
		q->state = CLOSED;
	}
}

static int index_of(const struct rounds_member *m)
{
	return m->name[3] - '1';
}

static void detour_step(struct world *w, struct server *s)
{
	int64_t has;
	struct rounds_member *m;

	if (suffers(w, s, NO_ETCD) || broken(w, MUTATION_DETOUR) || w->former)
		return;
	list_foreach (m, &s->rounds.members, link) {
		const struct server *other = &w->servers[index_of(m)];

		if (m->detour > s->asks[index_of(m)]) {
			s->asks[index_of(m)] = m->detour;
			s->written = ++w->revision;
		}
		if (other->written > s->facts.cached)
			continue;
		m->confirmed = MAX(m->confirmed, other->has);
		if (other->asks[s - w->servers] > s->heard) {
			s->heard = other->asks[s - w->servers];
			agent_asked(w, s, s->heard, true);
		}
	}
	has = MIN(agent_confirmed(s), s->heard);
	if (has > s->has) {
		s->has = has;
		s->written = ++w->revision;
	}
}

static void wait_end(
	struct world *w, struct server *s, const struct rounds_action *action, bool complete)
{
	struct rounds_wait *wait = action->wait;

	if (wait->local) {
		CONTAINER_OF(wait, struct question, wait)->state = complete ? CONFIRMED : FAILED;
		return;
	}
	if (!complete && !broken(w, MUTATION_TIMEOUT) && !(w->former && s == w->servers))
		return;
	trace(w, s, "hands out a key", wait->revision);
	w->handed = MAX(w->handed, wait->revision);
	w->handed_at = w->now;
	w->tally->keys++;
}

static void barrier_step(struct world *w, struct server *s)
{
	const char *active[MEMBERS];
	struct rounds_action action;
	enum rounds_step step;
	unsigned n = 0;

	for (int i = 0; i < MEMBERS; i++) {
		question_step(w, s, &w->servers[i], &s->questions[i]);
		if (s->active[i] && s != &w->servers[i])
			active[n++] = names[i];
	}
	rounds_set_members(&s->rounds, active, n);
	detour_step(w, s);
	while ((step = rounds_next(&s->rounds, agent_confirmed(s), w->now, &action)) !=
		ROUNDS_IDLE) {
		struct question *q;

		if (step != ROUNDS_ASK && step != ROUNDS_CANCEL) {
			wait_end(w, s, &action, step == ROUNDS_COMPLETE);
			continue;
		}
		q = &s->questions[index_of(action.member)];
		list_del(&q->wait.link);
		q->member = action.member;
		q->state = step == ROUNDS_ASK ? SENT : CLOSED;
	}
}

/* An installer waits a second. The first node stands for a write of confluent, which waits as long as it takes. */
static void node_step(struct world *w, struct node *node)
{
	struct server *s;

	if (w->now < node->next)
		return;
	if (list_linked(&node->wait.link)) {
		list_del(&node->wait.link);
		w->tally->abandoned++;
		node->next = w->now + between(w, 0, 4 * S);
		return;
	}
	s = &w->servers[prng_below(&w->prng, MEMBERS)];
	node->next = w->now + (node == w->nodes && w->now < CALM ? TTL + S : S);
	if (!agent_runs(w, s) || !s->registered || suffers(w, s, NO_ETCD) ||
		suffers(w, s, NO_WATCH))
		return;
	node->wait = (struct rounds_wait){.revision = ++w->revision, .begun = w->now};
	agent_talk_to_etcd(w, s);
	rounds_add(&s->rounds, &node->wait);
	agent_asked(w, s, node->wait.revision, !w->former || s != w->servers);
}

/* ---- the world ---- */

static void fault_begin(struct world *w, enum fault below, usec_t until)
{
	struct server *s = &w->servers[prng_below(&w->prng, MEMBERS)];
	enum fault fault = (enum fault)prng_below(&w->prng, w->former ? NO_CHANNEL : below);

	trace(w, s, faults[fault], until / MS);
	s->until[fault] = until;
	if (fault == SLOW)
		s->confluent.latency =
			between(w, 500 * MS, prng_below(&w->prng, 2) ? 3 * S : 20 * S);
	if (fault == NO_JOIN)
		s->confluent.state = MIN(s->confluent.state, JOINING);
	if (fault == NO_ETCD && prng_below(&w->prng, 2))
		s->until[NO_WATCH] = usec_min(until + 2 * S, CALM);
}

static void world_step(struct world *w)
{
	if (w->now == CALM)
		fault_begin(w, NO_ETCD, USEC_NEVER);
	else if (w->now < CALM && prng_below(&w->prng, 8 * S / STEP) == 0)
		fault_begin(w, FAULTS,
			usec_min(w->now + between(w, 0, prng_below(&w->prng, 3) ? 2 * TTL : 50 * S),
				CALM));
	for (int i = 0; i < NODES; i++)
		node_step(w, &w->nodes[i]);
	for (struct server *s = w->servers; s < w->servers + MEMBERS; s++) {
		if (s->registered && w->now >= s->expires) {
			trace(w, s, "the lease ends", ++w->revision);
			s->registered = 0;
		}
		if (suffers(w, s, AGENT_DOWN))
			agent_restart(w, s);
		confluent_step(w, s);
		if (!agent_runs(w, s))
			continue;
		agent_talk_to_etcd(w, s);
		agent_follow(w, s);
		barrier_step(w, s);
	}
}

static bool world_check(const struct world *w, char violation[RUNNER_VIOLATION_MAX])
{
	for (int i = 0; i < MEMBERS; i++) {
		const struct confluent *c = &w->servers[i].confluent;

		if (!c->served || c->has >= w->handed)
			continue;
		snprintf(violation, RUNNER_VIOLATION_MAX,
			"at %" PRId64 " ms: %s serves with revision %" PRId64
			", and gives 401 for the key of %" PRId64,
			w->now / MS, names[i], c->has, w->handed);
		return false;
	}
	if (w->now < SETTLED + RECOVERY)
		return true;
	snprintf(violation, RUNNER_VIOLATION_MAX, "no key was handed out after %" PRId64 " ms",
		w->handed_at / MS);
	return false;
}

static bool run(const struct runner_world *options, char violation[RUNNER_VIOLATION_MAX], void *arg)
{
	struct world w = {.options = options,
		.tally = arg,
		.prng = {options->seed},
		.former = options->seed % 4 == 0,
		.now = S};
	bool passed = true;

	for (int i = 0; i < MEMBERS; i++) {
		rounds_init(&w.servers[i].rounds, TTL);
		agent_restart(&w, &w.servers[i]);
	}
	for (; passed && w.handed_at < SETTLED; w.now += STEP) {
		world_step(&w);
		passed = world_check(&w, violation);
	}
	for (int i = 0; i < MEMBERS; i++)
		rounds_done(&w.servers[i].rounds);
	return passed;
}

static void print_totals(uint64_t worlds, const void *arg)
{
	const struct tally *tally = arg;

	printf("%" PRIu64 " worlds, %" PRIu64 " keys handed out, %" PRIu64
	       " attempts abandoned, %" PRIu64 " confluents ended\n",
		worlds, tally->keys, tally->abandoned, tally->ended);
}

int main(int argc, char **argv)
{
	struct tally tally = {0};
	const struct runner runner = {
		.name = "sim_keys",
		.mode_count = 1,
		.seeds = 400,
		.mutations = mutations,
		.mutation_count = MUTATION_COUNT,
		.mutation_seeds = 400,
		.run = run,
		.report = print_totals,
		.arg = &tally,
	};

	return runner_main(&runner, argc, argv);
}
