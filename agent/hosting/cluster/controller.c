/*
 * Each round reads everything anew (etcd/health.h, cluster/hosts.h), decides about one step, and carries it out. A change of
 * etcd's members can't be fenced as writes are, so a request that has not left yet is dropped when this member ceases to
 * lead. One that has left may be carried out later than the first step of the next leader. That does no harm: etcd itself
 * checks each change against its present members, and the next round finds what has become of them.
 */
#include "config.h"
#include "cluster/controller.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "cluster/hosts.h"
#include "cluster/links.h"
#include "cluster/local.h"
#include "cluster/publish.h"
#include "cluster/room.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/coord.h"
#include "core/voters.h"
#include "etcd/caretaker.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/history.h"
#include "record/orders.h"

#define BUSY	   USEC_PER_SEC /* between two looks that were caused by changes */
#define IDLE	   (5 * USEC_PER_SEC)
#define COPY_PAUSE (50 * USEC_PER_MSEC) /* until the copy of the database has what was written */
/* A leader that has not looked for so long was suspended, perhaps together with others: these get a moment to return. */
#define SUSPENDED (45 * USEC_PER_SEC)
#define RETURNING (15 * USEC_PER_SEC)
/* A refusal is normal while a learner is catching up, or a new connection is some seconds old. */
#define REFUSED (20 * USEC_PER_SEC)

/* The last removal that this leader has requested. */
struct voter_removal {
	uint64_t id; /* 0: none */
	char name[NAME_MAX_LEN +
		  1]; /* in etcd's list; etcd/members has none for a server that was deleted */
	char why[VOTERS_REASON_MAX];
};

struct cluster_controller {
	struct cluster_controller_config config;
	struct cluster_hosts hosts;
	struct publish *record;
	struct etcd_caretaker *caretaker;
	struct cluster_room *room;
	struct loop_timer *timer;
	usec_t looked_at;
	usec_t resumed_at; /* after a suspension; 0: there was none */
	int64_t term;	   /* leader_rev of the leadership that all this is from */
	uint64_t inputs;   /* see controller_inputs() */
	struct etcd_health_request *round;
	struct etcd_cluster_call *step;
	usec_t again;	      /* when it is decided again after a refusal */
	usec_t refused_since; /* the present step; 0: it was not refused */
	struct err refusal;   /* of one that goes on for too long; "": none */
	char restart[NAME_MAX_LEN + 1],
		run[ETCD_RECORD_RUN_MAX]; /* see struct etcd_members_record */
	bool fresh; /* the copy of the database may be older than what a former leader has done */
	bool wrote; /* in this term */
	char reason[VOTERS_REASON_MAX];
	struct voter_removal removal;
	struct report *waits;
};

/* ---- history ---- */

/*
 * The entries of history for changes of etcd's members. etcd changes its members outside transactions, so the entries
 * are written with the next value of etcd/members, for what distinguishes it from the former one. A change is thus
 * recorded once, also if the leader that made it has died.
 */

static void voter_removal_set(
	struct voter_removal *ret, uint64_t id, const char *name, const struct voters_step *step)
{
	ret->id = id;
	snprintf(ret->name, sizeof(ret->name), "%.*s", NAME_MAX_LEN, name);
	snprintf(ret->why, sizeof(ret->why), "%s", step->why);
}

static const struct etcd_record_member *voter_history_find(
	const struct etcd_members_record *record, uint64_t id)
{
	for (size_t i = 0; i < record->n; i++) {
		if (record->at[i].id == id)
			return &record->at[i];
	}
	return NULL;
}

/* removal: that of this member of etcd; NULL: none is known. */
static void voter_history_put(struct etcd_txn *txn, const struct member *member,
	enum history_kind kind, const struct etcd_record_member *m,
	const struct voter_removal *removal)
{
	struct history_spec spec = {.kind = kind,
		.by = member_name(member),
		.actor = "leader",
		.member = *m->host || !removal ? m->host : removal->name,
		.reason = removal ? removal->why : NULL};

	if (!*spec.member)
		spec.member = m->peer;
	history_add(txn, member_prefix(member), &spec);
}

/* former, next: values of etcd/members. Adds nothing if one is invalid, or if they are of different clusters. */
static void voter_history_add(struct etcd_txn *txn, const char *former, const char *next, void *arg)
{
	const struct cluster_controller *c = arg;
	struct etcd_members_record was, is;

	if (etcd_members_decode(&was, former, strlen(former), NULL) < 0 ||
		etcd_members_decode(&is, next, strlen(next), NULL) < 0 ||
		was.cluster_id != is.cluster_id)
		return;
	for (size_t i = 0; i < was.n; i++) {
		const struct etcd_record_member *m = &was.at[i];

		if (!voter_history_find(&is, m->id))
			voter_history_put(txn, c->config.member,
				m->learner ? HISTORY_LEARNER_REMOVED : HISTORY_VOTER_REMOVED, m,
				m->id == c->removal.id ? &c->removal : NULL);
	}
	for (size_t i = 0; i < is.n; i++) {
		const struct etcd_record_member *m = &is.at[i];
		const struct etcd_record_member *before = voter_history_find(&was, m->id);

		if (!before || (before->learner && !m->learner))
			voter_history_put(txn, c->config.member,
				m->learner ? HISTORY_LEARNER_ADDED : HISTORY_VOTER_ADDED, m, NULL);
	}
}

/* ---- etcd/members ---- */

/* True: the key is as it should be. */
static bool controller_publish(struct cluster_controller *c, bool always)
{
	struct etcd_members_record record = {
		.cluster_id = etcd_health_cluster_id(c->config.health)};
	const struct etcd_seen *members = etcd_health_members(c->config.health, &record.n);
	CLEANUP(freep) char *value = NULL;

	for (size_t i = 0; i < record.n; i++) {
		const struct etcd_member *m = &members[i].listed;
		struct etcd_record_member *r = &record.at[i];
		size_t host = cluster_hosts_of(&c->hosts, m);

		r->id = m->id;
		r->learner = m->learner;
		snprintf(r->host, sizeof(r->host), "%s",
			host == VOTERS_NOWHERE ? "" : c->hosts.at[host].name);
		snprintf(r->peer, sizeof(r->peer), "%s", m->peer);
		snprintf(r->client, sizeof(r->client), "%s", m->client);
	}
	memcpy(record.restart, c->restart, sizeof(record.restart));
	memcpy(record.run, c->run, sizeof(record.run));
	value = etcd_members_encode(&record);
	return publish_set(c->record, value, always);
}

/* ---- a step ---- */

static void controller_note_refusal(struct cluster_controller *c, const char *why)
{
	usec_t now = loop_now(c->config.rt->loop);

	log_debug("etcd", "%s: %s", c->reason, why);
	if (!c->refused_since)
		c->refused_since = now;
	if (now - c->refused_since < REFUSED)
		return;
	if (!*c->refusal.text)
		log_warning("etcd", "%s, but etcd rejected the change: %s", c->reason, why);
	err_set(&c->refusal, 0, "etcd rejected the change: %s", why);
}

static void controller_on_step(const struct etcd_cluster_result *result, void *arg)
{
	struct cluster_controller *c = arg;

	c->step = NULL;
	if (result->outcome == ETCD_OK) {
		c->refused_since = 0;
		err_clear(&c->refusal);
		/* Until something is written the only voter that is left, if it is killed, forgets that the other one was
		 * removed, and waits for it for ever. */
		if (result->n) {
			etcd_health_take_list(c->config.health, result->members, result->n);
			controller_publish(c, true);
		}
		loop_timer_after(c->timer, 0);
		return;
	}
	controller_note_refusal(c, result->text);
	loop_timer_at(c->timer, c->again);
}

static const char *controller_leader_url(const struct cluster_controller *c)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(c->config.health, &n);

	for (size_t i = 0; i < n; i++) {
		if (members[i].answers && members[i].status.leader == members[i].listed.id)
			return members[i].listed.client;
	}
	return NULL;
}

/* Nothing is to be changed: the databases may need care. */
static void controller_take_care(struct cluster_controller *c)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(c->config.health, &n);

	etcd_caretaker_look(c->caretaker, members, n);
}

/* etcd refuses every change until that was taken care of. */
static bool controller_is_full(const struct cluster_controller *c)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(c->config.health, &n);

	for (size_t i = 0; i < n; i++) {
		if (members[i].answers && etcd_care_is_full(&members[i].status))
			return true;
	}
	return false;
}

static void controller_ask(
	struct cluster_controller *c, enum etcd_cluster_kind kind, const struct voters_step *step)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(c->config.health, &n);
	const struct etcd_cluster_request request = {
		.kind = kind,
		.id = step->member < n ? members[step->member].listed.id : 0,
		.url = *step->url ? step->url : NULL,
		.at = kind == ETCD_CLUSTER_LEADER ? controller_leader_url(c) : NULL,
	};

	if (kind == ETCD_CLUSTER_REMOVE)
		voter_removal_set(&c->removal, request.id, members[step->member].listed.name, step);
	c->again = step->again;
	c->step = etcd_cluster_ask(member_etcd(c->config.member), &request, controller_on_step, c);
}

static void controller_execute(struct cluster_controller *c, const struct voters_step *step)
{
	usec_t now = loop_now(c->config.rt->loop);

	if (step->failed && step->host != VOTERS_NOWHERE)
		cluster_hosts_give_up(&c->hosts, step->host, now);
	switch (step->kind) {
	case VOTERS_NOTHING:
		controller_take_care(c);
		loop_timer_at(c->timer, usec_min(step->again, now + IDLE));
		break;
	case VOTERS_WRITE:
		controller_publish(c, true);
		loop_timer_after(c->timer, BUSY);
		break;
	case VOTERS_RESTART:
		memcpy(c->restart, c->hosts.at[step->host].name, sizeof(c->restart));
		memcpy(c->run, c->hosts.runs[step->host], sizeof(c->run));
		controller_publish(c, false);
		loop_timer_after(c->timer, BUSY);
		break;
	case VOTERS_ADD:
		controller_ask(c, ETCD_CLUSTER_ADD, step);
		break;
	case VOTERS_PROMOTE:
		controller_ask(c, ETCD_CLUSTER_PROMOTE, step);
		break;
	case VOTERS_REMOVE:
		controller_ask(c, ETCD_CLUSTER_REMOVE, step);
		break;
	case VOTERS_UPDATE:
	case VOTERS_MOVE:
		controller_ask(c, ETCD_CLUSTER_UPDATE, step);
		break;
	case VOTERS_HAND_OVER:
		controller_ask(c, ETCD_CLUSTER_LEADER, step);
		break;
	}
}

/* ---- deciding ---- */

/* etcd does not tell at which port it listens for peers. That is the one that its server wants, unless a restart is due. */
static bool controller_is_misplaced(
	const struct cluster_controller *c, const struct etcd_member *m, size_t host)
{
	const struct voters_host *server = host == VOTERS_NOWHERE ? NULL : &c->hosts.at[host];

	if (local_etcd_is_misplaced(m->peer, m->client))
		return true;
	return server && !server->restart && !text_eq(server->url, m->peer) &&
	       !local_etcd_is_misplaced(server->url, m->client);
}

static void controller_fill_members(struct cluster_controller *c, struct voters_member *ret)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(c->config.health, &n);

	for (size_t i = 0; i < n; i++) {
		const struct etcd_seen *seen = &members[i];
		const struct etcd_member *m = &seen->listed;

		ret[i] = (struct voters_member){.id = m->id,
			.host = cluster_hosts_of(&c->hosts, m),
			.learner = m->learner,
			.started = *m->name,
			.leads = seen->answers && seen->status.leader == m->id,
			.answers = seen->answers,
			.answers_since = seen->answers_since,
			.unstarted_at = seen->unstarted_at,
			.in_sync = seen->verdict.state == SERVER_WORKS,
			.well_at = seen->well_at};
		ret[i].misplaced = seen->answers && controller_is_misplaced(c, m, ret[i].host);
		snprintf(ret[i].url, sizeof(ret[i].url), "%s", m->peer);
	}
}

/* Raft never repairs another history, so such data count as lost; their server archives them. A voter keeps its data unless a
 * working majority outvotes it, and its member is active. Its server usually acts first (cluster/host_repair.h). */
static void controller_mark_diverged(
	struct cluster_controller *c, const struct voters_member *members, size_t n)
{
	size_t voters = 0, working = 0;

	for (size_t i = 0; i < n; i++) {
		voters += !members[i].learner;
		working += !members[i].learner && members[i].in_sync;
	}
	for (const struct voters_member *m = members; m < members + n; m++) {
		const struct server_verdict *verdict =
			&etcd_health_find(c->config.health, m->id)->verdict;

		if (verdict->state != SERVER_DIVERGED || !verdict->lasting ||
			m->host == VOTERS_NOWHERE)
			continue;
		if (m->learner || (c->hosts.at[m->host].active && 2 * working > voters))
			c->hosts.at[m->host].lost = m->id;
	}
}

/* A learner that is in sync has made up for one that was given up. */
static void controller_forgive(
	struct cluster_controller *c, const struct voters_member *members, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (members[i].learner && members[i].in_sync && members[i].host != VOTERS_NOWHERE)
			cluster_hosts_forgive(&c->hosts, members[i].host);
	}
}

/* A restart was carried out when another process runs; and nobody waits for a server that was deleted. */
static void controller_check_restart(struct cluster_controller *c)
{
	for (size_t i = 0; i < c->hosts.n; i++) {
		if (text_eq(c->hosts.at[i].name, c->restart) && text_eq(c->hosts.runs[i], c->run))
			return;
	}
	c->restart[0] = c->run[0] = '\0';
}

static void controller_tell(struct cluster_controller *c, const struct voters_step *step)
{
	/* it is a part of the step before */
	if (step->kind == VOTERS_WRITE || text_eq(step->reason, c->reason))
		return;
	c->refused_since = 0;
	err_clear(&c->refusal);
	memcpy(c->reason, step->reason, sizeof(c->reason));
	/* what is waited for may change all the time while a server comes and goes */
	if (step->kind != VOTERS_NOTHING)
		log_info("etcd", "%s", c->reason);
	else if (*c->reason)
		report_change(c->waits, false, c->reason);
}

/* This member's polls do not show whether the other voters reach each other. */
static void controller_check_links(struct cluster_controller *c, struct voters_step *step)
{
	struct etcd_members_record members = {0};
	const struct etcd_seen *seen = etcd_health_members(c->config.health, &members.n);
	bool interrupts = step->kind == VOTERS_MOVE || step->kind == VOTERS_RESTART ||
			  step->kind == VOTERS_REMOVE;
	struct err err = {""};

	if (!interrupts || step->host >= c->hosts.n)
		return;
	for (size_t i = 0; i < members.n; i++) {
		size_t host = cluster_hosts_of(&c->hosts, &seen[i].listed);

		members.at[i].id = seen[i].listed.id;
		members.at[i].learner = seen[i].listed.learner;
		snprintf(members.at[i].peer, sizeof(members.at[i].peer), "%s", seen[i].listed.peer);
		snprintf(members.at[i].client, sizeof(members.at[i].client), "%s",
			seen[i].listed.client);
		if (host != VOTERS_NOWHERE)
			memcpy(members.at[i].host, c->hosts.at[host].name,
				sizeof(members.at[i].host));
	}
	if (links_check(c->config.member, c->config.health, &members, c->hosts.at[step->host].name,
		    &err) == 0)
		return;
	step->kind = VOTERS_NOTHING;
	snprintf(step->reason, sizeof(step->reason), "waiting because %.200s", err.text);
}

static void controller_decide(struct cluster_controller *c)
{
	const struct conf *conf = c->config.rt->conf;
	struct voters_member members[ETCD_MEMBERS_MAX];
	struct voters_view view = {
		.now = loop_now(c->config.rt->loop),
		.wanted = (unsigned)conf->etcd.voters,
		.replace_after = conf->etcd.replace_after,
		.hosts = c->hosts.at,
		.members = members,
	};
	const struct etcd_seen *seen = etcd_health_members(c->config.health, &view.n_members);
	struct voters_step step;

	/* a member that has joined since would be taken for one that was deleted */
	if (c->wrote && c->fresh && !publish_is_seen(c->record)) {
		loop_timer_after(c->timer, COPY_PAUSE);
		return;
	}
	c->fresh &= !c->wrote;
	c->hosts.epoch = c->config.rt->identity->bundle->epoch;
	cluster_hosts_read(&c->hosts, c->config.member, seen, view.n_members);
	view.n_hosts = c->hosts.n;
	for (size_t i = 0; i < c->hosts.n; i++)
		c->hosts.at[i].stops = orders_stop(c->config.orders, c->hosts.at[i].name);
	controller_fill_members(c, members);
	controller_forgive(c, members, view.n_members);
	controller_mark_diverged(c, members, view.n_members);
	controller_check_restart(c);
	view.unwritten = !controller_publish(c, false) || c->fresh;
	if (controller_is_full(c))
		controller_take_care(c);
	/* a member that is being defragmented answers nothing, and the others are needed */
	if (etcd_caretaker_busy(c->caretaker) ||
		(c->resumed_at && view.now - c->resumed_at < RETURNING)) {
		loop_timer_after(c->timer, BUSY);
		return;
	}
	voters_decide(&view, &step);
	controller_check_links(c, &step);
	controller_tell(c, &step);
	controller_execute(c, &step);
}

/* ---- rounds ---- */

static void controller_on_looked(const char *why, void *arg)
{
	struct cluster_controller *c = arg;
	struct coord_fence fence;

	c->round = NULL;
	member_fence(c->config.member, &fence);
	if (!fence.acting) {
		loop_timer_after(c->timer, IDLE);
		return;
	}
	if (!*why) {
		controller_decide(c);
		return;
	}
	snprintf(c->reason, sizeof(c->reason), "waiting for etcd: %s", why);
	text_drop_partial_char(c->reason);
	loop_timer_after(c->timer, BUSY);
}

static void controller_mix(uint64_t *hash, uint64_t value)
{
	*hash = (*hash ^ value) * UINT64_C(0x100000001b3);
}

static void controller_on_host_key(const struct store_kv *kv, void *arg)
{
	controller_mix(arg, (uint64_t)kv->mod_revision);
}

/* Changes with what the decision depends on besides etcd itself: a look for each change of a node would be too many. */
static uint64_t controller_inputs(const struct cluster_controller *c)
{
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = roster_list(member_roster(c->config.member), 0, NULL, all, ROSTER_MAX);
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		controller_mix(&hash, (uint64_t)all[i]->mod_rev);
		controller_mix(&hash, all[i]->is_active);
	}
	replica_each_below(
		member_replica(c->config.member), KEY_ETCD_HOSTS, controller_on_host_key, &hash);
	return hash;
}

static void controller_stop(struct cluster_controller *c)
{
	etcd_health_cancel(TAKE(c->round));
	etcd_cluster_cancel(TAKE(c->step));
	loop_timer_at(c->timer, USEC_NEVER);
}

/* ---- without a leader ---- */

/* When etcd's database is full nobody can be elected, so nobody would ever end that: each member cares for it then. A leader
 * whose agent was started again can't register either, but the others see it as the leader, and leave that to it. */
static bool controller_is_alone(const struct cluster_controller *c)
{
	const struct roster_member *leader = roster_leader_member(member_roster(c->config.member));

	return member_quorum(c->config.member) &&
	       (!leader || text_eq(leader->name, member_name(c->config.member)));
}

static void controller_on_looked_alone(const char *why, void *arg)
{
	struct cluster_controller *c = arg;
	struct coord_fence fence;

	c->round = NULL;
	member_fence(c->config.member, &fence);
	loop_timer_after(c->timer, fence.acting ? 0 : IDLE);
	if (!*why && !fence.acting && controller_is_full(c))
		controller_take_care(c);
}

/* Another member has led in between, and may have changed everything. */
static void controller_begin_term(struct cluster_controller *c, int64_t term)
{
	c->term = term;
	c->fresh = true;
	c->wrote = false;
	c->looked_at = c->resumed_at = c->refused_since = 0;
	c->reason[0] = c->restart[0] = c->run[0] = '\0';
	err_clear(&c->refusal);
	etcd_health_reset_times(c->config.health);
}

static void controller_on_timer(void *arg)
{
	struct cluster_controller *c = arg;
	usec_t now = loop_now(c->config.rt->loop);
	struct coord_fence fence;

	member_fence(c->config.member, &fence);
	if (!fence.acting && !controller_is_alone(c)) {
		controller_stop(c);
		return;
	}
	if (c->step || c->round)
		return;
	if (!fence.acting) {
		c->round = etcd_health_request(
			c->config.health, ETCD_ROUND_LISTED, controller_on_looked_alone, c);
		return;
	}
	if (fence.leader_rev != c->term)
		controller_begin_term(c, fence.leader_rev);
	else if (now - c->looked_at >= SUSPENDED)
		c->resumed_at = now;
	c->looked_at = now;
	c->inputs = controller_inputs(c);
	c->round =
		etcd_health_request(c->config.health, ETCD_ROUND_LISTED, controller_on_looked, c);
}

void cluster_controller_changed(struct cluster_controller *c)
{
	usec_t next = usec_max(c->looked_at + BUSY, loop_now(c->config.rt->loop));
	bool rests = !c->step && !c->round && loop_timer_due(c->timer) == USEC_NEVER;
	struct coord_fence fence;

	member_fence(c->config.member, &fence);
	if (!fence.acting && !controller_is_alone(c))
		controller_stop(c);
	else if (!fence.acting && rests)
		loop_timer_after(c->timer, IDLE);
	else if (fence.acting && loop_timer_due(c->timer) > next &&
		 (rests || fence.leader_rev != c->term || controller_inputs(c) != c->inputs))
		loop_timer_at(c->timer, next);
}

const char *cluster_controller_reason(const struct cluster_controller *c)
{
	return c->reason;
}

const char *cluster_controller_trouble(const struct cluster_controller *c)
{
	return c->refusal.text;
}

/* ---- life ---- */

static void controller_on_written(void *arg)
{
	struct cluster_controller *c = arg;

	c->wrote = true;
	loop_timer_after(c->timer, 0);
}

struct cluster_controller *cluster_controller_new(const struct cluster_controller_config *config)
{
	struct cluster_controller *c = xcalloc(1, sizeof(*c));
	const struct publish_config record = {.loop = config->rt->loop,
		.member = config->member,
		.path = KEY_ETCD_MEMBERS,
		.leader = true,
		.written = controller_on_written,
		.extend = voter_history_add,
		.arg = c};

	c->config = *config;
	c->record = publish_new(&record);
	c->room = cluster_room_new(config->rt, config->peers);
	c->caretaker = etcd_caretaker_new(member_etcd(config->member), config->rt->conf->member.ttl,
		config->space, CLUSTER_SNAPSHOT_COUNT, cluster_room_poll, c->room);
	c->waits = report_new(config->rt->loop, "etcd", 0);
	c->timer = loop_timer_new(config->rt->loop, "etcd members", controller_on_timer, c);
	loop_timer_after(c->timer, 0);
	return c;
}

void cluster_controller_free(struct cluster_controller *c)
{
	if (!c)
		return;
	etcd_cluster_cancel(c->step);
	etcd_health_cancel(TAKE(c->round));
	etcd_caretaker_free(c->caretaker);
	cluster_room_free(c->room);
	publish_free(c->record);
	report_free(c->waits);
	loop_timer_free(c->timer);
	free(c);
}
