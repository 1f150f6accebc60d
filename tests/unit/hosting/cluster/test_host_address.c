#include "config.h"
#include "cluster/host_address.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static const char *interfaces[4]; /* addresses of this server */
static bool no_way;		  /* to the others */
static bool current, failing;
static const char *running; /* the setup of etcd's process */
static struct conf *conf;
static struct identity identity;
static struct etcd_members_record members;
static struct host_address address;
static usec_t now;

/* ---- the replaced list of addresses ---- */

void address_list_init(struct address_list *list, const char *configured,
	const char *const *endpoints UNUSED, size_t n_endpoints UNUSED)
{
	*list = (struct address_list){.guessed = no_way};
	if (configured)
		list->at[list->n++] = xstrdup(configured);
	for (size_t i = 0; i < ARRAY_SIZE(interfaces) && interfaces[i]; i++)
		list->at[list->n++] = xstrdup(interfaces[i]);
	if (!list->n)
		list->at[list->n++] = xstrdup("127.0.0.1");
}

void address_list_done(struct address_list *list)
{
	while (list->n)
		free(list->at[--list->n]);
}

char *address_lasting(const char *given, bool if_expiring UNUSED)
{
	return xstrdup(text_eq(given, "fd00::7e") ? "fd00::1" : given);
}

/* ---- a server ---- */

static void set_up(void)
{
	conf = conf_new();
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	members = (struct etcd_members_record){.n = 0};
	host_address_init(&address, "");
	memset(interfaces, 0, sizeof(interfaces));
	interfaces[0] = "10.0.0.1";
	no_way = current = failing = false;
	running = "";
	now = USEC_PER_SEC;
}

static void tear_down(void)
{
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
	CLEANUP(freep) char *successor = address_lasting(address.text, true);
	const char *configured = host_address_configured(conf);
	struct host_address_facts facts = {.conf = conf,
		.identity = &identity,
		.members = &members,
		.configured = text_eq(configured, "10.9.9.9") ? NULL : configured,
		.successor = successor,
		.stored = "",
		.running = running,
		.failing = failing,
		.quorum = current,
		.current = current,
		.registered = current,
		.now = now};

	address_list_init(&facts.own, facts.configured, NULL, 0);
	host_address_decide(&address, &facts);
	address_list_done(&facts.own);
	return address.text;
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
	now += HOST_ADDRESS_PATIENCE / 2;
	ck_assert_str_eq(update(), "10.0.0.1");
	interfaces[0] = "10.0.0.1";
	ck_assert_str_eq(update(), "10.0.0.1");
	interfaces[0] = "10.0.0.7";
	now += HOST_ADDRESS_PATIENCE;
	ck_assert_str_eq(update(), "10.0.0.1");
	now += HOST_ADDRESS_PATIENCE;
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
	now += HOST_ADDRESS_PATIENCE;
	ck_assert_str_eq(update(), "172.17.0.1");
	ck_assert_str_eq(update(), "172.17.0.1");
	/* the network comes up, with another address, beside that of the containers */
	interfaces[0] = "10.0.0.7";
	interfaces[1] = "172.17.0.1";
	no_way = false;
	ck_assert_str_eq(update(), "10.0.0.7");
	now += HOST_ADDRESS_PATIENCE;
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

/* The member restarts when it finds its own new address, which may be before etcd has moved. */
START_TEST(a_restart_does_not_confirm_an_address_that_leads_to_nobody)
{
	list("mgt1", "https://10.0.0.1:13003");
	list("mgt2", "https://10.0.0.2:13003");
	host_address_init(&address, "172.17.0.1 13002 13003 1f2e3d4c");
	interfaces[0] = "172.17.0.1";
	no_way = true;
	ck_assert_str_eq(update(), "172.17.0.1");
	interfaces[0] = "10.0.0.7";
	interfaces[1] = "172.17.0.1";
	no_way = false;
	ck_assert_str_eq(update(), "10.0.0.7");

	host_address_init(&address, "172.17.0.1 13002 13003 1f2e3d4c");
	current = true;
	ck_assert_str_eq(update(), "10.0.0.7");
}
END_TEST

START_TEST(a_restart_keeps_an_address_that_is_listed_or_may_be_named)
{
	interfaces[1] = "10.0.1.1";
	list("mgt1", "https://10.0.1.1:13003");
	host_address_init(&address, "10.0.1.1 13002 13003 1f2e3d4c");
	ck_assert_str_eq(update(), "10.0.1.1");

	members.n = 0;
	list("mgt1", "https://10.0.2.1:13003");
	address.resolving = true;
	ck_assert_str_eq(update(), "10.0.1.1");
}
END_TEST

START_TEST(before_etcd_answers_the_last_address_counts)
{
	host_address_init(&address, "10.0.0.1 13002 13003 1f2e3d4c");
	interfaces[0] = "10.0.0.7";
	ck_assert_str_eq(update(), "10.0.0.1");
	ck_assert(!address.here);
	ck_assert_str_eq(address.next, "10.0.0.7");
	now += HOST_ADDRESS_PATIENCE;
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
	for (int i = 0; i < 3; i++, now += HOST_ADDRESS_PATIENCE) {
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
	ck_assert_ptr_null(host_address_configured(conf));
	ck_assert_str_eq(update(), "10.0.0.1");
	free(conf->member.address);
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
	host_address_open(&address, conf, "fd00::7e");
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
	host_address_open(&address, conf, "10.0.0.1");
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
	host_address_init(&address, _i < 3 ? "10.0.0.1 13002" : "127.0.0.1 13002");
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
	tcase_add_test(t, a_member_follows_the_only_voter);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
