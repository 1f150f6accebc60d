#include "config.h"
#include "probe/prober.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "failover/bmc_reach.h"
#include "findings/findings.h"
#include "io/clock.h"
#include "io/worker.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/db.h"
#include "model/keys.h"
#include "probe/networks.h"
#include "probe/publish.h"
#include "probe/round.h"

/* So that members don't stay in step with each other, or with a fault that repeats. */
#define JITTER (REACH_ROUND / 16)
/* Between rounds that tests have asked for. */
#define ROUND_GAP USEC_PER_SEC
/* While the database keeps changing, the pause between two readings is so many times what one takes. */
#define COLLECT_SHARE 200
/* All names are resolved again at this interval, and at the shorter one while some are known to be out of date. */
#define REFRESH	     (3600 * USEC_PER_SEC)
#define REFRESH_SOON (60 * USEC_PER_SEC)
#define WRITE_RETRY  USEC_PER_SEC

struct prober_test {
	struct list link;
	struct prober *prober;
	struct loop_timer *deadline;
	unsigned rounds; /* that have begun since */
	prober_test_fn *done;
	void *arg;
};

/* Belongs to the worker's job, which may outlive the prober. */
struct division {
	struct networks *networks;
};

struct prober {
	const struct runtime *rt;
	struct member *member;
	struct channel *channel;
	struct worker *worker; /* NULL until there is something to probe */
	struct loop_timer *timer;
	struct networks *networks; /* NULL: the database has not been read, or the probes are off */
	bool starting;
	struct list tests;

	/* At most one of these three is under way. */
	struct networks *collecting;
	struct division *division;
	struct round *round;

	struct loop_defer *slice;
	uint64_t basis;			 /* a checksum of what the last reading depends on */
	usec_t collect_cost, collect_at; /* the earliest time for the next one */
	usec_t divided_at, refreshed_at;
	bool refreshing, has_stray;
	usec_t begun_at, probed_at; /* of the last round; 0: there was none */

	char *path;
	char *value;	 /* what the record should be; NULL: there should be none */
	bool has_value;	 /* false: the record of the last run stands */
	usec_t epoch;	 /* see publish_encode() */
	int64_t written; /* the revision of the last write */
	usec_t write_at; /* the earliest time for the next one */
	struct etcd_call *call;
};

static usec_t prober_now(const struct prober *p)
{
	return loop_now(p->rt->loop);
}

static bool prober_is_off(const struct prober *p)
{
	return findings_is_silenced(
		p->rt->conf->status.silence, finding_rows[FINDING_BMCS_OUT_OF_REACH].id);
}

static bool prober_is_busy(const struct prober *p)
{
	return p->collecting || p->division || p->round;
}

/* ---- the record ---- */

static void prober_write(struct prober *p);

static void prober_on_written(const struct etcd_result *result, void *arg)
{
	struct prober *p = arg;

	p->call = NULL;
	if (result->outcome == ETCD_OK) {
		p->written = result->reply->header.revision;
		prober_write(p); /* the value may have changed meanwhile */
		return;
	}
	p->write_at = prober_now(p) + WRITE_RETRY;
	log_debug("probes", "%s can't be written: %s", p->path, result->text);
}

/* The compare keeps a request that arrives late from undoing a later one. */
static void prober_write(struct prober *p)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	const struct replica *replica = member_replica(p->member);
	const struct store_kv *kv = replica_get(replica, p->path);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;
	CLEANUP(freep) char *key = NULL;
	struct coord_fence fence;

	member_fence(p->member, &fence);
	if (!p->has_value || p->call || !fence.may_write || prober_now(p) < p->write_at ||
		replica_age(replica) != 0 || replica_revision(replica) < p->written)
		return;
	if (text_eq(kv ? kv->value : NULL, p->value) && (!kv || kv->lease == fence.lease))
		return;
	key = xasprintf("%s%s", member_prefix(p->member), p->path);
	txn = etcd_txn_new();
	txn_fence(txn, p->member, FENCE_MEMBER);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, kv ? kv->mod_revision : 0);
	if (p->value)
		etcd_txn_put(txn, ETCD_THEN, key, p->value, strlen(p->value), fence.lease);
	else
		etcd_txn_delete(txn, ETCD_THEN, key);
	p->call = etcd_commit(member_etcd(p->member), txn, &options, prober_on_written, p);
}

/* Takes the value. */
static void prober_publish(struct prober *p, char *value)
{
	free(p->value);
	p->value = value;
	p->has_value = true;
	prober_write(p);
}

/* The two clocks are never read at the same instant, and that alone must not change the record. */
static usec_t prober_epoch(struct prober *p)
{
	const usec_t epoch = clock_wall() - prober_now(p);

	if (llabs(epoch - p->epoch) > REACH_ROUND)
		p->epoch = epoch;
	return p->epoch;
}

/* False: there is none, or it is from before a boot. */
static bool prober_read_own(const struct prober *p, struct reach_record *ret)
{
	const struct replica *replica = member_replica(p->member);
	const struct store_kv *kv = replica_get(replica, p->path);
	struct coord_fence fence;

	member_fence(p->member, &fence);
	return kv && kv->lease == fence.lease &&
	       bmc_reach_read(replica, member_name(p->member), ret);
}

/* ---- tests ---- */

void prober_test_cancel(struct prober_test *test)
{
	if (!test)
		return;
	list_del(&test->link);
	loop_timer_free(test->deadline);
	free(test);
}

static void test_end(void *arg)
{
	struct prober_test *test = arg;
	struct prober *p = test->prober;
	prober_test_fn *done = test->done;
	void *done_arg = test->arg;
	CLEANUP(freep) char *record = NULL;

	if (p->networks && p->networks->n)
		record = publish_encode(p->networks, PUBLISH_LAST_ROUND, prober_epoch(p));
	prober_test_cancel(test);
	done(record, done_arg);
}

static bool prober_has_new_witness(const struct prober *p)
{
	for (size_t i = 0; p->networks && i < p->networks->n; i++) {
		if (p->networks->at[i].verdict.evidence == REACH_WITNESSED)
			return true;
	}
	return false;
}

/* Ends the tests that have their result, and sets the time of the next round. */
static void prober_rest(struct prober *p)
{
	const bool is_idle = !p->networks || !p->networks->n;
	const unsigned needed = prober_has_new_witness(p) ? 2 : 1;
	usec_t pause = REACH_ROUND - JITTER + (usec_t)(random_u64() % (2 * JITTER));
	struct prober_test *test;

	list_foreach (test, &p->tests, link) {
		if (test->rounds >= needed)
			loop_timer_after(test->deadline, 0);
		else
			pause = is_idle ? 0 : ROUND_GAP;
	}
	loop_timer_at(p->timer, p->begun_at + pause);
}

struct prober_test *prober_test(struct prober *p, usec_t time, prober_test_fn *done, void *arg)
{
	struct prober_test *test = xmalloc(sizeof(*test));

	*test = (struct prober_test){.prober = p, .done = done, .arg = arg};
	test->deadline = loop_timer_new(p->rt->loop, "probe test", test_end, test);
	loop_timer_after(test->deadline, time);
	list_add_tail(&p->tests, &test->link);
	p->collect_at = 0;
	if (!prober_is_busy(p))
		prober_rest(p);
	return test;
}

/* ---- rounds ---- */

static void prober_on_probed(void *arg)
{
	struct prober *p = arg;

	p->probed_at = prober_now(p);
}

static void prober_on_round(void *arg)
{
	struct prober *p = arg;

	p->has_stray |= round_found_stray(p->round);
	round_free(TAKE(p->round));
	p->starting = false;
	for (size_t i = 0; i < p->networks->n; i++)
		p->starting |= p->networks->at[i].verdict.state == REACH_PROBING;
	prober_publish(p, publish_encode(p->networks, PUBLISH_VERDICTS, prober_epoch(p)));
	prober_rest(p);
}

/* For a member that has nothing to probe. */
static void prober_skip_round(struct prober *p)
{
	p->starting = false;
	p->probed_at = 0;
	prober_publish(p, NULL);
	prober_rest(p);
}

static void prober_begin_round(struct prober *p)
{
	if (!p->networks->n) {
		prober_skip_round(p);
		return;
	}
	p->begun_at = prober_now(p);
	p->round = round_new(&(struct round_config){
		.rt = p->rt,
		.member = p->member,
		.channel = p->channel,
		.worker = p->worker,
		.networks = p->networks,
		.probed = prober_on_probed,
		.done = prober_on_round,
		.arg = p,
	});
}

int prober_accept(struct prober *p, struct link_stream *stream, struct err *err)
{
	if (!p->probed_at || prober_now(p) - p->probed_at > REACH_FRESH)
		return err_set(err, -EAGAIN, "this member has not probed BMCs lately");
	round_answer(p->networks, stream);
	return 0;
}

/* ---- the networks ---- */

static void prober_take_networks(struct prober *p, struct networks *networks)
{
	const usec_t now = prober_now(p);
	const struct reach_verdict fresh =
		reach_verdict_begin(p->starting ? REACH_PROBING : REACH_OK, now, now);
	CLEANUP(reach_record_done) struct reach_record record = {};

	networks_inherit(networks, p->networks, &fresh);
	if (!p->networks && prober_read_own(p, &record))
		publish_resume(networks, &record, prober_epoch(p), now);
	if (networks->is_cut && !(p->networks && p->networks->is_cut))
		log_warning("probes",
			"the BMCs are in more than %d networks; the others are not probed",
			NETWORKS_MAX);
	networks_free(p->networks);
	p->networks = networks;
	p->divided_at = now;
	prober_begin_round(p);
}

static int division_run(void *data, struct err *err UNUSED)
{
	const struct division *division = data;

	networks_divide(division->networks);
	return 0;
}

static void division_free(void *data)
{
	struct division *division = data;

	networks_free(division->networks);
	free(division);
}

static void prober_on_divided(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct prober *p = arg;
	struct division *division = TAKE(p->division);

	prober_take_networks(p, TAKE(division->networks));
}

static bool prober_lacks_names(const struct prober *p)
{
	return p->networks->is_incomplete && prober_now(p) >= p->divided_at + REFRESH_SOON;
}

static void prober_on_collected(struct prober *p, struct networks *networks)
{
	struct err err = {""};

	if (p->networks && p->networks->checksum == networks->checksum && !p->refreshing &&
		!prober_lacks_names(p)) {
		networks_free(networks);
		prober_begin_round(p);
		return;
	}
	if (!networks->nodes.n) {
		prober_take_networks(p, networks);
		return;
	}
	if (!p->worker && worker_new(&p->worker, p->rt->loop, &err) < 0) {
		log_warning("probes", "cannot probe BMCs: %s", err.text);
		networks_free(networks);
		networks_free(TAKE(p->networks));
		prober_skip_round(p);
		return;
	}
	p->division = xmalloc(sizeof(*p->division));
	p->division->networks = networks;
	worker_submit(p->worker, division_run, p->division, division_free, prober_on_divided, p);
}

static void prober_on_slice(void *arg)
{
	struct prober *p = arg;
	const struct db *db = replica_db(member_replica(p->member));
	const usec_t before = clock_thread();
	const bool complete =
		!db || networks_collect(p->collecting, db, p->networks, p->refreshing);

	loop_doing(p->rt->loop, "probes");
	p->collect_cost += clock_thread() - before;
	if (!complete) {
		loop_defer_schedule(p->slice);
		return;
	}
	p->collect_at = prober_now(p) + p->collect_cost * COLLECT_SHARE;
	prober_on_collected(p, TAKE(p->collecting));
}

static int member_compare(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

/* Returns networks that have only the members. */
static struct networks *prober_list_members(const struct prober *p)
{
	const struct roster_member *all[ROSTER_MAX];
	const char *names[ROSTER_MAX];
	unsigned n = roster_list(member_roster(p->member), 0, member_compare, all, ROSTER_MAX);
	uint32_t self = UINT32_MAX;

	assert(n <= ROSTER_MAX);
	for (unsigned i = 0; i < n; i++) {
		names[i] = all[i]->name;
		if (text_eq(names[i], member_name(p->member)))
			self = i;
	}
	return networks_new(names, n, self);
}

/* True: it has begun to read the database, because the networks may be out of date. */
static bool prober_collect(struct prober *p, const struct db *db)
{
	struct networks *networks = prober_list_members(p);
	const uint64_t basis = networks->checksum + db_changes(db);
	const usec_t now = prober_now(p);

	p->refreshing =
		!p->networks || now >= p->refreshed_at + (p->has_stray ? REFRESH_SOON : REFRESH);
	if (!p->refreshing && !prober_lacks_names(p) &&
		(basis == p->basis || now < p->collect_at)) {
		networks_free(networks);
		return false;
	}
	if (p->refreshing) {
		p->refreshed_at = now;
		p->has_stray = false;
	}
	p->basis = basis;
	p->collect_cost = 0;
	p->collecting = networks;
	loop_defer_schedule(p->slice);
	return true;
}

/* ---- life ---- */

/* The first round waits for the lease, which tells a restart of the agent from a boot. */
static bool prober_can_begin(const struct prober *p)
{
	const struct replica *replica = member_replica(p->member);
	struct coord_fence fence;

	member_fence(p->member, &fence);
	if (!replica_db(replica) || !roster_complete(member_roster(p->member)) ||
		member_removed(p->member))
		return false;
	return p->networks || (fence.may_write && replica_age(replica) == 0);
}

static void prober_on_timer(void *arg)
{
	struct prober *p = arg;
	CLEANUP(reach_record_done) struct reach_record record = {};
	struct prober_test *test;

	p->begun_at = prober_now(p);
	list_foreach (test, &p->tests, link)
		test->rounds++;
	if (prober_is_off(p)) {
		networks_free(TAKE(p->networks));
		prober_skip_round(p);
		return;
	}
	if (!prober_can_begin(p)) {
		prober_rest(p);
		return;
	}
	/* Without a record this member counts as working, so that comes before the database is read. */
	if (p->starting && !p->has_value) {
		if (prober_read_own(p, &record))
			p->starting = record.probing;
		else
			prober_publish(
				p, reach_record_encode(&(struct reach_record){.probing = true}));
	}
	if (!prober_collect(p, replica_db(member_replica(p->member))))
		prober_begin_round(p);
}

void prober_member_changed(struct prober *p)
{
	if (p->starting && !p->networks && !prober_is_busy(p) && prober_can_begin(p))
		loop_timer_after(p->timer, 0);
	prober_write(p);
}

bool prober_is_starting(const struct prober *p)
{
	return p && p->starting;
}

usec_t prober_returned_at(const struct prober *p, const char *node)
{
	const struct bmc *bmc = p ? networks_find(p->networks, node) : NULL;

	return bmc ? bmc->network->returned_at : 0;
}

struct prober *prober_new(const struct runtime *rt, struct member *member, struct channel *channel)
{
	struct prober *p = xmalloc(sizeof(*p));

	*p = (struct prober){.rt = rt, .member = member, .channel = channel};
	p->starting = !prober_is_off(p);
	p->path = xasprintf(KEY_REACH "%s", member_name(member));
	p->timer = loop_timer_new(rt->loop, "probes", prober_on_timer, p);
	p->slice = loop_low_priority_new(rt->loop, prober_on_slice, p);
	list_init(&p->tests);
	loop_timer_after(p->timer, 0);
	return p;
}

void prober_free(struct prober *p)
{
	if (!p)
		return;
	round_free(p->round);
	worker_abandon(p->worker);
	networks_free(p->collecting);
	networks_free(TAKE(p->networks));
	while (!list_empty(&p->tests))
		test_end(CONTAINER_OF(p->tests.next, struct prober_test, link));
	etcd_cancel(p->call);
	loop_defer_free(p->slice);
	loop_timer_free(p->timer);
	free(p->path);
	free(p->value);
	free(p);
}
