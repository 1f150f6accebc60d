/*
 * Events that have a hook go into a queue (events/hooks_queue.h), which finds and runs the
 * programs.
 *
 * Quorum has its own queue: what has to stop when this member is cut off can't wait for other
 * programs, because other members take over its nodes meanwhile.
 *
 * A program that fails, hangs or writes without end harms only its own run. The result is logged
 * and kept for `show -v`.
 */
#include "config.h"
#include "events/hooks.h"

#include "base/mem.h"
#include "base/text.h"
#include "events/events.h"
#include "events/hooks_queue.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "identity/runtime.h"

struct hooks {
	const struct runtime *rt;
	struct events *events;
	struct events_listener listener;
	bool started; /* the `started` event was queued */
	struct hooks_queue *quorum, *others;
	struct hooks_refused refused;
	struct hooks_results results;
};

/* ---- which events have a hook ---- */

static void hooks_on_event(const struct event *event, void *arg)
{
	struct hooks *h = arg;
	const char *self = h->rt->identity->name;
	bool was = text_eq(event->from, self);
	bool is = text_eq(event->to, self);

	if (h->rt->stopping)
		return;
	switch (event->kind) {
	case EVENT_LEADER:
		if (was || is)
			hooks_queue_add(h->others, is ? "leader" : "follower", event);
		break;
	case EVENT_QUORUM:
		if (!event->first)
			hooks_queue_add(
				h->quorum, event->on ? "quorum-regained" : "quorum-lost", event);
		break;
	case EVENT_MEMBER:
		if (!event->first && event->on != event->was_on && !text_eq(event->name, self))
			hooks_queue_add(
				h->others, event->on ? "member-online" : "member-offline", event);
		break;
	case EVENT_MANAGER:
		if (was)
			hooks_queue_add(h->others, "manager-lost", event);
		if (is)
			hooks_queue_add(h->others, "manager-gained", event);
		break;
	}
}

/* The first state was published. A member that has lost all its nodes while its agent was not
 * running learns that from this event only. */
static void hooks_on_begun(void *arg)
{
	struct hooks *h = arg;
	struct event event = {
		.kind = EVENT_QUORUM,
		.revision = events_revision(h->events),
		.wall = clock_wall(),
		.name = "",
		.from = "",
		.to = "",
	};

	if (!h->started && !h->rt->stopping)
		hooks_queue_add(h->others, "started", &event);
	h->started = true;
}

/* ---- new and free ---- */

struct hooks *hooks_new(const struct runtime *rt, struct events *events)
{
	struct hooks *h = xcalloc(1, sizeof(*h));

	h->rt = rt;
	h->events = events;
	h->listener =
		(struct events_listener){.fn = hooks_on_event, .begun = hooks_on_begun, .arg = h};
	hooks_refused_init(&h->refused);
	hooks_results_init(&h->results);
	h->quorum = hooks_queue_new(rt, events, &h->refused, &h->results);
	h->others = hooks_queue_new(rt, events, &h->refused, &h->results);
	events_listen(events, &h->listener);
	return h;
}

void hooks_free(struct hooks *h)
{
	if (!h)
		return;
	events_unlisten(&h->listener);
	hooks_queue_free(h->quorum);
	hooks_queue_free(h->others);
	hooks_results_done(&h->results);
	hooks_refused_done(&h->refused);
	free(h);
}

void hooks_to_json(const struct hooks *h, json *answer)
{
	json *one = json_set(answer, "hooks", json_new_object());
	const char *running = hooks_queue_running(h->quorum);

	if (!running)
		running = hooks_queue_running(h->others);
	if (running)
		json_set_str(one, "running", running);
	else
		json_set_null(one, "running");
	json_set_number(one, "waiting",
		(int64_t)(hooks_queue_waiting(h->quorum) + hooks_queue_waiting(h->others)));
	json_set_number(one, "dropped",
		(int64_t)(hooks_queue_dropped(h->quorum) + hooks_queue_dropped(h->others)));
	json_set(one, "refused", hooks_refused_to_json(&h->refused));
	json_set(one, "last", hooks_results_to_json(&h->results));
}

struct hooks_failures *hooks_failures(struct hooks *h)
{
	return &h->results.failures;
}

usec_t hooks_delay(const struct hooks *h)
{
	return usec_max(hooks_queue_delay(h->quorum), hooks_queue_delay(h->others));
}
