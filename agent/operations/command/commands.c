#include "config.h"
#include "command/commands.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "api/resources.h"
#include "cluster/cluster.h"
#include "command/env.h"
#include "command/order_change.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "local/builtin_etcd.h"
#include "database/database.h"
#include "join/join_listener.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"
#include "enroll/invitations.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/registry.h"
#include "record/orders.h"
#include "wire/envelope.h"
#include "write/writer.h"

struct commands {
	const struct command_env *env;
	struct list list;
	struct restore *restore;
};

/* ---- struct command ---- */

static void command_free(struct command *cmd)
{
	list_del(&cmd->link);
	if (cmd->write) {
		const struct api_database *d = database_api(cmd->env->database);

		d->forget(cmd->write, d->arg);
	}
	loop_defer_free(cmd->later);
	founder_leave(&cmd->founding);
	order_change_free(cmd->order);
	can_stop_free(cmd->decision);
	if (cmd->work && cmd->work_done)
		cmd->work_done(cmd->work);
	free(cmd->work);
	invitations_leave(&cmd->disk);
	loop_timer_free(cmd->deadline);
	free(cmd);
}

static void commands_on_cancelled(void *arg)
{
	struct command *cmd = arg;

	cmd->abandoned = true;
	if (cmd->ends_with_client)
		command_fail(cmd, "interrupted");
}

static void commands_on_later(void *arg)
{
	struct command *cmd = arg;
	command_step_fn *step = TAKE(cmd->step);

	if (step)
		step(cmd);
}

static void commands_on_drained(void *arg)
{
	struct command *cmd = arg;

	if (cmd->step)
		loop_defer_schedule(cmd->later);
}

struct command *command_new(struct commands *c, struct api_request *req)
{
	static const struct api_request_hooks hooks = {
		.cancelled = commands_on_cancelled, .drained = commands_on_drained};
	struct command *cmd = xcalloc(1, sizeof(*cmd));

	cmd->commands = c;
	cmd->env = c->env;
	cmd->req = req;
	cmd->stop_error = COMMANDS_STOPPING;
	cmd->later = loop_low_priority_new(c->env->rt->loop, commands_on_later, cmd);
	list_add_tail(&c->list, &cmd->link);
	api_request_watch(req, &hooks, cmd);
	return cmd;
}

void *command_work(struct command *cmd, size_t size, void (*work_done)(void *work))
{
	cmd->work = xcalloc(1, size);
	cmd->work_done = work_done;
	cmd->ends_with_member = true;
	return cmd->work;
}

void command_later(struct command *cmd, command_step_fn *step)
{
	cmd->step = step;
	loop_defer_schedule(cmd->later);
}

bool command_congested(struct command *cmd, command_step_fn *step)
{
	if (!api_request_congested(cmd->req))
		return false;
	cmd->step = step;
	return true;
}

static void commands_on_plan_written(int rc, const char *why, struct plan *plan, void *arg)
{
	struct command *cmd = arg;

	cmd->write = NULL;
	cmd->written(cmd, rc, why, plan);
}

void command_write(struct command *cmd, struct plan *plan, command_written_fn *written)
{
	const struct api_database *d = database_api(cmd->env->database);

	cmd->written = written;
	cmd->write = d->write(plan, commands_on_plan_written, cmd, d->arg);
}

static void commands_on_deadline(void *arg)
{
	struct command *cmd = arg;

	cmd->ready(cmd, true);
}

void command_wait(struct command *cmd, void (*ready)(struct command *cmd, bool late), usec_t limit)
{
	cmd->ready = ready;
	cmd->deadline = loop_timer_new(cmd->env->rt->loop, "command", commands_on_deadline, cmd);
	loop_timer_after(cmd->deadline, limit);
	ready(cmd, false);
}

void command_waited(struct command *cmd)
{
	cmd->ready = NULL;
	loop_timer_free(TAKE(cmd->deadline));
}

static void commands_on_written(struct invitations_wait *wait, int rc, const char *why)
{
	struct command *cmd = CONTAINER_OF(wait, struct command, disk);

	if (rc < 0)
		command_fail(cmd, why);
	else
		cmd->go(cmd);
}

void command_when_written(struct command *cmd, command_step_fn *go)
{
	cmd->go = go;
	cmd->disk.done = commands_on_written;
	if (!invitations_settle(
		    join_listener_invitations(cmd->env->parts->join_listener), &cmd->disk))
		go(cmd);
}

json *command_status_json(const char *status)
{
	json *reply = json_new_object();

	json_set_str(reply, "status", status);
	return reply;
}

void command_note(json *array, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	json_add_str(array, text);
}

void command_send(struct command *cmd, const char *name, json *value)
{
	json *frame = json_new_object();

	json_set(frame, name, value);
	api_request_reply(cmd->req, frame);
}

void command_reply(struct command *cmd, json *reply)
{
	struct api_request *req = cmd->req;

	command_free(cmd);
	api_request_reply(req, reply);
	api_request_done(req);
}

void command_status(struct command *cmd, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	command_reply(cmd, command_status_json(text));
}

void command_unchanged(struct command *cmd, const char *status)
{
	json *reply = command_status_json(status);

	json_set_bool(reply, "changed", false);
	command_reply(cmd, reply);
}

void command_fail(struct command *cmd, const char *why)
{
	struct api_request *req = cmd->req;
	struct err text;

	err_set(&text, 0, "%s", why);
	command_free(cmd);
	api_request_error(req, 500, text.text);
}

void command_failf(struct command *cmd, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	command_fail(cmd, text);
}

bool command_refused(struct command *cmd, int rc, const char *why)
{
	if (rc < 0)
		command_fail(cmd, why);
	return rc < 0;
}

const char *command_alone_error(const struct command *cmd, const char *other)
{
	const struct cluster *cluster = cmd->env->parts->cluster;

	return cluster && !member_quorum(cmd->env->parts->member) && *cluster_trouble(cluster)
		       ? cluster_trouble(cluster)
		       : other;
}

bool command_applied(
	struct command *cmd, int rc, const char *why, const char *what, const char *shown_by)
{
	if (rc == -EINPROGRESS)
		command_failf(cmd, "it is not known whether %s (%s): see %s", what, why, shown_by);
	else if (rc < 0)
		command_fail(cmd, why);
	return rc >= 0;
}

void commands_changed(struct commands *c)
{
	struct command *cmd, *tmp;

	list_foreach_safe (cmd, tmp, &c->list, link) {
		if (cmd->ready)
			cmd->ready(cmd, false);
	}
}

void commands_drop(struct commands *c, const char *why)
{
	struct command *cmd, *tmp;

	list_foreach_safe (cmd, tmp, &c->list, link) {
		if (cmd->ends_with_member || (cmd->ready && !cmd->awaits_restart) ||
			list_linked(&cmd->disk.link))
			command_fail(cmd, why);
	}
	restore_free(c->restore);
}

void commands_stop(struct commands *c)
{
	struct command *cmd, *tmp;

	list_foreach_safe (cmd, tmp, &c->list, link) {
		if (cmd->endless)
			command_fail(cmd, cmd->stop_error);
		else if (cmd->watches)
			watcher_end(cmd, COMMANDS_STOPPING);
	}
}

unsigned commands_watchers(const struct commands *c, enum api_access access)
{
	struct command *cmd;
	unsigned n = 0;

	list_foreach (cmd, &c->list, link)
		n += cmd->watches && api_request_peer(cmd->req)->access == access;
	return n;
}

bool commands_downloading(const struct commands *c)
{
	struct command *cmd;

	list_foreach (cmd, &c->list, link) {
		if (cmd->downloads)
			return true;
	}
	return false;
}

/* Another command of the same client process writes, computes, or is in a wait that has a limit. */
static bool commands_serve_peer(const struct command *asking)
{
	const char *peer = api_request_peer(asking->req)->name;
	struct command *cmd;

	list_foreach (cmd, &asking->commands->list, link) {
		if ((cmd->write || cmd->step || cmd->ready || cmd->decision) &&
			text_eq(api_request_peer(cmd->req)->name, peer))
			return true;
	}
	return false;
}

/*
 * working: tells a client whose request has had no answer for long whether the agent is still at work. The agent itself
 * ends a request when that work makes no progress.
 *
 *     {"operation":"working"}    {"writing":true,"loading":false,"yours":true,"done":4200,"all":10000}
 */
static void command_working(struct command *cmd, const json *message UNUSED)
{
	json *answer = json_new_object();
	struct writer_status writes;

	database_writes(cmd->env->database, &writes);
	json_set_bool(answer, "writing", writes.plans + writes.waiting > 0);
	json_set_bool(answer, "loading", commands_await_copy(cmd->env));
	json_set_bool(answer, "yours", commands_serve_peer(cmd));
	json_set_number(answer, "done", (int64_t)writes.objects_done);
	json_set_number(answer, "all", (int64_t)writes.objects);
	command_reply(cmd, answer);
}

struct restore **commands_upload(struct commands *c)
{
	return &c->restore;
}

bool commands_restoring(const struct commands *c)
{
	return c->restore;
}

bool commands_busy(const struct commands *c)
{
	struct command *cmd;

	list_foreach (cmd, &c->list, link) {
		if (cmd->exclusive)
			return true;
	}
	return founder_is_busy(c->env->founder) || builtin_etcd_is_rescuing(c->env->etcd);
}

/* ---- arguments ---- */

bool command_member_argument(struct command *cmd, const json *message)
{
	const char *given = command_argument(cmd, message, "member");
	CLEANUP(freep) char *name = NULL;
	struct err err = {""};
	size_t len;

	if (!given)
		return false;
	len = strlen(given);
	given = text_trim(given, &len);
	name = xstrndup(given, len);
	if (name_valid(name)) {
		snprintf(cmd->name, sizeof(cmd->name), "%s", name);
		return true;
	}
	/* registry_unknown() names the member, which an empty name would not */
	if (*name || name_check(name, &err) == 0)
		registry_unknown(&err, name);
	command_fail(cmd, err.text);
	return false;
}

const char *command_argument(struct command *cmd, const json *message, const char *name)
{
	struct err err = {""};
	const char *text;

	if (json_str(message, name, &text, &err) == 0)
		return text;
	command_fail(cmd, err.text);
	return NULL;
}

/* ---- the table ---- */

enum {
	READER = 1,   /* members of the read group may use it */
	ANYWHERE = 2, /* it also works on a server that is no member */
	REPLACES = 4, /* it replaces files of this server's identity */
	FOUNDS = 16, /* on a standalone server it is a first change, for which a database is made */
	ALONE = 8, /* it is about nodes, or a repair: works before anybody was invited, too (bundle.alone) */
	AUDITED = 32, /* it changes something or hands out a secret, so the audit log has it */
	/* It has an argument of this name, with which it only reads and is not audited. */
	DRY_RUN = 64,
	QUERY = 128,
	LIST = 256,
	STEPS = 512, /* the steps after the first are audited only if they fail */
};

static const struct operation {
	const char *name;
	unsigned flags;
	command_fn *fn;
} operations[] = {
	{"show", READER, command_show},
	{"status", READER | ANYWHERE, command_show_status},
	{"check", ANYWHERE, command_check},
	{"watch", READER, command_watch},
	{"invite", ANYWHERE | REPLACES | AUDITED, command_invite},
	{"invitations", 0, command_invitations},
	{"revoke", AUDITED, command_revoke},
	{"join", ANYWHERE | REPLACES | AUDITED, command_join},
	{"delete", AUDITED, command_delete},
	{"gencert", ANYWHERE | REPLACES | AUDITED, command_gencert},
	{"resign", AUDITED, command_resign},
	{"adopt", ALONE | AUDITED, command_adopt},
	{"rekey", AUDITED | QUERY, command_rekey},
	{"rescue", ALONE | AUDITED | QUERY | LIST, command_rescue},
	{"migrate", ALONE | AUDITED, command_migrate},
	{"etcd_access", ANYWHERE | AUDITED, command_etcd_access},
	{"pause", AUDITED, command_pause},
	{"resume", AUDITED, command_resume},
	{"history", READER | ALONE, command_history},
	{"history_range", READER | ALONE, command_history_range},
	{"changes", READER | ALONE, command_changes},
	{"hardware", READER | ANYWHERE, command_hardware},
	/* it refuses those who may not open the console */
	{"console_log", READER | ALONE | AUDITED, command_console_log},
	{"log", ANYWHERE | AUDITED, command_log},
	{"secret", ALONE | AUDITED, command_secret},
	/* not audited, like the other reports of nodes */
	{"apikey", ALONE, command_apikey},
	{"working", READER | ANYWHERE, command_working},
	{"snapshot", ANYWHERE | AUDITED | LIST, command_snapshot},
	{"dump", ALONE | AUDITED, command_dump},
	{"restore", ALONE | FOUNDS | AUDITED | DRY_RUN | STEPS, command_restore},
	{"undo", ALONE | AUDITED | DRY_RUN, command_undo},
	{"claim", AUDITED, command_claim},
	{"nodes", READER, command_nodes},
	{"candidates", READER, command_candidates},
	{"plan", READER, command_plan},
	{"can_stop", READER | ALONE, command_can_stop},
	{"drain", AUDITED, command_drain},
	{"drain_stop", AUDITED, command_drain_stop},
	{"undrain", AUDITED, command_undrain},
	{"undrain_stop", AUDITED, command_undrain_stop},
	/* it refuses readers itself, unless it is a dry run */
	{"rebalance", READER | AUDITED | DRY_RUN, command_rebalance},
	{"assign", READER | AUDITED | DRY_RUN, command_assign},
	{"rebalance_range", READER | AUDITED | DRY_RUN, command_rebalance},
	{"assign_range", READER | AUDITED | DRY_RUN, command_assign},
};

static const struct operation *operation_find(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(operations); i++) {
		if (text_eq(name, operations[i].name))
			return &operations[i];
	}
	return NULL;
}

/* True: this server is no member of a collective, or looks as if it were none. */
static bool operation_is_not_enabled(const struct operation *o, const struct command_env *env)
{
	if (o->flags & ANYWHERE)
		return false;
	return !env->parts->member || (env->rt->identity->bundle->alone && !(o->flags & ALONE));
}

static bool is_readable(const char *operation)
{
	const struct operation *o = operation_find(operation);

	return o && o->flags & READER;
}

static bool argument_is_set(const json *message, const char *name)
{
	bool set;

	return json_as_bool(json_get(message, name), &set) && set;
}

static bool is_audited(const char *operation, const json *message, bool failed)
{
	static const char *const later_steps[] = {"add", "await", "commit", NULL};
	const struct operation *o = operation_find(operation);
	unsigned flags = o ? o->flags : AUDITED;

	if (flags & STEPS && text_is_among(json_text(json_get(message, "step")), later_steps))
		return failed;
	if ((flags & DRY_RUN && argument_is_set(message, "dry_run")) ||
		(flags & QUERY && argument_is_set(message, "query")) ||
		(flags & LIST && argument_is_set(message, "list")))
		return false;
	return flags & AUDITED;
}

static void commands_begin(struct command *cmd)
{
	cmd->begin(cmd, cmd->message);
}

static void commands_on_registered(struct command *cmd)
{
	command_when_current(cmd, commands_begin);
}

static void commands_on_founded(
	struct founder_wait *wait, int rc, const char *why, bool made_certificate UNUSED)
{
	struct command *cmd = CONTAINER_OF(wait, struct command, founding);

	if (rc < 0)
		command_fail(cmd, why);
	else
		command_when_registered(cmd, commands_on_registered);
}

/* True: the operation begins when there is a database for it. */
static bool operation_founds(const struct operation *o, struct command *cmd, const json *message)
{
	struct founder *founder = cmd->env->founder;
	bool dry_run = false;

	if (!(o->flags & FOUNDS) || cmd->env->parts->member || !founder_serves_changes(founder) ||
		json_bool_or(message, "dry_run", false, &dry_run, NULL) < 0 || dry_run)
		return false;
	cmd->begin = o->fn;
	cmd->founding.done = commands_on_founded;
	founder_ask(founder, true, &cmd->founding);
	return true;
}

/* A founding or a join writes its files before the identity has them. */
static int commands_check_identity(const struct commands *c, struct err *err)
{
	const struct runtime *rt = c->env->rt;
	int rc = identity_may_replace(rt->identity, err);

	if (rc < 0 || commands_busy(c) || founder_is_busy(c->env->founder))
		return rc;
	return identity_check_files(rt->identity, rt->conf->paths.config_dir, err);
}

static void on_collective(
	struct api_request *req, const char *operation, const json *message, void *arg)
{
	struct commands *c = arg;
	const struct operation *o = operation_find(operation);
	struct command *cmd = command_new(c, req);
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};

	cmd->message = message;
	if (!o) {
		command_failf(cmd,
			"'%s' is not an operation of the collective (after an upgrade, restart "
			"collectived)",
			text_printable(operation, strlen(operation), shown));
	} else if (json_bool_or(message, "if_needed", false, &cmd->if_needed, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (!(o->flags & READER) && c->env->rt->stopping) {
		command_fail(cmd, COMMANDS_STOPPING);
	} else if (operation_is_not_enabled(o, c->env)) {
		if (!operation_founds(o, cmd, message))
			command_fail(cmd, command_alone_error(cmd, COMMANDS_NOT_ENABLED));
	} else if (o->flags & REPLACES && commands_check_identity(c, &err) < 0) {
		command_fail(cmd, err.text);
	} else {
		o->fn(cmd, message);
	}
}

/* Every answer says that automatic moves are paused, so that nobody overlooks it. */
static void commands_annotate(json *value, void *arg)
{
	const struct commands *c = arg;
	const struct order *pause =
		c->env->parts->orders ? orders_pause(c->env->parts->orders) : NULL;

	if (pause)
		json_set(value, "paused", order_to_json(pause));
}

static void on_resource(struct api_request *req, const char *operation, const char *path,
	const json *parameters, void *arg)
{
	struct commands *c = arg;

	api_resources_serve(c->env->resources, req, operation, path, parameters);
}

const struct api_handlers commands_handlers = {
	.collective = on_collective,
	.readable = is_readable,
	.audited = is_audited,
	.annotate = commands_annotate,
	.resource = on_resource,
};

struct commands *commands_new(const struct command_env *env)
{
	struct commands *c = xcalloc(1, sizeof(*c));

	c->env = env;
	list_init(&c->list);
	return c;
}

void commands_end(struct commands *c)
{
	struct command *cmd, *tmp;

	list_foreach_safe (cmd, tmp, &c->list, link)
		command_fail(cmd, cmd->stop_error);
	restore_free(TAKE(c->restore));
}

void commands_free(struct commands *c)
{
	if (c)
		commands_end(c);
	free(c);
}
