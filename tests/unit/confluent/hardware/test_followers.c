/* Whether the confluent of another member follows it, by the records that status/share.c writes. */
#include "config.h"

#include "hardware/followers.h"

#include <string.h>

#include "base/mem.h"
#include "status/share.h"
#include "store/store.h"
#include "tests/lib/suite.h"

static struct followers followers;
static const struct findings findings;

static bool is_followed(struct own_facts facts)
{
	static int64_t revision;
	CLEANUP(freep) char *value = share_value(&findings, &facts);
	const struct store_kv status = {.key = "status/mgt2",
		.value = value,
		.value_len = strlen(value),
		.mod_revision = ++revision};

	return followers_include(&followers, &status);
}

START_TEST(a_member_that_is_behind_stays_what_it_was)
{
	ck_assert(!followers_include(&followers, NULL));
	ck_assert(is_followed((struct own_facts){.site = SITE_NONE}));
	ck_assert(!is_followed((struct own_facts){.confluent = "3.15.6"}));
	ck_assert(is_followed((struct own_facts){.site = SITE_NONE, .behind = true}));
	ck_assert(!is_followed((struct own_facts){.confluent = "3.15.6", .behind = true}));
	ck_assert(is_followed((struct own_facts){.site = ""}));
	followers_done(&followers);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("followers");
	TCase *t = tcase_create("followers");

	tcase_add_test(t, a_member_that_is_behind_stays_what_it_was);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
