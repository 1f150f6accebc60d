/*
 * watch: sends the events of events/events.h to a client.
 *
 *     {"operation":"watch"}                                  the present state, then events as they happen
 *     {"operation":"watch","since":R}                        events after that revision, then as they happen
 *     {"operation":"watch","since":R,"run":RUN,"seq":N}      the same after that event, if it is still known
 *
 *     {"event":"waiting","reason":…}                         the agent does not know the state yet
 *     {"event":"resync","reason":…}                          events were missed; the present state follows
 *     {"event":"leader"|"quorum"|"member"|"manager",…}
 *     {"event":"ready","revision":R,"run":RUN,"seq":N,…}     what follows is sent as it happens
 *     {"event":"end","reason":…}                             the last
 *
 * A watcher keeps the number of the last event that it has sent, and sends the following ones as fast as its client
 * reads. Events are not queued for each watcher. All watchers read the window of recent events in struct events; if a
 * client is so slow that its next event has left the window, it gets a "resync".
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>

#include "api/server.h"
#include "command/env.h"
#include "base/text.h"
#include "events/events.h"
#include "io/loop.h"
#include "member/member.h"

#define WATCHERS_MAX 64
/* For members of the read group, so that they can't keep root's programs out. */
#define READERS_MAX (WATCHERS_MAX / 2)

struct watcher {
	struct command *cmd;
	struct events_listener listener;
	struct events_snapshot *snapshot; /* the state that is being sent; NULL: events are */
	size_t at;			  /* the next entry of the snapshot */
	uint64_t seq;			  /* of the last event that was sent */
	uint64_t ready_at;		  /* "ready" follows the event with this number */
	bool begun, ready;
	/* The arguments. */
	bool has_since;
	int64_t since;
	const char *run; /* in the message; NULL: not given */
	uint64_t since_seq;
};

static void watcher_done(void *work)
{
	struct watcher *w = work;

	events_unlisten(&w->listener);
	events_snapshot_put(w->snapshot);
}

static json *watch_frame_new(const char *event, const char *reason)
{
	json *frame = json_new_object();

	json_set_str(frame, "event", event);
	if (reason)
		json_set_str(frame, "reason", reason);
	return frame;
}

static void watch_send(struct watcher *w, json *frame)
{
	api_request_reply(w->cmd->req, frame);
}

void watcher_end(struct command *cmd, const char *reason)
{
	command_reply(cmd, watch_frame_new("end", reason));
}

/* ---- sending ---- */

/* why: events were missed, for this reason; NULL: the client has asked for the state. */
static void watch_begin_snapshot(struct watcher *w, const char *why)
{
	if (why)
		watch_send(w, watch_frame_new("resync", why));
	w->snapshot = events_snapshot_get(w->cmd->env->events);
	w->at = 0;
	w->seq = w->ready_at = events_snapshot_seq(w->snapshot);
	w->ready = false;
}

/* The last revision of which the client has all events. A client that names an event (run and seq) may have missed
 * others of the same revision; if the event is not known here, all events of that revision are sent again. */
static int64_t watch_complete_revision(const struct watcher *w)
{
	return w->run && w->since > 0 ? w->since - 1 : w->since;
}

static void watch_begin(struct watcher *w)
{
	struct events *events = w->cmd->env->events;

	w->begun = true;
	if (!w->has_since) {
		watch_begin_snapshot(w, NULL);
		return;
	}
	w->ready_at = events_seq(events);
	if (w->run && text_eq(w->run, events_run(events)) &&
		(w->since_seq == w->ready_at || events_find(events, w->since_seq + 1)))
		w->seq = w->since_seq;
	else if (!events_after(events, watch_complete_revision(w), &w->seq))
		watch_begin_snapshot(
			w, "the events since that revision are not available on this member");
}

static void watch_send_ready(struct watcher *w)
{
	const struct events *events = w->cmd->env->events;
	json *frame = watch_frame_new("ready", NULL);

	json_set_i64(frame, "revision", events_revision(events));
	json_set_str(frame, "run", events_run(events));
	json_set_u64(frame, "seq", w->seq);
	json_set_str(frame, "leader", events_leader(events));
	json_set_bool(frame, "quorum", events_quorum(events));
	watch_send(w, frame);
	w->ready = true;
}

/* Sends one frame; false: there is nothing to send now. */
static bool watch_send_next(struct watcher *w)
{
	struct events *events = w->cmd->env->events;
	const struct event *event;

	if (w->snapshot) {
		event = events_snapshot_at(w->snapshot, w->at++);
		if (event)
			watch_send(w, event_to_json(event));
		else
			events_snapshot_put(TAKE(w->snapshot));
		return true;
	}
	if (!w->ready && w->seq >= w->ready_at) {
		watch_send_ready(w);
		return true;
	}
	if (w->seq == events_seq(events))
		return false;
	event = events_find(events, w->seq + 1);
	if (event) {
		watch_send(w, event_to_json(event));
		w->seq++;
	} else {
		watch_begin_snapshot(
			w, "events were dropped, because this client reads too slowly");
	}
	return true;
}

static void watch_step(struct command *cmd)
{
	struct watcher *w = cmd->work;
	struct loop *loop = cmd->env->rt->loop;
	usec_t until = loop_now(loop) + COMMAND_SLICE;

	loop_doing(loop, "watch");
	if (!events_run(cmd->env->events))
		return;
	if (!w->begun)
		watch_begin(w);
	while (!command_congested(cmd, watch_step)) {
		if (!watch_send_next(w))
			return;
		if (loop_now(loop) >= until) {
			command_later(cmd, watch_step);
			return;
		}
	}
}

/* ---- callbacks ---- */

static void watch_on_event(const struct event *event UNUSED, void *arg)
{
	command_later(arg, watch_step);
}

static void watch_on_begun(void *arg)
{
	command_later(arg, watch_step);
}

static void watch_on_ended(void *arg)
{
	watcher_end(arg, COMMANDS_MEMBERSHIP_CHANGED);
}

/* ---- the command ---- */

static int watch_parse(struct watcher *w, const json *message, struct err *err)
{
	int rc = json_i64(message, "since", &w->since, err);

	w->has_since = rc == 0;
	if (rc == -ENOENT)
		return 0;
	if (rc < 0)
		return rc;
	if (w->since < 0)
		return err_set(err, -ERANGE, "'since' must not be negative");
	rc = json_str_or(message, "run", NULL, &w->run, err);
	if (rc == 0)
		rc = json_u64_or(message, "seq", 0, &w->since_seq, err);
	return rc;
}

static void watch_send_waiting(struct watcher *w)
{
	const char *trouble = member_trouble(w->cmd->env->parts->member);

	watch_send(w, watch_frame_new("waiting",
			      trouble ? trouble : "the database is still being read from etcd"));
}

static bool watch_too_many(const struct command *cmd)
{
	const struct commands *c = cmd->commands;
	enum api_access access = api_request_peer(cmd->req)->access;
	if (access == API_READ && commands_watchers(c, API_READ) >= READERS_MAX)
		return true;
	return commands_watchers(c, API_READ) + commands_watchers(c, API_FULL) >= WATCHERS_MAX;
}

void command_watch(struct command *cmd, const json *message)
{
	struct events *events = cmd->env->events;
	struct watcher *w;
	struct err err = {""};

	if (cmd->env->rt->stopping) {
		watcher_end(cmd, COMMANDS_STOPPING);
		return;
	}
	if (watch_too_many(cmd)) {
		command_fail(cmd, "too many clients are watching (at most 64, or 32 read-only): "
				  "stop one of them");
		return;
	}
	w = command_work(cmd, sizeof(*w), watcher_done);
	cmd->watches = true;
	cmd->ends_with_member = false; /* see watch_on_ended() */
	w->cmd = cmd;
	w->listener = (struct events_listener){
		.fn = watch_on_event, .begun = watch_on_begun, .ended = watch_on_ended, .arg = cmd};
	list_init(&w->listener.link);
	if (watch_parse(w, message, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	cmd->ends_with_client = true;
	events_listen(events, &w->listener);
	if (!events_run(events))
		watch_send_waiting(w);
	command_later(cmd, watch_step);
}
