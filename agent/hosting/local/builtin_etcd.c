#include "config.h"
#include "local/builtin_etcd.h"

#include <errno.h>
#include <stdio.h>

#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/loop.h"
#include "local/env.h"
#include "member/member.h"
#include "peers/peers.h"
#include "record/history.h"
#include "rescue/rescue.h"
#include "supervisor/installed.h"
#include "trust/bundle.h"

enum request_kind { REQUEST_START, REQUEST_OPEN, REQUEST_DISCARD, REQUEST_RESCUE };

struct builtin_request {
	struct list link;
	enum request_kind kind;
	const struct bundle *bundle; /* START */
	const char *address;	     /* OPEN */
	own_etcd_done_fn *done;
	void *arg;
};

struct builtin_etcd {
	const struct local_env *env;
	struct own_etcd operations;
	struct sm sm;
	bool attached;
	struct list queue;		 /* requests that have not begun */
	struct builtin_request *current; /* NULL: nobody waits for what is being done */
	struct loop_defer *next;	 /* begins the first one of the queue */
	struct local_etcd *local;	 /* NULL: not needed yet */
	/* RESCUING */
	struct rescue *rescue;
	struct err rescue_waits; /* what is in its way; "": nothing */
	bool ordered;		 /* with a snapshot, in place of another one that waits */
	bool resumes;		 /* it was interrupted */
	usec_t online_at;
	char *rescue_address;
	char rescue_actor[HISTORY_ACTOR_MAX];
	int64_t rescue_newest;
	json *rescue_notes;
};

#define START_TIMEOUT	   (8 * USEC_PER_SEC)
#define MEMBERSHIP_CHANGED "the membership changed during the operation"

/* ---- the state table ---- */

/*
 * The help of a state is also the error of a request that it refuses.
 */

#define STOPS "the member stops or restarts"

static const struct sm_state states[] = {
	[BUILTIN_ETCD_IDLE] = {"idle",
		"this server is not a member of a collective with a built-in etcd",
		{{"a collective is founded, or migrates to a built-in etcd", BUILTIN_ETCD_STARTING},
			{"the member starts", BUILTIN_ETCD_RUNNING},
			{"the member starts, and a rescue was interrupted", BUILTIN_ETCD_RESCUING},
			{"the member starts with an external etcd, and has data of a built-in one",
				BUILTIN_ETCD_MIGRATING},
			{"the collective uses an external etcd", BUILTIN_ETCD_DISCARDING}}},
	[BUILTIN_ETCD_STARTING] = {"starting", "this server starts the first etcd of a new cluster",
		{{"the start for a new collective has ended, or " STOPS, BUILTIN_ETCD_IDLE},
			{"the start for a migration has ended", BUILTIN_ETCD_MIGRATING}}},
	[BUILTIN_ETCD_RUNNING] = {"running",
		"this server runs a voter, a learner or no etcd, as the leader decides",
		{{"the first other server joins", BUILTIN_ETCD_OPENING},
			{"an administrator has ordered a rescue", BUILTIN_ETCD_RESCUING},
			{"another etcd has replaced this one", BUILTIN_ETCD_GIVEN_UP},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_OPENING] = {"opening",
		"etcd moves from a loopback address to the one that the joining server has reached",
		{{"the move has ended", BUILTIN_ETCD_RUNNING},
			{"another etcd has replaced this one", BUILTIN_ETCD_GIVEN_UP},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_RESCUING] = {"rescuing", "a rescue is replacing this server's etcd",
		{{"the new etcd takes writes, or " STOPS, BUILTIN_ETCD_IDLE},
			{"the rescue has failed, and changed nothing", BUILTIN_ETCD_RUNNING},
			{"another server was rescued", BUILTIN_ETCD_GIVEN_UP}}},
	[BUILTIN_ETCD_GIVEN_UP] = {"given up",
		"this server's etcd is stopped, because another one has replaced it",
		{{STOPS, BUILTIN_ETCD_IDLE}, {"the settings of the other etcd can't be saved now",
						     BUILTIN_ETCD_RUNNING}}},
	[BUILTIN_ETCD_MIGRATING] = {"migrating",
		"the collective uses an external etcd, and is migrating to or from this server's",
		{{"a migration to a built-in etcd begins", BUILTIN_ETCD_STARTING},
			{"no member needs this server's etcd any more", BUILTIN_ETCD_DISCARDING},
			{STOPS, BUILTIN_ETCD_IDLE}}},
	[BUILTIN_ETCD_DISCARDING] = {"discarding",
		"this server stops its etcd and archives the data",
		{{"the data are archived, or " STOPS, BUILTIN_ETCD_IDLE},
			{"that has failed, or was cancelled", BUILTIN_ETCD_MIGRATING}}},
};

const struct sm_machine builtin_etcd_machine = {
	.name = "builtin",
	.help = "This server's part of the built-in etcd. Requests wait while it is starting, "
		"opening or discarding.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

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

/* Ends what belongs to the present state, so that none of its callbacks arrives in the next. */
static void builtin_etcd_move(struct builtin_etcd *e, enum builtin_etcd_state to)
{
	if (builtin_etcd_is(e, to))
		return;
	rescue_free(TAKE(e->rescue));
	if (builtin_etcd_is(e, BUILTIN_ETCD_STARTING) ||
		builtin_etcd_is(e, BUILTIN_ETCD_DISCARDING))
		local_etcd_forget(e->local);
	if (to != BUILTIN_ETCD_RUNNING && to != BUILTIN_ETCD_OPENING)
		cluster_free(TAKE(*e->env->cluster));
	else if (builtin_etcd_is(e, BUILTIN_ETCD_OPENING))
		cluster_end_opening(*e->env->cluster);
	sm_move(&e->sm, (int)to, loop_now(e->env->rt->loop), "%s", sm_edge_reason(&e->sm, (int)to));
	loop_defer_schedule(e->next);
}

static void builtin_etcd_on_changed(void *arg)
{
	const struct builtin_etcd *e = arg;

	if (*e->env->cluster)
		cluster_changed(*e->env->cluster);
}

static int builtin_etcd_open_local(struct builtin_etcd *e, struct err *err)
{
	const struct local_env *env = e->env;
	const struct local_etcd_config config = {
		.rt = env->rt,
		.changed = builtin_etcd_on_changed,
		.arg = e,
	};

	return e->local ? 0 : local_etcd_new(&e->local, &config, err);
}

/* ---- the end of a request ---- */

/* Frees it. NULL is fine. */
static void builtin_request_complete(struct builtin_request *request, int rc, const char *why)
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
	struct builtin_etcd *e = arg;

	if (rc < 0 && supervisor_status(local_etcd_supervisor(e->local))->port_in_use)
		rc = -EADDRINUSE;
	builtin_etcd_finish(e, builtin_etcd_rest(e), rc, why);
}

/* No data of another cluster are in the way any more, unless rc is an error. */
static void builtin_etcd_on_cleared(int rc, const char *why, void *arg)
{
	struct builtin_etcd *e = arg;
	const struct bundle *bundle = e->current->bundle;
	CLEANUP(freep) char *address = local_etcd_url_address(bundle->endpoints[0]);
	const struct local_etcd_setup setup = {
		.from = "",
		.bundle = bundle,
		.name = e->env->rt->identity->name,
		.key_hash = e->env->rt->identity->key_hash,
		.address = address ? address : "",
	};
	struct local_etcd_facts facts;
	struct err err = {""};

	if (rc < 0) {
		builtin_etcd_finish(e, builtin_etcd_rest(e), rc, why);
		return;
	}
	local_etcd_facts(e->local, &facts);
	rc = local_etcd_run(e->local, &setup, facts.data ? LOCAL_ETCD_DATA : LOCAL_ETCD_FOUND,
		START_TIMEOUT, builtin_etcd_on_started, e, &err);
	if (rc < 0)
		builtin_etcd_finish(e, builtin_etcd_rest(e), rc, err.text);
}

/* The data of an interrupted founding of the same collective are used again; other data are archived. */
static void builtin_etcd_on_start(void *arg)
{
	struct builtin_etcd *e = arg;
	CLEANUP(freep) char *owner = cluster_files_owner(e->current->bundle);
	struct local_etcd_facts facts;
	struct err err = {""};
	int rc;

	local_etcd_facts(e->local, &facts);
	if (!facts.data || text_eq(facts.files->owner, owner)) {
		builtin_etcd_on_cleared(0, "", e);
		return;
	}
	rc = local_etcd_set_aside(e->local, NULL, builtin_etcd_on_cleared, e, &err);
	if (rc < 0)
		builtin_etcd_on_cleared(rc, err.text, e);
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
	int rc = local_etcd_set_aside(e->local, NULL, builtin_etcd_on_discarded, e, &err);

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
		rc = cluster_open(*e->env->cluster, r->address, builtin_etcd_on_opened, e, err);
		if (rc > 0)
			builtin_etcd_move(e, BUILTIN_ETCD_OPENING);
		return rc;
	}
	rc = builtin_etcd_open_local(e, err);
	if (rc < 0)
		return rc;
	if (r->kind == REQUEST_START) {
		builtin_etcd_move(e, BUILTIN_ETCD_STARTING);
		/* a founding that was given up may still be under way */
		local_etcd_wait(e->local, builtin_etcd_on_start, e);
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

static struct builtin_request *builtin_request_new(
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

	return !file_is_missing(data);
}

/* ---- as a member ---- */

static void builtin_etcd_run(struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	const struct cluster_config config = {
		.rt = env->rt,
		.member = env->member,
		.orders = env->orders,
		.health = env->health,
		.peers = *env->peers,
		.local = e->local,
		.busy = env->busy,
		.members_changed = env->etcd_members_changed,
		.arg = env->arg,
	};

	builtin_etcd_move(e, BUILTIN_ETCD_RUNNING);
	*e->env->cluster = cluster_new(&config);
}

void builtin_etcd_give_up(struct builtin_etcd *e)
{
	if (!*e->env->cluster && !e->rescue)
		return;
	builtin_etcd_finish(e, BUILTIN_ETCD_GIVEN_UP, -ESTALE,
		"another server was rescued in the meantime; this server is joining its etcd");
	supervisor_stop(local_etcd_supervisor(e->local));
}

void builtin_etcd_go_on(struct builtin_etcd *e)
{
	if (builtin_etcd_is(e, BUILTIN_ETCD_GIVEN_UP))
		builtin_etcd_run(e);
}

/* ---- life ---- */

static void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes);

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

struct builtin_etcd *builtin_etcd_new(const struct local_env *env)
{
	struct builtin_etcd *e = xcalloc(1, sizeof(*e));

	e->env = env;
	e->operations = (struct own_etcd){.start = builtin_etcd_start,
		.open = builtin_etcd_open,
		.cancel = builtin_etcd_cancel,
		.owner = e};
	sm_init(&e->sm, &builtin_etcd_machine, BUILTIN_ETCD_IDLE, loop_now(env->rt->loop),
		builtin_etcd_on_moved, NULL);
	list_init(&e->queue);
	e->rescue_notes = json_new_array();
	e->next = loop_defer_new(env->rt->loop, builtin_etcd_on_next, e);
	return e;
}

void builtin_etcd_free(struct builtin_etcd *e)
{
	if (!e)
		return;
	builtin_etcd_end_all(e, "collectived is stopping");
	free(e->rescue_address);
	json_free(e->rescue_notes);
	local_etcd_free(e->local);
	loop_defer_free(e->next);
	free(e);
}

/* ---- rescue ---- */

/*
 * The state "rescuing" of local/builtin_etcd.h: when a rescue may begin, at which address, and what follows its end.
 */

/* For a member that has just started to reach the others; and for its network. */
#define RESUME_TIMEOUT	(15 * USEC_PER_SEC)
#define NETWORK_TIMEOUT (300 * USEC_PER_SEC)

static_assert(PEERS_IDS_MAX > ETCD_RECORD_MEMBERS_MAX, "the members, and this server's marker");

/* The servers that were given up may have been repaired since the rescue was interrupted, and this server's network may come
 * up later than its agent. */
static bool builtin_etcd_has_waited(struct builtin_etcd *e)
{
	const struct local_env *env = e->env;
	usec_t now = loop_now(env->rt->loop);

	if (env->rt->identity->bundle->alone)
		return true;
	if (!own_address_preview(env->rt).online)
		return now - e->sm.since >= NETWORK_TIMEOUT;
	if (!e->online_at) {
		e->online_at = now;
		if (*env->peers)
			peers_begin_again(*env->peers);
	}
	return now - e->online_at >= RESUME_TIMEOUT;
}

static bool builtin_etcd_may_rescue(void *arg)
{
	struct builtin_etcd *e = arg;

	if (e->resumes && !member_quorum(e->env->member) && !builtin_etcd_has_waited(e))
		return false;
	return !*e->env->peers || peers_have_answered(*e->env->peers);
}

/* The new etcd has quorum alone, and a reinstalled member takes it for that of its collective. */
static bool builtin_etcd_is_reached(const struct local_env *env, const char *own)
{
	struct etcd_status status;

	etcd_status(member_etcd(env->member), &status);
	for (size_t i = 0; i < status.n; i++) {
		if (text_eq(status.endpoints[i].url, own) &&
			status.endpoints[i].state == ENDPOINT_GOOD)
			return true;
	}
	return false;
}

/* Returns why a rescue must not go on, or NULL. own: the URL of the new etcd; NULL: it does not run yet. */
static const char *builtin_etcd_find_obstacle(const char *own, void *arg)
{
	const struct builtin_etcd *e = arg;
	const struct local_env *env = e->env;

	if (member_has_left(env->member))
		return "this server was deleted from the collective";
	/* the majority is back, and may have acknowledged changes since */
	if (member_quorum(env->member) && !(own && builtin_etcd_is_reached(env, own)))
		return "the collective has quorum again, so there is nothing to rescue";
	return NULL;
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
		err_set(&err, rc, "%s; nothing was changed, and the previous rescue continues",
			why);
		log_error("etcd", "%s", err.text);
		builtin_etcd_begin_rescue(e, NULL, false);
	} else if (rc < 0) {
		err_set(&err, rc, "%s; %s", why,
			e->ordered ? "the previous rescue was also rolled back, so etcd has the "
				     "data it had before that rescue"
				   : "nothing was changed");
		log_error("etcd", "etcd was not replaced: %s", err.text);
		builtin_etcd_run(e);
	} else {
		log_info(
			"etcd", "the new etcd accepts writes; the other members will switch to it");
		/* first, so that the request outlasts the restart */
		builtin_etcd_move(e, BUILTIN_ETCD_IDLE);
		if (env->restart(RESTART_RELOAD, &err, env->arg) < 0) {
			rc = err_wrap(&err, -ERESTART,
				"the new etcd has replaced the old one, but collectived must be "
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

	if (*e->env->cluster)
		return cluster_address(*e->env->cluster);
	return bundle->endpoint_count == 1 && conf_url_is_loopback(bundle->endpoints[0])
		       ? local_etcd_private_address(env->rt->conf)
		       : env->rt->address;
}

/* After an interruption the agent has just started, perhaps before its network. member.address may be a name. */
static char *builtin_etcd_rescue_address(void *arg)
{
	const struct builtin_etcd *e = arg;
	const struct runtime *rt = e->env->rt;
	struct home_choice now;

	if ((!e->resumes && !text_eq(e->rescue_address, rt->conf->member.address)) ||
		text_eq(e->rescue_address, local_etcd_private_address(rt->conf)))
		return xstrdup(e->rescue_address);
	now = own_address_preview(rt);
	return xstrdup(now.next);
}

static void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes)
{
	const struct local_env *env = e->env;
	const struct rescue_config config = {
		.rt = env->rt,
		.member = env->member,
		.local = e->local,
		.address = builtin_etcd_rescue_address,
		.file = file,
		.actor = e->rescue_actor,
		.newest = e->rescue_newest,
		.notes = e->rescue_notes,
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
	if (!*e->env->cluster)
		return;
	cluster_state(*e->env->cluster, ret);
	local_etcd_facts(e->local, &facts);
	ret->stale = *facts.files->owner &&
		     (!text_starts(facts.files->owner, bundle->id) ||
			     cluster_files_epoch(facts.files->owner, bundle) < bundle->epoch);
	members = cluster_members(*e->env->cluster);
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

int builtin_etcd_rescue(struct builtin_etcd *e, const char *file, const char *actor, int64_t newest,
	own_etcd_done_fn *done, void *arg, struct err *err)
{
	bool waits = e->rescue != NULL;

	/* one that is restoring can't be replaced */
	if (e->current || (!e->rescue && e->sm.state != BUILTIN_ETCD_RUNNING) ||
		(e->rescue && file && !*e->rescue_waits.text))
		return err_set(err, -EBUSY, "etcd on this server is already being reconfigured");
	if (e->rescue && !file && *e->rescue_waits.text)
		return err_set(err, -EINPROGRESS, "%s; etcd will be started as soon as possible",
			e->rescue_waits.text);
	e->current = builtin_request_new(REQUEST_RESCUE, done, arg);
	if (e->rescue && !file)
		return 0;
	snprintf(e->rescue_actor, sizeof(e->rescue_actor), "%s", actor);
	e->rescue_newest = newest;
	rescue_free(TAKE(e->rescue));
	json_free(e->rescue_notes);
	e->rescue_notes = json_new_array();
	builtin_etcd_begin_rescue(e, file, false);
	e->ordered = waits;
	return 0;
}

void builtin_etcd_end_rescue(struct builtin_etcd *e)
{
	if (!e->rescue)
		return;
	log_warning("etcd",
		"abandoning the rescue of this server: another server was rescued in the meantime");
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

const json *builtin_etcd_rescue_notes(const struct builtin_etcd *e)
{
	return e->rescue_notes;
}

const char *builtin_etcd_rescue_waits(const struct builtin_etcd *e)
{
	return e->rescue_waits.text;
}
