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

START_TEST(the_replacement_is_found)
{
	char *etc = test_folder_new();
	CLEANUP(freep) char *server = file_join(etc, cases[_i].server);
	CLEANUP(freep) char *folder = file_join(server, "conf.d");
	CLEANUP(freep) char *path = file_join(folder, cases[_i].file);
	CLEANUP(buf_done) struct buf all = BUF_INIT(1000);
	struct floating found;

	ck_assert_int_eq(file_make_folder(server, 0700, NULL), 0);
	ck_assert_int_eq(file_make_folder(folder, 0700, NULL), 0);
	ck_assert_int_eq(
		file_replace_unsynced(path, cases[_i].text, strlen(cases[_i].text), 0600, NULL), 0);
	web_config_read(&found, etc);
	test_folder_remove(etc);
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
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
