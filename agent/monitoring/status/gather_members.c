/*
 * The facts about the members: this one, all of them from the roster and the orders, and how many may fail.
 */
#include "config.h"
#include "status/gather.h"

#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/release.h"
#include "etcd/health.h"
#include "failover/executor.h"
#include "failover/bmc_reach.h"
#include "failover/reach_loss.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "health/health.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/etcdconf.h"
#include "member/member.h"
#include "noderange/natsort.h"
#include "peers/peers.h"
#include "probe/prober.h"
#include "record/history.h"
#include "record/orders.h"
#include "status/stop_voters.h"
#include "status/survivor.h"

/* The cache lags for a moment whenever a watch is resumed. */
#define BEHIND_MAX (5 * USEC_PER_SEC)
/* For an earlier time the hour alone would be ambiguous. */
#define RECENT_SECONDS (12 * 3600)

/* ---- this member ---- */

static const char *gather_guard_error(const struct gather *g)
{
	const struct member_parts *parts = g->env->parts;

	/* the row of the outage has the right remedy */
	if (guard_finds_no_process(parts->guard) && orders_outage(parts->orders, g->facts.name))
		return NULL;
	return guard_trouble(parts->guard);
}

/* A configured address may be one that a router translates. */
static bool gather_is_renumbered(const struct runtime *rt)
{
	return !rt->conf->member.address && address_is_foreign(rt->address);
}

const char *gather_own_address(struct gather *g)
{
	const struct runtime *rt = g->env->rt;
	struct home_choice now;

	if (!gather_is_renumbered(rt))
		return rt->address;
	now = own_address_preview(rt);
	return gather_keep(g, xstrdup(now.next));
}

void gather_own(struct gather *g)
{
	const struct runtime *rt = g->env->rt;
	const struct cluster *cluster = g->env->parts->cluster;
	const struct replica *replica = member_replica(g->member);
	struct facts *f = &g->facts;
	struct replica_status cache;

	f->quorum = member_quorum(g->member);
	f->removed = member_removed(g->member);
	f->erased = member_erased(g->member);
	f->held = member_held(g->member);
	if (cluster && !f->quorum)
		f->waits_for = gather_nonempty(cluster_waits_for(cluster));
	/* the next call of member_trouble() frees its string */
	f->own.error = gather_keep(g, xstrdup_null(member_trouble(g->member)));
	if (!f->own.error && f->quorum && roster_over_limit(member_roster(g->member)))
		f->own.error = FAILOVER_OVER_LIMIT;
	f->own.etcd_options = etcdconf_trouble(rt->conf, rt->identity->bundle);
	f->own.saved_cache = gather_keep(g, replica_saved(replica));
	replica_status(replica, &cache);
	f->own.disk_error = gather_nonempty(cache.trouble);
	f->own.confluent = hardware_version(g->env->parts->hardware);
	f->own.hardware = hardware_is_set_up(g->env->parts->hardware);
	f->own.unreached =
		gather_keep(g, etcd_health_unusable(health_table(g->env->parts->health)));
	f->own.guard_error = gather_guard_error(g);
	if (cluster)
		f->own.address_missing = gather_keep(g, own_address_missing(rt->own));
	if (!rt->identity->bundle->own_etcd && gather_is_renumbered(rt))
		f->depends.lost_address = rt->address;
}

/* ---- all members ---- */

static int gather_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

static void gather_since(struct gather *g, const struct roster_member *r, struct member_facts *m)
{
	usec_t age = loop_now(g->env->rt->loop) - r->since;
	time_t at = (time_t)((clock_wall() - age) / USEC_PER_SEC);
	char text[32];
	struct tm tm;

	/* otherwise it is only when this agent has started */
	if (r->was_seen && m->active == r->is_active)
		m->since = at;
	if (m->active || !localtime_r(&at, &tm))
		return;
	if (age / USEC_PER_SEC < RECENT_SECONDS ? strftime(text, sizeof(text), "%H:%M", &tm)
						: strftime(text, sizeof(text), "%F %H:%M", &tm))
		m->since_text = gather_keep(g, xstrdup(text));
}

static void gather_drain(struct gather *g, struct member_facts *m)
{
	const struct order *order = orders_drain(survivor_orders(g->survivor), m->name);
	struct order part;

	if (order && order_plain_drain(order, &part))
		m->drained_by = gather_nonempty(gather_keep(g, order_text(&part)));
	if (!order || !order->stop)
		return;
	/* The time of a stop is a fact of its own. */
	part = *order;
	part.at = 0;
	m->stop_by = gather_nonempty(gather_keep(g, order_text(&part)));
}

static void gather_reach(struct gather *g, struct member_facts *m)
{
	CLEANUP(reach_record_done) struct reach_record record = {};
	struct reach_loss loss;

	/* A member writes its record a moment after it has registered, and scripts ask the member itself. */
	if (text_eq(m->name, g->facts.name) && g->facts.quorum)
		m->unprobed = prober_is_starting(g->env->parts->prober);
	if (!bmc_reach_read(member_replica(g->member), m->name, &record))
		return;
	m->unprobed |= record.probing;
	loss = reach_loss_of(&record);
	if (!loss.nodes)
		return;
	m->out_of_reach.nodes = loss.nodes;
	m->out_of_reach.node = gather_keep(g, xstrdup(loss.node));
	m->out_of_reach.networks = gather_keep(g, xstrdup(loss.networks));
}

static void gather_member(struct gather *g, const struct roster_member *r, struct member_facts *m)
{
	const struct orders *orders = survivor_orders(g->survivor);
	const struct roster_member *twin = roster_find_twin(survivor_roster(g->survivor), r);
	const struct order *outage = orders_outage(orders, r->name);
	const struct order *stop = orders_stop(orders, r->name);
	bool self = text_eq(r->name, g->facts.name);
	/* Without quorum, an agent that has returned cannot register. */
	bool runs = self || survivor_probed(g->survivor, r->name) == SURVIVOR_ANSWERS;

	*m = (struct member_facts){
		.name = r->name,
		.address = r->is_active && *r->active.value ? r->active.value : r->address,
		.version = self ? PACKAGE_VERSION : r->version,
		.confluent = self ? g->facts.own.confluent : NULL,
		.listen = self ? g->facts.own.listen : NULL,
		.pyghmi = self ? g->facts.own.pyghmi : NULL,
		.site = self ? g->facts.own.site : NULL,
		.roles = self ? g->facts.own.roles : NULL,
		.unreached = self ? g->facts.own.unreached : NULL,
		.behind = self && g->facts.own.behind,
		.active = r->is_active || (runs && !g->facts.quorum),
		.eligible = r->voting,
		.draining = orders_drain(orders, r->name),
		.holds_stop = stop,
		.stop_at = stop ? stop->at : 0,
		.shut_down = history_shutdown(g->env->parts->history, r) != 0,
		.twin = twin && gather_by_name(r, twin) < 0 ? twin->name : NULL,
		.outage = outage ? outage->reason : NULL,
		.outage_failed = outage && outage->failed,
		.outage_starting = outage && outage->starting,
	};
	if (self)
		m->address = gather_own_address(g);
	else if (g->env->parts->peers && (!g->facts.quorum || !r->is_active))
		m->address_missing = peers_address_missing(g->env->parts->peers, r->name);
	gather_since(g, r, m);
	gather_drain(g, m);
	gather_reach(g, m);
	if (r->is_active && !self && release_is_too_old(r->version))
		m->too_old = r->version;
}

void gather_members(struct gather *g)
{
	const struct roster *roster = survivor_roster(g->survivor);
	const struct roster_member *leader =
		roster_reported_leader(roster, g->facts.name, member_leads(g->member));
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(roster, 0, gather_by_name, list, ROSTER_MAX);
	struct facts *f = &g->facts;

	f->behind = !roster_complete(roster) || member_view_age(g->member) > BEHIND_MAX;
	f->paused = orders_pause(survivor_orders(g->survivor));
	/* a member without quorum can't know the present leader */
	f->leader = f->quorum && leader ? leader->name : NULL;
	f->n_members = MIN(n, (unsigned)ROSTER_MAX);
	f->members = xcalloc(f->n_members + 1, sizeof(*f->members));
	for (size_t i = 0; i < f->n_members; i++)
		gather_member(g, list[i], &f->members[i]);
}

/* How many servers may fail: the facts of `can_stop` (core/stopping.h), from memory. */
void gather_tolerance(struct gather *g)
{
	const struct member_parts *parts = g->env->parts;
	const struct failover_executor_outlook *outlook =
		g->outlook ? g->outlook : failover_executor_outlook(parts->executor);
	struct facts *f = &g->facts;
	CLEANUP(freep)
	struct stopping_member *members = xcalloc(f->n_members + 1, sizeof(*members));
	struct stopping s = {.paused = f->paused,
		.leaderless = !f->leader,
		.members = members,
		.n_members = f->n_members,
		.weakest = outlook->gaps.weakest};
	unsigned usable = 0;

	stop_voters_gather(g->env->rt, parts, NULL, 0, &s.etcd);
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];

		members[i] = stop_voters_member(g->env->rt, parts, m->name);
		members[i].gives = m->nodes;
		members[i].unreached = m->unreached;
		members[i].not_ready = m->behind ? "it receives no data from etcd" : NULL;
		stopping_set_member(&s.etcd, &members[i]);
		usable += m->active && !m->behind && !m->outage && !m->holds_stop;
	}
	/* any member that has dropped out since the scan may be a candidate */
	s.holders = outlook->gaps.holders -
		    MIN(outlook->gaps.holders, outlook->usable - MIN(outlook->usable, usable));
	stopping_tolerance(&s, &f->tolerance);
}
