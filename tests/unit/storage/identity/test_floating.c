/*
 * The addresses in keepalived's configuration.
 */
#include "config.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "identity/floating.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static const struct {
	const char *conf, *expected;
} cases[] = {
	{"", ""},
	{"virtual_ipaddress {\n 10.1.0.1/16 brd 10.1.255.255\n\t10.1.0.2 dev eth0\n}\n",
		"10.1.0.1 10.1.0.2 "},
	{"vrrp_instance a {\r\nvirtual_ipaddress\r\n{\r\n10.1.0.1\r\n}\r\n}\r\n", "10.1.0.1 "},
	{"virtual_ipaddress { 10.1.0.1 }\nunicast_peer {\n10.2.0.2\n}", "10.1.0.1 "},
	{"virtual_ipaddress_excluded {\nFD00:0::01/64\nfd00::1\n}", "fd00::1 "},
	{"virtual_ipaddress {\n# 10.1.0.1 }\n! 10.1.0.2\n10.1.0.3 # mgt3\n}", "10.1.0.3 "},
	{"virtual_ipaddress {\n@no-such-host 10.1.0.1\n@^no-such-host 10.1.0.2\n}", "10.1.0.2 "},
	{"virtual_ipaddress {\n${VIP}\n10.1.0.1 dev ${NIC}\n10.1.0.2\n}", "10.1.0.1 10.1.0.2 "},
	{"include *.inc\ninclude keepalived.conf\ninclude /dev/zero\ninclude", "10.9.0.1 "},
};

static char *save(const char *folder, const char *name, const char *text)
{
	char *path = file_join(folder, name);

	ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), 0600, NULL), 0);
	return path;
}

START_TEST(only_virtual_addresses_are_found)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *path = save(folder, "keepalived.conf", cases[_i].conf);
	CLEANUP(buf_done) struct buf all = BUF_INIT(1000);
	struct floating found;

	free(save(folder, "rack.inc", "virtual_ipaddress {\n10.9.0.1\n}\n"));
	floating_read(&found, path);
	test_folder_remove(folder);
	for (size_t i = 0; i < found.n; i++)
		ck_assert_int_eq(buf_printf(&all, "%s ", found.at[i]), 0);
	ck_assert_str_eq(buf_cstr(&all), cases[_i].expected);
}
END_TEST

static const struct {
	const char *conf;
	bool for_nodes;
} scripts[] = {
	{"script \"/usr/libexec/keepalived/collective-serves-nodes\"", true},
	{"vrrp_script a { script /usr/libexec/keepalived/collective-serves-nodes\r\n}", true},
	{"# script /usr/libexec/keepalived/collective-serves-nodes\nscript /bin/true\nscript",
		false},
};

START_TEST(the_health_script_is_recognized)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *path = save(folder, "keepalived.conf", scripts[_i].conf);
	struct floating found;

	floating_read(&found, path);
	test_folder_remove(folder);
	ck_assert_int_eq(found.for_nodes, scripts[_i].for_nodes);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("identity/floating");
	TCase *tcase = tcase_create("floating");

	tcase_add_loop_test(tcase, only_virtual_addresses_are_found, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(tcase, the_health_script_is_recognized, 0, ARRAY_SIZE(scripts));
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
