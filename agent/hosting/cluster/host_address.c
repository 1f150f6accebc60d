#include "config.h"
#include "cluster/host_address.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "identity/own_address.h"

static void address_set(char ret[ETCD_RECORD_URL_MAX], const char *address)
{
	snprintf(ret, ETCD_RECORD_URL_MAX, "%s", address ? address : "");
}

static void address_of_setup(const char *setup, char ret[ETCD_RECORD_URL_MAX])
{
	snprintf(ret, ETCD_RECORD_URL_MAX, "%.*s", (int)strcspn(setup, " "), setup);
	if (!conf_is_ip(ret))
		*ret = '\0';
}

void host_address_init(struct host_address *a, const char *setup)
{
	*a = (struct host_address){0};
	address_of_setup(setup, a->last);
}

void host_address_open(struct host_address *a, const char *to)
{
	address_set(a->last, to);
	address_set(a->text, to);
}

static const struct etcd_record_member *address_entry(
	const struct etcd_members_record *members, const struct identity *identity)
{
	for (size_t i = 0; i < members->n; i++) {
		if (text_eq(members->at[i].host, identity->name))
			return &members->at[i];
	}
	return NULL;
}

/* ---- the address ---- */

static bool address_is_shared(const struct host_address_facts *f)
{
	for (size_t i = 0; i < f->members->n; i++) {
		const struct etcd_record_member *m = &f->members->at[i];

		if (!text_eq(m->host, f->identity->name) && !conf_url_is_loopback(m->peer))
			return true;
	}
	return false;
}

/* Returns where the other members know this server's etcd, or "". first: the address of the bundle's first endpoint.
 *
 * The list is the best source, but it may be missing, or still have the private address. The first join changes etcd's
 * files, then the bundle, then the list, and a power failure can take the last write of the bundle and of the cache. */
static const char *address_former(
	const struct host_address *a, const struct host_address_facts *f, const char *first)
{
	bool unknown = f->members->n == 0;

	if (!unknown && !conf_host_is_loopback(a->listed))
		return a->listed;
	if (*a->last && !conf_host_is_loopback(a->last))
		return a->last;
	/* etcd 3.6 may list the founder at its first address again, see core/etcd_version.h. */
	if (address_is_shared(f))
		return "";
	if (f->members->n == 1 || (unknown && text_eq(first, local_etcd_private_address(f->conf))))
		return first;
	return a->listed;
}

void host_address_evidence(struct host_address *a, const struct host_address_facts *f,
	struct own_address_evidence *ret)
{
	const struct etcd_record_member *entry = address_entry(f->members, f->identity);
	CLEANUP(freep) char *listed = entry ? local_etcd_url_address(entry->peer) : NULL;
	CLEANUP(freep) char *first = local_etcd_url_address(f->identity->bundle->endpoints[0]);

	ret->shared = address_is_shared(f);
	/* etcd can't listen where the first joiner has wanted it, so it is private again. */
	if (f->failing && !ret->shared && first && conf_host_is_loopback(first))
		*a->last = '\0';
	address_set(a->listed, listed);
	address_set(a->former, entry || !f->members->n ? address_former(a, f, first) : "");
	address_of_setup(f->stored, a->stored);
	a->private = text_eq(a->former, local_etcd_private_address(f->conf));
	ret->private = a->private;
	ret->former = conf_is_ip(a->former) ? a->former : NULL;
	ret->listed = entry ? a->listed : NULL;
	ret->stored = a->stored;
	ret->registered = f->registered && f->current;
}

/* A server with a new address may be a copy of one that still runs, and two processes with one id could vote twice. So it
 * waits until this agent has registered and read the list, or has found no quorum for a while. Meanwhile it keeps the
 * endpoint of the original, where it learns that it is a copy. A server that returns to its home does not wait for a
 * quorum, which may depend on it. */
static bool address_may_be_of_copy(
	const struct host_address *a, const struct host_address_facts *f, bool at_home)
{
	char running[ETCD_RECORD_URL_MAX];

	address_of_setup(f->running ? f->running : "", running);
	if (f->removed || (!a->moved && (!*a->stored || text_eq(a->stored, a->next))))
		return false;
	if (f->refused || f->starting)
		return true;
	if (f->quorum)
		return !f->registered || !f->current;
	return !at_home && !text_eq(running, a->next) &&
	       (f->members->n > 1 || f->identity->bundle->member_count) &&
	       f->now - f->quorum_at < HOME_TIMEOUT;
}

void host_address_decide(
	struct host_address *a, const struct host_address_facts *f, const struct home_choice *own)
{
	const struct etcd_record_member *entry = address_entry(f->members, f->identity);
	CLEANUP(freep) char *peer = NULL;

	address_set(a->text, a->private ? a->former : own->address);
	address_set(a->next, a->private ? a->former : own->next);
	a->here = a->private || own->here;
	peer = local_etcd_url(a->next, f->conf->etcd.peer_port);
	a->moved = entry && !text_eq(entry->peer, peer);
	a->held = address_may_be_of_copy(a, f, own->at_home);
	*a->serving = '\0';
	if (f->running && !a->held && !f->refused && !f->starting)
		address_of_setup(*f->running ? f->running : a->text, a->serving);
	a->missed = f->running && *f->running && !f->quorum && !(entry && entry->learner);
}

/* ---- the endpoints ---- */

void host_address_add_url(char **urls, size_t *n, const char *url)
{
	for (size_t i = 0; i < *n; i++) {
		if (text_eq(urls[i], url))
			return;
	}
	if (*n < ETCD_RECORD_MEMBERS_MAX)
		urls[(*n)++] = xstrdup(url);
}

/* Another voter. The list announces its move by the URL for peers; without that, this member would have to search for the
 * only voter for longer than its lease lasts. */
static void endpoint_add_voter(char **urls, size_t *n, const struct etcd_record_member *m)
{
	CLEANUP(freep) char *peer = local_etcd_url_address(m->peer);
	CLEANUP(freep) char *moved = NULL;
	struct url client;

	if (!peer || url_parse(&client, m->client) < 0 || !client.tls)
		return;
	moved = local_etcd_url(peer, client.port);
	/* right after the first join the list may still have the private address */
	if (!conf_host_is_loopback(client.host) || conf_host_is_loopback(peer))
		host_address_add_url(urls, n, m->client);
	host_address_add_url(urls, n, moved);
}

size_t host_address_endpoints(const struct host_address *a, const struct conf *conf,
	const struct identity *identity, const struct etcd_members_record *members,
	enum host_list_age age, char *ret[ETCD_RECORD_MEMBERS_MAX])
{
	const struct etcd_record_member *entry = address_entry(members, identity);
	const struct bundle *bundle = identity->bundle;
	CLEANUP(freep) char *own = local_etcd_url(a->serving, conf->etcd.client_port);
	bool votes = entry && !entry->learner && *entry->client;
	size_t n = 0;

	if (!*a->serving)
		return 0;
	/* No other member knows better where this server's etcd listens, however late its bundle is. */
	if (age == HOST_LIST_OUTDATED || !members->n) {
		for (size_t i = 0; i < bundle->endpoint_count; i++) {
			const char *url = bundle->endpoints[i];

			host_address_add_url(
				ret, &n, entry && text_eq(url, entry->client) ? own : url);
		}
		if (a->missed)
			host_address_add_url(ret, &n, own);
		return n;
	}
	if (votes)
		host_address_add_url(ret, &n, own);
	for (const struct etcd_record_member *m = members->at; m < members->at + members->n; m++) {
		if (m != entry && !m->learner &&
			(!conf_url_is_loopback(m->peer) || conf_host_is_loopback(a->serving)))
			endpoint_add_voter(ret, &n, m);
	}
	/* the only voter is where it answers, also before the leader has corrected the list */
	if (!votes && n == 1 && bundle->endpoint_count == 1 && age == HOST_LIST_LIVE)
		free(ret[--n]);
	return n;
}
