/*
 * The facts come from several modules and are needed for a moment only, so they are polled.
 */
#include "config.h"
#include "app/shutdown.h"

#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/links.h"
#include "core/handover.h"
#include "database/database.h"
#include "etcd/health.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "health/health.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/history.h"
#include "status/parts.h"
#include "write/writer.h"

#define POLL		(5 * USEC_PER_MSEC)
#define REQUEST_TIMEOUT (1500 * USEC_PER_MSEC)
#define RETRY		(100 * USEC_PER_MSEC)

/* Another voter of the built-in etcd. */
struct voter {
	struct etcd_record_member listed;
	struct etcd_member_status status; /* all 0 unless it works */
};

struct shutdown {
	struct loop *loop;
	const struct member_parts *parts;
	struct database *database;
	void (*done)(void *arg);
	void *arg;
	struct loop_timer *timer;
	usec_t began;
	enum handover_step step;
	bool step_done;
	struct etcd_call *call;
	struct etcd_cluster_call *transfer;
	struct etcd_health_request *round;
	int64_t announced; /* the revision of the entry; 0: none is known */
	int64_t lease;
	usec_t revoke_at; /* of the next attempt */
	bool revoked;
	struct etcd_record_member self; /* id 0: this server is no voter */
	struct voter others[ETCD_RECORD_MEMBERS_MAX];
	struct stopping_etcd etcd; /* the others: their number, and the same order */
};

/* ---- the built-in etcd ---- */

static void shutdown_on_round(const char *why UNUSED, void *arg)
{
	struct shutdown *s = arg;

	s->round = NULL;
	for (size_t i = 0; i < s->etcd.n; i++) {
		const struct etcd_seen *seen =
			etcd_health_find(health_table(s->parts->health), s->others[i].listed.id);

		if (seen->verdict.state != SERVER_WORKS)
			continue;
		s->etcd.at[i].state = STOPPING_WORKS;
		s->others[i].status = seen->status;
	}
}

static void shutdown_poll_voters(struct shutdown *s)
{
	const struct etcd_members_record *members = cluster_members(s->parts->cluster);

	for (size_t i = 0; i < members->n; i++) {
		if (!members->at[i].learner &&
			text_eq(members->at[i].host, member_name(s->parts->member)))
			s->self = members->at[i];
	}
	for (size_t i = 0; i < members->n && s->self.id; i++) {
		struct voter *voter = &s->others[s->etcd.n];

		if (members->at[i].learner || members->at[i].id == s->self.id)
			continue;
		snprintf(s->etcd.at[s->etcd.n].name, sizeof(s->etcd.at->name), "%s",
			members->at[i].host);
		s->etcd.at[s->etcd.n++].state = STOPPING_UNKNOWN;
		voter->listed = members->at[i];
	}
	if (s->etcd.n)
		s->round = etcd_health_request(
			health_table(s->parts->health), ETCD_ROUND_URGENT, shutdown_on_round, s);
	links_read(s->parts->member, &s->etcd);
}

/* The other voters that work, do not shut down, and reach each other; bits for their indexes. */
static uint32_t shutdown_staying(const struct shutdown *s)
{
	struct stopping_etcd etcd = s->etcd;

	for (unsigned i = 0; i < s->etcd.n; i++) {
		const struct roster_member *m =
			roster_find(member_roster(s->parts->member), etcd.at[i].name);

		etcd.at[i].stops = m && history_shutdown(s->parts->history, m);
	}
	return stopping_connected(&etcd);
}

static void shutdown_on_transferred(const struct etcd_cluster_result *result, void *arg)
{
	struct shutdown *s = arg;

	s->transfer = NULL;
	s->step_done = true;
	if (result->outcome != ETCD_OK)
		log_warning("shutdown", "%s", result->text);
}

/* To the voter with the longest log: etcd takes no writes until the new leader has caught up. */
static void shutdown_transfer(struct shutdown *s)
{
	struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_LEADER, .at = s->self.client, .timeout = REQUEST_TIMEOUT};
	const uint32_t staying = shutdown_staying(s);
	const struct voter *best = &s->others[__builtin_ctz(staying)];

	for (unsigned i = 1; i < s->etcd.n; i++) {
		if (staying >> i & 1 && s->others[i].status.raft_index > best->status.raft_index)
			best = &s->others[i];
	}
	log_info("shutdown", "transferring etcd's leadership to %s", best->listed.host);
	request.id = best->listed.id;
	s->transfer = etcd_cluster_ask(
		member_etcd(s->parts->member), &request, shutdown_on_transferred, s);
}

/* ---- the member ---- */

static void shutdown_on_announced(const struct etcd_result *result, void *arg)
{
	struct shutdown *s = arg;

	s->call = NULL;
	s->step_done = true;
	if (result->outcome == ETCD_OK)
		s->announced = result->reply->header.revision;
	else if (result->outcome != ETCD_COMPARE_FAILED)
		log_warning("shutdown", "cannot write the history entry: %s", result->text);
}

/* The compare of the active key keeps a request that arrives late from counting for the next run. */
static void shutdown_announce(struct shutdown *s)
{
	static const struct etcd_call_options options = {
		.timeout = REQUEST_TIMEOUT, .attempt = REQUEST_TIMEOUT, .pool = "coord"};
	struct member *member = s->parts->member;
	const char *name = member_name(member);
	const struct history_spec spec = {.kind = HISTORY_SHUTDOWN, .by = name, .member = name};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *key = xasprintf("%s" KEY_ACTIVE "%s", member_prefix(member), name);

	(void)txn_fence(txn, member, FENCE_MEMBER);
	etcd_txn_if_mod(
		txn, key, ETCD_EQUAL, roster_find(member_roster(member), name)->active.mod_rev);
	history_add(txn, member_prefix(member), &spec);
	s->call = etcd_commit(member_etcd(member), txn, &options, shutdown_on_announced, s);
}

static void shutdown_on_resigned(void *arg)
{
	struct shutdown *s = arg;

	s->step_done = true;
}

static void shutdown_resign(struct shutdown *s)
{
	struct coord_fence fence;

	/* 0 if the lease is lost by now, or in use by another agent */
	member_fence(s->parts->member, &fence);
	s->lease = fence.lease;
	database_set_finishing(s->database, false);
	member_stop(s->parts->member, shutdown_on_resigned, s);
}

static void shutdown_on_revoked(const struct etcd_result *result, void *arg)
{
	struct shutdown *s = arg;

	s->call = NULL;
	s->step_done = s->revoked = result->outcome == ETCD_OK || result->outcome == ETCD_NOT_FOUND;
	s->revoke_at = loop_now(s->loop) + RETRY;
}

static void shutdown_revoke(struct shutdown *s)
{
	static const struct etcd_call_options options = {.pool = "lease"};

	s->step_done |= !s->lease;
	if (!s->step_done && !s->call && loop_now(s->loop) >= s->revoke_at)
		s->call = etcd_revoke(
			member_etcd(s->parts->member), s->lease, &options, shutdown_on_revoked, s);
}

/* ---- the steps ---- */

static void shutdown_gather(const struct shutdown *s, struct handover_facts *ret)
{
	struct etcd_sync_status sync;
	struct writer_status writes;

	database_writes(s->database, &writes);
	member_sync_status(s->parts->member, &sync);
	*ret = (struct handover_facts){
		.elapsed = loop_now(s->loop) - s->began,
		/* with its own entry this member has those of the servers that began earlier */
		.step_done = s->step_done &&
			     (s->step != HANDOVER_ANNOUNCE || sync.revision >= s->announced),
		.consoles_closed = !hardware_is_set_up(s->parts->hardware) ||
				   guard_end_is_confirmed(s->parts->guard),
		.writing = writes.plans || writes.waiting,
		.voters = s->self.id ? (unsigned)s->etcd.n + 1 : 0,
		.staying = (unsigned)__builtin_popcount(shutdown_staying(s)),
	};
	for (unsigned i = 0; i < s->etcd.n; i++) {
		ret->pending += s->round != NULL;
		ret->leads_etcd |= s->others[i].status.leader == s->self.id;
	}
}

static void shutdown_end(struct shutdown *s, const struct handover_facts *facts)
{
	const char *obstacle = handover_obstacle(facts);

	if (s->revoked)
		log_info("shutdown", "handed over in %.2f s: the lease is revoked",
			(double)facts->elapsed / USEC_PER_SEC);
	else
		log_info("shutdown", "no handover, the lease is left to expire: %s",
			obstacle ? obstacle : "etcd did not answer in time");
	s->done(s->arg);
}

static void shutdown_on_poll(void *arg)
{
	struct shutdown *s = arg;
	const enum handover_step before = s->step;
	struct handover_facts facts;

	shutdown_gather(s, &facts);
	if (!facts.consoles_closed && facts.elapsed >= HANDOVER_CLOSE)
		guard_set_ending(s->parts->guard, true);
	s->step = handover_next(before, &facts);
	if (s->step != before) {
		etcd_cancel(TAKE(s->call));
		etcd_cluster_cancel(TAKE(s->transfer));
		s->step_done = false;
	}
	if (s->step == HANDOVER_END) {
		shutdown_end(s, &facts);
		return;
	}
	loop_timer_after(s->timer, POLL);
	if (s->step == HANDOVER_REVOKE)
		shutdown_revoke(s);
	else if (s->step != before && s->step == HANDOVER_TRANSFER)
		shutdown_transfer(s);
	else if (s->step != before)
		shutdown_resign(s);
}

struct shutdown *shutdown_new(struct loop *loop, const struct member_parts *parts,
	struct database *database, void (*done)(void *arg), void *arg)
{
	struct shutdown *s = xcalloc(1, sizeof(*s));

	s->loop = loop;
	s->parts = parts;
	s->database = database;
	s->done = done;
	s->arg = arg;
	s->began = loop_now(loop);
	s->timer = loop_timer_new(loop, "shutdown", shutdown_on_poll, s);
	loop_timer_after(s->timer, POLL);
	member_abstain(parts->member);
	hardware_close_consoles(parts->hardware);
	shutdown_announce(s);
	if (parts->cluster)
		shutdown_poll_voters(s);
	return s;
}

void shutdown_free(struct shutdown *s)
{
	if (!s)
		return;
	etcd_cancel(s->call);
	etcd_cluster_cancel(s->transfer);
	etcd_health_cancel(s->round);
	loop_timer_free(s->timer);
	free(s);
}
