#include "config.h"
#include "command/leave_alone.h"

#include <errno.h>

#include "command/env.h"
#include "database/database.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/worker.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db.h"
#include "plan/plan.h"

struct leaving {
	/* evaluating the noderange may take several turns of the loop */
	struct plan_pieces *pieces;
	struct worker_job *job; /* writes the bundle */
	command_step_fn *go;
};

static void leaving_done(void *work)
{
	struct leaving *leaving = work;

	plan_pieces_free(leaving->pieces);
	worker_forget(leaving->job);
}

static void leaving_on_saved(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct leaving *leaving = cmd->work;
	const struct command_env *env = cmd->env;

	leaving->job = NULL;
	if (rc < 0) {
		env->rt->identity->bundle->alone = true;
		command_fail(cmd, why);
		return;
	}
	log_info("collective", "%s is shown as a collective from now on", env->rt->identity->name);
	database_changed(env->database);
	leaving->go(cmd);
}

static void leaving_save(struct command *cmd)
{
	struct leaving *leaving = cmd->work;
	const struct command_env *env = cmd->env;
	struct identity *id = env->rt->identity;
	struct writes *writes;
	struct err err = {""};

	id->bundle->alone = false;
	if (identity_bundle_save(id, env->rt->conf->paths.config_dir, &writes, &err) < 0) {
		id->bundle->alone = true;
		command_fail(cmd, err.text);
		return;
	}
	leaving->job = worker_write(env->rt->worker, writes, leaving_on_saved, cmd);
}

static void leaving_on_claimed(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct plan_outcome outcome;

	plan_outcome(plan, &outcome);
	/* A node that has another manager, or candidates without this server, stays as it is. But if nothing can be written,
	 * others would stay without a manager for good. */
	if (rc < 0 &&
		(outcome.unknown > 0 || registry_may_write(cmd->env->parts->member, NULL) < 0)) {
		command_fail(cmd, why);
		return;
	}
	if (outcome.applied > 0)
		log_info("collective", "%zu node%s got this server as manager", outcome.applied,
			PLURAL(outcome.applied));
	leaving_save(cmd);
}

const char *command_alone_error(const struct command *cmd, const char *other)
{
	const struct cluster *cluster = cmd->env->parts->cluster;

	return cluster && !member_quorum(cmd->env->parts->member) && *cluster_trouble(cluster)
		       ? cluster_trouble(cluster)
		       : other;
}

static void leaving_claim(struct command *cmd)
{
	struct leaving *leaving = cmd->work;
	const char *names[ROSTER_MAX];
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);
	struct plan *plan;
	int rc;

	if (!db || registry_may_write(cmd->env->parts->member, &err) < 0) {
		command_fail(cmd, command_alone_error(cmd, err.text));
		return;
	}
	if (bitset_count(db_nodes(db)) == 0) {
		leaving_save(cmd);
		return;
	}
	rc = plan_new_claim(&plan, db, leaving->pieces, DB_EVERYTHING,
		member_name(cmd->env->parts->member), names, command_members(cmd, names), &err);
	if (rc == -EAGAIN)
		command_later(cmd, leaving_claim);
	else if (rc < 0)
		command_fail(cmd, err.text);
	else
		command_write(cmd, plan, leaving_on_claimed);
}

void command_leave_alone(struct command *cmd, command_step_fn *go)
{
	struct leaving *leaving;

	if (!cmd->env->rt->identity->bundle->alone) {
		go(cmd);
		return;
	}
	leaving = command_work(cmd, sizeof(*leaving), leaving_done);
	leaving->pieces = plan_pieces_new();
	leaving->go = go;
	command_when_writable(cmd, leaving_claim);
}
