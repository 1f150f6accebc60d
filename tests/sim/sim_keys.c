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
#include <string.h>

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
	MUTATION_REOPEN,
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
	[MUTATION_REOPEN] = "a question counts for a node that it did not name",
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
	usec_t due, silent_since;	/* the state or the call ends */
	usec_t latency;			/* while it is slow */
	int64_t has, call, keys[NODES]; /* revisions: of everything, and of single nodes */
	unsigned call_nodes, calls;	/* a mask; 0: the call has everything */
	bool call_serves;
	int served; /* of OVERLAY parts of the nodes */
};

/* A question of one member to another; the wait is in the rounds of the latter. */
struct question {
	struct rounds_member *member;
	struct rounds_wait wait;
	unsigned nodes; /* that it names */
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
	int64_t heard, promised, satisfied;
	struct {
		int64_t low, high;
	} demands[NODES];
	usec_t silence;
	/* the bridge and the guard */
	int64_t view;
	struct permit allowed;
	usec_t deadline;
	struct confluent confluent;
};

struct node {
	struct rounds_wait wait;
	usec_t next;		/* it gives up, or asks again */
	struct server *storing; /* has yet to learn that etcd has the key */
	int64_t key;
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
	int64_t revision;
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
		for (int i = 0; i < NODES; i++) {
			if (c->call_nodes & 1U << i)
				c->keys[i] = c->call;
		}
		if (!c->call_nodes)
			c->has = c->call;
		if (!c->call_nodes)
			c->served = c->call_serves ? MIN(c->served + 1, OVERLAY)
						   : MAX(c->served - 1, 0);
		c->call = 0;
	}
	if (!c->call || !suffers(w, s, HANGS))
		c->silent_since = w->now;
	if (c->call || bridge_is_idle(w, s) || !bridge_runs(w, s))
		return;
	c->call = s->view;
	c->call_nodes = 0;
	/* what somebody waits for goes first, but the rest gets every fourth call */
	for (int i = 0; i < NODES && c->calls % 4; i++) {
		if (s->demands[i].high > c->keys[i] && s->demands[i].low <= s->view)
			c->call_nodes |= 1U << i;
	}
	c->calls++;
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
	s->heard = s->promised = s->satisfied = s->silence = 0;
	memset(s->demands, 0, sizeof(s->demands));
	for (int i = 0; i < NODES; i++) {
		if (w->nodes[i].storing == s)
			w->nodes[i].storing = NULL;
	}
	s->shut_down = false;
}

static int64_t agent_confirmed(const struct server *s)
{
	return s->shut_down ? INT64_MAX : permit_confirmed(&s->facts);
}

static int64_t agent_needed(const struct server *s)
{
	int64_t revision = s->satisfied;

	for (int i = 0; i < NODES; i++) {
		if (s->demands[i].high)
			revision = MIN(revision, s->demands[i].low - 1);
	}
	return revision;
}

static void agent_asked(
	struct world *w, struct server *s, int64_t revision, unsigned nodes, bool patient)
{
	if (s->shut_down)
		s->promised = MAX(s->promised, revision);
	if (revision <= agent_confirmed(s) && (patient || s->shut_down))
		return;
	for (int i = 0; i < NODES; i++) {
		if (!(nodes & 1U << i))
			continue;
		s->demands[i].low =
			s->demands[i].high ? MIN(s->demands[i].low, revision) : revision;
		s->demands[i].high = MAX(s->demands[i].high, revision);
	}
	permit_asked(&s->facts, revision, patient || broken(w, MUTATION_PATIENT), w->now);
}

static void agent_check_demands(struct world *w, struct server *s)
{
	for (int i = 0; i < NODES; i++) {
		bool reported = bridge_runs(w, s) && s->confluent.state == FOLLOWING;
		int64_t has = MAX(agent_confirmed(s), reported ? s->confluent.keys[i] : 0);

		if (!s->demands[i].high || has < s->demands[i].low)
			continue;
		s->satisfied = MAX(s->satisfied, MIN(has, s->demands[i].high));
		if (has >= s->demands[i].high)
			s->demands[i].high = 0;
		else
			s->demands[i].low = has + 1;
	}
	s->facts.needed = agent_needed(s);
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
	agent_check_demands(w, s);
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
		q->wait.narrow = q->nodes;
		rounds_add(&to->rounds, &q->wait);
		agent_asked(w, to, q->wait.revision, q->nodes, !w->former || from != w->servers);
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
		m->whole = other->has;
		m->confirmed = MAX(m->confirmed, other->has);
		if (other->asks[s - w->servers] > s->heard) {
			s->heard = other->asks[s - w->servers];
			agent_asked(w, s, s->heard, 0, true);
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
	CONTAINER_OF(wait, struct node, wait)->key = wait->revision;
	w->handed_at = w->now;
	w->tally->keys++;
}

/* The nodes that a question names; 0: it asks for everything. */
static unsigned question_nodes(struct world *w, struct server *s, const struct rounds_member *m)
{
	struct rounds_wait *wait;
	unsigned nodes = 0;

	list_foreach (wait, &s->rounds.waits, link) {
		if (wait->local || wait->revision <= m->confirmed || wait->revision > m->asked)
			continue;
		if (!wait->narrow)
			return 0;
		nodes |= 1U << (CONTAINER_OF(wait, struct node, wait) - w->nodes);
	}
	return nodes;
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
	s->rounds.narrow = agent_needed(s);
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
		q->nodes = question_nodes(w, s, q->member);
		q->state = step == ROUNDS_ASK ? SENT : CLOSED;
	}
}

/* The results of transactions arrive in any order. */
static void node_begin_wait(struct world *w, struct node *node)
{
	struct server *s = TAKE(node->storing);
	bool former = w->former && s == w->servers;

	node->wait.begun = w->now;
	node->wait.narrow = !former;
	if (!broken(w, MUTATION_REOPEN))
		rounds_reopen(&s->rounds, node->wait.revision);
	rounds_add(&s->rounds, &node->wait);
	agent_asked(w, s, node->wait.revision, former ? 0 : 1U << (node - w->nodes), !former);
}

/* An installer waits a second. The first node stands for a write of confluent, which waits as long as it takes. */
static void node_step(struct world *w, struct node *node)
{
	struct server *s;

	if (node->storing && agent_runs(w, node->storing) && prng_below(&w->prng, 2))
		node_begin_wait(w, node);
	if (w->now < node->next)
		return;
	node->storing = NULL;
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
	node->wait = (struct rounds_wait){.revision = ++w->revision};
	node->storing = s;
	agent_talk_to_etcd(w, s);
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
	for (int i = 0; i < MEMBERS * NODES; i++) {
		const struct confluent *c = &w->servers[i / NODES].confluent;
		int64_t has = MAX(c->has, c->keys[i % NODES]), key = w->nodes[i % NODES].key;

		if (!c->served || has >= key)
			continue;
		snprintf(violation, RUNNER_VIOLATION_MAX,
			"at %" PRId64 " ms: %s serves with revision %" PRId64
			", and gives 401 for the key of %" PRId64,
			w->now / MS, names[i / NODES], has, key);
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
		.seeds = 320,
		.mutations = mutations,
		.mutation_count = MUTATION_COUNT,
		.mutation_seeds = 400,
		.run = run,
		.report = print_totals,
		.arg = &tally,
	};

	return runner_main(&runner, argc, argv);
}
