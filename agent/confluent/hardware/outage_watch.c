#include "config.h"
#include "hardware/outage_watch.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "core/outage.h"
#include "etcd/txn.h"
#include "failover/successor.h"
#include "guard/client.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/orders.h"

/* After a write, whatever its outcome: the watch of etcd delivers the key meanwhile. */
#define WRITE_PAUSE USEC_PER_SEC
/* An error that keeps changing is written no more often than this. */
#define REASON_PAUSE (5 * USEC_PER_SEC)
/* History has room for the reason and more. */
#define REASON_MAX 300

struct outage_watch {
	struct outage_watch_config config;
	struct outage outage;
	char reason[REASON_MAX]; /* the last error of the program */
	bool no_program;	 /* there is none here, and another member has an outage */
	bool failing;		 /* it lacks its guard or its port, and has no outage */
	bool resumed;		 /* the key of an earlier run was looked for */
	bool stopped;
	struct loop_defer *work;
	struct loop_timer *timer;
	struct etcd_call *call;
	usec_t next_write;
	char written[REASON_MAX]; /* the reason of the last write */
};

static const struct order *outage_watch_key(const struct outage_watch *watch)
{
	return orders_outage(watch->config.orders, member_name(watch->config.member));
}

static bool outage_watch_sees_other(const struct outage_watch *watch)
{
	const struct order *order;

	list_foreach (order, orders_outages(watch->config.orders), link) {
		if (!order->no_program && order != outage_watch_key(watch))
			return true;
	}
	return false;
}

static enum outage_level outage_level_of(const struct order *key)
{
	return !key ? OUTAGE_NONE : key->failed ? OUTAGE_FAILED : OUTAGE_DOWN;
}

static void outage_watch_set_reason(struct outage_watch *watch, const char *reason)
{
	snprintf(watch->reason, sizeof(watch->reason), "%.*s", REASON_MAX - 1, reason);
	text_drop_partial_char(watch->reason);
}

/* ---- the key ---- */

static void outage_watch_on_written(const struct etcd_result *result, void *arg)
{
	struct outage_watch *watch = arg;

	watch->call = NULL;
	watch->next_write = loop_now(watch->config.rt->loop) + WRITE_PAUSE;
	if (result->outcome != ETCD_OK) {
		log_debug("hardware", "cannot record the outage: %s", result->text);
		*watch->written = '\0';
	}
	loop_defer_schedule(watch->work);
}

/* The compare keeps a request that arrives late from undoing a later one. */
static void outage_watch_write(struct outage_watch *watch, const struct order *known, usec_t now)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	const struct order none = {.no_program = true, .failing = watch->failing};
	const bool avoided = watch->no_program || watch->failing;
	struct member *member = watch->config.member;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep)
	char *key = xasprintf("%s" KEY_OUTAGES "%s", member_prefix(member), member_name(member));
	CLEANUP(freep) char *value = NULL;
	const struct coord_fence fence = txn_fence(txn, member, FENCE_MEMBER);
	struct order order = {
		.at = clock_wall() - (now - watch->outage.since),
		.failed = watch->outage.level == OUTAGE_FAILED,
		.starting = watch->outage.starting,
	};

	etcd_txn_if_mod(txn, key, ETCD_EQUAL, known ? known->mod_revision : 0);
	if (watch->outage.level == OUTAGE_NONE && !avoided) {
		etcd_txn_delete(txn, ETCD_THEN, key);
	} else {
		snprintf(order.reason, sizeof(order.reason), "%s", watch->reason);
		snprintf(watch->written, sizeof(watch->written), "%s", watch->reason);
		value = order_encode(avoided ? &none : &order);
		etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), fence.lease);
	}
	watch->call =
		etcd_commit(member_etcd(member), txn, &options, outage_watch_on_written, watch);
}

static bool outage_watch_is_published(const struct outage_watch *watch)
{
	const struct orders *orders = watch->config.orders;
	const char *name = member_name(watch->config.member);
	const struct order *known = outage_watch_key(watch);

	return outage_level_of(known) == watch->outage.level &&
	       (!known || known->starting == watch->outage.starting) &&
	       (orders_no_program(orders, name) != NULL) == watch->no_program &&
	       orders_is_failing(orders, name) == watch->failing;
}

/* The status shows the reason in the key. That of a member that has failed stays, because the moves of its nodes compare the key. */
static bool outage_watch_has_new_reason(const struct outage_watch *watch)
{
	return watch->outage.level == OUTAGE_DOWN && !watch->outage.starting &&
	       !text_eq(watch->written, watch->reason);
}

/* Returns when to call it again. */
static usec_t outage_watch_publish(struct outage_watch *watch, usec_t now)
{
	const struct order *key =
		orders_outage_key(watch->config.orders, member_name(watch->config.member));
	usec_t due = watch->next_write;
	struct coord_fence fence;

	if (watch->call)
		return USEC_NEVER;
	member_fence(watch->config.member, &fence);
	if ((!key || !fence.may_write || key->lease == fence.lease) &&
		outage_watch_is_published(watch)) {
		if (!outage_watch_has_new_reason(watch))
			return USEC_NEVER;
		due += REASON_PAUSE;
	}
	if (now < due)
		return due;
	outage_watch_write(watch, key, now);
	return USEC_NEVER;
}

/* ---- deciding ---- */

static void outage_watch_resume(struct outage_watch *watch, usec_t now)
{
	const struct order *key = outage_watch_key(watch);

	watch->resumed = true;
	if (!key)
		return;
	outage_resume(&watch->outage, outage_level_of(key), key->starting,
		key->at ? clock_wall() - key->at : 0, now);
	outage_watch_set_reason(watch, key->reason);
}

static void outage_watch_log(
	const struct outage_watch *watch, const struct outage *before, usec_t now)
{
	const struct outage *outage = &watch->outage;
	char age[NUM_DURATION_MAX];

	if (outage->kill && !before->kill)
		log_warning("hardware", "hardware.delay expired: the guard will kill the hardware "
					"program to release its consoles");
	if (outage->level == before->level)
		return;
	if (outage->level == OUTAGE_NONE) {
		log_info("hardware", "the hardware program is back in service");
		return;
	}
	if (outage->level == OUTAGE_DOWN && outage->starting) {
		log_info("hardware",
			"nodes are not moved to this member until confluent has started");
		return;
	}
	log_warning("hardware", "out of service for %s, so %s: %s",
		num_format_duration(now - outage->since, age),
		outage->level == OUTAGE_FAILED ? "this member's nodes go to other candidates"
					       : "nodes are not moved to this member",
		watch->reason);
}

static void outage_watch_on_work(void *arg)
{
	struct outage_watch *watch = arg;
	const struct outage_watch_config *config = &watch->config;
	const struct outage before = watch->outage;
	const usec_t now = loop_now(config->rt->loop);
	const struct outage_inspection found = config->inspect(config->arg);
	/* If a shared log disk is full, closing the consoles of all members would only add to the damage. */
	const bool spared =
		found.impaired && !successor_exists(config->member, config->orders, false);
	/* If no other member could take the nodes, a stall may last as long as it could without the agent. */
	const bool may_stall = found.error && found.watchdog &&
			       !successor_exists(config->member, config->orders, true);
	const struct outage_facts facts = {
		.set_up = found.set_up,
		.works = !found.error,
		.starting = found.starting,
		.answers = found.impaired,
		.consoles_ended =
			guard_has_ended(config->guard) || (found.impaired && found.consoles_closed),
		.paused = orders_pause(config->orders),
		.spared = spared,
		.delay = usec_max(config->rt->conf->hardware.delay, may_stall ? found.watchdog : 0),
	};
	struct coord_fence fence;
	bool current;

	if (watch->stopped)
		return;
	member_fence(config->member, &fence);
	current = fence.may_write && member_view_age(config->member) == 0;
	if (current && !watch->resumed)
		outage_watch_resume(watch, now);
	/* what follows from the kill is not the cause */
	if (found.error && !before.kill)
		outage_watch_set_reason(watch, found.error);
	outage_decide(&watch->outage, &facts, now);
	watch->no_program = !found.set_up && outage_watch_sees_other(watch);
	watch->failing = found.set_up && found.failing && watch->outage.level == OUTAGE_NONE;
	outage_watch_log(watch, &before, now);
	if (watch->outage.suspended != before.suspended)
		config->suspend(watch->outage.suspended, config->arg);
	guard_set_ending(config->guard, watch->outage.kill);
	loop_timer_at(
		watch->timer, usec_min(watch->outage.wakeup,
				      current ? outage_watch_publish(watch, now) : USEC_NEVER));
}

/* ---- life ---- */

void outage_watch_changed(struct outage_watch *watch)
{
	loop_defer_schedule(watch->work);
}

void outage_watch_stop(struct outage_watch *watch)
{
	watch->stopped = true;
}

struct outage_watch *outage_watch_new(const struct outage_watch_config *config)
{
	struct outage_watch *watch = xcalloc(1, sizeof(*watch));

	watch->config = *config;
	watch->work = loop_defer_new(config->rt->loop, outage_watch_on_work, watch);
	watch->timer =
		loop_timer_new(config->rt->loop, "hardware, outage", outage_watch_on_work, watch);
	loop_defer_schedule(watch->work);
	return watch;
}

void outage_watch_free(struct outage_watch *watch)
{
	if (!watch)
		return;
	etcd_cancel(watch->call);
	loop_defer_free(watch->work);
	loop_timer_free(watch->timer);
	free(watch);
}
