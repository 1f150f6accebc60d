/*
 * The state "rescuing" of local/builtin_etcd.h: when a rescue may begin, at which address, and what follows its end.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "local/builtin_etcd_private.h"
#include "local/env.h"
#include "local/own_address.h"
#include "local/rescue_obstacle.h"
#include "member/member.h"
#include "peers/peers.h"
#include "rescue/rescue.h"
#include "supervisor/installed.h"
#include "trust/bundle.h"

/* For a member that has just started to reach the others; and for its network. */
#define RESUME_TIMEOUT	(15 * USEC_PER_SEC)
#define NETWORK_TIMEOUT (300 * USEC_PER_SEC)

_Static_assert(PEERS_IDS_MAX > ETCD_RECORD_MEMBERS_MAX, "the members, and this server's marker");

/* The servers that were given up may have been repaired since the rescue was interrupted, and this server's network may come
 * up later than its agent. */
static bool builtin_etcd_has_waited(struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	usec_t now = loop_now(env->rt->loop);
	bool guessed;

	if (env->rt->identity->bundle->alone)
		return true;
	free(own_address_find(env->rt->conf, env->rt->identity, &guessed));
	if (guessed)
		return now - e->sm.since >= NETWORK_TIMEOUT;
	if (!e->online_at) {
		e->online_at = now;
		if (env->parts->peers)
			peers_begin_again(env->parts->peers);
	}
	return now - e->online_at >= RESUME_TIMEOUT;
}

static bool builtin_etcd_may_rescue(void *arg)
{
	struct builtin_etcd *e = arg;

	if (e->resumes && !member_quorum(e->env->parts->member) && !builtin_etcd_has_waited(e))
		return false;
	return !e->env->parts->peers || peers_have_answered(e->env->parts->peers);
}

static const char *builtin_etcd_find_obstacle(const char *own, void *arg)
{
	const struct builtin_etcd *e = arg;

	return rescue_obstacle(e->env, own);
}

static void builtin_etcd_on_rescue_waits(const char *why, void *arg)
{
	struct builtin_etcd *e = arg;

	err_set(&e->rescue_waits, 0, "%s", why);
	builtin_request_complete(TAKE(e->current), -EINPROGRESS, e->rescue_waits.text);
}

/* Starts the membership again, with the new etcd. */
static void builtin_etcd_on_rescued(int rc, const char *why, void *arg)
{
	struct builtin_etcd *e = arg;
	const struct local_env *env = e->env;
	struct err err = {""};

	if (rc < 0 && e->ordered && rescue_is_planned(env->rt->conf, env->rt->identity->bundle)) {
		err_set(&err, rc, "%s; nothing was changed, and the former rescue goes on", why);
		log_error("etcd", "%s", err.text);
		builtin_etcd_begin_rescue(e, NULL, false);
	} else if (rc < 0) {
		err_set(&err, rc, "%s; %s", why,
			e->ordered
				? "the former rescue was undone, too, and etcd has its data from "
				  "before that"
				: "nothing was changed");
		log_error("etcd", "etcd was not replaced: %s", err.text);
		builtin_etcd_run(e);
	} else {
		log_info("etcd", "the new etcd takes writes; the other members follow");
		/* first, so that the request outlasts the restart */
		builtin_etcd_move(e, BUILTIN_ETCD_IDLE);
		if (env->restart(RESTART_RELOAD, &err, env->arg) < 0) {
			rc = err_wrap(&err, -ERESTART,
				"the new etcd has replaced the former one, but collectived must be "
				"restarted to use it");
			log_error("etcd", "%s", err.text);
		}
	}
	/* a rescue that has found an obstacle was not cancelled by its requester */
	builtin_request_complete(TAKE(e->current), rc == -ECANCELED ? -EALREADY : rc, err.text);
}

/* The address that the bundle has, if that is a private one. */
static const char *builtin_etcd_address(const struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	const struct bundle *bundle = env->rt->identity->bundle;

	if (*e->cluster)
		return cluster_address(*e->cluster);
	return bundle->endpoint_count == 1 && text_starts(bundle->endpoints[0], "https://127.")
		       ? local_etcd_private_address(env->rt->conf)
		       : env->rt->address;
}

/* After an interruption the agent has just started, perhaps before its network. member.address may be a name. */
static char *builtin_etcd_rescue_address(void *arg)
{
	const struct builtin_etcd *e = arg;
	const struct runtime *rt = e->env->rt;

	return (e->resumes || text_eq(e->rescue_address, rt->conf->member.address)) &&
			       !text_eq(e->rescue_address, local_etcd_private_address(rt->conf))
		       ? own_address_for_etcd(rt->conf, rt->identity)
		       : xstrdup(e->rescue_address);
}

void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes)
{
	const struct local_env *env = e->env;
	const struct rescue_config config = {
		.loop = env->rt->loop,
		.worker = env->rt->worker,
		.disk = env->rt->disk,
		.conf = env->rt->conf,
		.identity = env->rt->identity,
		.member = env->parts->member,
		.local = e->local,
		.address = builtin_etcd_rescue_address,
		.file = file,
		.actor = e->rescue_actor,
		.may_begin = builtin_etcd_may_rescue,
		.obstacle = builtin_etcd_find_obstacle,
		.done = builtin_etcd_on_rescued,
		.waits = builtin_etcd_on_rescue_waits,
		.arg = e,
	};

	err_clear(&e->rescue_waits);
	e->ordered = false;
	e->resumes = resumes;
	e->online_at = 0;
	free(e->rescue_address);
	e->rescue_address = xstrdup(builtin_etcd_address(e));
	rescue_free(TAKE(e->rescue));
	builtin_etcd_move(e, BUILTIN_ETCD_RESCUING);
	e->rescue = rescue_new(&config);
}

void builtin_etcd_describe(const struct builtin_etcd *e, struct peers_state *ret)
{
	const struct bundle *bundle = e->env->rt->identity->bundle;
	const struct etcd_members_record *members;
	struct local_etcd_facts facts;

	/* during a rescue the data folder has the data of another cluster */
	ret->stale = true;
	if (!*e->cluster)
		return;
	cluster_state(*e->cluster, ret);
	local_etcd_facts(e->local, &facts);
	ret->stale = *facts.files->owner &&
		     (!text_starts(facts.files->owner, bundle->id) ||
			     cluster_files_epoch(facts.files->owner, bundle) < bundle->epoch);
	members = cluster_members(*e->cluster);
	for (size_t i = 0; i < members->n; i++)
		ret->ids[ret->n_ids++] = members->at[i].id;
	if (facts.id && !ret->stale)
		ret->ids[ret->n_ids++] = facts.id;
}

int builtin_etcd_can_restore(const struct builtin_etcd *e, struct err *err)
{
	CLEANUP(freep) char *program = NULL;
	struct local_etcd_facts facts;

	local_etcd_facts(e->local, &facts);
	program = installed_find_restorer(
		e->env->rt->conf->etcd.program, facts.process->installed, err);
	/* the tool of a version that does not fit would not help */
	if (!program && facts.process->unfit)
		err_set(err, 0, "%s", facts.process->unfit);
	return program ? 0 : -ENOENT;
}

int builtin_etcd_rescue(struct builtin_etcd *e, const char *file, const char *actor,
	own_etcd_done_fn *done, void *arg, struct err *err)
{
	bool waits = e->rescue != NULL;

	/* one that is restoring can't be replaced */
	if (e->current || (!e->rescue && e->sm.state != BUILTIN_ETCD_RUNNING) ||
		(e->rescue && file && !*e->rescue_waits.text))
		return err_set(err, -EBUSY, "etcd on this server is being changed already");
	if (e->rescue && !file && *e->rescue_waits.text)
		return err_set(err, -EINPROGRESS, "%s; etcd is started as soon as that is possible",
			e->rescue_waits.text);
	e->current = builtin_request_new(REQUEST_RESCUE, done, arg);
	if (e->rescue && !file)
		return 0;
	snprintf(e->rescue_actor, sizeof(e->rescue_actor), "%s", actor);
	builtin_etcd_begin_rescue(e, file, false);
	e->ordered = waits;
	return 0;
}

void builtin_etcd_end_rescue(struct builtin_etcd *e)
{
	if (!e->rescue)
		return;
	log_warning(
		"etcd", "the rescue of this server is given up: another one was rescued meanwhile");
	builtin_etcd_give_up(e);
}

bool builtin_etcd_is_rescuing(const struct builtin_etcd *e)
{
	return e->rescue;
}

const char *builtin_etcd_rescue_step(const struct builtin_etcd *e)
{
	return e->rescue ? rescue_step(e->rescue) : NULL;
}

const char *builtin_etcd_rescue_waits(const struct builtin_etcd *e)
{
	return e->rescue_waits.text;
}
