/*
 * apikey: stores the API key of a node that has proved its token to confluent, as one with an identity image does.
 *
 *     {"operation":"apikey","node":"n1","hash":"$5$…"}        {"stored":true}
 *
 * Confluent would check the token, store the hash and remove the token in three steps, so two members could both accept
 * it. Here the steps are those of apikey/apikey.h: the hash, the barrier, and a transaction that uses the token up if the hash
 * is still this one. stored is false if another key has won, or if the barrier took too long; the node then keeps its token.
 *
 * The bridge may have held the request. It adds `deployment` (model/deployment.h), and `deadline` on CLOCK_BOOTTIME.
 */
#include "config.h"
#include "command/command.h"

#include "barrier/barrier.h"
#include "base/text.h"
#include "bridge/message.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "identity/runtime.h"
#include "installers/recorder.h"
#include "io/loop.h"
#include "model/db.h"
#include "plan/plan.h"
#include "plan/plan_apikey.h"
#include "trust/hashed.h"

/* The node waits 15 s for confluent, which does not notice when it leaves. */
#define TIMEOUT (10 * USEC_PER_SEC)

struct apikey {
	const char *node, *hash; /* in the message */
	usec_t deadline;
	struct deployment deployment;
	int64_t revision; /* of the hash */
	struct barrier_wait *wait;
	bool everywhere; /* the confluents of the node's servers have the hash */
};

static void apikey_done(void *work)
{
	struct apikey *key = work;

	barrier_forget(key->wait);
}

static void apikey_reply(struct command *cmd, bool stored)
{
	json *reply = json_new_object();

	json_set_bool(reply, "stored", stored);
	command_reply(cmd, reply);
}

static void apikey_write(struct command *cmd);
static void apikey_wait(struct command *cmd);

static bool apikey_is_late(const struct command *cmd)
{
	const struct apikey *key = cmd->work;

	return loop_now(cmd->env->rt->loop) >= key->deadline;
}

static void apikey_on_barrier(bool complete, void *arg)
{
	struct command *cmd = arg;
	struct apikey *key = cmd->work;

	key->wait = NULL;
	key->everywhere = complete;
	if (apikey_is_late(cmd))
		apikey_reply(cmd, false);
	else if (complete)
		apikey_write(cmd);
	else
		command_later(cmd, apikey_wait);
}

/* A server that has failed drops out only after more than one timeout of the barrier. */
static void apikey_wait(struct command *cmd)
{
	struct apikey *key = cmd->work;

	key->wait = barrier_wait_for_node(
		cmd->env->parts->barrier, key->revision, key->node, apikey_on_barrier, cmd);
}

static void apikey_on_written(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct apikey *key = cmd->work;
	struct plan_outcome outcome;

	if (rc < 0) {
		command_fail(cmd, why);
	} else if (key->everywhere || !cmd->env->parts->barrier) {
		apikey_reply(cmd, key->everywhere);
	} else {
		plan_outcome(plan, &outcome);
		key->revision = outcome.revision;
		recorder_add(cmd->env->parts->recorder, key->node, key->revision - 1);
		apikey_wait(cmd);
	}
}

static void apikey_write(struct command *cmd)
{
	const struct apikey *key = cmd->work;
	const struct plan_apikey change = {.hash = key->hash, .use_token = key->everywhere};
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(cmd->env, &age, &err);
	struct db_value value;
	uint32_t node;
	bool found = db && db_node_find(db, key->node, &node) && hashed_looks_like(key->hash);
	bool ours = found && db_node_own(db, node, APIKEY_HASH, &value) &&
		    text_eq(value.text, key->hash);
	bool token = found && db_node_value(db, node, APIKEY_TOKEN, &value) && value.len > 0;
	bool superseded = found && key->deployment.identity &&
			  !deployment_continues(deployment_of(db, node), key->deployment);

	if (!db)
		command_fail(cmd, err.text);
	else if (token && !apikey_is_late(cmd) && (ours || (!key->everywhere && !superseded)))
		command_write(cmd, plan_new_apikey(db, node, &change), apikey_on_written);
	else
		apikey_reply(cmd, ours && !token);
}

void command_apikey(struct command *cmd, const json *message)
{
	const char *node = command_argument(cmd, message, "node");
	const char *hash = node ? command_argument(cmd, message, "hash") : NULL;
	struct apikey *key;

	if (!hash)
		return;
	key = command_work(cmd, sizeof(*key), apikey_done);
	key->node = node;
	key->hash = hash;
	key->deployment = message_deployment(message);
	key->deadline = message_number(message, "deadline");
	if (!key->deadline)
		key->deadline = loop_now(cmd->env->rt->loop) + TIMEOUT;
	command_when_current(cmd, apikey_write);
}
