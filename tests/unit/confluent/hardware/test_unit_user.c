/*
 * The user of a service, from systemd's files.
 */
#include "config.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "hardware/unit_user.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static char *root;

static void put(const char *top, const char *name, const char *text)
{
	CLEANUP(freep) char *path = xasprintf("%s%s/systemd/system/%s", root, top, name);
	CLEANUP(freep) char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));

	ck_assert_int_eq(file_make_folder(parent, 0755, NULL), 0);
	ck_assert_int_eq(file_replace(path, text, strlen(text), 0644, NULL), 0);
}

static int64_t find(void)
{
	uid_t uid;
	gid_t gid;
	int rc = unit_user_find(root, "a.service", &uid, &gid);

	return rc < 0 ? rc : (int64_t)uid;
}

START_TEST(later_files_override_earlier_ones)
{
	/* cppcheck-suppress getpwnamCalled ; the test has one thread */
	const struct passwd *user = getpwnam("nobody");
	int64_t nobody;

	ck_assert_ptr_nonnull(user);
	nobody = user->pw_uid;
	root = test_folder_new();
	ck_assert_int_eq(find(), -ENOENT);
	put("/usr/lib", "a.service", "[Service]\nUser = nobody\n#User=root\n");
	ck_assert_int_eq(find(), nobody);
	put("/etc", "a.service", "");
	ck_assert_int_eq(find(), nobody);
	put("/etc", "a.service", "[Service]\n");
	ck_assert_int_eq(find(), 0);
	put("/usr/lib", "a.service.d/b.conf", "[Service]\nUser=nobody\n");
	put("/etc", "a.service.d/a.conf", "[Service]\nUser=0\n");
	put("/etc", "a.service.d/c.conf", "[Service]\n");
	ck_assert_int_eq(find(), nobody);
	put("/etc", "a.service.d/b.conf", "[Service]\nUser=no-such-user\n");
	ck_assert_int_eq(find(), -ENOENT);
	test_folder_remove(root);
}
END_TEST

/* NULL is a link to /dev/null. */
static const char *const replacements[] = {NULL, "", "[Service]\nNice=1\n"};

START_TEST(a_replaced_dropin_decides_nothing)
{
	root = test_folder_new();
	CLEANUP(freep) char *mask = file_join(root, "etc/systemd/system/a.service.d/b.conf");

	put("/usr/lib", "a.service", "[Service]\n");
	put("/usr/lib", "a.service.d/b.conf", "[Service]\nUser=no-such-user\n");
	ck_assert_int_eq(find(), -ENOENT);
	put("/etc", "a.service.d/b.conf", replacements[_i] ? replacements[_i] : "");
	if (!replacements[_i]) {
		ck_assert_int_eq(unlink(mask), 0);
		ck_assert_int_eq(symlink("/dev/null", mask), 0);
	}
	ck_assert_int_eq(find(), 0);
	put("/usr/lib", "a.service.d/a.conf", "[Service]\nUser=no-such-user\n");
	ck_assert_int_eq(find(), -ENOENT);
	test_folder_remove(root);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("unit_user");
	TCase *t = tcase_create("unit_user");

	tcase_add_test(t, later_files_override_earlier_ones);
	tcase_add_loop_test(t, a_replaced_dropin_decides_nothing, 0, ARRAY_SIZE(replacements));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
