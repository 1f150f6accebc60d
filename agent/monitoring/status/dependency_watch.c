#include "config.h"
#include "status/dependency_watch.h"

#include <inttypes.h>
#include <string.h>

#include "api/logins.h"
#include "api/server.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/snapshots.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "etcd/health.h"
#include "etcd/usage.h"
#include "follow/follow.h"
#include "hardware/hardware.h"
#include "hardware/outcome_watch.h"
#include "health/health.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "join/join_listener.h"
#include "member/member.h"
#include "member/moving.h"
#include "member/renewal.h"
#include "model/db.h"
#include "model/keys.h"
#include "record/orders.h"
#include "status/gather.h"
#include "status/local_files.h"
#include "status/neighbours.h"

/* Shorter than the period of the findings: it takes two of them in a row. */
#define BEHIND_MIN (4 * USEC_PER_SEC)

struct dependency_watch {
	const struct status_env *env;
	struct neighbours *neighbours;
	struct local_files *files;
	struct replica_listener listener;
	int64_t pulse; /* its mod_revision */
	/* 0: it is not so */
	usec_t behind_since, no_pulse_since, etcd_error_since, hardware_error_since;
	struct certificate_facts authority;
};

/* For how long the condition has held at each call. */
static usec_t watch_age(const struct dependency_watch *w, usec_t *since, bool holds)
{
	usec_t now = loop_now(w->env->rt->loop);

	*since = !holds ? 0 : *since ? *since : now;
	return holds ? now - *since : 0;
}

/* ---- etcd ---- */

static void watch_on_revision(int64_t revision UNUSED, void *arg)
{
	struct dependency_watch *w = arg;
	const struct store_kv *kv = replica_get(member_replica(w->env->parts->member), KEY_PULSE);

	if (!kv || kv->mod_revision == w->pulse)
		return;
	w->pulse = kv->mod_revision;
	w->no_pulse_since = loop_now(w->env->rt->loop);
}

/* A member that can't write can't share that either, so each one watches the pulse itself. */
static void watch_writes(struct dependency_watch *w, struct gather *g)
{
	bool expected = g->facts.quorum && roster_leader_member(member_roster(g->member)) &&
			!moving_why(member_moving(g->member)) && !member_view_age(g->member);

	g->facts.depends.pulse_age = watch_age(w, &w->no_pulse_since, expected);
	/* sharing this finding is the write that ends it */
	g->facts.depends.write_error = etcd_write_error(member_etcd(g->member));
	if (g->facts.quorum && !g->facts.depends.write_error)
		g->facts.depends.refusal = etcd_repeated_refusal(member_etcd(g->member));
	g->facts.depends.watch_error = etcd_watch_error(member_etcd(g->member));
}

/* Each write wakes all members, so one without etcd shares its links only if few are left. */
static void watch_links(struct dependency_watch *w, struct gather *g)
{
	const struct cluster *cluster = w->env->parts->cluster;
	/* there is no cluster during a rescue */
	const char *names = cluster ? gather_keep(g, neighbours_unreached(w->neighbours)) : NULL;
	struct own_facts *own = &g->facts.own;
	unsigned voters = 0, reached = 0, lost = 0;

	for (size_t i = 0; names && i < cluster_members(cluster)->n; i++) {
		const struct etcd_record_member *m = &cluster_members(cluster)->at[i];

		voters += !m->learner;
		lost += !m->learner && stopping_has_name(names, m->host);
		reached += !m->learner && !stopping_has_name(names, m->host) &&
			   !text_eq(m->host, g->facts.name);
	}
	if (names && (cluster_etcd_runs(cluster) || 2 * lost > voters))
		own->unreached = names;
	/* If the voters accept connections but answer no poll, only small packets pass. A closed port has a finding of its own. */
	own->behind = g->facts.quorum &&
		      ((lost && !reached && !g->facts.depends.ports[PORT_ETCD].member) ||
			      member_view_age(g->member) > BEHIND_MIN);
	/* the last poll may be of an outage that is over */
	if (own->behind && !w->behind_since)
		etcd_health_refresh(health_table(w->env->parts->health));
	own->behind = watch_age(w, &w->behind_since, own->behind) >= BEHIND_MIN;
}

/* The agents shrink the file of the built-in etcd themselves, so only what is in use counts there. */
static void watch_quota(const struct dependency_watch *w, struct gather *g)
{
	const struct etcd_space *space = etcd_usage_space(health_usage(w->env->parts->health));

	g->facts.depends.etcd_quota = member_leads(g->member) ? space->quota : 0;
	g->facts.depends.etcd_size =
		w->env->rt->identity->bundle->own_etcd ? space->used : space->size;
}

static void watch_builtin_etcd(struct dependency_watch *w, struct gather *g)
{
	const struct cluster *cluster = w->env->parts->cluster;
	struct dependencies *d = &g->facts.depends;
	CLEANUP(freep) char *key = xasprintf(KEY_ETCD_HOSTS "%s", g->facts.name);
	const struct store_kv *kv = replica_get(member_replica(g->member), key);
	struct etcd_host_record host;

	/* without quorum, and with an error in the server's record, the rows of that record report it */
	d->etcd_error =
		cluster && g->facts.quorum ? gather_nonempty(cluster_trouble(cluster)) : NULL;
	if (d->etcd_error && kv && etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0 &&
		(*host.trouble || text_eq(host.unable, d->etcd_error)))
		d->etcd_error = NULL;
	d->etcd_error_age = watch_age(w, &w->etcd_error_since, d->etcd_error);
	if (cluster && snapshots_failing(cluster_snapshots(cluster)))
		d->snapshot_error = snapshots_trouble(cluster_snapshots(cluster));
}

/* The agents renew the certificates of the built-in etcd themselves. */
static void watch_external_etcd(const struct dependency_watch *w, struct gather *g)
{
	struct etcd_status status;

	static_assert(ETCD_ENDPOINTS_MAX <= ENDPOINT_FACTS_MAX, "each endpoint has its facts");
	if (w->env->rt->identity->bundle->own_etcd)
		return;
	etcd_poll_certificates(member_etcd(g->member));
	etcd_status(member_etcd(g->member), &status);
	for (size_t i = 0; i < status.n; i++) {
		const struct etcd_endpoint_status *e = &status.endpoints[i];

		g->facts.depends.endpoints[i] =
			(struct endpoint_facts){e->url, {e->not_before, e->not_after}};
	}
}

/* ---- this server ---- */

static void watch_certificates(const struct dependency_watch *w, struct dependencies *d)
{
	const struct cert *own = w->env->rt->identity->facts;
	struct renewal *renewal = w->env->renewal;

	d->certificates[CERTIFICATE_CA] = w->authority;
	d->renewal_error = renewal_error(renewal);
	if (own)
		d->certificates[CERTIFICATE_MEMBER] =
			(struct certificate_facts){own->not_before, own->not_after};
	/* its own timer takes an hour to notice a clock that was set */
	if (own && cert_renewal_due(own, d->wall))
		renewal_consider(renewal);
}

static void watch_outcomes(const struct outcome_report *outcomes, struct gather *g)
{
	const struct outcome_verdict *nodes = &outcomes->nodes;
	struct dependencies *d = &g->facts.depends;

	if (outcomes->was_full && !outcomes->logs_error)
		d->logs_stopped = outcomes->disk.folder;
	if (nodes->failing) {
		d->failing_node = nodes->node;
		d->failing_error = nodes->error;
	}
	if (nodes->consoles_down)
		d->consoles_down = gather_keep(
			g, xasprintf("%" PRIu64 " of %" PRIu64 " consoles %s not connected: %s",
				   nodes->consoles_down, nodes->consoles,
				   nodes->consoles_down == 1 ? "is" : "are", nodes->down_nodes));
	if (nodes->failed)
		d->requests_failed = gather_keep(
			g, xasprintf("%" PRIu64 " of %" PRIu64 " recently tried BMCs failed: %s",
				   nodes->failed, nodes->requested, nodes->failed_nodes));
}

static void watch_hardware(struct dependency_watch *w, struct gather *g)
{
	const struct member_parts *parts = w->env->parts;
	const struct db *db = replica_db(member_replica(g->member));
	struct dependencies *d = &g->facts.depends;
	const struct follow *follow = hardware_follower(parts->hardware);
	const struct outcome_report *outcomes = hardware_outcomes(parts->hardware);
	bool set_up = hardware_is_set_up(parts->hardware);

	d->log_disk = outcomes->disk;
	if (!orders_outage(parts->orders, g->facts.name))
		watch_outcomes(outcomes, g);
	if (set_up && !orders_outage(parts->orders, g->facts.name))
		d->hardware_error = hardware_warning(parts->hardware);
	d->hardware_error_age = watch_age(w, &w->hardware_error_since, d->hardware_error);
	d->confluent_unused = d->confluent_unused && !set_up;
	d->managed = d->confluent_unused && db ? db_managed_count(db, g->facts.name) : 0;
	d->bridge_outdated = follow && follow_bridge_is_outdated(follow);
}

void dependency_watch_gather(struct dependency_watch *w, struct gather *g)
{
	const struct runtime *rt = w->env->rt;
	const struct member_parts *parts = w->env->parts;
	struct dependencies *d = &g->facts.depends;

	d->wall = clock_wall();
	d->prefix = member_prefix(g->member);
	d->key_missing = keyring_behind(parts->keyring);
	d->listen_error = join_listener_error(parts->join_listener);
	d->socket_taken =
		api_server_listens(w->env->api) || rt->stopping ? NULL : rt->conf->paths.socket;
	d->reload_error = gather_nonempty(rt->reload_error.text);
	d->needs_restart = gather_nonempty(rt->needs_restart.text);
	d->roles_error = logins_rules_error(api_server_logins(w->env->api));
	d->roles_mistake = logins_rules_mistake(api_server_logins(w->env->api));
	neighbours_facts(w->neighbours, d);
	local_files_facts(w->files, &g->facts);
	watch_writes(w, g);
	watch_links(w, g);
	watch_quota(w, g);
	watch_builtin_etcd(w, g);
	watch_external_etcd(w, g);
	watch_certificates(w, d);
	watch_hardware(w, g);
}

struct local_files *dependency_watch_files(const struct dependency_watch *w)
{
	return w->files;
}

struct neighbours *dependency_watch_neighbours(const struct dependency_watch *w)
{
	return w->neighbours;
}

/* ---- life ---- */

struct dependency_watch *dependency_watch_new(const struct status_env *env)
{
	struct dependency_watch *w = xcalloc(1, sizeof(*w));
	CLEANUP(cert_freep) struct cert *ca = NULL;

	w->env = env;
	w->neighbours = neighbours_new(env->rt, env->parts);
	w->files = local_files_new(env);
	w->listener = (struct replica_listener){.fn = watch_on_revision, .arg = w};
	replica_listen(member_replica(env->parts->member), &w->listener);
	if (cert_parse(&ca, env->rt->identity->bundle->ca_certificate, NULL) == 0)
		w->authority = (struct certificate_facts){ca->not_before, ca->not_after};
	return w;
}

void dependency_watch_free(struct dependency_watch *w)
{
	if (!w)
		return;
	list_del(&w->listener.link);
	local_files_free(w->files);
	neighbours_free(w->neighbours);
	free(w);
}
