/*
 * The reason of a failover for the history. The planner only knows that a manager is not active; earlier entries say
 * whether an administrator has caused that. Also the entries about members that went and returned.
 */
#include "config.h"
#include "failover/executor_private.h"

#include "base/buf.h"
#include "base/mem.h"
#include "core/roster.h"
#include "failover/env.h"
#include "io/loop.h"
#include "member/member.h"
#include "record/orders.h"

/* A member that this agent has never seen active may be joining or starting; after this time it counts as offline. */
#define UNSEEN_MAX (60 * USEC_PER_SEC)

enum absence { ABSENCE_DELETED, ABSENCE_RESCUE, ABSENCE_SHUTDOWN, ABSENCE_OTHER };

struct causes {
	const struct failover_env *env;
	const struct history_entry *rescue, *restore; /* the latest; NULL: none */
	unsigned leaders;			      /* since the rescue */
};

static void causes_find(struct causes *c)
{
	const struct history_entry *e;

	list_foreach (e, history_list(c->env->history), link) {
		if (e->kind == HISTORY_RESCUED) {
			c->rescue = e;
			c->leaders = 0;
		} else if (e->kind == HISTORY_RESTORED) {
			c->restore = e;
		}
		c->leaders += e->kind == HISTORY_LEADER;
	}
}

/* *ret: the entry of the deletion. */
static enum absence causes_absence(
	const struct causes *c, const char *name, const struct history_entry **ret)
{
	const struct roster_member *m = roster_find(member_roster(c->env->member), name);

	if (!m || !m->present) {
		*ret = history_last_about(c->env->history, HISTORY_DELETED, name);
		return *ret ? ABSENCE_DELETED : ABSENCE_OTHER;
	}
	/* without a revision, only the first leader since the rescue knows that it has not returned */
	if (c->rescue && m->written_rev < c->rescue->revision &&
		(m->written_rev || c->leaders <= 1))
		return ABSENCE_RESCUE;
	return history_shutdown(c->env->history, m) ? ABSENCE_SHUTDOWN : ABSENCE_OTHER;
}

static const char *causes_separator(const struct buf *b)
{
	return b->len ? "; " : "";
}

/* Adds the part about the managers with this kind of absence, if there are any. */
static int causes_add(const struct causes *c, const struct executor_tally *tally,
	enum absence absence, struct buf *b)
{
	CLEANUP(freep) char *cause = NULL;
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		const struct history_entry *deleted = NULL;
		CLEANUP(freep) char *deletion = NULL;

		if (failover_executor_tally_repeats(tally, i) ||
			causes_absence(c, tally->at[i].from, &deleted) != absence)
			continue;
		deletion = deleted ? history_cause(deleted) : NULL;
		rc = buf_printf(b, "%s%s", n++ && !deletion ? ", " : causes_separator(b),
			deletion ? deletion : tally->at[i].from);
	}
	if (rc < 0 || !n || absence == ABSENCE_DELETED)
		return rc;
	if (absence == ABSENCE_OTHER)
		return buf_printf(b, " %s gone", n == 1 ? "is" : "are");
	if (absence == ABSENCE_SHUTDOWN)
		return buf_printf(b, " %s shut down", n == 1 ? "was" : "were");
	cause = history_cause(c->rescue);
	return buf_printf(b, " %s given up when %s", n == 1 ? "was" : "were", cause);
}

bool failover_executor_all_shut_down(
	const struct failover_env *env, const struct executor_tally *tally)
{
	for (size_t i = 0; i < tally->n; i++) {
		const struct roster_member *m =
			roster_find(member_roster(env->member), tally->at[i].from);

		if (!m || !history_shutdown(env->history, m))
			return false;
	}
	return true;
}

char *failover_executor_why_gone(const struct failover_env *env, const struct executor_entry *entry)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(HISTORY_REASON_MAX);
	CLEANUP(freep) char *restore = NULL;
	struct causes c = {.env = env};
	int rc = 0;

	causes_find(&c);
	for (int absence = ABSENCE_DELETED; absence <= ABSENCE_OTHER && rc == 0; absence++)
		rc = causes_add(&c, &entry->tally, (enum absence)absence, &b);
	if (rc == 0 && c.restore && entry->assigned > c.restore->began &&
		entry->assigned <= c.restore->revision) {
		restore = history_cause(c.restore);
		rc = buf_printf(&b, "; the nodes were assigned when %s", restore);
	}
	return xstrdup(rc < 0 ? "several members" : buf_cstr(&b));
}

const char *failover_executor_planned(const struct failover_env *env, const struct roster_member *m)
{
	if (history_shutdown(env->history, m))
		return "it was shut down";
	return orders_drain(env->orders, m->name) ? "its lease ended while it was drained" : NULL;
}

static void presence_put(const struct failover_env *env, struct etcd_txn *txn,
	const struct roster_member *m, bool returned)
{
	const char *planned = m->is_active ? NULL : failover_executor_planned(env, m);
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

/* It compares states, not events, so a new leader adds what the former one could not. */
size_t failover_executor_put_presence(
	struct failover_executor *ex, struct etcd_txn *txn, size_t max)
{
	const struct roster *roster = member_roster(ex->env->member);
	const struct roster_member *list[ROSTER_MAX];
	size_t n = 0, members;
	bool undecided = false;

	if (ex->presence_changes == roster_changes(roster))
		return 0;
	members = roster_list(roster, 0, NULL, list, ROSTER_MAX);
	for (size_t i = 0; members > 1 && i < MIN(members, (size_t)ROSTER_MAX) && n < max; i++) {
		const struct roster_member *m = list[i];
		bool offline;
		int64_t recorded = history_presence(ex->env->history, m->name, &offline);
		/* It went and returned while nobody could record that; its return follows in the next transaction. */
		bool missed = m->is_active && m->was_seen && recorded < m->active.create_rev;

		if (m->is_active != offline && !missed)
			continue;
		if (!m->is_active && !m->was_seen &&
			loop_now(ex->env->loop) - m->since < UNSEEN_MAX) {
			undecided = true;
			continue;
		}
		presence_put(ex->env, txn, m, offline);
		undecided |= m->is_active && !offline;
		n++;
	}
	ex->presence_changes = undecided || n == max ? 0 : roster_changes(roster);
	return n;
}
