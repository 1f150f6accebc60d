#include "config.h"
#include "follow/follow.h"

#include <errno.h>
#include <signal.h>
#include <string.h>

#include "accounts/accounts.h"
#include "api/database.h"
#include "api/hardware.h"
#include "barrier/barrier.h"
#include "barrier/servers_watch.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/unit.h"
#include "bridge/bridge.h"
#include "bridge/message.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "core/sm.h"
#include "database/database.h"
#include "follow/failsafe.h"
#include "follow/hello.h"
#include "follow/incidents.h"
#include "follow/master_key.h"
#include "follow/overlap.h"
#include "follow/permit.h"
#include "follow/view.h"
#include "guard/client.h"
#include "hardware/followers.h"
#include "hardware/program.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/worker.h"
#include "log/report.h"
#include "member/last_known.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange.h"
#include "record/history.h"
#include "record/orders.h"
#include "wire/json.h"

#define TICK USEC_PER_SEC

struct follow {
	struct follow_config config;
	struct supply_config supply;
	json *hello;
	struct master_key *master_key;
	struct stream *link; /* NULL: not connected */
	struct view *view;
	bool sent; /* the view is, or the bridge has a newer one */
	struct list syncs, demands;
	int64_t satisfied; /* the highest revision of a demand that confluent has met */
	struct loop_defer *work;
	struct loop_timer *timer;
	usec_t started_at, retry_at, linked_at, unlinked_at, ticked_at, since;
	usec_t stale_at;     /* when the view was last seen not to be current */
	usec_t leaseless_at; /* when this member was last seen without a lease */
	usec_t muted_before; /* members that went offline before this time serve no nodes any more */
	int64_t sample;	     /* a revision whose way to confluent is timed */
	usec_t sampled_at;
	bool behind;
	bool followed; /* confluent has, since this agent runs */
	bool starting; /* see struct supply */

	json *borrowed;	       /* see supply.borrow; NULL: nothing ever was */
	int64_t borrow_serial; /* counts its changes */
	int64_t borrow_sent;   /* the last serial on this link */

	struct permit_facts facts;
	struct permit permit;
	struct allow allowed; /* as sent on this link; zeroed: nothing was */
	int64_t served_after; /* later revisions have followed the order to serve on the link */
	usec_t deadline;      /* as the guard was given it */
	struct unit_poll *unit_poll; /* NULL: none is under way */
	struct program_conn *shutdown;
	struct failsafe *failsafe;
	struct overlap overlap;
	struct followers followers;

	struct err unlinked, trouble, warning;
	struct report *report, *warnings;
};

#define SLICE	  (4 * USEC_PER_MSEC)
#define CONGESTED ((size_t)64 << 10) /* what somebody waits for is queued behind this much */
#define RETRY	  (100 * USEC_PER_MSEC)
/* A bridge that has been silent this long counts as unreachable. */
#define BRIDGE_SILENCE (3 * USEC_PER_SEC)
/* Then it is killed, so that its successor is there before confluent would have to be (PERMIT_HANG). While a
 * report waits, that is due sooner (PERMIT_REPORT). */
#define BRIDGE_HANG  (15 * USEC_PER_SEC)
#define SYNC_TIMEOUT (30 * USEC_PER_SEC)

struct sync {
	struct list link;
	struct follow *follow;
	int64_t id, revision, ticket;
	json *needs; /* NULL: everything */
	bool everywhere, report;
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

	if (!view_has_arrived(f->view, db, node, &f->facts.bridge)) {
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
	return f->facts.bridge.state == state;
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
	bool any_member = !text || api_hardware_needs_no_manager(path) ||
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
	if (!permit_is_leased(&f->permit, f->facts.now))
		return 0;
	if (text && strstr(text, "/console/") && f->facts.bridge.busy && !f->facts.bridge.switched)
		return WAIT_UNKNOWN;
	if (!range || noderange_expand(part, &names, NULL) < 0)
		return follow_node_wait(f, db, range ? NULL : part, any_member || range);
	for (size_t i = 0; i < names.n && wait < WAIT_KNOWN; i++)
		wait = usec_max(wait, follow_node_wait(f, db, names.at[i], any_member));
	noderange_names_done(&names);
	return wait;
}

/* After a cold start, the request also waits for confluent to join and to load. */
static usec_t follow_wait_borrowed(void *self)
{
	struct follow *f = self;
	struct api_age age;
	const struct db *db = follow_read(f, &age);
	const json *name;
	usec_t wait = 0;

	if (!db || !f->link)
		return 0;
	if (!follow_is(f, BRIDGE_FOLLOWING))
		return f->starting || follow_is(f, BRIDGE_ABSENT) ? PROGRAM_LOAD : 0;
	if (f->facts.bridge.borrowed != f->borrow_serial)
		return PROGRAM_LOAD;
	if (!permit_is_leased(&f->permit, f->facts.now))
		return 0;
	json_foreach (name, f->borrowed)
		wait = usec_max(wait, follow_node_wait(f, db, json_text(name), true));
	return wait;
}

/* ---- the status ---- */

/*
 * The state of a confluent that follows, for the log, for `show -v` and for the decision whether it is out of service.
 */

/* On a server that boots, the bridge and confluent may appear this much later than the agent. */
#define BOOT (30 * USEC_PER_SEC)
#define SLOW                                                                                       \
	"confluent is too slow to accept nodes' API keys, and will not serve booting nodes for 2 " \
	"minutes"

static void follow_explain(const struct follow *f, usec_t now, struct err *ret)
{
	const char *trouble = f->facts.bridge.trouble.text;
	const char *reason = f->facts.bridge.reason.text;

	if (follow_is(f, BRIDGE_UNREACHABLE) && now >= f->unlinked_at + TICK)
		*ret = f->unlinked;
	else if (follow_is(f, BRIDGE_ABSENT))
		err_set(ret, 0, "confluent is not running; see: systemctl status %s",
			f->config.rt->conf->hardware.unit);
	else if (follow_is(f, BRIDGE_FOREIGN))
		err_set(ret, 0,
			"this confluent can't follow the agent (%s); repeat collective hardware "
			"enable, so that the agent sends it the nodes",
			reason);
	else if (*trouble)
		err_set(ret, 0, "confluent does not follow the agent: %s", trouble);
	else if (!follow_is(f, BRIDGE_UNREACHABLE) && !follow_is(f, BRIDGE_FOLLOWING))
		err_set(ret, 0, "confluent has not loaded the database yet");
}

/* Each step of a start has its time limit, so that one that hangs is reported as a failure. */
static bool follow_is_starting(const struct follow *f, usec_t now)
{
	const char *trouble = f->facts.bridge.trouble.text;

	if (*trouble || follow_is(f, BRIDGE_FOREIGN))
		return false;
	if (follow_is(f, BRIDGE_WAITING))
		return now < usec_max(f->since, f->stale_at) + BOOT;
	if (follow_is(f, BRIDGE_LOADING))
		return now < f->since + PROGRAM_LOAD;
	/* until it has answered the first probe */
	if (follow_is(f, BRIDGE_FOLLOWING))
		return now < f->since + PROGRAM_SILENCE;
	return !f->followed && now < f->started_at + BOOT;
}

int64_t follow_progress(const struct follow *f)
{
	return follow_is(f, BRIDGE_FOLLOWING) ? f->facts.bridge.applied : INT64_MAX;
}

/* Confluent is behind from when a sample is late until one arrives in time. */
static void follow_time_sample(struct follow *f, usec_t now)
{
	/* After a migration or a rescue, the sample may be a higher revision of the former etcd. */
	bool arrived = follow_progress(f) >= MIN(f->sample, f->facts.cached);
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
	const char *warning = *f->facts.bridge.warning.text ? f->facts.bridge.warning.text : NULL;
	bool usual = follow_is(f, BRIDGE_LOADING) || follow_is(f, BRIDGE_WAITING);
	struct err trouble = {""};

	if (!permit_is_leased(&f->permit, now))
		f->stale_at = now;
	if (follow_is(f, BRIDGE_FOLLOWING))
		f->followed = true;
	if (f->starting != follow_is_starting(f, now)) {
		f->starting = !f->starting;
		f->supply.troubled(f->supply.arg);
	}
	follow_time_sample(f, now);
	follow_explain(f, now, &trouble);
	if (!text_eq(trouble.text, f->trouble.text) &&
		(!follow_is(f, BRIDGE_UNREACHABLE) || *trouble.text)) {
		f->trouble = trouble;
		report_change(f->report, *trouble.text && !usual,
			*trouble.text ? trouble.text : "confluent follows the agent");
		f->supply.troubled(f->supply.arg);
	}
	if (!warning && f->permit.sm.state == PERMIT_RESTING)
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
	const struct sm *permit = &f->permit.sm;
	const char *reason = f->facts.bridge.reason.text;

	if (follow_is(f, BRIDGE_UNREACHABLE))
		reason = "there is no connection to the bridge";
	else if (follow_is(f, BRIDGE_FOLLOWING) && permit->state == PERMIT_RESTING)
		reason = SLOW;
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->allowed.serving)
		reason = "it is not serving booting nodes, because this member has no quorum or is "
			 "behind";
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->allowed.consoles)
		reason = "without consoles";
	*ret = (struct sm_info){
		.machine = bridge_machine.name,
		.state = bridge_machine.states[f->facts.bridge.state].name,
		.reason = reason,
		.trouble = *f->trouble.text ? f->trouble.text : f->warning.text,
		.since = f->since,
		.next_wakeup = loop_timer_due(f->timer),
	};
}

void follow_permit_info(const struct follow *f, struct sm_info *ret)
{
	sm_get_info(&f->permit.sm, f->permit.wakeup, ret);
}

static bool follow_starting(void *self)
{
	const struct follow *f = self;

	return f->starting;
}

/* Only a unit that asks for more than the usual time overrides hardware.delay. */
static usec_t follow_watchdog(void *self)
{
	const struct permit_facts *facts = &((const struct follow *)self)->facts;

	return facts->bridge.needs_watchdog && facts->watchdog > PERMIT_HANG ? facts->watchdog : 0;
}

static bool follow_consoles_closed(void *self)
{
	const struct follow *f = self;
	const struct allow *allow = &f->permit.allow;

	return !allow->consoles && allow->serial && f->facts.bridge.closed == allow->serial;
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
	return follow_is(f, BRIDGE_UNREACHABLE) ? "the bridge has not answered yet" : NULL;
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
	s->report = message_flag(message, "report");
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
		if (!s->everywhere) {
			sync_on_done(true, s);
			continue;
		}
		s->wait = barrier_wait(f->config.barrier, s->revision, s->needs, sync_on_done, s);
		if (s->report)
			barrier_mark_report(s->wait);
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
	int64_t awaited = f->facts.bridge.awaited;
	struct demand *d, *next;

	list_foreach_safe (d, next, &f->demands, link) {
		bool met = (d->ticket && d->ticket <= awaited) || d->revision <= follow_applied(f);

		if (met || now >= d->expires) {
			f->satisfied = met ? MAX(f->satisfied, d->revision) : 0;
			demand_free(d);
		} else if (!d->ticket && !follow_is(f, BRIDGE_UNREACHABLE) &&
			   d->revision <= f->facts.cached) {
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
	if (!follow_is(f, BRIDGE_UNREACHABLE))
		f->unlinked_at = f->since = loop_now(f->supply.loop);
	f->facts.bridge = (struct bridge_status){.state = BRIDGE_UNREACHABLE};
	f->allowed = (struct allow){0};
	f->borrow_sent = 0;
	f->sent = false;
	f->facts.sent = 0;
}

static void follow_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct follow *f = arg;

	follow_unlink(f);
	loop_defer_schedule(f->work);
}

/* The worker's. It may outlive the struct follow. */
struct unit_poll {
	struct worker_job *job;
	char *unit;
	usec_t watchdog;
};

static int unit_poll_run(void *data, struct err *err UNUSED)
{
	struct unit_poll *poll = data;

	/* Without systemd there is no unit, and nothing else would end a hang. */
	if (unit_read_watchdog("", poll->unit, "collective.conf", &poll->watchdog) < 0)
		poll->watchdog = PERMIT_HANG;
	return 0;
}

static void unit_poll_free(void *data)
{
	struct unit_poll *poll = data;

	free(poll->unit);
	free(poll);
}

static void follow_on_unit(int rc, const char *why UNUSED, void *arg)
{
	struct follow *f = arg;
	const struct unit_poll *poll = TAKE(f->unit_poll);

	if (rc == 0)
		f->facts.watchdog = poll->watchdog;
}

/* Reads the watchdog that confluent would have without our drop-in. The folder of a control group has the name of its unit. */
static void follow_poll_unit(struct follow *f)
{
	if (f->unit_poll)
		return;
	f->unit_poll = xcalloc(1, sizeof(*f->unit_poll));
	f->unit_poll->unit = xstrdup(basename(f->config.rt->conf->hardware.unit));
	f->unit_poll->job = worker_submit(f->config.rt->worker, unit_poll_run, f->unit_poll,
		unit_poll_free, follow_on_unit, f);
}

static void follow_on_status(struct follow *f, const json *message)
{
	const enum bridge_state before = f->facts.bridge.state;

	bridge_status_decode(&f->facts.bridge, message);
	f->facts.bridge_silence = 0;
	if (f->facts.bridge.silenced)
		permit_silenced(&f->permit);
	if (follow_is(f, before))
		return;
	f->since = loop_now(f->supply.loop);
	/* A guard that has killed the former confluent has no deadline for this one. */
	if (follow_is(f, BRIDGE_LOADING))
		guard_set_deadline(f->config.guard, f->deadline);
	/* Confluent may have been upgraded since it last followed. */
	if (follow_is(f, BRIDGE_FOLLOWING))
		follow_poll_unit(f);
	/* see follow_trouble() */
	if (before == BRIDGE_UNREACHABLE)
		f->supply.troubled(f->supply.arg);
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
		if (text_eq(message_text(message, "op"), "status"))
			follow_on_status(f, message);
		if (text_eq(message_text(message, "op"), "lost"))
			incidents_add_lost(f->config.incidents, json_get(message, "nodes"),
				message_text(message, "reason"));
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
		.receive = MESSAGE_MAX, .send = (size_t)1 << 30};
	static const struct stream_ops ops = {.readable = follow_on_readable,
		.drained = follow_on_drained,
		.closed = follow_on_closed};
	const struct conf *conf = f->config.rt->conf;
	struct net_peer bridge;
	int fd;

	f->retry_at =
		now +
		(now < f->unlinked_at + BRIDGE_SILENCE || f->permit.reports.since ? RETRY : TICK);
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
	f->linked_at = now;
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

static void follow_on_last_known(const struct roster_member *member, void *arg)
{
	json_set(arg, member->name, json_new_object());
}

/* For view_source.members. Confluent stops following for good if its leader is the only member that is left. */
static json *follow_list_members(const struct follow *f)
{
	json *names = json_new_object();

	last_known_members(f->config.member, f->config.rt->identity->bundle, NULL,
		follow_on_last_known, names);
	if (!json_get(names, f->supply.member))
		json_set(names, f->supply.member, json_new_object());
	return names;
}

static bool follow_can_substitute(struct follow *f, const char *name)
{
	const struct roster_member *m = roster_find(member_roster(f->config.member), name);
	CLEANUP(freep) char *status = xasprintf(KEY_STATUS "%s", name);

	if (!m || !m->is_active || orders_stop(f->config.orders, name) ||
		orders_outage(f->config.orders, name))
		return false;
	return followers_can_deploy(
		&f->followers, replica_get(member_replica(f->config.member), status));
}

/* For view_source.substitutes. */
static void follow_find_substitutes(struct follow *f, const json *members, struct bitset *ret)
{
	const json *member;
	uint32_t position = 0;

	if (!orders_stop(f->config.orders, f->supply.member))
		return;
	json_foreach (member, members) {
		if (follow_can_substitute(f, json_name(member)))
			bitset_add(ret, position);
		position++;
	}
}

static void follow_send_view(struct follow *f, const struct db *db, usec_t until)
{
	const struct api_database *database = f->supply.database;
	CLEANUP(json_freep) json *members = follow_list_members(f);
	CLEANUP(bitset_done) struct bitset substitutes = BITSET_INIT;
	const struct view_source source = {
		.db = db,
		.supply = &f->supply,
		.accounts = database_accounts(f->config.database),
		.members = members,
		.substitutes = &substitutes,
		.alone = database->alone ? database->alone(database->arg) : NULL,
		.dropped = f->facts.duty == PERMIT_REMOVED,
	};

	follow_find_substitutes(f, members, &substitutes);
	view_update(f->view, &source);
	while (!(f->sent = view_send(f->view, &source)) && loop_now(f->supply.loop) < until)
		;
	if (!f->sent)
		loop_defer_schedule(f->work);
}

static void follow_supply_view(struct follow *f, usec_t now)
{
	struct api_age age;
	const struct db *db = follow_read(f, &age);
	bool uuid = accounts_uuid(database_accounts(f->config.database), NULL);
	bool starting = now < f->started_at + PERMIT_START;
	bool removed = f->facts.duty == PERMIT_REMOVED;

	f->facts.stale_since = db && age.current ? 0 : usec_max(db ? now - age.age : 0, 1);
	f->facts.cached = db ? db_revision(db) : 0;
	f->facts.nodes = db ? db_node_count(db) : 0;
	f->facts.sent = 0;
	if (db && permit_is_leased(&f->permit, now))
		follow_start_syncs(f, db);
	follow_check_demands(f, now);
	if (!db || follow_is(f, BRIDGE_UNREACHABLE))
		return;
	if (age.current && !uuid && !removed)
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
	if (!age.current && !removed && db_revision(db) < f->facts.bridge.revision) {
		f->sent = true;
		return;
	}
	f->sent = false;
	if (stream_queued(f->link) <= CONGESTED)
		follow_send_view(f, db, now + SLICE);
	if (f->sent)
		f->facts.sent = f->facts.cached;
}

static void follow_send_borrowed(struct follow *f)
{
	json *message;

	if (follow_is(f, BRIDGE_UNREACHABLE) || f->borrow_sent == f->borrow_serial)
		return;
	f->borrow_sent = f->borrow_serial;
	message = message_new("borrow");
	json_set_i64(message, "serial", f->borrow_serial);
	json_set(message, "nodes", json_clone(f->borrowed));
	follow_send(message, f);
}

/* ---- the permit ---- */

/* Finding out that an outage is shared takes a tick and an answer. */
#define GRACE_MIN (3 * TICK)
/* A member that history has as offline for this long has stopped serving, even if clocks differ. */
#define LONG_GONE (600 * USEC_PER_SEC)

static void follow_gather(struct follow *f, usec_t now)
{
	const struct member *member = f->config.member;
	const struct roster_member *self = roster_find(member_roster(member), f->supply.member);
	const usec_t grace = f->config.rt->conf->hardware.grace;
	const usec_t mute_time = permit_mute_time(f->facts.nodes);
	struct permit_facts *facts = &f->facts;
	struct coord_fence fence;

	member_fence(member, &fence);
	facts->now = now;
	facts->grace = grace ? usec_max(grace, GRACE_MIN) : 0;
	/* After a migration the lease of the former etcd may still be valid. */
	facts->lease_end = fence.may_write || fence.moving ? member_lease_end(member) : 0;
	if (!facts->lease_end)
		f->leaseless_at = now;
	/* The guard of an offline member allows it more time while this member has no quorum either. */
	if (now >= f->leaseless_at + TICK + mute_time)
		f->muted_before = now - mute_time;
	facts->registered = self && self->is_active ? self->registered_rev : 0;
	facts->shared_at = failsafe_shared_at(f->failsafe);
	facts->paused = orders_pause(f->config.orders);
	facts->safe_at = facts->paused ? f->ticked_at : facts->shared_at;
	facts->needed = follow_needed(f);
	facts->deploying = servers_watch_is_deploying(f->config.servers);
	if (guard_trouble(f->config.guard))
		facts->guard = PERMIT_GUARD_LOST;
	else if (guard_permits_consoles(f->config.guard))
		facts->guard = PERMIT_GUARD_ARMED;
	else
		facts->guard = PERMIT_GUARD_UNARMED;
}

static void follow_instruct_guard(struct follow *f)
{
	const struct permit *p = &f->permit;
	const usec_t deadline = allow_deadline(&p->allow);

	if (deadline && deadline != f->deadline)
		guard_set_deadline(f->config.guard, deadline);
	else if (!deadline && (f->deadline || f->facts.bridge.closed == p->allow.serial))
		guard_disarm(f->config.guard);
	f->deadline = deadline;
	if (!p->kill)
		return;
	log_warning("hardware", "the guard will kill confluent: %s", permit_kills[p->kill].reason);
	guard_kill(f->config.guard, permit_kills[p->kill].reason);
	/* The end of this connection proves that confluent has ended, also if there is no guard. */
	if (p->sm.state == PERMIT_ORPHANED)
		program_shut_down(f->supply.program, &f->shutdown);
}

static void follow_instruct_bridge(struct follow *f)
{
	const struct permit *p = &f->permit;

	if (p->sm.state == PERMIT_STARTING || follow_is(f, BRIDGE_UNREACHABLE) ||
		allow_equal(&p->allow, &f->allowed))
		return;
	if (!f->allowed.serving)
		f->served_after = f->facts.cached;
	f->allowed = p->allow;
	follow_send(allow_encode(&p->allow), f);
}

static void follow_on_permit_moved(void *arg, const struct sm *sm, int from)
{
	const struct follow *f = arg;

	log_info("hardware", "permit: %s -> %s (%s)", permit_machine.states[from].name, sm_name(sm),
		sm->reason);
	f->supply.closed(sm->state == PERMIT_CLOSED, f->supply.arg);
}

/* For a member that was offline when this agent started. */
static bool follow_went_long_ago(const struct follow *f, const char *member)
{
	const struct history_entry *went =
		history_last_about(f->config.history, HISTORY_OFFLINE, member);
	bool offline = false;

	history_presence(f->config.history, member, &offline);
	return offline && went && went->at < clock_wall() - LONG_GONE;
}

bool follow_may_still_serve(const struct follow *f, const struct roster_member *member)
{
	if (member->since < f->muted_before || history_shutdown(f->config.history, member))
		return false;
	return member->was_seen || !follow_went_long_ago(f, member->name);
}

bool follow_bridge_is_outdated(const struct follow *f)
{
	return !follow_is(f, BRIDGE_UNREACHABLE) && f->facts.bridge.too_old;
}

/* ---- each second ---- */

/* Such a gap between two ticks means that this agent has stood still, and perhaps confluent too. */
#define STANDSTILL (5 * TICK)

/* A bridge that prepares a load may be silent for longer. Ticks are counted, not time: it may have been this agent that stood
 * still. The kernel accepts the new link for a bridge that hangs, which gives its pid. */
static void follow_watch_bridge(struct follow *f, usec_t now)
{
	const usec_t silence = f->facts.bridge_silence;
	const usec_t hang = f->permit.reports.since ? BRIDGE_SILENCE : BRIDGE_HANG;

	f->facts.bridge_silence += TICK;
	if (!follow_is(f, BRIDGE_UNREACHABLE)) {
		if (silence >= (follow_is(f, BRIDGE_FOLLOWING) ? BRIDGE_SILENCE : BRIDGE_HANG))
			follow_unlink(f);
	} else if (*f->config.bridge_pid > 0 && silence >= hang && now >= f->linked_at + hang / 2) {
		log_warning("hardware",
			"the bridge is not responding and will be killed; confluent keeps running");
		(void)kill(*f->config.bridge_pid, SIGKILL);
		follow_unlink(f);
	}
}

static void follow_reopen_consoles(struct follow *f, usec_t now)
{
	const usec_t closing = 3 * USEC_PER_SEC + (usec_t)f->facts.nodes * USEC_PER_MSEC;
	struct overlap_departure d;

	while (overlap_take(&f->overlap, now - closing, &d)) {
		json *reopen = message_new("reopen");

		json_set_str(reopen, "name", d.member);
		json_set_i64(reopen, "since", d.at);
		follow_send(reopen, f);
	}
}

static void follow_tick(struct follow *f, usec_t now)
{
	if (now >= f->ticked_at + STANDSTILL)
		f->facts.awake_since = now;
	f->ticked_at = now;
	f->facts.files_hang = f->facts.bridge.silent && f->config.files_hang(f->config.arg);
	follow_watch_bridge(f, now);
	if (f->permit.sm.state == PERMIT_GRACE || f->permit.sm.state == PERMIT_HOLDING)
		failsafe_poll(f->failsafe, f->facts.cached, now);
	if (follow_is(f, BRIDGE_UNREACHABLE))
		return;
	follow_reopen_consoles(f, now);
	follow_send(message_new("ping"), f);
	view_retry(f->view);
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
	overlap_update(
		&f->overlap, member_roster(f->config.member), f->config.history, f->facts.grace);
	if (now >= f->ticked_at + TICK)
		follow_tick(f, now);
	follow_supply_view(f, now);
	follow_send_borrowed(f);
	follow_gather(f, now);
	permit_decide(&f->permit, &f->facts);
	follow_instruct_guard(f);
	follow_instruct_bridge(f);
	next = usec_min(f->permit.wakeup, f->ticked_at + TICK);
	if (!f->link)
		next = usec_min(next, f->retry_at);
	loop_timer_at(f->timer, next);
	follow_report(f, now);
	program_set_loading(f->supply.program, follow_is(f, BRIDGE_LOADING));
	barrier_changed(f->config.barrier);
	barrier_changed(f->config.pace);
	barrier_changed(f->config.polls);
	f->supply.fed(f->supply.arg);
}

int64_t follow_applied(const struct follow *f)
{
	/* a confluent that was asked to shut down serves nodes until it has closed that connection */
	if (f->permit.sm.state == PERMIT_ORPHANED && !f->shutdown)
		return INT64_MAX;
	return f->permit.confirmed;
}

int64_t follow_needed(const struct follow *f)
{
	int64_t revision = f->satisfied;
	const struct demand *d;

	list_foreach (d, &f->demands, link)
		revision = MIN(revision, d->revision - 1);
	return revision;
}

int64_t follow_withheld(const struct follow *f)
{
	return f->allowed.serving ? f->served_after : INT64_MAX;
}

void follow_asked(struct follow *f, int64_t revision, const json *needs, enum asker asker)
{
	usec_t now = loop_now(f->supply.loop);

	if (revision <= follow_applied(f) && f->permit.sm.state != PERMIT_ORPHANED)
		return;
	if (needs) {
		struct demand *d = xcalloc(1, sizeof(*d));

		*d = (struct demand){.revision = revision,
			.needs = json_clone(needs),
			.expires = now + 2 * f->facts.ttl};
		list_add_tail(&f->demands, &d->link);
	}
	permit_asked(&f->permit, revision, asker, now);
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

	if (f->facts.duty == PERMIT_ON_DUTY || f->facts.duty == PERMIT_SUSPENDED)
		f->facts.duty = consoles ? PERMIT_ON_DUTY : PERMIT_SUSPENDED;
	loop_defer_schedule(f->work);
}

static void follow_borrow(void *self, const json *nodes)
{
	struct follow *f = self;

	json_free(f->borrowed);
	f->borrowed = json_clone(nodes);
	f->borrow_serial++;
	loop_defer_schedule(f->work);
}

static void follow_stop_serving(void *self)
{
	struct follow *f = self;

	if (f->facts.duty != PERMIT_REMOVED)
		f->facts.duty = PERMIT_SHUTS_DOWN;
	loop_defer_schedule(f->work);
}

static void follow_drop_nodes(void *self)
{
	struct follow *f = self;

	f->facts.duty = PERMIT_REMOVED;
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
	if (f->unit_poll)
		worker_forget(f->unit_poll->job);
	program_conn_free(f->shutdown);
	failsafe_free(f->failsafe);
	overlap_done(&f->overlap);
	followers_done(&f->followers);
	loop_defer_free(f->work);
	loop_timer_free(f->timer);
	report_free(f->report);
	report_free(f->warnings);
	json_wipe(f->hello);
	json_free(f->borrowed);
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
	f->started_at = f->unlinked_at = f->since = loop_now(supply->loop);
	f->facts.ttl = f->config.rt->conf->member.ttl;
	permit_init(&f->permit, f->started_at, follow_on_permit_moved, f);
	f->failsafe = failsafe_new(f->config.rt, f->config.member, f->config.channel);
	overlap_init(&f->overlap);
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
		.borrow = follow_borrow,
		.wait_borrowed = follow_wait_borrowed,
		.info = follow_info,
		.trouble = follow_trouble,
		.starting = follow_starting,
		.consoles_closed = follow_consoles_closed,
		.watchdog = follow_watchdog,
		.warning = follow_warning,
		.free = follow_free,
		.self = f,
	};
}
