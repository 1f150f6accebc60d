/*
 * What a joiner and its inviter find out about each other: ports, firewalls, and versions of etcd.
 */
#include "config.h"
#include "member/reach.h"

#include <errno.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "member/firewall.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define NFT(file)                                                                                  \
	"nft --echo 'insert rule inet filter input tcp dport 13001 accept' >> " file               \
	" && nft --echo 'insert rule inet filter input ip saddr 10.0.0.1 "                         \
	"tcp dport {13002,13003} accept' >> " file
#define CONNECT "cannot connect to 10.0.0.2 port 13003: "

static struct {
	struct loop *loop;
	unsigned done;
	int rc, port;
	struct err why;
} r;

static void setup(void)
{
	memset(&r, 0, sizeof(r));
	ck_assert_int_eq(loop_new(&r.loop, NULL), 0);
}

static void teardown(void)
{
	loop_free(r.loop);
}

static void on_reached(int rc, const char *why, const char *host UNUSED, int port, void *arg)
{
	r.done++;
	r.rc = rc;
	r.port = port;
	err_set(&r.why, rc, "%s", why);
	reach_free(*(struct reach **)arg);
	loop_stop(r.loop);
}

static void reach_some(const char *const *addresses, size_t n, size_t enough)
{
	struct reach *reach = NULL;

	r.done = 0;
	reach = reach_new(r.loop, addresses, n, enough, on_reached, &reach);
	ck_assert_uint_eq(r.done, 0);
	ck_assert_int_eq(loop_run(r.loop, NULL), 0);
	ck_assert_uint_eq(r.done, 1);
}

static void reach(const char *const *addresses, size_t n)
{
	reach_some(addresses, n, n);
}

START_TEST(ports_are_reached_while_their_doors_are_open)
{
	const int ports[] = {test_free_port(), test_free_port()};
	CLEANUP(freep) char *first = reach_address("127.0.0.1", ports[0]);
	CLEANUP(freep) char *second = reach_address("127.0.0.1", ports[1]);
	const char *const addresses[] = {first, second};
	struct reach_doors *doors = reach_doors_new(r.loop, "127.0.0.1", ports, 2);
	/* somebody has the ports already: that one answers */
	struct reach_doors *more = reach_doors_new(r.loop, "127.0.0.1", ports, 2);

	reach(addresses, 2);
	ck_assert_msg(r.rc == 0, "%s", r.why.text);
	reach_doors_free(more);
	reach(addresses, 2);
	ck_assert_msg(r.rc == 0, "%s", r.why.text);
	reach_doors_free(doors);
	reach(addresses + 1, 1);
	ck_assert_int_eq(r.rc, -ECONNREFUSED);
	ck_assert_int_eq(r.port, ports[1]);
}
END_TEST

START_TEST(some_may_be_off)
{
	const int ports[] = {test_free_port(), test_free_port(), test_free_port()};
	CLEANUP(freep) char *first = reach_address("127.0.0.1", ports[0]);
	CLEANUP(freep) char *second = reach_address("127.0.0.1", ports[1]);
	CLEANUP(freep) char *third = reach_address("127.0.0.1", ports[2]);
	const char *const addresses[] = {first, second, third};
	struct reach_doors *doors = reach_doors_new(r.loop, "127.0.0.1", ports + 1, 2);

	reach_some(addresses, 3, 2);
	ck_assert_msg(r.rc == 0, "%s", r.why.text);
	reach_some(addresses, 3, 3);
	ck_assert_int_eq(r.rc, -ECONNREFUSED);
	ck_assert_int_eq(r.port, ports[0]);
	reach_doors_free(doors);
	reach_some(addresses, 3, 2);
	ck_assert_int_eq(r.rc, -ECONNREFUSED);
}
END_TEST

START_TEST(no_address_is_reached_and_a_wrong_one_is_not)
{
	static const char *const wrong[] = {"[::1"};

	reach(NULL, 0);
	ck_assert_int_eq(r.rc, 0);
	reach(wrong, 1);
	ck_assert_int_eq(r.rc, -EINVAL);
	ck_assert_str_eq(r.why.text, "'[::1' is not an address");
}
END_TEST

START_TEST(an_address_with_colons_gets_brackets)
{
	CLEANUP(freep) char *address = reach_address("fd00::1", 13002);

	ck_assert_str_eq(address, "[fd00::1]:13002");
}
END_TEST

START_TEST(each_firewall_has_its_command)
{
	static const struct {
		const char *name;
		int member_port, port;
		const char *member, *command;
	} rows[] = {
		{"firewalld", 13001, 13002, "10.0.0.1",
			"firewall-cmd --permanent --add-port=13001/tcp && firewall-cmd --permanent "
			"--add-rich-rule='rule family=ipv4 source address=10.0.0.1 service "
			"name=collective accept' && firewall-cmd --reload"},
		{"firewalld", 0, 14003, "fd00::1",
			"firewall-cmd --permanent --add-rich-rule='rule family=ipv6 source "
			"address=fd00::1 port port='{13002,13003,14003}' protocol=tcp accept' && "
			"firewall-cmd --reload"},
		{"ufw", 15001, 15001, "10.0.0.1",
			"ufw allow 15001/tcp && ufw allow proto tcp from 10.0.0.1 to any port "
			"13002,13003"},
		{"ufw", 0, 0, "10.0.0.1; reboot",
			"ufw allow proto tcp from MEMBER_ADDRESS to any port 13002,13003"},
		{"ufw", 0, 0, NULL,
			"ufw allow proto tcp from MEMBER_ADDRESS to any port 13002,13003"},
		{"nftables", 0, 0, "fd00::1",
			"nft --echo 'insert rule inet filter input ip6 saddr fd00::1 tcp dport "
			"{13002,13003} accept' >> /etc/nftables.conf"},
		{"nftables-sysconfig", 13001, 0, "10.0.0.1", NFT("/etc/sysconfig/nftables.conf")},
		{"another", 13001, 0, "10.0.0.1", NFT("/etc/nftables.conf")},
	};
	struct conf *conf = conf_new();

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEANUP(freep)
		char *command = firewall_command(
			rows[i].name, conf, rows[i].member_port, rows[i].port, rows[i].member);

		ck_assert_str_eq(command, rows[i].command);
	}
	ck_assert_ptr_nonnull(firewall_name());
	conf_free(conf);
}
END_TEST

START_TEST(a_report_proposes_a_firewall_only_if_one_may_be_the_cause)
{
	static const struct {
		const char *why, *part;
		size_t max;
		bool command;
		int rc;
	} cases[] = {
		{CONNECT "no answer within 2.0s", "drops the packets; on mgt2: ", 256, true,
			-ETIMEDOUT},
		{CONNECT "No route to host", "rejects the connection; on mgt2: ", 256, true,
			-EHOSTUNREACH},
		{CONNECT "No route to host", "rejects the connection", 100, false, -EHOSTUNREACH},
		{CONNECT "Network is unreachable", "mgt1 has no route", 256, false, -ENETUNREACH},
		{"mgt1 knows no member with port 13003", "knows no member", 256, false, 0},
		{CONNECT "No route to host", "No route to host", 256, false, 0},
	};
	struct conf *conf = conf_new();
	CLEANUP(freep) char *command = firewall_command(firewall_name(), conf, 0, 0, "10.0.0.1");
	struct err err;

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		reach_report(conf, "mgt1", "10.0.0.1", "mgt2", true, 13003, cases[i].rc,
			cases[i].why, cases[i].max, &err);
		ck_assert_msg(strstr(err.text, cases[i].part) && strlen(err.text) < cases[i].max &&
				      !strstr(err.text, command) == !cases[i].command,
			"%s", err.text);
	}
	conf_free(conf);
}
END_TEST

START_TEST(the_command_for_an_unknown_firewall_is_an_example_with_the_ports_of_that_server)
{
	struct conf *conf = conf_new();
	CLEANUP(freep)
	char *command = firewall_command(firewall_name(), conf, 14001, 0, "127.0.0.1");
	const int errors[] = {-ETIMEDOUT, -ECONNREFUSED, -EHOSTUNREACH, -EACCES};
	struct err err;

	for (size_t i = 0; i < ARRAY_SIZE(errors); i++) {
		reach_report_inviter(
			conf, "127.0.0.1:14001", errors[i], CONNECT "Connection refused", &err);
		ck_assert_msg(
			strstr(err.text, "14001, 13002 and 13003; for example, run there: ") &&
				!strstr(err.text, "13001") &&
				strstr(err.text, i < 2 ? command : "firewall-cmd --reload"),
			"%s", err.text);
	}
	reach_report(conf, "mgt1", "10.0.0.1", "mgt2", false, 13003, -EHOSTUNREACH,
		CONNECT "No route to host", 256, &err);
	ck_assert_msg(strstr(err.text, "on mgt2, for example: ") && strstr(err.text, "13002") &&
			      !strstr(err.text, "13001") && !strstr(err.text, "{ ,"),
		"%s", err.text);
	conf_free(conf);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("joining servers");
	TCase *t = tcase_create("reach");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, ports_are_reached_while_their_doors_are_open);
	tcase_add_test(t, some_may_be_off);
	tcase_add_test(t, no_address_is_reached_and_a_wrong_one_is_not);
	tcase_add_test(t, an_address_with_colons_gets_brackets);
	tcase_add_test(t, each_firewall_has_its_command);
	tcase_add_test(t, a_report_proposes_a_firewall_only_if_one_may_be_the_cause);
	tcase_add_test(
		t, the_command_for_an_unknown_firewall_is_an_example_with_the_ports_of_that_server);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
