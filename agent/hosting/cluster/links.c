#include "config.h"
#include "cluster/links.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "cluster/cluster.h"
#include "cluster/local.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "health/health.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/reach.h"

struct probe {
	struct links *links;
	struct reach *reach;
	struct etcd_cluster_call *call;
	struct links_failure result;
};

struct links {
	struct probe at[2 * ETCD_RECORD_MEMBERS_MAX];
	size_t n, pending;
	struct loop_defer *end;
	/* For an external etcd. */
	struct etcd_health *table;
	struct etcd_health_request *round;
	char *unusable;
};

static void probe_end(struct probe *p, const char *error)
{
	if (error)
		err_set(&p->result.error, 0, "%s", error);
	if (--p->links->pending == 0)
		loop_defer_schedule(p->links->end);
}

static void probe_on_reached(int rc, const char *why, const char *host UNUSED, int port, void *arg)
{
	struct probe *p = arg;

	p->result.port = port;
	p->result.rc = rc;
	probe_end(p, rc < 0 ? why : NULL);
}

static void probe_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct probe *p = arg;

	p->call = NULL;
	probe_end(p, result->outcome == ETCD_OK ? NULL : result->text);
}

/* client: it asks for the status. NULL: it only connects. */
static void links_add(
	struct links *l, struct loop *loop, struct etcd *client, const char *host, const char *url)
{
	const struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_STATUS, .at = url, .timeout = REACH_TIMEOUT};
	const char *address = url_after_scheme(url);
	struct probe *p = &l->at[l->n];

	if (!address || !etcd_health_may_ask(url, true))
		return;
	l->pending = ++l->n;
	p->links = l;
	snprintf(p->result.member, sizeof(p->result.member), "%s", host);
	if (client)
		p->call = etcd_cluster_ask(client, &request, probe_on_status, p);
	else
		p->reach = reach_new(loop, &address, 1, 1, probe_on_reached, p);
}

struct links *links_new(struct loop *loop, struct member *member, const struct cluster *cluster,
	bool thorough, void (*done)(void *arg), void *arg)
{
	struct links *l = xcalloc(1, sizeof(*l));

	l->end = loop_defer_new(loop, done, arg);
	for (size_t i = 0; cluster && i < cluster_members(cluster)->n; i++) {
		const struct etcd_record_member *m = &cluster_members(cluster)->at[i];
		const struct roster_member *host = roster_find(member_roster(member), m->host);
		CLEANUP(freep) char *peer = local_etcd_listening_url(m->peer, m->client);

		if (!*m->client || !host || !host->is_active ||
			text_eq(m->host, member_name(member)))
			continue;
		if (cluster_etcd_runs(cluster))
			links_add(l, loop, NULL, m->host, peer);
		if (!m->learner && (thorough || cluster_etcd_runs(cluster)))
			links_add(
				l, loop, thorough ? member_etcd(member) : NULL, m->host, m->client);
	}
	if (!l->n)
		loop_defer_schedule(l->end);
	return l;
}

static void links_on_round(const char *why UNUSED, void *arg)
{
	struct links *l = arg;

	l->round = NULL;
	l->unusable = etcd_health_unusable(l->table);
	loop_defer_schedule(l->end);
}

struct links *links_ask(struct loop *loop, struct member *member, const struct cluster *cluster,
	const struct health *health, void (*done)(void *arg), void *arg)
{
	struct links *l;

	if (cluster)
		return links_new(loop, member, cluster, true, done, arg);
	l = xcalloc(1, sizeof(*l));
	l->end = loop_defer_new(loop, done, arg);
	l->table = health_table(health);
	l->round = etcd_health_request(l->table, ETCD_ROUND_BRIEF, links_on_round, l);
	return l;
}

void links_free(struct links *l)
{
	if (!l)
		return;
	for (size_t i = 0; i < l->n; i++) {
		reach_free(l->at[i].reach);
		etcd_cluster_cancel(l->at[i].call);
	}
	etcd_health_cancel(l->round);
	free(l->unusable);
	loop_defer_free(l->end);
	free(l);
}

const struct links_failure *links_failure(const struct links *l, size_t index)
{
	for (size_t i = 0; i < l->n; i++) {
		if (*l->at[i].result.error.text && index-- == 0)
			return &l->at[i].result;
	}
	return NULL;
}

char *links_unreached(const struct links *l)
{
	const struct links_failure *failure;
	char *names = xstrdup_null(l->unusable);

	for (size_t i = 0; (failure = links_failure(l, i)); i++)
		stopping_add_name(&names, failure->member);
	return names;
}
