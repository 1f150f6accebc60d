/*
 * Carries out what sync_core.h decides: pages, the watch, checks. Every result is an input of the
 * core, whose actions are carried out at once, one after the other (sync_drain()).
 *
 * The owner may free the sync in any of its callbacks: `busy` postpones the release until the last
 * of them has returned.
 */
#include "config.h"
#include "etcd/sync.h"

#include <string.h>

#include "base/mem.h"
#include "etcd/client_private.h"
#include "etcd/sync_core.h"
#include "etcd/watch.h"
#include "io/loop.h"

#define CHECK_TIMEOUT (3 * USEC_PER_SEC)
#define CHECK_ATTEMPT USEC_PER_SEC
/* etcd reads every key of the prefix: 2 or 3 microseconds each. */
#define COMPARE_TIMEOUT (10 * USEC_PER_SEC)
#define COMPARE_ATTEMPT (5 * USEC_PER_SEC)

/* etcd accepts no longer request. */
#define KEY_MAX ((size_t)2 << 20)

struct etcd_sync {
	struct etcd *etcd;
	struct loop *loop;
	char *prefix;
	char *pulse_key;
	struct etcd_sync_ops ops;
	void *arg;
	struct etcd_sync_core core;
	struct loop_timer *timer;
	struct loop_defer *setback;
	struct etcd_listener listener;
	struct etcd_call *list;
	struct etcd_call *check;
	struct etcd_watch *watch;
	struct etcd_pages pages;
	int64_t limit;	     /* limit of the requested page */
	struct buf last_key; /* key of the last known change; empty: none */
	int64_t last_change; /* revision of that change */
	int64_t last_mod;    /* the key's mod_revision after it; 0: it was deleted */
	bool draining;
	bool freed;
	unsigned busy;
};

static void sync_drain(struct etcd_sync *sync);

static void sync_drop(struct etcd_sync *sync)
{
	etcd_cancel(TAKE(sync->list));
	etcd_cancel(TAKE(sync->check));
	etcd_watch_free(TAKE(sync->watch));
}

static void sync_release(struct etcd_sync *sync)
{
	sync_drop(sync);
	list_del(&sync->listener.link);
	loop_timer_free(sync->timer);
	loop_defer_free(sync->setback);
	etcd_pages_done(&sync->pages);
	buf_done(&sync->last_key);
	free(sync->prefix);
	free(sync->pulse_key);
	free(sync);
}

static void sync_enter(struct etcd_sync *sync)
{
	sync->busy++;
}

static void sync_leave(struct etcd_sync *sync)
{
	sync->busy--;
	if (sync->freed && !sync->busy)
		sync_release(sync);
}

void etcd_sync_free(struct etcd_sync *sync)
{
	if (!sync || sync->freed)
		return;
	sync->freed = true;
	sync_drop(sync);
	if (!sync->busy)
		sync_release(sync);
}

static void sync_input(struct etcd_sync *sync, const struct etcd_sync_input *what)
{
	sync_enter(sync);
	etcd_sync_core_input(&sync->core, loop_now(sync->loop), what);
	sync_drain(sync);
	sync_leave(sync);
}

/* ---- results ---- */

static enum etcd_sync_failure failure_of(enum etcd_error_kind kind)
{
	if (kind == ETCD_ERROR_COMPACTED || kind == ETCD_ERROR_FUTURE_REVISION)
		return ETCD_SYNC_VOID;
	return kind == ETCD_ERROR_ANSWER_TOO_LARGE ? ETCD_SYNC_TOO_LARGE : ETCD_SYNC_TRANSIENT;
}

static void sync_note_change(struct etcd_sync *sync, const struct etcd_kv *kv, bool deleted)
{
	if (kv->mod_revision <= sync->last_change)
		return;
	buf_reset(&sync->last_key);
	if (buf_add(&sync->last_key, kv->key, kv->key_len) < 0)
		return;
	sync->last_change = kv->mod_revision;
	sync->last_mod = deleted ? 0 : kv->mod_revision;
}

/* Delivers a page. True: there are more. */
static bool sync_take_page(struct etcd_sync *sync, const struct etcd_reply *reply)
{
	if (!sync->core.listing) {
		buf_reset(&sync->last_key);
		sync->last_change = sync->last_mod = 0;
		sync->ops.begin(reply->header.revision, sync->arg);
	}
	for (size_t i = 0; i < reply->n_kvs && !sync->freed; i++) {
		sync_note_change(sync, &reply->kvs[i], false);
		sync->ops.kv(&reply->kvs[i], sync->arg);
	}
	return !sync->freed && etcd_pages_take(&sync->pages, reply, sync->limit);
}

static void sync_on_page(const struct etcd_result *result, void *arg)
{
	struct etcd_sync *sync = arg;
	struct etcd_sync_input what = {.kind = ETCD_SYNC_PAGE_FAILED,
		.failure = failure_of(result->error),
		.reason = result->text};

	sync->list = NULL;
	loop_doing(sync->loop, "etcd listing");
	sync_enter(sync);
	if (result->outcome == ETCD_OK) {
		const bool more = sync_take_page(sync, result->reply);

		what = (struct etcd_sync_input){.kind = ETCD_SYNC_PAGE_DONE,
			.revision = result->reply->header.revision,
			.keys = (int64_t)result->reply->n_kvs,
			.more = more,
			.sent_at = result->sent_at};
	}
	if (!sync->freed)
		sync_input(sync, &what);
	sync_leave(sync);
}

static void sync_on_check(const struct etcd_result *result, void *arg)
{
	struct etcd_sync *sync = arg;
	struct etcd_sync_input what = {.kind = ETCD_SYNC_CHECK_FAILED,
		.failure = failure_of(result->error),
		.reason = result->text};
	int64_t mod = result->reply->n_kvs ? result->reply->kvs[0].mod_revision : 0;

	sync->check = NULL;
	if (result->outcome == ETCD_OK)
		what = (struct etcd_sync_input){.kind = ETCD_SYNC_CHECKED,
			.revision = result->reply->header.revision,
			.pulse = mod,
			.other = sync->last_key.len && mod != sync->last_mod,
			.sent_at = result->sent_at};
	sync_input(sync, &what);
}

static void sync_on_compare(const struct etcd_result *result, void *arg)
{
	struct etcd_sync *sync = arg;
	const struct etcd_reply *reply = result->reply;
	struct etcd_sync_input what = {.kind = ETCD_SYNC_CHECK_FAILED,
		.failure = failure_of(result->error),
		.reason = result->text};

	sync->check = NULL;
	if (result->outcome == ETCD_OK || result->outcome == ETCD_COMPARE_FAILED)
		what = (struct etcd_sync_input){.kind = ETCD_SYNC_COMPARED,
			.revision = reply->header.revision,
			.same = result->outcome == ETCD_OK && reply->n_ops == 2 &&
				reply->ops[0].count == reply->ops[1].count,
			.sent_at = result->sent_at};
	sync_input(sync, &what);
}

static void sync_on_created(int64_t head, void *arg)
{
	sync_input(arg, &(struct etcd_sync_input){.kind = ETCD_SYNC_CREATED, .revision = head});
}

static void sync_on_event(const struct etcd_event *event, void *arg)
{
	struct etcd_sync *sync = arg;

	if (sync->freed)
		return;
	sync_note_change(sync, &event->kv, event->deleted);
	sync->ops.event(event, sync->arg);
}

static void sync_on_batch(int64_t revision, void *arg)
{
	struct etcd_sync *sync = arg;

	sync_enter(sync);
	sync->ops.batch(revision, sync->arg);
	if (!sync->freed)
		sync_input(sync,
			&(struct etcd_sync_input){.kind = ETCD_SYNC_APPLIED, .revision = revision});
	sync_leave(sync);
}

static void sync_on_ended(enum etcd_watch_end why, const char *text, void *arg)
{
	struct etcd_sync_input what = {
		.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = text};

	if (why == ETCD_WATCH_COMPACTED)
		what.failure = ETCD_SYNC_VOID;
	else if (why == ETCD_WATCH_MOVED)
		what.failure = ETCD_SYNC_MOVED;
	sync_input(arg, &what);
}

static void sync_on_timer(void *arg)
{
	sync_input(arg, &(struct etcd_sync_input){.kind = ETCD_SYNC_TICK});
}

static void sync_on_rollback(void *arg)
{
	etcd_sync_again(arg, "etcd went back to an earlier state");
}

static void sync_on_notice(
	enum etcd_notice_kind kind, const struct endpoint *endpoint UNUSED, void *arg)
{
	struct etcd_sync *sync = arg;

	/* called while an answer is judged, when calls must not be cancelled */
	if (kind == ETCD_NOTICE_REVISION_BACK || kind == ETCD_NOTICE_TERM_BACK)
		loop_defer_schedule(sync->setback);
}

/* ---- actions ---- */

static void sync_do_list(struct etcd_sync *sync, const struct etcd_sync_action *action)
{
	struct etcd_range_request range = {.limit = action->limit, .revision = action->revision};

	if (!action->revision)
		etcd_pages_restart(&sync->pages);
	sync->limit = action->limit;
	etcd_pages_ask(&sync->pages, &range);
	sync->list = etcd_range(sync->etcd, &range, NULL, sync_on_page, sync);
}

static void sync_do_watch(struct etcd_sync *sync, const struct etcd_sync_action *action)
{
	static const struct etcd_watch_ops ops = {
		.created = sync_on_created,
		.event = sync_on_event,
		.batch = sync_on_batch,
		.ended = sync_on_ended,
	};

	etcd_watch_free(sync->watch);
	sync->watch = etcd_watch_new(sync->etcd, sync->prefix, action->revision, &ops, sync);
	etcd_watch_limit_backlog(sync->watch, etcd_sync_core_backlog_max(&sync->core));
}

static void sync_do_check(struct etcd_sync *sync, const struct etcd_sync_action *action)
{
	static const struct etcd_call_options options = {
		.timeout = CHECK_TIMEOUT, .attempt = CHECK_ATTEMPT};
	const char *key = sync->pulse_key ? sync->pulse_key : sync->prefix;
	struct etcd_range_request range = {.key = key,
		.key_len = strlen(key),
		.revision = action->revision,
		.limit = 1,
		.keys_only = true};

	if (action->revision && sync->last_key.len) {
		range.key = buf_cstr(&sync->last_key);
		range.key_len = sync->last_key.len;
	}
	sync->check = etcd_range(sync->etcd, &range, &options, sync_on_check, sync);
}

static void sync_do_compare(struct etcd_sync *sync, const struct etcd_sync_action *action)
{
	static const struct etcd_call_options options = {
		.timeout = COMPARE_TIMEOUT, .attempt = COMPARE_ATTEMPT};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_unchanged(txn, sync->prefix, action->revision);
	etcd_txn_count(txn, ETCD_THEN, sync->prefix, action->revision);
	etcd_txn_count(txn, ETCD_THEN, sync->prefix, 0);
	sync->check = etcd_commit(sync->etcd, txn, &options, sync_on_compare, sync);
}

static void sync_carry_out(struct etcd_sync *sync, const struct etcd_sync_action *action)
{
	switch (action->kind) {
	case ETCD_SYNC_DO_DROP:
		sync_drop(sync);
		break;
	case ETCD_SYNC_DO_LIST:
		sync_do_list(sync, action);
		break;
	case ETCD_SYNC_DO_WATCH:
		sync_do_watch(sync, action);
		break;
	case ETCD_SYNC_DO_CHECK:
		sync_do_check(sync, action);
		break;
	case ETCD_SYNC_DO_COMPARE:
		sync_do_compare(sync, action);
		break;
	case ETCD_SYNC_DO_SKIP:
		if (sync->watch)
			etcd_watch_skip(sync->watch, action->revision);
		/* reported like a batch without events */
		sync->ops.batch(action->revision, sync->arg);
		break;
	case ETCD_SYNC_DO_EXPECT:
		if (sync->watch)
			etcd_watch_expect(sync->watch, action->revision, action->within);
		break;
	case ETCD_SYNC_TELL_END:
		sync->ops.end(action->revision, sync->arg);
		break;
	case ETCD_SYNC_TELL_LIVE:
		sync->ops.live(action->revision, sync->arg);
		break;
	case ETCD_SYNC_TELL_LOST:
		sync->ops.lost(sync->core.reason, sync->arg);
		break;
	case ETCD_SYNC_TELL_OTHER:
		if (sync->ops.other)
			sync->ops.other(action->revision, sync->arg);
		break;
	}
}

static void sync_drain(struct etcd_sync *sync)
{
	struct etcd_sync_action action;

	if (sync->draining)
		return;
	sync->draining = true;
	while (!sync->freed && etcd_sync_core_next(&sync->core, &action))
		sync_carry_out(sync, &action);
	sync->draining = false;
	if (sync->freed)
		return;
	/* events may lack a deletion until it is certain that the revision resumed from still
	 * exists */
	if (sync->watch)
		etcd_watch_hold(sync->watch, sync->core.probe);
	loop_timer_at(sync->timer, sync->core.wake_at);
}

struct etcd_sync *etcd_sync_new(struct etcd *etcd, struct loop *loop,
	const struct etcd_sync_config *config, const struct etcd_sync_ops *ops, void *arg)
{
	struct etcd_sync *sync = xcalloc(1, sizeof(*sync));

	sync->etcd = etcd;
	sync->loop = loop;
	sync->prefix = xstrdup(config->prefix);
	sync->pulse_key = xstrdup_null(config->pulse_key);
	etcd_pages_init(&sync->pages, config->prefix);
	buf_init(&sync->last_key, KEY_MAX);
	sync->ops = *ops;
	sync->arg = arg;
	sync->timer = loop_timer_new(loop, "etcd sync", sync_on_timer, sync);
	sync->setback = loop_defer_new(loop, sync_on_rollback, sync);
	sync->listener = (struct etcd_listener){.fn = sync_on_notice, .arg = sync};
	list_add_tail(&etcd->listeners, &sync->listener.link);
	etcd_sync_core_init(&sync->core, loop_now(loop), config->silence, config->page,
		config->known_revision, config->seed);
	sync->core.keys = config->known_keys;
	if (config->known_key)
		sync_note_change(sync,
			&(struct etcd_kv){.key = config->known_key,
				.key_len = strlen(config->known_key),
				.mod_revision = config->known_mod},
			false);
	sync_drain(sync);
	return sync;
}

void etcd_sync_expect(struct etcd_sync *sync, int64_t revision)
{
	sync_input(sync, &(struct etcd_sync_input){.kind = ETCD_SYNC_EXPECT, .revision = revision});
}

void etcd_sync_again(struct etcd_sync *sync, const char *reason)
{
	sync_input(sync, &(struct etcd_sync_input){.kind = ETCD_SYNC_AGAIN, .reason = reason});
}

void etcd_sync_status(const struct etcd_sync *sync, struct etcd_sync_status *ret)
{
	static const char *const states[] = {
		[ETCD_SYNC_LISTING] = "listing",
		[ETCD_SYNC_OPENING] = "opening",
		[ETCD_SYNC_LIVE] = "live",
		[ETCD_SYNC_WAITING] = "waiting",
	};
	const struct etcd_sync_core *core = &sync->core;

	*ret = (struct etcd_sync_status){
		.state = states[core->state],
		.reason = core->reason,
		.since = core->since,
		.next = core->wake_at,
		.revision = core->applied,
		.current_at = core->current_at,
		.live = core->told_live,
		.endpoint = sync->watch ? etcd_watch_endpoint(sync->watch) : "",
		.listings = core->listings,
		.resumptions = core->resumptions,
	};
}
