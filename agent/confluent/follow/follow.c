#include "config.h"
#include "follow/follow.h"

#include <errno.h>
#include <string.h>

#include "accounts/accounts.h"
#include "api/database.h"
#include "barrier/barrier.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/bridge.h"
#include "bridge/message.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "core/sm.h"
#include "database/database.h"
#include "follow/hello.h"
#include "follow/master_key.h"
#include "follow/permit.h"
#include "follow/view.h"
#include "hardware/program.h"
#include "identity/keyring.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "log/report.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "wire/json.h"

#define TICK USEC_PER_SEC

struct follow {
	struct follow_config config;
	struct supply_config supply;
	json *hello;
	struct master_key *master_key;
	struct stream *link; /* NULL: not connected */
	json *status;	     /* of the bridge on this link; NULL: none yet */
	struct view *view;
	bool sent; /* the view is, or the bridge has a newer one */
	struct list syncs, demands;
	int64_t satisfied; /* the highest revision of a demand that confluent has met */
	struct loop_defer *work;
	struct loop_timer *timer;
	usec_t retry_at, unlinked_at, ticked_at, since;
	usec_t stale_at; /* when the view was last seen not to be current */
	int64_t sample;	 /* a revision whose way to confluent is timed */
	usec_t sampled_at;
	bool behind;
	bool followed;	 /* confluent has, since this agent runs */
	bool starting;	 /* see struct supply */
	unsigned silent; /* ticks since the last status */
	struct program_conn *shutdown;
	bool shut_down; /* since the link was lost */

	bool consoles, armed, dropped;
	struct permit_facts facts;
	struct permit permit; /* as sent last */
	int64_t serial;	      /* of that; it changes with `consoles`, and at a shutdown */
	bool allowed;	      /* it was sent on this link */
	int64_t promised; /* the highest revision that was confirmed because confluent was shut down */

	struct err unlinked, trouble, warning;
	struct report *report, *warnings;
};

#define SLICE	  (4 * USEC_PER_MSEC)
#define CONGESTED ((size_t)64 << 10) /* what somebody waits for is queued behind this much */
#define RETRY	  (100 * USEC_PER_MSEC)
/* A confluent whose bridge is away keeps its consoles and makes offers from old data. After this long it is shut down; it
 * then waits for its leader before it does either. */
#define ORPHAN	     (3 * USEC_PER_SEC)
#define SYNC_TIMEOUT (30 * USEC_PER_SEC)

struct sync {
	struct list link;
	struct follow *follow;
	int64_t id, revision, ticket;
	json *needs; /* NULL: everything */
	bool everywhere;
	usec_t expires; /* the bridge has given up by then */
	struct barrier_wait *wait;
};

/* The entries that a question of the barrier has named. */
struct demand {
	struct list link;
	int64_t revision;
	int64_t ticket; /* 0: the cache lacks the revision, or the link is new */
	json *needs;
	usec_t expires; /* nobody waits any more by then */
};

/* ---- holding requests back ---- */

/*
 * A request for confluent waits until confluent has what the agent knows of its nodes.
 */

/* How long a request waits for a change that is on its way to confluent, and for one that may be. */
#define WAIT_KNOWN   (10 * USEC_PER_SEC)
#define WAIT_UNKNOWN (3 * USEC_PER_SEC)

static usec_t follow_node_wait(
	struct follow *f, const struct db *db, const char *node, bool any_member)
{
	uint32_t number;

	if (!view_has_arrived(f->view, db, node, f->status)) {
		if (f->sent && view_awaits(f->view)) {
			f->sent = false;
			loop_defer_schedule(f->work);
		}
		return WAIT_KNOWN;
	}
	/* who has sent the request may know of a move that this copy lacks */
	return any_member || (db_node_find(db, node, &number) &&
				     db_managed_is(db, number, f->supply.member))
		       ? 0
		       : WAIT_UNKNOWN;
}

/* True: the bridge has reported this state. */
static bool follow_is(const struct follow *f, enum bridge_state state)
{
	return text_eq(message_text(f->status, "state"), bridge_machine.states[state].name);
}

static const struct db *follow_read(const struct follow *f, struct api_age *age)
{
	return f->supply.database->read(age, NULL, f->supply.database->arg);
}

/* For struct supply. */
static usec_t follow_wait(void *self, const char *path)
{
	struct follow *f = self;
	const struct api_database *database = f->supply.database;
	const char *range = text_after(path, "/noderange/"), *one = text_after(path, "/nodes/");
	const char *text = range ? range : one;
	CLEANUP(freep) char *part = text ? xstrndup(text, strcspn(text, "/")) : NULL;
	bool any_member = !text || strstr(text, "/deployment/") || strstr(text, "/layout") ||
			  (database->alone && database->alone(database->arg));
	struct noderange_names names;
	struct api_age age;
	const struct db *db = follow_read(f, &age);
	usec_t wait = 0;

	/* without confluent or the bridge, an error comes sooner */
	if (!db || !f->link || follow_is(f, BRIDGE_ABSENT) || follow_is(f, BRIDGE_FOREIGN))
		return 0;
	if (!follow_is(f, BRIDGE_FOLLOWING))
		return WAIT_KNOWN;
	if (!f->facts.was_current)
		return 0;
	if (text && strstr(text, "/console/") && message_flag(f->status, "busy") &&
		!message_flag(f->status, "switched"))
		return WAIT_UNKNOWN;
	if (!range || noderange_expand(part, &names, NULL) < 0)
		return follow_node_wait(f, db, range ? NULL : part, any_member || range);
	for (size_t i = 0; i < names.n && wait < WAIT_KNOWN; i++)
		wait = usec_max(wait, follow_node_wait(f, db, names.at[i], any_member));
	noderange_names_done(&names);
	return wait;
}

/* ---- the status ---- */

/*
 * The state of a confluent that follows, for the log, for `show -v` and for the decision whether it is out of service.
 */

/* On a server that boots, the bridge and confluent may appear this much later than the agent. */
#define BOOT (30 * USEC_PER_SEC)
#define SLOW                                                                                       \
	"confluent takes the keys of nodes too slowly, and serves no nodes that boot for 2 "       \
	"minutes"

static void follow_explain(const struct follow *f, usec_t now, struct err *ret)
{
	const char *trouble = message_text(f->status, "trouble");
	const char *reason = message_text(f->status, "reason");

	if (!f->status && now >= f->unlinked_at + TICK)
		*ret = f->unlinked;
	else if (follow_is(f, BRIDGE_ABSENT))
		err_set(ret, 0, "confluent is not running; see: systemctl status %s",
			f->config.rt->conf->hardware.unit);
	else if (follow_is(f, BRIDGE_FOREIGN))
		err_set(ret, 0,
			"this confluent can't follow the agent (%s); repeat collective hardware "
			"enable, so that the agent sends it the nodes",
			reason ? reason : "");
	else if (trouble && *trouble)
		err_set(ret, 0, "confluent does not follow the agent: %s", trouble);
	else if (f->status && !follow_is(f, BRIDGE_FOLLOWING))
		err_set(ret, 0, "confluent has not loaded the database yet");
}

/* Each step of a start has its time limit, so that one that hangs is reported as a failure. */
static bool follow_is_starting(const struct follow *f, usec_t now)
{
	const char *trouble = message_text(f->status, "trouble");

	if ((trouble && *trouble) || follow_is(f, BRIDGE_FOREIGN))
		return false;
	if (follow_is(f, BRIDGE_WAITING))
		return now < usec_max(f->since, f->stale_at) + BOOT;
	if (follow_is(f, BRIDGE_LOADING))
		return now < f->since + PROGRAM_LOAD;
	/* until it has answered the first probe */
	if (follow_is(f, BRIDGE_FOLLOWING))
		return now < f->since + PROGRAM_SILENCE;
	return !f->followed && now < f->facts.started + BOOT;
}

int64_t follow_progress(const struct follow *f)
{
	return follow_is(f, BRIDGE_FOLLOWING) ? message_number(f->status, "applied") : INT64_MAX;
}

/* Confluent is behind from when a sample is late until one arrives in time. */
static void follow_time_sample(struct follow *f, usec_t now)
{
	bool arrived = follow_progress(f) >= f->sample;
	bool late = f->sample && now >= f->sampled_at + f->facts.ttl;

	if (arrived ? f->behind && !late : !f->behind && late) {
		f->behind = late;
		f->config.behind(late, f->config.arg);
	}
	if (arrived) {
		f->sample = f->facts.cached;
		f->sampled_at = now;
	}
}

/* Logs what has changed, and tells struct hardware. */
static void follow_report(struct follow *f, usec_t now)
{
	const char *warning = message_text(f->status, "warning");
	bool usual = follow_is(f, BRIDGE_LOADING) || follow_is(f, BRIDGE_WAITING);
	struct err trouble = {""};

	if (!f->facts.was_current)
		f->stale_at = now;
	if (follow_is(f, BRIDGE_FOLLOWING))
		f->followed = true;
	if (f->starting != follow_is_starting(f, now)) {
		f->starting = !f->starting;
		f->supply.troubled(f->supply.arg);
	}
	follow_time_sample(f, now);
	follow_explain(f, now, &trouble);
	if (!text_eq(trouble.text, f->trouble.text) && (f->status || *trouble.text)) {
		f->trouble = trouble;
		report_change(f->report, *trouble.text && !usual,
			*trouble.text ? trouble.text : "confluent follows the agent");
		f->supply.troubled(f->supply.arg);
	}
	if (!warning && now < f->facts.rest_end)
		warning = SLOW;
	if (!warning && f->view)
		warning = view_trouble(f->view);
	if (!text_eq(warning ? warning : "", f->warning.text)) {
		err_set(&f->warning, 0, "%s", warning ? warning : "");
		report_change(f->warnings, warning,
			warning ? warning : "confluent has the whole database again");
	}
}

static void follow_info(void *self, struct sm_info *ret)
{
	const struct follow *f = self;
	const char *state = message_text(f->status, "state");
	const char *reason = message_text(f->status, "reason");

	if (follow_is(f, BRIDGE_FOLLOWING) && f->facts.now < f->facts.rest_end)
		reason = SLOW;
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->permit.serving)
		reason = "it serves no nodes that boot, because this member has no quorum or is "
			 "behind";
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->permit.consoles)
		reason = "without consoles";
	*ret = (struct sm_info){
		.machine = bridge_machine.name,
		.state = state ? state : "unreachable",
		.reason = reason ? reason : "there is no connection to the bridge",
		.trouble = *f->trouble.text ? f->trouble.text : f->warning.text,
		.since = f->since,
		.next_wakeup = loop_timer_due(f->timer),
	};
}

static bool follow_starting(void *self)
{
	const struct follow *f = self;

	return f->starting;
}

static const char *follow_warning(void *self)
{
	const struct follow *f = self;

	return *f->warning.text ? f->warning.text : NULL;
}

static const char *follow_trouble(void *self)
{
	const struct follow *f = self;

	if (*f->trouble.text)
		return f->trouble.text;
	return f->status ? NULL : "the bridge has not answered yet";
}

/* ---- the link ---- */

static void follow_send(json *message, void *arg)
{
	const struct follow *f = arg;

	/* after a lost message only a new link, which lists everything, makes the view right */
	if (message_send(f->link, message, -1) == -ENOBUFS)
		stream_finish(f->link, 0);
}

static void sync_free(struct sync *s)
{
	barrier_forget(s->wait);
	list_del(&s->link);
	json_free(s->needs);
	free(s);
}

/* A sync whose barrier is not complete stays, and begins the next one. */
static void sync_on_done(bool complete, void *arg)
{
	struct sync *s = arg;

	s->wait = NULL;
	if (complete) {
		json *synced = message_new("synced");

		json_set_i64(synced, "id", s->id);
		json_set_i64(synced, "revision", s->revision);
		json_set_i64(synced, "ticket", s->ticket);
		follow_send(synced, s->follow);
	} else {
		loop_defer_schedule(s->follow->work);
	}
	if (complete || loop_now(s->follow->supply.loop) >= s->expires)
		sync_free(s);
}

static void follow_on_sync(struct follow *f, const json *message)
{
	struct sync *s = xcalloc(1, sizeof(*s));

	s->follow = f;
	s->id = message_number(message, "id");
	s->expires = loop_now(f->supply.loop) + SYNC_TIMEOUT;
	list_add_tail(&f->syncs, &s->link);
	s->everywhere = message_flag(message, "everywhere");
	if (json_at(message, "needs"))
		s->needs = json_clone(json_at(message, "needs"));
}

/* A copy that is still being loaded may lack a write that the last run has answered. */
static void follow_start_syncs(struct follow *f, const struct db *db)
{
	struct sync *s, *next;

	list_foreach_safe (s, next, &f->syncs, link) {
		if (s->wait)
			continue;
		if (!s->revision)
			s->revision = db_revision(db);
		if (s->needs && !s->ticket)
			s->ticket = view_await(f->view, s->needs);
		if (s->everywhere)
			s->wait = barrier_wait(
				f->config.barrier, s->revision, s->needs, sync_on_done, s);
		else
			sync_on_done(true, s);
	}
}

static void demand_free(struct demand *d)
{
	list_del(&d->link);
	json_free(d->needs);
	free(d);
}

static void follow_check_demands(struct follow *f, usec_t now)
{
	int64_t awaited = message_number(f->status, "awaited");
	struct demand *d, *next;

	list_foreach_safe (d, next, &f->demands, link) {
		bool met = (d->ticket && d->ticket <= awaited) || d->revision <= follow_applied(f);

		if (met || now >= d->expires) {
			f->satisfied = met ? MAX(f->satisfied, d->revision) : 0;
			demand_free(d);
		} else if (!d->ticket && f->status && d->revision <= f->facts.cached) {
			d->ticket = view_await(f->view, d->needs);
		}
	}
}

static void follow_unlink(struct follow *f)
{
	struct demand *d;
	struct sync *s;

	list_foreach (d, &f->demands, link)
		d->ticket = 0;
	while ((s = list_first(&f->syncs, struct sync, link)))
		sync_free(s);
	stream_free(TAKE(f->link));
	*f->config.bridge_pid = 0;
	view_free(TAKE(f->view));
	if (f->status)
		f->unlinked_at = f->since = loop_now(f->supply.loop);
	json_free(TAKE(f->status));
	f->sent = f->allowed = false;
	f->facts.revision = f->facts.applied = f->facts.refused = f->facts.muted = 0;
}

static void follow_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct follow *f = arg;

	follow_unlink(f);
	loop_defer_schedule(f->work);
}

static void follow_on_readable(struct buf *received, void *arg)
{
	struct follow *f = arg;
	int rc;

	loop_defer_schedule(f->work);
	do {
		CLEANUP(json_freep) json *message = NULL;

		rc = message_take(received, &message, NULL);
		if (text_eq(message_text(message, "op"), "sync"))
			follow_on_sync(f, message);
		if (!text_eq(message_text(message, "op"), "status"))
			continue;
		if (!json_equal(json_get(message, "state"), json_get(f->status, "state")))
			f->since = loop_now(f->supply.loop);
		/* see follow_trouble() */
		if (!f->status)
			f->supply.troubled(f->supply.arg);
		json_free(f->status);
		f->status = TAKE(message);
		f->shut_down = false;
		f->silent = 0;
	} while (rc > 0);
	if (rc < 0)
		follow_unlink(f);
}

static void follow_on_drained(void *arg)
{
	const struct follow *f = arg;

	if (!f->sent)
		loop_defer_schedule(f->work);
}

static void follow_link(struct follow *f, usec_t now)
{
	static const struct stream_limits limits = {
		.receive = (size_t)1 << 20, .send = (size_t)1 << 30};
	static const struct stream_ops ops = {.readable = follow_on_readable,
		.drained = follow_on_drained,
		.closed = follow_on_closed};
	const struct conf *conf = f->config.rt->conf;
	struct net_peer bridge;
	int fd;

	f->retry_at = now + (now < f->unlinked_at + ORPHAN ? RETRY : TICK);
	if (!f->hello &&
		hello_read(&f->hello, conf->paths.config_dir, f->supply.member, &f->unlinked) < 0)
		return;
	err_set(&f->unlinked, 0,
		"the bridge does not answer at %s; run: systemctl restart collectived-bridge",
		conf->hardware.bridge);
	fd = net_connect_unix(conf->hardware.bridge, NULL);
	if (fd < 0 || stream_new(&f->link, f->supply.loop, fd, NULL, &limits, &ops, f, NULL) < 0)
		return;
	if (net_peer_credentials(fd, &bridge, NULL) == 0)
		*f->config.bridge_pid = bridge.pid;
	f->view = view_new(follow_send, f);
	follow_send(json_clone(f->hello), f);
}

/* A hello with another key makes the bridge give confluent a new load. */
static void follow_on_key_chosen(bool replaced, void *arg)
{
	struct follow *f = arg;

	if (replaced) {
		follow_unlink(f);
		json_wipe(TAKE(f->hello));
		f->retry_at = 0;
	}
	loop_defer_schedule(f->work);
}

/* ---- work ---- */

static void follow_send_view(struct follow *f, const struct db *db, usec_t until)
{
	const struct api_database *database = f->supply.database;
	const struct roster_member *members[ROSTER_MAX];
	const char *names[ROSTER_MAX];
	const struct view_source source = {
		.db = db,
		.supply = &f->supply,
		.accounts = database_accounts(f->config.database),
		.members = names,
		.n_members = MIN(ROSTER_MAX,
			roster_list(member_roster(f->config.member), 0, NULL, members, ROSTER_MAX)),
		.alone = database->alone ? database->alone(database->arg) : NULL,
		.dropped = f->dropped,
	};

	for (unsigned i = 0; i < source.n_members; i++)
		names[i] = members[i]->name;
	f->sent = false;
	if (stream_queued(f->link) > CONGESTED)
		return;
	view_update(f->view, &source);
	while (!(f->sent = view_send(f->view, &source)) && loop_now(f->supply.loop) < until)
		;
	if (!f->sent)
		loop_defer_schedule(f->work);
}

/* While this member had no lease, or no confluent, keys were handed out without it. Its cache may seem current without them. */
static bool follow_has_caught_up(const struct follow *f)
{
	const struct roster_member *self =
		roster_find(member_roster(f->config.member), f->supply.member);

	return self && self->is_active && f->facts.cached >= MAX(self->registered_rev, f->promised);
}

static void follow_supply_view(struct follow *f, usec_t now)
{
	struct api_age age;
	const struct db *db = follow_read(f, &age);
	bool uuid = accounts_uuid(database_accounts(f->config.database), NULL);
	bool starting = now < f->facts.started + PERMIT_START;

	/* others may have taken this member's nodes while it had no lease */
	f->facts.was_current &= now < f->facts.lease_end;
	f->facts.stale_since = db && age.current ? 0 : usec_max(db ? now - age.age : 0, 1);
	f->facts.cached = db ? db_revision(db) : 0;
	if (db && f->facts.was_current)
		follow_start_syncs(f, db);
	follow_check_demands(f, now);
	if (!db || !f->status)
		return;
	if (age.current && !uuid && !f->dropped)
		database_ensure_uuid(f->config.database);
	/* Without the collective key it would take its stored master key for missing, and replace it. */
	if (age.current && !keyring_behind(f->config.keyring) &&
		master_key_poll(f->master_key, message_text(f->hello, "key"),
			follow_is(f, BRIDGE_FOLLOWING) && !f->config.joined))
		return;
	/* a load without the UUID would have to be repeated */
	if (starting && (!age.current || !uuid))
		return;
	/* the copy on disk is older than what the last run has sent */
	if (!age.current && !f->dropped &&
		db_revision(db) < message_number(f->status, "revision")) {
		f->sent = true;
		return;
	}
	follow_send_view(f, db, now + SLICE);
	f->facts.was_current |= f->sent && age.current && follow_has_caught_up(f);
}

/* Returns when it has to be called again. */
static usec_t follow_allow(struct follow *f, usec_t now)
{
	const struct feed_guard *guard = f->supply.guard;
	/* the guard has to find confluent's processes */
	bool arm = f->consoles && !f->armed &&
		   (follow_is(f, BRIDGE_LOADING) || follow_is(f, BRIDGE_FOLLOWING));
	struct permit permit;
	usec_t again;

	if (arm)
		f->armed = !guard || guard->arm(guard->arg);
	f->facts.now = now;
	f->facts.lease_end = f->dropped ? 0 : member_lease_end(f->config.member);
	f->facts.consoles = f->consoles && f->armed;
	f->facts.absent = follow_is(f, BRIDGE_ABSENT);
	f->facts.revision = message_number(f->status, "revision");
	f->facts.applied = message_number(f->status, "applied");
	f->facts.needed = follow_needed(f);
	f->facts.switched = follow_is(f, BRIDGE_FOLLOWING) && message_flag(f->status, "switched");
	f->facts.silent_since = message_number(f->status, "silent");
	f->facts.idle = follow_is(f, BRIDGE_FOLLOWING) ? !message_flag(f->status, "busy")
						       : !follow_is(f, BRIDGE_WAITING);
	if (permit_decide(&f->facts, &permit, &again) && f->status &&
		(!f->allowed || permit.until != f->permit.until ||
			permit.consoles != f->permit.consoles ||
			permit.serving != f->permit.serving)) {
		json *allow = message_new("allow");

		f->serial += !f->allowed || permit.consoles != f->permit.consoles ||
			     (f->permit.serving && f->facts.shuts_down);
		f->permit = permit;
		f->allowed = f->facts.said = true;
		json_set_i64(allow, "serial", f->serial);
		json_set_i64(allow, "until", permit.until);
		json_set_bool(allow, "consoles", permit.consoles);
		json_set_bool(allow, "serving", permit.serving);
		follow_send(allow, f);
	}
	if (guard && f->allowed && message_number(f->status, "closed") == f->serial) {
		if (f->consoles)
			guard->withdraw(guard->arg);
		else
			guard->disarm(guard->arg);
	}
	return arm && !f->armed && now < f->since + PERMIT_START ? usec_min(again, now + RETRY)
								 : again;
}

/* The others must not go on without this member while its confluent serves, so a bridge that hangs is one that is away; but
 * one that prepares a load may be silent. Ticks are counted, not time: it may have been this agent that stood still. */
static void follow_tick(struct follow *f)
{
	const struct feed_guard *guard = f->supply.guard;
	usec_t silence = f->silent++ * TICK;

	if (follow_is(f, BRIDGE_FOLLOWING) && silence >= usec_max(ORPHAN, f->facts.ttl / 2))
		follow_unlink(f);
	if (!f->status && !f->shut_down && silence >= ORPHAN) {
		f->shut_down = true;
		f->facts.was_current = false;
		f->promised = f->facts.awaited.last;
		program_shut_down(f->supply.program, &f->shutdown);
		/* confluent 4 goes on serving nodes while its shutdown waits for a bridge that hangs */
		if (guard && guard->end)
			guard->end(guard->arg);
	}
	if (!f->status)
		return;
	follow_send(message_new("ping"), f);
	view_retry(f->view);
}

static void follow_end_if_late(struct follow *f, usec_t *again)
{
	const struct feed_guard *guard = f->supply.guard;

	if (!guard || !guard->end || !permit_must_end(&f->facts, again))
		return;
	log_warning("hardware",
		"confluent has not answered in time while other members wait for it, and is "
		"ended: it would refuse the new keys of nodes");
	/* the guard is not armed for a confluent without consoles */
	guard->arm(guard->arg);
	guard->end(guard->arg);
}

static void follow_on_work(void *arg)
{
	struct follow *f = arg;
	usec_t now = loop_now(f->supply.loop), next;

	/* the next run goes on under the same lease, and confluent keeps what it has until then */
	if (*f->config.stopping)
		return;
	loop_doing(f->supply.loop, "view for confluent");
	if (!f->link && now >= f->retry_at)
		follow_link(f, now);
	if (now >= f->ticked_at + TICK) {
		f->ticked_at = now;
		follow_tick(f);
	}
	follow_supply_view(f, now);
	next = usec_min(follow_allow(f, now), f->ticked_at + TICK);
	follow_end_if_late(f, &next);
	if (!f->link)
		next = usec_min(next, f->retry_at);
	loop_timer_at(f->timer, next);
	follow_report(f, now);
	program_set_loading(f->supply.program, follow_is(f, BRIDGE_LOADING));
	barrier_changed(f->config.barrier);
	barrier_changed(f->config.pace);
	f->supply.fed(f->supply.arg);
}

int64_t follow_applied(const struct follow *f)
{
	/* a confluent that was asked to shut down serves nodes until it has closed that connection */
	return f->shut_down && !f->shutdown ? INT64_MAX : permit_confirmed(&f->facts);
}

int64_t follow_needed(const struct follow *f)
{
	int64_t revision = f->satisfied;
	const struct demand *d;

	list_foreach (d, &f->demands, link)
		revision = MIN(revision, d->revision - 1);
	return revision;
}

void follow_asked(struct follow *f, int64_t revision, const json *needs, bool patient)
{
	usec_t now = loop_now(f->supply.loop);

	if (f->shut_down)
		f->promised = MAX(f->promised, revision);
	/* confluent may lose its leader before the question is answered, and release 0.3.0 would not ask again in time */
	if (revision <= follow_applied(f) && (patient || f->shut_down))
		return;
	if (needs) {
		struct demand *d = xcalloc(1, sizeof(*d));

		*d = (struct demand){.revision = revision,
			.needs = json_clone(needs),
			.expires = now + 2 * f->facts.ttl};
		list_add_tail(&f->demands, &d->link);
	}
	permit_asked(&f->facts, revision, patient, now);
	loop_defer_schedule(f->work);
}

/* ---- struct supply ---- */

static void follow_changed(void *self)
{
	const struct follow *f = self;

	loop_defer_schedule(f->work);
}

static void follow_set_consoles(void *self, bool consoles)
{
	struct follow *f = self;

	f->consoles = consoles;
	f->armed &= consoles;
	loop_defer_schedule(f->work);
}

static void follow_stop_serving(void *self)
{
	struct follow *f = self;

	f->facts.shuts_down = true;
	loop_defer_schedule(f->work);
}

static void follow_drop_nodes(void *self)
{
	struct follow *f = self;

	f->dropped = true;
	loop_defer_schedule(f->work);
}

static void follow_free(void *self)
{
	struct follow *f = self;
	struct demand *d;

	if (f->behind)
		f->config.behind(false, f->config.arg);
	follow_unlink(f);
	while ((d = list_first(&f->demands, struct demand, link)))
		demand_free(d);
	program_conn_free(f->shutdown);
	loop_defer_free(f->work);
	loop_timer_free(f->timer);
	report_free(f->report);
	report_free(f->warnings);
	json_wipe(f->hello);
	master_key_free(f->master_key);
	free(f);
}

struct supply follow_supply(const struct supply_config *supply, void *arg)
{
	struct follow *f = xcalloc(1, sizeof(*f));

	f->config = *(const struct follow_config *)arg;
	f->supply = *supply;
	f->master_key = master_key_new(&(struct master_key_config){.rt = f->config.rt,
		.member = f->config.member,
		.chosen = follow_on_key_chosen,
		.arg = f});
	list_init(&f->syncs);
	list_init(&f->demands);
	f->starting = true;
	f->facts.started = f->unlinked_at = f->since = loop_now(supply->loop);
	f->facts.ttl = f->config.rt->conf->member.ttl;
	f->report = report_new(supply->loop, "hardware", 0);
	f->warnings = report_new(supply->loop, "hardware", 0);
	f->work = loop_low_priority_new(supply->loop, follow_on_work, f);
	f->timer = loop_timer_new(supply->loop, "bridge", follow_changed, f);
	loop_defer_schedule(f->work);
	return (struct supply){
		.changed = follow_changed,
		.set_consoles = follow_set_consoles,
		.stop_serving = follow_stop_serving,
		.drop_nodes = follow_drop_nodes,
		.wait = follow_wait,
		.info = follow_info,
		.trouble = follow_trouble,
		.starting = follow_starting,
		.warning = follow_warning,
		.free = follow_free,
		.self = f,
	};
}
