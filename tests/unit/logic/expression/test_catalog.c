#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/catalog_source.h"
#include "expression/former_name.h"
#include "tests/lib/suite.h"

static const struct {
	const char *source, *table; /* NULL: it is refused */
} sources[] = {
	{"node = {'a.b': {'description': 'x'}, \"c\": {},}", "a.b any\nc any\n"},
	{"user = {'password': {}}\n# node = {'old': {}}\nnode = {\n# 'gone': {},\n'a': {}}",
		"a any\n"},
	{"node = {'a': {'description': ('it\\'s # }', '''\"b\": {'''), 'type': bool}, 'type': "
	 "{'type': list}}",
		"a boolean\ntype any\n"},
	{"node = {'a': {'validvalues': ('x', 'y:*', '', 'p q')}, 'b': {'validlist': ['x',\n'y',],},"
	 "'c': {'validlistkeys': {'k'}, 'description': ''}}",
		"a one x y:* p?q\nb some x y\nc keys k\n"},
	/* Only Python could tell these values. */
	{"node = {'a': {'validvalues': plugins}, 'b': {'validvalues': ('x',) + more},"
	 "'c': {'validvalues': [p for p in ('x',)]}, 'd': shared, 'e': {}}",
		"a any\nb any\nc any\nd any\ne any\n"},
	{"node = {'a b': {}, 'a': {}}", "a any\n"},
	{"node = {'a': {}, 'b': {", NULL},
	{"node = {'a': {'description': 'x}}", NULL},
	{"node = {}", NULL},
	{"nodes = {'a': {}}", NULL},
	{"", NULL},
};

START_TEST(the_source_of_confluent_becomes_a_table)
{
	CLEANUP(freep) char *table = NULL;
	int rc = catalog_source_parse(sources[_i].source, &table, NULL);

	ck_assert_int_eq(rc, sources[_i].table ? 0 : -EINVAL);
	ck_assert_pstr_eq(table, sources[_i].table);
}
END_TEST

static struct catalog *catalog_of(const char *first, const char *second)
{
	struct catalog *catalog = catalog_new();

	catalog_add(catalog, first, strlen(first));
	catalog_add(catalog, second, strlen(second));
	return catalog;
}

static const struct {
	const char *name, *value;
	bool accepted;
} commands[] = {
	{"location.u", "1", true},
	{"location.uu", "1", false},
	{"future.level", "low", true},
	{"future.level", "high", true},
	{"future.level", "medium", false},
	{"future.a.level", "low", false},
	{"future.open", "anything", true},
	{"future.list", "a,b", true},
	{"future.list", "a,c", false},
	{"future.novel", "anything", true},
	{"net.future", "x", true},
	{"net.eth0.future", "x", true},
	{"net.eth0.future", "y", false},
	{"net.eth0.ipv4_method", "magic", true},
	{"net.eth0.ipv4_method", "dhcp", true},
	{"net.eth0.ipv4_method", "other", false},
	{"console.method", "telnet", false},
	{"location.rack", "other", true},
	{"secret.future", "other", true},
	{"secret.unlisted", "x", false},
	{"bmcpass", "x", false},
	{"Secret.future", "x", false},
};

START_TEST(a_command_takes_what_any_table_lists)
{
	CLEANUP(catalog_releasep)
	struct catalog *catalog = catalog_of(
		"future.level one low\nfuture.open one a\nfuture.list some a b\nnet.future one x\n"
		"console.method any\nlocation.rack one r1\nsecret.future one a\n\n \nbmcpass\n",
		"future.level one high low\nfuture.open any\nfuture.novel range 1 9\n"
		"net.ipv4_method one magic\nSecret.future any\nbad/name any\nfuture.list some");
	const char *name = commands[_i].name;
	const struct attribute *row = catalog_find(catalog, name);

	ck_assert_msg((row && attribute_check_value(row, name, commands[_i].value, NULL) == 0) ==
			      commands[_i].accepted,
		"%s=%s", name, commands[_i].value);
}
END_TEST

START_TEST(the_rows_are_in_order_and_have_the_kind_of_their_prefix)
{
	CLEANUP(catalog_releasep)
	struct catalog *catalog =
		catalog_of("zz boolean\nsecret.x boolean\n", "aa any\ncrypted.x any\nzz boolean\n");
	size_t n = 1;

	for (; catalog_at(catalog, n); n++)
		ck_assert_str_lt(catalog_at(catalog, n - 1)->name, catalog_at(catalog, n)->name);
	ck_assert(attribute_at(n - 5) && !attribute_at(n - 4));
	ck_assert_int_eq(catalog_find(catalog, "zz")->kind, ATTRIBUTE_BOOLEAN);
	ck_assert_int_eq(catalog_find(catalog, "secret.x")->kind, ATTRIBUTE_SECRET);
	ck_assert_int_eq(catalog_find(catalog, "crypted.x")->kind, ATTRIBUTE_HASH);
	ck_assert(catalog_is_listed(catalog, "aa") && !catalog_is_listed(catalog, "location.u"));
}
END_TEST

static const struct {
	const char *name, *meaning; /* NULL: it is the site's own */
} customs[] = {
	{"custom.net.lease_time", "net.lease_time"},
	{"custom.net.eth0.lease_time", "net.eth0.lease_time"},
	{"custom.deployment.kernelargs", "deployment.kernelargs"},
	{"custom.nodesecret.secret.adminpassword", "secret.adminpassword"},
	{"custom.marked.level", "marked.level"},
	{"custom.nodesecret.secret.future", "secret.future"},
	{"custom.future.level", NULL},
	{"custom.location.u", NULL},
	{"custom.lease_time", NULL},
	{"custom.snmp.my.authprotocol", NULL},
	{"custom.secret.adminpassword", NULL},
	{"custom.nodesecret.net.lease_time", NULL},
	{"custom.nodesecret.secret.mine", NULL},
	{"net.lease_time", NULL},
};

START_TEST(only_what_was_renamed_has_a_former_name)
{
	CLEANUP(catalog_releasep)
	struct catalog *catalog = catalog_of(CATALOG_FORMER "marked.level any\nlocation.u any\n",
		"future.level any\nsecret.future any\n");

	ck_assert_pstr_eq(former_name_meaning(catalog, customs[_i].name), customs[_i].meaning);
	if (customs[_i].meaning) {
		char former[ATTRIBUTE_NAME_MAX + 1];

		ck_assert_pstr_eq(
			former_name_of(catalog, customs[_i].meaning, former), customs[_i].name);
	}
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("catalog");
	TCase *tc = tcase_create("catalog");

	tcase_add_loop_test(tc, the_source_of_confluent_becomes_a_table, 0, ARRAY_SIZE(sources));
	tcase_add_loop_test(tc, a_command_takes_what_any_table_lists, 0, ARRAY_SIZE(commands));
	tcase_add_test(tc, the_rows_are_in_order_and_have_the_kind_of_their_prefix);
	tcase_add_loop_test(tc, only_what_was_renamed_has_a_former_name, 0, ARRAY_SIZE(customs));
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(make_suite)
