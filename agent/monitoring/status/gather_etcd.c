/*
 * The facts about etcd: from this member's own polls, which need no quorum, and from what the servers have written about
 * their built-in etcd.
 */
#include "config.h"
#include "status/gather.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/local.h"
#include "cluster/disk.h"
#include "cluster/reach.h"
#include "cluster/revoked.h"
#include "cluster/snapshots.h"
#include "cluster/versions.h"
#include "conf/conf.h"
#include "copy/invalid_keys.h"
#include "copy/replica.h"
#include "etcd/care.h"
#include "etcd/health.h"
#include "health/health.h"
#include "identity/identity.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/natsort.h"
#include "status/stop_voters.h"
#include "status/survivor.h"

/* Assesses a server, and counts it if it is one of facts.etcd.voters. */
static struct server_assessment gather_assess(
	struct facts *f, const struct server_verdict *verdict, struct server_circumstances c)
{
	struct server_assessment assessment;

	c.voters = f->etcd.voters;
	c.quorum = f->quorum;
	assessment = server_verdict_assess(verdict, &c);
	if (!c.learner) {
		f->etcd.working += assessment.counted >= ETCD_STATE_BEHIND;
		f->etcd.unknown += assessment.counted == ETCD_STATE_UNKNOWN;
	}
	return assessment;
}

static void gather_external_server(struct facts *f, const struct etcd_seen *seen)
{
	const struct server_circumstances c = {.learner = seen->listed.learner};
	const enum server_state state = gather_assess(f, &seen->verdict, c).state;

	if (f->etcd.n_servers == ARRAY_SIZE(f->etcd.servers))
		return;
	f->etcd.servers[f->etcd.n_servers++] = (struct etcd_server_facts){
		.name = seen->listed.name,
		.url = seen->listed.client,
		.role = seen->listed.learner ? "learner" : "voter",
		.state = server_state_word(state),
	};
}

static int gather_compare_servers(const void *x, const void *y)
{
	const struct etcd_server_facts *a = x, *b = y;

	return natsort_compare(a->name, b->name);
}

/* Until the list of its members has been read, each endpoint stands for one. */
static void gather_external(struct gather *g)
{
	struct facts *f = &g->facts;
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(health_table(g->env->parts->health), &n);
	struct etcd_status client;

	etcd_status(member_etcd(g->member), &client);
	f->etcd.external = true;
	f->etcd.voters = (unsigned)(n ? n : client.n);
	for (size_t i = 0; i < n; i++)
		f->etcd.voters -= seen[i].listed.learner;
	for (size_t i = 0; i < n; i++)
		gather_external_server(f, &seen[i]);
	qsort(f->etcd.servers, f->etcd.n_servers, sizeof(*f->etcd.servers), gather_compare_servers);
	for (size_t i = 0; !n && i < client.n; i++) {
		gather_assess(f, &(struct server_verdict){0}, (struct server_circumstances){0});
		f->etcd.servers[f->etcd.n_servers++] =
			(struct etcd_server_facts){"", client.endpoints[i].url, "", "unknown"};
	}
	for (size_t i = 0; i < f->n_members; i++)
		f->members[i].etcd_role = ETCD_ROLE_EXTERNAL;
}

/* ---- the members of the built-in etcd ---- */

static bool gather_is_dead(const struct etcd_health *health, const struct etcd_record_member *m)
{
	const struct etcd_dead *dead;
	size_t n = etcd_health_dead(health, &dead);

	for (size_t i = 0; i < n; i++) {
		if (text_eq(dead[i].url, m->client))
			return true;
	}
	return false;
}

static bool gather_host_is_up(const struct gather *g, const char *host)
{
	const struct cluster *cluster = g->env->parts->cluster;

	if (text_eq(host, g->facts.name))
		return cluster_etcd_runs(cluster) && !*cluster_trouble(cluster);
	return survivor_probed(g->survivor, host) == SURVIVOR_ANSWERS;
}

static void gather_voters(struct gather *g, const struct etcd_members_record *members)
{
	struct etcd_facts *etcd = &g->facts.etcd;

	for (size_t i = 0; i < members->n; i++)
		etcd->voters += !members->at[i].learner;
	for (size_t i = 0; i < members->n; i++) {
		const struct etcd_record_member *one = &members->at[i];
		struct member_facts *m = gather_find(g, one->host);
		const struct etcd_seen *seen =
			etcd_health_find(health_table(g->env->parts->health), one->id);
		struct server_circumstances c = stop_voters_circumstances(g->env->parts, seen);
		enum etcd_state state;

		c.learner = one->learner;
		c.host_is_up = gather_host_is_up(g, one->host);
		state = gather_assess(&g->facts, &seen->verdict, c).shown;
		if (c.misplaced && !c.learner)
			etcd->misplaced = gather_keep(g, xstrdup(one->host));
		if (m) {
			m->etcd_role = one->learner ? ETCD_ROLE_LEARNER : ETCD_ROLE_VOTER;
			m->etcd_state = state;
			m->etcd_address = gather_keep(
				g, local_etcd_url_address(*one->client ? one->client : one->peer));
		}
	}
}

/* True: there is no alarm, and only the etcd of offline members does not answer. Their findings say enough. */
static bool gather_only_offline(const struct gather *g, const struct etcd_members_record *members)
{
	const struct etcd_health *health = health_table(g->env->parts->health);
	const struct etcd_dead *dead;
	size_t offline = 0;

	if (g->facts.etcd.alarm || g->facts.etcd.fault)
		return false;
	for (size_t i = 0; i < members->n; i++) {
		const struct member_facts *m = gather_find(g, members->at[i].host);

		offline += m && !m->active && gather_is_dead(health, &members->at[i]);
	}
	return offline == etcd_health_dead(health, &dead);
}

/* ---- what the servers have written ---- */

struct host_reading {
	struct gather *g;
	struct etcd_versions versions;
	bool wanted; /* too few servers keep the database */
};

static void gather_on_host(const struct store_kv *kv, void *arg)
{
	const struct host_reading *r = arg;
	size_t folder = strlen(KEY_ETCD_HOSTS);
	CLEANUP(freep) char *name = xstrndup(kv->key + folder, kv->key_len - folder);
	struct member_facts *m = gather_find(r->g, name);
	struct etcd_host_record host;
	struct err why = {""};

	if (!m || !m->active || etcd_host_decode(&host, kv->value, kv->value_len, NULL) < 0)
		return;
	if (*host.running && host.disk_ms > DISK_SLOW / USEC_PER_MSEC)
		m->etcd_slow_ms = (size_t)host.disk_ms;
	if (*host.trouble)
		m->etcd_error = gather_keep(r->g, xstrdup(host.trouble));
	if (!m->eligible || *host.running || *host.trouble)
		return;
	if (*host.installed && etcd_version_check(host.installed, &r->versions, &why) < 0)
		m->etcd_unable = gather_keep(r->g, xstrdup(why.text));
	else if (r->wanted && *host.unable && !text_eq(host.unable, CLUSTER_REACH_TESTING))
		m->etcd_unable = gather_keep(r->g, xstrdup(host.unable));
}

static void gather_hosts(struct gather *g, const struct cluster *cluster)
{
	const struct etcd_members_record *members = cluster_members(cluster);
	struct replica *replica = member_replica(g->member);
	struct host_reading reading = {.g = g, .wanted = members->n < 3};
	struct member_facts *self = gather_find(g, g->facts.name);

	/* Without quorum no server can withdraw an error that was fixed. This one knows its own. */
	if (!g->facts.quorum) {
		if (self && !text_eq(cluster_trouble(cluster), g->facts.waits_for))
			self->etcd_error = gather_nonempty(cluster_trouble(cluster));
		return;
	}
	reading.versions = cluster_versions(replica, members);
	replica_each_below(replica, KEY_ETCD_HOSTS, gather_on_host, &reading);
}

static bool gather_alarm(const struct etcd_health *health)
{
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(health, &n);

	for (size_t i = 0; i < n; i++) {
		if (etcd_care_remedy(seen[i].status.errors))
			return true;
	}
	return false;
}

static void gather_on_invalid(const char *key, const char *why, void *arg)
{
	struct gather *g = arg;

	if (g->facts.depends.invalid_key)
		return;
	g->facts.depends.invalid_key =
		gather_keep(g, xasprintf("%s%s", member_prefix(g->member), key));
	g->facts.depends.invalid_why = gather_keep(g, xstrdup(why));
}

/* Secrets in clear are invalid, too, and have a row of their own. */
static void gather_invalid(struct gather *g, const struct db *db)
{
	size_t n = db ? db_invalid(db) - db_clear_secrets(db) : 0;

	g->facts.depends.invalid_keys = n + member_invalid_keys(g->member);
	if (n && n <= INVALID_KEYS_MAX && !db_clear_secrets(db))
		db_each_invalid(db, gather_on_invalid, g);
}

void gather_etcd(struct gather *g)
{
	const struct cluster *cluster = g->env->parts->cluster;
	struct replica *replica = member_replica(g->member);
	struct etcd_facts *etcd = &g->facts.etcd;
	size_t revoked = revoked_count(replica);

	etcd->wanted = (unsigned)g->env->rt->conf->etcd.voters;
	etcd->error = health_etcd(g->env->parts->health);
	etcd->alarm = g->env->rt->identity->bundle->own_etcd &&
		      gather_alarm(health_table(g->env->parts->health));
	etcd->fault = health_has_fault(g->env->parts->health);
	etcd->revoked = revoked >= REVOKED_MANY ? revoked : 0;
	etcd->clear_secrets = replica_db(replica) ? db_clear_secrets(replica_db(replica)) : 0;
	gather_invalid(g, replica_db(replica));
	if (!g->env->rt->identity->bundle->own_etcd)
		gather_external(g);
	if (!cluster)
		return;
	gather_voters(g, cluster_members(cluster));
	gather_hosts(g, cluster);
	if (gather_only_offline(g, cluster_members(cluster)))
		etcd->error = NULL;
	if (snapshots_overdue(cluster_snapshots(cluster)))
		etcd->snapshot_overdue = snapshots_trouble(cluster_snapshots(cluster));
}
