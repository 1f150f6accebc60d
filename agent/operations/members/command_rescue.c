/*
 * rescue: replaces the collective's own etcd by a new one with this server alone, after the majority of its voters was lost
 * for good (rescue/rescue.h). Before that it asks all members what they have, twice: for the administrator who decides,
 * and when it begins.
 *
 *     {"operation":"rescue","list":true}             {"snapshots":[…]}
 *     {"operation":"rescue","query":true}            see rescue_answer()
 *     {"operation":"rescue","lost":["mgt1","mgt2"]}  {"status":…}; "file" restores a snapshot
 *
 * With "progress":true the answer is preceded by {"progress":{"doing":TEXT}} while the command waits. No step whose time
 * grows with the database has a fixed timeout.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/snapshots.h"
#include "command/commands.h"
#include "command/env.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "copy/saved_cache.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "local/builtin_etcd.h"
#include "local/peering.h"
#include "member/member.h"
#include "record/history.h"
#include "rescue/inquiry.h"

#define KNOWN_LIMIT	(5 * USEC_PER_SEC)
#define QUORUM_LIMIT	(20 * USEC_PER_SEC)
#define PROGRESS_PERIOD (500 * USEC_PER_MSEC)
#define PROGRESS_REPEAT (5 * USEC_PER_SEC) /* so that the client knows that the agent lives */

/* The command's work, which outlasts the restart of the member. */
struct order {
	struct command *cmd;
	struct inquiry *inquiry; /* while there is one, the command ends with the member */
	bool query, list;
	char *file;
	const json *lost; /* as the administrator has named them */
	int64_t revision; /* that the administrator was shown */
	int64_t newest;	  /* see survey_known() */
	struct loop_timer *progress;
	char *doing; /* as last sent */
	usec_t sent_at;
	bool begun;
};

static void rescue_done(void *work)
{
	struct order *order = work;

	inquiry_free(order->inquiry);
	builtin_etcd_cancel(order->cmd->env->etcd, order->cmd);
	loop_timer_free(order->progress);
	free(order->doing);
	free(order->file);
}

/* ---- what it waits for ---- */

static char *rescue_doing(const struct command *cmd)
{
	const struct order *order = cmd->work;
	const char *step = builtin_etcd_rescue_step(cmd->env->etcd);

	if (order->inquiry)
		return inquiry_step(order->inquiry);
	if (!order->begun)
		return xstrdup("reading this server's cache and the version of etcd");
	return xstrdup(step ? step : "reading the database from the new etcd");
}

static void rescue_on_progress(void *arg)
{
	struct command *cmd = arg;
	struct order *order = cmd->work;
	CLEANUP(freep) char *doing = rescue_doing(cmd);
	usec_t now = loop_now(cmd->env->rt->loop);
	json *frame;

	loop_timer_after(order->progress, PROGRESS_PERIOD);
	if (text_eq(doing, order->doing) && now - order->sent_at < PROGRESS_REPEAT)
		return;
	frame = json_new_object();
	json_set_str(json_set(frame, "progress", json_new_object()), "doing", doing);
	api_request_reply(cmd->req, frame);
	free(order->doing);
	order->doing = TAKE(doing);
	order->sent_at = now;
}

/* ---- carrying it out ---- */

static void rescue_succeed(struct command *cmd)
{
	CLEANUP(freep)
	char *status = xasprintf("A new etcd runs on %s; the other members follow by themselves",
		cmd->env->rt->identity->name);
	CLEANUP(freep) char *saved = replica_saved(member_replica(cmd->env->parts->member));
	CLEANUP(freep) char *advice = saved ? saved_cache_advice(saved) : NULL;
	CLEANUP(json_freep) json *warnings = json_clone(builtin_etcd_rescue_notes(cmd->env->etcd));
	json *answer = command_status_json(status);

	if (advice)
		json_add_str(warnings, advice);
	if (json_count(warnings))
		json_set(answer, "warnings", TAKE(warnings));
	command_reply(cmd, answer);
}

static void rescue_ready(struct command *cmd, bool late)
{
	struct member *member = cmd->env->parts->member;
	struct etcd_sync_status sync;

	if (!member) {
		command_fail(cmd,
			"a new etcd is running on this server, but " COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	member_sync_status(member, &sync);
	if (member_quorum(member) && !member_view_age(member))
		rescue_succeed(cmd);
	else if (!late)
		return;
	else if (replica_loading(member_replica(member)) ||
		 (member_quorum(member) && text_eq(sync.state, "listing")))
		loop_timer_after(cmd->deadline, QUORUM_LIMIT);
	else if (member_quorum(member))
		command_fail(cmd, "a new etcd is running on this server, but the member has not "
				  "read its data yet: see collective show -v");
	else
		command_fail(cmd, "a new etcd is running on this server, but the member has no "
				  "quorum yet: see collective show -v");
}

static void rescue_on_done(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;

	if (rc == -ECANCELED)
		return;
	if (rc == 0) {
		command_wait(cmd, rescue_ready, QUORUM_LIMIT);
		return;
	}
	command_failf(cmd, "%s%s", why,
		rc == -EINPROGRESS ? ". The agent keeps trying; to start over, run this command "
				     "with another snapshot"
		: rc == -ESHUTDOWN ? "; a rescue in progress resumes at the next start"
				   : "");
}

static void rescue_begin(struct command *cmd)
{
	struct order *order = cmd->work;
	const struct api_peer *peer = api_request_peer(cmd->req);
	char actor[HISTORY_WHO_MAX];
	struct err err = {""};

	/* The record of a rescue has no room for a long name of a member. */
	if (strlen(history_actor(api_peer_person(peer), peer->origin, actor)) >= HISTORY_ACTOR_MAX)
		history_actor(api_peer_person(peer), "", actor);
	order->begun = true;
	if ((order->file && builtin_etcd_can_restore(cmd->env->etcd, &err) < 0) ||
		builtin_etcd_rescue(cmd->env->etcd, order->file, actor, order->newest,
			rescue_on_done, cmd, &err) < 0)
		command_fail(cmd, err.text);
}

/* ---- the answer ---- */

static void rescue_add_member(
	json *list, const struct survey *survey, const struct survey_member *one)
{
	static const char *const roles[] = {
		[ROLE_NONE] = "", [ROLE_LEARNER] = "learner", [ROLE_VOTER] = "voter"};
	const struct peers_state *state = &one->state;
	bool present = state->epoch == survey->at[0].state.epoch;
	json *row = json_add(list, json_new_object());

	json_set_str(row, "name", one->name);
	json_set_str(row, "role", roles[one->role]);
	json_set_bool(row, "answers", one->answers);
	if (*one->refusal)
		json_set_str(row, "refusal", one->refusal);
	if (!one->answers)
		return;
	json_set_str(row, "version", state->version);
	json_set_bool(
		row, "data", present && (state->from_disk ? state->revision > 0 : state->data));
	json_set_i64(row, "revision", state->revision);
	json_set_bool(row, "verified", state->from_disk);
	if (state->from_disk)
		json_set_i64(row, "cache", state->cache);
	else
		json_set_bool(row, "disk_busy", true);
	if (present && state->file_revision) {
		json_set_str(row, "file", state->file);
		json_set_i64(row, "file_revision", state->file_revision);
	}
	json_set_seconds(row, "quorum_age", state->quorum_age);
}

/* A rescue with the file gives the full reason, and the remedy. */
static const char *rescue_refusal(const struct source *source)
{
	switch (source->refusal) {
	case -EXDEV:
		return "it is from another collective";
	case -ENOKEY:
		return "this server lacks its collective key";
	case -EPERM:
		return "this server is not a member in it";
	case -ENODATA:
		return "it has no collective";
	default:
		return "it is damaged, unreadable or a hard link";
	}
}

static void rescue_add_snapshots(json *answer, const struct inquiry *inquiry)
{
	json *list = json_set(answer, "snapshots", json_new_array());
	size_t n;
	const struct source *all = inquiry_sources(inquiry, &n);

	for (size_t i = 0; i < n; i++) {
		json *row = json_add(list, json_new_object());

		json_set_str(row, "file", all[i].file);
		if (all[i].at)
			json_set_number(row, "at", all[i].at);
		else
			json_set_null(row, "at");
		json_set_number(row, "size", all[i].size);
		json_set_i64(row, "revision", all[i].revision);
		json_set_bool(row, "former", all[i].former);
		if (all[i].refusal)
			json_set_str(row, "refusal", rescue_refusal(&all[i]));
	}
}

/* See docs/reference/protocol.md. */
static void rescue_add_survey(json *answer, const struct survey *survey)
{
	const struct survey_source newest = survey_newest(survey);
	const struct survey_member *unverified = survey_unverified(survey);
	json *members = json_set(answer, "members", json_new_array());
	json *lost = json_set(answer, "lost", json_new_array());

	for (size_t i = 0; i < survey->n; i++) {
		rescue_add_member(members, survey, &survey->at[i]);
		if (survey_member_is_lost(&survey->at[i]))
			json_add_str(lost, survey->at[i].name);
	}
	json_set_bool(answer, "moved", survey->at[0].state.moved);
	if (newest.on && newest.on != &survey->at[0])
		json_set_str(answer, "better", newest.on->name);
	if (newest.file)
		json_set_str(answer, "newest_file", newest.file);
	json_set_i64(answer, "newest_revision", newest.revision);
	if (unverified) {
		json_set_str(answer, "unverified", unverified->name);
		json_set_bool(answer, "disk_busy", true);
	}
}

/* The data may have been replaced while the administrator was asked. A file that is missing is reported by the rescue. */
static int rescue_check_promise(
	const struct order *order, const struct inquiry *inquiry, struct err *err)
{
	int64_t revision =
		order->file ? order->revision : inquiry_survey(inquiry)->at[0].state.revision;
	size_t n;
	const struct source *all = inquiry_sources(inquiry, &n);

	for (size_t i = 0; i < n; i++) {
		if (text_eq(all[i].file, order->file))
			revision = all[i].revision;
	}
	if (revision >= order->revision)
		return 0;
	return err_set(err, -ERANGE,
		"the data had revision %" PRId64 " when you were asked, but have %" PRId64
		" now: run the command again; nothing was changed",
		order->revision, revision);
}

static void rescue_on_inquiry(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct order *order = cmd->work;
	const struct inquiry *inquiry = order->inquiry;
	const struct survey *survey = inquiry_survey(inquiry);
	struct err err = {""};
	json *answer;

	if (rc < 0) {
		command_fail(cmd, why);
	} else if (!order->list && survey_check(survey, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (order->list || order->query) {
		answer = json_new_object();
		if (!order->list)
			rescue_add_survey(answer, survey);
		rescue_add_snapshots(answer, inquiry);
		command_reply(cmd, answer);
	} else if (survey_check_lost(survey, order->lost, &err) < 0 ||
		   rescue_check_promise(order, inquiry, &err) < 0) {
		command_fail(cmd, err.text);
	} else {
		/* the membership is started again, and the command does not end with it */
		order->newest = survey_known(survey);
		inquiry_free(TAKE(order->inquiry));
		cmd->ends_with_member = false;
		rescue_begin(cmd);
	}
}

/* ---- asking ---- */

static void rescue_ask(struct command *cmd)
{
	const struct command_env *env = cmd->env;
	struct order *order = cmd->work;
	struct peers_state own = {.epoch = env->rt->identity->bundle->epoch};
	const struct inquiry_config config = {
		.rt = env->rt,
		.own = &own,
		.member = env->parts->member,
		.peers = order->list ? NULL : env->parts->peers,
		.members = order->list ? NULL : cluster_members(env->parts->cluster),
		.done = rescue_on_inquiry,
		.arg = cmd,
	};

	peering_state(&own, env->peering);
	cmd->ends_with_member = true;
	order->inquiry = inquiry_new(&config);
}

/* An agent that has just started reads its cache, which lists etcd's members, and asks for the version of etcd. A
 * server without a cache never knows the members. */
static void rescue_known(struct command *cmd, bool late)
{
	const struct command_env *env = cmd->env;
	struct peers_state own = {.version = ""};
	const struct replica *replica;
	struct err err = {""};

	if (!env->parts->member || !env->parts->cluster) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	replica = member_replica(env->parts->member);
	builtin_etcd_describe(env->etcd, &own);
	if (builtin_etcd_can_restore(env->etcd, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (replica_loading(replica)) {
		loop_timer_after(cmd->deadline, KNOWN_LIMIT);
	} else if (late || (*own.version && (cluster_members(env->parts->cluster)->n ||
						    !replica_db(replica)))) {
		command_waited(cmd);
		rescue_ask(cmd);
	}
}

/* ---- arguments ---- */

/* A name as the list shows it, that of a snapshot, or a path into the folder. Returns it relative to the folder, new. */
static char *rescue_file(const struct command_env *env, const char *given, struct err *err)
{
	const char *folder = env->rt->conf->paths.etcd_dir;
	const char *rest = text_after(given, folder);
	char shown[TEXT_PRINTABLE_MAX];
	char *file;

	if (rest && *rest == '/')
		given = rest + 1;
	file = strchr(given, '/') ? xstrdup(given) : xasprintf(SNAPSHOTS_FOLDER "/%s", given);
	if (*file != '/' && !strstr(file, "..") && strlen(file) < PEERS_FILE_MAX &&
		!strpbrk(file, " \t\r\n"))
		return file;
	free(file);
	err_set(err, -EINVAL,
		"'%s' is not in %s: copy it to " SNAPSHOTS_FOLDER
		" there, under a name without spaces",
		text_printable(given, strlen(given), shown), folder);
	return NULL;
}

static int rescue_parse(struct command *cmd, const json *message, struct err *err)
{
	struct order *order = cmd->work;
	const char *file = NULL;
	bool progress = false;
	int rc = json_bool_or(message, "query", false, &order->query, err);

	if (rc == 0)
		rc = json_bool_or(message, "list", false, &order->list, err);
	if (rc == 0)
		rc = json_bool_or(message, "progress", false, &progress, err);
	if (rc == 0)
		rc = json_str_or(message, "file", NULL, &file, err);
	if (rc == 0 && json_at(message, "revision"))
		rc = json_i64(message, "revision", &order->revision, err);
	if (rc == 0 && !order->query && !order->list)
		rc = json_array(message, "lost", &order->lost, err);
	if (rc == 0 && file) {
		order->file = rescue_file(cmd->env, file, err);
		rc = order->file ? 0 : -EINVAL;
	}
	if (progress) {
		order->progress =
			loop_timer_new(cmd->env->rt->loop, "rescue", rescue_on_progress, cmd);
		loop_timer_after(order->progress, PROGRESS_PERIOD);
	}
	return rc;
}

static int rescue_may(const struct command_env *env, struct err *err)
{
	if (!env->rt->identity->bundle->own_etcd)
		return err_set(err, -EPERM,
			"this collective uses an external etcd (etcd.endpoints): restore it with "
			"etcd's tools, then run collective adopt");
	if (member_removed(env->parts->member))
		return err_set(err, -EPERM, "%s", member_removed(env->parts->member));
	if (member_quorum(env->parts->member))
		return err_set(err, -EPERM,
			"the collective has quorum, so there is nothing to rescue. A lost server "
			"is replaced automatically; collective delete removes it. To bring back "
			"nodes from a snapshot, over their later changes: collective restore "
			"SNAPSHOT --merge");
	return 0;
}

void command_rescue(struct command *cmd, const json *message)
{
	struct order *order = command_work(cmd, sizeof(*order), rescue_done);
	const struct command_env *env = cmd->env;
	struct err err = {""};

	order->cmd = cmd;
	cmd->ends_with_member = false;
	if (rescue_parse(cmd, message, &err) < 0 || (!order->list && rescue_may(env, &err) < 0)) {
		command_fail(cmd, err.text);
	} else if (order->list) {
		rescue_ask(cmd);
	} else if (builtin_etcd_is_rescuing(env->etcd) && order->query) {
		json *answer = json_new_object();

		json_set_bool(answer, "rescuing", true);
		json_set_str(answer, "waits", builtin_etcd_rescue_waits(env->etcd));
		command_reply(cmd, answer);
	} else if (builtin_etcd_is_rescuing(env->etcd)) {
		/* one that was interrupted, or that waits */
		rescue_begin(cmd);
	} else if (commands_busy(cmd->commands)) {
		command_fail(cmd, COMMANDS_BUSY);
	} else {
		command_wait(cmd, rescue_known, KNOWN_LIMIT);
	}
}
