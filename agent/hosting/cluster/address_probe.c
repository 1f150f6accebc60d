#include "config.h"
#include "cluster/address_probe.h"

#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/host.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "identity/own_address.h"
#include "io/lookup.h"
#include "io/loop.h"
#include "member/member.h"
#include "peers/peers.h"

#define PAUSE (2 * USEC_PER_SEC)

struct address_probe {
	const struct cluster_host_config *config;
	struct lookup *lookup; /* owns `named` */
	const struct addrinfo *named;
	bool resolving;
	struct peers_call *call;
	char address[HOME_ADDRESS_MAX]; /* that is being tested; "": none */
	bool reached;
	usec_t due;
	unsigned turn;
};

static void address_probe_on_resolved(const struct addrinfo *found, const char *why, void *arg)
{
	struct address_probe *p = arg;

	if (!found)
		log_warning("etcd", "the name in member.address can't be resolved: %s", why);
	p->named = found;
	p->resolving = false;
	p->config->changed(p->config->arg);
}

static void address_probe_on_answer(
	int rc, int connect_rc UNUSED, const char *why UNUSED, void *arg)
{
	struct address_probe *p = arg;

	p->call = NULL;
	p->reached = rc == 0;
	p->config->changed(p->config->arg);
}

static void address_probe_ask_next(struct address_probe *p)
{
	const struct cluster_host_config *c = p->config;
	const struct roster *roster = member_roster(c->member);
	const struct roster_member *active[ROSTER_MAX];
	unsigned n = MIN(roster_list(roster, ROSTER_ACTIVE, NULL, active, ROSTER_MAX), ROSTER_MAX);

	/* The only member has nobody to ask, and nobody who could miss it. */
	if (roster_list(roster, 0, NULL, NULL, 0) == 1)
		address_probe_on_answer(0, 0, "", p);
	for (unsigned i = 0; i < n && !p->call; i++) {
		const char *name = active[p->turn++ % n]->name;

		if (!text_eq(name, member_name(c->member)))
			p->call = peers_ask_reach(c->peers, name, c->rt->address,
				c->rt->conf->member.port, address_probe_on_answer, p);
	}
}

void address_probe_ask(struct address_probe *p, const char *address)
{
	usec_t now = loop_now(p->config->rt->loop);

	if (!text_eq(p->address, address ? address : "")) {
		peers_cancel(TAKE(p->call));
		snprintf(p->address, sizeof(p->address), "%s", address ? address : "");
		p->reached = false;
	}
	if (!address || p->reached || p->call || now < p->due || !member_active(p->config->member))
		return;
	p->due = now + PAUSE;
	address_probe_ask_next(p);
}

void address_probe_evidence(const struct address_probe *p, struct own_address_evidence *ret)
{
	ret->named = p->named;
	ret->resolving = p->resolving;
	ret->reached = p->reached ? p->address : NULL;
}

struct address_probe *address_probe_new(const struct cluster_host_config *config)
{
	const struct conf *conf = config->rt->conf;
	struct address_probe *p = xcalloc(1, sizeof(*p));

	p->config = config;
	p->resolving = conf->member.address && !own_address_configured(conf) &&
		       lookup_new(&p->lookup, config->rt->loop, conf->member.address,
			       conf->member.port, address_probe_on_resolved, p, NULL) == 0;
	return p;
}

void address_probe_free(struct address_probe *p)
{
	if (!p)
		return;
	peers_cancel(p->call);
	lookup_free(p->lookup);
	free(p);
}
