#include "config.h"
#include "failover/outlook.h"

#include "base/mem.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/env.h"
#include "failover/versions.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "record/orders.h"

struct outlook {
	const struct failover_env *env;
	struct node_scan *scan;
	usec_t next; /* when the next scan may begin */
	struct versions_watch watch;
	uint64_t versions; /* their checksum when the last scan began */
	struct failover_executor_outlook result;
	void (*scanned)(void *arg);
	void *arg;
};

#define PERIOD USEC_PER_SEC
#define SHARE  30
/* On a busy server a scan takes long without working, and findings must not wait for minutes then. */
#define PERIOD_MAX (10 * USEC_PER_SEC)
/* Moves interrupt consoles, so an uneven load is reported only if a member would gain or lose this many
 * nodes, and one in UNEVEN_SHARE. */
#define UNEVEN_MIN   4
#define UNEVEN_SHARE 4

static char *outlook_example(const struct node_scan *scan, enum planner_verdict verdict)
{
	CLEANUP(freep) const char *const *names = NULL;

	return node_scan_nodes(scan, verdict, PLANNER_NOBODY, &names) ? xstrdup(names[0]) : NULL;
}

static void outlook_clear(struct outlook *o)
{
	free(TAKE(o->result.manager));
	free(TAKE(o->result.why));
	free(TAKE(o->result.one_no_other));
	free(TAKE(o->result.one_no_candidates));
	node_scan_gaps_done(&o->result.gaps);
	free(TAKE(o->result.why_rebalance));
	o->result.to_rebalance = 0;
}

/* Describes the member whose load is furthest from the planned one. The caller frees the result. NULL:
 * all are near enough. */
static char *outlook_uneven(const struct node_scan *scan)
{
	const struct planner *planner = node_scan_planner(scan);
	size_t most = UNEVEN_MIN - 1;
	char *text = NULL;

	for (uint32_t i = 0; i < node_scan_real_members(scan); i++) {
		const struct planner_member *m = planner_member(planner, i);
		size_t planned = planner_load(planner, i);
		size_t larger = MAX(m->nodes, planned);
		size_t change = larger - MIN(m->nodes, planned);

		if (change <= most || change * UNEVEN_SHARE < larger)
			continue;
		most = change;
		free(text);
		text = xasprintf("%s has %zu, and would have %zu", m->name, m->nodes, planned);
	}
	return text;
}

static void outlook_take_balance(struct outlook *o, const struct node_scan *scan)
{
	const struct planner *planner = node_scan_planner(scan);
	const struct planner_move *moves;
	size_t n = planner_moves(planner, &moves), displaced = 0;

	/* The loads say nothing while the leader has nodes to move. */
	if (orders_rebalance(o->env->orders) ||
		planner_count(planner, node_scan_members(scan), PLANNER_MOVES) ||
		planner_count(planner, node_scan_members(scan), PLANNER_WAITS))
		return;
	for (size_t i = 0; i < n; i++)
		displaced += moves[i].preferred;
	if (displaced)
		o->result.why_rebalance = xasprintf(
			"%zu to %s preferred manager", displaced, displaced == 1 ? "its" : "their");
	else
		o->result.why_rebalance = outlook_uneven(scan);
	if (o->result.why_rebalance)
		o->result.to_rebalance = n;
}

static void outlook_take(struct outlook *o, const struct node_scan *scan)
{
	const struct planner *planner = node_scan_planner(scan);
	struct failover_executor_outlook *outlook = &o->result;
	uint32_t all = node_scan_members(scan);
	const char *manager = NULL, *why;
	size_t most = 0;

	outlook_clear(o);
	outlook->known = true;
	outlook->no_other = planner_count(planner, all, PLANNER_NO_OTHER);
	outlook->no_candidates = planner_count(planner, all, PLANNER_NO_CANDIDATES);
	outlook->invalid = MIN(node_scan_invalid(scan, &why), outlook->no_candidates);
	outlook->one_no_other = outlook_example(scan, PLANNER_NO_OTHER);
	outlook->one_no_candidates = outlook_example(scan, PLANNER_NO_CANDIDATES);
	outlook->why = xstrdup(why);
	outlook->gaps = node_scan_gaps_copy(node_scan_gaps(scan));
	outlook_take_balance(o, scan);
	outlook->usable = 0;
	for (uint32_t i = 0; i < all; i++) {
		const struct planner_member *m = planner_member(planner, i);
		size_t n = planner_count(
			planner, i, outlook->no_other ? PLANNER_NO_OTHER : PLANNER_NO_CANDIDATES);

		outlook->usable += m->active && m->outage == OUTAGE_NONE;
		if (n > most)
			manager = m->name;
		most = MAX(most, n);
	}
	outlook->manager = xstrdup_null(manager);
}

static void outlook_on_scanned(int rc, const char *why UNUSED, struct node_scan *scan, void *arg)
{
	struct outlook *o = arg;
	usec_t pause = usec_max(PERIOD, node_scan_took(scan) * SHARE);

	o->scan = NULL;
	o->next = usec_add(loop_now(o->env->rt->loop), usec_min(pause, PERIOD_MAX));
	if (rc == 0)
		outlook_take(o, scan);
	else
		o->result.serial = 0;
	node_scan_free(scan);
	o->scanned(o->arg);
}

usec_t outlook_update(struct outlook *o, uint64_t serial)
{
	const struct node_scan_options options = {.balance = true, .gaps = true};
	struct member *member = o->env->member;
	const struct db *db = replica_db(member_replica(member));
	uint64_t versions;

	if (o->scan || !db || !roster_complete(member_roster(member)))
		return USEC_NEVER;
	versions = versions_checksum(&o->watch, member_replica(member));
	if (o->result.serial == serial && o->result.changes == db_changes(db) &&
		o->versions == versions)
		return USEC_NEVER;
	if (loop_now(o->env->rt->loop) < o->next)
		return o->next;
	o->versions = versions;
	o->result.serial = serial;
	o->result.changes = db_changes(db);
	o->scan = node_scan_new(o->env, &options, outlook_on_scanned, o);
	return USEC_NEVER;
}

const struct failover_executor_outlook *outlook_result(const struct outlook *o)
{
	return &o->result;
}

struct outlook *outlook_new(const struct failover_env *env, void (*scanned)(void *arg), void *arg)
{
	struct outlook *o = xmalloc(sizeof(*o));

	*o = (struct outlook){.env = env, .scanned = scanned, .arg = arg};
	return o;
}

void outlook_free(struct outlook *o)
{
	node_scan_free(o->scan);
	outlook_clear(o);
	free(o);
}
