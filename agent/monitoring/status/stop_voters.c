#include "config.h"
#include "status/stop_voters.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "cluster/cluster.h"
#include "cluster/links.h"
#include "cluster/local.h"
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

static_assert(STOPPING_ETCD_MAX >= ETCD_MEMBERS_MAX, "room for all of etcd's members");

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
	struct url url;

	/* Without a URL the host is empty, and the name alone decides. */
	(void)url_parse(&url, listed->client);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (is_same_host(all[i]->name, listed->name) ||
			is_same_host(all[i]->name, url.host))
			return all[i];
		if (text_eq(all[i]->address, url.host)) {
			found = all[i];
			matches++;
		}
	}
	return matches == 1 ? found : NULL;
}

/* Returns its entry in etcd/members, or NULL. An external etcd has none. */
static const struct etcd_record_member *find_entry(
	const struct member_parts *parts, const struct etcd_member *listed)
{
	const struct etcd_members_record *members =
		parts->cluster ? cluster_members(parts->cluster) : NULL;

	for (size_t i = 0; members && i < members->n; i++) {
		if (members->at[i].id == listed->id)
			return &members->at[i];
	}
	return NULL;
}

/* NULL: it is not known to run on a member's server. */
static const struct roster_member *find_host(
	const struct member_parts *parts, const struct etcd_member *listed)
{
	const struct roster *roster = member_roster(parts->member);
	const struct etcd_record_member *entry = find_entry(parts, listed);

	if (!parts->cluster)
		return find_external_host(roster, listed);
	return entry ? roster_find(roster, entry->host) : NULL;
}

/* ---- states ---- */

/* The leader writes etcd/members some seconds after a voter has moved. A round may have read etcd's own list since. */
static bool is_misplaced(const struct etcd_record_member *entry, const struct etcd_member *listed)
{
	return local_etcd_is_misplaced(entry->peer, entry->client) ||
	       local_etcd_is_misplaced(listed->peer, listed->client);
}

struct server_circumstances stop_voters_circumstances(
	const struct member_parts *parts, const struct etcd_seen *seen)
{
	const struct roster_member *host = find_host(parts, &seen->listed);
	const struct etcd_record_member *entry = find_entry(parts, &seen->listed);
	struct server_circumstances c = {
		.answered_at = seen->answered_at,
		.learner = seen->listed.learner,
		.built_in = parts->cluster,
		.quorum = member_quorum(parts->member),
		.misplaced = entry && is_misplaced(entry, &seen->listed),
	};

	if (!host)
		return c;
	c.host = host->is_active ? SERVER_HOST_ACTIVE : SERVER_HOST_OFFLINE;
	c.host_since = host->since;
	c.restarts = c.built_in && text_eq(cluster_members(parts->cluster)->restart, host->name);
	return c;
}

static void gather(const struct runtime *rt, const struct member_parts *parts, bool promise,
	const char *const *names, size_t n, struct stopping_etcd *ret)
{
	const struct etcd_seen *seen;

	*ret = (struct stopping_etcd){.external = !rt->identity->bundle->own_etcd};
	seen = etcd_health_members(health_table(parts->health), &ret->n);
	for (size_t i = 0; i < ret->n; i++) {
		const struct roster_member *host = find_host(parts, &seen[i].listed);
		struct stopping_etcd_member *m = &ret->at[i];
		const char *name = host ? host->name : seen[i].listed.name;
		struct server_circumstances c = stop_voters_circumstances(parts, &seen[i]);
		struct server_assessment assessment;

		snprintf(m->name, sizeof(m->name), "%s", *name ? name : "an unnamed server");
		m->learner = seen[i].listed.learner;
		if (ret->external)
			snprintf(m->id, sizeof(m->id), "%" PRIx64, seen[i].listed.id);
		m->unreached = seen[i].verdict.unreached;
		for (size_t k = 0; host && k < n; k++)
			m->stops |= text_eq(names[k], host->name);
		c.holds_stop = host && !m->stops && orders_stop(parts->orders, host->name);
		assessment = server_verdict_assess(&seen[i].verdict, &c);
		m->state = promise ? assessment.for_promise : assessment.for_warning;
	}
}

void stop_voters_gather(const struct runtime *rt, const struct member_parts *parts,
	const char *const *names, size_t n, struct stopping_etcd *ret)
{
	gather(rt, parts, true, names, n, ret);
}

int stop_voters_check(const struct runtime *rt, const struct member_parts *parts,
	const char *const *names, size_t n, struct err *err)
{
	struct stopping_etcd etcd;

	gather(rt, parts, false, names, n, &etcd);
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
