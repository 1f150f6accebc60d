#include "config.h"
#include "status/stop_voters.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/links.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "health/health.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/loop.h"
#include "member/member.h"
#include "record/history.h"
#include "record/orders.h"
#include "status/parts.h"

_Static_assert(STOPPING_ETCD_MAX >= ETCD_MEMBERS_MAX, "room for all of etcd's members");

/* ---- which server an etcd member runs on ---- */

/* "mgt1" and "mgt1.example.org" name the same host. */
static bool is_same_host(const char *a, const char *b)
{
	size_t len = MIN(strlen(a), strlen(b));

	return len && strncasecmp(a, b, len) == 0 &&
	       (a[len] == b[len] || a[len] == '.' || b[len] == '.');
}

/* An address that several members have, as they do on one test host, identifies none of them. */
static const struct roster_member *find_external_host(
	const struct roster *roster, const struct etcd_member *listed)
{
	const struct roster_member *all[ROSTER_MAX], *found = NULL;
	unsigned n = roster_list(roster, 0, NULL, all, ROSTER_MAX), matches = 0;
	const char *authority = strstr(listed->client, "://");
	CLEANUP(freep) char *host = NULL;
	int port = 0;

	if (!authority || text_host_port(authority + strlen("://"), &host, &port) < 0)
		host = xstrdup("");
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (is_same_host(all[i]->name, listed->name) || is_same_host(all[i]->name, host))
			return all[i];
		if (text_eq(all[i]->address, host)) {
			found = all[i];
			matches++;
		}
	}
	return matches == 1 ? found : NULL;
}

/* NULL: it is not known to run on a member's server. */
static const struct roster_member *find_host(
	const struct member_parts *parts, const struct etcd_member *listed)
{
	const struct roster *roster = member_roster(parts->member);
	const struct etcd_members_record *members;

	if (!parts->cluster)
		return find_external_host(roster, listed);
	members = cluster_members(parts->cluster);
	for (size_t i = 0; i < members->n; i++) {
		if (members->at[i].id == listed->id)
			return roster_find(roster, members->at[i].host);
	}
	return NULL;
}

/* ---- states ---- */

static bool is_dead(const struct etcd_health *table, const struct etcd_member *listed)
{
	const struct etcd_dead *dead;
	size_t n = etcd_health_dead(table, &dead);

	for (size_t i = 0; i < n; i++) {
		if (text_eq(dead[i].name, listed->name))
			return true;
	}
	return !*listed->name;
}

static enum stopping_state state_now(const struct member_parts *parts,
	const struct etcd_health *table, const struct etcd_seen *seen,
	const struct roster_member *host)
{
	const struct cluster *cluster = parts->cluster;

	if (host && !host->is_active)
		return STOPPING_OFFLINE;
	if (!cluster)
		return is_dead(table, &seen->listed) ? STOPPING_DOWN : STOPPING_WORKS;
	if (!seen->answers)
		return STOPPING_DOWN;
	if (!seen->in_sync || !seen->status.leader)
		return STOPPING_BEHIND;
	if (!host)
		return STOPPING_UNKNOWN;
	return text_eq(cluster_members(cluster)->restart, host->name) ? STOPPING_RESTARTS
								      : STOPPING_WORKS;
}

/* The last poll may be older than the loss of the server. */
static enum stopping_state state_last_known(const struct etcd_health *table,
	const struct etcd_seen *seen, const struct roster_member *host)
{
	if (host && !host->is_active && (!seen->answers || seen->answered_at <= host->since))
		return STOPPING_OFFLINE;
	if (seen->answers && seen->awaited_at && !seen->in_sync)
		return STOPPING_BEHIND;
	return is_dead(table, &seen->listed) || (seen->answered_at && !seen->answers)
		       ? STOPPING_DOWN
		       : STOPPING_WORKS;
}

static void gather(const struct runtime *rt, const struct member_parts *parts,
	const struct etcd_health *table, bool polled, const char *const *names, size_t n,
	struct stopping_etcd *ret)
{
	const struct etcd_seen *seen;

	*ret = (struct stopping_etcd){.external = !rt->identity->bundle->own_etcd};
	seen = etcd_health_members(table, &ret->n);
	for (size_t i = 0; i < ret->n; i++) {
		const struct roster_member *host = find_host(parts, &seen[i].listed);
		struct stopping_etcd_member *m = &ret->at[i];
		const char *name = host ? host->name : seen[i].listed.name;

		snprintf(m->name, sizeof(m->name), "%s", *name ? name : "a new one");
		m->learner = seen[i].listed.learner;
		m->state = polled ? state_now(parts, table, &seen[i], host)
				  : state_last_known(table, &seen[i], host);
		for (size_t k = 0; host && k < n; k++)
			m->stops |= text_eq(names[k], host->name);
		if (host && !m->stops && orders_stop(parts->orders, host->name))
			m->state = STOPPING_HOLDS_STOP;
	}
}

void stop_voters_gather(const struct runtime *rt, const struct member_parts *parts,
	const struct etcd_health *table, const char *const *names, size_t n,
	struct stopping_etcd *ret)
{
	gather(rt, parts, table, true, names, n, ret);
}

int stop_voters_check(const struct runtime *rt, const struct member_parts *parts,
	const char *const *names, size_t n, struct err *err)
{
	struct stopping_etcd etcd;

	gather(rt, parts, health_table(parts->health), false, names, n, &etcd);
	links_read(parts->member, &etcd);
	return stopping_has_voter(&etcd) ? stopping_check_quorum(&etcd, err) : 0;
}

struct stopping_member stop_voters_member(
	const struct runtime *rt, const struct member_parts *parts, const char *name)
{
	const struct roster_member *known = roster_find(member_roster(parts->member), name);
	const struct order *outage = orders_outage(parts->orders, name);
	int64_t revision;
	usec_t moved_at = history_moved_at(parts->history, name, &revision);
	usec_t hold = rt->conf->failover.hold_down - rt->conf->failover.delay;

	return (struct stopping_member){
		.name = name,
		.active = known && known->is_active,
		.eligible = known && known->voting,
		.draining = orders_drain(parts->orders, name),
		.holds_stop = orders_stop(parts->orders, name),
		.error = outage ? outage->reason : NULL,
		.held = moved_at ? moved_at + hold - loop_now(rt->loop) : 0,
	};
}
