#include "config.h"
#include "cluster/cluster.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/controller.h"
#include "cluster/endpoints.h"
#include "cluster/files.h"
#include "cluster/host.h"
#include "cluster/host_address.h"
#include "cluster/links.h"
#include "cluster/local.h"
#include "cluster/revoked.h"
#include "cluster/silent.h"
#include "cluster/snapshots.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/voters.h"
#include "etcd/cluster.h"
#include "etcd/health.h"
#include "etcd/usage.h"
#include "health/health.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "identity/runtime.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "peers/peers.h"
#include "record/etcd_records.h"
#include "supervisor/status.h"

#define SOON	       (100 * USEC_PER_MSEC) /* while etcd waits for what other members say */
#define PERIOD	       (5 * USEC_PER_SEC)
#define ADDRESS_PERIOD USEC_PER_SEC	    /* while this server lacks its address */
#define START_PERIOD   USEC_PER_SEC	    /* between two polls of an etcd that starts */
#define PAUSE	       (50 * USEC_PER_MSEC) /* between two looks, also while much changes */
/* Each write to the database counts as a change, and a poll lists this server's addresses and derives keys. After so many
 * polls without a rest, the pause is longer. */
#define BUSY_POLLS 40
#define BUSY_PAUSE (500 * USEC_PER_MSEC)

/* ---- flushing etcd's log ---- */

/*
 * struct log_flush: prepares this server's etcd 3.6 for an upgrade.
 *
 * At its start etcd replays its log from the last raft snapshot on, and 3.7 panics at entries that 3.5 wrote. etcd makes such a
 * snapshot only after CLUSTER_SNAPSHOT_COUNT entries, which takes an idle collective months, and has no command for it. So
 * while the supervisor finds such entries, this module lists etcd's alarms again and again: each request adds an entry to the
 * log, and changes no data. The leader then also drops the beginning of its log, which it would send to a new member.
 */

/* For one process, in case that it makes no snapshot. */
#define REQUESTS_MAX (2 * CLUSTER_SNAPSHOT_COUNT)

struct log_flush {
	struct member *member;
	struct etcd_cluster_call *call;
	char url[ETCD_RECORD_URL_MAX];
	size_t turn;  /* among etcd's members; a learner refuses the request */
	usec_t since; /* start of the process that `answered` counts for */
	unsigned answered;
};

static void log_flush_ask(struct log_flush *f);

static void log_flush_on_answer(const struct etcd_cluster_result *result, void *arg)
{
	struct log_flush *f = arg;

	f->call = NULL;
	if (result->outcome == ETCD_OK && ++f->answered < REQUESTS_MAX)
		log_flush_ask(f);
}

static void log_flush_ask(struct log_flush *f)
{
	const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_ALARMS, .at = f->url};

	f->call = etcd_cluster_ask(member_etcd(f->member), &request, log_flush_on_answer, f);
}

/* Call it after each change of the process, and now and then: it goes on after an error. */
static void log_flush_update(struct log_flush *f, const struct supervisor_status *process,
	const struct etcd_members_record *members)
{
	if (process->state != SUPERVISOR_RUNNING || !process->old_log || !members->n) {
		etcd_cluster_cancel(TAKE(f->call));
		return;
	}
	if (f->since != process->since) {
		log_info("etcd", "etcd's log has entries that the next version of etcd can't read: "
				 "replacing them with a snapshot");
		f->since = process->since;
		f->answered = 0;
	}
	if (f->call || f->answered >= REQUESTS_MAX)
		return;
	memcpy(f->url, members->at[f->turn++ % members->n].client, sizeof(f->url));
	log_flush_ask(f);
}

/* ---- the cluster ---- */

struct cluster {
	struct cluster_config config;
	struct cluster_host *host;
	struct cluster_controller *controller;
	struct cluster_endpoints *endpoints;
	struct cluster_silent *silent;
	struct links *links; /* NULL: no test is under way */
	struct snapshots *snapshots;
	struct revoked *revoked;
	struct log_flush flush;
	struct etcd_members_record members, listed; /* listed: as the key says */
	int64_t members_rev;
	unsigned active_hosts; /* a bit for each of `members` whose agent is active */
	struct loop_timer *look;
	usec_t looked_at, changed_at;
	unsigned busy_polls; /* since nothing has changed for BUSY_PAUSE */
	bool leads;
	usec_t since; /* of reason and leads */
	char reason[VOTERS_REASON_MAX];
	struct {
		/* For the next attempt to tell etcd its address. NULL: no opening is under way. */
		struct loop_timer *timer;
		struct etcd_cluster_call *call;
		usec_t deadline;
		cluster_done_fn *done;
		void *arg;
	} opening;
};

/* ---- looking at what there is ---- */

/* After a rescue the restored key still lists the members of the former etcd. */
static void cluster_read_members(struct cluster *c)
{
	const struct store_kv *kv = replica_get(member_replica(c->config.member), KEY_ETCD_MEMBERS);
	struct etcd_status etcd;
	struct err err = {""};

	if (kv && kv->mod_revision != c->members_rev) {
		c->members_rev = kv->mod_revision;
		if (etcd_members_decode(&c->listed, kv->value, kv->value_len, &err) < 0)
			log_warning("etcd", "%s can't be used: %s", KEY_ETCD_MEMBERS, err.text);
	}
	etcd_status(member_etcd(c->config.member), &etcd);
	if (c->listed.n && c->listed.cluster_id == etcd.cluster_id)
		c->members = c->listed;
	else
		c->members = (struct etcd_members_record){0};
}

/* The leader reads etcd's own list, which is newer than the key. */
static void cluster_list_for_health(struct cluster *c)
{
	struct etcd_member list[ETCD_RECORD_MEMBERS_MAX];

	if (member_leads(c->config.member))
		return;
	for (size_t i = 0; i < c->members.n; i++) {
		const struct etcd_record_member *m = &c->members.at[i];

		list[i] = (struct etcd_member){.id = m->id, .learner = m->learner};
		snprintf(list[i].name, sizeof(list[i].name), "%s", *m->client ? m->host : "");
		memcpy(list[i].client, m->client, sizeof(list[i].client));
	}
	etcd_health_take_list(health_table(c->config.health), list, c->members.n);
}

static void cluster_look_within(struct cluster *c, usec_t time)
{
	loop_timer_at(c->look, usec_min(loop_timer_due(c->look), c->looked_at + time));
}

/* Whether the etcd of a server is down, too, or back again, should not wait for the next regular poll. A server's etcd returns
 * shortly after its member, so it is polled until it answers or has had its time to start. */
static void cluster_follow_hosts(struct cluster *c)
{
	struct etcd_health *table = health_table(c->config.health);
	const usec_t polled_at = etcd_health_polled_at(table);
	unsigned active = 0;
	bool starting = false;

	for (size_t i = 0; i < c->members.n; i++) {
		const struct roster_member *host =
			roster_find(member_roster(c->config.member), c->members.at[i].host);

		if (!host || !host->is_active)
			continue;
		active |= 1u << i;
		starting |=
			polled_at < host->since + CLUSTER_START_TIME &&
			etcd_health_find(table, c->members.at[i].id)->verdict.state == SERVER_DOWN;
	}
	if (active != c->active_hosts || (starting && c->looked_at - polled_at >= START_PERIOD))
		etcd_health_refresh(table);
	if (starting)
		cluster_look_within(c, SOON);
	c->active_hosts = active;
}

/* What the leader does or waits for, or who decides, for cluster_info(). */
static void cluster_note_reason(struct cluster *c)
{
	const struct roster_member *leader = roster_leader_member(member_roster(c->config.member));
	bool leads = member_leads(c->config.member);
	char reason[VOTERS_REASON_MAX];

	snprintf(reason, sizeof(reason), "%s%s",
		leads	 ? cluster_controller_reason(c->controller)
		: leader ? leader->name
			 : "the leader",
		leads ? "" : " manages the voters and learners");
	if (c->since && c->leads == leads && text_eq(c->reason, reason))
		return;
	c->since = loop_now(c->config.rt->loop);
	c->leads = leads;
	memcpy(c->reason, reason, sizeof(reason));
}

static void cluster_on_links(void *arg)
{
	struct cluster *c = arg;

	cluster_host_set_cut_off(c->host, links_failure(c->links, 0) != NULL);
	links_free(TAKE(c->links));
}

/* An etcd that starts without its peers serves no client, and so looks like one that hangs. */
static void cluster_test_links(struct cluster *c)
{
	if (!c->links && cluster_host_is_outvoted(c->host))
		c->links = links_new(
			c->config.rt->loop, c->config.member, c, false, cluster_on_links, c);
}

static void cluster_look(struct cluster *c)
{
	cluster_read_members(c);
	cluster_list_for_health(c);
	c->looked_at = loop_now(c->config.rt->loop);
	c->busy_polls++;
	loop_timer_after(c->look, peers_have_answered(c->config.peers) ? PERIOD : SOON);
	cluster_follow_hosts(c);
	if (c->opening.timer)
		return;
	cluster_host_update(c->host, &c->members);
	if (cluster_host_is_starting(c->host))
		cluster_look_within(c, SOON);
	cluster_test_links(c);
	if (*own_address_choice(c->config.rt->own)->missing)
		cluster_look_within(c, ADDRESS_PERIOD);
	cluster_endpoints_update(c->endpoints, &c->members, cluster_host_address(c->host));
	cluster_controller_changed(c->controller);
	snapshots_update(c->snapshots, &c->members);
	revoked_sweep(c->revoked);
	log_flush_update(
		&c->flush, supervisor_status(local_etcd_supervisor(c->config.local)), &c->members);
	cluster_note_reason(c);
	cluster_silent_look(c->silent, &c->members, member_quorum(c->config.member),
		cluster_host_address(c->host)->moved);
}

static void cluster_on_look(void *arg)
{
	struct cluster *c = arg;
	const int64_t revision = c->members_rev;
	const size_t n = c->members.n;

	cluster_look(c);
	if (c->members_rev != revision || c->members.n != n)
		c->config.members_changed(c->config.arg);
}

void cluster_changed(struct cluster *c)
{
	usec_t now = loop_now(c->config.rt->loop), next;

	if (now - c->changed_at >= BUSY_PAUSE)
		c->busy_polls = 0;
	c->changed_at = now;
	next = usec_max(c->looked_at + (c->busy_polls < BUSY_POLLS ? PAUSE : BUSY_PAUSE), now);
	if (loop_timer_due(c->look) > next)
		loop_timer_at(c->look, next);
}

/* ---- opening etcd to other servers ---- */

/*
 * An opening moves the etcd of a collective that has only one server from its private address to the one at which
 * the first joiner has reached the server. Etcd is restarted for that, which takes about a second.
 */

#define OPENING_TIMEOUT (8 * USEC_PER_SEC) /* until etcd has noted its new address */
#define OPENING_PAUSE	(100 * USEC_PER_MSEC)

static void opening_on_updated(const struct etcd_cluster_result *result, void *arg)
{
	struct cluster *c = arg;

	c->opening.call = NULL;
	if (result->outcome == ETCD_OK)
		c->opening.done(0, "", c->opening.arg);
	else if (loop_now(c->config.rt->loop) >= c->opening.deadline)
		c->opening.done(-EIO, result->text, c->opening.arg);
	else
		loop_timer_after(c->opening.timer, OPENING_PAUSE);
}

static void opening_on_timer(void *arg)
{
	struct cluster *c = arg;
	const char *address = cluster_host_address(c->host)->text;
	CLEANUP(freep) char *url = local_etcd_url(address, c->config.rt->conf->etcd.peer_port);
	struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_UPDATE, .url = url};
	struct local_etcd_facts facts;

	local_etcd_facts(c->config.local, &facts);
	request.id = facts.id;
	c->opening.call =
		etcd_cluster_ask(member_etcd(c->config.member), &request, opening_on_updated, c);
}

static void opening_on_moved(int rc, const char *why, void *arg)
{
	struct cluster *c = arg;

	if (rc < 0) {
		c->opening.done(rc, why, c->opening.arg);
		return;
	}
	cluster_endpoints_move(c->endpoints, cluster_host_address(c->host)->text);
	c->opening.deadline = usec_add(loop_now(c->config.rt->loop), OPENING_TIMEOUT);
	loop_timer_after(c->opening.timer, 0);
}

static void opening_stop(struct cluster *c)
{
	cluster_host_forget(c->host);
	etcd_cluster_cancel(TAKE(c->opening.call));
	loop_timer_free(TAKE(c->opening.timer));
}

/* A private etcd is the only one, and listens where only this server reaches it. */
static bool cluster_is_private(const struct cluster *c)
{
	const char *address = cluster_host_address(c->host)->text;

	return c->members.n <= 1 && conf_host_is_loopback(address) &&
	       !text_eq(address, c->config.rt->conf->member.address);
}

int cluster_open(
	struct cluster *c, const char *address, cluster_done_fn *done, void *arg, struct err *err)
{
	const char *configured = own_address_configured(c->config.rt->conf);

	if (configured)
		address = configured;
	if (!cluster_is_private(c) || conf_host_is_loopback(address))
		return 0;
	if (strchr(address, '%'))
		return err_set(err, -EADDRNOTAVAIL,
			"this server was reached at the link-local address %s, which etcd can't "
			"use: join using another of its addresses",
			address);
	c->opening.done = done;
	c->opening.arg = arg;
	c->opening.timer = loop_timer_new(c->config.rt->loop, "opening", opening_on_timer, c);
	cluster_host_open(c->host, address, opening_on_moved, c);
	return 1;
}

void cluster_end_opening(struct cluster *c)
{
	opening_stop(c);
	cluster_changed(c);
}

/* ---- facts ---- */

const struct etcd_members_record *cluster_members(const struct cluster *c)
{
	return &c->members;
}

void cluster_info(const struct cluster *c, struct sm_info *ret)
{
	const char *refusal = c->leads ? cluster_controller_trouble(c->controller) : "";

	*ret = (struct sm_info){.machine = "etcd",
		.state = c->leads ? "leads" : "follows",
		.since = c->since,
		.reason = c->reason,
		.next_wakeup = USEC_NEVER,
		.trouble = *refusal ? refusal : cluster_host_trouble(c->host)};
}

void cluster_state(const struct cluster *c, struct peers_state *ret)
{
	struct local_etcd_facts facts;

	local_etcd_facts(c->config.local, &facts);
	ret->moved = cluster_host_address(c->host)->moved;
	snprintf(ret->version, sizeof(ret->version), "%s",
		*facts.process->running ? facts.process->running : facts.process->installed);
	/* an etcd that can't be started with its data is no help for the others */
	ret->data = facts.data && facts.process->state != SUPERVISOR_FAILED &&
		    facts.process->state != SUPERVISOR_REMOVED;
	ret->cluster_id = facts.cluster_id;
	for (size_t i = 0; i < c->members.n; i++) {
		if (c->members.at[i].id == facts.id)
			ret->learner = c->members.at[i].learner;
	}
}

bool cluster_is_archiving(const struct cluster *c)
{
	return cluster_host_is_archiving(c->host);
}

bool cluster_etcd_runs(const struct cluster *c)
{
	struct local_etcd_facts facts;

	local_etcd_facts(c->config.local, &facts);
	/* an agent that has just started does not know yet */
	return *facts.run || (facts.process->state == SUPERVISOR_UNKNOWN && !*facts.process->why);
}

const struct snapshots *cluster_snapshots(const struct cluster *c)
{
	return c->snapshots;
}

const char *cluster_address(const struct cluster *c)
{
	return cluster_host_address(c->host)->next;
}

const char *cluster_waits_for(const struct cluster *c)
{
	const struct home_choice *own = own_address_choice(c->config.rt->own);

	/* it waits for the administrator, as member_trouble() says */
	if (member_held(c->config.member))
		return "";
	/* The others may be fine, so neither starting them nor a rescue would help. */
	if (*own->missing && !own->renumbered)
		return "This server lacks its address in the collective's network";
	/* nobody else has to be started then */
	return *cluster_host_no_data(c->host) ? cluster_host_no_data(c->host)
					      : cluster_silent_text(c->silent);
}

const char *cluster_trouble(const struct cluster *c)
{
	return cluster_host_trouble(c->host);
}

/* ---- life ---- */

static void cluster_on_changed(void *arg)
{
	cluster_changed(arg);
}

struct cluster *cluster_new(const struct cluster_config *config)
{
	struct cluster *c = xcalloc(1, sizeof(*c));
	const struct cluster_host_config host = {
		.rt = config->rt,
		.member = config->member,
		.local = config->local,
		.health = health_table(config->health),
		.peers = config->peers,
		.changed = cluster_on_changed,
		.arg = c,
	};
	const struct cluster_controller_config controller = {
		.rt = config->rt,
		.member = config->member,
		.orders = config->orders,
		.health = health_table(config->health),
		.space = etcd_usage_space(health_usage(config->health)),
		.peers = config->peers,
	};
	const struct cluster_endpoints_config endpoints = {
		.rt = config->rt,
		.member = config->member,
		.busy = config->busy,
		.arg = config->arg,
	};
	const struct cluster_silent_config silent = {.loop = config->rt->loop,
		.peers = config->peers,
		.name = config->rt->identity->name,
		.changed = cluster_on_changed,
		.arg = c};

	c->config = *config;
	c->host = cluster_host_new(&host);
	c->controller = cluster_controller_new(&controller);
	c->endpoints = cluster_endpoints_new(&endpoints);
	c->silent = cluster_silent_new(&silent);
	c->snapshots = snapshots_new(config->rt, config->member, config->peers);
	c->revoked = revoked_new(config->rt, config->member);
	c->flush.member = config->member;
	c->look = loop_timer_new(config->rt->loop, "built-in etcd", cluster_on_look, c);
	loop_timer_after(c->look, 0);
	return c;
}

void cluster_free(struct cluster *c)
{
	if (!c)
		return;
	opening_stop(c);
	cluster_silent_free(c->silent);
	links_free(c->links);
	revoked_free(c->revoked);
	etcd_cluster_cancel(c->flush.call);
	snapshots_free(c->snapshots);
	cluster_endpoints_free(c->endpoints);
	cluster_controller_free(c->controller);
	cluster_host_free(c->host);
	loop_timer_free(c->look);
	free(c);
}
