#include "config.h"
#include "status/neighbours.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "cluster/cluster.h"
#include "cluster/links.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "findings/dependencies.h"
#include "health/health.h"
#include "identity/address.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/firewall.h"
#include "member/member.h"
#include "member/reach.h"
#include "model/keys.h"
#include "peers/places.h"
#include "status/parts.h"

/* With two timeouts of 4 s a closed port is known within 22 s. */
#define PERIOD	     (12 * USEC_PER_SEC)
#define AGAIN	     (2 * USEC_PER_SEC)
#define FAILURES_MIN 2
/* Among more voting members than this, a round of all others takes minutes anyway, and `collective check` tests all pairs at
 * once. */
#define FEW_MEMBERS 5
#define PERIOD_MANY (120 * USEC_PER_SEC)
#define PERIOD_TLS  (300 * USEC_PER_SEC)

struct target {
	struct neighbours *all;
	struct loop_timer *timer;      /* not set while a test runs */
	char member[NAME_MAX_LEN + 1]; /* "": none */
	int port;
	unsigned failures; /* in a row */
	struct err error;
	char *command;
	char *unrouted;	     /* see struct port_facts */
	bool refused;	     /* the server has refused the last connection to its etcd */
	struct reach *reach; /* a plain connection that is being tested */
	usec_t plain_until;
	usec_t asked_at,
		facts_at;   /* when the last test on request began, and the last that has ended */
	int64_t registered; /* the latest revision at which a tested member has become active */
};

struct neighbours {
	const struct runtime *rt;
	const struct member_parts *parts;
	struct target targets[PORTS];
	usec_t asked;		     /* the next member, since 1970 */
	struct neighbour_facts next; /* member NULL: it has not answered */
	usec_t clock_offset;	     /* of this server at the last test, from CLOCK_BOOTTIME */
	int64_t options;	     /* a digest of its options then */
	struct links *links;	     /* a test that is under way */
	char *unreached;	     /* the servers of etcd that have failed the last one */
	struct {
		struct loop_timer *timer; /* not set while a probe runs */
		places_name member;
		unsigned turn;
		usec_t asked, ahead;
		bool answers;
		char *join_at; /* see struct absent_facts */
	} absent;
};

static const struct roster_member *neighbours_active(const struct neighbours *n, const char *name)
{
	const struct roster_member *m = roster_find(member_roster(n->parts->member), name);

	return m && m->is_active && member_quorum(n->parts->member) ? m : NULL;
}

static bool neighbours_is_nonvoting(const struct neighbours *n)
{
	return roster_is_nonvoting(member_roster(n->parts->member), member_name(n->parts->member));
}

static usec_t target_pause(const struct target *t)
{
	const struct neighbours *n = t->all;
	const struct roster *roster = member_roster(n->parts->member);
	unsigned nonvoting = roster_list(roster, ROSTER_ACTIVE | ROSTER_NONVOTING, NULL, NULL, 0);

	if (t->failures)
		return t->failures == 1 ? AGAIN : PERIOD;
	if (t == &n->targets[PORT_OTHER] &&
		roster_list(roster, ROSTER_ACTIVE | ROSTER_VOTING, NULL, NULL, 0) > FEW_MEMBERS)
		return PERIOD_MANY;
	/* all nonvoting members test the same few, which get about two tests a second from them */
	if (neighbours_is_nonvoting(n))
		return usec_min(usec_max(PERIOD, nonvoting * USEC_PER_SEC), PERIOD_MANY);
	return PERIOD;
}

static const char *neighbours_address_of(const struct roster_member *m)
{
	return *m->active.value ? m->active.value : m->address;
}

/* The error tells it for a name, too. But a route of the kind "unreachable" gives the error of a firewall that rejects. */
static void target_find_route(struct target *t, int rc)
{
	const struct roster_member *m = neighbours_active(t->all, t->member);

	free(TAKE(t->unrouted));
	if (m && rc < 0 && (rc == -ENETUNREACH || address_lacks_route(neighbours_address_of(m))))
		t->unrouted = xstrdup(neighbours_address_of(m));
}

static void target_end(struct target *t, int rc, const char *error)
{
	reach_free(TAKE(t->reach));
	t->facts_at = t->asked_at;
	t->failures = error ? t->failures + 1 : 0;
	loop_timer_after(t->timer, target_pause(t));
	target_find_route(t, rc);
	/* later errors of the same cause may differ in their words, and each text is a write to etcd */
	if (t->failures != FAILURES_MIN)
		return;
	err_set(&t->error, 0, "%s", error);
	free(t->command);
	t->command = firewall_command(firewall_name(), t->all->rt->conf,
		t == &t->all->targets[PORT_ETCD] ? 0 : t->port, t->port, t->all->rt->address);
}

static void target_set(struct target *t, const char *member, int port)
{
	if (text_eq(t->member, member) && t->port == port)
		return;
	snprintf(t->member, sizeof(t->member), "%s", member);
	t->port = port;
	t->failures = 0;
}

/* ---- clocks and options ---- */

struct option_value {
	const char *name;
	int64_t value;
};

/* The options that have to be the same on all members. False: there is no such index. */
static bool neighbours_option(const struct neighbours *n, size_t i, struct option_value *ret)
{
	const struct conf *conf = n->rt->conf;
	const bool builtin = n->parts->cluster;
	const struct option_value all[] = {
		{"failover.delay", conf->failover.delay / USEC_PER_SEC},
		{"failover.hold_down", conf->failover.hold_down / USEC_PER_SEC},
		{"failover.start_delay", conf->failover.start_delay / USEC_PER_SEC},
		{"member.ttl", conf->member.ttl / USEC_PER_SEC},
		{"etcd.quota", conf->etcd.quota},
		{"etcd.voters", conf->etcd.voters},
		{"etcd.replace_after", conf->etcd.replace_after / USEC_PER_SEC},
	};

	if (i >= ARRAY_SIZE(all) || (!builtin && text_starts(all[i].name, "etcd.")))
		return false;
	*ret = all[i];
	return true;
}

static void neighbours_announce(const struct neighbours *n)
{
	json *options = json_new_object();
	struct option_value option;

	for (size_t i = 0; neighbours_option(n, i, &option); i++)
		json_set_number(options, option.name, option.value);
	channel_announce(n->parts->channel, "options", options);
}

static void neighbours_compare_options(struct neighbours *n, const json *options)
{
	struct option_value option;
	double there;

	n->next.option = NULL;
	for (size_t i = 0; !n->next.option && neighbours_option(n, i, &option); i++) {
		if (!json_as_number(json_get(options, option.name), &there) ||
			!(there >= 0 && there <= INT32_MAX) || (int64_t)there == option.value)
			continue;
		n->next.option = option.name;
		n->next.here = option.value;
		n->next.there = (int64_t)there;
	}
}

/* The other clock was read between the question and now, so a slow answer can only hide a difference. */
static void neighbours_compare_clock(usec_t *known, usec_t asked, const json *hello)
{
	usec_t now = clock_wall(), there, ahead = 0;

	if (json_i64(hello, "time", &there, NULL) == 0 && there > 0)
		ahead = there > now ? there - now : usec_min(there - asked, 0);
	/* the text of the finding stays as long as the difference is about the same */
	if (llabs(ahead - *known) > USEC_PER_SEC + llabs(ahead) / 20)
		*known = ahead;
}

static void neighbours_on_absent_probed(
	int rc, const char *why UNUSED, const json *hello, void *arg)
{
	struct neighbours *n = arg;

	free(TAKE(n->absent.join_at));
	if (rc == -ENOKEY && member_quorum(n->parts->member) && n->rt->address)
		n->absent.join_at = reach_join_argument(n->rt->address, n->rt->conf->member.port);
	n->absent.answers = rc == 0 || n->absent.join_at;
	neighbours_compare_clock(&n->absent.ahead, n->absent.asked, hello);
	loop_timer_after(n->absent.timer, 2 * AGAIN);
}

/* A wrong clock takes a member out of the ring, so offline members are asked in turn, and without quorum all are. */
static void neighbours_on_absent_timer(void *arg)
{
	struct neighbours *n = arg;
	bool quorum = member_quorum(n->parts->member);
	CLEANUP(freep) places_name *names = xcalloc(ROSTER_MAX, sizeof(*names));
	unsigned count =
		n->parts->cluster ? places_members(n->parts->member, quorum, names, ROSTER_MAX) : 0;
	const char *name;

	if (!n->absent.answers || (!quorum && llabs(n->absent.ahead) < CLOCK_SKEW_FATAL))
		n->absent.turn++;
	name = count ? names[n->absent.turn % count] : "";
	n->absent.answers &= text_eq(name, n->absent.member);
	snprintf(n->absent.member, sizeof(n->absent.member), "%s", name);
	n->absent.asked = clock_wall();
	if (!count ||
		channel_probe(n->parts->channel, name, neighbours_on_absent_probed, n, NULL) < 0)
		loop_timer_after(n->absent.timer, PERIOD / 2);
}

/* ---- member.port ---- */

/* The first active member after this name, in a circle, other than this one and `except`. */
static const struct roster_member *neighbours_after(
	const struct neighbours *n, const char *name, const char *except)
{
	const struct roster_member *all[ROSTER_MAX], *first = NULL, *next = NULL;
	unsigned filter = ROSTER_ACTIVE | (neighbours_is_nonvoting(n) ? ROSTER_VOTING : 0);
	unsigned count =
		roster_list(member_roster(n->parts->member), filter, NULL, all, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(count, ROSTER_MAX); i++) {
		const struct roster_member *m = all[i];

		if (text_eq(m->name, member_name(n->parts->member)) || text_eq(m->name, except))
			continue;
		if (!first || strcmp(m->name, first->name) < 0)
			first = m;
		if (strcmp(m->name, name) > 0 && (!next || strcmp(m->name, next->name) < 0))
			next = m;
	}
	return next ? next : first;
}

static void neighbours_on_probed(int rc, const char *why, const json *hello, void *arg)
{
	struct target *t = arg;
	struct neighbours *n = t->all;

	target_end(t, rc, rc < 0 ? why : NULL);
	t->plain_until = loop_now(n->rt->loop) + PERIOD_TLS;
	if (t != &n->targets[PORT_NEXT])
		return;
	n->next.member = t->member;
	neighbours_compare_clock(&n->next.ahead, n->asked, hello);
	neighbours_compare_options(n, json_get(hello, "options"));
}

static void neighbours_on_connected(
	int rc, const char *why, const char *host UNUSED, int port UNUSED, void *arg)
{
	target_end(arg, rc, rc < 0 ? why : NULL);
}

/* Two members would both report the same difference, so one of them does. */
static bool neighbours_is_pair(const struct neighbours *n)
{
	return roster_list(member_roster(n->parts->member), ROSTER_ACTIVE, NULL, NULL, 0) <= 2;
}

/* True: clocks and options have to be compared with those of this next member now. If they change on a member of a ring, that
 * one notices; the one of a pair that reports has to ask. */
static bool neighbours_must_compare(struct neighbours *n, const char *next)
{
	usec_t offset = clock_wall() - clock_boot();
	struct option_value option;
	int64_t options = 0;
	bool changed;

	for (size_t i = 0; neighbours_option(n, i, &option); i++)
		options = (options * 31 + option.value) % INT32_MAX;
	changed = options != n->options || llabs(offset - n->clock_offset) > USEC_PER_SEC / 2;
	n->options = options;
	n->clock_offset = offset;
	return changed || !n->next.member || n->next.option ||
	       llabs(n->next.ahead) > USEC_PER_SEC ||
	       (neighbours_is_pair(n) && strcmp(member_name(n->parts->member), next) < 0);
}

static int target_test(struct target *t, const struct roster_member *m, struct err *err)
{
	struct neighbours *n = t->all;
	bool compare = t == &n->targets[PORT_NEXT] && neighbours_must_compare(n, m->name);
	CLEANUP(freep)
	char *address = reach_address(neighbours_address_of(m), t->port);

	if (m->active.mod_rev > t->registered) {
		t->registered = m->active.mod_rev;
		t->plain_until = 0;
	}
	if (compare || t->failures || loop_now(n->rt->loop) >= t->plain_until)
		return channel_probe(n->parts->channel, m->name, neighbours_on_probed, t, err);
	t->reach = reach_new(
		n->rt->loop, (const char *const *)&address, 1, 1, neighbours_on_connected, t);
	return 0;
}

static const struct roster_member *neighbours_choose(struct neighbours *n, const struct target *t)
{
	const char *self = member_name(n->parts->member), *next = n->targets[PORT_NEXT].member;

	if (!member_quorum(n->parts->member) || !member_active(n->parts->member))
		return NULL;
	if (t == &n->targets[PORT_NEXT])
		return neighbours_after(n, self, "");
	if (t->failures && !text_eq(t->member, next) && neighbours_active(n, t->member))
		return neighbours_active(n, t->member);
	return neighbours_after(n, *t->member ? t->member : self, next);
}

static void neighbours_on_member_timer(void *arg)
{
	struct target *t = arg;
	struct neighbours *n = t->all;
	const struct roster_member *m = neighbours_choose(n, t);
	struct err err = {""};

	if (t == &n->targets[PORT_NEXT]) {
		n->asked = clock_wall();
		if (!m || !text_eq(m->name, t->member))
			n->next = (struct neighbour_facts){0};
	}
	target_set(t, m ? m->name : "", !m ? 0 : m->active.port ? m->active.port : m->port);
	if (!m)
		target_end(t, 0, NULL);
	else if (target_test(t, m, &err) < 0)
		target_end(t, -EIO, err.text);
}

/* ---- the ports of the built-in etcd ---- */

/* An etcd that does not run is another finding. */
static bool neighbours_runs_etcd(const struct neighbours *n, const char *name)
{
	CLEANUP(freep) char *key = xasprintf(KEY_ETCD_HOSTS "%s", name);
	const struct store_kv *kv = replica_get(member_replica(n->parts->member), key);
	struct etcd_host_record host;

	return kv && neighbours_active(n, name) &&
	       etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0 && *host.running &&
	       !*host.trouble;
}

static void neighbours_on_links(void *arg)
{
	struct neighbours *n = arg;
	struct target *t = &n->targets[PORT_ETCD];
	const struct links_failure *failure, *first = NULL;

	free(TAKE(n->unreached));
	for (size_t i = 0; (failure = links_failure(n->links, i)); i++) {
		if (!neighbours_runs_etcd(n, failure->member))
			continue;
		first = first ? first : failure;
		stopping_add_name(&n->unreached, failure->member);
	}
	if (first)
		target_set(t, first->member, first->port);
	t->refused = first && first->rc == -ECONNREFUSED;
	target_end(t, first ? first->rc : 0, first ? first->error.text : NULL);
	links_free(TAKE(n->links));
}

static void neighbours_on_etcd_timer(void *arg)
{
	struct neighbours *n = ((struct target *)arg)->all;

	n->links = links_new(
		n->rt->loop, n->parts->member, n->parts->cluster, false, neighbours_on_links, n);
}

char *neighbours_unreached(const struct neighbours *n)
{
	const struct etcd_dead *dead;
	size_t count =
		n->parts->cluster ? etcd_health_dead(health_table(n->parts->health), &dead) : 0;
	char *names =
		n->targets[PORT_ETCD].failures >= FAILURES_MIN ? xstrdup_null(n->unreached) : NULL;

	for (size_t i = 0; i < count; i++) {
		const struct etcd_members_record *members = cluster_members(n->parts->cluster);

		for (size_t k = 0; k < members->n; k++) {
			const char *host = members->at[k].host;

			/* A poll from before the return of that etcd says nothing about the link. */
			if (text_eq(members->at[k].client, dead[i].url) &&
				neighbours_runs_etcd(n, host) &&
				dead[i].asked_at >=
					neighbours_active(n, host)->since + CLUSTER_START_TIME)
				stopping_add_name(&names, host);
		}
	}
	return names;
}

/* ---- facts and life ---- */

void neighbours_facts(struct neighbours *n, struct dependencies *ret)
{
	const char *self = member_name(n->parts->member), *next = n->next.member;

	/* a reload may have changed them */
	neighbours_announce(n);
	for (size_t i = 0; i < PORTS; i++) {
		const struct target *t = &n->targets[i];

		/* the server may have reported the failure of its etcd since the last test */
		if (i == PORT_ETCD && !neighbours_runs_etcd(n, t->member))
			continue;
		if (t->failures >= FAILURES_MIN && neighbours_active(n, t->member))
			ret->ports[i] = (struct port_facts){t->member, t->port, t->error.text,
				t->refused ? NULL : t->command, t->unrouted};
	}
	if (next && neighbours_active(n, next) &&
		(!neighbours_is_pair(n) || strcmp(self, next) < 0))
		ret->neighbour = n->next;
	if (n->absent.answers)
		ret->absent =
			(struct absent_facts){n->absent.member, n->absent.ahead, n->absent.join_at};
}

bool neighbours_refresh(struct neighbours *n, usec_t since)
{
	bool fresh = true;

	for (size_t i = 0; i < PORTS; i++) {
		struct target *t = &n->targets[i];

		if (t->facts_at >= since && (!t->failures || t->failures >= FAILURES_MIN))
			continue;
		fresh = false;
		if (t->facts_at >= since || loop_timer_due(t->timer) == USEC_NEVER)
			continue;
		t->asked_at = loop_now(n->rt->loop);
		t->plain_until = 0;
		loop_timer_after(t->timer, 0);
	}
	return fresh;
}

struct neighbours *neighbours_new(const struct runtime *rt, const struct member_parts *parts)
{
	struct neighbours *n = xcalloc(1, sizeof(*n));

	n->rt = rt;
	n->parts = parts;
	for (size_t i = 0; i < PORTS; i++) {
		struct target *t = &n->targets[i];

		t->all = n;
		t->timer = loop_timer_new(rt->loop, "neighbours",
			i == PORT_ETCD ? neighbours_on_etcd_timer : neighbours_on_member_timer, t);
		loop_timer_after(t->timer, PERIOD / 2 + (usec_t)i * USEC_PER_SEC);
	}
	n->absent.timer = loop_timer_new(rt->loop, "neighbours", neighbours_on_absent_timer, n);
	loop_timer_after(n->absent.timer, AGAIN);
	neighbours_announce(n);
	return n;
}

void neighbours_free(struct neighbours *n)
{
	if (!n)
		return;
	links_free(n->links);
	free(n->unreached);
	channel_probe_cancel(n->parts->channel, n);
	loop_timer_free(n->absent.timer);
	free(n->absent.join_at);
	for (size_t i = 0; i < PORTS; i++) {
		channel_probe_cancel(n->parts->channel, &n->targets[i]);
		reach_free(n->targets[i].reach);
		loop_timer_free(n->targets[i].timer);
		free(n->targets[i].command);
		free(n->targets[i].unrouted);
	}
	free(n);
}
