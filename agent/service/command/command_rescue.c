/*
 * rescue: replaces the collective's own etcd by a new one with this server alone, after the majority of its voters was lost
 * for good (rescue/rescue.h). Before that it asks all members what they have, twice: for the administrator who decides,
 * and when it begins.
 *
 *     {"operation":"rescue","list":true}             {"snapshots":[…]}
 *     {"operation":"rescue","query":true}            see rescue_answer()
 *     {"operation":"rescue","lost":["mgt1","mgt2"]}  {"status":…}; "file" restores a snapshot
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "local/builtin_etcd.h"
#include "local/peering.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "peers/peers.h"
#include "rescue/rescue_plan.h"
#include "rescue/survey.h"
#include "cluster/snapshots.h"
#include "command/commands.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "io/worker.h"
#include "member/member.h"

#define KNOWN_LIMIT  (5 * USEC_PER_SEC)
#define QUORUM_LIMIT (20 * USEC_PER_SEC)

/* The request to one member. */
struct question {
	struct inquiry *inquiry;
	struct survivor *of;
	struct peers_call *call;
};

struct inquiry {
	struct command *cmd;
	bool query, list;
	char *file;
	const json *lost; /* as the administrator has named them */
	struct worker_job *job;
	struct survey survey;
	struct question *questions; /* parallel to survey.at */
	size_t left;
	json *snapshots;
};

static void inquiry_done(void *work)
{
	struct inquiry *s = work;

	worker_forget(s->job);
	for (size_t i = 0; i < s->survey.n; i++)
		peers_cancel(s->questions[i].call);
	json_free(s->snapshots);
	free(s->questions);
	free(s->survey.at);
	free(s->file);
}

/* ---- carrying it out ---- */

static void rescue_ready(struct command *cmd, bool late)
{
	const struct command_env *env = cmd->env;
	CLEANUP(freep) char *status = NULL;

	if (!env->parts->member) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
	} else if (member_quorum(env->parts->member)) {
		status = xasprintf("A new etcd runs on %s; the other members follow by themselves",
			env->rt->identity->name);
		command_status(cmd, status);
	} else if (late) {
		command_fail(cmd,
			"a new etcd runs on this server, but the member has no quorum yet: "
			"look at collective show -v");
	}
}

static void rescue_on_done(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	CLEANUP(freep) char *text = NULL;

	cmd->cleanup = NULL;
	if (rc == -ECANCELED)
		return;
	if (rc == 0) {
		command_wait(cmd, rescue_ready, QUORUM_LIMIT);
		return;
	}
	text = rc == -EINPROGRESS
		       ? xasprintf("the data are restored, but etcd can't be started: %s. It is "
				   "tried again and again; this command with another snapshot "
				   "begins anew",
				 why)
		       : xasprintf("%s; nothing was changed", why);
	command_fail(cmd, text);
}

static void rescue_cleanup(struct command *cmd)
{
	builtin_etcd_cancel(cmd->env->etcd, cmd);
}

static void rescue_begin(struct command *cmd, const char *file)
{
	struct err err = {""};

	if (builtin_etcd_rescue(cmd->env->etcd, file, rescue_on_done, cmd, &err) < 0)
		command_fail(cmd, err.text);
	else
		cmd->cleanup = rescue_cleanup;
}

/* ---- the answer ---- */

static void rescue_add_member(json *list, const struct survivor *one)
{
	static const char *const roles[] = {
		[ROLE_NONE] = "", [ROLE_LEARNER] = "learner", [ROLE_VOTER] = "voter"};
	json *row = json_add(list, json_new_object());

	json_set_str(row, "name", one->name);
	json_set_str(row, "role", roles[one->role]);
	json_set_bool(row, "answers", one->answers);
	if (!one->answers)
		return;
	json_set_str(row, "version", one->state.version);
	json_set_bool(row, "data", one->state.data);
	json_set_i64(row, "revision", one->state.revision);
	if (one->state.quorum_age == USEC_NEVER)
		json_set_null(row, "quorum_age");
	else
		json_set_seconds(row, "quorum_age", one->state.quorum_age);
}

/* "members": what each of them has, this one first; "lost": the names that have to be confirmed; "moved": this server has another
 * address than the others' etcd knows; "better": the member that has more than this one, if there is one; "snapshots" as with
 * "list". */
static json *rescue_answer(struct inquiry *s)
{
	const struct survivor *better = survey_better(&s->survey);
	json *answer = json_new_object();
	json *members = json_set(answer, "members", json_new_array());
	json *lost = json_set(answer, "lost", json_new_array());

	for (size_t i = 0; i < s->survey.n; i++) {
		rescue_add_member(members, &s->survey.at[i]);
		if (survivor_is_lost(&s->survey.at[i]))
			json_add_str(lost, s->survey.at[i].name);
	}
	json_set_bool(answer, "moved", s->survey.at[0].state.moved);
	if (better)
		json_set_str(answer, "better", better->name);
	json_set(answer, "snapshots", TAKE(s->snapshots));
	return answer;
}

static void rescue_judge(struct inquiry *s)
{
	struct command *cmd = s->cmd;
	CLEANUP(freep) char *file = NULL;
	struct err err = {""};

	if (survey_check(&s->survey, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (s->query) {
		command_reply(cmd, rescue_answer(s));
	} else if (survey_check_lost(&s->survey, s->lost, &err) < 0) {
		command_fail(cmd, err.text);
	} else {
		file = TAKE(s->file);
		/* the membership is started again, and the command does not end with it */
		inquiry_done(s);
		cmd->work_done = NULL;
		free(TAKE(cmd->work));
		rescue_begin(cmd, file);
	}
}

/* ---- asking ---- */

static void rescue_on_state(
	int rc, const char *why UNUSED, const struct peers_state *state, void *arg)
{
	struct question *q = arg;
	struct survivor *one = q->of;
	struct inquiry *s = q->inquiry;

	q->call = NULL;
	one->answers = rc == 0;
	if (rc == 0)
		one->state = *state;
	if (--s->left == 0)
		rescue_judge(s);
}

static enum survivor_role rescue_role(const struct command_env *env, const char *name)
{
	const struct etcd_members_record *members = cluster_members(env->parts->cluster);

	for (size_t i = 0; i < members->n; i++) {
		if (text_eq(members->at[i].host, name))
			return members->at[i].learner ? ROLE_LEARNER : ROLE_VOTER;
	}
	return ROLE_NONE;
}

static unsigned rescue_count_deleted(const struct inquiry *s)
{
	const struct etcd_members_record *members = cluster_members(s->cmd->env->parts->cluster);
	unsigned deleted = 0;

	for (size_t i = 0; i < members->n; i++) {
		bool found = members->at[i].learner;

		for (size_t k = 0; k < s->survey.n && !found; k++)
			found = text_eq(members->at[i].host, s->survey.at[k].name);
		deleted += !found;
	}
	return deleted;
}

static void rescue_ask(struct inquiry *s)
{
	const struct command_env *env = s->cmd->env;
	places_name *names = xcalloc(PEERS_MEMBERS_MAX, sizeof(*names));
	struct survivor *own;

	if (!env->parts->cluster) {
		free(names);
		command_fail(s->cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	s->survey.n = 1 + places_members(env->parts->member, false, names, PEERS_MEMBERS_MAX);
	s->survey.at = xcalloc(s->survey.n, sizeof(*s->survey.at));
	s->questions = xcalloc(s->survey.n, sizeof(*s->questions));
	own = &s->survey.at[0];
	snprintf(own->name, sizeof(own->name), "%s", env->rt->identity->name);
	own->answers = true;
	own->state.epoch = env->rt->identity->bundle->epoch;
	peering_state(&own->state, env->peering);
	for (size_t i = 1; i < s->survey.n; i++)
		snprintf(s->survey.at[i].name, sizeof(s->survey.at[i].name), "%s", names[i - 1]);
	free(names);
	for (size_t i = 0; i < s->survey.n; i++) {
		s->questions[i] = (struct question){.inquiry = s, .of = &s->survey.at[i]};
		s->survey.at[i].role = rescue_role(env, s->survey.at[i].name);
	}
	s->survey.deleted = rescue_count_deleted(s);
	s->left = s->survey.n - 1;
	for (size_t i = 1; i < s->survey.n; i++)
		s->questions[i].call = peers_ask_state(
			env->parts->peers, s->survey.at[i].name, rescue_on_state, &s->questions[i]);
	if (!s->left)
		rescue_judge(s);
}

/* ---- the snapshots ---- */

struct sources_job {
	struct inquiry *inquiry;
	char *folder;
	struct rescue_source *at;
	size_t n;
};

static int sources_run(void *data, struct err *err UNUSED)
{
	struct sources_job *job = data;

	job->at = rescue_sources(job->folder, &job->n);
	return 0;
}

static void sources_free(void *data)
{
	struct sources_job *job = data;

	free(job->folder);
	free(job->at);
	free(job);
}

static void rescue_on_sources(int rc UNUSED, const char *why UNUSED, void *arg)
{
	const struct sources_job *job = arg;
	struct inquiry *s = job->inquiry;
	json *answer;

	s->job = NULL;
	s->snapshots = json_new_array();
	for (size_t i = 0; i < job->n; i++) {
		json *row = json_add(s->snapshots, json_new_object());

		json_set_str(row, "file", job->at[i].file);
		json_set_number(row, "at", job->at[i].at);
		json_set_number(row, "size", job->at[i].size);
	}
	if (!s->list) {
		rescue_ask(s);
		return;
	}
	answer = json_new_object();
	json_set(answer, "snapshots", TAKE(s->snapshots));
	command_reply(s->cmd, answer);
}

static void rescue_read_sources(struct inquiry *s)
{
	const struct command_env *env = s->cmd->env;
	struct sources_job *job = xcalloc(1, sizeof(*job));

	job->inquiry = s;
	job->folder = xstrdup(env->rt->conf->paths.etcd_dir);
	s->job = worker_submit(
		env->rt->disk, sources_run, job, sources_free, rescue_on_sources, job);
}

/* An agent that has just started reads its copy of the database, which says who keeps the database. A server without a copy
 * never knows. */
static void rescue_known(struct command *cmd, bool late)
{
	const struct command_env *env = cmd->env;
	const struct replica *replica;

	if (!env->parts->member || !env->parts->cluster) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	replica = member_replica(env->parts->member);
	if (!late && !cluster_members(env->parts->cluster)->n &&
		(replica_loading(replica) || replica_db(replica)))
		return;
	command_waited(cmd);
	rescue_read_sources(cmd->work);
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
	if (*file != '/' && !strstr(file, "..") && strlen(file) < RESCUE_FILE_MAX &&
		!strpbrk(file, " \t\r\n"))
		return file;
	free(file);
	err_set(err, -EINVAL,
		"'%s' is not in %s: copy it to " SNAPSHOTS_FOLDER
		" there, under a name without blanks",
		text_printable(given, strlen(given), shown), folder);
	return NULL;
}

static int rescue_parse(struct inquiry *s, const json *message, struct err *err)
{
	const char *file = NULL;
	int rc = json_bool_or(message, "query", false, &s->query, err);

	if (rc == 0)
		rc = json_bool_or(message, "list", false, &s->list, err);
	if (rc == 0)
		rc = json_str_or(message, "file", NULL, &file, err);
	if (rc == 0 && !s->query && !s->list)
		rc = json_array(message, "lost", &s->lost, err);
	if (rc == 0 && file) {
		s->file = rescue_file(s->cmd->env, file, err);
		rc = s->file ? 0 : -EINVAL;
	}
	return rc;
}

static int rescue_may(const struct command_env *env, struct err *err)
{
	if (!env->rt->identity->bundle->own_etcd)
		return err_set(err, -EPERM,
			"this collective has an etcd that was configured (etcd.endpoints): restore "
			"it with "
			"its own tools, then run collective adopt");
	if (member_removed(env->parts->member))
		return err_set(err, -EPERM, "%s", member_removed(env->parts->member));
	if (member_quorum(env->parts->member))
		return err_set(err, -EPERM,
			"the collective has quorum, so there is nothing to rescue. A server that "
			"was lost "
			"is replaced by itself; collective delete removes it");
	return 0;
}

void command_rescue(struct command *cmd, const json *message)
{
	struct inquiry *s = command_work(cmd, sizeof(*s), inquiry_done);
	const struct command_env *env = cmd->env;
	struct err err = {""};

	s->cmd = cmd;
	if (rescue_parse(s, message, &err) < 0 || (!s->list && rescue_may(env, &err) < 0)) {
		command_fail(cmd, err.text);
	} else if (builtin_etcd_is_rescuing(env->etcd) && s->query) {
		json *answer = json_new_object();

		json_set_bool(answer, "rescuing", true);
		json_set_str(answer, "waits", builtin_etcd_rescue_waits(env->etcd));
		command_reply(cmd, answer);
	} else if (builtin_etcd_is_rescuing(env->etcd) && !s->list) {
		/* one that was interrupted, or that waits */
		CLEANUP(freep) char *file = TAKE(s->file);

		cmd->work_done = NULL;
		free(TAKE(cmd->work));
		rescue_begin(cmd, file);
	} else if (commands_busy(cmd->commands) && !s->list) {
		command_fail(cmd, COMMANDS_BUSY);
	} else if (s->list) {
		rescue_read_sources(s);
	} else {
		command_wait(cmd, rescue_known, KNOWN_LIMIT);
	}
}
