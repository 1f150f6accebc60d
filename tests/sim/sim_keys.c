/*
 * sim_keys: nodes get their API keys, and consoles are logged, while confluents, bridges and agents are slow, hang, restart or are cut off (runner.h).
 *
 * The decisions are those of the product: apikey/grant.c, barrier/rounds.c, barrier/servers.c, follow/permit.c, bridge/allow.c and
 * model/deployment.c. Around them are models of
 * etcd, the channel, the bridge, the guard and confluent, which advance in steps of STEP. A key is the revision at which its hash was stored.
 *
 * Safety: a confluent that serves a node has the key that it was given. That includes one that hangs, because it answers
 * the requests that have waited when it goes on. Liveness: after CALM only one fault remains, for good; keys are handed out
 * in spite of it.
 *
 * Installers: the last two nodes are deployed again and again. Each deployment has one key. A report is answered only when it is
 * stored, never ends a later deployment, and is followed by no boot offer. Reads and reports outlast the lease by the grace.
 *
 * The last node asks like clortho: its request waits for the grace, while a rival asks elsewhere, and it may leave without a
 * word. It never replaces a key that was handed out meanwhile, is not refused while it can be granted, and disarms no node
 * that has left.
 *
 * Racks: in a fourth of the worlds nodes have two candidates, which change. In the worlds of --large one rack deploys among 100
 * members, and only the others fail. No key may be late there, or take more questions than with two members.
 *
 * Consoles: they are closed when the grace has passed in which others could take the nodes, and not before. A confluent is killed
 * only if it or its bridge has a fault; in every fourth world no node is armed, and that fault has to last for PERMIT_HANG.
 * Leaving out any one reason to kill breaks one of these checks.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apikey/grant.h"
#include "barrier/rounds.h"
#include "barrier/servers.h"
#include "base/macros.h"
#include "base/mem.h"
#include "core/prng.h"
#include "follow/permit.h"
#include "model/db.h"
#include "model/deployment.h"
#include "tests/sim/keys_etcd.h"
#include "tests/sim/runner.h"

#define MS	  USEC_PER_MSEC
#define S	  USEC_PER_SEC
#define STEP	  (50 * MS)
#define TTL	  (6 * S)
#define SILENCE	  (3 * S) /* until the bridge counts as unreachable */
#define CALM	  (100 * S)
#define SETTLED	  (CALM + 15 * S)
#define RECOVERY  (2 * PERMIT_SLOW + 30 * S)
#define REBOOT	  (10 * S)
#define MEMBERS	  100	      /* at most */
#define INSTALLER (NODES - 2) /* the first */
/* In a large world: when all members have started, and its end. */
#define STARTED	  (8 * S)
#define LARGE_END (30 * S)
#define OVERLAY	  4 /* calls until confluent has been told of all nodes whether it serves them */

enum mutation {
	MUTATION_NONE,
	MUTATION_TIMEOUT,
	MUTATION_RETURN,
	MUTATION_MUTED,
	MUTATION_GUARD,
	MUTATION_REST,
	MUTATION_DETOUR,
	MUTATION_REOPEN,
	MUTATION_LINGER,
	MUTATION_RELIEF,
	MUTATION_NO_HOLD,
	MUTATION_HOLD,
	MUTATION_EVERYBODY,
	MUTATION_FORMER,
	MUTATION_ARMED,
	MUTATION_READS,
	MUTATION_GIVE_UP,
	MUTATION_EARLY,
	MUTATION_FENCE,
	MUTATION_RIVAL,
	MUTATION_LOSER,
	MUTATION_LEFT,
	MUTATION_NO_WAIT,
	MUTATION_DOUBT,
	MUTATION_PENDING,
	MUTATION_REPORT,
	/* Each reason of enum permit_kill has one more, in which that kill is left out. */
	MUTATION_COUNT = MUTATION_REPORT + PERMIT_KILLS
};
#define MUTATION_SPARE(kill) (MUTATION_REPORT + (kill))

static const char *const mutations[MUTATION_COUNT] = {
	[MUTATION_TIMEOUT] = "a key is handed out when the barrier's time is up",
	[MUTATION_RETURN] = "a member that returns serves as soon as its cache seems current",
	[MUTATION_MUTED] = "an order not to serve is taken for carried out",
	[MUTATION_GUARD] = "the guard ignores its deadline",
	[MUTATION_REST] = "a slow confluent never rests",
	[MUTATION_DETOUR] = "nobody is asked through etcd",
	[MUTATION_REOPEN] = "a question counts for a node that it did not name",
	[MUTATION_LINGER] = "keys are handed out as soon as a member has dropped out",
	[MUTATION_RELIEF] = "the bridge leaves the guard's deadline to the agent",
	[MUTATION_NO_HOLD] = "the grace runs out although nobody has quorum",
	[MUTATION_HOLD] = "the grace does not run out although others have quorum",
	[MUTATION_EVERYBODY] = "a node waits for all members",
	[MUTATION_FORMER] = "a former candidate is not waited for",
	[MUTATION_ARMED] = "an armed node is answered without a lease",
	[MUTATION_READS] = "reads end with the lease",
	[MUTATION_GIVE_UP] = "a report is given up with the lease",
	[MUTATION_EARLY] = "a held report is answered when its time is up",
	[MUTATION_FENCE] = "a held report is stored whatever has changed",
	[MUTATION_RIVAL] = "a key is handed out although a later one has replaced it",
	[MUTATION_LOSER] = "a waiting request overlooks that another one has stored its key",
	[MUTATION_LEFT] = "a waiting request overlooks that its node has left",
	[MUTATION_NO_WAIT] = "a request is refused while its member cannot write",
	[MUTATION_DOUBT] = "a request does not recognize its own disarming",
	[MUTATION_PENDING] = "only armed nodes give the guard its short deadline",
	[MUTATION_REPORT] = "a confluent without a leader outlives the answer to a report",
	[MUTATION_SPARE(PERMIT_KILL_ORPHAN)] = "a confluent without a bridge is not killed",
	[MUTATION_SPARE(PERMIT_KILL_UNJOINED)] = "a confluent that does not join is not killed",
	[MUTATION_SPARE(PERMIT_KILL_AWAITED)] =
		"a confluent that hangs while members wait is not killed",
	[MUTATION_SPARE(PERMIT_KILL_WATCHDOG)] = "a confluent 4 that hangs is not killed",
	[MUTATION_SPARE(PERMIT_KILL_UNMUTED)] =
		"a confluent that does not go to rest is not killed",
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
static char names[MEMBERS][16];

struct confluent {
	enum { ABSENT, JOINING, LOADING, FOLLOWING } state;
	usec_t due, silent_since;	/* the state or the call ends */
	usec_t latency;			/* while it is slow */
	int64_t has, call, keys[NODES]; /* revisions: of everything, and of single nodes */
	unsigned call_nodes, calls;	/* a mask; 0: the call has everything */
	bool call_serves, call_consoles, consoles, call_answers, answers;
	int served; /* of OVERLAY parts of the nodes */
};

/* A question of one member to another; the wait is in the rounds of the latter. */
struct question {
	struct rounds_member *member;
	struct rounds_wait wait;
	unsigned nodes; /* that it names */
	bool report;
	enum { CLOSED, SENT, TAKEN, CONFIRMED, FAILED } state;
};

struct server {
	usec_t until[FAULTS];
	/* etcd */
	usec_t expires;
	int64_t registered;				       /* 0: it is not active */
	int64_t asks[MEMBERS], reports[MEMBERS], has, written; /* barrier/NAME */
	/* the agent */
	struct rounds rounds;
	struct cache cache;
	struct servers *servers;
	struct permit_facts facts;
	struct permit permit;
	usec_t valid_until, told; /* the lease; the deadline that the guard was given */
	struct question questions[MEMBERS];
	bool active[MEMBERS];
	usec_t active_at[MEMBERS]; /* when each one last had to be taken for active */
	int64_t heard, heard_report, satisfied;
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
	usec_t slow_at;		    /* when confluent last hung or was slow */
	usec_t killed_at;	    /* by an order of the agent */
	usec_t unwatched_at;	    /* when the agent last lacked its lease or its bridge */
	usec_t may_keep, must_keep; /* the grace begins at the latest, and at the earliest */
};

/* A request for a key, or a report. */
struct request {
	struct rounds_wait wait;
	const char *servers[MEMBERS + 1];
	int node;
	usec_t next;		/* it gives up, or asks again */
	struct server *storing; /* has yet to learn that etcd has it */
	bool report;
};

/* What a request has beside that if it waits. */
struct waiting {
	struct server *server; /* NULL: there is no request */
	int64_t former;	       /* the node's key when it arrived */
	bool confirmed, disarmed, left;
};

struct node {
	struct waiting waiting;			   /* of key_request */
	struct request key_request, rival, report; /* the rival asks for the same node's key */
	int64_t key;
	/* installers */
	enum { IDLE, BOOTING, ASKING, RUNNING, HELD, STORED } stage;
	usec_t due;
	int64_t order,
		keyed; /* the deployment that it carries out, and the last that has got a key */
	bool found[MEMBERS]; /* by its search */
	struct server *reported_at;
	struct deployment deployment; /* of its report */
	int64_t staged; /* the last deployment whose report was answered, and whose servers were asked */
	usec_t rebooted_at;
	bool unheard; /* a fault has kept the report's questions from the other servers */
};

struct tally {
	uint64_t keys, abandoned, ended, reports, dropped;
	uint64_t kills[PERMIT_KILLS];
	uint64_t large_waits, large_questions;
};

struct world {
	const struct runner_world *options;
	struct tally *tally;
	struct prng prng;
	bool armed, racks, large;
	bool watchdog; /* the confluents are of version 4 */
	bool crowd;    /* the nodes before INSTALLER ask for keys all the time */
	int n;	       /* members */
	uint64_t waits, questions;
	struct node_log log;
	const char *violation;
	usec_t grace;
	usec_t now, handed_at;
	int64_t revision, moved; /* the last one, and the last that has changed candidates */
	struct server *servers;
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

static struct version etcd_read(const struct world *w, int node)
{
	return node_log_at(&w->log, node, w->revision);
}

static int64_t etcd_write(struct world *w, struct version version)
{
	version.revision = ++w->revision;
	node_log_add(&w->log, version);
	return w->revision;
}

static bool is_candidate(const struct version *version, int member)
{
	return version->rack == NO_RACK || member == 0 || member == version->rack;
}

/* Ends the node's waiting request without an answer. The rollback stands for an administrator, too, if the agent has died. */
static void waiting_end(struct world *w, struct node *node)
{
	struct version version = etcd_read(w, node->key_request.node);

	if (node->waiting.disarmed && version.key == node->key_request.wait.revision) {
		version.armed = true;
		etcd_write(w, version);
	}
	list_del(&node->key_request.wait.link);
	node->waiting = (struct waiting){0};
}

/* ---- confluent, the bridge and the guard ---- */

static struct version confluent_read(const struct world *w, const struct server *s, int node)
{
	return node_log_at(&w->log, node, MAX(s->confluent.has, s->confluent.keys[node]));
}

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
	bool faulty = w->now < s->faulty_at + 3 * S;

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

static bool bridge_answers(const struct world *w, const struct server *s)
{
	return bridge_serves(w, s) ||
	       (allow_answering(&s->allowed, w->now) && !broken(w, MUTATION_READS));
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
	if (c->answers != bridge_answers(w, s) || (c->call && c->call_answers != c->answers))
		return false;
	return c->served == (serves ? OVERLAY : 0) && c->consoles == consoles;
}

static void bridge_step(struct world *w, struct server *s)
{
	const struct compliance_facts facts = {
		.now = w->now,
		.state = bridge_state(s),
		.switched = bridge_has_switched(w, s),
		.deploying_switched = bridge_has_switched(w, s),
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
		if (!c->call_nodes) {
			c->has = c->call;
			c->served = c->call_serves ? MIN(c->served + 1, OVERLAY)
						   : MAX(c->served - 1, 0);
			c->consoles = c->call_consoles;
			c->answers = c->call_answers;
		}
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
	c->call_answers = bridge_answers(w, s);
	if (c->answers && !c->call_answers && w->now < s->must_keep + w->grace)
		w->violation = "running installers get errors before the grace has passed";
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

	for (const struct server *s = w->servers; s < w->servers + w->n; s++) {
		if (sm == &s->permit.sm)
			trace(w, s, sm_name(sm), s->view);
	}
}

static void agent_restart(struct world *w, struct server *s)
{
	struct rounds_wait *wait;

	while ((wait = list_first(&s->rounds.waits, struct rounds_wait, link)))
		list_del(&wait->link);
	for (int i = 0; i < w->n; i++) {
		struct question *in = &w->servers[i].questions[s - w->servers];

		list_del(&s->questions[i].wait.link);
		s->questions[i].state = CLOSED;
		if (in->state != CLOSED)
			in->state = FAILED;
	}
	rounds_done(&s->rounds);
	s->facts = (struct permit_facts){.ttl = TTL, .grace = w->grace, .nodes = NODES};
	permit_init(&s->permit, w->now, agent_on_moved, w);
	s->heard = s->heard_report = s->satisfied = s->valid_until = s->told = s->allowed.serial =
		0;
	memset(s->demands, 0, sizeof(s->demands));
	for (int i = 0; i < NODES; i++) {
		if (w->nodes[i].key_request.storing == s)
			w->nodes[i].key_request.storing = NULL;
		if (w->nodes[i].waiting.server == s)
			waiting_end(w, &w->nodes[i]);
		if (w->nodes[i].rival.storing == s)
			w->nodes[i].rival.storing = NULL;
	}
	servers_free(s->servers);
	s->servers = servers_new(&(struct hash_key){1, 2});
	for (int i = 0; i < w->n; i++)
		servers_member(s->servers, names[i]);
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
	struct world *w, struct server *s, int64_t revision, unsigned nodes, enum asker asker)
{
	if (revision <= agent_confirmed(s) && s->permit.sm.state != PERMIT_ORPHANED)
		return;
	for (int i = 0; i < NODES; i++) {
		if (!(nodes & 1U << i))
			continue;
		s->demands[i].low =
			s->demands[i].high ? MIN(s->demands[i].low, revision) : revision;
		s->demands[i].high = MAX(s->demands[i].high, revision);
	}
	if (asker == ASKER_REPORT && broken(w, MUTATION_REPORT))
		asker = ASKER_PATIENT;
	permit_asked(&s->permit, revision, asker, w->now);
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

	for (int i = 0; i < w->n; i++) {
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
	cache_feed(&s->cache, &w->log, f->cached);
	servers_update(s->servers, s->cache.db, SIZE_MAX);
	for (int i = 0; i < w->n; i++)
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
	f->bridge.needs_watchdog = w->watchdog;
	f->watchdog = PERMIT_HANG;
	f->bridge.busy = !bridge_is_idle(w, s);
	f->bridge.switched = bridge_has_switched(w, s);
	f->bridge.silent =
		c->state == FOLLOWING && w->now - c->silent_since >= S ? c->silent_since : 0;
	compliance_report(&s->compliance, &s->allowed, &f->bridge);
}

/* follow/failsafe.c */
static void agent_poll_others(struct world *w, struct server *s)
{
	bool shared = true;

	for (const struct server *other = w->servers; other < w->servers + w->n; other++) {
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
	if (p->kill && !broken(w, MUTATION_SPARE(p->kill))) {
		w->tally->kills[p->kill]++;
		s->killed_at = w->now;
		confluent_kill(w, s, permit_kills[p->kill].reason);
	}
	if (p->sm.state == PERMIT_STARTING || !bridge_runs(w, s))
		return;
	s->allowed = p->allow;
	if (permit_is_leased(p, w->now) && p->allow.consoles)
		s->must_keep = s->valid_until;
	bridge_step(w, s);
}

static bool agent_is_deploying(const struct world *w, const struct server *s)
{
	bool armed = false;

	if (!broken(w, MUTATION_PENDING))
		return servers_is_deploying(s->servers, (uint32_t)(s - w->servers));
	for (int i = 0; i < NODES; i++)
		armed |= node_log_at(&w->log, i, s->facts.cached).armed;
	return armed;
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
	f->deploying = agent_is_deploying(w, s);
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
		agent_asked(w, to, q->wait.revision, q->nodes,
			q->report ? ASKER_REPORT : ASKER_PATIENT);
	} else if (q->state >= CONFIRMED) {
		rounds_answered(q->member, q->state == CONFIRMED, w->now);
		q->state = CLOSED;
	}
}

static int index_of(const struct rounds_member *m)
{
	return (int)strtol(m->name + strlen("mgt"), NULL, 10) - 1;
}

static bool report_awaits(
	const struct world *w, const struct server *s, const struct rounds_member *m)
{
	for (const struct node *node = w->nodes; node < w->nodes + NODES; node++) {
		if (node->stage == STORED && node->reported_at == s &&
			rounds_awaits(&node->report.wait, m))
			return true;
	}
	return false;
}

static void detour_step(struct world *w, struct server *s)
{
	int64_t has;
	struct rounds_member *m;

	if (suffers(w, s, NO_ETCD) || broken(w, MUTATION_DETOUR))
		return;
	list_foreach (m, &s->rounds.members, link) {
		const struct server *other = &w->servers[index_of(m)];

		if (m->detour > s->asks[index_of(m)]) {
			s->asks[index_of(m)] = m->detour;
			if (report_awaits(w, s, m))
				s->reports[index_of(m)] = m->detour;
			s->written = ++w->revision;
		}
		if (other->written > s->facts.cached)
			continue;
		m->whole = other->has;
		m->confirmed = MAX(m->confirmed, other->has);
		if (other->asks[s - w->servers] > s->heard) {
			s->heard = other->asks[s - w->servers];
			agent_asked(w, s, s->heard, 0, ASKER_PATIENT);
		}
		if (other->reports[s - w->servers] > s->heard_report) {
			s->heard_report = other->reports[s - w->servers];
			agent_asked(w, s, s->heard_report, 0, ASKER_REPORT);
		}
	}
	has = MIN(agent_confirmed(s), s->heard);
	if (has > s->has) {
		s->has = has;
		s->written = ++w->revision;
	}
}

/* The second transaction, which disarms an installer unless its key was replaced. */
static void key_hand_out(struct world *w, struct server *s, const struct request *request)
{
	struct node *node = &w->nodes[request->node];
	struct version version = etcd_read(w, request->node);

	if (request->node >= INSTALLER) {
		if (suffers(w, s, NO_ETCD) ||
			(version.key != request->wait.revision && !broken(w, MUTATION_RIVAL)))
			return;
		if (node->keyed == version.order)
			w->violation = "a deployment gets a second key";
		version.armed = false;
		etcd_write(w, version);
		node->keyed = node->order = version.order;
		node->stage = RUNNING;
		node->due = w->now + between(w, 0, 20 * S);
	}
	trace(w, s, "hands out a key", request->wait.revision);
	node->key = request->wait.revision;
	w->handed_at = w->now;
	w->tally->keys++;
}

static void report_answer(struct world *w, struct node *node)
{
	const struct version version = etcd_read(w, node->report.node);

	if (version.order == node->order && version.pending)
		w->violation = "a report is answered before it is stored";
	trace(w, node->reported_at, "answers a report", node->order);
	list_del(&node->report.wait.link);
	if (!node->unheard)
		node->staged = node->order;
	node->rebooted_at = w->now + REBOOT;
	node->stage = IDLE;
	node->due = w->now + between(w, 0, 3 * REBOOT);
	w->tally->reports++;
}

static void wait_end(
	struct world *w, struct server *s, const struct rounds_action *action, bool complete)
{
	struct rounds_wait *wait = action->wait;
	const struct request *request;

	if (wait->local) {
		CONTAINER_OF(wait, struct question, wait)->state = complete ? CONFIRMED : FAILED;
		return;
	}
	request = CONTAINER_OF(wait, struct request, wait);
	if (request == &w->nodes[request->node].key_request &&
		w->nodes[request->node].waiting.server) {
		w->nodes[request->node].waiting.confirmed = complete;
		return;
	}
	if (request->report && complete)
		report_answer(w, &w->nodes[request->node]);
	if (!request->report && (complete || broken(w, MUTATION_TIMEOUT)))
		key_hand_out(w, s, request);
}

/* Sets the nodes that the question names; 0: it asks for everything. */
static void question_fill(struct server *s, struct question *q)
{
	struct rounds_wait *wait;

	q->nodes = 0;
	q->report = false;
	list_foreach (wait, &s->rounds.waits, link) {
		const struct request *request;

		if (!rounds_awaits(wait, q->member) || wait->revision > q->member->asked ||
			!wait->narrow)
			continue;
		request = CONTAINER_OF(wait, struct request, wait);
		q->nodes |= 1U << request->node;
		q->report |= request->report;
	}
}

/* barrier/servers_watch.c, like the next. */
static int64_t agent_settled(const struct world *w, const struct server *s)
{
	const int64_t confirmed = agent_confirmed(s);

	if (servers_owed(s->servers, (uint32_t)(s - w->servers)) > confirmed)
		return confirmed;
	return MAX(confirmed, s->facts.cached);
}

static void poll_step(struct world *w, struct server *s, int member, bool serves)
{
	const struct server *other = &w->servers[member];
	const int64_t owed = servers_owed(s->servers, (uint32_t)member);
	const bool reached = agent_runs(w, other) && !suffers(w, s, NO_CHANNEL) &&
			     !suffers(w, other, NO_CHANNEL);

	if (!serves || (reached && agent_settled(w, other) >= owed) || broken(w, MUTATION_FORMER))
		servers_confirm(s->servers, (uint32_t)member, owed);
}

static void barrier_step(struct world *w, struct server *s)
{
	const char *active[MEMBERS];
	struct rounds_action action;
	enum rounds_step step;
	const usec_t linger = broken(w, MUTATION_LINGER) ? 0 : permit_mute_time(NODES) + STEP;
	unsigned n = 0;

	/* The other members of a large world ask nobody, and their lists would take most of the time. */
	for (int i = 0; i < w->n && (!w->large || s < w->servers + 2); i++) {
		const bool serves = s->active[i] || w->now < s->active_at[i] + linger;

		question_step(w, s, &w->servers[i], &s->questions[i]);
		poll_step(w, s, i, serves);
		if (serves && s != &w->servers[i])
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
		question_fill(s, q);
		q->state = step == ROUNDS_ASK ? SENT : CLOSED;
		w->questions += step == ROUNDS_ASK;
	}
}

/* ---- the nodes ---- */

static void request_begin_wait(struct world *w, struct server *s, struct request *request)
{
	CLEANUP(bitset_done) struct bitset servers = BITSET_INIT;
	uint32_t member;
	size_t n = 0;

	request->wait.begun = w->now;
	request->wait.narrow = true;
	request->wait.servers = NULL;
	if (servers_of(s->servers, s->cache.db, node_names[request->node], &servers) &&
		!broken(w, MUTATION_EVERYBODY))
		request->wait.servers = request->servers;
	bitset_foreach (member, &servers)
		request->servers[n++] = names[member];
	request->servers[n] = NULL;
	if (!broken(w, MUTATION_REOPEN))
		rounds_reopen(&s->rounds, &request->wait);
	rounds_add(&s->rounds, &request->wait);
	agent_asked(w, s, request->wait.revision, 1U << request->node, ASKER_SELF);
	w->waits++;
}

static bool agent_can_write(const struct world *w, const struct server *s)
{
	return agent_runs(w, s) && s->registered && !suffers(w, s, NO_ETCD) &&
	       !suffers(w, s, NO_WATCH);
}

static struct server *pick_server(struct world *w)
{
	return &w->servers[prng_below(&w->prng, w->large ? 2 : (uint64_t)w->n)];
}

static void key_store(struct world *w, struct server *s, struct request *request)
{
	struct version version = etcd_read(w, request->node);

	version.key = w->revision + 1;
	request->wait = (struct rounds_wait){.revision = etcd_write(w, version)};
	agent_talk_to_etcd(w, s);
}

/* apiclient waits a second. The first node stands for a write of confluent, which waits as long as it takes. */
static void key_request_step(struct world *w, struct request *request, bool asks)
{
	struct server *s;

	/* The results of transactions arrive in any order. */
	if (request->storing && agent_runs(w, request->storing) &&
		(w->large || prng_below(&w->prng, 2)))
		request_begin_wait(w, TAKE(request->storing), request);
	if (w->now < request->next)
		return;
	request->storing = NULL;
	if (list_linked(&request->wait.link)) {
		list_del(&request->wait.link);
		w->tally->abandoned++;
		if (w->large)
			w->violation = "a fault of another rack delays a key";
		request->next = w->now + between(w, 0, 4 * S);
		return;
	}
	s = pick_server(w);
	request->next = w->now + (request->node == 0 && w->now < CALM ? TTL + S : S);
	if (!asks || !agent_can_write(w, s))
		return;
	key_store(w, s, request);
	request->storing = s;
}

static enum grant_step waiting_next(const struct world *w, const struct node *node)
{
	const struct waiting *waiting = &node->waiting;
	const struct version version = etcd_read(w, node->key_request.node);
	struct grant_facts facts = {
		.current = agent_can_write(w, waiting->server),
		.listening = !waiting->left || broken(w, MUTATION_LEFT),
		.allowed = version.armed,
		.hash = GRANT_HASH_RIVAL,
		.confirmed = waiting->confirmed,
		.disarmed = waiting->disarmed && !broken(w, MUTATION_DOUBT),
	};

	if (!facts.current && broken(w, MUTATION_NO_WAIT))
		return GRANT_REFUSE;
	if (version.key && version.key == node->key_request.wait.revision)
		facts.hash = GRANT_HASH_OWN;
	else if (version.key == waiting->former || broken(w, MUTATION_LOSER))
		facts.hash = GRANT_HASH_FORMER;
	return grant_next(&facts);
}

/* The outcome of the disarming shows only in a later step, so a fault can come in between. */
static void waiting_advance(struct world *w, struct node *node)
{
	struct request *request = &node->key_request;
	struct waiting *waiting = &node->waiting;
	struct version version = etcd_read(w, request->node);

	switch (waiting_next(w, node)) {
	case GRANT_WAIT:
		waiting->confirmed = false;
		break;
	case GRANT_REFUSE:
	case GRANT_YIELD:
		if (version.key == waiting->former || version.key == request->wait.revision)
			w->violation = "a request without a rival is refused before its time";
		waiting_end(w, node);
		break;
	case GRANT_STORE:
		if (version.key != waiting->former)
			w->violation = "a waiting request replaces a later key";
		key_store(w, waiting->server, request);
		break;
	case GRANT_CONFIRM:
		agent_talk_to_etcd(w, waiting->server);
		request_begin_wait(w, waiting->server, request);
		break;
	case GRANT_DISARM:
		if (waiting->left)
			w->violation = "a node that has left is disarmed";
		version.armed = false;
		etcd_write(w, version);
		waiting->disarmed = true;
		break;
	case GRANT_ANSWER:
		key_hand_out(w, waiting->server, request);
		*waiting = (struct waiting){0};
		break;
	}
}

static void waiting_step(struct world *w, struct node *node)
{
	struct request *request = &node->key_request;
	struct waiting *waiting = &node->waiting;

	if (!waiting->server && node->stage == ASKING) {
		waiting->server = pick_server(w);
		waiting->former = etcd_read(w, request->node).key;
		request->wait = (struct rounds_wait){0};
		request->next = w->now + usec_max(w->grace, 10 * S);
	}
	if (!waiting->server || !agent_runs(w, waiting->server))
		return;
	waiting->left |= prng_below(&w->prng, 10 * S / STEP) == 0;
	if (w->now >= request->next)
		waiting_end(w, node);
	else if (!list_linked(&request->wait.link))
		waiting_advance(w, node);
}

static void nodedeploy(struct world *w, int node)
{
	struct version version = etcd_read(w, node);

	version.armed = version.pending = true;
	version.order = w->revision + 1;
	etcd_write(w, version);
}

/* A boot takes long enough for a member to learn of the order, or to notice that it is cut off. */
static void installer_search(struct world *w, struct node *node)
{
	const int number = node->report.node;

	for (int i = 0; i < w->n; i++) {
		const struct server *s = &w->servers[i];
		const struct version known = confluent_read(w, s, number);

		node->found[i] = s->confluent.served && is_candidate(&known, i) &&
				 known.order == etcd_read(w, number).order;
		if (node->found[i])
			node->stage = ASKING;
	}
}

/* bridge/commit.c, like the next two. */
static void report_begin(struct world *w, struct node *node)
{
	struct server *s = pick_server(w);
	const int number = node->report.node;

	if (!node->found[s - w->servers] || s->confluent.state != FOLLOWING ||
		!s->confluent.answers || !bridge_runs(w, s) ||
		confluent_read(w, s, number).key != node->key)
		return;
	node->reported_at = s;
	node->deployment = deployment_of(s->cache.db, cache_node(&s->cache, number));
	node->stage = HELD;
	node->unheard = false;
	node->due = w->now + REPORT_ANSWER;
}

static void report_store(struct world *w, struct node *node)
{
	struct server *s = node->reported_at;
	struct version version = etcd_read(w, node->report.node);
	struct deployment present;

	agent_talk_to_etcd(w, s);
	present = deployment_of(s->cache.db, cache_node(&s->cache, version.node));
	if (!deployment_continues(present, node->deployment) && !broken(w, MUTATION_FENCE)) {
		if (version.order == node->order)
			w->violation = "a report is dropped although nothing has changed";
		node->stage = IDLE;
		w->tally->dropped++;
		return;
	}
	if (version.order != node->order)
		w->violation = "a held report ends a later deployment";
	version.pending = false;
	node->report.wait = (struct rounds_wait){.revision = etcd_write(w, version)};
	node->stage = STORED;
	node->due = usec_max(node->due, w->now + 2 * S);
	agent_talk_to_etcd(w, s);
}

static void report_hold(struct world *w, struct node *node)
{
	const struct server *s = node->reported_at;
	const bool leased = w->now < s->allowed.until;

	if (leased && bridge_runs(w, s) && agent_can_write(w, s)) {
		report_store(w, node);
	} else if (!leased &&
		   (!allow_answering(&s->allowed, w->now) || broken(w, MUTATION_GIVE_UP))) {
		if (w->now < s->must_keep + w->grace)
			w->violation = "a report is given up before the grace has passed";
		node->stage = IDLE;
	} else if (w->now >= node->due && broken(w, MUTATION_EARLY)) {
		report_answer(w, node);
	} else if (prng_below(&w->prng, 10 * S / STEP) == 0) {
		nodedeploy(w, node->report.node);
	}
}

/* A member that is sick, and is not asked because of a second fault, has no reason to hurry. */
static void report_confirm(struct world *w, struct node *node)
{
	struct server *s = node->reported_at;

	node->unheard |= !agent_runs(w, s) || w->now <= s->faulty_at + STEP;
	for (int i = 0; i < w->n; i++) {
		const struct server *other = &w->servers[i];

		node->unheard |= suffers(w, other, NO_CHANNEL) || suffers(w, other, AGENT_DOWN);
	}
	if (w->now >= node->due)
		report_answer(w, node);
	else if (agent_runs(w, s) && !list_linked(&node->report.wait.link))
		request_begin_wait(w, s, &node->report);
}

static void installer_step(struct world *w, struct node *node)
{
	const bool waits = node == &w->nodes[NODES - 1];
	/* A rival that asked every second would leave no request waiting for long. */
	const bool competes = !waits || prng_below(&w->prng, 8) == 0;

	if (waits)
		waiting_step(w, node);
	else
		key_request_step(w, &node->key_request, node->stage == ASKING);
	key_request_step(
		w, &node->rival, competes && node->stage == ASKING && !node->waiting.disarmed);
	if (node->stage == HELD) {
		report_hold(w, node);
	} else if (node->stage == STORED) {
		report_confirm(w, node);
	} else if (w->now < node->due) {
		return;
	} else if (node->stage == IDLE ||
		   (node->stage == RUNNING && w->now >= node->due + REBOOT)) {
		nodedeploy(w, node->report.node);
		node->key = 0;
		node->stage = BOOTING;
		node->due = w->now + 2 * S;
	} else if (node->stage == BOOTING) {
		installer_search(w, node);
	} else if (node->stage == RUNNING) {
		report_begin(w, node);
	}
}

/* The node that moves forgets the servers that it has found, as at its next search. */
static void node_change_rack(struct world *w)
{
	struct version version = etcd_read(w, (int)prng_below(&w->prng, NODES));

	/* A member whose watch stalls would miss a candidacy that begins and ends meanwhile. */
	for (int i = 0; i < w->n; i++) {
		if (w->servers[i].facts.cached < w->moved)
			return;
	}
	version.rack = (int)prng_below(&w->prng, (uint64_t)w->n + 1) - 1;
	w->moved = etcd_write(w, version);
	memset(w->nodes[version.node].found, 0, sizeof(w->nodes[0].found));
}

static void nodes_step(struct world *w)
{
	if (w->racks && !w->large && w->now < CALM && prng_below(&w->prng, 5 * S / STEP) == 0)
		node_change_rack(w);
	for (int i = 0; i < INSTALLER && (w->crowd || w->now >= CALM); i++) {
		if (!etcd_read(w, i).armed)
			nodedeploy(w, i);
		key_request_step(w, &w->nodes[i].key_request, true);
	}
	for (int i = INSTALLER; i < NODES; i++)
		installer_step(w, &w->nodes[i]);
}

/* ---- the world ---- */

/* What a bridge does that is stopped in order. */
static void bridge_silence_confluent(struct world *w, struct server *s)
{
	trace(w, s, "confluent is silenced", s->view);
	s->confluent.served = 0;
	s->confluent.answers = false;
	s->deadline = s->deadline ? s->allowed.close_by : 0;
	permit_silenced(&s->permit);
}

static void fault_begin(struct world *w, enum fault below, usec_t until)
{
	const int first = w->large ? 2 : 0;
	struct server *s = w->servers + first + prng_below(&w->prng, (uint64_t)(w->n - first));
	enum fault fault = (enum fault)prng_below(&w->prng, below);

	trace(w, s, faults[fault], until / MS);
	if (fault == BRIDGE_DOWN && w->now > s->faulty_at + STEP && prng_below(&w->prng, 2))
		bridge_silence_confluent(w, s);
	s->until[fault] = until;
	if (fault == SLOW)
		s->confluent.latency =
			between(w, 500 * MS, prng_below(&w->prng, 2) ? 3 * S : 20 * S);
	if (fault == AGENT_PAUSED && prng_below(&w->prng, 2))
		s->until[BRIDGE_PAUSED] = until;
	if (fault == NO_JOIN)
		s->confluent.state = MIN(s->confluent.state, JOINING);
	if (fault == NO_ETCD && prng_below(&w->prng, 2))
		s->until[NO_WATCH] = s->until[NO_CHANNEL] = usec_min(until + 2 * S, CALM);
	if (fault != NO_ETCD || w->large || prng_below(&w->prng, 2))
		return;
	for (s = w->servers; s < w->servers + w->n; s++) {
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
	if (suffers(w, s, HANGS) || suffers(w, s, SLOW) || (c->call && c->due > w->now + 100 * MS))
		s->slow_at = w->now;
	/* A bridge that is away misses what the agent allows. */
	if (!bridge_runs(w, s))
		s->must_keep = -w->grace;
}

static void server_check_watchdog(struct world *w, struct server *s)
{
	const struct confluent *c = &s->confluent;

	if (!agent_runs(w, s) || !bridge_runs(w, s) || !permit_is_leased(&s->permit, w->now))
		s->unwatched_at = w->now;
	/* No world lasts for PERMIT_RELAPSE. */
	if (w->watchdog && !s->killed_at && c->state == FOLLOWING &&
		w->now > usec_max(c->silent_since, s->unwatched_at) + PERMIT_HANG + S)
		w->violation = "confluent hangs for longer than its own watchdog would allow";
}

static void world_step(struct world *w)
{
	const bool started = !w->large || w->now >= STARTED;

	if (w->now == CALM)
		fault_begin(w, NO_ETCD, USEC_NEVER);
	else if (started && w->now < CALM &&
		 prng_below(&w->prng, (w->large ? S / 2 : 8 * S) / STEP) == 0)
		fault_begin(w, FAULTS,
			usec_min(w->now + between(w, 0, prng_below(&w->prng, 3) ? 2 * TTL : 80 * S),
				CALM));
	if (started && w->armed)
		nodes_step(w);
	for (struct server *s = w->servers; s < w->servers + w->n; s++) {
		if (s->registered && w->now >= s->expires) {
			trace(w, s, "the lease ends", ++w->revision);
			s->registered = 0;
		}
		if (suffers(w, s, AGENT_DOWN))
			agent_restart(w, s);
		server_note_health(w, s);
		confluent_step(w, s);
		server_check_watchdog(w, s);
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

/* Returns what the member's confluent would do wrong if the node came now, or NULL. */
static const char *confluent_check(const struct world *w, int member, int number)
{
	const struct server *s = &w->servers[member];
	const struct confluent *c = &s->confluent;
	const struct node *node = &w->nodes[number];
	const int64_t has = MAX(c->has, c->keys[number]);
	struct version known;
	bool serves, answers;

	if (has >= MAX(node->key, node->report.wait.revision))
		return NULL;
	known = confluent_read(w, s, number);
	/* The guard has its short deadline only if the member knows of a deployment. */
	serves = c->served && is_candidate(&known, member) && (known.armed || known.pending);
	answers = c->answers && node->found[member] && (!known.armed || broken(w, MUTATION_ARMED));
	if (has < node->key && (serves || answers))
		return "gives 401 for the key";
	/* A slow confluent gets the report with its next call, and no order to be silent would be faster. */
	if (serves && known.pending && known.order == node->staged && w->now >= node->rebooted_at &&
		w->now >= s->slow_at + S)
		return "repeats the installation";
	return NULL;
}

static bool world_check(const struct world *w, char violation[RUNNER_VIOLATION_MAX])
{
	if (w->violation) {
		snprintf(violation, RUNNER_VIOLATION_MAX, "at %" PRId64 " ms: %s", w->now / MS,
			w->violation);
		return false;
	}
	for (int i = 0; i < w->n * NODES; i++) {
		const char *wrong = confluent_check(w, i / NODES, i % NODES);

		if (!wrong)
			continue;
		snprintf(violation, RUNNER_VIOLATION_MAX, "at %" PRId64 " ms: %s %s of %s",
			w->now / MS, names[i / NODES], wrong, node_names[i % NODES]);
		return false;
	}
	if (w->large && w->questions > w->waits) {
		snprintf(violation, RUNNER_VIOLATION_MAX,
			"%" PRIu64 " waits have taken %" PRIu64 " questions", w->waits,
			w->questions);
		return false;
	}
	if (w->now < SETTLED + RECOVERY)
		return true;
	snprintf(violation, RUNNER_VIOLATION_MAX, "no key was handed out after %" PRId64 " ms",
		w->handed_at / MS);
	return false;
}

static void world_begin(struct world *w)
{
	w->servers = xcalloc((size_t)w->n, sizeof(*w->servers));
	for (int i = 0; i < w->n; i++) {
		w->servers[i].cache.db = db_new(1);
		rounds_init(&w->servers[i].rounds, TTL);
		agent_restart(w, &w->servers[i]);
	}
	for (int i = 0; i < NODES; i++) {
		struct node *node = &w->nodes[i];

		node->key_request.node = node->rival.node = node->report.node = i;
		node->report.report = true;
		etcd_write(w, (struct version){.node = i, .rack = w->racks ? 1 : NO_RACK});
	}
}

static bool world_is_over(const struct world *w)
{
	if (w->large)
		return w->handed_at >= LARGE_END;
	return (w->armed ? w->handed_at : w->now) >= SETTLED;
}

static void world_end(struct world *w)
{
	for (int i = 0; i < w->n; i++) {
		rounds_done(&w->servers[i].rounds);
		servers_free(w->servers[i].servers);
		db_free(w->servers[i].cache.db);
	}
	free(w->servers);
	free(w->log.versions);
	if (!w->large)
		return;
	w->tally->large_waits += w->waits;
	w->tally->large_questions += w->questions;
}

static bool run(const struct runner_world *options, char violation[RUNNER_VIOLATION_MAX], void *arg)
{
	const bool large = options->mode || options->seed % 128 == 3;
	const uint64_t kind = large ? 3 : options->seed % 4;
	struct world w = {.options = options,
		.tally = arg,
		.prng = {options->seed},
		.armed = kind != 1,
		.racks = kind == 3,
		.large = large,
		.watchdog = options->seed % 16 >= 8,
		.crowd = large || kind == 0 || options->seed % 8 < 4,
		.n = large ? MEMBERS : 3,
		.grace = (usec_t)(options->seed % 3) * 10 * S,
		.now = S};
	bool passed = true;

	world_begin(&w);
	for (; passed && !world_is_over(&w); w.now += STEP) {
		world_step(&w);
		passed = world_check(&w, violation);
	}
	world_end(&w);
	return passed;
}

static void print_totals(uint64_t worlds, const void *arg)
{
	const struct tally *tally = arg;

	printf("%" PRIu64 " worlds, %" PRIu64 " keys handed out, %" PRIu64
	       " attempts abandoned, %" PRIu64 " confluents ended\n",
		worlds, tally->keys, tally->abandoned, tally->ended);
	printf("%" PRIu64 " reports answered, %" PRIu64 " dropped\n", tally->reports,
		tally->dropped);
	for (int i = PERMIT_KILL_NONE + 1; i < PERMIT_KILLS; i++)
		printf("%" PRIu64 " killed: %s\n", tally->kills[i], permit_kills[i].reason);
	printf("with %d members: %" PRIu64 " questions for %" PRIu64 " keys and reports\n", MEMBERS,
		tally->large_questions, tally->large_waits);
}

int main(int argc, char **argv)
{
	struct tally tally = {0};
	const struct runner runner = {
		.name = "sim_keys",
		.modes = {NULL, "large"},
		.mode_count = 2,
		.seeds = 320,
		.mutations = mutations,
		.mutation_count = MUTATION_COUNT,
		.mutation_seeds = 400,
		.run = run,
		.report = print_totals,
		.arg = &tally,
	};

	for (int i = 0; i < MEMBERS; i++)
		snprintf(names[i], sizeof(names[i]), "mgt%d", i + 1);
	return runner_main(&runner, argc, argv);
}
