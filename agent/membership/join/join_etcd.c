#include "config.h"
#include "join/join_etcd.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "enroll/server.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "member/firewall.h"
#include "member/own_etcd.h"
#include "member/reach.h"
#include "identity/runtime.h"

struct join_etcd {
	struct join_etcd_config config;
	const struct enroll_redeem *redeem;
	struct reach *reach;
	char *address; /* of the joiner */
	join_etcd_done_fn *done;
	void *arg;
};

void join_etcd_free(struct join_etcd *j)
{
	if (!j)
		return;
	j->config.etcd->cancel(j->config.etcd->owner, j);
	reach_free(j->reach);
	free(j->address);
	free(j);
}

/* ---- what the joiner has to try ---- */

static bool is_own_host(const struct join_etcd *j, const struct address_list *own, const char *host)
{
	for (size_t i = 0; i < own->n; i++) {
		if (text_eq(own->at[i], host))
			return true;
	}
	return text_eq(j->redeem->reached, host);
}

/* The addresses of this server's etcd, after the name of its firewall. If it has none that is an endpoint: those for clients
 * of all others. */
static char *etcd_addresses(const struct join_etcd *j)
{
	const struct bundle *bundle = j->config.rt->identity->bundle;
	struct buf b = BUF_INIT(ENROLL_TEXT_LEN_MAX);
	CLEANUP(buf_done) struct buf others = BUF_INIT(ENROLL_TEXT_LEN_MAX);
	struct address_list own;
	bool has_own = false;
	int rc = buf_str(&b, firewall_name());

	address_list_init(&own, j->config.rt->conf->member.address, NULL, 0);
	for (size_t i = 0; i < bundle->endpoint_count && rc == 0; i++) {
		const char *rest = text_after(bundle->endpoints[i], "https://");
		CLEANUP(freep) char *host = NULL;
		int port = 0;

		if (!rest || text_host_port(rest, &host, &port) < 0)
			continue;
		CLEANUP(freep) char *client = reach_address(host, port);
		CLEANUP(freep) char *peer = reach_address(host, j->config.rt->conf->etcd.peer_port);
		if (is_own_host(j, &own, host)) {
			has_own = true;
			rc = buf_printf(&b, " %s", client);
			if (rc == 0 && j->redeem->voting)
				rc = buf_printf(&b, " %s", peer);
		} else {
			rc = buf_printf(&others, " %s", client);
		}
	}
	if (!has_own)
		(void)!buf_str(&b, buf_cstr(&others));
	address_list_done(&own);
	return buf_take(&b);
}

/* ---- steps ---- */

/* The connection of the joiner has come from an address that the joiner does not have. */
static bool is_translated(const struct enroll_redeem *r)
{
	for (size_t i = r->request->etcd->foreign_address; i < r->request->address_count; i++) {
		if (text_eq(r->request->addresses[i], r->peer))
			return false;
	}
	return r->request->address_count < ENROLL_ADDRESSES_MAX && !strchr(r->peer, '%') &&
	       !reach_is_loopback(r->peer);
}

static void explain_translation(const struct enroll_redeem *r, struct err *ret)
{
	err_set(ret, 0,
		"the connection of %s arrives from %s, which is not its address: " REACH_NO_NAT
		"; route between their networks, or use a VPN",
		r->name, r->peer);
}

/* To ENROLL_PORTS the joiner adds the command that opens its firewall. */
static void join_etcd_on_reached(int rc, const char *why, const char *host, int port, void *arg)
{
	struct join_etcd *j = arg;
	const struct enroll_redeem *r = j->redeem;
	const char *own = j->config.rt->identity->name;
	CLEANUP(freep) char *text = NULL;
	struct err cause = {""};
	bool firewall = false;

	if (rc == 0) {
		text = etcd_addresses(j);
		j->done(ENROLL_REACH, text, j->arg);
		return;
	}
	if (is_translated(r))
		explain_translation(r, &cause);
	else
		firewall = reach_explain(rc, text_eq(host, r->peer), firewall_name(), own, &cause);
	text = xasprintf("port %d of %s can't be reached from %s at %s (%s): %s", port, r->name,
		own, host, why, cause.text);
	j->done(firewall ? ENROLL_PORTS : ENROLL_REFUSED, text, j->arg);
}

static void join_etcd_on_open(int rc, const char *why, void *arg)
{
	struct join_etcd *j = arg;
	const struct enroll_request *request = j->redeem->request;
	/* a server without etcd needs only the first, and a nonvoting one never runs it */
	const int ports[] = {request->port, request->etcd->client_port, request->etcd->peer_port};
	size_t n = *request->etcd->version && j->redeem->voting ? ARRAY_SIZE(ports) : 1;
	char *addresses[ARRAY_SIZE(ports)];

	if (rc == -ECANCELED)
		return;
	if (rc < 0) {
		j->done(ENROLL_UNAVAILABLE, why, j->arg);
		return;
	}
	for (size_t i = 0; i < n; i++)
		addresses[i] = reach_address(j->address, ports[i]);
	j->reach = reach_new(
		j->config.rt->loop, (const char *const *)addresses, n, n, join_etcd_on_reached, j);
	for (size_t i = 0; i < n; i++)
		free(addresses[i]);
}

struct join_etcd *join_etcd_new(const struct join_etcd_config *config,
	const struct enroll_redeem *redeem, const char *address, join_etcd_done_fn *done, void *arg)
{
	struct join_etcd *j = xcalloc(1, sizeof(*j));

	j->config = *config;
	j->redeem = redeem;
	j->address = xstrdup(address);
	j->done = done;
	j->arg = arg;
	config->etcd->open(config->etcd->owner, redeem->reached, join_etcd_on_open, j);
	return j;
}

int join_etcd_check_address(
	const struct enroll_redeem *redeem, const char *address, struct err *err)
{
	if (!redeem->request->etcd->foreign_address)
		return 0;
	if (!is_translated(redeem))
		return address_foreign_error(address, redeem->name, err);
	explain_translation(redeem, err);
	return -EADDRNOTAVAIL;
}

void join_etcd_explain(const struct enroll_request *request, struct err *ret)
{
	if (text_starts(request->version, "0.1."))
		err_set(ret, 0,
			"this collective uses the built-in etcd, which collective %s on %s can't "
			"take part in: upgrade it there to " PACKAGE_VERSION,
			request->version, request->name);
	else
		err_set(ret, 0,
			"this collective uses the built-in etcd, but %s has an external etcd in "
			"its collective.conf: remove etcd.endpoints (or etcd.allow_loopback) "
			"there, and restart collectived",
			request->name);
}
