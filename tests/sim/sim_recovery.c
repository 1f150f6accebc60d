/*
 * sim_recovery: etcd has gone back to a snapshot, and members with caches of different ages return to it, with or without a rescue
 * before them. Meanwhile they crash or die, answers are lost, and etcd is full or out of reach (runner.h).
 *
 * The decisions are those of the product: copy/recovery_core.c, record/fork_record.c and plan/carryover.c. Around them are models of
 * etcd and of the transactions of copy/recovery.c, in steps of a second. A key is the revision at which its node was installed.
 *
 * Safety: no member becomes active while a node is armed by the snapshot, unless a completed correction had a cache that agrees.
 * No correction overwrites new work. In the end no node has an older key than a member's cache had.
 *
 * Liveness: a member reports a long outage of etcd. After CALM all members that live become active, however slow their listings are.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/recovery_core.h"
#include "core/prng.h"
#include "model/db.h"
#include "model/deployment.h"
#include "plan/comeback.h"
#include "tests/sim/runner.h"

constexpr usec_t S = USEC_PER_SEC;
constexpr usec_t CALM = 400 * S;
constexpr usec_t END = CALM + 3600 * S;
constexpr int MEMBERS = 4;
constexpr int NODES = 3;
constexpr int64_t LOST = 16; /* the last revision of the former history */

enum mutation {
	MUTATION_NONE,
	MUTATION_NO_WAIT,
	MUTATION_FOLLOW,
	MUTATION_NO_DEADLINE,
	MUTATION_NO_TAKE_OVER,
	MUTATION_IMPATIENT,
	MUTATION_FENCE,
	MUTATION_UNSETTLED,
	MUTATION_COUNT
};

static const char *const mutations[MUTATION_COUNT] = {
	[MUTATION_NO_WAIT] = "a member with an older cache does not wait",
	[MUTATION_FOLLOW] = "a member follows etcd when its recovery has given up",
	[MUTATION_NO_DEADLINE] = "a recovery never gives up",
	[MUTATION_NO_TAKE_OVER] = "nobody takes the work over",
	[MUTATION_IMPATIENT] =
		"a member that has interrupted a slow one waits no longer than before",
	[MUTATION_FENCE] = "a batch does not compare the record",
	[MUTATION_UNSETTLED] = "a late member ignores what was done since the correction",
};

struct node {
	int64_t key;
	int64_t key_mod, armed_mod; /* the latter 0: it is not armed */
	int64_t mod;		    /* of any change */
};

struct data {
	int64_t revision;
	struct node nodes[NODES];
};

struct member {
	enum { OFF, PROBING, LISTING, OPENING, WRITING, CLOSING, ACTIVE } state;
	usec_t due; /* of its next step */
	bool rescues;
	const struct data *cache;
	struct recovery_core core;
	int64_t revision; /* of its last transaction */
	struct data listing;
	size_t keys;	 /* of the listing; one arrives in each step */
	bool searches;	 /* with that listing */
	int64_t foreign; /* as the listing shows it */
	int at;		 /* the next node to correct */
	usec_t began, gave_up_at;
};

struct tally {
	uint64_t rules[RECOVERY_RULES], deadlines;
};

struct world {
	const struct runner_world *options;
	struct tally *tally;
	struct prng prng;
	usec_t now;
	const char *violation;
	struct data history[LOST + 1]; /* by revision */
	int64_t snapshot, newest;      /* the latter of all caches */
	size_t keys;		       /* of a listing */
	bool may_crash, may_die;
	struct member members[MEMBERS];
	/* etcd */
	struct data data;
	struct fork_facts facts;
	int64_t first_work;
	usec_t away_since, away_until, full_until;
	/* for the checks */
	bool unnoticed; /* the collective has used the snapshot before anybody noticed */
	bool has_deaths;
	bool confirmed[NODES]; /* a completed correction had a cache in which it is armed */
	bool worked[NODES];
	bool late
		[NODES]; /* corrected while the collective was working, which a newer cache takes for new work */
};

static bool broken(const struct world *w, enum mutation mutation)
{
	return w->options->mutation == (int)mutation;
}

static int64_t between(struct world *w, int64_t low, int64_t high)
{
	return low + (int64_t)prng_below(&w->prng, (uint64_t)(high - low + 1));
}

static bool one_in(struct world *w, uint64_t n)
{
	return prng_below(&w->prng, n) == 0;
}

static void trace(const struct world *w, const struct member *m, const char *what)
{
	if (w->options->trace)
		printf("%5" PRId64 " s, revision %" PRId64 ": mgt%td with cache %" PRId64 ": %s\n",
			w->now / S, w->data.revision, m - w->members + 1, m->cache->revision, what);
}

/* ---- nodes ---- */

/* Arms the node, or installs it if it is armed. */
static void data_advance(struct data *data, int64_t number)
{
	struct node *node = &data->nodes[number];

	node->mod = ++data->revision;
	if (node->armed_mod) {
		node->armed_mod = 0;
		node->key = node->key_mod = node->mod;
	} else {
		node->armed_mod = node->mod;
	}
}

static void data_put(struct db *db, int node, const char *attribute, const char *value, int64_t mod)
{
	CLEANUP(freep) char *key = xasprintf("nodes/n%d/%s", node, attribute);

	if (mod && db_put(db, key, strlen(key), value, strlen(value), mod, NULL) < 0)
		abort();
}

/* Returns a database with only this node. */
static struct db *data_db(const struct data *data, int number)
{
	const struct node *node = &data->nodes[number];
	CLEANUP(freep) char *hash = xasprintf("$5$salt$%" PRId64, node->key);
	struct db *db = db_new(1);

	data_put(db, number, "groups", "", 1);
	data_put(db, number, APIKEY_HASH, hash, node->key_mod);
	data_put(db, number, APIKEY_ARMED, "once", node->armed_mod);
	db_set_revision(db, data->revision);
	return db;
}

/* `mod` of the node is the revision of the write. */
static void node_on_change(const char *key, const char *value, void *arg)
{
	struct node *node = arg;

	if (strstr(key, APIKEY_ARMED)) {
		node->armed_mod = value && *value ? node->mod : 0;
	} else {
		node->key = value ? strtol(strrchr(value, '$') + 1, NULL, 10) : 0;
		node->key_mod = value ? node->mod : 0;
	}
}

/* Returns the node as the member would write it at the next revision. */
static struct node member_correct(const struct world *w, const struct member *m)
{
	CLEANUP(comeback_held_done) struct comeback_held held = {};
	struct db *data = data_db(&m->listing, m->at);
	struct db *cache = m->core.uses_cache ? data_db(m->cache, m->at) : NULL;
	struct node node = m->listing.nodes[m->at];
	const struct carryover rule = {
		.data = data,
		.cache = cache,
		.trust = m->core.trust,
		.settled = broken(w, MUTATION_UNSETTLED) ? 0 : m->core.fork.settled,
		.shared = m->core.shared,
		.change = node_on_change,
		.held = &held,
		.arg = &node,
	};
	char name[16];
	uint32_t number;

	snprintf(name, sizeof(name), "n%d", m->at);
	if (!db_node_find(data, name, &number))
		abort();
	node.mod = w->data.revision + 1;
	carryover_node(&rule, number);
	db_free(data);
	db_free(cache);
	return node;
}

static void world_work(struct world *w)
{
	const int64_t node = between(w, 0, NODES - 1);

	data_advance(&w->data, node);
	w->worked[node] = true;
	w->facts.place.revision = w->data.revision;
	if (!w->first_work)
		w->first_work = w->data.revision;
}

/* ---- the callers: member/watch_session.c and rescue/rescue.c ---- */

static void member_begin(struct member *m)
{
	m->core = (struct recovery_core){};
	m->state = PROBING;
}

static void member_activate(struct world *w, struct member *m)
{
	trace(w, m, "is active");
	m->state = ACTIVE;
	for (int i = 0; i < NODES && !w->unnoticed; i++) {
		const int64_t armed = w->data.nodes[i].armed_mod;

		if (armed && armed <= w->snapshot && !w->confirmed[i])
			w->violation = "a confluent gets a node as the snapshot has armed it";
	}
}

static void member_give_up(struct world *w, struct member *m)
{
	if (broken(w, MUTATION_NO_DEADLINE))
		return;
	trace(w, m, "gives up, and begins anew");
	w->tally->deadlines++;
	m->gave_up_at = w->now;
	member_begin(m);
	if (broken(w, MUTATION_FOLLOW))
		member_activate(w, m);
}

/* ---- copy/recovery.c ---- */

static void member_fail(struct world *w, struct member *m)
{
	m->state = PROBING;
	if (recovery_core_failed(&m->core, w->now))
		member_give_up(w, m);
}

/* True: etcd applies the write, at w->data.revision. */
static bool member_send(struct world *w, struct member *m, bool compares_hold)
{
	if (w->now < w->away_until || w->now < w->full_until || !compares_hold) {
		trace(w, m, compares_hold ? "cannot write" : "has a conflict");
		member_fail(w, m);
		return false;
	}
	m->revision = ++w->data.revision;
	return true;
}

/* True: the answer arrives. */
static bool member_receive(struct world *w, struct member *m)
{
	if (w->now >= CALM || !one_in(w, 12))
		return true;
	trace(w, m, "loses an answer");
	member_fail(w, m);
	return false;
}

static void member_list(struct member *m, bool searches)
{
	m->state = LISTING;
	m->searches = searches;
	m->keys = 0;
	m->at = 0;
}

static void member_take_step(struct world *w, struct member *m, enum recovery_step step)
{
	w->tally->rules[m->core.rule]++;
	if (step != RECOVERY_WAIT)
		trace(w, m, recovery_rules[m->core.rule].reason);
	switch (step) {
	case RECOVERY_END:
		member_activate(w, m);
		break;
	case RECOVERY_WAIT:
		if (broken(w, MUTATION_NO_WAIT))
			member_activate(w, m);
		if (broken(w, MUTATION_NO_TAKE_OVER))
			m->core.take_over_at = USEC_NEVER;
		break;
	case RECOVERY_OPEN:
		m->state = OPENING;
		break;
	case RECOVERY_SEARCH:
	case RECOVERY_CORRECT:
		member_list(m, step == RECOVERY_SEARCH);
		break;
	}
}

static void member_probe(struct world *w, struct member *m)
{
	const struct recovery_facts facts = {
		.etcd = w->facts,
		.cache.place.revision = m->cache->revision,
		.is_member = true,
		.has_last_write = !w->first_work && m->cache->revision == w->snapshot,
		.epoch = m->rescues ? 1 : 0,
		.restored = w->snapshot,
		.cached = m->cache->revision,
		.newest = w->newest,
	};

	if (w->now < w->away_until) {
		member_fail(w, m);
		return;
	}
	if (broken(w, MUTATION_IMPATIENT))
		m->core.take_overs = 0;
	m->revision = w->data.revision;
	m->searches = false;
	member_take_step(w, m, recovery_core_probed(&m->core, w->now, &facts));
}

static void member_read_listing(struct world *w, struct member *m)
{
	if (w->now >= w->away_until && m->keys++ == 0) {
		m->listing = w->data;
		m->foreign = w->first_work;
	}
	if (m->keys < w->keys) {
		if (recovery_core_is_stalled(&m->core, w->now, m->keys))
			member_give_up(w, m);
	} else if (m->searches) {
		member_take_step(w, m, recovery_core_searched(&m->core, m->foreign));
	} else {
		m->state = WRITING;
	}
}

static bool member_write_fork(struct world *w, struct member *m)
{
	if (!member_send(w, m, m->core.fork_mod == w->facts.fork_mod))
		return false;
	trace(w, m, m->core.fork.open ? "opens the record" : "closes the record");
	w->facts.fork = m->core.fork;
	w->facts.fork_mod = w->data.revision;
	w->facts.place.generation = m->core.fork.generation;
	return true;
}

static void member_open(struct world *w, struct member *m)
{
	if (!member_write_fork(w, m) || !member_receive(w, m))
		return;
	recovery_core_opened(&m->core, m->revision);
	if (m->searches)
		m->state = WRITING;
	else
		member_list(m, false);
}

/* Each node is a batch. */
static void member_write_node(struct world *w, struct member *m)
{
	const struct node node = member_correct(w, m);
	const int i = m->at++;
	const struct node *listed = &m->listing.nodes[i];
	const bool is_owner = m->core.fork_mod == w->facts.fork_mod || broken(w, MUTATION_FENCE);

	if (m->at == NODES)
		m->state = CLOSING;
	if (node.key_mod == listed->key_mod && node.armed_mod == listed->armed_mod)
		return;
	if (!member_send(w, m, is_owner && w->data.nodes[i].mod <= m->listing.revision))
		return;
	trace(w, m, "corrects a node");
	if (w->worked[i])
		w->violation = "a correction overwrites new work";
	w->data.nodes[i] = node;
	w->late[i] |= m->core.fork.settled != 0;
	if (member_receive(w, m))
		recovery_core_wrote(&m->core);
}

static void member_close(struct world *w, struct member *m)
{
	recovery_core_close(&m->core, m->listing.revision, m->revision);
	if (!member_write_fork(w, m))
		return;
	for (int i = 0; i < NODES; i++)
		w->confirmed[i] |=
			m->cache->revision >= w->snapshot && m->cache->nodes[i].armed_mod;
	if (member_receive(w, m))
		member_activate(w, m);
}

/* ---- the world ---- */

/* A rescue hides its etcd. A member whose cache is no newer than the snapshot can't notice anything, so the manual has it wait
 * for another one. */
static bool member_may_start(const struct world *w, const struct member *m)
{
	if (w->members[0].rescues)
		return m->rescues || w->members[0].state == ACTIVE;
	return m->cache->revision > w->snapshot || w->facts.fork_mod;
}

static void member_step(struct world *w, struct member *m)
{
	m->due = w->now + between(w, 1, 3) * S;
	switch (m->state) {
	case OFF:
		m->began = w->now;
		if (member_may_start(w, m))
			member_begin(m);
		break;
	case PROBING:
		member_probe(w, m);
		break;
	case LISTING:
		m->due = w->now + S;
		member_read_listing(w, m);
		break;
	case OPENING:
		member_open(w, m);
		break;
	case WRITING:
		member_write_node(w, m);
		break;
	case CLOSING:
		member_close(w, m);
		break;
	case ACTIVE:
		if (w->now < CALM && w->now >= usec_max(w->away_until, w->full_until) &&
			one_in(w, 100))
			world_work(w);
		break;
	}
}

static void member_crash(struct world *w, struct member *m)
{
	const bool dies = w->may_die && !m->rescues && one_in(w, 4);

	trace(w, m, dies ? "dies" : "crashes");
	m->state = OFF;
	m->due = dies ? USEC_NEVER : w->now + between(w, 1, 100) * S;
	w->has_deaths |= dies;
}

static void member_check_deadline(struct world *w, const struct member *m)
{
	const usec_t quiet_since = usec_max(w->away_since, usec_max(m->began, m->gave_up_at));

	if (w->now < w->away_until && w->now > quiet_since + RECOVERY_LIST_TIMEOUT + 10 * S)
		w->violation = "a member does not report that it waits for etcd";
}

static void world_step(struct world *w)
{
	if (w->now < CALM && w->now >= w->away_until && one_in(w, 200)) {
		w->away_since = w->now;
		w->away_until = usec_min(w->now + between(w, 1, 120) * S, CALM);
	}
	if (w->now < CALM && one_in(w, 200))
		w->full_until = usec_min(w->now + between(w, 1, 120) * S, CALM);
	for (struct member *m = w->members; m < w->members + MEMBERS; m++) {
		if (w->now >= m->due)
			member_step(w, m);
		if (m->state == OFF || m->state == ACTIVE)
			continue;
		member_check_deadline(w, m);
		if (w->may_crash && w->now < CALM && one_in(w, 80))
			member_crash(w, m);
	}
}

static bool world_is_over(const struct world *w)
{
	for (const struct member *m = w->members; m < w->members + MEMBERS; m++) {
		const bool stays_off =
			m->state == OFF && (m->due == USEC_NEVER || !member_may_start(w, m));

		if (m->state != ACTIVE && !stays_off)
			return false;
	}
	return true;
}

static void world_check_end(struct world *w)
{
	const struct data *newest = &w->history[w->newest];

	if (!world_is_over(w)) {
		w->violation = "a member does not become active although etcd works";
		return;
	}
	for (int i = 0; i < NODES && !w->has_deaths; i++) {
		if (!w->worked[i] && !w->late[i] && w->data.nodes[i].key != newest->nodes[i].key)
			w->violation = "a node does not have the key of the newest cache";
	}
}

static void world_begin(struct world *w)
{
	const uint64_t kind = w->options->seed % 4;
	const int64_t spread = one_in(w, 2) ? 10 : 200;

	w->history[1].revision = 1;
	for (int64_t i = 2; i <= LOST; i++) {
		w->history[i] = w->history[i - 1];
		data_advance(&w->history[i], between(w, 0, NODES - 1));
	}
	w->snapshot = between(w, 2, LOST - 4);
	w->data = w->history[w->snapshot];
	w->facts.place.revision = w->snapshot;
	w->keys = (size_t)between(w, 1, one_in(w, 3) ? 100 : 5);
	for (int i = 0; i < MEMBERS; i++) {
		struct member *m = &w->members[i];

		/* At least the second member has seen changes after the snapshot. */
		m->cache =
			&w->history[between(w, i == 1 ? w->snapshot + 1 : w->snapshot - 1, LOST)];
		if (i > 1 && one_in(w, 3))
			m->cache = m[-1].cache;
		m->due = between(w, 0, spread) * S;
		w->newest = MAX(w->newest, m->cache->revision);
	}
	w->may_crash = !one_in(w, 3);
	w->may_die = one_in(w, 2);
	w->members[0].rescues = kind == 0;
	w->unnoticed = kind == 1;
	if (w->unnoticed)
		world_work(w);
}

static bool run(const struct runner_world *options, char violation[RUNNER_VIOLATION_MAX], void *arg)
{
	struct world w = {.options = options, .tally = arg, .prng = {options->seed}};

	world_begin(&w);
	while (!w.violation && w.now < END && !world_is_over(&w)) {
		w.now += S;
		world_step(&w);
	}
	if (!w.violation)
		world_check_end(&w);
	if (!w.violation)
		return true;
	snprintf(violation, RUNNER_VIOLATION_MAX, "at %" PRId64 " s: %s", w.now / S, w.violation);
	return false;
}

static void print_totals(uint64_t worlds, const void *arg)
{
	const struct tally *tally = arg;

	printf("%" PRIu64 " worlds, %" PRIu64 " deadlines missed\n", worlds, tally->deadlines);
	for (int i = 0; i < RECOVERY_RULES; i++)
		printf("%" PRIu64 " times: %s\n", tally->rules[i], recovery_rules[i].name);
}

int main(int argc, char **argv)
{
	struct tally tally = {};
	const struct runner runner = {
		.name = "sim_recovery",
		.mode_count = 1,
		.seeds = 2000,
		.mutations = mutations,
		.mutation_count = MUTATION_COUNT,
		.mutation_seeds = 2000,
		.run = run,
		.report = print_totals,
		.arg = &tally,
	};

	return runner_main(&runner, argc, argv);
}
