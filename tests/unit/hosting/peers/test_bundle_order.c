#include "config.h"
#include "peers/bundle_order.h"

#include <string.h>

#include "base/mem.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "trust/bundle.h"

static struct bundle *a, *b;

static struct bundle *copy_of(const struct bundle *bundle)
{
	struct bundle *copy = NULL;
	char *text = NULL;

	ck_assert_int_eq(bundle_encode(bundle, &text, NULL), 0);
	ck_assert_int_eq(bundle_parse(&copy, text, strlen(text), NULL), 0);
	secret_free(text);
	return copy;
}

static void set_up(void)
{
	a = test_bundle_new();
	a->own_etcd = true;
	a->revision = 10;
	bundle_add_endpoint(a, "https://10.0.0.2:13002");
	b = copy_of(a);
}

static void tear_down(void)
{
	bundle_free(a);
	bundle_free(b);
}

/* a is later than b. */
static void expect_later(bool later)
{
	ck_assert(bundle_is_later(a, b, b->revision) == later);
	ck_assert(!bundle_is_later(b, a, a->revision));
}

START_TEST(the_same_contents_replace_nothing)
{
	char *first = b->endpoints[0];

	expect_later(false);
	a->revision = 11;
	expect_later(false);
	/* each member has its own etcd first */
	b->endpoints[0] = b->endpoints[1];
	b->endpoints[1] = first;
	expect_later(false);
}
END_TEST

START_TEST(the_revision_decides_about_other_contents)
{
	static const unsigned char key[KDF_KEY_LEN] = {7};

	if (_i == 0)
		bundle_add_endpoint(b, "https://10.0.0.3:13002");
	else if (_i == 1)
		ck_assert_int_eq(bundle_hold_key(b, key, NULL), 0);
	else
		ck_assert_int_eq(bundle_set_current_key(b, key, NULL), 0);
	/* of two that are equally old none is the later one */
	expect_later(false);
	a->revision = 11;
	expect_later(true);
}
END_TEST

START_TEST(the_epoch_decides_first)
{
	a->epoch = 1;
	expect_later(true);
	b->revision = 1000;
	bundle_add_endpoint(b, "https://10.0.0.3:13002");
	expect_later(true);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("cluster/bundle_order");
	TCase *t = tcase_create("order");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, the_same_contents_replace_nothing);
	tcase_add_loop_test(t, the_revision_decides_about_other_contents, 0, 3);
	tcase_add_test(t, the_epoch_decides_first);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
