/* The addresses that a web server's configuration gives to nodes. */
#include "config.h"

#include "check/web_config.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define RULE "Substitute \"s/^deploy_server: 10\\.1\\..*/deploy_server: 10.1.0.12/\""

static const struct {
	const char *server, *file, *text, *expected;
} cases[] = {
	{"httpd", "a.conf", RULE "\n", "10.1.0.12 "},
	{"apache2", "a.conf", "\xef\xbb\xbf\t" RULE "\r\n" RULE, "10.1.0.12 "},
	{"httpd", "a.conf",
		"Substitute \"s/^(deploy_server|deploy_server_v6): \\Q127.0.0.1\\E(?=\\s)/$1: "
		"FD01::12/\"",
		"fd01::12 "},
	{"httpd", "a.conf", "Substitute s#deploy_server:.*#deploy_server:\\ 10.1.0.12#",
		"10.1.0.12 "},
	{"nginx", "a.conf",
		"sub_filter \"deploy_server: 127.0.0.1\\n\" \"deploy_server: 10.1.0.12\\n\"; # not "
		"10.9.9.9\n"
		"sub_filter \"deploy_server: 127.0.0.1\\n\" \"deploy_server: 10.2.0.12\\n\";\n",
		"10.1.0.12 10.2.0.12 "},
	{"nginx", "a.conf",
		"sub_filter \"deploy_server: FIXED\\n\" \"deploy_server: FLOATING\\n\";", ""},
	{"httpd", "a.conf", "#" RULE "\n  # " RULE "\nListen 10.1.0.2:443\n", ""},
	/* It was copied from another server. */
	{"nginx", "a.conf",
		"sub_filter \"deploy_server: 203.0.113.2\" \"deploy_server: 10.1.0.12\";", ""},
	{"httpd", "a.conf.rpmsave", RULE, ""},
	{"httpd", "a.conf", "", ""},
};

static void put(const char *root, const char *folder, const char *name, const char *text)
{
	CLEANUP(freep) char *parent = file_join(root, folder);
	CLEANUP(freep) char *path = file_join(parent, name);

	ck_assert_int_eq(file_make_folder(parent, 0700, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), 0600, NULL), 0);
}

START_TEST(a_web_server_that_another_has_replaced_names_nothing)
{
	char *root = test_folder_new();
	struct floating found;

	put(root, "etc/httpd/conf.d", "a.conf", RULE);
	put(root, "usr/lib/systemd/system", "httpd.service", "[Service]\n");
	web_config_read(&found, root);
	ck_assert_uint_eq(found.n, 1);
	put(root, "run/systemd/units", "invocation:nginx.service", "");
	web_config_read(&found, root);
	ck_assert_uint_eq(found.n, 0);
	put(root, "run/systemd/units", "invocation:httpd.service", "");
	web_config_read(&found, root);
	ck_assert_uint_eq(found.n, 1);
	test_folder_remove(root);
}
END_TEST

START_TEST(the_replacement_is_found)
{
	char *root = test_folder_new();
	CLEANUP(freep) char *folder = xasprintf("etc/%s/conf.d", cases[_i].server);
	CLEANUP(buf_done) struct buf all = BUF_INIT(1000);
	struct floating found;

	put(root, folder, cases[_i].file, cases[_i].text);
	web_config_read(&found, root);
	test_folder_remove(root);
	for (size_t i = 0; i < found.n; i++)
		ck_assert_int_eq(buf_printf(&all, "%s ", found.at[i]), 0);
	ck_assert_str_eq(buf_cstr(&all), cases[_i].expected);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("check/web_config");
	TCase *tcase = tcase_create("web_config");

	tcase_add_loop_test(tcase, the_replacement_is_found, 0, ARRAY_SIZE(cases));
	tcase_add_test(tcase, a_web_server_that_another_has_replaced_names_nothing);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
