#include "config.h"
#include "installers/recorder.h"

#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "hardware/setup.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/orders.h"

/* The interval between two updates while nodes ask. It bounds what a crowd costs the loop and etcd's history. */
#define INTERVAL	  (50 * USEC_PER_MSEC)
#define INTERVAL_PER_NODE (5 * USEC_PER_MSEC)
/* A steady stream of nodes keeps the list short. After a burst of writes, this interval keeps them from slowing the nodes. */
#define INTERVAL_STEADY (2 * USEC_PER_SEC)
#define BURST		10
/* The interval at other times, and the longest one. */
#define PERIOD (10 * USEC_PER_SEC)

struct recorder {
	struct loop *loop;
	struct member *member;
	const struct history *history;
	const struct orders *orders;
	const char *socket;
	struct installers list;
	bool loaded; /* the list has what the previous run has stored */
	int64_t init;
	usec_t steady_at; /* when the writes so far would have ended at the steady interval */
	json *diskless;
	bool floats; /* see recorder_set_floats() */
	struct loop_timer *timer;
	struct etcd_call *call;
};

void recorder_read(struct member *member, const char *name, struct installers *ret)
{
	CLEANUP(freep) char *path = xasprintf(KEY_INSTALLERS "%s", name);
	const struct store_kv *kv = replica_get(member_replica(member), path);

	if (kv)
		installers_decode(ret, kv->value, kv->value_len);
}

char *recorder_read_boot(struct member *member, const char *name)
{
	CLEANUP(freep) char *path = xasprintf(KEY_ACTIVE "%s", name);
	const struct store_kv *kv = replica_get(member_replica(member), path);
	CLEANUP(json_freep) json *active = NULL;

	if (!kv || json_parse(kv->value, kv->value_len, &active, NULL) < 0)
		return NULL;
	return xstrdup_null(json_text(json_get(active, "boot")));
}

static void recorder_schedule(struct recorder *r, usec_t delay)
{
	loop_timer_at(r->timer, usec_min(loop_timer_due(r->timer), loop_now(r->loop) + delay));
}

static usec_t recorder_interval(const struct recorder *r)
{
	const usec_t ahead = r->steady_at - loop_now(r->loop) - BURST * INTERVAL_STEADY;

	return usec_max(ahead, INTERVAL + INTERVAL_PER_NODE * (usec_t)r->list.n);
}

static void recorder_on_written(const struct etcd_result *result, void *arg)
{
	struct recorder *r = arg;

	r->call = NULL;
	if (result->outcome != ETCD_OK)
		log_debug("apikey", "cannot record the running installers: %s", result->text);
	recorder_schedule(r, result->outcome == ETCD_OK ? recorder_interval(r) : USEC_PER_SEC);
}

/* Makes etcd have this value; NULL: none. The compare keeps a request that arrives late from undoing a later one. */
static void recorder_write(struct recorder *r, const char *name, const char *value)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	CLEANUP(freep) char *path = xasprintf(KEY_INSTALLERS "%s", name);
	CLEANUP(freep) char *key = xasprintf("%s%s", member_prefix(r->member), path);
	const struct store_kv *kv = replica_get(member_replica(r->member), path);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;

	if (r->call || text_eq(kv ? kv->value : NULL, value))
		return;
	r->steady_at = usec_max(r->steady_at, loop_now(r->loop)) + INTERVAL_STEADY;
	txn = etcd_txn_new();
	txn_fence(txn, r->member, FENCE_MEMBER);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, kv ? kv->mod_revision : 0);
	if (value)
		etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
	else
		etcd_txn_delete(txn, ETCD_THEN, key);
	r->call = etcd_commit(member_etcd(r->member), txn, &options, recorder_on_written, r);
}

static void recorder_delete_if_obsolete(const struct store_kv *kv, void *arg)
{
	struct recorder *r = arg;
	const char *name = kv->key + strlen(KEY_INSTALLERS);
	const struct roster_member *owner = roster_find(member_roster(r->member), name);
	CLEANUP(installers_done) struct installers list = {0};
	CLEANUP(casualties_done) struct casualties left = {0};

	if (owner && owner->present)
		return;
	installers_decode(&list, kv->value, kv->value_len);
	installers_find_casualties(
		&list, replica_db(member_replica(r->member)), NULL, clock_wall(), &left);
	if (bitset_empty(&left.cut_off) && bitset_empty(&left.moved))
		recorder_write(r, name, NULL);
}

static void recorder_update(struct recorder *r, const char *boot)
{
	const char *name = member_name(r->member);
	const struct replica *replica = member_replica(r->member);
	const struct history_entry *went = history_last_about(r->history, HISTORY_OFFLINE, name);
	const struct order *outage = orders_outage(r->orders, name);
	CLEANUP(freep) char *value = NULL;

	if (!r->loaded)
		recorder_read(r->member, name, &r->list);
	r->loaded = true;
	installers_update(&r->list, &(struct installers_facts){
					    .db = replica_db(replica),
					    .diskless = r->diskless,
					    .boot = boot,
					    .init = r->init,
					    .wall = clock_wall(),
					    .offline_at = went ? went->at : 0,
					    .confluent = setup_confluent_started(r->socket, NULL),
					    .outage = outage && !outage->starting,
				    });
	/* A server that has just returned does not have its address yet. */
	r->list.floats = r->list.n > 0 && (r->list.floats || r->floats);
	value = installers_encode(&r->list);
	recorder_write(r, name, value);
	if (member_leads(r->member))
		replica_each_below(replica, KEY_INSTALLERS, recorder_delete_if_obsolete, r);
}

static void recorder_on_timer(void *arg)
{
	struct recorder *r = arg;
	CLEANUP(freep) char *boot = recorder_read_boot(r->member, member_name(r->member));
	struct coord_fence fence;
	bool hurries;

	member_fence(r->member, &fence);
	if (fence.may_write && replica_age(member_replica(r->member)) == 0 && boot)
		recorder_update(r, boot);
	hurries = !r->loaded;
	for (size_t i = 0; i < r->list.n; i++)
		hurries |= r->list.at[i].asked_at != 0;
	loop_timer_after(r->timer, hurries ? usec_min(recorder_interval(r), PERIOD) : PERIOD);
}

void recorder_add(struct recorder *r, const char *node, int64_t revision)
{
	installers_add(&r->list, node, revision, clock_wall());
	recorder_schedule(r, recorder_interval(r));
}

bool recorder_is_diskless(const struct recorder *r, const char *profile)
{
	return json_get(r->diskless, profile);
}

void recorder_set_diskless(struct recorder *r, const json *profiles)
{
	if (json_equal(r->diskless, profiles))
		return;
	json_free(r->diskless);
	r->diskless = json_clone(profiles);
	recorder_schedule(r, 0);
}

void recorder_set_floats(struct recorder *r, bool floats)
{
	r->floats = floats;
}

/* Returns it in ticks since the kernel's start; 0: it is not known. */
static int64_t read_start_of_init(void)
{
	const int wanted = 22; /* starttime in proc(5) */
	CLEANUP(buf_done) struct buf stat = BUF_INIT(4096);
	const char *word = NULL;
	int64_t ticks;
	char *rest;

	if (file_read("/proc/1/stat", &stat, NULL) < 0 || !stat.len)
		return 0;
	/* The second field is the name, which may have blanks. */
	rest = strrchr(stat.data, ')');
	for (int field = 2; field <= wanted; field++)
		word = strsep(&rest, " ");
	return word && num_i64_range(word, 0, INT64_MAX, &ticks) == 0 ? ticks : 0;
}

struct recorder *recorder_new(struct loop *loop, struct member *member,
	const struct history *history, const struct orders *orders, const char *socket)
{
	struct recorder *r = xmalloc(sizeof(*r));

	*r = (struct recorder){.loop = loop,
		.member = member,
		.history = history,
		.orders = orders,
		.socket = socket};
	r->timer = loop_timer_new(loop, "installers", recorder_on_timer, r);
	r->init = read_start_of_init();
	loop_timer_after(r->timer, INTERVAL);
	return r;
}

void recorder_free(struct recorder *r)
{
	if (!r)
		return;
	etcd_cancel(r->call);
	loop_timer_free(r->timer);
	installers_done(&r->list);
	json_free(r->diskless);
	free(r);
}
