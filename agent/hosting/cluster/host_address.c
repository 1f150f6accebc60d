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
#include "identity/address.h"
#include "identity/identity.h"
#include "io/lookup.h"

struct address_finder {
	const struct conf *conf;
	const struct identity *identity;
	const char *configured; /* NULL: none, or a name */
	struct address_list own;
	const char *best; /* of these, for an etcd that needs a new address */
};

static bool address_is_number(const char *address)
{
	struct in6_addr six;
	struct in_addr four;

	return inet_pton(AF_INET, address, &four) == 1 || inet_pton(AF_INET6, address, &six) == 1;
}

void host_address_init(struct host_address *a, const char *setup)
{
	*a = (struct host_address){.here = false};
	snprintf(a->text, sizeof(a->text), "%.*s", (int)strcspn(setup, " "), setup);
	if (!address_is_number(a->text))
		a->text[0] = '\0';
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
static bool address_is_own(const struct address_finder *f, const char *address)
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

char *host_address_to_open(
	const struct host_address *a, const struct conf *conf, const char *reached)
{
	const char *configured = host_address_configured(conf);
	struct address_list own;
	char *best;

	address_list_init(&own, configured ? configured : reached, NULL, 0);
	best = xstrdup(address_best(&own, a->named));
	address_list_done(&own);
	return best;
}

/* New; NULL: it is no URL. */
static char *address_of_url(const char *url)
{
	const char *rest = text_after(url, "https://");
	char *host = NULL;
	int port;

	return rest && text_host_port(rest, &host, &port) == 0 ? host : NULL;
}

/* At which others reach it, as far as they know; new. NULL: nobody knows it yet. */
static char *address_known(
	const struct address_finder *f, const struct etcd_members_record *members, const char *last)
{
	CLEANUP(freep) char *listed = NULL;
	CLEANUP(freep) char *first = address_of_url(f->identity->bundle->endpoints[0]);

	for (size_t i = 0; i < members->n && !listed; i++) {
		if (text_eq(members->at[i].host, f->identity->name))
			listed = address_of_url(members->at[i].peer);
	}
	/* the bundle has the address before the list does: after the founding, and when a private etcd was moved */
	if (first && ((members->n == 0 && address_is_own(f, first)) ||
			     (members->n == 1 && listed && local_etcd_is_loopback(listed))))
		return TAKE(first);
	/* a loopback address that nobody knows is only a sign that there was no network yet */
	if (!listed && *last && !local_etcd_is_loopback(last))
		listed = xstrdup(last);
	return TAKE(listed);
}

static const char *address_choose(
	const struct address_finder *f, struct host_address *a, const char *known, usec_t now)
{
	const char *private = local_etcd_private_address(f->conf);
	bool own = known && address_is_own(f, known);

	/* until the first joiner comes a configured address has no effect, unless it is a private one itself */
	if (f->configured && (!text_eq(known, private) || text_eq(f->configured, private)))
		return f->configured;
	if (own || !known) {
		a->missing_since = 0;
		return own ? known : f->best;
	}
	if (!a->missing_since)
		a->missing_since = now;
	/* without any network the list has a loopback address only */
	if (now - a->missing_since < HOST_ADDRESS_PATIENCE || local_etcd_is_loopback(f->own.at[0]))
		return known;
	/* the list still has the former one until the leader has heard of this */
	return address_is_own(f, a->text) && (!a->guessed || f->own.guessed) ? a->text : f->best;
}

void host_address_update(struct host_address *a, const struct conf *conf,
	const struct identity *identity, const struct etcd_members_record *members, usec_t now)
{
	struct address_finder f = {
		.conf = conf, .identity = identity, .configured = host_address_configured(conf)};
	CLEANUP(freep) char *known = NULL;
	char text[ETCD_RECORD_URL_MAX];

	address_list_init(&f.own, f.configured, (const char *const *)identity->bundle->endpoints,
		identity->bundle->endpoint_count);
	f.best = address_best(&f.own, a->named);
	known = address_known(&f, members, a->text);
	snprintf(text, sizeof(text), "%s", address_choose(&f, a, known, now));
	if (!text_eq(text, a->text))
		a->guessed = f.own.guessed && text_eq(text, f.own.at[0]);
	memcpy(a->text, text, sizeof(text));
	a->here = f.configured || address_is_own(&f, text);
	if (!a->here && !local_etcd_is_loopback(f.own.at[0]))
		snprintf(a->next, sizeof(a->next), "%s", f.best);
	else
		memcpy(a->next, text, sizeof(text));
	address_list_done(&f.own);
}
