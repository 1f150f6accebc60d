#include "config.h"
#include "local/builtin_etcd.h"

#include <errno.h>

#include "local/own_address.h"
#include "local/env.h"
#include "local/rescue_obstacle.h"
#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/first.h"
#include "cluster/local.h"
#include "rescue/rescue.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "peers/peers.h"
#include "trust/bundle.h"

/* For a member that has just started to reach the others; and for its network. */
#define RESUME_PATIENCE	 (15 * USEC_PER_SEC)
#define NETWORK_PATIENCE (300 * USEC_PER_SEC)

/* A caller that came while another one's operation was under way. */
struct refusal {
	struct list link;
	own_etcd_done_fn *done;
	void *arg;
};

struct builtin_etcd {
	const struct local_env *env;
	struct own_etcd operations;
	struct local_etcd *local; /* NULL: not needed yet */
	struct cluster *cluster;
	struct cluster **published;
	struct first_etcd *first;
	struct rescue *rescue;
	struct err rescue_waits; /* what is in its way; "": nothing */
	bool ordered;		 /* with a snapshot, in place of another one that waits */
	bool resumes;		 /* it was interrupted */
	usec_t attached_at, online_at;
	char *rescue_address;
	builtin_etcd_rescued_fn *rescued;
	void *rescued_arg;
	/* The operation under way. */
	own_etcd_done_fn *done;
	void *done_arg;
	struct loop_defer *failed; /* ends it with the error `why` */
	bool fails;
	struct err why;
	struct list refusals;
	struct loop_defer *refuse; /* answers the first of them */
};

static void builtin_etcd_on_changed(void *arg)
{
	builtin_etcd_changed(arg);
}

static int builtin_etcd_open_local(struct builtin_etcd *e, struct err *err)
{
	const struct local_env *env = e->env;
	const struct local_etcd_config config = {
		.loop = env->rt->loop,
		.http = env->rt->http,
		.worker = env->rt->worker,
		.conf = env->rt->conf,
		.config_path = env->rt->config_path,
		.changed = builtin_etcd_on_changed,
		.arg = e,
	};

	return e->local ? 0 : local_etcd_new(&e->local, &config, err);
}

/* ---- operations ---- */

static void builtin_etcd_finish(struct builtin_etcd *e, int rc, const char *why)
{
	own_etcd_done_fn *done = TAKE(e->done);

	e->fails = false;
	if (done)
		done(rc, why, e->done_arg);
}

static void builtin_etcd_on_failed(void *arg)
{
	struct builtin_etcd *e = arg;

	if (e->fails)
		builtin_etcd_finish(e, -EIO, e->why.text);
}

static void builtin_etcd_fail(struct builtin_etcd *e)
{
	e->fails = true;
	loop_defer_schedule(e->failed);
}

static void builtin_etcd_on_started(int rc, const char *why, void *arg)
{
	struct builtin_etcd *e = arg;
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	first_etcd_free(TAKE(e->first));
	builtin_etcd_finish(e, rc, text.text);
}

static void builtin_etcd_drop_refusal(struct refusal *refusal)
{
	list_del(&refusal->link);
	free(refusal);
}

static void builtin_etcd_on_refuse(void *arg)
{
	struct builtin_etcd *e = arg;
	struct refusal *first = list_first(&e->refusals, struct refusal, link);
	struct refusal refusal;

	if (!first)
		return;
	refusal = *first;
	builtin_etcd_drop_refusal(first);
	loop_defer_schedule(e->refuse);
	refusal.done(-EBUSY, "etcd on this server is being changed already: try again in a moment",
		refusal.arg);
}

/* False, and done gets the error from the loop: another operation is under way. */
static bool builtin_etcd_begin(struct builtin_etcd *e, own_etcd_done_fn *done, void *done_arg)
{
	if (e->done) {
		struct refusal *refusal = xcalloc(1, sizeof(*refusal));

		refusal->done = done;
		refusal->arg = done_arg;
		list_add_tail(&e->refusals, &refusal->link);
		loop_defer_schedule(e->refuse);
		return false;
	}
	e->done = done;
	e->done_arg = done_arg;
	return true;
}

static void builtin_etcd_start(
	const struct bundle *bundle, own_etcd_done_fn *done, void *done_arg, void *arg)
{
	struct builtin_etcd *e = arg;
	const struct local_env *env = e->env;
	struct first_etcd_config config = {
		.conf = env->rt->conf,
		.identity = env->rt->identity,
		.bundle = bundle,
		.done = builtin_etcd_on_started,
		.arg = e,
	};

	if (!builtin_etcd_begin(e, done, done_arg))
		return;
	if (builtin_etcd_open_local(e, &e->why) < 0) {
		builtin_etcd_fail(e);
		return;
	}
	config.local = e->local;
	e->first = first_etcd_new(&config);
}

static void builtin_etcd_on_opened(int rc, const char *why, void *arg)
{
	builtin_etcd_finish(arg, rc, why);
}

static void builtin_etcd_open(
	const char *address, own_etcd_done_fn *done, void *done_arg, void *arg)
{
	struct builtin_etcd *e = arg;

	if (!builtin_etcd_begin(e, done, done_arg))
		return;
	if (!e->cluster)
		err_set(&e->why, 0, "this server is no member of a collective any more");
	else if (cluster_open(e->cluster, address, builtin_etcd_on_opened, e, &e->why) == 0)
		return;
	builtin_etcd_fail(e);
}

static void builtin_etcd_on_discarded(int rc, const char *why, void *arg)
{
	builtin_etcd_finish(arg, rc, why);
}

static void builtin_etcd_on_discard(void *arg)
{
	struct builtin_etcd *e = arg;
	struct err err = {""};
	int rc = local_etcd_set_aside(e->local, builtin_etcd_on_discarded, e, &err);

	if (rc < 0)
		builtin_etcd_finish(e, rc, err.text);
}

void builtin_etcd_discard(struct builtin_etcd *e, own_etcd_done_fn *done, void *done_arg)
{
	if (!builtin_etcd_begin(e, done, done_arg))
		return;
	if (builtin_etcd_open_local(e, &e->why) < 0)
		builtin_etcd_fail(e);
	else
		local_etcd_wait(e->local, builtin_etcd_on_discard, e);
}

bool builtin_etcd_has_data(const struct builtin_etcd *e)
{
	CLEANUP(freep) char *data = file_join(e->env->rt->conf->paths.etcd_dir, CLUSTER_DATA);

	return file_exists(data);
}

static void builtin_etcd_forget(void *done_arg, void *arg)
{
	struct builtin_etcd *e = arg;
	struct refusal *refusal, *tmp;

	list_foreach_safe (refusal, tmp, &e->refusals, link) {
		if (refusal->arg == done_arg)
			builtin_etcd_drop_refusal(refusal);
	}
	if (!e->done || e->done_arg != done_arg)
		return;
	e->done = NULL;
	e->fails = false;
	first_etcd_free(TAKE(e->first));
	if (e->cluster)
		cluster_forget(e->cluster, e);
}

const struct own_etcd *builtin_etcd_operations(const struct builtin_etcd *e)
{
	return &e->operations;
}

/* ---- as a member ---- */

static void builtin_etcd_open_cluster(struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	const struct cluster_config config = {
		.loop = env->rt->loop,
		.worker = env->rt->worker,
		.disk = env->rt->disk,
		.conf = env->rt->conf,
		.identity = env->rt->identity,
		.member = env->parts->member,
		.peers = env->parts->peers,
		.local = e->local,
		.busy = env->busy,
		.arg = env->arg,
	};

	e->cluster = cluster_new(&config);
}

void builtin_etcd_give_up(struct builtin_etcd *e)
{
	if (!e->cluster)
		return;
	*e->published = NULL;
	cluster_free(TAKE(e->cluster));
	supervisor_stop(local_etcd_supervisor(e->local));
}

void builtin_etcd_go_on(struct builtin_etcd *e)
{
	if (e->cluster || e->rescue || !e->env->rt->identity->bundle->own_etcd)
		return;
	builtin_etcd_open_cluster(e);
	*e->published = e->cluster;
}

static void builtin_etcd_tell_rescued(struct builtin_etcd *e, int rc, const char *why)
{
	builtin_etcd_rescued_fn *rescued = TAKE(e->rescued);

	if (rescued)
		rescued(rc, why, e->rescued_arg);
}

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
		return now - e->attached_at >= NETWORK_PATIENCE;
	if (!e->online_at) {
		e->online_at = now;
		if (env->parts->peers)
			peers_begin_again(env->parts->peers);
	}
	return now - e->online_at >= RESUME_PATIENCE;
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
	builtin_etcd_tell_rescued(e, -EINPROGRESS, e->rescue_waits.text);
}

static void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes);

/* Starts the membership again, with the new etcd. */
static void builtin_etcd_on_rescued(int rc, const char *why, void *arg)
{
	struct builtin_etcd *e = arg;
	const struct local_env *env = e->env;
	struct err err = {""};

	err_set(&err, rc, "%s", why);
	rescue_free(TAKE(e->rescue));
	if (rc < 0 && e->ordered && rescue_is_planned(env->rt->conf, env->rt->identity->bundle)) {
		log_error("etcd", "%s; the former rescue goes on", err.text);
		builtin_etcd_begin_rescue(e, NULL, false);
	} else if (rc < 0) {
		log_error("etcd", "etcd was not replaced: %s", err.text);
		builtin_etcd_open_cluster(e);
		*e->published = e->cluster;
	} else {
		log_info("etcd", "the new etcd takes writes; the other members follow");
		rc = env->restart(RESTART_RELOAD, &err, env->arg);
		if (rc < 0)
			log_error("etcd", "%s; restart collectived", err.text);
	}
	builtin_etcd_tell_rescued(e, rc, err.text);
}

/* The address that the bundle has, if that is a private one. */
static const char *builtin_etcd_address(const struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	const struct bundle *bundle = env->rt->identity->bundle;

	if (e->cluster)
		return cluster_address(e->cluster);
	return bundle->endpoint_count == 1 && text_starts(bundle->endpoints[0], "https://127.")
		       ? local_etcd_private_address(env->rt->conf)
		       : env->rt->address;
}

/* After an interruption the agent has just started, perhaps before its network. */
static char *builtin_etcd_rescue_address(void *arg)
{
	const struct builtin_etcd *e = arg;
	bool guessed;

	return e->resumes && !text_eq(e->rescue_address,
				     local_etcd_private_address(e->env->rt->conf))
		       ? own_address_find(e->env->rt->conf, e->env->rt->identity, &guessed)
		       : xstrdup(e->rescue_address);
}

static void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes)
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
		.may_begin = builtin_etcd_may_rescue,
		.obstacle = builtin_etcd_find_obstacle,
		.done = builtin_etcd_on_rescued,
		.waits = builtin_etcd_on_rescue_waits,
		.arg = e,
	};

	err_clear(&e->rescue_waits);
	e->ordered = false;
	e->resumes = resumes;
	e->attached_at = loop_now(env->rt->loop);
	e->online_at = 0;
	free(e->rescue_address);
	e->rescue_address = xstrdup(builtin_etcd_address(e));
	*e->published = NULL;
	cluster_free(TAKE(e->cluster));
	e->rescue = rescue_new(&config);
}

int builtin_etcd_rescue(struct builtin_etcd *e, const char *file, builtin_etcd_rescued_fn *done,
	void *arg, struct err *err)
{
	bool waits = e->rescue != NULL;

	/* one that is restoring can't be replaced; without both, a later bundle is being taken */
	if (e->done || e->rescued || (!e->rescue && !e->cluster) ||
		(e->rescue && file && !*e->rescue_waits.text))
		return err_set(err, -EBUSY, "etcd on this server is being changed already");
	if (e->rescue && !file && *e->rescue_waits.text)
		return err_set(err, -EINPROGRESS,
			"the data are restored, and etcd is started as soon as that is possible: "
			"%s",
			e->rescue_waits.text);
	e->rescued = done;
	e->rescued_arg = arg;
	if (e->rescue && !file)
		return 0;
	rescue_free(TAKE(e->rescue));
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
	rescue_free(TAKE(e->rescue));
	builtin_etcd_tell_rescued(
		e, -ECANCELED, "another server was rescued meanwhile, and this one follows");
}

void builtin_etcd_forget_rescue(struct builtin_etcd *e, const void *arg)
{
	if (e->rescued_arg == arg)
		e->rescued = NULL;
}

bool builtin_etcd_is_rescuing(const struct builtin_etcd *e)
{
	return e->rescue;
}

const char *builtin_etcd_rescue_waits(const struct builtin_etcd *e)
{
	return e->rescue_waits.text;
}

int builtin_etcd_attach(struct builtin_etcd *e, struct err *err)
{
	const struct local_env *env = e->env;
	int rc;

	if (!env->rt->identity->bundle->own_etcd)
		return 0;
	rc = builtin_etcd_open_local(e, err);
	if (rc < 0)
		return rc;
	if (rescue_is_planned(env->rt->conf, env->rt->identity->bundle))
		builtin_etcd_begin_rescue(e, NULL, true);
	else
		builtin_etcd_open_cluster(e);
	return 0;
}

void builtin_etcd_detach(struct builtin_etcd *e)
{
	if (e->cluster && e->done)
		builtin_etcd_finish(e, -ESHUTDOWN, "the membership has changed meanwhile");
	rescue_free(TAKE(e->rescue));
	cluster_free(TAKE(e->cluster));
}

void builtin_etcd_changed(struct builtin_etcd *e)
{
	if (e->cluster)
		cluster_changed(e->cluster);
}

struct cluster *builtin_etcd_cluster(const struct builtin_etcd *e)
{
	return e->cluster;
}

/* ---- life ---- */

struct builtin_etcd *builtin_etcd_new(const struct local_env *env, struct cluster **published)
{
	struct builtin_etcd *e = xcalloc(1, sizeof(*e));

	e->env = env;
	e->published = published;
	e->operations = (struct own_etcd){.start = builtin_etcd_start,
		.open = builtin_etcd_open,
		.forget = builtin_etcd_forget,
		.arg = e};
	e->failed = loop_defer_new(env->rt->loop, builtin_etcd_on_failed, e);
	list_init(&e->refusals);
	e->refuse = loop_defer_new(env->rt->loop, builtin_etcd_on_refuse, e);
	return e;
}

void builtin_etcd_free(struct builtin_etcd *e)
{
	struct refusal *refusal, *tmp;

	if (!e)
		return;
	list_foreach_safe (refusal, tmp, &e->refusals, link)
		builtin_etcd_drop_refusal(refusal);
	builtin_etcd_detach(e);
	first_etcd_free(e->first);
	free(e->rescue_address);
	local_etcd_free(e->local);
	loop_defer_free(e->failed);
	loop_defer_free(e->refuse);
	free(e);
}
