/*
 * secret: shows a secret value in clear, or seals secrets that are in clear in etcd.
 *
 *     {"operation":"secret","node":NAME,"attribute":NAME}    {"value":TEXT}
 *     {"operation":"secret","seal":true}                     {"status":TEXT}
 *
 * The first is the only operation that shows a sealed value in clear: the value that the node has, inherited or not.
 *
 * The second is for secrets that somebody has written to etcd by hand. The local copy knows their keys
 * (db_each_clear_secret()); their values are read from etcd, a few at a time, and a plan writes them back sealed.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/row_stream.h"
#include "etcd/client.h"
#include "expression/attribute.h"
#include "identity/identity.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db_catalog.h"
#include "plan/plan.h"
#include "trust/seal.h"

/* *ret_key: the key in etcd, below the prefix; new. */
static int secret_find(const struct db *db, const char *node, const char *name,
	struct db_value *value, char **ret_key, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX], other[ATTRIBUTE_NAME_MAX + 1];
	const struct attribute *attribute = attribute_find(name);
	const char *stored;
	uint32_t number;

	if (!db_node_find(db, node, &number))
		return err_set(
			err, -ENOENT, "unknown node %s", text_printable(node, strlen(node), shown));
	if (!attribute || attribute->kind != ATTRIBUTE_SECRET)
		return err_set(err, -EINVAL, "%s is not a readable secret%s",
			text_printable(name, strlen(name), shown),
			attribute && attribute->kind == ATTRIBUTE_HASH
				? ": only a hash of it is kept"
				: "; readable secrets begin with secret. or custom.nodesecret.");
	stored = db_effective_name(db, number, name, other);
	if (!db_node_value(db, number, stored, value) || value->len == 0)
		return err_set(err, -ENOENT, "%s has no %s", node, name);
	*ret_key = db_value_key(db, number, stored, value);
	return 0;
}

static int secret_open(
	const struct command *cmd, const char *node, const char *name, char **ret, struct err *err)
{
	const struct command_env *env = cmd->env;
	const struct db *db = command_db(cmd, err);
	CLEANUP(freep) char *key = NULL;
	struct db_value value;
	size_t len;
	int rc;

	if (!db)
		return -EAGAIN;
	if (member_removed(env->parts->member))
		return err_set(err, -EKEYREVOKED, "secrets are not available on this member: %s",
			member_removed(env->parts->member));
	rc = secret_find(db, node, attribute_unalias(name), &value, &key, err);
	if (rc < 0)
		return rc;
	rc = seal_open(env->rt->identity->bundle, key, value.text, value.len, ret, &len, err);
	return rc < 0 ? err_wrap(err, rc, "the secret at %s", key) : 0;
}

/* ---- sealing ---- */

/* Keys that are read at once. Even the longest values of so many fit into one answer of etcd. */
#define SEAL_BATCH 16

struct seal {
	struct command *cmd;
	struct etcd_call *call;
	char **keys; /* below the prefix */
	size_t n, at;
	size_t sealed, failed;
	char *why; /* the first error */
};

static void seal_done(void *work)
{
	struct seal *seal = work;

	etcd_cancel(seal->call);
	for (size_t i = 0; i < seal->n; i++)
		free(seal->keys[i]);
	free(seal->keys);
	free(seal->why);
}

static void seal_add_key(const char *key, void *arg)
{
	struct seal *seal = arg;

	seal->keys = xgrow(seal->keys, seal->n, sizeof(*seal->keys));
	seal->keys[seal->n++] = xstrdup(key);
}

static void seal_end(struct seal *seal)
{
	if (seal->sealed > 0)
		log_warning("secret", "sealed %zu secret%s that %s stored unencrypted in etcd",
			seal->sealed, PLURAL(seal->sealed), seal->sealed == 1 ? "was" : "were");
	if (seal->failed > 0) {
		command_failf(seal->cmd, "%zu secret%s sealed, %zu still unencrypted in etcd: %s",
			seal->sealed, PLURAL(seal->sealed), seal->failed, seal->why);
	} else if (seal->sealed > 0) {
		command_status(seal->cmd,
			"Sealed %zu secret%s. They could be read in etcd, and still can "
			"in its history and backups: change them",
			seal->sealed, PLURAL(seal->sealed));
	} else {
		command_unchanged(seal->cmd, "No secret is in clear in etcd");
	}
}

static void seal_next(struct seal *seal);

static void seal_on_written(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct seal *seal = cmd->work;
	struct plan_outcome outcome;
	plan_outcome(plan, &outcome);
	seal->sealed += outcome.applied;
	seal->failed += outcome.wanted - outcome.applied;
	if (rc < 0 && !seal->why)
		seal->why = xstrdup(outcome.why ? outcome.why : why);
	seal_next(seal);
}

static void seal_on_read(const struct etcd_result *result, void *arg)
{
	struct seal *seal = arg;
	size_t prefix = strlen(member_prefix(seal->cmd->env->parts->member));
	struct plan *plan;

	seal->call = NULL;
	if (result->outcome != ETCD_OK) {
		command_fail(seal->cmd, result->text);
		return;
	}
	plan = plan_new_seal();
	for (size_t i = 0; i < result->reply->n_ops; i++) {
		const struct etcd_op_reply *op = &result->reply->ops[i];

		if (op->n_kvs > 0)
			plan_add_seal(plan, op->kvs->key + prefix, op->kvs->value,
				op->kvs->value_len, op->kvs->mod_revision);
	}
	command_write(seal->cmd, plan, seal_on_written);
}

static void seal_next(struct seal *seal)
{
	struct member *member = seal->cmd->env->parts->member;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;

	if (seal->at == seal->n) {
		seal_end(seal);
		return;
	}
	txn = etcd_txn_new();
	for (size_t i = 0; i < SEAL_BATCH && seal->at < seal->n; i++) {
		CLEANUP(freep)
		char *key = xasprintf("%s%s", member_prefix(member), seal->keys[seal->at++]);

		etcd_txn_get(txn, ETCD_THEN, key);
	}
	seal->call = etcd_commit(member_etcd(member), txn, NULL, seal_on_read, seal);
}

static void seal_go(struct command *cmd)
{
	struct seal *seal = cmd->work;
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);

	/* without quorum the copy may be old and not know all of them */
	if (!db || registry_may_write(cmd->env->parts->member, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	db_each_clear_secret(db, seal_add_key, seal);
	seal_next(seal);
}

/* ---- reading ---- */

static void secret_go(struct command *cmd)
{
	const char *node = json_text(json_at(cmd->message, "node"));
	const char *name = json_text(json_at(cmd->message, "attribute"));
	CLEANUP(secret_freep) char *clear = NULL;
	struct err err = {""};
	json *reply;

	if (secret_open(cmd, node, name, &clear, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	reply = json_new_object();
	json_set_str(reply, "value", clear);
	command_stale(cmd, reply);
	command_reply(cmd, reply);
}

void command_secret(struct command *cmd, const json *message)
{
	struct err err = {""};
	bool seals;

	if (json_bool_or(message, "seal", false, &seals, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (seals) {
		struct seal *seal = command_work(cmd, sizeof(*seal), seal_done);

		seal->cmd = cmd;
		command_when_writable(cmd, seal_go);
	} else if (command_argument(cmd, message, "node") &&
		   command_argument(cmd, message, "attribute")) {
		command_when_readable(cmd, secret_go);
	}
}
