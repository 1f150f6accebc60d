#include "config.h"
#include "peers/sources.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/worker.h"
#include "peers/peers_state.h"
#include "record/records.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/dbfile_help.h"

#define PRESENT 0x1f
#define FORMER	0x2f
#define DAILY	"snapshots/mgt1@20261223-034512-r30"
#define ARCHIVE "data-20261222-000000/" SOURCE_DATABASE

static char *folder;
static struct identity identity;
static bool check_all;
static struct peers_state state;
static struct source found[8];
static size_t n_found;

/* Writes a database of the collective of `of`, in which that server is a member. */
static void put_of(const struct identity *of, const char *file, uint64_t member, uint64_t second,
	int64_t revision)
{
	struct collective_record collective = {.by = "mgt1", .founded = TEST_NOW};
	struct member_record record = {.name = "mgt1",
		.address = "10.0.0.1",
		.port = 13001,
		.joined = TEST_NOW,
		.invited_by = "mgt1",
		.version = "0.2.0"};
	CLEANUP(freep) char *path = file_join(folder, file);
	CLEANUP(freep) char *id = NULL;
	CLEANUP(freep) char *own = NULL;

	snprintf(collective.id, sizeof(collective.id), "%s", of->bundle->id);
	memcpy(record.key, of->key_hash, sizeof(record.key));
	id = collective_record_encode(&collective);
	ck_assert_int_eq(member_record_encode(&record, of->bundle, &own, NULL), 0);

	const struct dbfile_change changes[] = {
		{2, "/confluent/collective", id}, {revision, "/confluent/members/mgt1", own}};

	dbfile_write_two(path, member, second, changes, revision ? 2 : 0);
}

static void put(const char *file, uint64_t member, int64_t revision)
{
	put_of(&identity, file, member, 0, revision);
}

/* The files are written newest first, so their own times have the wrong order. */
static void set_up(void)
{
	folder = test_folder_new();
	check_all = false;
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	snprintf(identity.key_hash, sizeof(identity.key_hash), "sha256:%064d", 1);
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
	bundle_free(identity.bundle);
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
	struct sources_config config = {
		.etcd_dir = folder, .identity = &identity, .check_all = check_all};
	struct loop *loop;

	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	ck_assert_int_eq(worker_new(&config.worker, loop, NULL), 0);
	sources_read(&config, &state, on_sources, loop);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	worker_free(config.worker);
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

START_TEST(a_file_of_a_wrong_clock_does_not_stand_for_the_present_cluster)
{
	put("snapshots/mgt1@21420101-000000-r8000", FORMER, 8000);
	state.n_ids = 0;
	read_sources();
	ck_assert_str_eq(state.file, DAILY);
	ck_assert(found[4].former && found[4].revision == 8000);
}
END_TEST

/* etcd 3.4 does that. The archive has fewer members too, but a lower revision. */
START_TEST(a_file_from_before_a_restore_is_former_although_its_ids_were_kept)
{
	put_of(&identity, DAILY, PRESENT, FORMER, 30);
	state.n_ids = 0;
	read_sources();
	ck_assert_str_eq(state.file, DAILY);
	ck_assert(!found[0].former && !found[1].former);
	ck_assert(found[2].former && found[2].revision == 9000);
}
END_TEST

/* The latest file is one that a rescue would refuse. */
static const struct {
	int refusal;
	uint64_t member;
	int64_t revision;
	size_t n_ids;
	bool check_all;
} refused[] = {
	/* A newly installed server has founded a collective before it got its bundle back. */
	{-EXDEV, 0x3f, 5, 0, false},
	{-EXDEV, 0x3f, 99, 0, false},
	{-EXDEV, 0x3f, 5, 2, true},
	/* The bundle is from before a change of the collective key. */
	{-ENOKEY, PRESENT, 99, 0, false},
	{-ENOKEY, PRESENT, 99, 2, false},
	/* Another server had this name. */
	{-EPERM, PRESENT, 99, 2, false},
	{-EPERM, PRESENT, 5, 2, true},
};

START_TEST(a_file_that_a_rescue_would_refuse_is_not_recommended)
{
	CLEANUP(bundle_freep) struct bundle *bundle = test_bundle_new();
	struct identity other = identity;

	if (refused[_i].refusal == -EPERM)
		snprintf(other.key_hash, sizeof(other.key_hash), "sha256:%064d", 2);
	else
		other.bundle = bundle;
	if (refused[_i].refusal == -ENOKEY) {
		free(bundle->id);
		bundle->id = xstrdup(identity.bundle->id);
	}
	put_of(&other, "snapshots/mgt1@20261224-000000-r5", refused[_i].member, 0,
		refused[_i].revision);
	state.n_ids = refused[_i].n_ids;
	check_all = refused[_i].check_all;
	read_sources();
	ck_assert_int_eq(found[0].refusal, refused[_i].refusal);
	ck_assert(!found[1].refusal && !found[1].former);
	ck_assert_str_eq(state.file, DAILY);
	ck_assert_int_eq(state.file_revision, 30);
}
END_TEST

/* Another member waits for the answer, and a check reads the whole file. */
START_TEST(a_file_that_is_older_than_the_database_is_checked_only_on_request)
{
	struct identity other = identity;

	snprintf(other.key_hash, sizeof(other.key_hash), "sha256:%064d", 2);
	put(SOURCE_OWN, PRESENT, 30);
	put_of(&other, DAILY, PRESENT, 0, 30);
	check_all = _i;
	read_sources();
	ck_assert_int_eq(found[0].refusal, _i ? -EPERM : 0);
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
	free(text);
	text = peers_state_encode(&state);
	ck_assert_ptr_null(strstr(text, "disk"));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("peers/sources");
	TCase *t = tcase_create("sources");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, the_newest_file_of_the_present_cluster_is_found, 0, 2);
	tcase_add_test(t, a_file_of_a_wrong_clock_does_not_stand_for_the_present_cluster);
	tcase_add_test(t, a_file_from_before_a_restore_is_former_although_its_ids_were_kept);
	tcase_add_loop_test(
		t, a_file_that_a_rescue_would_refuse_is_not_recommended, 0, ARRAY_SIZE(refused));
	tcase_add_loop_test(
		t, a_file_that_is_older_than_the_database_is_checked_only_on_request, 0, 2);
	tcase_add_loop_test(t, an_empty_or_given_up_database_has_no_revision, 0, 2);
	tcase_add_test(t, the_state_of_the_former_release_is_not_from_the_disk);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
