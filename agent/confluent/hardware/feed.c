#include "config.h"
#include "hardware/feed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/database.h"
#include "base/buf.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/sm.h"
#include "hardware/feed_exchange.h"
#include "hardware/program.h"
#include "io/clock.h"
#include "io/loop.h"
#include "log/report.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "plan/plan.h"

#define WINDOW		50 /* requests ahead of their answers */
#define SLICE		(4 * USEC_PER_MSEC)
#define LOOK		32 /* nodes between two looks at the clock */
#define RETRY_MIN	(250 * USEC_PER_MSEC)
#define RETRY_MAX	(8 * USEC_PER_SEC)
#define ARM_AGAIN	USEC_PER_SEC
#define ARM_PATIENCE	(3 * USEC_PER_SEC)
#define START_PATIENCE	(3 * USEC_PER_SEC)
#define SHUTDOWN_TIME	(5 * USEC_PER_SEC)
#define FEED_WAIT_KNOWN (10 * USEC_PER_SEC)
/* For a node that this member does not manage: who has sent the request may know more than this member's copy. */
#define FEED_WAIT_UNKNOWN (3 * USEC_PER_SEC)

enum feed_consoles { FEED_UNDECIDED, FEED_OFF, FEED_ON };

struct feed {
	struct supply_config config;
	struct feed_exchange x;
	struct list writes; /* of what the program has found */
	unsigned n_writes;
	struct list requests; /* under way, in the order of their answers */
	struct program_conn *conn;
	struct program_conn *closing; /* has asked the program to shut down */
	struct loop_defer *work;
	struct loop_timer *timer; /* for what comes next */
	struct loop_timer *retry; /* connects again, or gives up waiting for a shutdown */
	usec_t delay;		  /* before the next attempt to connect */
	bool missing;		  /* the last attempt to connect has failed */
	bool not_set_up;	  /* because no program is set up here */
	bool complete;		  /* the database has no change that was not looked at */
	enum feed_consoles consoles, wanted; /* wanted: by feed_set_consoles(), since `decided` */
	usec_t decided;
	bool dropped; /* feed_drop_nodes() was called */
	bool armed;   /* the guard is */
	bool shut;    /* the program was shut down since consoles are off */
	bool clean;   /* it has no consoles since then */
	struct report *report, *notes;
	char reported[ERR_TEXT_MAX];
	struct err trouble; /* of the connection; "": none */

	const char *state; /* for feed_info() */
	usec_t since;
	char reason[SM_REASON_MAX];
};

/* ---- keeping what the program has found ---- */

/*
 * Writes what the program on this server has found, such as the keys of devices that it has pinned, into the
 * database. A value that somebody has set there is never replaced.
 */

#define WRITES_MAX 64 /* under way */

struct feed_write {
	struct list link;
	struct feed *feed;
	struct feed_found *found;
	struct api_write *write;
};

static void feed_write_free(struct feed_write *w)
{
	list_del(&w->link);
	w->feed->n_writes--;
	feed_found_free(w->found);
	free(w);
}

static void feed_keep_note(const struct feed *feed, const struct feed_found *found, const char *why)
{
	struct err text = {""};

	err_set(&text, 0, "%s of %s was discovered by the hardware program, and is %s%s",
		found->name, found->node, why ? "not in the database yet: " : "in the database now",
		why ? why : "");
	report_change(feed->notes, why, text.text);
}

static void feed_on_written(int rc, const char *why, struct plan *plan UNUSED, void *arg)
{
	struct feed_write *w = arg;

	feed_keep_note(w->feed, w->found, rc < 0 ? why : NULL);
	feed_write_free(w);
}

/* Takes `found`. */
static void feed_keep_write(struct feed *feed, const struct db *db, struct feed_found *found)
{
	const struct plan_change change = {
		.name = found->name, .how = PLAN_UNSET, .value = found->text};
	struct feed_write *w;
	struct db_value value;
	struct plan *plan;
	uint32_t node;
	struct err err = {""};
	bool needed = db_node_find(db, found->node, &node) &&
		      !db_node_value(db, node, found->name, &value);
	int rc = needed ? plan_new_node_set(&plan, db, NULL, found->node, &change, 1, &err) : 0;

	if (rc < 0)
		feed_keep_note(feed, found, err.text);
	if (!needed || rc < 0) {
		feed_found_free(found);
		return;
	}
	w = xcalloc(1, sizeof(*w));
	w->feed = feed;
	w->found = found;
	list_add_tail(&feed->writes, &w->link);
	feed->n_writes++;
	w->write =
		feed->config.database->write(plan, feed_on_written, w, feed->config.database->arg);
}

/* Takes what was found. What can't be written now will be found again. */
static void feed_keep_take(struct feed *feed)
{
	struct api_age age;
	const struct db *db = feed->config.database->read(&age, NULL, feed->config.database->arg);
	struct feed_found *found;

	while ((found = feed_exchange_found(&feed->x))) {
		const struct feed_node *node = feed_nodes_find(&feed->x.nodes, found->node);
		bool borrowed = node && node->only_borrowed;

		if (db && age.current && !borrowed && feed->n_writes < WRITES_MAX)
			feed_keep_write(feed, db, found);
		else
			feed_found_free(found);
	}
}

/* ---- what the program says ---- */

static void feed_on_frame(const struct frame *frame, void *arg)
{
	struct feed *feed = arg;
	struct feed_request *request = list_first(&feed->requests, struct feed_request, link);
	CLEANUP(json_wipep) json *message = NULL;

	feed->missing = feed->not_set_up = false;
	feed->delay = RETRY_MIN;
	if (*feed->trouble.text)
		feed->config.troubled(feed->config.arg);
	err_clear(&feed->trouble);
	if (!request || frame->type != FRAME_JSON ||
		json_parse(frame->body, frame->len, &message, NULL) < 0)
		return;
	if (!json_get(message, "_requestdone")) {
		feed_exchange_frame(&feed->x, request, message);
		return;
	}
	feed_exchange_end(&feed->x, request, loop_now(feed->config.loop));
	loop_defer_schedule(feed->work);
}

/* Everything is compared again after the next connection. */
static void feed_disconnect(struct feed *feed)
{
	struct feed_request *request;

	program_conn_free(TAKE(feed->conn));
	program_conn_free(TAKE(feed->closing));
	while ((request = list_first(&feed->requests, struct feed_request, link)))
		feed_request_free(&feed->x, request);
	feed_exchange_lost(&feed->x);
}

static void feed_connect_later(struct feed *feed)
{
	feed_disconnect(feed);
	loop_timer_after(feed->retry, feed->delay);
	feed->delay = usec_min(2 * feed->delay, RETRY_MAX);
	loop_defer_schedule(feed->work);
	feed->config.troubled(feed->config.arg);
}

static void feed_on_closed(int rc, const char *why, void *arg)
{
	struct feed *feed = arg;

	feed->missing = true;
	feed->not_set_up = rc == -ENOPKG;
	if (!feed->closing && rc == -ENOPKG)
		err_set(&feed->trouble, rc,
			"no hardware program is set up here (collective hardware enable)");
	else if (!feed->closing)
		err_set(&feed->trouble, rc, "cannot reach the hardware program: %s", why);
	feed_connect_later(feed);
}

static void feed_on_retry(void *arg)
{
	static const struct program_ops ops = {.frame = feed_on_frame, .closed = feed_on_closed};
	struct feed *feed = arg;

	if (feed->conn) {
		/* it did not shut down */
		feed_connect_later(feed);
		return;
	}
	feed->conn = program_conn_new_own(feed->config.program, &ops, feed);
	loop_defer_schedule(feed->work);
}

/* ---- consoles ---- */

/* feed->conn notices the end of the program. */
static void feed_shut_down(struct feed *feed)
{
	feed->shut = true;
	program_shut_down(feed->config.program, &feed->closing);
	loop_timer_after(feed->retry, SHUTDOWN_TIME);
}

/* Sees to it that the program has no consoles. False: it is being shut down. */
static bool feed_end_consoles(struct feed *feed)
{
	struct feed_count count;

	feed_nodes_set_consoles(&feed->x.nodes, false);
	if (feed->closing)
		return false;
	/* a program that does not shut down, or does not forget its nodes, loses the consoles one by one */
	if (feed->clean || !feed->x.nodes.listed || (feed->shut && feed->x.under_way > 0))
		return true;
	feed_nodes_count(&feed->x.nodes, &count);
	if (count.consoles > 0 && !feed->shut) {
		feed_shut_down(feed);
		return false;
	}
	if (count.consoles > 0)
		return true;
	feed->clean = true;
	feed->armed = false;
	if (feed->config.guard)
		feed->config.guard->disarm(feed->config.guard->arg);
	return true;
}

/* False: wait. If the program has consoles, they are those of the agent's last run, and stay as they are until it is known
 * which ones are still this member's: others may have nodes that an old copy of the database gives to this one. */
static bool feed_begin_consoles(struct feed *feed, const struct api_age *age)
{
	const struct feed_guard *guard = feed->config.guard;

	/* a server without a program has no guard either; the list of its nodes is the first that a program is asked for */
	if (feed->x.nodes.consoles || !feed->x.nodes.listed)
		return true;
	if (!age->current)
		return false;
	feed->armed = feed->armed || !guard || guard->arm(guard->arg);
	feed_nodes_set_consoles(&feed->x.nodes, feed->armed);
	return feed->armed || loop_now(feed->config.loop) >= usec_add(feed->decided, ARM_PATIENCE);
}

static void feed_set_consoles(void *self, bool consoles)
{
	struct feed *feed = self;
	enum feed_consoles wanted = consoles ? FEED_ON : FEED_OFF;

	if (feed->wanted != wanted) {
		feed->wanted = wanted;
		feed->decided = loop_now(feed->config.loop);
	}
	if (feed->consoles != wanted || feed->x.nodes.consoles != consoles)
		loop_defer_schedule(feed->work);
}

/* False: wait. An agent that has just started has no quorum, but will have it in a moment, if etcd answers. */
static bool feed_decide(struct feed *feed)
{
	usec_t patience = usec_add(feed->decided, START_PATIENCE);

	if (feed->consoles == feed->wanted)
		return feed->wanted != FEED_UNDECIDED;
	if (feed->consoles == FEED_UNDECIDED && feed->wanted == FEED_OFF &&
		loop_now(feed->config.loop) < patience) {
		loop_timer_at(feed->timer, patience);
		return false;
	}
	feed->consoles = feed->wanted;
	feed->shut = feed->clean = false;
	return true;
}

/* ---- work ---- */

static int feed_send(struct feed *feed, struct feed_request *request, struct err *err)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(FRAME_REQUEST_MAX);
	int rc = json_print(request->message, &text);

	json_wipe(TAKE(request->message));
	list_add_tail(&feed->requests, &request->link);
	if (rc < 0)
		return err_set(err, rc, "a node has too many attributes");
	return program_conn_send(feed->conn, FRAME_JSON, text.data, text.len, err);
}

static void feed_exchange_work(struct feed *feed, const struct feed_source *source, usec_t until)
{
	struct feed_request *request;
	struct err err = {""};

	while (feed->x.under_way < WINDOW) {
		usec_t now = loop_now(feed->config.loop);
		enum feed_step step;

		if (now >= until) {
			loop_defer_schedule(feed->work);
			return;
		}
		step = feed_exchange_next(&feed->x, source, now, &request);
		if (step == FEED_WAIT)
			return;
		if (step == FEED_SEND && feed_send(feed, request, &err) < 0) {
			feed->trouble = err;
			feed_connect_later(feed);
			return;
		}
	}
}

/* Logs the present trouble, unless it is about nothing: a server without nodes needs no program, and a site may do
 * without one. */
static void feed_report(struct feed *feed)
{
	const char *text = *feed->trouble.text ? feed->trouble.text : feed->x.trouble.text;
	struct feed_count count;

	if (text_eq(text, feed->reported) || (*text && feed->not_set_up))
		return;
	feed_nodes_count(&feed->x.nodes, &count);
	if (*text && count.wanted == 0)
		return;
	snprintf(feed->reported, sizeof(feed->reported), "%s", text);
	report_change(
		feed->report, *text, *text ? text : "the hardware program is responding again");
}

/* Takes over what has changed in the database. False: there is more. */
static bool feed_look(struct feed *feed, const struct db *db, usec_t until)
{
	const struct loop *loop = feed->config.loop;

	feed->complete = false;
	while (!feed_nodes_look(&feed->x.nodes, db, loop_now(loop), LOOK)) {
		if (loop_now(loop) >= until)
			return false;
	}
	feed->complete = true;
	return true;
}

static bool feed_is_alone(const struct feed *feed)
{
	const struct api_database *database = feed->config.database;

	return !feed->dropped && database->alone && database->alone(database->arg);
}

static void feed_on_work(void *arg)
{
	struct feed *feed = arg;
	const struct supply_config *config = &feed->config;
	struct feed_source source = {.open = config->open, .arg = config->arg};
	usec_t until = loop_now(config->loop) + SLICE, next;
	struct api_age age;
	bool ready;

	loop_doing(config->loop, "feeding");
	source.db = config->database->read(&age, NULL, config->database->arg);
	if (!source.db || !feed_decide(feed))
		return;
	feed_nodes_set_alone(&feed->x.nodes, feed_is_alone(feed));
	if (!feed_look(feed, source.db, until)) {
		loop_defer_schedule(feed->work);
		return;
	}
	feed_report(feed);
	ready = feed->consoles == FEED_ON ? feed_begin_consoles(feed, &age)
					  : feed_end_consoles(feed);
	if (feed->conn && ready)
		feed_exchange_work(feed, &source, until);
	feed_keep_take(feed);
	if (feed->x.news) {
		feed->x.news = false;
		config->fed(config->arg);
	}
	next = feed->conn && ready ? feed_exchange_wakeup(&feed->x) : USEC_NEVER;
	if (feed->consoles == FEED_ON && feed->x.nodes.listed && !feed->x.nodes.consoles)
		next = usec_min(next, loop_now(config->loop) + ARM_AGAIN);
	loop_timer_at(feed->timer, next);
}

static void feed_changed(void *self)
{
	struct feed *feed = self;

	loop_defer_schedule(feed->work);
}

static void feed_drop_nodes(void *self)
{
	struct feed *feed = self;

	if (feed->dropped)
		return;
	feed->dropped = true;
	feed_nodes_drop(&feed->x.nodes);
	loop_defer_schedule(feed->work);
}

/* ---- for requests ---- */

static usec_t feed_node_wait(struct feed *feed, const char *name)
{
	const struct feed_node *node = feed_nodes_find(&feed->x.nodes, name);

	if (node && (node->fed || node->foreign))
		return 0;
	feed_exchange_hurry(&feed->x, name);
	return node && feed_node_wanted(node) ? FEED_WAIT_KNOWN : FEED_WAIT_UNKNOWN;
}

static usec_t feed_wait(void *self, const char *path)
{
	struct feed *feed = self;
	const char *range = text_after(path, "/noderange/"), *one = text_after(path, "/nodes/");
	const char *text = range ? range : one;
	CLEANUP(freep) char *part = text ? xstrndup(text, strcspn(text, "/")) : NULL;
	struct noderange_names names;
	usec_t wait = 0;

	/* without the program, an error comes sooner */
	if (!part || !*part || feed->missing || feed->closing)
		return 0;
	if (one)
		return feed_node_wait(feed, part);
	if (noderange_expand(part, &names, NULL) < 0)
		return 0;
	for (size_t i = 0; i < names.n; i++)
		wait = usec_max(wait, feed_node_wait(feed, names.at[i]));
	noderange_names_done(&names);
	return wait;
}

static void feed_borrow(void *self, const json *nodes)
{
	struct feed *feed = self;
	struct api_age age;
	const struct db *db = feed->config.database->read(&age, NULL, feed->config.database->arg);

	feed_nodes_borrow(&feed->x.nodes, db, db && !feed->dropped ? nodes : NULL);
	loop_defer_schedule(feed->work);
}

static usec_t feed_wait_borrowed(void *self)
{
	struct feed *feed = self;
	usec_t wait = 0;

	for (size_t i = 0; i < feed->x.nodes.n_borrowed; i++)
		wait = usec_max(wait, feed_node_wait(feed, feed->x.nodes.borrowed[i]->name));
	return wait;
}

/* ---- for people ---- */

static const char *feed_trouble(void *self)
{
	const struct feed *feed = self;

	return feed->missing && *feed->trouble.text ? feed->trouble.text : NULL;
}

static const char *feed_warning(void *self)
{
	const struct feed *feed = self;

	return feed->x.nodes.unreadable ? feed->x.unreadable.text : NULL;
}

static void feed_info(void *self, struct sm_info *ret)
{
	struct feed *feed = self;
	struct feed_count count;
	const char *state = "fed";

	feed_nodes_count(&feed->x.nodes, &count);
	if (feed->consoles == FEED_UNDECIDED || !feed->complete)
		state = "waiting";
	else if (feed->missing || !feed->conn)
		state = "unreachable";
	else if (count.fed < count.wanted || !feed->x.nodes.listed)
		state = "feeding";
	if (state != feed->state) {
		feed->state = state;
		feed->since = loop_now(feed->config.loop);
	}
	snprintf(feed->reason, sizeof(feed->reason),
		"%zu of %zu nodes are in the hardware program%s%s", count.fed, count.wanted,
		feed->x.nodes.consoles ? "" : ", without consoles",
		count.foreign ? "; it also has nodes that no member has given it" : "");
	*ret = (struct sm_info){
		.machine = "hardware",
		.state = state,
		.reason = feed->reason,
		.trouble = *feed->trouble.text ? feed->trouble.text : feed->x.trouble.text,
		.since = feed->since,
		.next_wakeup = loop_timer_due(feed->timer),
	};
	if (feed->not_set_up) {
		ret->reason = "no hardware program is set up here";
		ret->trouble = "";
	}
}

/* ---- life ---- */

static void feed_on_note(bool bad, const char *text, void *arg)
{
	struct feed *feed = arg;

	report_change(feed->notes, bad, text);
}

static void feed_free(void *self)
{
	struct feed *feed = self;
	struct feed_write *w;

	feed_disconnect(feed);
	while ((w = list_first(&feed->writes, struct feed_write, link))) {
		feed->config.database->forget(w->write, feed->config.database->arg);
		feed_write_free(w);
	}
	feed_exchange_done(&feed->x);
	loop_defer_free(feed->work);
	loop_timer_free(feed->timer);
	loop_timer_free(feed->retry);
	report_free(feed->report);
	report_free(feed->notes);
	free(feed);
}

struct supply feed_new(const struct supply_config *config, void *arg UNUSED)
{
	struct feed *feed = xcalloc(1, sizeof(*feed));
	struct hash_key key;

	random_bytes(&key, sizeof(key));
	feed->config = *config;
	feed->delay = RETRY_MIN;
	feed->report = report_new(config->loop, "hardware", 0);
	feed->notes = report_new(config->loop, "hardware", 0);
	feed_exchange_init(&feed->x, config->member, &key);
	feed->x.note = feed_on_note;
	feed->x.arg = feed;
	list_init(&feed->writes);
	list_init(&feed->requests);
	feed->work = loop_low_priority_new(config->loop, feed_on_work, feed);
	feed->timer = loop_timer_new(config->loop, "feeding", feed_changed, feed);
	feed->retry = loop_timer_new(config->loop, "feeding, connection", feed_on_retry, feed);
	feed->since = loop_now(config->loop);
	loop_timer_after(feed->retry, 0);
	return (struct supply){
		.changed = feed_changed,
		.set_consoles = feed_set_consoles,
		.drop_nodes = feed_drop_nodes,
		.wait = feed_wait,
		.borrow = feed_borrow,
		.wait_borrowed = feed_wait_borrowed,
		.info = feed_info,
		.trouble = feed_trouble,
		.warning = feed_warning,
		.free = feed_free,
		.self = feed,
	};
}
