#include "config.h"
#include "barrier/servers_watch.h"

#include "api/database.h"
#include "barrier/barrier.h"
#include "barrier/servers.h"
#include "base/list.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

/* Reading so many nodes takes about a millisecond. */
#define NODES_AT_ONCE 1024
/* The changes of a command for many nodes share a question. */
#define POLL_DELAY (100 * USEC_PER_MSEC)

struct servers_watch {
	struct servers_watch_config config;
	struct servers *servers;
	uint32_t self;
	struct bitset members, polled;
	struct list polls;
	struct loop_defer *work;
	struct loop_timer *timer;
	struct replica_listener listener;
};

struct poll {
	struct list link;
	struct servers_watch *watch;
	uint32_t member;
	int64_t revision;
	struct barrier_wait *wait;
};

static const struct db *watch_read(const struct servers_watch *watch)
{
	const struct api_database *database = watch->config.database;
	struct api_age age;

	/* cppcheck-suppress returnDanglingLifetime ; the database does not point to its age */
	return database->read(&age, NULL, database->arg);
}

/* ---- asking former candidates ---- */

static void poll_free(struct poll *poll)
{
	bitset_remove(&poll->watch->polled, poll->member);
	barrier_forget(poll->wait);
	list_del(&poll->link);
	free(poll);
}

static void poll_on_done(bool complete, void *arg)
{
	struct poll *poll = arg;
	struct servers_watch *watch = poll->watch;

	poll->wait = NULL;
	if (complete)
		servers_confirm(watch->servers, poll->member, poll->revision);
	poll_free(poll);
	loop_defer_schedule(watch->work);
}

static void watch_on_timer(void *arg)
{
	struct servers_watch *watch = arg;
	uint32_t member;

	/* A member that seems to be offline counts as having confirmed, and an old roster would be wrong about that. */
	if (!member_quorum(watch->config.member) || member_view_age(watch->config.member) != 0)
		return;
	bitset_foreach (member, &watch->members) {
		const int64_t revision = servers_owed(watch->servers, member);
		struct poll *poll;

		if (!revision || bitset_has(&watch->polled, member))
			continue;
		poll = xcalloc(1, sizeof(*poll));
		*poll = (struct poll){.watch = watch, .member = member, .revision = revision};
		poll->wait = barrier_wait_for_member(watch->config.barrier, revision,
			servers_member_name(watch->servers, member), poll_on_done, poll);
		list_add_tail(&watch->polls, &poll->link);
		bitset_add(&watch->polled, member);
	}
}

void servers_watch_confirm(struct servers_watch *watch, const char *member, int64_t revision)
{
	servers_confirm(watch->servers, servers_member(watch->servers, member), revision);
}

/* ---- following the cache ---- */

static void watch_on_work(void *arg)
{
	struct servers_watch *watch = arg;
	const struct db *db = watch_read(watch);

	if (db && !servers_update(watch->servers, db, NODES_AT_ONCE))
		loop_defer_schedule(watch->work);
	barrier_changed(watch->config.barrier);
	if (loop_timer_due(watch->timer) == USEC_NEVER)
		loop_timer_after(watch->timer, POLL_DELAY);
}

static void watch_on_revision(int64_t revision UNUSED, void *arg)
{
	const struct servers_watch *watch = arg;

	loop_defer_schedule(watch->work);
}

void servers_watch_changed(struct servers_watch *watch)
{
	const struct roster_member *members[ROSTER_MAX];
	unsigned n = roster_list(member_roster(watch->config.member), 0, NULL, members, ROSTER_MAX);
	CLEANUP(bitset_done) struct bitset present = BITSET_INIT;

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
		bitset_add(&present, servers_member(watch->servers, members[i]->name));
	servers_set_present(watch->servers, &present);
	bitset_unite(&watch->members, &present);
	loop_defer_schedule(watch->work);
}

/* ---- questions ---- */

const char **servers_watch_list(struct servers_watch *watch, const json *needs)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	const struct db *db = watch_read(watch);
	const char **names;
	const json *need;
	uint32_t member;
	size_t n = 0;

	if (!db)
		return NULL;
	/* An account is no node, so it needs all members. */
	json_foreach (need, needs) {
		if (!json_text(need) || !servers_of(watch->servers, db, json_text(need), &set))
			return NULL;
	}
	names = xcalloc(bitset_count(&set) + 1, sizeof(*names));
	bitset_foreach (member, &set)
		names[n++] = servers_member_name(watch->servers, member);
	return names;
}

int64_t servers_watch_settled(struct servers_watch *watch, int64_t applied)
{
	const struct db *db = watch_read(watch);

	if (!db || !servers_update(watch->servers, db, 1))
		return applied;
	servers_confirm(watch->servers, watch->self, MIN(applied, db_revision(db)));
	return servers_owed(watch->servers, watch->self) ? applied : MAX(applied, db_revision(db));
}

bool servers_watch_is_deploying(struct servers_watch *watch)
{
	const struct db *db = watch_read(watch);

	/* The guard has to get its deadline no later than confluent gets the node. */
	if (db)
		servers_update(watch->servers, db, NODES_AT_ONCE);
	return servers_is_deploying(watch->servers, watch->self);
}

/* ---- life ---- */

struct servers_watch *servers_watch_new(const struct servers_watch_config *config)
{
	struct servers_watch *watch = xcalloc(1, sizeof(*watch));
	struct hash_key key;

	random_bytes(&key, sizeof(key));
	watch->config = *config;
	watch->servers = servers_new(&key);
	watch->self = servers_member(watch->servers, member_name(config->member));
	list_init(&watch->polls);
	watch->work = loop_low_priority_new(config->loop, watch_on_work, watch);
	watch->timer = loop_timer_new(config->loop, "former candidates", watch_on_timer, watch);
	watch->listener = (struct replica_listener){.fn = watch_on_revision, .arg = watch};
	replica_listen(member_replica(config->member), &watch->listener);
	servers_watch_changed(watch);
	return watch;
}

void servers_watch_free(struct servers_watch *watch)
{
	struct poll *poll;

	if (!watch)
		return;
	while ((poll = list_first(&watch->polls, struct poll, link)))
		poll_free(poll);
	list_del(&watch->listener.link);
	loop_timer_free(watch->timer);
	loop_defer_free(watch->work);
	servers_free(watch->servers);
	bitset_done(&watch->members);
	bitset_done(&watch->polled);
	free(watch);
}
