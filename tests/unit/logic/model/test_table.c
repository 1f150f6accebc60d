#include "config.h"

#include <stdint.h>

#include "base/macros.h"
#include "model/db_table.h"
#include "tests/lib/suite.h"

#define OBJECTS 3000

struct object {
	struct table_link link;
	uint64_t hash;
	unsigned seen;
	bool there;
};

static struct object objects[OBJECTS];

/* Hashes that differ in their highest bits only, and some that are equal. */
static uint64_t hash_of(size_t i, int kind)
{
	return kind == 0 ? i * UINT64_C(0x9e3779b97f4a7c15) : kind == 1 ? i / 3 : (uint64_t)i << 40;
}

static bool is_found(const struct table *table, const struct object *object)
{
	struct table_link *link = table_first(table, object->hash);

	while (link && table_entry(link, struct object, link) != object)
		link = table_next(link);
	return link != NULL;
}

static void check_each(const struct table *table, unsigned round)
{
	struct table_link *link = NULL;
	size_t n = 0;

	while ((link = table_each(table, link))) {
		struct object *object = table_entry(link, struct object, link);

		ck_assert_uint_ne(object->seen, round);
		object->seen = round;
		n++;
	}
	ck_assert_uint_eq(n, table->count);
}

START_TEST(entries_are_found_while_the_table_grows)
{
	struct table table = {NULL};
	unsigned round = 0;

	ck_assert_ptr_null(table_first(&table, 1));
	ck_assert_ptr_null(table_each(&table, NULL));
	for (size_t i = 0; i < OBJECTS; i++) {
		objects[i] = (struct object){.hash = hash_of(i, _i), .there = true};
		table_add(&table, &objects[i].link, objects[i].hash);
		if (i % 7 == 6) {
			table_remove(&table, &objects[i - 3].link);
			objects[i - 3].there = false;
		}
		if (i % 500 == 17)
			check_each(&table, ++round);
	}
	for (size_t i = 0; i < OBJECTS; i++)
		ck_assert_int_eq(is_found(&table, &objects[i]), objects[i].there);
	check_each(&table, ++round);
	table_done(&table);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("model_table");
	TCase *t = tcase_create("table");

	tcase_add_loop_test(t, entries_are_found_while_the_table_grows, 0, 3);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
