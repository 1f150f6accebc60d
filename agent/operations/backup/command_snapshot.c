/*
 * snapshot: makes a snapshot of the built-in etcd, and lists those that the members have.
 *
 *     {"operation":"snapshot","list":false,"without_quorum":false}
 *     {"progress":{"bytes":N}} …
 *     {"end":{"name":MEMBER,"made":FILE,"snapshots":[…],"unknown":[…],"warnings":[TEXT,…]}}
 *
 * The happy path: the snapshot is fetched from a voter that has all that this member has seen. Then all members are
 * asked for their files, and the first that has answered gets the new one, too.
 *
 * Failures: after a voter or a receiver has failed, the next one is tried. A snapshot that only this server has is a
 * success with a warning.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "cluster/cluster.h"
#include "cluster/download.h"
#include "cluster/snapshots.h"
#include "command/command.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "peers/peers.h"
#include "peers/snapshot_list.h"

#define PROGRESS_PERIOD USEC_PER_SEC
#define VOTERS_LIMIT	(10 * USEC_PER_SEC)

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
	struct download *download;
	struct peers_call *sending;
	struct err error; /* of the first voter, or of the last receiver */
};

/* ---- listing the snapshots of all members ---- */

/*
 * struct snapshot_survey: asks all members at once which snapshots they have, whether they are active or not.
 */

/* A file on one member. */
struct replica_file {
	char *name;
	const char *member;
	bool damaged;
	bool foreign;		     /* it is of another collective */
	int64_t size, nodes;	     /* -1: not known */
	struct snapshot_name parsed; /* at -1: the name has no time */
};

struct snapshot_survey {
	struct command *cmd;
	command_step_fn *done;
	struct fanout *fanout;
	struct fanout_question *own;
	struct replica_file *files;
	size_t n_files;
};

/* The member has got this file since. */
static void snapshot_survey_add(
	struct snapshot_survey *s, const char *member, const char *file, int64_t size)
{
	struct replica_file one = {
		.name = xstrdup(file), .member = member, .size = size, .nodes = -1};

	if (!snapshot_name_parse(file, &one.parsed))
		one.parsed = (struct snapshot_name){.at = -1};
	s->files = xgrow(s->files, s->n_files, sizeof(*s->files));
	s->files[s->n_files++] = one;
}

static void snapshot_survey_on_files(int rc, const char *why, const json *files, void *arg)
{
	struct fanout_question *q = arg;
	struct snapshot_survey *s = q->arg;
	struct err err = {""};
	const char *own = s->cmd->env->rt->identity->bundle->id, *name;
	const json *it;
	int64_t size;

	if (rc < 0 && rc != -EOPNOTSUPP && rc != -EREMOTEIO && q != s->own)
		err_set(&err, rc, "it does not answer (%s)", why);
	fanout_end(q, rc, *err.text ? err.text : why);
	json_foreach (it, files) {
		const char *collective = json_text(json_at(it, "collective"));

		if (json_str(it, "name", &name, NULL) < 0 || json_i64(it, "size", &size, NULL) < 0)
			continue;
		snapshot_survey_add(s, q->member, name, size);
		(void)json_i64(it, "nodes", &s->files[s->n_files - 1].nodes, NULL);
		s->files[s->n_files - 1].damaged = json_at(it, "damaged") != NULL;
		s->files[s->n_files - 1].foreign = collective && !text_eq(collective, own);
	}
}

static void snapshot_survey_on_cancel(struct fanout_question *q)
{
	const struct snapshot_survey *s = q->arg;

	if (q == s->own)
		worker_forget(q->call);
	else
		peers_cancel(q->call);
}

static void snapshot_survey_on_done(void *arg)
{
	const struct snapshot_survey *s = arg;

	s->done(s->cmd);
}

static int member_compare(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

/* done is called once, from the loop, when each member has answered or failed to. */
static struct snapshot_survey *snapshot_survey_new(struct command *cmd, command_step_fn *done)
{
	const struct command_env *env = cmd->env;
	CLEANUP(freep) const struct roster_member **all = xcalloc(ROSTER_MAX, sizeof(*all));
	CLEANUP(freep) char *folder = file_join(env->rt->conf->paths.etcd_dir, SNAPSHOTS_FOLDER);
	unsigned n =
		roster_list(member_roster(env->parts->member), 0, member_compare, all, ROSTER_MAX);
	struct snapshot_survey *s = xcalloc(1, sizeof(*s));

	*s = (struct snapshot_survey){.cmd = cmd, .done = done};
	s->fanout = fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.cancel = snapshot_survey_on_cancel,
		.done = snapshot_survey_on_done,
		.arg = s,
	});
	s->own = fanout_add(s->fanout, member_name(env->parts->member), s);
	s->own->call = snapshot_list_read(env->rt->disk, folder, snapshot_survey_on_files, s->own);
	for (unsigned i = 0; i < n; i++) {
		struct fanout_question *q;

		if (text_eq(all[i]->name, s->own->member))
			continue;
		q = fanout_add(s->fanout, all[i]->name, s);
		q->call = peers_ask_snapshots(
			env->parts->peers, q->member, snapshot_survey_on_files, q);
	}
	return s;
}

/* before the peers; NULL is fine */
static void snapshot_survey_free(struct snapshot_survey *s)
{
	if (!s)
		return;
	fanout_free(s->fanout);
	for (size_t i = 0; i < s->n_files; i++)
		free(s->files[i].name);
	free(s->files);
	free(s);
}

/* The i-th other member that has answered; NULL: there are no more. */
static const char *snapshot_survey_answered(const struct snapshot_survey *s, size_t i)
{
	const struct fanout_question *q;

	list_foreach (q, fanout_questions(s->fanout), link) {
		if (q != s->own && q->rc == 0 && i-- == 0)
			return q->member;
	}
	return NULL;
}

/* ---- the answer ---- */

static int replica_file_compare(const void *a, const void *b, void *now)
{
	const struct replica_file *x = a, *y = b;
	int order = snapshot_name_compare(&x->parsed, &y->parsed, *(const usec_t *)now);

	if (order == 0)
		order = strcmp(x->name, y->name);
	return order ? order : strcmp(x->member, y->member);
}

/* files: the n replicas of one snapshot. One that is shorter than another is truncated, as is one that members have
 * named and that lacks its checksum. */
static void survey_write_one(json *row, const struct replica_file *files, size_t n)
{
	const struct snapshot_name *parsed = &files->parsed;
	json *servers, *truncated, *damaged;
	int64_t size = 0, nodes = -1;
	bool foreign = false;

	for (size_t i = 0; i < n; i++) {
		size = MAX(size, files[i].size);
		nodes = MAX(nodes, files[i].nodes);
		foreign |= files[i].foreign;
	}
	json_set_str(row, "name", files->name);
	if (parsed->at >= 0) {
		json_set_number(row, "at", parsed->at / USEC_PER_SEC);
		if (clock_wall() >= parsed->at)
			json_set_number(row, "age", (clock_wall() - parsed->at) / USEC_PER_SEC);
		json_set_i64(row, "revision", parsed->revision);
	}
	json_set_bool(row, "manual", parsed->manual);
	if (foreign)
		json_set_bool(row, "foreign", true);
	json_set(row, "size", json_new_number((double)size));
	if (nodes >= 0)
		json_set(row, "nodes", json_new_number((double)nodes));
	servers = json_set(row, "servers", json_new_array());
	truncated = json_set(row, "truncated", json_new_array());
	damaged = json_set(row, "damaged", json_new_array());
	for (size_t i = 0; i < n; i++) {
		bool whole = parsed->at < 0 ||
			     (files[i].size == size && size % SNAPSHOT_PAGE == SNAPSHOT_CHECKSUM);

		if (whole && files[i].damaged)
			json_add_str(damaged, files[i].member);
		else
			json_add_str(whole ? servers : truncated, files[i].member);
	}
}

/* Adds "snapshots", the newest first, and "unknown", the members without an answer. */
static void snapshot_survey_write(const struct snapshot_survey *s, json *answer)
{
	json *list = json_set(answer, "snapshots", json_new_array());
	json *unknown = json_set(answer, "unknown", json_new_array());
	const struct fanout_question *q;
	usec_t now = clock_wall();

	if (s->n_files)
		qsort_r(s->files, s->n_files, sizeof(*s->files), replica_file_compare, &now);
	for (size_t i = 0, end; i < s->n_files; i = end) {
		for (end = i; end < s->n_files && text_eq(s->files[end].name, s->files[i].name);)
			end++;
		survey_write_one(json_add(list, json_new_object()), &s->files[i], end - i);
	}
	list_foreach (q, fanout_questions(s->fanout), link) {
		json *one = q->rc < 0 ? json_add(unknown, json_new_object()) : NULL;

		if (!one)
			continue;
		json_set_str(one, "name", q->member);
		json_set_str(one, "error", q->error.text);
	}
}

/* ---- the operations ---- */

static void order_done(void *work)
{
	struct snapshot_order *o = work;

	download_free(o->download);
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
	uint64_t bytes = o->download ? download_bytes(o->download) : o->reported;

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
			warnings, "there is no quorum: the snapshot may lack the latest changes");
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
		err_set(&o->error, rc,
			"only this server has the snapshot: %s did not accept it: %s", to, why);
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

static void order_make(struct snapshot_order *o);

static size_t list_voters(
	const struct member_parts *parts, const char *urls[ETCD_RECORD_MEMBERS_MAX])
{
	if (!parts->cluster)
		return 0;
	return snapshots_voters(cluster_members(parts->cluster), member_name(parts->member), urls);
}

static void order_on_made(
	int rc, const char *why, const struct etcd_snapshot_record *made, void *arg)
{
	struct snapshot_order *o = arg;

	if (rc == 0)
		o->made = *made;
	else if (!*o->error.text)
		err_set(&o->error, rc, "no snapshot was made: %s", why);
	download_free(TAKE(o->download));
	o->cmd->downloads = false;
	if (rc < 0) {
		o->turn++;
		order_make(o);
		return;
	}
	o->turn = 0;
	err_clear(&o->error);
	o->file = xasprintf("%s@%s", o->made.by, o->made.name);
	log_info("etcd", "the snapshot %s was saved in %s on request", o->file, o->folder);
	o->survey = snapshot_survey_new(o->cmd, order_send);
}

static void order_make(struct snapshot_order *o)
{
	const struct command_env *env = o->cmd->env;
	struct member *member = env->parts->member;
	const char *urls[ETCD_RECORD_MEMBERS_MAX];
	size_t n = list_voters(env->parts, urls);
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
	o->download = download_new(&config);
	o->cmd->downloads = true;
}

/* ---- the command ---- */

/* The members keep their snapshots after a migration to an external etcd. */
static bool order_lists_former(const struct command *cmd)
{
	const struct snapshot_order *o = cmd->work;
	const struct bundle *bundle = cmd->env->rt->identity->bundle;

	return o->list && !bundle->own_etcd && bundle->epoch;
}

static void order_go(struct command *cmd)
{
	struct snapshot_order *o = cmd->work;
	struct member *member = cmd->env->parts->member;

	if (!cmd->env->parts->peers || (!cmd->env->parts->cluster && !order_lists_former(cmd))) {
		command_fail(cmd, "the built-in etcd is being replaced: try again later");
	} else if (!o->list && !o->without_quorum && !member_quorum(member)) {
		command_fail(cmd,
			"no snapshot was made, because the collective has no quorum: "
			"--without-quorum saves what a voter last knew, and --list shows the "
			"existing snapshots");
	} else if (o->list) {
		o->survey = snapshot_survey_new(cmd, order_answer);
	} else if (commands_downloading(cmd->commands)) {
		command_fail(cmd, "another command is making a snapshot on this server: try again "
				  "when it has finished");
	} else {
		if (member_quorum(member))
			o->made.revision = replica_revision(member_replica(member));
		loop_timer_after(o->progress, PROGRESS_PERIOD);
		order_make(o);
	}
}

/* After a founding or a rescue, the leader lists the voters a moment after the member has become active. */
static void order_voters_ready(struct command *cmd, bool late)
{
	const struct snapshot_order *o = cmd->work;
	const struct member_parts *parts = cmd->env->parts;
	const char *urls[ETCD_RECORD_MEMBERS_MAX];
	bool needed = parts->cluster && (o->without_quorum || member_quorum(parts->member));

	if (needed && !late && list_voters(parts, urls) == 0)
		return;
	command_waited(cmd);
	order_go(cmd);
}

static void order_await_voters(struct command *cmd)
{
	command_wait(cmd, order_voters_ready, VOTERS_LIMIT);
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
		rc = err_set(
			&err, -ENOENT, "this server has no database yet, so it has no snapshots");
	if (rc == 0 && !rt->identity->bundle->own_etcd && !order_lists_former(cmd))
		rc = err_set(&err, -ENOTSUP,
			"this collective uses an external etcd and keeps no snapshots of it: make "
			"one with collective etcdctl snapshot save FILE, or use collective dump");
	if (rc < 0)
		command_fail(cmd, err.text);
	else
		command_when_registered(cmd, o->list ? order_go : order_await_voters);
}
