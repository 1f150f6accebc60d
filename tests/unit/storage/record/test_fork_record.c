#include "config.h"

#include <check.h>
#include <string.h>

#include "base/mem.h"
#include "model/keys.h"
#include "record/fork_record.h"
#include "tests/lib/suite.h"

#define CLUSTER 0x63
#define RESCUED(cluster, epoch)                                                                    \
	"{\"cluster\":\"" cluster "\",\"revision\":\"40\",\"epoch\":" epoch "}"
/* 458752 is the generation of the epoch 7. */
#define FORK(generation)                                                                           \
	"{\"generation\":\"" generation "\",\"source_generation\":\"0\",\"source\":\"40\","        \
	"\"known_generation\":\"0\",\"known\":\"50\",\"settled\":\"44\"}"
#define ORIGIN "{\"id\":\"0123456789abcdef\",\"collective\":\"c1\",\"epoch\":8}"

static const struct row {
	const char *fork, *rescued, *origin; /* in etcd */
	const char *cached;		     /* the cache's etcd/fork */
	int64_t settled;		     /* 0: no fork is found */
} rows[] = {
	{NULL, NULL, NULL, NULL, 0},
	{FORK("458752"), NULL, NULL, NULL, 44},
	{FORK("458752"), RESCUED("63", "7"), NULL, NULL, 44},
	{FORK("1"), NULL, NULL, NULL, 44},
	/* the cache is from after it */
	{FORK("1"), NULL, NULL, FORK("1"), 0},
	/* a rescue from the newest data, of the cache's cluster or of a later one */
	{NULL, RESCUED("63", "7"), NULL, NULL, 40},
	{FORK("1"), RESCUED("63", "7"), NULL, FORK("1"), 40},
	{FORK("1"), RESCUED("64", "7"), NULL, NULL, 0},
	/* a migration has given other revisions to all keys */
	{FORK("458752"), RESCUED("63", "7"), ORIGIN, NULL, 0},
	{FORK("9223372036854775807"), NULL, NULL, NULL, 0},
	{"{", NULL, NULL, NULL, 0},
};

static void add(struct fork_facts *facts, const char *key, const char *value)
{
	if (value)
		fork_facts_add(facts, &(struct store_kv){.key = key,
					      .key_len = strlen(key),
					      .value = value,
					      .value_len = strlen(value),
					      .mod_revision = 45});
}

START_TEST(the_fork_behind_a_cache_is_found)
{
	const struct row *row = &rows[_i];
	struct fork_facts etcd = {.fork_mod = 0}, cache = {.fork_mod = 0};
	struct fork_record fork = {.settled = 0};

	add(&etcd, KEY_ETCD_FORK, row->fork);
	add(&etcd, KEY_ETCD_ORIGIN, row->origin);
	add(&etcd, KEY_ETCD_RESCUED, row->rescued);
	add(&cache, KEY_ETCD_FORK, row->cached);
	ck_assert_int_eq(fork_find(&fork, &etcd, &cache, CLUSTER), row->settled != 0);
	ck_assert_int_eq(fork.settled, row->settled);
	ck_assert_int_eq(etcd.fork_mod, row->fork ? 45 : 0);
}
END_TEST

START_TEST(a_record_is_written_as_it_was_read)
{
	struct fork_facts facts = {.fork_mod = 0};
	CLEANUP(freep) char *text = NULL;

	add(&facts, KEY_ETCD_FORK, FORK("1"));
	text = fork_record_encode(&facts.fork);
	ck_assert_str_eq(text, FORK("1"));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("fork_record");
	TCase *t = tcase_create("fork_record");

	tcase_add_loop_test(t, the_fork_behind_a_cache_is_found, 0, ARRAY_SIZE(rows));
	tcase_add_test(t, a_record_is_written_as_it_was_read);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
