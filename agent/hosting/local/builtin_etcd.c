#include "config.h"
#include "local/builtin_etcd.h"

#include <errno.h>

#include "local/builtin_etcd_private.h"
#include "local/env.h"
#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/first.h"
#include "cluster/local.h"
#include "rescue/rescue.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "trust/bundle.h"

#define MEMBERSHIP_CHANGED "the membership has changed meanwhile"

/* ---- states ---- */

static bool builtin_etcd_is(const struct builtin_etcd *e, enum builtin_etcd_state state)
{
	return e->sm.state == (int)state;
}

static void builtin_etcd_on_moved(void *arg UNUSED, const struct sm *sm, int from)
{
	log_info("etcd", "%s: %s -> %s (%s)", sm->machine->name, sm->machine->states[from].name,
		sm_name(sm), sm->reason);
}

void builtin_etcd_move(struct builtin_etcd *e, enum builtin_etcd_state to)
{
	if (builtin_etcd_is(e, to))
		return;
	first_etcd_free(TAKE(e->first));
	rescue_free(TAKE(e->rescue));
	if (builtin_etcd_is(e, BUILTIN_ETCD_DISCARDING))
		local_etcd_forget(e->local);
	if (to != BUILTIN_ETCD_RUNNING && to != BUILTIN_ETCD_OPENING)
		cluster_free(TAKE(*e->cluster));
	else if (builtin_etcd_is(e, BUILTIN_ETCD_OPENING))
		cluster_end_opening(*e->cluster);
	sm_move(&e->sm, (int)to, loop_now(e->env->rt->loop), "%s", sm_edge_reason(&e->sm, (int)to));
	loop_defer_schedule(e->next);
}

static void builtin_etcd_on_changed(void *arg)
{
	const struct builtin_etcd *e = arg;

	if (*e->cluster)
		cluster_changed(*e->cluster);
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

/* ---- the end of a request ---- */

void builtin_request_complete(struct builtin_request *request, int rc, const char *why)
{
	if (!request)
		return;
	list_del(&request->link);
	request->done(rc, why, request->arg);
	free(request);
}

/* Goes to a state, and completes the current request. why may belong to what is freed on the way. */
static void builtin_etcd_finish(
	struct builtin_etcd *e, enum builtin_etcd_state to, int rc, const char *why)
{
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	builtin_etcd_move(e, to);
	builtin_request_complete(TAKE(e->current), rc, text.text);
}

/* The state after a start or a discard that leaves data behind. */
static enum builtin_etcd_state builtin_etcd_rest(const struct builtin_etcd *e)
{
	return e->attached ? BUILTIN_ETCD_MIGRATING : BUILTIN_ETCD_IDLE;
}

static void builtin_etcd_end_all(struct builtin_etcd *e, const char *why)
{
	struct builtin_request *request;

	if (!builtin_etcd_is(e, BUILTIN_ETCD_IDLE))
		builtin_etcd_finish(e, BUILTIN_ETCD_IDLE, -ESHUTDOWN, why);
	while ((request = list_first(&e->queue, struct builtin_request, link)))
		builtin_request_complete(request, -ESHUTDOWN, why);
}

void builtin_etcd_cancel(struct builtin_etcd *e, const void *arg)
{
	struct builtin_request *request;

	/* an opening and a rescue can't be left half done */
	if (e->current && e->current->arg == arg) {
		if (e->current->kind == REQUEST_START || e->current->kind == REQUEST_DISCARD)
			builtin_etcd_move(e, builtin_etcd_rest(e));
		builtin_request_complete(TAKE(e->current), -ECANCELED, "it was interrupted");
		return;
	}
	list_foreach (request, &e->queue, link) {
		if (request->arg == arg) {
			builtin_request_complete(request, -ECANCELED, "it was interrupted");
			return;
		}
	}
}

/* ---- starting, opening, discarding ---- */

static void builtin_etcd_on_started(int rc, const char *why, void *arg)
{
	builtin_etcd_finish(arg, builtin_etcd_rest(arg), rc, why);
}

static void builtin_etcd_begin_start(struct builtin_etcd *e, const struct bundle *bundle)
{
	const struct first_etcd_config config = {
		.conf = e->env->rt->conf,
		.identity = e->env->rt->identity,
		.local = e->local,
		.bundle = bundle,
		.done = builtin_etcd_on_started,
		.arg = e,
	};

	builtin_etcd_move(e, BUILTIN_ETCD_STARTING);
	e->first = first_etcd_new(&config);
}

static void builtin_etcd_on_opened(int rc, const char *why, void *arg)
{
	builtin_etcd_finish(arg, BUILTIN_ETCD_RUNNING, rc, why);
}

static void builtin_etcd_on_discarded(int rc, const char *why, void *arg)
{
	builtin_etcd_finish(arg, rc < 0 ? builtin_etcd_rest(arg) : BUILTIN_ETCD_IDLE, rc, why);
}

static void builtin_etcd_on_discard(void *arg)
{
	struct builtin_etcd *e = arg;
	struct err err = {""};
	int rc = local_etcd_set_aside(e->local, builtin_etcd_on_discarded, e, &err);

	if (rc < 0)
		builtin_etcd_on_discarded(rc, err.text, e);
}

/* 1: it has begun. 0: there is nothing to do. */
static int builtin_etcd_begin(
	struct builtin_etcd *e, const struct builtin_request *r, struct err *err)
{
	bool unused =
		builtin_etcd_is(e, BUILTIN_ETCD_IDLE) || builtin_etcd_is(e, BUILTIN_ETCD_MIGRATING);
	int rc;

	if (r->kind == REQUEST_OPEN ? !builtin_etcd_is(e, BUILTIN_ETCD_RUNNING) : !unused)
		return err_set(err, -EBUSY, "%s", builtin_etcd_machine.states[e->sm.state].help);
	if (r->kind == REQUEST_OPEN) {
		rc = cluster_open(*e->cluster, r->address, builtin_etcd_on_opened, e, err);
		if (rc > 0)
			builtin_etcd_move(e, BUILTIN_ETCD_OPENING);
		return rc;
	}
	rc = builtin_etcd_open_local(e, err);
	if (rc < 0)
		return rc;
	if (r->kind == REQUEST_START) {
		builtin_etcd_begin_start(e, r->bundle);
	} else {
		builtin_etcd_move(e, BUILTIN_ETCD_DISCARDING);
		local_etcd_wait(e->local, builtin_etcd_on_discard, e);
	}
	return 1;
}

static void builtin_etcd_on_next(void *arg)
{
	struct builtin_etcd *e = arg;
	struct builtin_request *request = list_first(&e->queue, struct builtin_request, link);
	struct err err = {""};
	int rc;

	if (!request || builtin_etcd_is(e, BUILTIN_ETCD_STARTING) ||
		builtin_etcd_is(e, BUILTIN_ETCD_OPENING) ||
		builtin_etcd_is(e, BUILTIN_ETCD_DISCARDING))
		return;
	loop_defer_schedule(e->next);
	rc = builtin_etcd_begin(e, request, &err);
	if (rc <= 0) {
		builtin_request_complete(request, rc, err.text);
		return;
	}
	list_del(&request->link);
	e->current = request;
}

struct builtin_request *builtin_request_new(
	enum request_kind kind, own_etcd_done_fn *done, void *arg)
{
	struct builtin_request *request = xcalloc(1, sizeof(*request));

	*request = (struct builtin_request){.kind = kind, .done = done, .arg = arg};
	list_init(&request->link);
	return request;
}

static struct builtin_request *builtin_etcd_queue(
	struct builtin_etcd *e, enum request_kind kind, own_etcd_done_fn *done, void *arg)
{
	struct builtin_request *request = builtin_request_new(kind, done, arg);

	list_add_tail(&e->queue, &request->link);
	loop_defer_schedule(e->next);
	return request;
}

void builtin_etcd_start(
	struct builtin_etcd *e, const struct bundle *bundle, own_etcd_done_fn *done, void *arg)
{
	builtin_etcd_queue(e, REQUEST_START, done, arg)->bundle = bundle;
}

void builtin_etcd_open(
	struct builtin_etcd *e, const char *address, own_etcd_done_fn *done, void *arg)
{
	builtin_etcd_queue(e, REQUEST_OPEN, done, arg)->address = address;
}

void builtin_etcd_discard(struct builtin_etcd *e, own_etcd_done_fn *done, void *arg)
{
	builtin_etcd_queue(e, REQUEST_DISCARD, done, arg);
}

bool builtin_etcd_has_data(const struct builtin_etcd *e)
{
	CLEANUP(freep) char *data = file_join(e->env->rt->conf->paths.etcd_dir, CLUSTER_DATA);

	return file_exists(data);
}

/* ---- as a member ---- */

void builtin_etcd_run(struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	const struct cluster_config config = {
		.loop = env->rt->loop,
		.worker = env->rt->worker,
		.disk = env->rt->disk,
		.conf = env->rt->conf,
		.identity = env->rt->identity,
		.member = env->parts->member,
		.orders = env->parts->orders,
		.health = env->parts->health,
		.peers = env->parts->peers,
		.local = e->local,
		.busy = env->busy,
		.arg = env->arg,
	};

	builtin_etcd_move(e, BUILTIN_ETCD_RUNNING);
	*e->cluster = cluster_new(&config);
}

void builtin_etcd_give_up(struct builtin_etcd *e)
{
	if (!*e->cluster && !e->rescue)
		return;
	builtin_etcd_finish(e, BUILTIN_ETCD_GIVEN_UP, -ESTALE,
		"another server was rescued meanwhile, and this one joins its etcd");
	supervisor_stop(local_etcd_supervisor(e->local));
}

void builtin_etcd_go_on(struct builtin_etcd *e)
{
	if (builtin_etcd_is(e, BUILTIN_ETCD_GIVEN_UP))
		builtin_etcd_run(e);
}

/* ---- life ---- */

int builtin_etcd_attach(struct builtin_etcd *e, struct err *err)
{
	const struct runtime *rt = e->env->rt;
	int rc;

	builtin_etcd_end_all(e, MEMBERSHIP_CHANGED);
	e->attached = true;
	if (!rt->identity->bundle->own_etcd) {
		if (builtin_etcd_has_data(e))
			builtin_etcd_move(e, BUILTIN_ETCD_MIGRATING);
		return 0;
	}
	rc = builtin_etcd_open_local(e, err);
	if (rc < 0)
		return rc;
	if (rescue_is_planned(rt->conf, rt->identity->bundle))
		builtin_etcd_begin_rescue(e, NULL, true);
	else
		builtin_etcd_run(e);
	return 0;
}

void builtin_etcd_detach(struct builtin_etcd *e)
{
	if (!e->attached)
		return;
	e->attached = false;
	builtin_etcd_end_all(e, MEMBERSHIP_CHANGED);
}

const struct sm *builtin_etcd_state(const struct builtin_etcd *e)
{
	return &e->sm;
}

const struct own_etcd *builtin_etcd_operations(const struct builtin_etcd *e)
{
	return &e->operations;
}

struct builtin_etcd *builtin_etcd_new(const struct local_env *env, struct cluster **cluster)
{
	struct builtin_etcd *e = xcalloc(1, sizeof(*e));

	e->env = env;
	e->cluster = cluster;
	e->operations = (struct own_etcd){.start = builtin_etcd_start,
		.open = builtin_etcd_open,
		.cancel = builtin_etcd_cancel,
		.owner = e};
	sm_init(&e->sm, &builtin_etcd_machine, BUILTIN_ETCD_IDLE, loop_now(env->rt->loop),
		builtin_etcd_on_moved, NULL);
	list_init(&e->queue);
	e->next = loop_defer_new(env->rt->loop, builtin_etcd_on_next, e);
	return e;
}

void builtin_etcd_free(struct builtin_etcd *e)
{
	if (!e)
		return;
	builtin_etcd_end_all(e, "collectived is stopping");
	free(e->rescue_address);
	local_etcd_free(e->local);
	loop_defer_free(e->next);
	free(e);
}
