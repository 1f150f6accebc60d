/*
 * apikey: stores the API key of a node that has proved its token to confluent, as one with an identity image does.
 *
 *     {"operation":"apikey","node":"n1","hash":"$5$…"}        {"stored":true}
 *
 * Confluent would check the token, store the hash and remove the token in three steps, so two members could both accept
 * it. Here one transaction needs the token and uses it up. stored is false if another key has used it.
 */
#include "config.h"
#include "command/command.h"

#include "base/mem.h"
#include "base/text.h"
#include "command/row_stream.h"
#include "model/db.h"
#include "plan/plan.h"
#include "plan/plan_apikey.h"
#include "trust/hashed.h"

struct apikey {
	char *node, *hash;
};

static void apikey_done(void *work)
{
	struct apikey *key = work;

	free(key->node);
	free(key->hash);
}

static void apikey_reply(struct command *cmd, bool stored)
{
	json *reply = json_new_object();

	json_set_bool(reply, "stored", stored);
	command_reply(cmd, reply);
}

static void apikey_on_written(
	struct command *cmd, int rc, const char *why, struct plan *plan UNUSED)
{
	if (rc < 0)
		command_fail(cmd, why);
	else
		apikey_reply(cmd, true);
}

static void apikey_write(struct command *cmd)
{
	const struct apikey *key = cmd->work;
	const struct plan_apikey change = {.hash = key->hash, .use_token = true};
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(cmd->env, &age, &err);
	struct db_value value;
	uint32_t node;

	if (!db)
		command_fail(cmd, err.text);
	else if (!db_node_find(db, key->node, &node) || !hashed_looks_like(key->hash))
		apikey_reply(cmd, false);
	else if (db_node_value(db, node, APIKEY_TOKEN, &value) && value.len > 0)
		command_write(cmd, plan_new_apikey(db, node, &change), apikey_on_written);
	else
		apikey_reply(cmd, db_node_own(db, node, APIKEY_HASH, &value) &&
					  text_eq(value.text, key->hash));
}

void command_apikey(struct command *cmd, const json *message)
{
	const char *node = command_argument(cmd, message, "node");
	const char *hash = node ? command_argument(cmd, message, "hash") : NULL;
	struct apikey *key;

	if (!hash)
		return;
	key = command_work(cmd, sizeof(*key), apikey_done);
	key->node = xstrdup(node);
	key->hash = xstrdup(hash);
	command_when_current(cmd, apikey_write);
}
