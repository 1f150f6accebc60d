#include "config.h"
#include "cluster/endpoints.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "cluster/host_address.h"
#include "cluster/local.h"
#include "peers/places.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/worker.h"
#include "log/report.h"
#include "member/member.h"
#include "model/keys.h"
#include "trust/bundle.h"
#include "trust/seal.h"

struct cluster_endpoints {
	struct cluster_endpoints_config config;
	char *keys;  /* that the client's certificates were made from */
	char *urls;  /* that the client uses */
	usec_t made; /* wall time; the client's certificate was made then */
	struct worker_job *job;
	bool unsaved;
	bool failed; /* the bundle could not be written */
	struct report *trouble;
};

/* It is tried again at each look, for as long as the disk is full. */
static void endpoints_report(struct cluster_endpoints *e, int rc, const char *why)
{
	CLEANUP(freep) char *text = NULL;

	if (e->failed == (rc < 0))
		return;
	e->failed = rc < 0;
	text = rc < 0 ? xasprintf("cannot save the current etcd endpoints: %s", why)
		      : xstrdup("the current etcd endpoints have now been saved");
	report_change(e->trouble, e->failed, text);
}

static void endpoints_on_saved(int rc, const char *why, void *arg)
{
	struct cluster_endpoints *e = arg;

	e->job = NULL;
	e->unsaved |= rc < 0;
	endpoints_report(e, rc, why);
}

static void endpoints_save(struct cluster_endpoints *e)
{
	const struct cluster_endpoints_config *c = &e->config;
	struct writes *writes;
	struct err err = {""};
	int rc;

	if (!e->unsaved || e->job || c->busy(c->arg))
		return;
	e->unsaved = false;
	/* tells other members which of two bundles is the later one */
	if (member_view_age(c->member) != USEC_NEVER)
		c->rt->identity->bundle->revision = replica_revision(member_replica(c->member));
	rc = identity_bundle_save(c->rt->identity, c->rt->conf->paths.config_dir, &writes, &err);
	if (rc < 0)
		endpoints_report(e, rc, err.text);
	else
		e->job = worker_write(c->rt->worker, writes, endpoints_on_saved, e);
}

/* Everything that the client's certificates are made from, as a text to compare. */
static char *endpoints_describe_keys(const struct runtime *rt)
{
	const struct bundle *bundle = rt->identity->bundle;
	CLEANUP(freep) char *setup = local_etcd_setup_text(rt->conf, bundle, "");
	char issuer[SEAL_KEY_ID_LEN + 1] = "";

	(void)seal_key_id(bundle->key, issuer, NULL);
	return xasprintf("%s %s", issuer, setup);
}

static char *endpoints_describe_urls(const struct bundle *bundle)
{
	char *text = xstrdup("");

	for (size_t i = 0; i < bundle->endpoint_count; i++) {
		CLEANUP(freep) char *before = text;

		text = xasprintf("%s %s", before, bundle->endpoints[i]);
	}
	return text;
}

/* A new certificate replaces every connection, so other endpoints alone don't get one. All members learn of them at the
 * same moment, and on busy servers so many handshakes outlast the timeouts of writes and keepalives. */
static void endpoints_use(struct cluster_endpoints *e)
{
	const struct cluster_endpoints_config *c = &e->config;
	usec_t now = clock_wall();
	CLEANUP(freep) char *keys = endpoints_describe_keys(c->rt);
	CLEANUP(freep) char *urls = endpoints_describe_urls(c->rt->identity->bundle);
	bool renew = !text_eq(keys, e->keys) || cluster_certificate_is_old(e->made, now);
	struct err err = {""};
	int rc;

	if (!renew && text_eq(urls, e->urls))
		return;
	rc = renew ? member_reconfigure(c->member, c->rt->conf, &err)
		   : member_update_endpoints(c->member, c->rt->conf, &err);
	if (rc < 0) {
		CLEANUP(freep)
		char *text = xasprintf("cannot use the current etcd endpoints: %s", err.text);

		report_change(e->trouble, true, text);
		return;
	}
	free(e->keys);
	e->keys = TAKE(keys);
	free(e->urls);
	e->urls = TAKE(urls);
	if (renew)
		e->made = now;
}

static bool endpoints_same(const struct bundle *bundle, char *const *urls, size_t n)
{
	for (size_t i = 0; i < n && i < bundle->endpoint_count; i++) {
		if (!text_eq(bundle->endpoints[i], urls[i]))
			return false;
	}
	return n == bundle->endpoint_count;
}

static void endpoints_set(struct cluster_endpoints *e, char *const *urls, size_t n)
{
	struct bundle *bundle = e->config.rt->identity->bundle;

	if (n == 0 || endpoints_same(bundle, urls, n))
		return;
	while (bundle->endpoint_count)
		free(bundle->endpoints[--bundle->endpoint_count]);
	for (size_t i = 0; i < n; i++)
		bundle_add_endpoint(bundle, urls[i]);
	log_info("etcd", "the database is on %zu server%s; first endpoint: %s", n,
		n == 1 ? "" : "s", bundle->endpoints[0]);
	e->unsaved = true;
}

static enum host_list_age endpoints_list_age(const struct cluster_endpoints *e)
{
	const struct replica *replica = member_replica(e->config.member);
	bool current = replica_age(replica) == 0;

	if (member_view_age(e->config.member) == USEC_NEVER ||
		(!current && e->config.rt->identity->bundle->revision > replica_revision(replica)))
		return HOST_LIST_OUTDATED;
	return current || member_quorum(e->config.member) ? HOST_LIST_LIVE : HOST_LIST_CACHED;
}

/* A voter with a new etcd.client_port listens at the former one until the leader restarts it. Members need both: without
 * the only voter their leases would end. */
static void endpoints_add_ports(const struct cluster_endpoints_config *c,
	const struct etcd_record_member *m, char **urls, size_t *n)
{
	CLEANUP(freep) char *key = xasprintf(KEY_ETCD_HOSTS "%s", m->host);
	CLEANUP(freep) char *address = local_etcd_url_address(m->client);
	const struct store_kv *kv = replica_get(member_replica(c->member), key);
	struct etcd_host_record host = {0};

	if (text_eq(m->host, c->rt->identity->name))
		host.client_port = c->rt->conf->etcd.client_port;
	if (kv && !host.client_port)
		(void)etcd_host_decode(&host, kv->value, kv->value_len, NULL);
	if (m->learner || !*m->host || !address || !host.client_port)
		return;
	CLEANUP(freep) char *next = local_etcd_url(address, host.client_port);
	if (!text_eq(next, m->client)) {
		host_address_add_url(urls, n, m->client);
		host_address_add_url(urls, n, next);
	}
}

void cluster_endpoints_update(struct cluster_endpoints *e,
	const struct etcd_members_record *members, const struct host_address *address)
{
	const struct cluster_endpoints_config *c = &e->config;
	char *urls[ETCD_RECORD_MEMBERS_MAX];
	size_t n = host_address_endpoints(
		address, c->rt->conf, c->rt->identity, members, endpoints_list_age(e), urls);

	for (size_t i = 0; i < members->n && *address->serving; i++)
		endpoints_add_ports(c, &members->at[i], urls, &n);
	endpoints_set(e, urls, n);
	while (n)
		free(urls[--n]);
	endpoints_use(e);
	if (places_update(c->rt->identity->bundle, member_roster(c->member), c->rt->identity->name))
		e->unsaved = true;
	endpoints_save(e);
}

void cluster_endpoints_move(struct cluster_endpoints *e, const char *address)
{
	CLEANUP(freep) char *own = local_etcd_url(address, e->config.rt->conf->etcd.client_port);

	endpoints_set(e, &own, 1);
	endpoints_use(e);
	endpoints_save(e);
}

struct cluster_endpoints *cluster_endpoints_new(const struct cluster_endpoints_config *config)
{
	struct cluster_endpoints *e = xcalloc(1, sizeof(*e));

	e->config = *config;
	e->keys = endpoints_describe_keys(config->rt);
	e->urls = endpoints_describe_urls(config->rt->identity->bundle);
	e->made = clock_wall();
	e->trouble = report_new(config->rt->loop, "etcd", 0);
	return e;
}

void cluster_endpoints_free(struct cluster_endpoints *e)
{
	if (!e)
		return;
	worker_forget(e->job);
	report_free(e->trouble);
	free(e->keys);
	free(e->urls);
	free(e);
}
