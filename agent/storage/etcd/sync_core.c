#include "config.h"
#include "etcd/sync_core.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/macros.h"

#define PAUSE_MIN (100 * USEC_PER_MSEC)
#define PAUSE_MAX (2 * USEC_PER_SEC)
/* A watch that lasted so long counts as a success: the next pause is short again. */
#define LONG_ENOUGH (5 * USEC_PER_SEC)

static void sync_core_act(struct etcd_sync_core *core, enum etcd_sync_action_kind kind,
	int64_t revision, int64_t limit)
{
	size_t at = (core->first + core->n) % ETCD_SYNC_ACTIONS_MAX;

	assert(core->n < ETCD_SYNC_ACTIONS_MAX);
	core->actions[at] =
		(struct etcd_sync_action){.kind = kind, .revision = revision, .limit = limit};
	core->n++;
}

bool etcd_sync_core_next(struct etcd_sync_core *core, struct etcd_sync_action *ret)
{
	if (!core->n)
		return false;
	*ret = core->actions[core->first];
	core->first = (core->first + 1) % ETCD_SYNC_ACTIONS_MAX;
	core->n--;
	return true;
}

/* The time within which the watch must deliver something. A backlog may come first. */
static usec_t sync_core_delivery_time(const struct etcd_sync_core *core)
{
	int64_t behind = MAX(core->wanted - core->applied, 0);

	if (core->told_live)
		return ETCD_SYNC_ECHO;
	return behind < ETCD_SYNC_BEHIND
		       ? ETCD_SYNC_ECHO + behind * (ETCD_SYNC_BACKLOG / ETCD_SYNC_BEHIND)
		       : ETCD_SYNC_ECHO + ETCD_SYNC_BACKLOG;
}

static void sync_core_expect(struct etcd_sync_core *core, int64_t revision)
{
	sync_core_act(core, ETCD_SYNC_DO_EXPECT, revision, 0);
	core->actions[(core->first + core->n - 1) % ETCD_SYNC_ACTIONS_MAX].within =
		sync_core_delivery_time(core);
}

static void PRINTF_LIKE(4, 5) sync_core_move(
	struct etcd_sync_core *core, usec_t now, enum etcd_sync_state state, const char *fmt, ...)
{
	va_list ap;

	core->state = state;
	core->since = now;
	va_start(ap, fmt);
	vsnprintf(core->reason, sizeof(core->reason), fmt, ap);
	va_end(ap);
}

/* splitmix64 by Sebastiano Vigna, public domain. */
static uint64_t sync_core_random(struct etcd_sync_core *core)
{
	uint64_t z = core->random += 0x9e3779b97f4a7c15;

	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
	z = (z ^ z >> 27) * 0x94d049bb133111eb;
	return z ^ z >> 31;
}

/* Doubles with each failure in a row. Half of it is random, so that many agents do not retry at the
 * same moment. */
static usec_t sync_core_pause_length(struct etcd_sync_core *core)
{
	usec_t pause = PAUSE_MIN;

	for (unsigned i = 0; i < core->attempts && pause < PAUSE_MAX; i++)
		pause *= 2;
	pause = usec_min(pause, PAUSE_MAX);
	core->attempts++;
	return pause / 2 + (usec_t)(sync_core_random(core) % (uint64_t)(pause / 2 + 1));
}

static void sync_core_list(struct etcd_sync_core *core, usec_t now, const char *reason)
{
	core->listing = 0;
	core->wake_at = USEC_NEVER;
	core->listings++;
	sync_core_move(core, now, ETCD_SYNC_LISTING, "%s", reason);
	sync_core_act(core, ETCD_SYNC_DO_LIST, 0, core->page);
}

static void sync_core_watch(
	struct etcd_sync_core *core, usec_t now, bool resumed, const char *reason)
{
	core->resumed = resumed;
	core->probe = true;
	core->checking = false;
	core->wanted = ETCD_SYNC_UNKNOWN;
	core->quiet = ETCD_SYNC_QUIET;
	core->begun = core->applied;
	core->failed = 0;
	core->wake_at = USEC_NEVER;
	if (resumed)
		core->resumptions++;
	sync_core_move(core, now, ETCD_SYNC_OPENING, "%s", reason);
	sync_core_act(core, ETCD_SYNC_DO_WATCH, core->applied + 1, 0);
}

static void sync_core_tell_lost(struct etcd_sync_core *core)
{
	if (!core->told_live)
		return;
	core->told_live = false;
	/* the revision to reach before the next `live` has to be determined again */
	core->wanted = ETCD_SYNC_UNKNOWN;
	core->quiet = ETCD_SYNC_QUIET;
	sync_core_act(core, ETCD_SYNC_TELL_LOST, 0, 0);
}

/* Reports `live` if the snapshot has everything up to `wanted`. */
static void sync_core_tell_live(struct etcd_sync_core *core)
{
	if (core->told_live || core->probe || core->applied < core->wanted)
		return;
	core->told_live = true;
	sync_core_act(core, ETCD_SYNC_TELL_LIVE, core->applied, 0);
}

static void sync_core_caught_up(struct etcd_sync_core *core, usec_t now)
{
	if (core->told_live)
		return;
	sync_core_tell_live(core);
	if (core->told_live)
		sync_core_move(core, now, ETCD_SYNC_LIVE, "caught up");
}

/* True: the revision to reach is known and not reached yet. */
static bool sync_core_catching_up(const struct etcd_sync_core *core)
{
	return !core->told_live && !core->probe && core->wanted != ETCD_SYNC_UNKNOWN;
}

/* When to check the watch if it delivers nothing. */
static usec_t sync_core_next_check(const struct etcd_sync_core *core, usec_t now)
{
	return now + (sync_core_catching_up(core) ? core->quiet : core->silence);
}

/* Drops everything under way; a listing or a watch follows the pause. */
static void sync_core_wait(
	struct etcd_sync_core *core, usec_t now, bool list_next, const char *reason)
{
	sync_core_act(core, ETCD_SYNC_DO_DROP, 0, 0);
	core->list_next = list_next;
	core->checking = false;
	core->wake_at = now + sync_core_pause_length(core);
	sync_core_move(core, now, ETCD_SYNC_WAITING, "%s", reason);
	sync_core_tell_lost(core);
}

static void sync_core_list_again(struct etcd_sync_core *core, usec_t now, const char *reason)
{
	sync_core_act(core, ETCD_SYNC_DO_DROP, 0, 0);
	core->checking = false;
	sync_core_list(core, now, reason);
	sync_core_tell_lost(core);
}

static void sync_core_check(struct etcd_sync_core *core)
{
	core->checking = true;
	core->asked = core->applied;
	core->wake_at = USEC_NEVER;
	sync_core_act(core, ETCD_SYNC_DO_CHECK, core->probe ? core->applied : 0, 0);
}

static void sync_core_compare(struct etcd_sync_core *core)
{
	core->checking = true;
	core->asked = core->applied;
	core->wake_at = USEC_NEVER;
	core->quiet = usec_min(2 * core->quiet, ETCD_SYNC_QUIET_MAX);
	sync_core_act(core, ETCD_SYNC_DO_COMPARE, core->applied, 0);
}

void etcd_sync_core_init(struct etcd_sync_core *core, usec_t now, usec_t silence, int64_t page,
	int64_t known, uint64_t seed)
{
	*core = (struct etcd_sync_core){
		.silence = silence ? silence : ETCD_SYNC_SILENCE,
		.page = page ? page : ETCD_SYNC_PAGE,
		.page_max = page ? page : ETCD_SYNC_PAGE,
		.applied = known,
		.random = seed,
		.wake_at = USEC_NEVER,
	};
	if (known > 0)
		sync_core_watch(core, now, true, "starting from the cached revision");
	else
		sync_core_list(core, now, "started");
}

static void sync_core_on_page(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (core->state != ETCD_SYNC_LISTING)
		return;
	if (!core->listing) {
		core->listing = input->revision;
		core->list_sent = input->sent_at;
		core->keys = 0;
	}
	core->keys += input->keys;
	if (now - input->sent_at < ETCD_SYNC_PAGE_QUICK)
		core->page = MIN(2 * core->page, core->page_max);
	if (input->more) {
		sync_core_act(core, ETCD_SYNC_DO_LIST, core->listing, core->page);
		return;
	}
	core->page = core->page_max;
	core->applied = core->listing;
	core->current_at = core->list_sent;
	sync_core_act(core, ETCD_SYNC_TELL_END, core->applied, 0);
	sync_core_watch(core, now, false, "listed");
}

static void sync_core_on_page_failed(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (core->state != ETCD_SYNC_LISTING)
		return;
	if (input->failure == ETCD_SYNC_TOO_LARGE && core->page > 1) {
		core->page = MAX(core->page / 2, 1);
		sync_core_act(core, ETCD_SYNC_DO_LIST, core->listing, core->page);
		return;
	}
	/* the pages listed so far remain valid, unless their revision was compacted */
	if (input->failure == ETCD_SYNC_VOID)
		core->listing = 0;
	else
		core->page = MAX(core->page / 4, 1);
	sync_core_wait(core, now, true, input->reason);
}

int64_t etcd_sync_core_backlog_max(const struct etcd_sync_core *core)
{
	return core->resumed ? MAX(ETCD_SYNC_BEHIND, core->keys / ETCD_SYNC_CHANGES) : 0;
}

static void sync_core_on_created(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	int64_t behind = input->revision - core->applied;
	char text[128];

	if (core->state != ETCD_SYNC_OPENING)
		return;
	if (core->resumed && behind > etcd_sync_core_backlog_max(core)) {
		snprintf(text, sizeof(text),
			"%" PRId64 " revisions behind, so reading all keys is faster", behind);
		sync_core_list_again(core, now, text);
		return;
	}
	core->wake_at = now + core->silence;
	sync_core_move(core, now, ETCD_SYNC_LIVE, core->resumed ? "resumed" : "watching");
	sync_core_check(core);
}

static void sync_core_on_applied(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (core->state != ETCD_SYNC_LIVE || input->revision <= core->applied)
		return;
	core->applied = input->revision;
	sync_core_caught_up(core, now);
	/* events that arrive while the watch catches up are old */
	if (core->told_live)
		core->current_at = now;
	/* events do not extend the pause after a failed check */
	if (!core->checking && (core->told_live || sync_core_catching_up(core)))
		core->wake_at = sync_core_next_check(core, now);
}

static void sync_core_on_ended(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	bool idle = sync_core_catching_up(core) && core->applied == core->begun;

	if (core->state != ETCD_SYNC_OPENING && core->state != ETCD_SYNC_LIVE)
		return;
	if (input->failure == ETCD_SYNC_MOVED) {
		sync_core_act(core, ETCD_SYNC_DO_DROP, 0, 0);
		sync_core_watch(core, now, true, input->reason);
		return;
	}
	if (core->state == ETCD_SYNC_LIVE && now - core->since >= LONG_ENOUGH)
		core->attempts = 0;
	core->idle = idle ? core->idle + 1 : 0;
	if (input->failure == ETCD_SYNC_TRANSIENT && core->idle < 2) {
		sync_core_wait(core, now, false, input->reason);
		return;
	}
	core->idle = 0;
	core->listing = 0;
	sync_core_wait(core, now, true, input->reason);
}

/* Events applied since the read was sent may be newer than its answer. */
static bool sync_core_went_back(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	char text[128];

	if (input->revision >= core->asked)
		return false;
	snprintf(text, sizeof(text), "etcd's revision went back from %" PRId64 " to %" PRId64,
		core->asked, input->revision);
	sync_core_list_again(core, now, text);
	return true;
}

/* The snapshot is current once it has everything that the store had when `input` was sent. */
static void sync_core_want(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	core->wanted = input->revision;
	/* etcd needs time to send a long backlog */
	core->quiet += MAX(core->wanted - core->applied, 0) * USEC_PER_MSEC;
	core->quiet = usec_min(core->quiet, ETCD_SYNC_QUIET_MAX);
	sync_core_tell_live(core);
	if (core->told_live)
		core->current_at = MAX(core->current_at, input->sent_at);
	else
		sync_core_move(core, now, ETCD_SYNC_LIVE, "catching up to revision %" PRId64,
			core->wanted);
	core->wake_at = sync_core_next_check(core, now);
}

static void sync_core_on_checked(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (!core->checking)
		return;
	core->checking = false;
	core->wake_at = now + core->silence;
	if (sync_core_went_back(core, now, input))
		return;
	if (core->probe && input->other) {
		sync_core_act(core, ETCD_SYNC_TELL_OTHER, core->applied, 0);
		sync_core_list_again(core, now, "etcd's history does not match the cache");
		return;
	}
	core->probe = false;
	if (!core->told_live)
		sync_core_want(core, now, input);
	else if (input->pulse > core->applied)
		sync_core_expect(core, input->pulse);
	else
		core->current_at = MAX(core->current_at, input->sent_at);
}

static void sync_core_on_compared(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (!core->checking)
		return;
	core->checking = false;
	if (sync_core_went_back(core, now, input))
		return;
	core->wake_at = sync_core_next_check(core, now);
	/* events that arrived meanwhile may be part of changes that were undone before the
	 * compare */
	if (!sync_core_catching_up(core) || core->applied != core->asked)
		return;
	if (input->same) {
		core->applied = input->revision;
		core->current_at = MAX(core->current_at, input->sent_at);
		sync_core_act(core, ETCD_SYNC_DO_SKIP, core->applied, 0);
		sync_core_caught_up(core, now);
		core->wake_at = sync_core_next_check(core, now);
	} else {
		sync_core_expect(core, core->applied + 1);
		/* another compare would have the same result while nothing arrives */
		core->wake_at = usec_add(core->wake_at, sync_core_delivery_time(core));
	}
}

static void sync_core_on_check_failed(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	if (!core->checking)
		return;
	core->checking = false;
	if (input->failure == ETCD_SYNC_VOID && core->applied == core->asked) {
		sync_core_list_again(core, now, input->reason);
		return;
	}
	/* the watch may work, or it may be silent because etcd is down: unknown */
	core->wake_at = now + sync_core_pause_length(core);
	if (sync_core_catching_up(core) && ++core->failed > 1)
		core->wake_at = now + ETCD_SYNC_PULSE;
	if (core->told_live)
		sync_core_move(core, now, ETCD_SYNC_LIVE, "unconfirmed: %s", input->reason);
	sync_core_tell_lost(core);
}

static void sync_core_on_tick(struct etcd_sync_core *core, usec_t now)
{
	char reason[ETCD_SYNC_REASON_MAX]; /* a copy, because a change of state overwrites it */

	if (now < core->wake_at)
		return;
	snprintf(reason, sizeof(reason), "%s", core->reason);
	core->wake_at = USEC_NEVER;
	if (core->state == ETCD_SYNC_LIVE && sync_core_catching_up(core)) {
		sync_core_compare(core);
	} else if (core->state == ETCD_SYNC_LIVE) {
		sync_core_check(core);
	} else if (core->state == ETCD_SYNC_WAITING && !core->list_next) {
		sync_core_watch(core, now, true, reason);
	} else if (core->state == ETCD_SYNC_WAITING && core->listing) {
		sync_core_move(core, now, ETCD_SYNC_LISTING, "resuming");
		sync_core_act(core, ETCD_SYNC_DO_LIST, core->listing, core->page);
	} else if (core->state == ETCD_SYNC_WAITING) {
		sync_core_list(core, now, reason);
	}
}

void etcd_sync_core_input(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input)
{
	switch (input->kind) {
	case ETCD_SYNC_TICK:
		sync_core_on_tick(core, now);
		break;
	case ETCD_SYNC_PAGE_DONE:
		sync_core_on_page(core, now, input);
		break;
	case ETCD_SYNC_PAGE_FAILED:
		sync_core_on_page_failed(core, now, input);
		break;
	case ETCD_SYNC_CREATED:
		sync_core_on_created(core, now, input);
		break;
	case ETCD_SYNC_APPLIED:
		sync_core_on_applied(core, now, input);
		break;
	case ETCD_SYNC_ENDED:
		sync_core_on_ended(core, now, input);
		break;
	case ETCD_SYNC_CHECKED:
		sync_core_on_checked(core, now, input);
		break;
	case ETCD_SYNC_COMPARED:
		sync_core_on_compared(core, now, input);
		break;
	case ETCD_SYNC_CHECK_FAILED:
		sync_core_on_check_failed(core, now, input);
		break;
	case ETCD_SYNC_EXPECT:
		if (core->state == ETCD_SYNC_LIVE && input->revision > core->applied)
			sync_core_expect(core, input->revision);
		break;
	case ETCD_SYNC_AGAIN:
		sync_core_list_again(core, now, input->reason);
		break;
	}
}
