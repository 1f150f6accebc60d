/*
 * The search for a later bundle.
 *
 * One timer asks one member after the other: the members by name, and the addresses of the
 * bundle, in turn. While etcd does not answer the pauses grow from SEARCH_FIRST to SEARCH_MOST; otherwise only members
 * that are not active are asked. Each pause is random by half, and longer in a large collective, so 500 members that
 * start or lose etcd at the same moment ask each other a few questions a second.
 */
#include "config.h"
#include "peers/peers.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "channel/channel.h"
#include "core/prng.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/reach.h"
#include "peers/bundle_order.h"
#include "peers/peers_private.h"
#include "trust/bundle.h"

#define FIRST_QUESTIONS	  8 /* of a start, at once */
#define FIRST_DELAY	  (100 * USEC_PER_MSEC)
#define ANSWER_TIMEOUT	  (5 * USEC_PER_SEC) /* for the answers to these */
#define SEARCH_DELAY	  (5 * USEC_PER_SEC) /* a new leader of etcd, or a slow start, is no reason */
#define SEARCH_FIRST	  (500 * USEC_PER_MSEC)
#define SEARCH_MOST	  (30 * USEC_PER_SEC)
#define POLL_PAUSE	  (10 * USEC_PER_SEC)
#define POLL_PAUSE_MEMBER (USEC_PER_SEC) /* more for each member, because all of them poll */

static const struct bundle *own_bundle(const struct peers *peers)
{
	return peers->config.rt->identity->bundle;
}

int64_t peers_revision(const struct peers *peers)
{
	int64_t copy = peers->config.revision(peers->config.arg);

	return MAX(copy, own_bundle(peers)->revision);
}

/* ---- the answer ---- */

/* Whoever reaches etcd gets everything else from there. */
static bool peers_needs(const struct peers *peers, const struct bundle *bundle)
{
	const struct bundle *own = own_bundle(peers);

	return bundle->epoch > own->epoch ||
	       (peers->searching && loop_now(peers->config.rt->loop) >= peers->search_at &&
		       bundle_is_later(bundle, own, peers_revision(peers)));
}

static void peers_on_bundle(struct peers_call *call, int rc, const char *why)
{
	struct peers *peers = call->peers;
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;
	struct err err = {""};

	/* A member that has refused the connection may know that this one was deleted. */
	if (peers->config.deleted && rc == CHANNEL_DELETED)
		peers->config.deleted(why, peers->config.arg);
	if (rc < 0)
		log_debug("etcd", "%s has no bundle for this server: %s", call->member, why);
	if (rc < 0 || !call->answer->len)
		return;
	rc = bundle_parse(&bundle, call->answer->data, call->answer->len, &err);
	if (rc == 0 && !text_eq(bundle->id, own_bundle(peers)->id))
		rc = err_set(&err, -EINVAL, "it belongs to another collective");
	if (rc < 0)
		log_warning("etcd", "the bundle of %s can't be used: %s", call->member, err.text);
	else if (peers_needs(peers, bundle))
		peers->config.bundle(buf_cstr(call->answer), call->member, peers->config.arg);
}

/* ---- questions ---- */

static bool peers_is_asked(const struct peers *peers, const char *member)
{
	const struct peers_call *call;

	list_foreach (call, &peers->questions, link) {
		if (text_eq(call->member, member))
			return true;
	}
	return false;
}

static void peers_question(struct peers *peers, const char *member, const char *address, int port)
{
	const struct own_address *own = peers->config.rt->own;
	CLEANUP(freep) char *missing = own ? own_address_missing(own) : NULL;
	struct peers_call *call;
	json *subject;

	if (peers_is_asked(peers, member))
		return;
	subject = peers_subject(PEERS_BUNDLE);
	json_set_number(subject, "epoch", own_bundle(peers)->epoch);
	json_set_i64(subject, "revision", peers_revision(peers));
	if (peers->config.rt->address) {
		json_set_str(subject, "address", peers->config.rt->address);
		json_set_number(subject, "port", peers->config.port);
	}
	if (missing)
		json_set_str(subject, "missing", missing);
	call = peers_call_new(
		peers, &peers->questions, member, address, port, subject, peers_on_bundle);
	call->by_name = !address;
}

void peers_ask_bundle(struct peers *peers, const char *member)
{
	peers_question(peers, member, NULL, 0);
}

void peers_ask_bundle_at(struct peers *peers, const char *host, int port)
{
	CLEANUP(freep) char *shown = reach_address(host, port);

	peers_question(peers, shown, host, port);
}

/* The port of the member on this host. If the bundle lists none there, it is probably that of this member. */
static int peers_port_at(const struct peers *peers, const char *host)
{
	const struct bundle *b = own_bundle(peers);

	for (size_t i = 0; i < b->member_count; i++) {
		CLEANUP(freep) char *listed = NULL;
		int port = 0;

		if (text_host_port(b->members[i], &listed, &port) == 0 && text_eq(listed, host))
			return port;
	}
	return peers->config.port;
}

/* "https://10.0.0.1:13002" is on a host that probably has a member, too. */
static void peers_dial_endpoint(struct peers *peers, const char *url)
{
	struct url at;

	if (url_parse(&at, url) == 0 && at.tls)
		peers_ask_bundle_at(peers, at.host, peers_port_at(peers, at.host));
}

/* False: the bundle lists no addresses. */
static bool peers_dial(struct peers *peers, unsigned turn)
{
	const struct bundle *b = own_bundle(peers);
	size_t i, count = b->member_count + b->endpoint_count;
	CLEANUP(freep) char *host = NULL;
	int port = peers->config.port;

	if (!count || b->alone)
		return false;
	i = turn % count;
	if (i >= b->member_count)
		peers_dial_endpoint(peers, b->endpoints[i - b->member_count]);
	else if (text_host_port(b->members[i], &host, &port) == 0)
		peers_ask_bundle_at(peers, host, port);
	return true;
}

/* Asks the member whose turn it is. */
static void peers_ask_next(struct peers *peers, bool offline)
{
	places_name names[PEERS_MEMBERS_MAX];
	unsigned n = peers->config.members(offline, names, PEERS_MEMBERS_MAX, peers->config.arg);
	unsigned turn = peers->turn++;

	if (offline) {
		if (n)
			peers_ask_bundle(peers, names[turn % n]);
	} else if (!n) {
		peers_dial(peers, turn);
	} else if (turn % 2 == 0 || !peers_dial(peers, turn / 2)) {
		peers_ask_bundle(peers, names[turn / 2 % n]);
	}
}

/* ---- when ---- */

static unsigned peers_count(const struct peers *peers)
{
	places_name names[PEERS_MEMBERS_MAX];

	return peers->config.members(false, names, PEERS_MEMBERS_MAX, peers->config.arg);
}

static void peers_wait(struct peers *peers, usec_t pause)
{
	loop_timer_after(
		peers->timer, pause / 2 + (usec_t)prng_below(&peers->random, (uint64_t)pause + 1));
}

static void peers_on_timer(void *arg)
{
	struct peers *peers = arg;

	if (!peers->started) {
		peers->started = true;
		peers->started_at = loop_now(peers->config.rt->loop);
		for (unsigned i = 0; i < FIRST_QUESTIONS; i++)
			peers_ask_next(peers, false);
		peers_wait(peers, SEARCH_FIRST);
		return;
	}
	if (peers->searching && loop_now(peers->config.rt->loop) < peers->search_at) {
		loop_timer_at(peers->timer,
			peers->search_at + (usec_t)prng_below(&peers->random, SEARCH_FIRST));
		return;
	}
	peers_ask_next(peers, !peers->searching);
	if (!peers->searching) {
		peers_wait(peers, POLL_PAUSE + peers_count(peers) * POLL_PAUSE_MEMBER);
		return;
	}
	peers_wait(peers, peers->pause);
	peers->pause = usec_min(2 * peers->pause, SEARCH_MOST);
}

void peers_search(struct peers *peers, bool wanted)
{
	if (peers->searching == wanted)
		return;
	peers->searching = wanted;
	peers->pause = SEARCH_FIRST;
	peers->search_at = loop_now(peers->config.rt->loop) + SEARCH_DELAY;
	if (peers->started)
		peers_wait(peers, wanted ? SEARCH_FIRST : POLL_PAUSE);
}

void peers_search_at(struct peers *peers, const char *host, int port)
{
	peers->search_at = loop_now(peers->config.rt->loop);
	peers_ask_bundle_at(peers, host, port);
}

bool peers_is_searching_at(const struct peers *peers, const char *host, int port)
{
	CLEANUP(freep) char *shown = reach_address(host, port);

	return peers_is_asked(peers, shown);
}

char *peers_unknown_member(const struct peers *peers)
{
	const char *host = channel_unknown_member(peers->config.channel);

	return host ? reach_join_argument(host, peers_port_at(peers, host)) : NULL;
}

bool peers_have_answered(const struct peers *peers)
{
	return peers->started &&
	       (list_empty(&peers->questions) ||
		       loop_now(peers->config.rt->loop) >= peers->started_at + ANSWER_TIMEOUT);
}

void peers_begin_again(struct peers *peers)
{
	peers->started = false;
	peers_wait(peers, FIRST_DELAY);
}

void peers_search_begin(struct peers *peers)
{
	peers->random.state = random_u64();
	peers->turn = (unsigned)prng_below(&peers->random, 1 << 20);
	list_init(&peers->questions);
	peers->timer =
		loop_timer_new(peers->config.rt->loop, "later bundle", peers_on_timer, peers);
	peers_wait(peers, FIRST_DELAY);
}
