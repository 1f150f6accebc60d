#include "config.h"
#include "backup/snapshot_survey.h"

#include <errno.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/snapshots.h"
#include "command/env.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "io/clock.h"
#include "io/worker.h"
#include "member/member.h"
#include "peers/peers.h"
#include "peers/snapshot_list.h"

struct asked {
	struct snapshot_survey *survey;
	char *name;
	struct peers_call *call;
	char *error; /* NULL: it has answered, or is still being asked */
};

/* A file on one member. */
struct replica_file {
	char *name;
	const char *member;
	int64_t size, nodes;	     /* -1: not known */
	struct snapshot_name parsed; /* at -1: the name has no time */
};

struct snapshot_survey {
	struct command *cmd;
	command_step_fn *done;
	struct worker_job *job;
	struct asked *members; /* the first one is this member */
	size_t n, waiting;
	struct replica_file *files;
	size_t n_files;
};

void snapshot_survey_add(
	struct snapshot_survey *s, const char *member, const char *file, int64_t size)
{
	struct replica_file one = {
		.name = xstrdup(file), .member = member, .size = size, .nodes = -1};

	if (!snapshot_name_parse(file, &one.parsed))
		one.parsed = (struct snapshot_name){.at = -1};
	s->files = xgrow(s->files, s->n_files, sizeof(*s->files));
	s->files[s->n_files++] = one;
}

static void asked_on_files(int rc, const char *why, const json *files, void *arg)
{
	struct asked *asked = arg;
	struct snapshot_survey *s = asked->survey;
	const char *name;
	const json *it;
	int64_t size;

	asked->call = NULL;
	if (asked == s->members)
		s->job = NULL;
	if (rc == -EOPNOTSUPP || (rc < 0 && (asked == s->members || rc == -EREMOTEIO)))
		asked->error = xstrdup(why);
	else if (rc < 0)
		asked->error = xasprintf("it does not answer (%s)", why);
	json_foreach(it, files)
	{
		if (json_str(it, "name", &name, NULL) < 0 || json_i64(it, "size", &size, NULL) < 0)
			continue;
		snapshot_survey_add(s, asked->name, name, size);
		(void)!json_i64(it, "nodes", &s->files[s->n_files - 1].nodes, NULL);
	}
	if (--s->waiting == 0)
		s->done(s->cmd);
}

static int member_compare(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

struct snapshot_survey *snapshot_survey_new(struct command *cmd, command_step_fn *done)
{
	const struct command_env *env = cmd->env;
	CLEANUP(freep) const struct roster_member **all = xcalloc(ROSTER_MAX, sizeof(*all));
	CLEANUP(freep) char *folder = file_join(env->rt->conf->paths.etcd_dir, SNAPSHOTS_FOLDER);
	unsigned n =
		roster_list(member_roster(env->parts->member), 0, member_compare, all, ROSTER_MAX);
	struct snapshot_survey *s = xcalloc(1, sizeof(*s));

	*s = (struct snapshot_survey){
		.cmd = cmd, .done = done, .members = xcalloc(n + 1, sizeof(*s->members)), .n = 1};
	s->members[0] = (struct asked){s, xstrdup(member_name(env->parts->member)), NULL, NULL};
	s->job = snapshot_list_read(env->rt->disk, folder, asked_on_files, s->members);
	for (unsigned i = 0; i < n; i++) {
		struct asked *asked = &s->members[s->n];

		if (text_eq(all[i]->name, s->members[0].name))
			continue;
		*asked = (struct asked){.survey = s, .name = xstrdup(all[i]->name)};
		asked->call =
			peers_ask_snapshots(env->parts->peers, asked->name, asked_on_files, asked);
		s->n++;
	}
	s->waiting = s->n;
	return s;
}

void snapshot_survey_free(struct snapshot_survey *s)
{
	if (!s)
		return;
	worker_forget(s->job);
	for (size_t i = 0; i < s->n; i++) {
		peers_cancel(s->members[i].call);
		free(s->members[i].name);
		free(s->members[i].error);
	}
	for (size_t i = 0; i < s->n_files; i++)
		free(s->files[i].name);
	free(s->members);
	free(s->files);
	free(s);
}

const char *snapshot_survey_answered(const struct snapshot_survey *s, size_t i)
{
	for (size_t j = 1; j < s->n; j++) {
		if (!s->members[j].error && i-- == 0)
			return s->members[j].name;
	}
	return NULL;
}

/* ---- the answer ---- */

static int replica_file_compare(const void *a, const void *b)
{
	const struct replica_file *x = a, *y = b;
	int order = strcmp(x->name, y->name);

	if (x->parsed.at != y->parsed.at)
		return x->parsed.at < y->parsed.at ? 1 : -1;
	if (x->parsed.revision != y->parsed.revision)
		return x->parsed.revision < y->parsed.revision ? 1 : -1;
	return order ? order : strcmp(x->member, y->member);
}

/* files: the n replicas of one snapshot. One that is shorter than another is truncated, as is one that members have
 * named and that lacks its checksum. */
static void survey_write_one(json *row, const struct replica_file *files, size_t n)
{
	const struct snapshot_name *parsed = &files->parsed;
	json *servers, *truncated;
	int64_t size = 0, nodes = -1;

	for (size_t i = 0; i < n; i++) {
		size = MAX(size, files[i].size);
		nodes = MAX(nodes, files[i].nodes);
	}
	json_set_str(row, "name", files->name);
	if (parsed->at >= 0) {
		json_set_number(row, "at", parsed->at / USEC_PER_SEC);
		if (clock_wall() >= parsed->at)
			json_set_number(row, "age", (clock_wall() - parsed->at) / USEC_PER_SEC);
		json_set_i64(row, "revision", parsed->revision);
	}
	json_set_bool(row, "manual", parsed->manual);
	json_set(row, "size", json_new_number((double)size));
	if (nodes >= 0)
		json_set(row, "nodes", json_new_number((double)nodes));
	servers = json_set(row, "servers", json_new_array());
	truncated = json_set(row, "truncated", json_new_array());
	for (size_t i = 0; i < n; i++) {
		bool whole = parsed->at < 0 ||
			     (files[i].size == size && size % SNAPSHOT_PAGE == SNAPSHOT_CHECKSUM);

		json_add_str(whole ? servers : truncated, files[i].member);
	}
}

void snapshot_survey_write(const struct snapshot_survey *s, json *answer)
{
	json *list = json_set(answer, "snapshots", json_new_array());
	json *unknown = json_set(answer, "unknown", json_new_array());

	if (s->n_files)
		qsort(s->files, s->n_files, sizeof(*s->files), replica_file_compare);
	for (size_t i = 0, end; i < s->n_files; i = end) {
		for (end = i; end < s->n_files && text_eq(s->files[end].name, s->files[i].name);)
			end++;
		survey_write_one(json_add(list, json_new_object()), &s->files[i], end - i);
	}
	for (size_t i = 0; i < s->n; i++) {
		json *one = s->members[i].error ? json_add(unknown, json_new_object()) : NULL;

		if (!one)
			continue;
		json_set_str(one, "name", s->members[i].name);
		json_set_str(one, "error", s->members[i].error);
	}
}
