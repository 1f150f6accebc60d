/* Whether the confluent of another member follows it, by the records that status/share.c writes. */
#include "config.h"

#include "hardware/followers.h"

#include <string.h>

#include "base/mem.h"
#include "status/share.h"
#include "store/store.h"
#include "tests/lib/suite.h"

static struct followers followers;
static struct findings findings;

static bool is_followed(struct own_facts facts, bool has_master_key)
{
	static int64_t revision;
	CLEANUP(freep) char *value = share_value(&findings, &facts);
	const struct store_kv status = {.key = "status/mgt2",
		.value = value,
		.value_len = strlen(value),
		.mod_revision = ++revision};

	return followers_include(&followers, &status, has_master_key);
}

START_TEST(the_master_key_decides_only_while_the_record_cannot)
{
	const struct own_facts fed = {.confluent = "3.15.6"};
	const struct own_facts behind = {.site = SITE_NONE, .behind = true};

	ck_assert(!followers_include(&followers, NULL, true));
	ck_assert(is_followed((struct own_facts){.site = SITE_NONE}, false));
	ck_assert(!is_followed(fed, true));
	ck_assert(is_followed(behind, true));
	ck_assert(!is_followed(behind, false));
	findings_add(&findings, FINDING_FILES_UNREADABLE, "mgt2", 0, "it hangs");
	ck_assert(is_followed(fed, true));
	ck_assert(!is_followed(fed, false));
	findings_done(&findings);
	followers_done(&followers);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("followers");
	TCase *t = tcase_create("followers");

	tcase_add_test(t, the_master_key_decides_only_while_the_record_cannot);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
