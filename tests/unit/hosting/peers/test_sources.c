#include "config.h"
#include "peers/sources.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/worker.h"
#include "peers/peers_state.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/dbfile_help.h"

#define PRESENT 0x1f
#define FORMER	0x2f
#define DAILY	"snapshots/mgt1@20261223-034512-r30"
#define ARCHIVE "data-20261222-000000/" SOURCE_DATABASE

static char *folder;
static struct peers_state state;
static struct source found[8];
static size_t n_found;

static void put(const char *file, uint64_t member, int64_t revision)
{
	CLEANUP(freep) char *path = file_join(folder, file);

	dbfile_write(path, member, &(struct dbfile_change){revision, "/k", "v"}, revision ? 1 : 0);
}

/* The files are written newest first, so their own times have the wrong order. */
static void set_up(void)
{
	folder = test_folder_new();
	state = (struct peers_state){.name = "mgt1", .ids = {7, PRESENT}, .n_ids = 2};
	put(SOURCE_OWN, PRESENT, 12);
	put(DAILY, PRESENT, 30);
	put(ARCHIVE, PRESENT, 25);
	put("snapshots/mgt1@20261101-000000-r9000", FORMER, 9000);
	put("snapshots/copy-20269999", PRESENT, 0);
	put("snapshots/.mgt2", PRESENT, 99); /* is arriving */
}

static void tear_down(void)
{
	test_folder_remove(folder);
}

static void on_sources(int rc, const char *why UNUSED, const struct peers_state *got,
	const struct source *at, size_t n, void *loop)
{
	ck_assert_int_eq(rc, 0);
	state = *got;
	memcpy(found, at, n * sizeof(*at));
	n_found = n;
	loop_stop(loop);
}

static void read_sources(void)
{
	struct worker *worker;
	struct loop *loop;

	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	ck_assert_int_eq(worker_new(&worker, loop, NULL), 0);
	sources_read(worker, folder, &state, on_sources, loop);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	worker_free(worker);
	loop_free(loop);
}

/* With _i the server knows no member of etcd. */
START_TEST(the_newest_file_of_the_present_cluster_is_found)
{
	state.n_ids = _i ? 0 : 2;
	read_sources();
	ck_assert_int_eq(state.revision, 12);
	ck_assert_str_eq(state.file, DAILY);
	ck_assert_int_eq(state.file_revision, 30);
	ck_assert_int_eq(state.file_is_present, !_i);
	ck_assert_uint_eq(n_found, 4);
	ck_assert_int_eq(found[0].at, 1797997512);
	ck_assert_str_eq(found[1].file, ARCHIVE);
	ck_assert(found[2].former && found[2].revision == 9000);
	ck_assert(!found[3].at && !found[3].revision);
}
END_TEST

/* etcd 3.4 does that. The archive has fewer members too, but a lower revision. */
START_TEST(a_file_from_before_a_restore_is_former_although_its_ids_were_kept)
{
	CLEANUP(freep) char *path = file_join(folder, DAILY);

	dbfile_write_two(path, PRESENT, FORMER, &(struct dbfile_change){30, "/k", "v"}, 1);
	state.n_ids = 0;
	read_sources();
	ck_assert_str_eq(state.file, DAILY);
	ck_assert(!found[0].former && !found[1].former);
	ck_assert(found[2].former && found[2].revision == 9000);
}
END_TEST

START_TEST(an_empty_or_given_up_database_has_no_revision)
{
	state.revision = 77;
	state.stale = _i;
	put(SOURCE_OWN, PRESENT, _i ? 12 : 0);
	read_sources();
	ck_assert_int_eq(state.revision, 0);
}
END_TEST

START_TEST(the_state_of_the_former_release_is_not_from_the_disk)
{
	static const char old[] =
		"{\"name\":\"mgt2\",\"version\":\"3.4.23\",\"data\":true,\"learner\":false,"
		"\"cluster\":\"1\",\"raftIndex\":\"40\",\"revision\":\"30\",\"epoch\":1,"
		"\"quorumAge\":\"0\"}";
	CLEANUP(freep) char *text = NULL;

	state.cache = 40;
	read_sources();
	text = peers_state_encode(&state);
	ck_assert_int_eq(peers_state_decode(&state, text, strlen(text), NULL), 0);
	ck_assert(state.from_disk && state.file_is_present);
	ck_assert(state.cache == 40 && state.revision == 12 && state.file_revision == 30);
	ck_assert_str_eq(state.file, DAILY);
	ck_assert_int_eq(peers_state_decode(&state, old, strlen(old), NULL), 0);
	ck_assert(!state.from_disk && state.revision == 30);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("peers/sources");
	TCase *t = tcase_create("sources");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, the_newest_file_of_the_present_cluster_is_found, 0, 2);
	tcase_add_test(t, a_file_from_before_a_restore_is_former_although_its_ids_were_kept);
	tcase_add_loop_test(t, an_empty_or_given_up_database_has_no_revision, 0, 2);
	tcase_add_test(t, the_state_of_the_former_release_is_not_from_the_disk);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
