/*
 * Founding, joining and moving a collective use this server's etcd, one after the other.
 */
#include "config.h"
#include "local/builtin_etcd.h"

#include <errno.h>

#include "local/env.h"
#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/etcd_fake.h"
#include "tests/lib/suite.h"

struct caller {
	bool answered;
	int rc;
};

static struct runtime rt;
static struct member_parts parts;
static const struct local_env env = {.rt = &rt, .parts = &parts};
static struct builtin_etcd *etcd;

static void set_up(void)
{
	ck_assert_int_eq(loop_new(&rt.loop, NULL), 0);
	etcd = builtin_etcd_new(&env, &parts.cluster);
}

static void tear_down(void)
{
	builtin_etcd_free(etcd);
	loop_free(TAKE(rt.loop));
}

static void on_done(int rc, const char *why UNUSED, void *arg)
{
	struct caller *caller = arg;

	ck_assert(!caller->answered);
	caller->answered = true;
	caller->rc = rc;
}

START_TEST(everybody_who_comes_meanwhile_is_refused)
{
	const struct own_etcd *operations = builtin_etcd_operations(etcd);
	struct caller callers[5] = {{.rc = 0}};

	for (size_t i = 0; i < ARRAY_SIZE(callers); i++)
		operations->open("10.0.0.1", on_done, &callers[i], operations->arg);
	operations->forget(&callers[2], operations->arg);
	for (size_t i = 0; i < ARRAY_SIZE(callers); i++)
		ck_assert(!callers[i].answered);
	fake_run_until(rt.loop, &callers[4].answered, "the last one is answered");
	/* the first one's operation has failed: this server is no member */
	ck_assert(callers[0].answered && callers[0].rc == -EIO);
	ck_assert(callers[1].answered && callers[1].rc == -EBUSY);
	ck_assert(!callers[2].answered);
	ck_assert(callers[3].answered && callers[3].rc == -EBUSY);
	ck_assert_int_eq(callers[4].rc, -EBUSY);
}
END_TEST

START_TEST(nobody_is_answered_after_the_end)
{
	const struct own_etcd *operations = builtin_etcd_operations(etcd);
	struct caller callers[3] = {{.rc = 0}};

	for (size_t i = 0; i < ARRAY_SIZE(callers); i++)
		operations->open("10.0.0.1", on_done, &callers[i], operations->arg);
	builtin_etcd_free(TAKE(etcd));
	fake_run_for(rt.loop, USEC_PER_MSEC);
	for (size_t i = 0; i < ARRAY_SIZE(callers); i++)
		ck_assert(!callers[i].answered);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("local/builtin_etcd");
	TCase *t = tcase_create("callers");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, everybody_who_comes_meanwhile_is_refused);
	tcase_add_test(t, nobody_is_answered_after_the_end);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
