/*
 * The facts about this member.
 */
#include "config.h"
#include "status/gather.h"

#include "base/mem.h"
#include "cluster/cluster.h"
#include "copy/replica.h"
#include "failover/executor.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "member/etcdconf.h"
#include "member/member.h"
#include "record/orders.h"

static const char *gather_guard_error(const struct gather *g)
{
	const struct member_parts *parts = g->env->parts;

	/* the row of the outage has the right remedy */
	if (guard_finds_no_process(parts->guard) && orders_outage(parts->orders, g->facts.name))
		return NULL;
	return guard_trouble(parts->guard);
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
	f->own.guard_error = gather_guard_error(g);
}
