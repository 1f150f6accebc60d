#include "config.h"
#include "failover/history_upkeep.h"

#include "base/mem.h"
#include "core/failover.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "etcd/txn.h"
#include "failover/env.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "record/history.h"
#include "record/orders.h"

/* One transaction adds or removes no more entries than this. */
#define ENTRIES_MAX 100
#define RETRY	    (2 * USEC_PER_SEC)
/* A member that this agent has never seen active may be joining or starting; after this time it counts as offline. */
#define UNSEEN_MAX (60 * USEC_PER_SEC)

struct history_upkeep {
	const struct failover_env *env;
	struct loop_timer *wake;
	struct etcd_call *call;
	int64_t written; /* the revision of the last transaction */
	usec_t retry_at;
	uint64_t presence_changes; /* roster_changes() when nothing was left to add; 0: unknown */
};

const char *history_upkeep_planned(const struct failover_env *env, const struct roster_member *m)
{
	if (history_shutdown(env->history, m))
		return "it was shut down";
	return orders_drain(env->orders, m->name) ? "its lease ended while it was drained" : NULL;
}

static void presence_put(const struct failover_env *env, struct etcd_txn *txn,
	const struct roster_member *m, bool returned)
{
	const char *planned = m->is_active ? NULL : history_upkeep_planned(env, m);
	struct history_spec spec = {
		.kind = HISTORY_RETURNED, .by = member_name(env->member), .member = m->name};
	struct history_entry *entry;

	if (!returned) {
		spec.kind = HISTORY_OFFLINE;
		spec.reason = planned ? planned : "its lease ended";
	}
	entry = history_entry_new(&spec);
	entry->planned = planned != NULL;
	history_put(txn, member_prefix(env->member), entry);
	history_release(entry);
}

/* Adds at most max entries for members whose going or return the history lacks, and returns their number.
 * It compares states, not events, so a new leader adds what the former one could not. */
static size_t upkeep_put_presence(struct history_upkeep *u, struct etcd_txn *txn, size_t max)
{
	const struct roster *roster = member_roster(u->env->member);
	const struct roster_member *list[ROSTER_MAX];
	size_t n = 0, members;
	bool undecided = false;

	if (u->presence_changes == roster_changes(roster))
		return 0;
	members = roster_list(roster, 0, NULL, list, ROSTER_MAX);
	for (size_t i = 0; members > 1 && i < MIN(members, (size_t)ROSTER_MAX) && n < max; i++) {
		const struct roster_member *m = list[i];
		bool offline;
		int64_t recorded = history_presence(u->env->history, m->name, &offline);
		/* It went and returned while nobody could record that; its return follows in the next transaction. */
		bool missed = m->is_active && m->was_seen && recorded < m->active.create_rev;

		if (m->is_active != offline && !missed)
			continue;
		if (!m->is_active && !m->was_seen &&
			loop_now(u->env->rt->loop) - m->since < UNSEEN_MAX) {
			undecided = true;
			continue;
		}
		presence_put(u->env, txn, m, offline);
		undecided |= m->is_active && !offline;
		n++;
	}
	u->presence_changes = undecided || n == max ? 0 : roster_changes(roster);
	return n;
}

static void upkeep_on_written(const struct etcd_result *result, void *arg)
{
	struct history_upkeep *u = arg;
	bool done = result->outcome == ETCD_OK;

	u->call = NULL;
	loop_timer_after(u->wake, 0);
	u->written = done ? result->reply->header.revision : 0;
	u->retry_at = usec_add(loop_now(u->env->rt->loop), done ? 0 : RETRY);
	if (done)
		member_expect(u->env->member, u->written);
	else
		u->presence_changes = 0;
}

void history_upkeep_update(struct history_upkeep *u, const struct failover_view *view)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	const enum fence_scope scope = view->acting ? FENCE_LEADER : FENCE_MEMBER;
	const char *prefix = member_prefix(u->env->member);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;
	size_t n, max;

	if (u->call || !view->live || view->revision < u->written ||
		loop_now(u->env->rt->loop) < u->retry_at)
		return;
	if (!view->acting)
		u->presence_changes = 0;
	if (!view->acting && !history_is_neglected(u->env->history))
		return;
	txn = etcd_txn_new();
	max = etcd_items_max(member_etcd(u->env->member), ENTRIES_MAX);
	n = view->acting ? upkeep_put_presence(u, txn, max) : 0;
	if (history_overflows(u->env->history))
		n += history_prune(u->env->history, txn, prefix, max - n);
	if (n && txn_fence(txn, u->env->member, scope).may_write)
		u->call = etcd_commit(
			member_etcd(u->env->member), txn, &options, upkeep_on_written, u);
}

struct history_upkeep *history_upkeep_new(const struct failover_env *env, struct loop_timer *wake)
{
	struct history_upkeep *u = xmalloc(sizeof(*u));

	*u = (struct history_upkeep){.env = env, .wake = wake};
	return u;
}

void history_upkeep_free(struct history_upkeep *u)
{
	etcd_cancel(u->call);
	free(u);
}
