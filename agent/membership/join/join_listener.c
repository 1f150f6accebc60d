#include "config.h"
#include "join/join_listener.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "channel/channel.h"
#include "conf/conf.h"
#include "core/release.h"
#include "core/roster.h"
#include "enroll/invitations.h"
#include "enroll/message.h"
#include "enroll/server.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/firewall.h"
#include "member/last_known.h"
#include "member/member.h"
#include "member/own_etcd.h"
#include "member/reach.h"
#include "member/registry.h"
#include "record/history.h"
#include "record/records.h"
#include "trust/ca.h"
#include "trust/csr.h"

#define SWEEP_PERIOD (600 * USEC_PER_SEC)
#define RETRY	     (10 * USEC_PER_SEC) /* while another program has the port */

struct join_listener {
	struct err error; /* of the last attempt to listen */
	struct join_listener_config config;
	struct invitations *invitations;
	struct enroll_server *server; /* NULL: not listening */
	struct loop_timer *sweep;     /* deletes expired invitations */
	struct loop_timer *retry;
	struct invitations_wait swept;
	struct log_limit refusals;
};

/* A joiner that is being registered. */
struct admission {
	struct join_listener *listener;
	struct enroll_redeem *redeem;
	const struct runtime *rt;
	/* Where the other members will reach the joiner.
	 * NULL: the collective does not run the built-in etcd, or that is ready. */
	char *address;
	struct reach *reach;
	struct registry_job *job;
	char *certificate; /* for the answer; made first, so that nothing is registered if that fails */
	char *bundle;
	char *public_key; /* the joiner's */
};

static void admission_free(struct admission *a)
{
	const struct own_etcd *etcd = a->listener->config.etcd;

	if (a->address)
		etcd->cancel(etcd->owner, a);
	reach_free(a->reach);
	registry_cancel(a->job);
	free(a->address);
	free(a->certificate);
	secret_free(a->bundle);
	free(a->public_key);
	free(a);
}

/* Answers the joiner without registering it, and frees the admission. With ENROLL_REACH, text is what the joiner has to
 * try; with any other code it is the reason. */
static void admission_end(struct admission *a, enum enroll_code code, const char *text)
{
	struct enroll_redeem *redeem = a->redeem;

	if (code != ENROLL_REACH)
		log_warning("enroll", "%s from %s was not registered: %s", redeem->name,
			redeem->peer, text);
	enroll_redeem_fail(redeem, code, true, text);
	admission_free(a);
}

/* ---- conditions for the built-in etcd ---- */

/*
 * What has to hold before a server joins a collective that runs its own etcd:
 *
 *     1. this server's etcd can be reached at the address that the joiner has reached; until the first joiner comes it
 *        listens on a loopback address
 *     2. this server reaches the joiner's ports
 *     3. the joiner reaches the ports of this server's etcd, or else the majority of the others; it tries that itself, and
 *        asks again (enroll/message.h)
 * A failure changes nothing in the collective.
 */

/* ---- what the joiner has to try ---- */

static bool is_own_host(const struct admission *a, const struct address_list *own, const char *host)
{
	for (size_t i = 0; i < own->n; i++) {
		if (text_eq(own->at[i], host))
			return true;
	}
	return text_eq(a->redeem->reached, host);
}

/* The addresses of this server's etcd, after the name of its firewall. If it has none that is an endpoint: those for clients
 * of all others. */
static char *etcd_addresses(const struct admission *a)
{
	const struct bundle *bundle = a->rt->identity->bundle;
	struct buf b = BUF_INIT(ENROLL_TEXT_LEN_MAX);
	CLEANUP(buf_done) struct buf others = BUF_INIT(ENROLL_TEXT_LEN_MAX);
	struct address_list own;
	bool has_own = false;
	int rc = buf_str(&b, firewall_name());

	address_list_init(&own, a->rt->conf->member.address, NULL, 0);
	for (size_t i = 0; i < bundle->endpoint_count && rc == 0; i++) {
		struct url url;

		if (url_parse(&url, bundle->endpoints[i]) < 0 || !url.tls)
			continue;
		CLEANUP(freep) char *client = reach_address(url.host, url.port);
		CLEANUP(freep) char *peer = reach_address(url.host, a->rt->conf->etcd.peer_port);
		if (is_own_host(a, &own, url.host)) {
			has_own = true;
			rc = buf_printf(&b, " %s", client);
			if (rc == 0 && a->redeem->voting)
				rc = buf_printf(&b, " %s", peer);
		} else {
			rc = buf_printf(&others, " %s", client);
		}
	}
	if (!has_own)
		(void)buf_str(&b, buf_cstr(&others));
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
	       !conf_host_is_loopback(r->peer);
}

static void explain_translation(const struct enroll_redeem *r, struct err *ret)
{
	err_set(ret, 0,
		"the connection from %s has the source address %s, which is not its "
		"address: " REACH_NO_NAT "; route between their networks, or use a VPN",
		r->name, r->peer);
}

/* To ENROLL_PORTS the joiner adds the command that opens its firewall. */
static void join_etcd_on_reached(int rc, const char *why, const char *host, int port, void *arg)
{
	struct admission *a = arg;
	const struct enroll_redeem *r = a->redeem;
	const char *own = a->rt->identity->name;
	CLEANUP(freep) char *text = NULL;
	struct err cause = {""};
	bool firewall = false;

	if (rc == 0) {
		text = etcd_addresses(a);
		admission_end(a, ENROLL_REACH, text);
		return;
	}
	if (is_translated(r))
		explain_translation(r, &cause);
	else
		firewall = reach_explain(rc, text_eq(host, r->peer), firewall_name(), own, &cause);
	text = xasprintf("port %d of %s can't be reached from %s at %s (%s): %s", port, r->name,
		own, host, why, cause.text);
	admission_end(a, firewall ? ENROLL_PORTS : ENROLL_REFUSED, text);
}

static void join_etcd_on_open(int rc, const char *why, void *arg)
{
	struct admission *a = arg;
	const struct enroll_request *request = a->redeem->request;
	/* a server without etcd needs only the first, and a nonvoting one never runs it */
	const int ports[] = {request->port, request->etcd->client_port, request->etcd->peer_port};
	size_t n = *request->etcd->version && a->redeem->voting ? ARRAY_SIZE(ports) : 1;
	char *addresses[ARRAY_SIZE(ports)];

	if (rc == -ECANCELED)
		return;
	if (rc < 0) {
		admission_end(a, ENROLL_UNAVAILABLE, why);
		return;
	}
	for (size_t i = 0; i < n; i++)
		addresses[i] = reach_address(a->address, ports[i]);
	a->reach = reach_new(
		a->rt->loop, (const char *const *)addresses, n, n, join_etcd_on_reached, a);
	for (size_t i = 0; i < n; i++)
		free(addresses[i]);
}

/* -EADDRNOTAVAIL: the etcd of the joiner could not listen at the address. */
[[nodiscard]] static int join_etcd_check_address(
	const struct enroll_redeem *redeem, const char *address, struct err *err)
{
	if (!redeem->request->etcd->foreign_address)
		return 0;
	if (!is_translated(redeem))
		return address_foreign_error(address, redeem->name, err);
	explain_translation(redeem, err);
	return -EADDRNOTAVAIL;
}

/* ---- admissions ---- */

/* The addresses for the joiner's certificate: those that it reports, and the one that it connects from, unless that
 * is link-local and so means something else on each host. */
static size_t certificate_addresses(const struct enroll_redeem *r, const char *ret[], size_t max)
{
	size_t n = 0;

	for (size_t i = 0; i < r->request->address_count && n + 1 < max; i++)
		ret[n++] = r->request->addresses[i];
	if (!strchr(r->peer, '%'))
		ret[n++] = r->peer;
	return n;
}

static int admission_issue(struct admission *a, struct err *err)
{
	const struct enroll_redeem *r = a->redeem;
	const struct bundle *bundle = a->rt->identity->bundle;
	const char *addresses[CA_ADDRESSES_MAX];
	size_t n = certificate_addresses(r, addresses, ARRAY_SIZE(addresses));
	CLEANUP(ca_freep) struct ca *ca = NULL;
	int rc;

	rc = ca_open(&ca, bundle->ca_key, bundle->ca_certificate, err);
	if (rc == 0)
		rc = ca_issue(ca, r->request->csr, r->name, addresses, n, clock_wall(),
			&a->certificate, err);
	if (rc == 0)
		rc = bundle_encode(bundle, &a->bundle, err);
	return rc;
}

static enum enroll_code enroll_code_of(int rc)
{
	switch (rc) {
	case -EHOSTDOWN:
		return ENROLL_NO_QUORUM;
	case -ENOTUNIQ:
		return ENROLL_KEY;
	case -EBUSY:
	case -ENOENT:
	case -EKEYREVOKED:
		return ENROLL_REFUSED;
	default:
		return ENROLL_UNAVAILABLE;
	}
}

/* Call it once the member is registered: the collective keys may have changed since admission->bundle was made. A bundle
 * lists the other members, so this server is added: the joiner need not guess its port. */
static void admission_refresh_bundle(struct admission *a)
{
	const struct runtime *rt = a->rt;
	CLEANUP(freep) char *own = reach_address(a->redeem->reached, rt->conf->member.port);
	struct bundle copy = *rt->identity->bundle;
	char *members[BUNDLE_MEMBERS_MAX] = {own}, *bundle;

	if (copy.own_etcd && !strchr(own, '%')) {
		copy.member_count = MIN(copy.member_count + 1, ARRAY_SIZE(members));
		for (size_t i = 1; i < copy.member_count; i++)
			members[i] = copy.members[i - 1];
		copy.members = members;
	}
	if (bundle_encode(&copy, &bundle, NULL) == 0) {
		secret_free(a->bundle);
		a->bundle = bundle;
	}
	mem_wipe(&copy, sizeof(copy));
}

static void admission_on_registered(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct admission *a = arg;
	struct enroll_redeem *redeem = a->redeem;

	a->job = NULL;
	if (rc == 0) {
		admission_refresh_bundle(a);
		enroll_redeem_done(redeem, a->certificate, a->bundle);
	} else {
		log_warning("enroll", "%s from %s could not be registered: %s", redeem->name,
			redeem->peer, why);
		enroll_redeem_fail(redeem, enroll_code_of(rc), rc != -EINPROGRESS, why);
	}
	admission_free(a);
}

/* The collective runs its own etcd. True: the joiner may be registered now. False: it will be answered. */
static bool admission_prepare_etcd(struct admission *a, const char *address)
{
	const struct own_etcd *etcd = a->listener->config.etcd;
	const struct enroll_request *request = a->redeem->request;
	struct err err = {""};

	if (request->etcd && request->etcd->reached)
		return true;
	/* it was changed after the invitation was made, and etcd would be moved there */
	if (address_is_foreign(a->rt->conf->member.address)) {
		address_foreign_error(a->rt->conf->member.address, a->rt->identity->name, &err);
		admission_end(a, ENROLL_UNAVAILABLE, err.text);
		return false;
	}
	if (!request->etcd)
		err_set(&err, 0,
			"this collective uses the built-in etcd, but %s has an external etcd in "
			"its collective.conf: remove etcd.endpoints (or etcd.allow_loopback) "
			"there, and restart collectived",
			request->name);
	if (!request->etcd || join_etcd_check_address(a->redeem, address, &err) < 0) {
		admission_end(a, ENROLL_REFUSED, err.text);
		return false;
	}
	a->address = xstrdup(address);
	etcd->open(etcd->owner, a->redeem->reached, join_etcd_on_open, a);
	return false;
}

static bool joiner_has_address(const struct enroll_redeem *r, const char *address)
{
	for (size_t i = 0; i < r->request->address_count; i++) {
		if (text_eq(r->request->addresses[i], address))
			return true;
	}
	return text_eq(r->peer, address);
}

/* A joiner from a copied disk may claim the name or the address of a running member. Returns enum registry_flags. */
static int admission_check(
	const struct admission *a, const struct member_record *record, struct err *err)
{
	const struct enroll_redeem *r = a->redeem;
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(a->listener->config.member), ROSTER_ACTIVE, NULL, all, ROSTER_MAX);
	int flags = r->used_before ? REGISTRY_ONLY_IF_THERE : 0;

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		const struct roster_member *m = all[i];
		const char *address = m->active.value;
		bool same_port = record->port == (m->active.port ? m->active.port : m->port);
		bool same_key = text_eq(m->key, record->key);
		bool same_place = same_port && joiner_has_address(r, address);
		/* a member with several networks, or a copy of its member.address */
		bool claimed = same_port && text_eq(record->address, address) &&
			       !text_eq(r->peer, address);

		if (same_key && same_place && (!claimed || r->request->active))
			flags |= REGISTRY_RENAMED;
		else if (text_eq(m->name, record->name) && same_key && !same_place)
			return err_set(err, -EBUSY,
				"%s is active at %s, with the same key as this server: invite this "
				"server under a different name",
				m->name, address);
		else if (!text_eq(m->name, record->name) && claimed)
			return err_set(err, -EADDRINUSE,
				"member.address is %s on %s, but that is the address of %s: "
				"correct or "
				"remove it in collective.conf, and restart collectived",
				address, record->name, m->name);
	}
	return flags;
}

/* The user who has made the invitation; "": unknown. */
static const char *join_listener_inviter(
	const struct join_listener_config *config, const char *name, char ret[HISTORY_WHO_MAX])
{
	const struct history_entry *e = history_last_about(config->history, HISTORY_INVITED, name);

	return e && text_eq(e->by, config->rt->identity->name)
		       ? history_actor(e->actor, e->origin, ret)
		       : "";
}

static void join_listener_on_redeem(struct enroll_redeem *redeem, void *arg)
{
	struct join_listener *listener = arg;
	const struct join_listener_config *config = &listener->config;
	const struct enroll_request *request = redeem->request;
	struct member_record record = {.port = request->port, .nonvoting = !redeem->voting};
	struct admission *a = xcalloc(1, sizeof(*a));
	char inviter[HISTORY_WHO_MAX];
	struct err err = {""};
	int flags;

	a->listener = listener;
	a->rt = config->rt;
	a->redeem = redeem;
	if (release_check(request->name, request->version, &err) < 0 ||
		csr_public(request->csr, &a->public_key, &err) < 0 ||
		admission_issue(a, &err) < 0) {
		log_warning("enroll", "%s from %s was refused: %s", redeem->name, redeem->peer,
			err.text);
		enroll_redeem_fail(redeem, ENROLL_REFUSED, true, err.text);
		admission_free(a);
		return;
	}
	snprintf(record.name, sizeof(record.name), "%s", redeem->name);
	snprintf(record.address, sizeof(record.address), "%s",
		request->address_count ? request->addresses[0] : redeem->peer);
	snprintf(record.key, sizeof(record.key), "%s", redeem->key);
	snprintf(record.version, sizeof(record.version), "%s", request->version);
	snprintf(record.public_key, sizeof(record.public_key), "%s", a->public_key);
	record.joined = clock_wall();
	redeem->owner = a;
	flags = admission_check(a, &record, &err);
	if (flags < 0) {
		admission_end(a, ENROLL_REFUSED, err.text);
		return;
	}
	if (config->rt->identity->bundle->own_etcd && !admission_prepare_etcd(a, record.address))
		return;
	a->job = registry_admit(config->rt->loop, config->member, config->rt->identity, &record,
		(unsigned)flags, join_listener_inviter(config, record.name, inviter),
		admission_on_registered, a);
}

static void join_listener_on_cancel(struct enroll_redeem *redeem, void *arg UNUSED)
{
	if (redeem->owner)
		admission_free(redeem->owner);
}

static void join_listener_on_answered(
	const struct enroll_redeem *redeem, int rc, const char *why, void *arg UNUSED)
{
	if (rc < 0) {
		log_error("enroll",
			"%s from %s is registered, but the response could not be sent: %s",
			redeem->name, redeem->peer, why);
		return;
	}
	log_info("enroll", "%s joined from %s", redeem->name, redeem->peer);
	log_info(LOG_AUDIT, "sent the collective's keys to %s at %s, which redeemed its invitation",
		redeem->name, redeem->peer);
}

static void join_listener_on_refused(const char *peer, const char *name, const char *why, void *arg)
{
	struct join_listener *listener = arg;
	char others[64] = "";
	unsigned left_out;

	if (!log_limit_pass(&listener->refusals, loop_now(listener->config.rt->loop), &left_out))
		return;
	if (left_out)
		snprintf(others, sizeof(others), " (%u similar messages suppressed)", left_out);
	log_warning("enroll", "%s (%s) was refused: %s%s", peer, name ? name : "unknown token", why,
		others);
}

static void join_listener_on_member(struct stream *stream, void *arg)
{
	struct join_listener *listener = arg;

	channel_accept(listener->config.channel, stream);
}

static void join_listener_on_other(int fd, enum sort_client client, void *arg)
{
	const struct join_listener *listener = arg;
	const struct join_listener_config *config = &listener->config;

	if (client == SORT_NODE && config->node)
		config->node(fd, config->arg);
	else if (client != SORT_NODE && config->confluent)
		config->confluent(fd, client == SORT_REMOTE, config->arg);
	else
		close(fd);
}

static void join_listener_on_swept(struct invitations_wait *wait UNUSED, int rc, const char *why)
{
	if (rc < 0)
		log_warning("enroll", "%s", why);
}

static void join_listener_on_sweep(void *arg)
{
	struct join_listener *listener = arg;

	invitations_sweep(listener->invitations, clock_wall());
	invitations_leave(&listener->swept);
	if (invitations_settle(listener->invitations, &listener->swept))
		listener->swept.done = join_listener_on_swept;
	loop_timer_after(listener->sweep, SWEEP_PERIOD);
}

static void join_listener_on_retry(void *arg)
{
	struct join_listener *listener = arg;

	/* the first failure was reported */
	if (join_listener_open(listener, NULL) == 0)
		log_info("enroll", "port %d is free now: other servers can reach this one",
			listener->config.rt->conf->member.port);
}

int join_listener_new(
	struct join_listener **ret, const struct join_listener_config *config, struct err *err)
{
	CLEANUP(freep)
	char *path = file_join(config->rt->conf->paths.config_dir, INSTALL_INVITATIONS);
	struct join_listener *listener = xcalloc(1, sizeof(*listener));
	int rc;

	listener->config = *config;
	rc = invitations_load(&listener->invitations, config->rt->worker, path, clock_wall(), err);
	if (rc < 0) {
		join_listener_free(listener);
		return rc;
	}
	listener->sweep =
		loop_timer_new(config->rt->loop, "invitations", join_listener_on_sweep, listener);
	loop_timer_after(listener->sweep, 0);
	listener->retry =
		loop_timer_new(config->rt->loop, "port", join_listener_on_retry, listener);
	*ret = listener;
	return 0;
}

void join_listener_free(struct join_listener *listener)
{
	if (!listener)
		return;
	enroll_server_free(listener->server);
	loop_timer_free(listener->sweep);
	loop_timer_free(listener->retry);
	invitations_leave(&listener->swept);
	invitations_free(listener->invitations);
	free(listener);
}

/* Several agents on one host have loopback addresses of their own and the same ports. NULL: all addresses. */
static const char *join_listener_address(const struct join_listener *listener)
{
	const char *own = listener->config.rt->conf->member.address;

	if (!own || listener->config.shared || !listener->config.rt->identity->bundle->own_etcd)
		return NULL;
	return conf_host_is_loopback(own) ? own : NULL;
}

int join_listener_open(struct join_listener *listener, struct err *err)
{
	const struct conf *conf = listener->config.rt->conf;
	const struct identity *id = listener->config.rt->identity;
	CLEANUP(secret_freep) char *key = NULL;
	const struct enroll_server_ops ops = {
		.redeem = join_listener_on_redeem,
		.cancel = join_listener_on_cancel,
		.answered = join_listener_on_answered,
		.refused = join_listener_on_refused,
		.member = join_listener_on_member,
		.other = listener->config.shared ? join_listener_on_other : NULL,
	};
	struct enroll_server_options options = {
		.address = join_listener_address(listener),
		.port = conf->member.port,
		.certificate = id->certificate,
		.version = PACKAGE_VERSION,
		.protocol = CHANNEL_PROTOCOL,
	};
	int rc;

	if (listener->server)
		return 0;
	if (!id->certificate)
		return err_set(err, -ENOENT,
			"there is no certificate for port %d: run collective gencert",
			conf->member.port);
	rc = privkey_pem(id->key, &key, err);
	if (rc < 0)
		return rc;
	options.key = key;
	rc = enroll_server_new(&listener->server, listener->config.rt->loop, listener->invitations,
		&options, &ops, listener, &listener->error);
	if (rc == 0) {
		loop_timer_at(listener->retry, USEC_NEVER);
		return 0;
	}
	loop_timer_after(listener->retry, RETRY);
	err_set(err, rc, "%s", listener->error.text);
	return err_wrap(
		err, rc, "this server cannot accept joins or connections from other members");
}

void join_listener_start(struct join_listener *listener)
{
	const struct join_listener_config *config = &listener->config;
	struct err err = {""};

	if (config->rt->identity->bundle->alone && !config->shared &&
		config->has_standalone(config->rt->conf))
		return;
	/* without a listener the member works, but no server can join through it */
	if (join_listener_open(listener, &err) < 0)
		log_warning("enroll", "%s", err.text);
}

struct invitations *join_listener_invitations(struct join_listener *listener)
{
	return listener->invitations;
}

void join_listener_hold(struct join_listener *listener, bool hold)
{
	if (listener)
		invitations_hold(listener->invitations, hold);
}

void join_listener_certificate_changed(struct join_listener *listener)
{
	const struct identity *id = listener->config.rt->identity;
	CLEANUP(secret_freep) char *key = NULL;
	struct err err = {""};
	int rc;

	if (!listener->server) {
		/* perhaps the missing certificate was the reason */
		join_listener_start(listener);
		return;
	}
	rc = privkey_pem(id->key, &key, &err);
	if (rc == 0)
		rc = enroll_server_set_certificate(listener->server, id->certificate, key, &err);
	if (rc < 0)
		log_error("enroll", "the new certificate can't be used for join requests: %s",
			err.text);
}

const char *join_listener_error(const struct join_listener *listener)
{
	return !listener->server && *listener->error.text ? listener->error.text : NULL;
}

bool join_listener_stats(const struct join_listener *listener, struct enroll_server_stats *ret)
{
	memset(ret, 0, sizeof(*ret));
	if (!listener->server)
		return false;
	enroll_server_stats(listener->server, ret);
	return true;
}
