/*
 * sim_keys: nodes get their API keys, and consoles are logged, while confluents, bridges and agents are slow, hang, restart or are cut off (runner.h).
 *
 * The decisions are those of the product: barrier/rounds.c, follow/permit.c and bridge/allow.c. Around them are models of
 * etcd, the channel, the bridge, the guard and confluent, which advance in steps of STEP. A key is the revision at which its hash was stored.
 *
 * Safety: a confluent that serves nodes has every key that was handed out. That includes one that hangs, because it answers
 * the requests that have waited when it goes on. Liveness: after CALM only one fault remains, for good; keys are handed out
 * in spite of it.
 *
 * Consoles: they are closed when the grace has passed in which others could take the nodes, and not before. A confluent is killed
 * only if it or its bridge has a fault; in every fourth world no node is armed, and that fault has to last for PERMIT_HANG.
 *
 * In another fourth mgt1 waits as release 0.3.0 does, which hands a key out when its time is up. Only confluents fail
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
#define SILENCE	 (3 * S) /* until the bridge counts as unreachable */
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
	MUTATION_LINGER,
	MUTATION_RELIEF,
	MUTATION_NO_HOLD,
	MUTATION_HOLD,
	MUTATION_COUNT
};

static const char *const mutations[MUTATION_COUNT] = {
	[MUTATION_TIMEOUT] = "a key is handed out when the barrier's time is up",
	[MUTATION_RETURN] = "a member that returns serves as soon as its cache seems current",
	[MUTATION_MUTED] = "an order not to serve is taken for carried out",
	[MUTATION_PATIENT] = "a member of release 0.3.0 is expected to wait",
	[MUTATION_GUARD] = "the guard ignores its deadline",
	[MUTATION_REST] = "a slow confluent never rests",
	[MUTATION_END] = "a late confluent is never ended",
	[MUTATION_DETOUR] = "nobody is asked through etcd",
	[MUTATION_REOPEN] = "a question counts for a node that it did not name",
	[MUTATION_LINGER] = "keys are handed out as soon as a member has dropped out",
	[MUTATION_RELIEF] = "the bridge leaves the guard's deadline to the agent",
	[MUTATION_NO_HOLD] = "the grace runs out although nobody has quorum",
	[MUTATION_HOLD] = "the grace does not run out although others have quorum",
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
	bool call_serves, call_consoles, consoles;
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
	struct permit permit;
	usec_t valid_until, told; /* the lease; the deadline that the guard was given */
	struct question questions[MEMBERS];
	bool active[MEMBERS];
	usec_t active_at[MEMBERS]; /* when each one last had to be taken for active */
	int64_t heard, satisfied;
	struct {
		int64_t low, high;
	} demands[NODES];
	/* the bridge and the guard */
	int64_t view;
	struct allow allowed;
	struct compliance compliance;
	usec_t deadline;
	struct confluent confluent;
	/* for the checks */
	usec_t sound_at, faulty_at; /* when confluent and bridge last had no fault, and had one */
	usec_t may_keep, must_keep; /* the grace begins at the latest, and at the earliest */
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
	bool former, armed;
	const char *violation;
	usec_t grace;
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

static void confluent_kill(struct world *w, struct server *s, const char *why)
{
	bool faulty = w->now < s->faulty_at + (w->former ? TTL : 3 * S);

	if (s->confluent.state != ABSENT &&
		(!faulty || (!w->armed && w->now < s->sound_at + PERMIT_HANG - 3 * S)))
		w->violation = "a healthy confluent is killed";
	s->deadline = 0;
	confluent_end(w, s, why);
}

static bool bridge_serves(const struct world *w, const struct server *s)
{
	return allow_serving(&s->allowed, w->now);
}

static enum bridge_state bridge_state(const struct server *s)
{
	static const enum bridge_state states[] = {
		BRIDGE_ABSENT, BRIDGE_WAITING, BRIDGE_LOADING, BRIDGE_FOLLOWING};

	return states[s->confluent.state];
}

static bool bridge_has_switched(const struct world *w, const struct server *s)
{
	const struct confluent *c = &s->confluent;
	const bool serves = bridge_serves(w, s), consoles = allow_consoles(&s->allowed, w->now);

	if (c->call && (c->call_serves != serves || c->call_consoles != consoles))
		return false;
	return c->served == (serves ? OVERLAY : 0) && c->consoles == consoles;
}

static void bridge_step(struct world *w, struct server *s)
{
	const struct compliance_facts facts = {
		.now = w->now,
		.state = bridge_state(s),
		.switched = bridge_has_switched(w, s),
		.armed_switched = bridge_has_switched(w, s),
	};

	if (!compliance_update(&s->compliance, &s->allowed, &facts) || broken(w, MUTATION_RELIEF))
		return;
	trace(w, s, "the bridge sets the deadline", s->compliance.deadline / MS);
	s->deadline = s->compliance.deadline;
}

static bool bridge_is_idle(const struct world *w, const struct server *s)
{
	const struct confluent *c = &s->confluent;

	if (c->state != FOLLOWING)
		return c->state != JOINING;
	return !c->call && c->has == s->view && bridge_has_switched(w, s);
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
		if (!c->call_nodes)
			c->consoles = c->call_consoles;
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
	c->call_consoles = allow_consoles(&s->allowed, w->now);
	if (c->consoles && !c->call_consoles && w->now < s->must_keep + w->grace)
		w->violation = "consoles are closed before the grace has passed";
	c->due = w->now + (suffers(w, s, SLOW) ? c->latency : between(w, 0, 100 * MS));
}

static void confluent_step(struct world *w, struct server *s)
{
	struct confluent *c = &s->confluent;

	if (s->deadline && w->now >= s->deadline && !broken(w, MUTATION_GUARD))
		confluent_kill(w, s, "the guard kills confluent");
	if (suffers(w, s, DEAD))
		confluent_end(w, s, "confluent dies");
	if (suffers(w, s, BRIDGE_DOWN)) {
		s->view = c->call = 0;
		s->allowed = (struct allow){0};
		s->compliance = (struct compliance){0};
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
			.consoles = c->consoles,
			.has = s->view};
	}
}

/* ---- the agent: follow/follow.c ---- */

static void agent_on_moved(void *arg, const struct sm *sm, int from UNUSED)
{
	const struct world *w = arg;

	for (const struct server *s = w->servers; s < w->servers + MEMBERS; s++) {
		if (sm == &s->permit.sm)
			trace(w, s, sm_name(sm), s->view);
	}
}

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
	s->facts = (struct permit_facts){.ttl = TTL, .grace = w->grace, .nodes = NODES};
	permit_init(&s->permit, w->now, agent_on_moved, w);
	s->heard = s->satisfied = s->valid_until = s->told = s->allowed.serial = 0;
	memset(s->demands, 0, sizeof(s->demands));
	for (int i = 0; i < NODES; i++) {
		if (w->nodes[i].storing == s)
			w->nodes[i].storing = NULL;
	}
}

static int64_t agent_confirmed(const struct server *s)
{
	return s->permit.sm.state == PERMIT_ORPHANED ? INT64_MAX : s->permit.confirmed;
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
	if (revision <= agent_confirmed(s) && patient && s->permit.sm.state != PERMIT_ORPHANED)
		return;
	for (int i = 0; i < NODES; i++) {
		if (!(nodes & 1U << i))
			continue;
		s->demands[i].low =
			s->demands[i].high ? MIN(s->demands[i].low, revision) : revision;
		s->demands[i].high = MAX(s->demands[i].high, revision);
	}
	permit_asked(&s->permit, revision, patient || broken(w, MUTATION_PATIENT), w->now);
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

	for (int i = 0; i < MEMBERS; i++) {
		if (s->active[i] || w->now >= s->valid_until)
			s->active_at[i] = w->now;
	}
	if (suffers(w, s, NO_ETCD)) {
		f->stale_since = f->stale_since ? f->stale_since : w->now;
		return;
	}
	if (!s->registered)
		s->registered = ++w->revision;
	if (w->now >= s->valid_until - TTL * 2 / 3) {
		s->expires = w->now + TTL + 2 * STEP;
		s->may_keep = s->valid_until = w->now + TTL;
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

	if (!bridge_runs(w, s)) {
		f->bridge_silence += STEP;
		if (f->bridge_silence >= SILENCE || suffers(w, s, BRIDGE_DOWN)) {
			f->bridge = (struct bridge_status){.state = BRIDGE_UNREACHABLE};
			s->allowed.serial = 0;
		}
		return;
	}
	if (c->state == LOADING && f->bridge.state != BRIDGE_LOADING && s->told > w->now)
		s->deadline = s->told;
	f->bridge_silence = 0;
	f->bridge.state = bridge_state(s);
	f->bridge.revision = s->view;
	f->bridge.applied = c->state == FOLLOWING ? c->has : c->state == JOINING ? 0 : s->view;
	f->bridge.busy = !bridge_is_idle(w, s);
	f->bridge.switched = bridge_has_switched(w, s);
	f->bridge.deploying = w->armed;
	f->bridge.silent =
		c->state == FOLLOWING && w->now - c->silent_since >= S ? c->silent_since : 0;
	compliance_report(&s->compliance, &s->allowed, &f->bridge);
}

/* follow/failsafe.c */
static void agent_poll_others(struct world *w, struct server *s)
{
	bool shared = true;

	for (const struct server *other = w->servers; other < w->servers + MEMBERS; other++) {
		if (!agent_runs(w, other) || suffers(w, other, NO_CHANNEL) ||
			w->now < other->valid_until)
			shared = false;
	}
	if (shared)
		s->may_keep = usec_max(s->may_keep, w->now);
	if (shared && w->now < s->must_keep + w->grace)
		s->must_keep = usec_max(s->must_keep, w->now);
	if ((shared && !broken(w, MUTATION_NO_HOLD)) || broken(w, MUTATION_HOLD))
		s->facts.safe_at = w->now;
	if (shared)
		s->facts.shared_at = w->now;
}

static void agent_instruct(struct world *w, struct server *s)
{
	const struct permit *p = &s->permit;
	const usec_t deadline = allow_deadline(&p->allow);

	if (deadline != s->told && (!deadline || deadline > w->now))
		s->deadline = deadline;
	else if (!deadline && s->facts.bridge.closed == p->allow.serial)
		s->deadline = 0;
	s->told = deadline;
	if (p->kill && !broken(w, MUTATION_END))
		confluent_kill(w, s, p->kill);
	if (p->sm.state == PERMIT_STARTING || !bridge_runs(w, s))
		return;
	s->allowed = p->allow;
	if (permit_is_leased(p, w->now) && p->allow.consoles)
		s->must_keep = s->valid_until;
	bridge_step(w, s);
}

static void agent_follow(struct world *w, struct server *s)
{
	struct permit_facts *f = &s->facts;

	agent_read_status(w, s);
	agent_check_demands(w, s);
	if (bridge_runs(w, s))
		s->view = MAX(s->view, f->cached);
	if (s->permit.sm.state == PERMIT_GRACE || s->permit.sm.state == PERMIT_HOLDING)
		agent_poll_others(w, s);
	f->now = w->now;
	f->lease_end = w->now < s->valid_until ? s->valid_until : 0;
	f->sent = bridge_runs(w, s) ? f->cached : 0;
	f->registered = broken(w, MUTATION_RETURN) ? 1 : s->registered;
	f->guard = s->told > w->now ? PERMIT_GUARD_ARMED : PERMIT_GUARD_UNARMED;
	if (broken(w, MUTATION_REST))
		s->permit.slow = 0;
	if (broken(w, MUTATION_MUTED) && s->permit.refused)
		s->permit.muted = true;
	permit_decide(&s->permit, f);
	agent_instruct(w, s);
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
	const usec_t linger = broken(w, MUTATION_LINGER) ? 0 : permit_mute_time(NODES) + STEP;
	unsigned n = 0;

	for (int i = 0; i < MEMBERS; i++) {
		question_step(w, s, &w->servers[i], &s->questions[i]);
		if ((s->active[i] || w->now < s->active_at[i] + linger) && s != &w->servers[i])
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
		s->until[NO_WATCH] = s->until[NO_CHANNEL] = usec_min(until + 2 * S, CALM);
	if (fault != NO_ETCD || prng_below(&w->prng, 2))
		return;
	for (s = w->servers; s < w->servers + MEMBERS; s++) {
		trace(w, s, "shares the outage", until / MS);
		s->until[NO_ETCD] = until;
	}
}

/* A fault lasts until confluent follows again, and has finished a slow call. */
static void server_note_health(const struct world *w, struct server *s)
{
	const struct confluent *c = &s->confluent;

	if (!bridge_runs(w, s) || c->state != FOLLOWING || suffers(w, s, HANGS) ||
		suffers(w, s, SLOW) || c->due > w->now + 100 * MS)
		s->faulty_at = w->now;
	else if (w->now >= s->faulty_at + 3 * S)
		s->sound_at = w->now;
	/* A bridge that is away misses what the agent allows. */
	if (!bridge_runs(w, s))
		s->must_keep = -w->grace;
}

static void world_step(struct world *w)
{
	if (w->now == CALM)
		fault_begin(w, NO_ETCD, USEC_NEVER);
	else if (w->now < CALM && prng_below(&w->prng, 8 * S / STEP) == 0)
		fault_begin(w, FAULTS,
			usec_min(w->now + between(w, 0, prng_below(&w->prng, 3) ? 2 * TTL : 80 * S),
				CALM));
	for (int i = 0; i < NODES && w->armed; i++)
		node_step(w, &w->nodes[i]);
	for (struct server *s = w->servers; s < w->servers + MEMBERS; s++) {
		if (s->registered && w->now >= s->expires) {
			trace(w, s, "the lease ends", ++w->revision);
			s->registered = 0;
		}
		if (suffers(w, s, AGENT_DOWN))
			agent_restart(w, s);
		server_note_health(w, s);
		confluent_step(w, s);
		if (bridge_runs(w, s))
			bridge_step(w, s);
		if (s->confluent.consoles &&
			w->now > s->may_keep + w->grace + permit_close_time(NODES) + 5 * S)
			w->violation = "consoles are open long after the grace";
		if (!agent_runs(w, s))
			continue;
		agent_talk_to_etcd(w, s);
		agent_follow(w, s);
		barrier_step(w, s);
	}
}

static bool world_check(const struct world *w, char violation[RUNNER_VIOLATION_MAX])
{
	if (w->violation) {
		snprintf(violation, RUNNER_VIOLATION_MAX, "at %" PRId64 " ms: %s", w->now / MS,
			w->violation);
		return false;
	}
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
		.armed = options->seed % 4 != 1,
		.grace = (usec_t)(options->seed % 3) * 10 * S,
		.now = S};
	bool passed = true;

	for (int i = 0; i < MEMBERS; i++) {
		rounds_init(&w.servers[i].rounds, TTL);
		agent_restart(&w, &w.servers[i]);
	}
	for (; passed && (w.armed ? w.handed_at : w.now) < SETTLED; w.now += STEP) {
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
