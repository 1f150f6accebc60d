#include "config.h"
#include "command/show_attention.h"

#include <stdarg.h>
#include <stdio.h>

#include "command/env.h"
#include "health/health.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/disk.h"
#include "cluster/revoked.h"
#include "cluster/snapshots.h"
#include "command/show_etcd.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/executor.h"
#include "guard/client.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/etcdconf.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "record/etcd_records.h"
#include "record/orders.h"

/* "notice": it may be intended. */
enum level { OK, NOTICE, WARNING, CRITICAL, LEVELS };
static const char *const levels[LEVELS] = {"ok", "notice", "warning", "critical"};

struct attention {
	const struct command_env *env;
	json *rows[LEVELS];
};

static json *show_attention_add(struct attention *a, enum level level, const char *about,
	const char *command, const char *fmt, ...) PRINTF_LIKE(5, 6);

static json *show_attention_add(struct attention *a, enum level level, const char *about,
	const char *command, const char *fmt, ...)
{
	json *row = json_add(a->rows[level], json_new_object());
	char text[2048];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text_drop_partial_char(text);
	json_set_str(row, "about", about);
	json_set_str(row, "level", levels[level]);
	json_set_str(row, "text", text);
	json_set_str(row, "command", command);
	return row;
}

/* ---- members ---- */

static int show_attention_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

/* Which servers have to be started so that the collective's own etcd goes on; "": it does, or that is not known. */
static const char *show_attention_waits_for(const struct attention *a)
{
	const struct cluster *cluster = a->env->parts->cluster;

	return cluster && !member_quorum(a->env->parts->member) ? cluster_waits_for(cluster) : "";
}

static void check_this_member(struct attention *a)
{
	struct member *member = a->env->parts->member;
	const char *removed = member_removed(member), *trouble = member_trouble(member);
	const char *waits = show_attention_waits_for(a);

	if (removed)
		show_attention_add(a, CRITICAL, "removed", "collective join", "%s", removed);
	else if (*waits)
		show_attention_add(a, CRITICAL, "quorum", "collective show -v",
			"%s has no quorum. %s", member_name(member), waits);
	else if (!member_quorum(member))
		show_attention_add(a, CRITICAL, "quorum", "collective show -v",
			"%s has no quorum%s%s", member_name(member), trouble ? ": " : "",
			trouble ? trouble : "");
	else if (trouble || roster_over_limit(member_roster(member)))
		show_attention_add(a, WARNING, "trouble", "collective show -v", "%s",
			trouble ? trouble : FAILOVER_OVER_LIMIT);
}

static void check_members(struct attention *a)
{
	const struct roster *roster = member_roster(a->env->parts->member);
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(roster, ROSTER_OFFLINE, show_attention_by_name, list, ROSTER_MAX);
	const struct order *order;

	if (n == 1)
		show_attention_add(
			a, WARNING, "offline", "collective show", "%s is offline", list[0]->name);
	else if (n > 1)
		show_attention_add(a, WARNING, "offline", "collective show",
			"%u members are offline: %s, %s%s", n, list[0]->name, list[1]->name,
			n > 2 ? ", …" : "");
	list_foreach (order, orders_drains(a->env->parts->orders), link) {
		CLEANUP(freep) char *command = xasprintf("collective undrain %s", order->member);

		show_attention_add(
			a, WARNING, "draining", command, "%s is being drained", order->member);
	}
	if (orders_pause(a->env->parts->orders))
		show_attention_add(
			a, WARNING, "paused", "collective resume", "automatic moves are paused");
}

static void check_keys(struct attention *a)
{
	const struct roster *roster = member_roster(a->env->parts->member);
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(roster, 0, show_attention_by_name, list, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		const struct roster_member *twin = roster_find_twin(roster, list[i]);

		if (!twin)
			continue;
		show_attention_add(a, WARNING, "shared_key", "collective delete",
			"%s and %s have the same key, so neither can be locked out: delete one of "
			"them, and invite it again if it is a server of its own",
			list[i]->name, twin->name);
		return;
	}
}

/* ---- nodes ---- */

static const char *show_attention_plural(size_t n, const char *one, const char *several)
{
	return n == 1 ? one : several;
}

/* Nodes whose manager is gone and that will be moved: now, after a delay, or when automatic moves are resumed. */
static void check_waiting_nodes(struct attention *a, const struct failover_executor_counts *counts)
{
	size_t n = counts->waiting + counts->moving;
	usec_t now = loop_now(a->env->rt->loop);
	json *row;

	if (n == 0)
		return;
	if (orders_pause(a->env->parts->orders)) {
		show_attention_add(a, CRITICAL, "waiting", "collective resume",
			"%zu %s a manager that is gone, and automatic moves are paused", n,
			show_attention_plural(n, "node has", "nodes have"));
		return;
	}
	row = show_attention_add(a, WARNING, "waiting", "collective show -v",
		"%zu %s a manager that is gone, and %s for another one", n,
		show_attention_plural(n, "node has", "nodes have"),
		show_attention_plural(n, "waits", "wait"));
	if (counts->waiting && counts->due > now && counts->due != USEC_NEVER)
		json_set_number(
			row, "until", (clock_wall() + counts->due - now) / USEC_PER_SEC + 1);
}

static void check_outages(struct attention *a)
{
	const struct orders *orders = a->env->parts->orders;
	const struct order *outage;

	list_foreach (outage, orders_outages(orders), link) {
		const struct roster_member *m =
			roster_find(member_roster(a->env->parts->member), outage->member);
		const char *effect =
			outage->failed ? "its nodes go to other candidates"
				       : "its nodes go to other candidates after hardware.delay";

		if (m && m->is_active && !outage->no_program)
			show_attention_add(a, WARNING, "outage", "collective plan",
				"%s can't drive hardware, and %s: %s", outage->member,
				orders_pause(orders) ? "automatic moves are paused" : effect,
				outage->reason);
	}
}

static void check_nodes(struct attention *a)
{
	struct failover_executor_counts counts;
	size_t kept;

	failover_executor_counts(a->env->parts->executor, &counts);
	if (!counts.known)
		return;
	/* their other candidates are gone, or they have none */
	kept = counts.kept + counts.fixed - counts.alone;
	if (counts.orphaned)
		show_attention_add(a, CRITICAL, "orphaned", "collective show -v",
			"%zu %s orphaned: none of %s candidates is there", counts.orphaned,
			show_attention_plural(counts.orphaned, "node is", "nodes are"),
			show_attention_plural(counts.orphaned, "its", "their"));
	if (counts.alone)
		show_attention_add(a, CRITICAL, "left_alone", "collective plan",
			"%zu %s no candidates, and a manager that is not there: nobody takes %s "
			"over",
			counts.alone, show_attention_plural(counts.alone, "node has", "nodes have"),
			show_attention_plural(counts.alone, "it", "them"));
	if (counts.stranded)
		show_attention_add(a, CRITICAL, "stranded", "collective plan",
			"%zu %s with a member that can't drive hardware: no other candidate can",
			counts.stranded,
			show_attention_plural(counts.stranded, "node stays", "nodes stay"));
	check_waiting_nodes(a, &counts);
	if (kept)
		show_attention_add(a, WARNING, "kept", "collective show -v",
			"%zu %s with a member that is being drained: no other candidate is there",
			kept, show_attention_plural(kept, "node stays", "nodes stay"));
}

/* Nodes that nobody would take over if their manager failed. In a collective of one member that is always so, and
 * there is no warning. */
static void check_outlook(struct attention *a)
{
	const struct roster *roster = member_roster(a->env->parts->member);
	CLEANUP(freep) char *command = NULL;
	const struct failover_executor_outlook *outlook =
		failover_executor_outlook(a->env->parts->executor);
	size_t without;

	if (!outlook->known || roster_list(roster, 0, NULL, NULL, 0) < 2)
		return;
	command = xasprintf("collective plan --without %s", outlook->manager);
	if (outlook->no_other)
		show_attention_add(a, WARNING, "no_other_candidate", command,
			"%zu %s no living candidate but %s manager", outlook->no_other,
			show_attention_plural(outlook->no_other, "node has", "nodes have"),
			show_attention_plural(outlook->no_other, "its", "their"));
	if (outlook->invalid)
		show_attention_add(a, WARNING, "unusable_candidates", command,
			"%zu %s candidates that can't be used, so that nobody would take %s over: "
			"%s",
			outlook->invalid,
			show_attention_plural(outlook->invalid, "node has", "nodes have"),
			show_attention_plural(outlook->invalid, "it", "them"), outlook->why);
	without = outlook->no_candidates - outlook->invalid;
	if (without)
		show_attention_add(a, NOTICE, "no_candidates", command,
			"%zu %s a manager and no candidates: nobody would take %s over", without,
			show_attention_plural(without, "node has", "nodes have"),
			show_attention_plural(without, "it", "them"));
}

/* ---- etcd and the disk ---- */

static void check_etcd(struct attention *a)
{
	const char *dead = health_etcd(a->env->parts->health);
	bool own = a->env->rt->identity->bundle->own_etcd;

	if (dead && !*show_attention_waits_for(a))
		show_attention_add(a, WARNING, "etcd",
			own ? "collective show -v" : "collective etcdctl endpoint health --cluster",
			"%s", dead);
}

static void show_attention_on_unable(const char *name, const char *why, void *arg)
{
	show_attention_add(arg, WARNING, "etcd_unable", "collective show -v",
		"%s can't keep the database of the collective: %s", name, why);
}

static void check_etcd_servers(struct attention *a)
{
	show_etcd_each_unable(a->env, show_attention_on_unable, a);
}

static void show_attention_on_host(const char *name, const struct etcd_host_record *host, void *arg)
{
	if (*host->trouble)
		show_attention_add(arg, WARNING, "etcd_server", "collective show -v", "%s: %s",
			name, host->trouble);
	if (*host->running && host->disk_ms > DISK_SLOW / USEC_PER_MSEC)
		show_attention_add(arg, WARNING, "etcd_disk", "man collective.conf",
			"the disk of %s takes %lld ms for a write, which is too slow for the "
			"database: put paths.etcd_dir of that server on another disk",
			name, (long long)host->disk_ms);
}

static void check_etcd_hosts(struct attention *a)
{
	show_etcd_each_host(a->env, show_attention_on_host, a);
}

static void check_etcd_options(struct attention *a)
{
	const char *trouble = etcdconf_trouble(a->env->rt->conf, a->env->rt->identity->bundle);

	if (trouble)
		show_attention_add(
			a, WARNING, "etcd_options", "man collective.conf", "%s", trouble);
}

static void check_snapshots(struct attention *a)
{
	const struct snapshots *snapshots =
		a->env->parts->cluster ? cluster_snapshots(a->env->parts->cluster) : NULL;
	const char *why;

	if (!snapshots || !snapshots_overdue(snapshots))
		return;
	why = snapshots_trouble(snapshots);
	show_attention_add(a, WARNING, "snapshot", "collective show -v",
		"no snapshot of the database was made for two days%s%s", *why ? ": " : "", why);
}

static void check_saved_cache(struct attention *a)
{
	CLEANUP(freep) char *path = replica_saved(member_replica(a->env->parts->member));
	CLEANUP(freep)
	char *command = path ? xasprintf("collective restore --merge %s", path) : NULL;

	if (path)
		show_attention_add(a, NOTICE, "cache", command,
			"%s has saved its cache from before etcd was replaced, which may have "
			"changes that the database lacks: bring them back, or remove the file. "
			"--merge overwrites later changes; --dry-run shows what it would do",
			member_name(a->env->parts->member));
}

static void check_revoked(struct attention *a)
{
	size_t n = revoked_count(member_replica(a->env->parts->member));

	if (n >= REVOKED_MANY)
		show_attention_add(a, WARNING, "revoked", "collective rekey",
			"etcd refuses the certificates of %zu deleted members one by one: after a "
			"change of the collective key it need not",
			n);
}

static void check_disk(struct attention *a)
{
	struct replica_status status;

	replica_status(member_replica(a->env->parts->member), &status);
	if (*status.trouble)
		show_attention_add(a, WARNING, "disk", "collective show -v",
			"the copy of the database can't be written to disk: %s", status.trouble);
}

static void check_guard(struct attention *a)
{
	const char *trouble = guard_trouble(a->env->parts->guard);

	/* the row of the outage has the right remedy */
	if (guard_finds_no_process(a->env->parts->guard) &&
		orders_outage(a->env->parts->orders, member_name(a->env->parts->member)))
		return;
	if (trouble)
		show_attention_add(
			a, WARNING, "guard", "systemctl status collectived-guard", "%s", trouble);
}

static void check_clear_secrets(struct attention *a)
{
	const struct db *db = replica_db(member_replica(a->env->parts->member));
	size_t n = db ? db_clear_secrets(db) : 0;

	if (n)
		show_attention_add(a, WARNING, "clear_secrets", "collective secret seal",
			"%zu %s in etcd in clear", n,
			show_attention_plural(n, "secret is", "secrets are"));
}

void show_attention(const struct command_env *env, json *answer)
{
	static void (*const checks[])(struct attention * a) = {check_this_member, check_nodes,
		check_members, check_keys, check_outages, check_etcd, check_etcd_servers,
		check_etcd_hosts, check_etcd_options, check_revoked, check_saved_cache,
		check_snapshots, check_disk, check_guard, check_clear_secrets, check_outlook};
	struct attention a = {.env = env};
	json *all = json_set(answer, "attention", json_new_array());
	enum level worst = OK;
	const json *row;

	for (size_t i = 0; i < LEVELS; i++)
		a.rows[i] = json_new_array();
	for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
		checks[i](&a);
	for (size_t i = LEVELS; i-- > 0;) {
		json_foreach(row, a.rows[i]) json_add(all, json_clone(row));
		if (json_count(a.rows[i]) > 0)
			worst = MAX(worst, (enum level)i);
		json_free(a.rows[i]);
	}
	json_set_str(answer, "health", levels[worst]);
}
