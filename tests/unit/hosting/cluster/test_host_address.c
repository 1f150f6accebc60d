/* The address of a server and of its etcd together: cluster/host_address.h with identity/own_address.h. */
#include "config.h"
#include "cluster/host_address.h"

#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/hosting/cluster/fake_kernel.h"

static bool current, failing, resolving;
static const char *stored;  /* the setup in etcd's files */
static const char *running; /* that of its process */
static const char *reached;
static struct conf *conf;
static struct identity identity;
static struct runtime rt;
static struct etcd_members_record members;
static struct host_address address;
static usec_t now;

usec_t __wrap_clock_boot(void);
usec_t __wrap_clock_boot(void)
{
	return now;
}

/* ---- a server ---- */

static void start_agent(const char *setup)
{
	own_address_free(rt.own);
	rt.own = own_address_new();
	rt.address = own_address_announced(rt.own);
	own_address_begin(&rt, false);
	stored = setup;
	host_address_init(&address, setup);
}

static void set_up(void)
{
	conf = conf_new();
	free(conf->paths.state_dir);
	conf->paths.state_dir = test_folder_new();
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	identity.bundle->own_etcd = true;
	rt = (struct runtime){.conf = conf, .identity = &identity};
	members = (struct etcd_members_record){.n = 0};
	fake_kernel_reset("10.0.0.1");
	current = failing = resolving = false;
	running = "";
	reached = NULL;
	now = USEC_PER_SEC;
	start_agent("");
}

static void tear_down(void)
{
	own_address_free(rt.own);
	test_folder_remove(TAKE(conf->paths.state_dir));
	conf_free(conf);
	bundle_free(identity.bundle);
}

static void set_endpoint(const char *url)
{
	free(identity.bundle->endpoints[0]);
	identity.bundle->endpoints[0] = xstrdup(url);
}

static void list(const char *name, const char *peer)
{
	struct etcd_record_member *m = &members.at[members.n++];

	snprintf(m->host, sizeof(m->host), "%s", name);
	snprintf(m->peer, sizeof(m->peer), "%s", peer);
}

static const char *update(void)
{
	struct own_address_evidence evidence = {.resolving = resolving, .reached = reached};
	const struct host_address_facts facts = {.conf = conf,
		.identity = &identity,
		.members = &members,
		.stored = stored,
		.running = running,
		.failing = failing,
		.quorum = current,
		.current = current,
		.registered = current,
		.now = now,
		.quorum_at = now};

	host_address_evidence(&address, &facts, &evidence);
	own_address_update(&rt, &evidence);
	host_address_decide(&address, &facts, own_address_choice(rt.own));
	return address.text;
}

static void open_for_joiner(const char *at)
{
	CLEANUP(freep) char *to = own_address_for_joiner(conf, at, NULL);

	host_address_open(&address, to);
}

/* The endpoints that the bundle gets, with a blank after each. */
static const char *endpoints(enum host_list_age age)
{
	static char text[256];
	char *urls[ETCD_RECORD_MEMBERS_MAX];
	size_t n, len = 0;

	update();
	n = host_address_endpoints(&address, conf, &identity, &members, age, urls);
	*text = '\0';
	for (size_t i = 0; i < n; i++) {
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s ", urls[i]);
		free(urls[i]);
	}
	return text;
}

/* ---- tests ---- */

START_TEST(a_collective_that_nobody_has_joined_stays_private)
{
	set_endpoint("https://127.0.0.1:13002");
	ck_assert_str_eq(update(), "127.0.0.1");
	list("mgt1", "https://127.0.0.1:13003");
	ck_assert_str_eq(update(), "127.0.0.1");
	conf->member.address = xstrdup("10.0.0.1");
	ck_assert_str_eq(update(), "127.0.0.1");
	/* the first joiner was there, and etcd's list has not changed yet */
	set_endpoint("https://10.0.0.1:13002");
	ck_assert_str_eq(update(), "10.0.0.1");
}
END_TEST

START_TEST(the_order_of_interfaces_makes_no_difference)
{
	list("mgt1", "https://[fd00::1]:13003");
	list("mgt2", "https://10.0.0.2:13003");
	interfaces[1] = "fd00::1";
	ck_assert_str_eq(update(), "fd00::1");
}
END_TEST

START_TEST(an_address_that_is_missing_may_return)
{
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	interfaces[0] = "172.17.0.1";
	ck_assert_str_eq(update(), "10.0.0.1");
	now += HOME_TIMEOUT / 2;
	ck_assert_str_eq(update(), "10.0.0.1");
	interfaces[0] = "10.0.0.1";
	ck_assert_str_eq(update(), "10.0.0.1");
	interfaces[0] = "10.0.0.7";
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "10.0.0.1");
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "10.0.0.7");
	/* the list has the former one until the leader has changed it */
	now += USEC_PER_SEC;
	interfaces[0] = "10.0.0.8";
	interfaces[1] = "10.0.0.7";
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

START_TEST(an_address_that_leads_to_nobody_is_left_again)
{
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	interfaces[0] = "172.17.0.1";
	no_way = true;
	ck_assert_str_eq(update(), "10.0.0.1");
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "172.17.0.1");
	ck_assert_str_eq(update(), "172.17.0.1");
	/* the network comes up, with another address, beside that of the containers */
	interfaces[0] = "10.0.0.7";
	interfaces[1] = "172.17.0.1";
	no_way = false;
	ck_assert_str_eq(update(), "10.0.0.7");
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

/* The member restarts when it finds its own new address, which may be before etcd has moved. */
START_TEST(a_restart_does_not_confirm_an_address_that_leads_to_nobody)
{
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	start_agent("172.17.0.1 13002 13003 1f2e3d4c");
	interfaces[0] = "172.17.0.1";
	no_way = true;
	ck_assert_str_eq(update(), "172.17.0.1");
	interfaces[0] = "10.0.0.7";
	interfaces[1] = "172.17.0.1";
	no_way = false;
	ck_assert_str_eq(update(), "10.0.0.7");

	start_agent("172.17.0.1 13002 13003 1f2e3d4c");
	current = true;
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

START_TEST(a_restart_keeps_an_address_that_is_listed_or_may_be_named)
{
	interfaces[1] = "10.0.1.1";
	list("mgt1", "https://10.0.1.1:13003");
	start_agent("10.0.1.1 13002 13003 1f2e3d4c");
	ck_assert_str_eq(update(), "10.0.1.1");

	members.n = 0;
	list("mgt1", "https://10.0.2.1:13003");
	resolving = true;
	ck_assert_str_eq(update(), "10.0.1.1");
}
END_TEST

START_TEST(before_etcd_answers_the_last_address_counts)
{
	start_agent("10.0.0.1 13002 13003 1f2e3d4c");
	interfaces[0] = "10.0.0.7";
	ck_assert_str_eq(update(), "10.0.0.1");
	ck_assert(!address.here);
	ck_assert_str_eq(address.next, "10.0.0.7");
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "10.0.0.7");
	ck_assert(address.here);
	host_address_init(&address, "nonsense");
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

START_TEST(without_a_network_the_address_stays)
{
	interfaces[0] = NULL;
	ck_assert_str_eq(update(), "127.0.0.1");
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	for (int i = 0; i < 3; i++, now += HOME_TIMEOUT) {
		ck_assert_str_eq(update(), "10.0.0.1");
		ck_assert_str_eq(address.next, "10.0.0.1");
	}
}
END_TEST

START_TEST(a_new_server_waits_for_its_network)
{
	interfaces[0] = NULL;
	list("mgt2", "https://10.0.0.2:13003");
	ck_assert_str_eq(update(), "127.0.0.1");
	interfaces[0] = "10.0.0.1";
	current = true;
	ck_assert_str_eq(update(), "10.0.0.1");
	interfaces[0] = "10.0.0.3";
	interfaces[1] = "10.0.0.1";
	ck_assert_str_eq(update(), "10.0.0.1");
}
END_TEST

START_TEST(a_configured_address_counts_if_it_is_a_number)
{
	list("mgt1", "https://10.0.0.1:13003");
	conf->member.address = xstrdup("mgt1.example.org");
	ck_assert_ptr_null(own_address_configured(conf));
	ck_assert_str_eq(update(), "10.0.0.1");
	free(conf->member.address);
	interfaces[1] = "10.0.0.9";
	conf->member.address = xstrdup("10.0.0.9");
	ck_assert_str_eq(update(), "10.0.0.9");
	/* several agents on one host */
	free(conf->member.address);
	conf->member.address = xstrdup("127.0.1.1");
	ck_assert_str_eq(update(), "127.0.1.1");
}
END_TEST

START_TEST(a_configured_address_that_the_server_lacks_moves_nothing)
{
	list("mgt1", "https://10.0.0.1:13003");
	conf->member.address = xstrdup("10.9.9.9");
	ck_assert_str_eq(update(), "10.0.0.1");
}
END_TEST

START_TEST(an_address_that_expires_is_left_while_there_is_quorum)
{
	interfaces[0] = "fd00::1";
	interfaces[1] = "fd00::7e";
	list("mgt1", "https://[fd00::7e]:13003");
	ck_assert_str_eq(update(), "fd00::7e");
	ck_assert_str_eq(update(), "fd00::7e");
	current = true;
	ck_assert_str_eq(update(), "fd00::1");
	ck_assert_str_eq(update(), "fd00::1");
	open_for_joiner("fd00::7e");
	ck_assert_str_eq(address.text, "fd00::1");
}
END_TEST

/* Otherwise the server and the leader could exchange their two addresses again and again. */
START_TEST(a_published_address_does_not_follow_the_list)
{
	interfaces[1] = "10.0.1.1";
	list("mgt1", "https://10.0.0.1:13003");
	current = true;
	ck_assert_str_eq(update(), "10.0.0.1");
	members.n = 0;
	list("mgt1", "https://10.0.1.1:13003");
	ck_assert_str_eq(update(), "10.0.0.1");
}
END_TEST

START_TEST(an_etcd_that_cannot_be_opened_is_private_again)
{
	set_endpoint("https://127.0.0.1:13002");
	list("mgt1", "https://127.0.0.1:13003");
	open_for_joiner("10.0.0.1");
	ck_assert_str_eq(update(), "10.0.0.1");
	failing = true;
	ck_assert_str_eq(update(), "127.0.0.1");
	failing = false;
	ck_assert_str_eq(update(), "127.0.0.1");
}
END_TEST

START_TEST(beside_other_servers_etcd_does_not_return_to_loopback)
{
	static const char *const configured[] = {NULL, "10.0.0.1", "127.0.0.1"};

	/* In the second half it has been moved there already. */
	start_agent(_i < 3 ? "10.0.0.1 13002" : "127.0.0.1 13002");
	conf->member.address = xstrdup_null(configured[_i % 3]);
	interfaces[0] = "127.0.0.1";
	interfaces[1] = "10.0.0.1";
	set_endpoint("https://127.0.0.1:13002");
	list("mgt1", "https://127.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	ck_assert_str_eq(update(), "10.0.0.1");
	failing = true;
	ck_assert_str_eq(update(), "10.0.0.1");
	ck_assert(address.moved);
}
END_TEST

/* The leader has listed the substitute meanwhile, and the agent was restarted there. */
START_TEST(a_server_returns_to_its_home_without_waiting_for_a_quorum)
{
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	interfaces[0] = "192.0.2.1";
	ck_assert_str_eq(update(), "10.0.0.1");
	now += HOME_TIMEOUT;
	ck_assert_str_eq(update(), "192.0.2.1");
	ck_assert(address.held);
	strcpy(members.at[0].peer, "https://192.0.2.1:13003");
	start_agent("192.0.2.1 13002 13003 1f2e3d4c");
	current = true;
	reached = "192.0.2.1";
	ck_assert_str_eq(update(), "192.0.2.1");
	ck_assert_str_eq(rt.address, "192.0.2.1");
	current = false;
	interfaces[1] = "10.0.0.1";
	ck_assert_str_eq(update(), "10.0.0.1");
	ck_assert_str_eq(rt.address, "10.0.0.1");
	ck_assert(!address.held);
}
END_TEST

START_TEST(a_replacement_does_not_inherit_the_address_of_a_dead_server)
{
	list("mgt1", "https://10.0.5.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	own_address_begin(&rt, true);
	ck_assert_str_eq(update(), "10.0.0.1");
	ck_assert_ptr_null(own_address_missing(rt.own));
}
END_TEST

static const struct {
	const char *format; /* of the file, after the collective's id */
	const char *address;
} files[] = {
	{" mgt1 10.0.0.1 eth0\n", "10.0.0.1"},
	{"  mgt1 10.0.0.1\r\n", "10.0.0.1"},
	{" mgt2 10.0.0.1 eth0\n", "192.0.2.1"},
	{"0 mgt1 10.0.0.1 eth0\n", "192.0.2.1"},
	{" mgt1 10.0.0 eth0\n", "192.0.2.1"},
	{" mgt1", "192.0.2.1"},
	{"", "192.0.2.1"},
};

START_TEST(a_stored_home_counts_if_it_is_whole_and_this_members)
{
	CLEANUP(freep) char *path = file_join(conf->paths.state_dir, "home");
	CLEANUP(freep) char *line = xasprintf("%s%s", identity.bundle->id, files[_i].format);

	ck_assert_int_eq(file_replace_unsynced(path, line, strlen(line), 0600, NULL), 0);
	interfaces[0] = "192.0.2.1";
	interfaces[1] = "10.0.0.1";
	start_agent("");
	ck_assert_str_eq(rt.address, files[_i].address);
	own_address_begin(&rt, true);
	ck_assert_str_eq(rt.address, "192.0.2.1");
	identity.bundle->own_etcd = false;
	start_agent("");
	ck_assert_str_eq(rt.address, "192.0.2.1");
}
END_TEST

START_TEST(a_member_follows_the_only_voter)
{
	set_endpoint("https://10.0.0.2:13002");
	list("mgt2", "https://10.0.1.2:13003");
	strcpy(members.at[0].client, "https://10.0.0.2:13002");
	ck_assert_str_eq(
		endpoints(HOST_LIST_LIVE), "https://10.0.0.2:13002 https://10.0.1.2:13002 ");
	/* it has moved without quorum, and this member has its bundle */
	set_endpoint("https://10.0.1.2:13002");
	strcpy(members.at[0].peer, "https://10.0.0.2:13003");
	ck_assert_str_eq(endpoints(HOST_LIST_OUTDATED), "https://10.0.1.2:13002 ");
	ck_assert_str_eq(endpoints(HOST_LIST_LIVE), "");
	ck_assert_str_eq(endpoints(HOST_LIST_CACHED), "https://10.0.0.2:13002 ");
	/* what runs here is not known yet */
	running = NULL;
	ck_assert_str_eq(endpoints(HOST_LIST_CACHED), "");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/host_address");
	TCase *t = tcase_create("address");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_collective_that_nobody_has_joined_stays_private);
	tcase_add_test(t, the_order_of_interfaces_makes_no_difference);
	tcase_add_test(t, an_address_that_is_missing_may_return);
	tcase_add_test(t, an_address_that_leads_to_nobody_is_left_again);
	tcase_add_test(t, a_restart_does_not_confirm_an_address_that_leads_to_nobody);
	tcase_add_test(t, a_restart_keeps_an_address_that_is_listed_or_may_be_named);
	tcase_add_test(t, before_etcd_answers_the_last_address_counts);
	tcase_add_test(t, without_a_network_the_address_stays);
	tcase_add_test(t, a_new_server_waits_for_its_network);
	tcase_add_test(t, a_configured_address_counts_if_it_is_a_number);
	tcase_add_test(t, a_configured_address_that_the_server_lacks_moves_nothing);
	tcase_add_test(t, an_address_that_expires_is_left_while_there_is_quorum);
	tcase_add_test(t, a_published_address_does_not_follow_the_list);
	tcase_add_test(t, an_etcd_that_cannot_be_opened_is_private_again);
	tcase_add_loop_test(t, beside_other_servers_etcd_does_not_return_to_loopback, 0, 6);
	tcase_add_test(t, a_server_returns_to_its_home_without_waiting_for_a_quorum);
	tcase_add_loop_test(
		t, a_stored_home_counts_if_it_is_whole_and_this_members, 0, ARRAY_SIZE(files));
	tcase_add_test(t, a_replacement_does_not_inherit_the_address_of_a_dead_server);
	tcase_add_test(t, a_member_follows_the_only_voter);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
