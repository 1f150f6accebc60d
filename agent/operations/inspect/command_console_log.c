/*
 * console_log: the logs of a node's console from all members (consolelog/log_merge.h), for those who may open that console.
 * Root may also name a node that was removed or renamed.
 *
 *     {"operation":"console_log","node":"n1","since":1795333812,"lines":50}
 *
 *     {"log":[{"member":"mgt2","at":1795333812,"lines":["…",…]},{"member":"mgt3","warning":"…"},…]} … {"end":{…}}
 */
#include "config.h"
#include "command/command.h"

#include <string.h>

#include "api/logins.h"
#include "base/mem.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "consolelog/log_merge.h"
#include "io/loop.h"
#include "model/db.h"

/* The limits of one turn of the loop, and so of one frame. */
#define SLICE_STEPS 2000
#define SLICE_BYTES ((size_t)64 << 10)
/* For so long no empty frame is sent, so that a mistyped name gets nothing but its error. */
#define UNKNOWN_SILENCE (10 * USEC_PER_SEC)

struct console_log {
	struct log_query query;
	struct api_peer peer;
	struct login_lookup *lookup;
	struct log_merge *merge;
	usec_t frame_due; /* the first one is due at once */
	bool unknown;	  /* the database lacks the node, and no log of it has been found yet */
};

static void console_log_done(void *work)
{
	struct console_log *c = work;

	login_cancel(c->lookup);
	log_merge_free(c->merge);
}

static json *console_log_add_row(json *rows, const struct log_item *item)
{
	return json_add(rows, json_new_object_with("member", json_new_str(item->member)));
}

/* Adds the rows of one frame, and returns the last step. Lines of the same member and second share a row. */
static enum log_step console_log_fill(struct log_merge *merge, json *rows)
{
	struct log_item item = {0}, previous = {0};
	json *lines = NULL;
	size_t bytes = 0;

	for (unsigned i = 0; i < SLICE_STEPS && bytes < SLICE_BYTES; i++) {
		enum log_step step = log_merge_next(merge, &item);

		if (step == LOG_STEP_WAIT || step == LOG_STEP_END)
			return step;
		if (step == LOG_STEP_AGAIN)
			continue;
		bytes += strlen(item.text);
		if (step == LOG_STEP_WARNING) {
			json_set_str(console_log_add_row(rows, &item), "warning", item.text);
			continue;
		}
		if (!lines || item.member != previous.member || item.at != previous.at) {
			json *row = console_log_add_row(rows, &item);

			json_set_number(row, "at", item.at);
			lines = json_set(row, "lines", json_new_array());
			previous = item;
		}
		json_add_str(lines, item.text);
	}
	return LOG_STEP_AGAIN;
}

static void console_log_send(struct command *cmd)
{
	struct console_log *c = cmd->work;
	struct loop *loop = cmd->env->rt->loop;
	CLEANUP(json_freep) json *rows = NULL;
	enum log_step step;
	json *end;

	if (command_congested(cmd, console_log_send))
		return;
	loop_doing(loop, "console log");
	rows = json_new_array();
	step = console_log_fill(c->merge, rows);
	if (c->unknown && log_merge_has_found(c->merge)) {
		c->unknown = false;
		c->frame_due = 0;
	}
	/* An empty frame restarts the client's timeout while members are searching. */
	if (json_first(rows) || loop_now(loop) > c->frame_due) {
		command_send(cmd, "log", TAKE(rows));
		c->frame_due = loop_now(loop) + USEC_PER_SEC;
	}
	if (step == LOG_STEP_END && c->unknown)
		command_failf(cmd, "unknown node %s", c->query.node);
	else if (step == LOG_STEP_END)
		command_reply(cmd, command_end(cmd, &end));
	else if (step == LOG_STEP_AGAIN)
		command_later(cmd, console_log_send);
}

static void console_log_on_wake(void *arg)
{
	command_later(arg, console_log_send);
}

static void console_log_begin(struct command *cmd)
{
	struct console_log *c = cmd->work;
	const char *members[ROSTER_MAX];
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);
	uint32_t number;

	if (!db) {
		command_fail(cmd, err.text);
		return;
	}
	c->unknown = !db_node_find(db, c->query.node, &number);
	if (c->unknown && c->peer.access != API_FULL) {
		command_failf(cmd, "unknown node %s", c->query.node);
		return;
	}
	if (c->unknown)
		c->frame_due = loop_now(cmd->env->rt->loop) + UNKNOWN_SILENCE;
	c->merge = log_merge_new(&(struct log_merge_config){
		.rt = cmd->env->rt,
		.channel = cmd->env->parts->channel,
		.query = &c->query,
		.members = members,
		.n_members = command_members(cmd, members),
		.wake = console_log_on_wake,
		.arg = cmd,
	});
}

static void console_log_on_login(const char *error, void *arg)
{
	struct command *cmd = arg;
	struct console_log *c = cmd->work;
	CLEANUP(freep) char *path = xasprintf("/nodes/%s/console/session", c->query.node);
	struct err err = {""};

	c->lookup = NULL;
	if (error)
		command_fail(cmd, error);
	else if (logins_authorize(api_server_logins(cmd->env->api), &c->peer, "start", path, &err) <
		 0)
		command_failf(cmd,
			"%s: reading the log requires permission to open the console of %s",
			err.text, c->query.node);
	else
		command_when_readable(cmd, console_log_begin);
}

void command_console_log(struct command *cmd, const json *message)
{
	struct console_log *c = command_work(cmd, sizeof(*c), console_log_done);
	struct err err = {""};

	if (command_refused(cmd, log_query_parse(message, &c->query, &err), err.text))
		return;
	cmd->endless = cmd->ends_with_client = true;
	c->peer = *api_request_peer(cmd->req);
	if (c->peer.access == API_FULL)
		command_when_readable(cmd, console_log_begin);
	else
		c->lookup = login_look_up(
			api_server_logins(cmd->env->api), &c->peer, console_log_on_login, cmd);
}
