/*
 * The watch session keeps the snapshot of etcd current and gives the core the registry as one view.
 * The core then requests a lease and an active key, and takes part in the election. Each answer and
 * each event goes to the core, and the core's next requests are carried out at once. One timer
 * covers all the instants that the core waits for.
 *
 * The core handles every failure of etcd but one, a rollback of etcd's data: then the member is on
 * hold, see member.h.
 */
#include "config.h"
#include "member/member.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/membership.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/cluster_identity.h"
#include "member/core_io.h"
#include "member/etcdconf.h"
#include "member/member_log.h"
#include "member/moving.h"
#include "member/state.h"
#include "member/watch_session.h"
#include "model/keys.h"
#include "record/records.h"

struct member {
	struct loop *loop;
	const struct identity *identity;
	struct state *state;
	struct recovery_profiles profiles;
	void (*changed)(void *arg);
	void *arg;

	struct etcdconf *ec;
	bool left; /* member_leave() */
	struct etcd *etcd;
	struct watch_session *session;
	struct active_record active;
	struct core_io *core_io;
	struct coord *coord;
	struct cluster_identity *cluster;
	struct loop_timer *wake;     /* next instant that the core waits for */
	struct loop_timer *stopping; /* calls stopped; see member_stop() */
	struct member_log *member_log;
	struct loop_defer *notify; /* calls changed, at most once per round of the loop */
	void (*stopped)(void *arg);
	void *stopped_arg;

	usec_t starting_until; /* see member_founded() */
	char *failure;	       /* error of the last call to etcd; NULL: it succeeded */
	char *trouble;	       /* last text that member_trouble() returned */
};

#define STOP_DEADLINE  (1500 * USEC_PER_MSEC)
#define FOUNDING_GRACE (10 * USEC_PER_SEC)

/* ---- what others ask ---- */

const char *member_name(const struct member *m)
{
	return m->identity->name;
}

const char *member_prefix(const struct member *m)
{
	return m->ec->prefix;
}

struct etcd *member_etcd(struct member *m)
{
	return m->etcd;
}

const struct roster *member_roster(const struct member *m)
{
	return coord_roster(m->coord);
}

bool member_quorum(const struct member *m)
{
	return !member_held(m) && coord_quorum(m->coord, loop_now(m->loop));
}

usec_t member_quorum_at(const struct member *m)
{
	return coord_last_read(m->coord);
}

bool member_leads(const struct member *m)
{
	return !member_held(m) && coord_acting(m->coord, loop_now(m->loop));
}

usec_t member_lease_end(const struct member *m)
{
	return member_held(m) ? 0 : coord_lease_end(m->coord, loop_now(m->loop));
}

void member_fence(const struct member *m, struct coord_fence *ret)
{
	coord_fence(m->coord, loop_now(m->loop), ret);
	if (member_held(m)) {
		ret->may_write = ret->acting = ret->no_quorum = false;
		ret->why_not = cluster_identity_why_held(m->cluster);
	} else if (member_erased(m)) {
		ret->why_not = member_removed(m);
	} else if (ret->may_write) {
		const char *why = moving_why(member_moving(m));

		/* the core may have read a newer one, see member/moving.h */
		ret->record_rev = moving_own_revision(member_moving(m));
		ret->moving = why && !moving_moved(member_moving(m));
		if (why) {
			ret->may_write = ret->acting = false;
			ret->why_not = why;
		}
	}
}

const struct moving *member_moving(const struct member *m)
{
	return watch_dispatch_moving(watch_session_dispatch(m->session));
}

bool member_info(const struct member *m, unsigned machine, struct sm_info *ret)
{
	return coord_info(m->coord, machine, ret);
}

bool member_held(const struct member *m)
{
	return cluster_identity_why_held(m->cluster) != NULL;
}

const char *member_state(const struct member *m)
{
	return member_held(m) ? "held" : sm_name(coord_membership(m->coord));
}

bool member_active(const struct member *m)
{
	return !member_held(m) && coord_membership(m->coord)->state == MEMBERSHIP_ACTIVE;
}

bool member_refused(const struct member *m)
{
	return coord_refused(m->coord);
}

bool member_starting(const struct member *m)
{
	if (member_held(m) || coord_last_read(m->coord))
		return false;
	return !m->failure || loop_now(m->loop) < m->starting_until;
}

bool member_settled(const struct member *m)
{
	return member_active(m) ||
	       (!member_held(m) && (coord_refused(m->coord) || coord_removed(m->coord)));
}

bool member_erased(const struct member *m)
{
	return coord_removed(m->coord) && watch_session_erased(m->session);
}

const char *member_removed(const struct member *m)
{
	if (member_erased(m))
		return "etcd was emptied and no longer lists any members; collective dump "
		       "--without-quorum DIR saves the nodes from this server's cache";
	return coord_removed(m->coord) ? coord_membership(m->coord)->reason : NULL;
}

bool member_has_left(const struct member *m)
{
	return m->left && coord_removed(m->coord);
}

bool member_foreign(const struct member *m)
{
	struct etcd_status etcd;

	etcd_status(m->etcd, &etcd);
	for (size_t i = 0; i < etcd.n; i++) {
		if (etcd.endpoints[i].state == ENDPOINT_FOREIGN)
			return true;
	}
	return false;
}

const char *member_trouble(struct member *m)
{
	char *text = NULL;

	if (member_held(m))
		text = xasprintf("%s; if that is intended, run: collective adopt",
			cluster_identity_why_held(m->cluster));
	else if (member_removed(m))
		text = xstrdup(member_removed(m));
	else if (coord_refused(m->coord))
		text = xstrdup(coord_membership(m->coord)->reason);
	else if (moving_moved(member_moving(m)))
		text = xstrdup("the collective has left the etcd that this member uses; if this "
			       "persists, collective.conf still specifies the old etcd: remove "
			       "etcd.endpoints there, and restart collectived");
	/* a member that does not lead makes no further write of its own that would end the error */
	else if (m->core_io && core_io_nospace(m->core_io) && etcd_write_error(m->etcd))
		text = xstrdup(core_io_nospace(m->core_io));
	else if (m->failure && !(member_quorum(m) && member_settled(m)))
		text = xasprintf("%s%s", m->failure,
			member_foreign(m) ? "; if that is intended, run: collective adopt" : "");
	else
		text = xstrdup_null(watch_session_trouble(m->session));
	free(m->trouble);
	m->trouble = text;
	return text;
}

usec_t member_view_age(const struct member *m)
{
	return watch_session_age(m->session);
}

struct replica *member_replica(struct member *m)
{
	return watch_session_replica(m->session);
}

const json *member_recovered(const struct member *m)
{
	return watch_session_recovered(m->session);
}

const struct recovery_profiles *member_profiles(const struct member *m)
{
	return &m->profiles;
}

void member_expect(struct member *m, int64_t revision)
{
	watch_session_expect(m->session, revision);
}

void member_sync_status(const struct member *m, struct etcd_sync_status *ret)
{
	watch_session_status(m->session, ret);
	if (member_held(m))
		ret->revision = roster_revision(coord_roster(m->coord));
}

size_t member_invalid_keys(const struct member *m)
{
	return watch_dispatch_invalid_keys(watch_session_dispatch(m->session));
}

/* ---- the core ---- */

static void member_input(const struct coord_event *event, void *arg)
{
	struct member *m = arg;

	if (member_held(m))
		return;
	coord_input(m->coord, loop_now(m->loop), event);
}

/* Carries out all that the core requests now. To be called after each event that the core gets. */
static void member_pump(struct member *m)
{
	struct action action;

	if (member_held(m))
		return;
	while (coord_next(m->coord, loop_now(m->loop), &action)) {
		if (action.kind != ACTION_NOTIFY)
			core_io_execute(m->core_io, &action);
		else if (action.from && action.to)
			log_info(action.machine, "%s -> %s (%s)", action.from, action.to,
				action.reason);
		else
			log_info(action.machine, "%s", action.reason);
	}
	loop_timer_at(m->wake, coord_wakeup(m->coord));
	loop_defer_schedule(m->notify);
	if (m->stopped && coord_done(m->coord))
		loop_timer_after(m->stopping, 0);
}

/* Gives the core an event that has no data, and carries out its requests. */
static void member_signal(struct member *m, enum coord_event_kind kind)
{
	member_input(&(struct coord_event){.kind = kind}, m);
	member_pump(m);
}

static void member_on_wake(void *arg)
{
	member_signal(arg, COORD_TICK);
}

static void member_on_reply(const struct reply *reply, void *arg)
{
	struct member *m = arg;
	struct coord_event event = {.kind = COORD_REPLY, .reply = reply};
	bool failed = reply->outcome == OUTCOME_UNKNOWN || reply->outcome == OUTCOME_ERROR;

	free(m->failure);
	/* a failure without a text did not come from etcd, and is logged already */
	m->failure = failed && reply->text && *reply->text ? xstrdup(reply->text) : NULL;
	member_input(&event, m);
	member_pump(m);
}

static void member_on_notify(void *arg)
{
	struct member *m = arg;

	m->changed(m->arg);
}

/* ---- the snapshot of etcd ---- */

static void member_on_moved(void *arg)
{
	struct member *m = arg;

	member_pump(m);
	member_log_update(m->member_log, coord_roster(m->coord));
}

static void member_on_lost(void *arg)
{
	struct member *m = arg;

	loop_defer_schedule(m->notify);
}

/* ---- an etcd that was rolled back ---- */

static void member_on_held(void *arg)
{
	struct member *m = arg;

	core_io_free(TAKE(m->core_io));
	loop_timer_at(m->wake, USEC_NEVER);
	loop_defer_schedule(m->notify);
	if (m->stopped)
		loop_timer_after(m->stopping, 0);
}

static void member_on_notice(const struct etcd_notice *notice, void *arg)
{
	struct member *m = arg;

	cluster_identity_notice(m->cluster, notice);
	loop_defer_schedule(m->notify);
}

static bool member_has_old_leases(void *arg)
{
	const struct member *m = arg;

	return coord_has_old_leases(m->coord, loop_now(m->loop));
}

/* ---- life ---- */

static struct coord *make_coord(
	struct member *m, const struct member_config *config, const char *instance)
{
	const struct state_lease lease =
		state_lease(m->state, m->identity->bundle->id, m->identity->name);
	struct coord_config cc = {
		.name = m->identity->name,
		.instance = instance,
		.ttl = config->rt->conf->member.ttl / USEC_PER_SEC,
		.saved_lease = lease.id,
		.saved_ttl = lease.ttl,
		.promised = config->has_helpers,
		.seed = random_u64(),
		.saved_term = state_old_leases(m->state)
				      ? 0
				      : cluster_identity_known(m->cluster)->raft_term,
	};

	if (cc.promised && lease.ttl > cc.ttl)
		log_info("lease",
			"the shorter member.ttl applies in %" PRId64
			" s: the guard may still have a deadline based on the old value",
			lease.ttl - cc.ttl);
	return coord_new(&cc, loop_now(m->loop));
}

static struct core_io *make_core_io(
	struct member *m, const struct member_config *config, const char *instance)
{
	struct active_record *active = &m->active;
	const struct core_io_config cc = {
		.rt = config->rt,
		.etcd = m->etcd,
		.state = m->state,
		.keyring = config->keyring,
		.history = config->history,
		.member = m,
		.active = active,
		.ttl = config->rt->conf->member.ttl,
	};

	active->since = clock_wall();
	active->port = config->rt->conf->member.port;
	snprintf(active->address, sizeof(active->address), "%s", config->rt->address);
	snprintf(active->version, sizeof(active->version), "%s", PACKAGE_VERSION);
	snprintf(active->boot, sizeof(active->boot), "%s", instance);
	identity_public(m->identity, active->public_key);
	return core_io_new(&cc, member_on_reply, m);
}

static int make_etcd(struct member *m, const struct member_config *config, struct err *err)
{
	CLEANUP(freep) char *identity_key = xasprintf("%s" KEY_COLLECTIVE, m->ec->prefix);
	struct etcd_config ec = etcdconf_client(m->ec);
	int rc;

	ec.cluster_id = cluster_identity_known(m->cluster)->cluster_id;
	ec.raft_term = cluster_identity_known(m->cluster)->raft_term;
	ec.identity_key = identity_key;
	ec.connect_timeout = config->rt->conf->member.ttl / 6;
	ec.notice = member_on_notice;
	ec.arg = m;
	rc = etcd_new(&m->etcd, m->loop, config->rt->http, &ec, err);
	if (rc == 0)
		cluster_identity_attach(m->cluster, m->etcd, identity_key);
	return rc;
}

static void member_on_stopping(void *arg)
{
	struct member *m = arg;
	void (*stopped)(void *arg) = TAKE(m->stopped);

	if (stopped)
		stopped(m->stopped_arg);
}

static struct watch_session *make_session(struct member *m, const struct member_config *config)
{
	const struct watch_session_config fc = {
		.rt = config->rt,
		.etcd = m->etcd,
		.cluster = m->cluster,
		.coord = m->coord,
		.dispatch = {.identity = m->identity,
			.keyring = config->keyring,
			.orders = config->orders,
			.history = config->history,
			.prefix = m->ec->prefix},
		.profiles = &m->profiles,
		.adopt = config->adopt,
		.input = member_input,
		.moved = member_on_moved,
		.lost = member_on_lost,
		.arg = m,
	};

	return watch_session_new(&fc);
}

static int connect_etcd(struct member *m, const struct member_config *config, struct err *err)
{
	const struct cluster_identity_config cluster = {
		.rt = config->rt,
		.state = config->state,
		.adopt = config->adopt,
		.held = member_on_held,
		.old_leases = member_has_old_leases,
		.arg = m,
	};
	const char *trouble = etcdconf_trouble(config->rt->conf, m->identity->bundle);
	int rc = cluster_identity_new(&m->cluster, &cluster, err);

	if (trouble)
		log_warning("member", "%s", trouble);
	if (rc == 0)
		rc = etcdconf_make(&m->ec, config->rt->conf, m->identity->bundle, m->identity, err);
	return rc == 0 ? make_etcd(m, config, err) : rc;
}

int member_new(struct member **ret, const struct member_config *config, struct err *err)
{
	struct member *m = xcalloc(1, sizeof(*m));
	char instance[64];
	int rc;

	m->loop = config->rt->loop;
	m->identity = config->rt->identity;
	m->state = config->state;
	m->profiles = config->profiles;
	m->changed = config->changed;
	m->arg = config->arg;
	m->wake = loop_timer_new(m->loop, "member", member_on_wake, m);
	m->stopping = loop_timer_new(m->loop, "stopping", member_on_stopping, m);
	m->notify = loop_defer_new(m->loop, member_on_notify, m);
	m->member_log = member_log_new(m->loop, m->identity->name);
	rc = connect_etcd(m, config, err);
	if (rc < 0) {
		member_free(m);
		return rc;
	}
	snprintf(instance, sizeof(instance), "%.36s-%08" PRIx64, state_boot_id(m->state),
		random_u64() >> 32);
	m->coord = make_coord(m, config, instance);
	m->core_io = make_core_io(m, config, instance);
	m->session = make_session(m, config);
	loop_timer_at(m->wake, coord_wakeup(m->coord));
	if (member_held(m))
		member_on_held(m);
	*ret = m;
	return 0;
}

void member_founded(struct member *m)
{
	m->starting_until = loop_now(m->loop) + FOUNDING_GRACE;
}

int member_reconfigure(struct member *m, const struct conf *conf, struct err *err)
{
	CLEANUP(etcdconf_freep) struct etcdconf *ec = NULL;
	struct etcd_config config;
	int rc = etcdconf_make(&ec, conf, m->identity->bundle, m->identity, err);

	if (rc < 0)
		return rc;
	config = etcdconf_client(ec);
	rc = etcd_reconfigure(m->etcd, &config, err);
	if (rc < 0)
		return rc;
	/* others keep pointers to the prefix, which is the same */
	free(ec->prefix);
	ec->prefix = TAKE(m->ec->prefix);
	etcdconf_free(m->ec);
	m->ec = TAKE(ec);
	return 0;
}

int member_update_endpoints(struct member *m, const struct conf *conf, struct err *err)
{
	struct etcd_config config;

	etcdconf_take_endpoints(m->ec, conf, m->identity->bundle);
	config = etcdconf_client(m->ec);
	return etcd_reconfigure(m->etcd, &config, err);
}

void member_free(struct member *m)
{
	if (!m)
		return;
	core_io_free(m->core_io);
	watch_session_free(m->session);
	etcd_free(m->etcd);
	cluster_identity_free(m->cluster);
	coord_free(m->coord);
	loop_timer_free(m->wake);
	loop_timer_free(m->stopping);
	member_log_free(m->member_log);
	loop_defer_free(m->notify);
	etcdconf_free(m->ec);
	free(m->failure);
	free(m->trouble);
	free(m);
}

void member_stop(struct member *m, void (*done)(void *arg), void *arg)
{
	m->stopped = done;
	m->stopped_arg = arg;
	loop_timer_after(m->stopping, member_held(m) ? 0 : STOP_DEADLINE);
	cluster_identity_save(m->cluster);
	member_signal(m, COORD_STOP);
}

void member_abstain(struct member *m)
{
	member_signal(m, COORD_ABSTAIN);
}

bool member_announce(struct member *m, const char *address)
{
	if (text_eq(m->active.address, address))
		return false;
	snprintf(m->active.address, sizeof(m->active.address), "%s", address);
	member_signal(m, COORD_ANNOUNCE);
	return true;
}

int member_resign(struct member *m, struct err *err)
{
	if (!member_leads(m))
		return err_set(err, -EPERM, "%s is not the leader", m->identity->name);
	member_signal(m, COORD_RESIGN);
	return 0;
}

void member_leave(struct member *m)
{
	/* an empty registry, which may be out of date */
	const struct coord_event events[] = {{.kind = COORD_VIEW_BEGIN},
		{.kind = COORD_VIEW_END, .revision = replica_revision(member_replica(m))}};

	m->left = true;
	for (size_t i = 0; i < ARRAY_SIZE(events); i++)
		member_input(&events[i], m);
	member_pump(m);
}
