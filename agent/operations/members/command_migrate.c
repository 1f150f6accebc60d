/*
 * migrate: moves the collective to another etcd (local/migrator.h), or ends that. If the client goes away, the migration
 * is given up.
 *
 *     {"operation":"migrate","to":"builtin"}    {"offline":[NAME,…]} {"progress":{"doing":"copying","keys":3000}} … {"status":…}
 *     {"operation":"migrate","to":"external"}   likewise
 *     {"operation":"migrate","to":"stop"}       {"status":…}
 *
 * offline: the members that follow when they return.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>

#include "command/env.h"
#include "local/migrator.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/order_change.h"
#include "core/roster.h"
#include "etcd/txn.h"
#include "identity/identity.h"
#include "member/member.h"
#include "member/registry.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "write/change.h"

#define STOP_TIMEOUT (8 * USEC_PER_SEC)
#define STAYS	     "The collective stays with its present etcd"

/* ---- carrying it out ---- */

static void migrate_on_progress(const char *doing, size_t keys, void *arg)
{
	json *progress = json_new_object();

	json_set_str(progress, "doing", doing);
	json_set_number(progress, "keys", (int64_t)keys);
	command_send(arg, "progress", progress);
}

static void migrate_send_offline(struct command *cmd)
{
	const struct roster_member *members[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(cmd->env->parts->member), ROSTER_OFFLINE, NULL, members, ROSTER_MAX);
	json *names = json_new_array();

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
		json_add_str(names, members[i]->name);
	command_send(cmd, "offline", names);
}

static void migrate_on_done(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	const struct identity *identity = cmd->env->rt->identity;

	cmd->work_done = NULL;
	if (rc == -EINPROGRESS)
		command_fail(cmd, why);
	else if (rc < 0)
		command_failf(cmd, "%s; the collective continues with its current etcd", why);
	else if (identity->bundle->own_etcd)
		command_status(cmd, "The collective uses the built-in etcd now, which begins on %s",
			identity->name);
	else
		command_status(
			cmd, "The collective has moved to the external etcd in collective.conf");
}

static void migrate_done(void *work)
{
	const struct command *cmd = *(struct command **)work;

	migrator_give_up(cmd->env->migration, cmd);
}

static void migrate_begin(struct command *cmd, bool own)
{
	static const struct migrator_ops ops = {
		.progress = migrate_on_progress, .done = migrate_on_done};
	char actor[HISTORY_WHO_MAX];
	struct err err = {""};

	if (migrator_begin(cmd->env->migration, own, command_actor(cmd, actor), &ops, cmd, &err) <
		0) {
		command_fail(cmd, err.text);
		return;
	}
	*(struct command **)command_work(cmd, sizeof(struct command *), migrate_done) = cmd;
	cmd->ends_with_member = false;
	cmd->ends_with_client = cmd->endless = true;
	migrate_send_offline(cmd);
}

static void migrate_to_builtin(struct command *cmd)
{
	migrate_begin(cmd, true);
}

static void migrate_to_external(struct command *cmd)
{
	migrate_begin(cmd, false);
}

/* ---- ending one ---- */

struct migration_stop {
	struct command *cmd;
	struct change *change;
	bool stopped; /* the migration of this server, which may not have its key yet */
	unsigned attempts;
};

static void stopping_done(void *work)
{
	struct migration_stop *stopping = work;

	change_free(stopping->change);
}

static struct etcd_txn *stopping_build(void *arg)
{
	struct migration_stop *stopping = arg;
	const struct member *member = stopping->cmd->env->parts->member;
	const char *prefix = member_prefix(member);
	CLEANUP(freep) char *key = xasprintf("%s" KEY_ETCD_MIGRATION, prefix);
	CLEANUP(freep) char *moved = xasprintf("%s" KEY_ETCD_MOVED, prefix);
	struct etcd_txn *txn = etcd_txn_new();

	stopping->attempts++;
	etcd_txn_if_create(txn, key, ETCD_GREATER, 0);
	etcd_txn_if_create(txn, moved, ETCD_EQUAL, 0);
	txn_fence(txn, member, FENCE_MEMBER);
	etcd_txn_delete(txn, ETCD_THEN, key);
	etcd_txn_get(txn, ETCD_ELSE, key);
	etcd_txn_get(txn, ETCD_ELSE, moved);
	return txn;
}

static int stopping_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	const struct migration_stop *stopping = arg;

	if (reply->n_ops == 2 && reply->ops[1].n_kvs)
		return err_set(
			err, -EALREADY, "the collective has already moved to the other etcd");
	if (reply->n_ops == 2 && reply->ops[0].n_kvs)
		return 1;
	/* an earlier attempt may have deleted the key */
	if (stopping->stopped || stopping->attempts > 1)
		return 0;
	return err_set(err, -ENOENT, "the collective is not being moved to another etcd");
}

static void stopping_on_done(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct migration_stop *stopping = arg;
	struct command *cmd = stopping->cmd;

	stopping->change = NULL;
	if (command_applied(cmd, rc, why, "the migration was stopped", "collective show -v"))
		command_status(cmd, STAYS);
}

static void migrate_stop(struct command *cmd)
{
	static const struct change_ops ops = {
		.build = stopping_build, .verdict = stopping_verdict, .done = stopping_on_done};
	struct migration_stop *stopping;
	struct err err = {""};
	bool stopped =
		migrator_stop(cmd->env->migration, "the migration was stopped by an administrator");

	if (!member_quorum(cmd->env->parts->member) && stopped) {
		command_status(cmd, STAYS);
		return;
	}
	if (!member_quorum(cmd->env->parts->member)) {
		registry_no_quorum(&err);
		command_fail(cmd, err.text);
		return;
	}
	stopping = command_work(cmd, sizeof(*stopping), stopping_done);
	stopping->cmd = cmd;
	stopping->stopped = stopped;
	stopping->change = change_new(cmd->env->rt->loop, member_etcd(cmd->env->parts->member),
		STOP_TIMEOUT, &ops, stopping);
}

/* ---- the operation ---- */

static const struct {
	const char *to;
	command_step_fn *go;
} migrations[] = {
	{"builtin", migrate_to_builtin},
	{"own", migrate_to_builtin}, /* Its former name, which scripts may use. */
	{"external", migrate_to_external},
	{"stop", migrate_stop},
};

void command_migrate(struct command *cmd, const json *message)
{
	const char *to = command_argument(cmd, message, "to");
	char shown[TEXT_PRINTABLE_MAX];

	if (!to)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(migrations); i++) {
		if (text_eq(to, migrations[i].to)) {
			command_when_registered(cmd, migrations[i].go);
			return;
		}
	}
	command_failf(cmd, "unknown argument '%s' (expected builtin, external or stop)",
		text_printable(to, strlen(to), shown));
}
