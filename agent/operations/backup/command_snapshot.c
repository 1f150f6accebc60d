/*
 * snapshot: makes a snapshot of the built-in etcd, and lists those that the members have.
 *
 *     {"operation":"snapshot","list":false,"without_quorum":false}
 *     {"progress":{"bytes":N}} …
 *     {"end":{"name":MEMBER,"made":FILE,"snapshots":[…],"unknown":[…],"warnings":[TEXT,…]}}
 *
 * The happy path: the snapshot is fetched from a voter that has all that this member has seen. Then all members are
 * asked for their files, and the first that has answered gets the new one, too. Members of release 0.2.0 do not answer
 * that, and must not get it: they would remove a daily snapshot for it.
 *
 * Failures: after a voter or a receiver has failed, the next one is tried. A snapshot that only this server has is a
 * success with a warning.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <fcntl.h>

#include "backup/snapshot_survey.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/download.h"
#include "cluster/snapshots.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "peers/peers.h"

#define PROGRESS_PERIOD USEC_PER_SEC

struct snapshot_order {
	struct command *cmd;
	bool list, without_quorum;
	char *folder;
	struct loop_timer *progress;
	uint64_t reported; /* bytes */
	size_t turn;	   /* of the voters, and then of the receivers */
	struct etcd_snapshot_record made;
	char *file; /* NULL: none was made */
	struct snapshot_survey *survey;
	struct peers_call *sending;
	struct err error; /* of the first voter, or of the last receiver */
};

static void order_done(void *work)
{
	struct snapshot_order *o = work;

	loop_timer_free(o->progress);
	peers_cancel(o->sending);
	snapshot_survey_free(o->survey);
	free(o->folder);
	free(o->file);
}

/* A transfer to a member ends by itself when it makes no progress. */
static void order_on_progress(void *arg)
{
	struct snapshot_order *o = arg;
	uint64_t bytes = o->cmd->held ? download_bytes(o->cmd->held) : o->reported;

	if (o->sending || bytes != o->reported)
		command_progress(o->cmd, "bytes", (int64_t)bytes);
	o->reported = bytes;
	loop_timer_after(o->progress, PROGRESS_PERIOD);
}

static void order_answer(struct command *cmd)
{
	const struct snapshot_order *o = cmd->work;
	const struct member *member = o->cmd->env->parts->member;
	json *frame = json_new_object(), *end = json_set(frame, "end", json_new_object());
	json *warnings = json_new_array();

	json_set_str(end, "name", member_name(member));
	if (o->file)
		json_set_str(end, "made", o->file);
	snapshot_survey_write(o->survey, end);
	json_set(end, "warnings", warnings);
	if (o->file && !member_quorum(member))
		json_add_str(
			warnings, "there is no quorum: the snapshot may lack the last changes");
	if (*o->error.text)
		json_add_str(warnings, o->error.text);
	command_reply(o->cmd, frame);
}

/* ---- the second server ---- */

static void order_send(struct command *cmd);

static void order_on_sent(int rc, const char *why, void *arg)
{
	struct snapshot_order *o = arg;
	const char *to = snapshot_survey_answered(o->survey, o->turn++);

	o->sending = NULL;
	if (rc < 0) {
		err_set(&o->error, rc, "only this server has the snapshot: %s did not take it: %s",
			to, why);
		order_send(o->cmd);
		return;
	}
	err_clear(&o->error);
	snapshot_survey_add(o->survey, to, o->file, (int64_t)o->made.size);
	order_answer(o->cmd);
}

static void order_send(struct command *cmd)
{
	struct snapshot_order *o = cmd->work;
	const char *to = snapshot_survey_answered(o->survey, o->turn);
	CLEANUP(freep) char *path = file_join(o->folder, o->file);
	int fd = to ? open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;

	if (fd >= 0) {
		o->sending = peers_send_snapshot(
			cmd->env->parts->peers, to, o->made.name, fd, order_on_sent, o);
		return;
	}
	if (!*o->error.text)
		err_set(&o->error, 0, "only this server has the snapshot: copy %s to another disk",
			path);
	order_answer(cmd);
}

/* ---- making it ---- */

static void order_release_download(void *held)
{
	download_free(held);
}

static const struct command_hold download_hold = {.release = order_release_download};

static void order_make(struct snapshot_order *o);

static void order_on_made(
	int rc, const char *why, const struct etcd_snapshot_record *made, void *arg)
{
	struct snapshot_order *o = arg;

	if (rc == 0)
		o->made = *made;
	else if (!*o->error.text)
		err_set(&o->error, rc, "no snapshot was made: %s", why);
	download_free(TAKE(o->cmd->held));
	if (rc < 0) {
		o->turn++;
		order_make(o);
		return;
	}
	o->turn = 0;
	err_clear(&o->error);
	o->file = xasprintf("%s@%s", o->made.by, o->made.name);
	log_info("etcd", "the snapshot %s was made in %s, by command", o->file, o->folder);
	o->survey = snapshot_survey_new(o->cmd, order_send);
}

static void order_make(struct snapshot_order *o)
{
	const struct command_env *env = o->cmd->env;
	struct member *member = env->parts->member;
	const char *urls[ETCD_RECORD_MEMBERS_MAX];
	size_t n = env->parts->cluster ? snapshots_voters(cluster_members(env->parts->cluster),
						 member_name(member), urls)
				       : 0;
	struct download_config config = {
		.etcd = member_etcd(member),
		.disk = env->rt->disk,
		.folder = o->folder,
		.by = member_name(member),
		.manual = true,
		.revision = o->made.revision,
		.done = order_on_made,
		.arg = o,
	};

	if (o->turn >= n) {
		command_fail(o->cmd,
			*o->error.text ? o->error.text
				       : "no snapshot was made: the voters of etcd are not known "
					 "yet (collective show -v)");
		return;
	}
	config.url = urls[o->turn];
	command_hold(o->cmd, &download_hold, download_new(&config));
}

/* ---- the command ---- */

static int order_check(const struct snapshot_order *o, struct err *err)
{
	const struct command_env *env = o->cmd->env;

	if (!env->parts->peers || !env->parts->cluster)
		return err_set(err, -EBUSY, "the built-in etcd is being replaced: try again later");
	if (!o->list && !o->without_quorum && !member_quorum(env->parts->member))
		return err_set(err, -EAGAIN,
			"no snapshot was made, because the collective has no quorum: "
			"--without-quorum saves what a voter last knew, and --list shows the "
			"existing snapshots");
	return 0;
}

static void order_go(struct command *cmd)
{
	struct snapshot_order *o = cmd->work;
	struct member *member = cmd->env->parts->member;
	struct err err = {""};

	if (order_check(o, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (o->list) {
		o->survey = snapshot_survey_new(cmd, order_answer);
	} else if (commands_holding(cmd->commands, &download_hold)) {
		command_fail(cmd, "another command is making a snapshot on this server: try again "
				  "when it has ended");
	} else {
		if (member_quorum(member))
			o->made.revision = replica_revision(member_replica(member));
		loop_timer_after(o->progress, PROGRESS_PERIOD);
		order_make(o);
	}
}

void command_snapshot(struct command *cmd, const json *message)
{
	struct snapshot_order *o = command_work(cmd, sizeof(*o), order_done);
	const struct runtime *rt = cmd->env->rt;
	struct err err = {""};
	int rc = json_bool_or(message, "list", false, &o->list, &err);

	o->cmd = cmd;
	o->folder = file_join(rt->conf->paths.etcd_dir, SNAPSHOTS_FOLDER);
	o->progress = loop_timer_new(rt->loop, "snapshot", order_on_progress, o);
	cmd->ends_with_client = cmd->endless = true;
	if (rc == 0)
		rc = json_bool_or(message, "without_quorum", false, &o->without_quorum, &err);
	if (rc == 0 && !cmd->env->parts->member)
		rc = err_set(&err, -ENOENT, "this server has no database yet, and so no snapshots");
	if (rc == 0 && !rt->identity->bundle->own_etcd)
		rc = err_set(&err, -ENOTSUP,
			"this collective uses an external etcd, of which it keeps no snapshots: "
			"make one with collective etcdctl snapshot save FILE, or use collective "
			"dump");
	if (rc < 0)
		command_fail(cmd, err.text);
	else
		command_when_registered(cmd, order_go);
}
