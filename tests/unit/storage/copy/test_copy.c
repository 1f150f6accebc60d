/*
 * The replica: readers see one revision as a whole, the copy on disk follows, and a restart begins with it.
 */
#include "config.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "tests/unit/storage/copy/test_copy.h"

struct loop *loop;
struct worker *disk;
struct replica *replica;
static struct replica_listener listener;
static char folder[64];
char copy[80];
uint64_t cluster_id;
bool outdated;
const char *collective;
static struct err err;

struct said said;
static usec_t age;

static void on_line(enum log_level level, const char *module, const char *text, void *arg)
{
	(void)arg;
	if (level > LOG_LEVEL_WARNING || strcmp(module, "loop") == 0)
		return;
	said.complaints++;
	snprintf(said.complaint, sizeof(said.complaint), "%s", text);
}

static void on_origin(struct store_mark *mark, void *arg)
{
	(void)arg;
	mark->cluster_id = cluster_id;
	mark->raft_term = 3;
}

static usec_t on_age(void *arg)
{
	(void)arg;
	return age;
}

static void on_loaded(const char *failure, void *arg)
{
	(void)arg;
	ck_assert(!said.loaded);
	said.loaded = true;
	snprintf(said.failure, sizeof(said.failure), "%s", failure ? failure : "");
}

static void on_list_again(const char *reason, void *arg)
{
	(void)reason;
	(void)arg;
	said.list_again++;
}

static void on_told(int64_t revision, void *arg)
{
	(void)arg;
	if (revision != replica_revision(replica))
		abort();
	said.told = revision;
	said.tellings++;
}

static void stop(void *arg)
{
	(void)arg;
	loop_stop(loop);
}

void turn(usec_t delay)
{
	struct loop_timer *timer = loop_timer_new(loop, "test", stop, NULL);

	loop_timer_after(timer, delay);
	if (loop_run(loop, &err) < 0)
		abort();
	loop_timer_free(timer);
}

void start(void)
{
	const struct replica_config config = {
		.loop = loop,
		.disk = disk,
		.folder = copy,
		.prefix = PREFIX,
		.collective_id = collective,
		.disk_retry = RETRY,
		.outdated = outdated,
		.origin = on_origin,
		.age = on_age,
		.loaded = on_loaded,
		.list_again = on_list_again,
	};

	memset(&said, 0, sizeof(said));
	age = USEC_NEVER;
	replica = replica_new(&config);
	listener = (struct replica_listener){.fn = on_told};
	replica_listen(replica, &listener);
}

void load(void)
{
	replica_load(replica);
	WAIT(said.loaded);
}

void restart(void)
{
	replica_free(replica);
	start();
	load();
}

static void setup(void)
{
	snprintf(folder, sizeof(folder), "/tmp/test_replica.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(folder));
	snprintf(copy, sizeof(copy), "%s/copy", folder);
	collective = "c1";
	cluster_id = 99;
	outdated = false;
	log_set_sink(on_line, NULL);
	ck_assert_int_eq(loop_new(&loop, &err), 0);
	ck_assert_int_eq(worker_new(&disk, loop, &err), 0);
	start();
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)type;
	(void)ftw;
	return remove(path);
}

static void teardown(void)
{
	replica_free(replica);
	worker_free(disk);
	loop_free(loop);
	nftw(folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static struct etcd_kv kv(const char *key, const char *value, int64_t revision)
{
	return (struct etcd_kv){.key = key,
		.key_len = strlen(key),
		.value = value,
		.value_len = strlen(value),
		.create_revision = revision,
		.mod_revision = revision};
}

void list_one(const char *key, const char *value, int64_t revision)
{
	const struct etcd_kv one = kv(key, value, revision);

	replica_kv(replica, &one);
}

void event(const char *key, const char *value, int64_t revision)
{
	const struct etcd_event one = {
		.deleted = !value, .kv = kv(key, value ? value : "", revision)};

	replica_event(replica, &one);
}

void list_two_nodes(int64_t revision)
{
	replica_begin(replica);
	list_one(PREFIX "members/a", "{}", 2);
	list_one(PREFIX "nodes/n1/groups", "g", 3);
	list_one(PREFIX "nodes/n1/location.rack", "r1", 4);
	list_one(PREFIX "nodes/n2/groups", "", 5);
	replica_end(replica, revision);
}

bool node_exists(const char *name)
{
	uint32_t node;

	return db_node_find(replica_db(replica), name, &node);
}

struct replica_status status(void)
{
	struct replica_status s;

	replica_status(replica, &s);
	return s;
}

bool stored(int64_t revision)
{
	return status().stored == revision && strcmp(status().state, "current") == 0;
}

START_TEST(a_listing_replaces_the_snapshot_as_a_whole)
{
	const struct db *before;

	ck_assert_ptr_null(replica_db(replica));
	ck_assert(replica_age(replica) == USEC_NEVER);
	replica_begin(replica);
	list_one(PREFIX "nodes/n1/groups", "", 3);
	ck_assert_ptr_null(replica_db(replica));
	ck_assert_uint_eq(said.tellings, 0);
	replica_end(replica, 10);
	ck_assert(node_exists("n1"));
	ck_assert_int_eq(said.told, 10);
	before = replica_db(replica);
	replica_begin(replica);
	list_one(PREFIX "nodes/n2/groups", "", 11);
	ck_assert_ptr_eq(replica_db(replica), before);
	ck_assert(node_exists("n1") && !node_exists("n2"));
	/* the listing before was not completed */
	replica_begin(replica);
	list_one(PREFIX "nodes/n3/groups", "", 21);
	ck_assert(node_exists("n1"));
	replica_end(replica, 30);
	ck_assert(!node_exists("n1") && !node_exists("n2") && node_exists("n3"));
	ck_assert_int_eq(replica_revision(replica), 30);
	ck_assert_int_eq(db_revision(replica_db(replica)), 30);
}
END_TEST

START_TEST(changes_are_applied_when_their_revision_is_complete)
{
	list_two_nodes(10);
	event(PREFIX "nodes/n3/groups", "", 11);
	event(PREFIX "nodes/n1/groups", NULL, 11);
	turn(0);
	ck_assert(node_exists("n1") && !node_exists("n3"));
	ck_assert_int_eq(replica_revision(replica), 10);
	replica_batch(replica, 11);
	ck_assert(!node_exists("n1") && node_exists("n3"));
	ck_assert_int_eq(said.told, 11);
	ck_assert_uint_eq(status().invalid, 1); /* n1 was deleted, its attribute was not */
}
END_TEST

static unsigned others;

static void count_other(const struct store_kv *other, void *arg)
{
	(void)arg;
	ck_assert_uint_eq(other->key_len, strlen(other->key));
	ck_assert_str_eq(other->key, "members/a");
	ck_assert_str_eq(other->value, "{}");
	ck_assert_int_eq(other->mod_revision, 2);
	others++;
}

START_TEST(a_key_is_found_only_by_its_whole_name)
{
	load();
	ck_assert_ptr_null(replica_get(replica, "members/a"));
	list_two_nodes(10);
	event(PREFIX "members/b10", "long", 11);
	replica_batch(replica, 11);
	ck_assert_str_eq(replica_get(replica, "members/a")->value, "{}");
	ck_assert_int_eq(replica_get(replica, "members/b10")->mod_revision, 11);
	ck_assert_ptr_null(replica_get(replica, "members/b1"));
	event(PREFIX "members/a", NULL, 12);
	replica_batch(replica, 12);
	ck_assert_ptr_null(replica_get(replica, "members/a"));
}
END_TEST

START_TEST(a_restart_loads_the_last_state)
{
	const struct store_mark *mark;
	usec_t before;

	load();
	ck_assert(*said.failure);
	ck_assert_uint_eq(said.complaints, 0); /* a missing copy is no error */
	list_two_nodes(10);
	WAIT(stored(10));
	event(PREFIX "nodes/n3/groups", "", 11);
	event(PREFIX "nodes/n2/groups", NULL, 11);
	age = 0;
	replica_batch(replica, 11);
	before = clock_wall();
	restart();
	ck_assert_str_eq(said.failure, "");
	ck_assert_int_eq(said.told, 11);
	ck_assert(node_exists("n1") && !node_exists("n2") && node_exists("n3"));
	mark = replica_loaded_from(replica);
	ck_assert_ptr_nonnull(mark);
	ck_assert_int_eq(mark->revision, 11);
	ck_assert_uint_eq(mark->cluster_id, 99);
	ck_assert_uint_eq(mark->raft_term, 3);
	ck_assert(mark->wall <= before && mark->wall > before - 10 * USEC_PER_SEC);
	ck_assert(replica_age(replica) > 0 && replica_age(replica) < 60 * USEC_PER_SEC);
	age = 0;
	ck_assert(replica_age(replica) == 0);
	others = 0;
	replica_each_other(replica, count_other, NULL);
	ck_assert_uint_eq(others, 1);
	/* a new file was written, and the next changes are committed to it */
	WAIT(stored(11));
	event(PREFIX "nodes/n4/groups", "", 12);
	replica_batch(replica, 12);
	WAIT(stored(12));
	restart();
	ck_assert_int_eq(replica_revision(replica), 12);
	ck_assert(node_exists("n4"));
}
END_TEST

/* The processor time is that of the loop's thread. */
START_TEST(a_load_that_is_given_up_is_freed_beside_the_loop)
{
	usec_t listing = clock_thread(), load_time;
	unsigned slow = 0;
	char key[64];

	replica_begin(replica);
	for (int i = 0; i < 50000; i++) {
		snprintf(key, sizeof(key), PREFIX "nodes/n%05d/groups", i);
		list_one(key, "", 5);
	}
	replica_end(replica, 10);
	listing = clock_thread() - listing;
	WAIT(stored(10));
	restart();
	load_time = status().load_time;
	for (int tenths = 4; tenths < 9; tenths++) {
		usec_t before;

		WAIT(stored(10));
		replica_free(replica);
		worker_complete_jobs(disk, DEADLINE);
		start();
		replica_load(replica);
		turn(load_time * tenths / 10);
		before = clock_thread();
		replica_free(replica);
		worker_complete_jobs(disk, DEADLINE);
		slow += clock_thread() - before > listing / 20;
		start();
		load();
	}
	/* one load may have ended just before it was given up */
	ck_assert_uint_le(slow, 1);
}
END_TEST

START_TEST(an_end_while_a_file_is_written_keeps_the_old_one)
{
	list_two_nodes(10);
	WAIT(stored(10));
	replica_begin(replica);
	list_one(PREFIX "nodes/n9/groups", "", 15);
	restart();
	ck_assert_int_eq(replica_revision(replica), 10);
	ck_assert(node_exists("n1") && !node_exists("n9"));
}
END_TEST

START_TEST(changes_during_the_writing_of_a_file_follow_it)
{
	list_two_nodes(10);
	event(PREFIX "nodes/n3/groups", "", 11);
	replica_batch(replica, 11);
	ck_assert_int_eq(status().stored, 0);
	WAIT(stored(11));
	restart();
	ck_assert(node_exists("n3"));
}
END_TEST

START_TEST(too_many_changes_are_listed_instead)
{
	list_two_nodes(10);
	for (int i = 0; i < 20001; i++) {
		char key[64];

		snprintf(key, sizeof(key), PREFIX "nodes/m%d/groups", i);
		event(key, "", 11);
	}
	replica_batch(replica, 11);
	ck_assert_uint_eq(said.list_again, 1);
	ck_assert_int_eq(replica_revision(replica), 10);
	ck_assert(!node_exists("m0"));
	replica_begin(replica);
	list_one(PREFIX "nodes/m1/groups", "", 11);
	replica_end(replica, 11);
	event(PREFIX "nodes/m2/groups", "", 12);
	replica_batch(replica, 12);
	ck_assert_int_eq(replica_revision(replica), 12);
	ck_assert(node_exists("m1") && node_exists("m2"));
}
END_TEST

START_TEST(invalid_keys_are_logged_once_and_few_at_a_time)
{
	char key[64];

	list_two_nodes(10);
	/* the key of the node follows its attribute */
	event(PREFIX "nodes/n7/location.rack", "r", 11);
	event(PREFIX "nodes/n7/groups", "", 11);
	replica_batch(replica, 11);
	ck_assert_uint_eq(said.complaints, 0);
	event(PREFIX "nodes/n7/no+such.thing", "r", 12);
	replica_batch(replica, 12);
	ck_assert_uint_eq(said.complaints, 1);
	ck_assert_ptr_nonnull(strstr(said.complaint, "nodes/n7/no+such.thing"));
	event(PREFIX "nodes/n7/groups", "g", 13);
	replica_batch(replica, 13);
	ck_assert_uint_eq(said.complaints, 1);
	for (int i = 0; i < 300; i++) {
		snprintf(key, sizeof(key), PREFIX "nodes/n7/no+such.thing%d", i);
		event(key, "x", 14 + i);
		replica_batch(replica, 14 + i);
	}
	ck_assert_uint_eq(said.complaints, 11); /* ten a minute, and their total */
	ck_assert_uint_eq(status().invalid, 301);
	WAIT(strcmp(status().state, "current") == 0);
	restart();
	ck_assert_uint_eq(status().invalid, 301);
	ck_assert_uint_le(said.complaints, 11);
}
END_TEST

static void unlink_it(int64_t revision, void *arg)
{
	struct replica_listener *it = arg;

	(void)revision;
	list_del(&it->link);
	said.list_again++; /* counted here */
}

START_TEST(a_listener_may_unlink_itself)
{
	struct replica_listener one = {.fn = unlink_it, .arg = &one};
	struct replica_listener two = {.fn = unlink_it, .arg = &one};

	replica_listen(replica, &one);
	replica_listen(replica, &two);
	list_two_nodes(10);
	ck_assert_uint_eq(said.list_again, 2);
	event(PREFIX "nodes/n3/groups", "", 11);
	replica_batch(replica, 11);
	ck_assert_uint_eq(said.list_again, 3);
	ck_assert_uint_eq(said.tellings, 2);
	list_del(&two.link);
}
END_TEST

static Suite *replica_suite(void)
{
	Suite *s = suite_create("replica");
	TCase *t = tcase_create("replica");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, a_listing_replaces_the_snapshot_as_a_whole);
	tcase_add_test(t, changes_are_applied_when_their_revision_is_complete);
	tcase_add_test(t, a_key_is_found_only_by_its_whole_name);
	tcase_add_test(t, a_restart_loads_the_last_state);
	tcase_add_test(t, a_load_that_is_given_up_is_freed_beside_the_loop);
	tcase_add_test(t, an_end_while_a_file_is_written_keeps_the_old_one);
	tcase_add_test(t, changes_during_the_writing_of_a_file_follow_it);
	tcase_add_test(t, too_many_changes_are_listed_instead);
	tcase_add_test(t, invalid_keys_are_logged_once_and_few_at_a_time);
	tcase_add_test(t, a_listener_may_unlink_itself);
	add_disk_tests(t);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(replica_suite)
