#include "config.h"
#include "cluster/host_address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/lookup.h"

static bool address_is_number(const char *address)
{
	struct in6_addr six;
	struct in_addr four;

	return inet_pton(AF_INET, address, &four) == 1 || inet_pton(AF_INET6, address, &six) == 1;
}

static void address_of_setup(const char *setup, char ret[ETCD_RECORD_URL_MAX])
{
	snprintf(ret, ETCD_RECORD_URL_MAX, "%.*s", (int)strcspn(setup, " "), setup);
	if (!address_is_number(ret))
		*ret = '\0';
}

void host_address_init(struct host_address *a, const char *setup)
{
	*a = (struct host_address){.inherited = true};
	address_of_setup(setup, a->text);
}

static void host_address_on_resolved(const struct addrinfo *found, const char *why, void *arg)
{
	struct host_address *a = arg;

	if (!found)
		log_warning("etcd", "the name in member.address can't be resolved: %s", why);
	a->named = found;
	a->resolving = false;
	a->resolved(a->arg);
}

void host_address_resolve(struct host_address *a, struct loop *loop, const struct conf *conf,
	void (*resolved)(void *arg), void *arg)
{
	a->resolved = resolved;
	a->arg = arg;
	a->resolving = conf->member.address && !host_address_configured(conf) &&
		       lookup_new(&a->lookup, loop, conf->member.address, conf->member.port,
			       host_address_on_resolved, a, NULL) == 0;
}

void host_address_done(struct host_address *a)
{
	lookup_free(TAKE(a->lookup));
	a->named = NULL;
}

const char *host_address_configured(const struct conf *conf)
{
	const char *address = conf->member.address;

	return address && address_is_number(address) ? address : NULL;
}

/* Another loopback address is that of another agent on this host. */
static bool address_is_own(const struct host_address_facts *f, const char *address)
{
	for (size_t i = 0; i < f->own.n; i++) {
		if (text_eq(f->own.at[i], address))
			return true;
	}
	return text_eq(address, local_etcd_private_address(f->conf)) || text_eq(address, "::1");
}

/* The first one that the name has, or else the first one. */
static const char *address_best(const struct address_list *own, const struct addrinfo *named)
{
	char text[NI_MAXHOST];

	for (size_t i = 0; i < own->n; i++) {
		for (const struct addrinfo *ai = named; ai; ai = ai->ai_next) {
			if (getnameinfo(ai->ai_addr, ai->ai_addrlen, text, sizeof(text), NULL, 0,
				    NI_NUMERICHOST) == 0 &&
				text_eq(text, own->at[i]))
				return own->at[i];
		}
	}
	return own->at[0];
}

void host_address_open(struct host_address *a, const struct conf *conf, const char *reached)
{
	const char *configured = host_address_configured(conf);
	CLEANUP(freep) char *lasting = address_lasting(reached, false);
	struct address_list own;

	address_list_init(&own, configured ? configured : lasting, NULL, 0);
	snprintf(a->text, sizeof(a->text), "%s", address_best(&own, a->named));
	a->inherited = false;
	address_list_done(&own);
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

/* True: it is a loopback address, and etcd has a member on another server, which could not reach that. */
static bool address_is_unreachable(const struct host_address_facts *f, const char *address)
{
	if (!address || !local_etcd_is_loopback(address))
		return false;
	for (size_t i = 0; i < f->members->n; i++) {
		const struct etcd_record_member *m = &f->members->at[i];

		if (!text_eq(m->host, f->identity->name) && !conf_url_is_loopback(m->peer))
			return true;
	}
	return false;
}

/* The route to an endpoint on loopback puts such an address first. */
static const char *address_best_reachable(
	const struct host_address *a, const struct host_address_facts *f)
{
	struct address_list reachable = {.n = 0};

	for (size_t i = 0; i < f->own.n; i++) {
		if (!address_is_unreachable(f, f->own.at[i]))
			reachable.at[reachable.n++] = f->own.at[i];
	}
	return address_best(reachable.n ? &reachable : &f->own, a->named);
}

/* At which others reach it, as far as they know; new. NULL: nobody knows it yet. */
static char *address_known(
	const struct host_address *a, const struct host_address_facts *f, const char *listed)
{
	CLEANUP(freep) char *first = local_etcd_url_address(f->identity->bundle->endpoints[0]);
	bool unlisted = !listed || (f->members->n == 1 && local_etcd_is_loopback(listed));
	/* a loopback address that nobody knows is only a sign that there was no network yet */
	bool open = *a->text && !local_etcd_is_loopback(a->text);
	/* etcd can't listen where the first joiner has wanted it */
	bool undone = f->failing && first && local_etcd_is_loopback(first);

	/* etcd 3.6 may list the founder at its first address again, see core/etcd_version.h. */
	if (address_is_unreachable(f, listed))
		return open ? xstrdup(a->text) : NULL;
	/* a power cut can take the last write of the bundle and of the cache, but not that of etcd's files */
	if (open && !undone && (unlisted || (a->published && f->current)))
		return xstrdup(a->text);
	/* the bundle has the address before the list does */
	if (first && unlisted && (listed || (f->members->n == 0 && address_is_own(f, first))))
		return TAKE(first);
	return xstrdup_null(listed);
}

/* etcd's files do not say how their address was chosen. It may be that of a name that is not resolved yet. */
static bool address_may_be_guessed(const struct host_address *a)
{
	return a->guessed || (a->inherited && !a->resolving);
}

static const char *address_choose(struct host_address *a, const struct host_address_facts *f,
	const char *known, const char *best)
{
	const char *private = local_etcd_private_address(f->conf);
	const char *configured = host_address_configured(f->conf);
	bool own = known && address_is_own(f, known);

	if (address_is_unreachable(f, configured))
		configured = NULL;
	/* Until the first joiner comes a configured address has no effect, unless it is a private one itself. Nor does
	 * etcd leave an address for one that this server lacks. */
	if (configured && (f->configured || !own) &&
		(!text_eq(known, private) || text_eq(configured, private)))
		return configured;
	if (own || !known) {
		a->missing_since = 0;
		if (!known)
			return best;
		return text_eq(known, a->text) && f->current ? f->successor : known;
	}
	if (!a->missing_since)
		a->missing_since = f->now;
	/* the list still has the former one until the leader has heard of this, also after a restart */
	if (address_is_own(f, a->text) && !local_etcd_is_loopback(a->text))
		return address_may_be_guessed(a) && !f->own.guessed ? best : a->text;
	/* without any network the list has a loopback address only */
	if (f->now - a->missing_since < HOST_ADDRESS_PATIENCE ||
		local_etcd_is_loopback(f->own.at[0]))
		return known;
	return best;
}

/* A server with a new address may be a copy of one that still runs, and two processes with one id could vote twice. So it
 * waits until this agent has registered and read the list, or has found no quorum for a while. Meanwhile it keeps the
 * endpoint of the original, where it learns that it is a copy. */
static bool address_may_be_of_copy(const struct host_address *a, const struct host_address_facts *f)
{
	char stored[ETCD_RECORD_URL_MAX], running[ETCD_RECORD_URL_MAX];

	address_of_setup(f->stored, stored);
	address_of_setup(f->running ? f->running : "", running);
	if (f->removed || (!a->moved && (!*stored || text_eq(stored, a->next))))
		return false;
	if (f->refused || f->starting)
		return true;
	if (f->quorum)
		return !f->registered || !f->current;
	return !text_eq(running, a->next) &&
	       (f->members->n > 1 || f->identity->bundle->member_count) &&
	       f->now - f->quorum_at < HOST_ADDRESS_PATIENCE;
}

void host_address_decide(struct host_address *a, const struct host_address_facts *f)
{
	const struct etcd_record_member *entry = address_entry(f->members, f->identity);
	const char *best = address_best_reachable(a, f);
	CLEANUP(freep) char *listed = entry ? local_etcd_url_address(entry->peer) : NULL;
	CLEANUP(freep) char *known = address_known(a, f, listed);
	CLEANUP(freep) char *text = xstrdup(address_choose(a, f, known, best));
	CLEANUP(freep) char *peer = NULL;
	bool stays;

	if (!text_eq(text, a->text)) {
		a->guessed = f->own.guessed && text_eq(text, f->own.at[0]);
		a->inherited = false;
	}
	snprintf(a->text, sizeof(a->text), "%s", text);
	a->here = text_eq(text, host_address_configured(f->conf)) || address_is_own(f, text);
	stays = a->here || local_etcd_is_loopback(f->own.at[0]);
	snprintf(a->next, sizeof(a->next), "%s", stays ? text : best);
	peer = local_etcd_url(a->next, f->conf->etcd.peer_port);
	a->moved = entry && !text_eq(entry->peer, peer);
	a->held = address_may_be_of_copy(a, f);
	a->published = f->current && !a->held && !a->guessed;
	*a->serving = '\0';
	if (f->running && !a->held && !f->refused && !f->starting)
		address_of_setup(*f->running ? f->running : text, a->serving);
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
	CLEANUP(freep) char *host = NULL;
	CLEANUP(freep) char *moved = NULL;
	const char *rest = text_after(m->client, "https://");
	int port = 0;

	if (!peer || !rest || text_host_port(rest, &host, &port) < 0)
		return;
	moved = local_etcd_url(peer, port);
	/* right after the first join the list may still have the private address */
	if (!local_etcd_is_loopback(host) || local_etcd_is_loopback(peer))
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
			(!text_starts(m->peer, "https://127.") ||
				local_etcd_is_loopback(a->serving)))
			endpoint_add_voter(ret, &n, m);
	}
	/* the only voter is where it answers, also before the leader has corrected the list */
	if (!votes && n == 1 && bundle->endpoint_count == 1 && age == HOST_LIST_LIVE)
		free(ret[--n]);
	return n;
}
