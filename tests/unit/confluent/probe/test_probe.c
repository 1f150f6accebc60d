/* The addresses of BMCs, their networks, this member's record, and probes of sockets on the loopback interface. */
#include "config.h"

#include "probe/probe.h"

#include <pthread.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "model/db.h"
#include "probe/networks.h"
#include "probe/publish.h"
#include "record/reach_record.h"

#include "tests/lib/suite.h"

#define S(n) ((n)*USEC_PER_SEC)

/* ---- addresses ---- */

static const struct {
	const char *manager, *method;
	const char *expected; /* NULL: nothing is probed */
} endpoints[] = {
	{"n1-bmc", "ipmi", "n1-bmc udp 623"},
	{"n1-bmc", "", "n1-bmc udp 623"},
	{" 10.1.3.7 /24", "redfish", "10.1.3.7 tcp 443"},
	{"10.1.3.7:6230/24", "ipmi", "10.1.3.7 udp 6230"},
	{"10.1.3.7:623", "redfish", "10.1.3.7 tcp 623"},
	{"n1-bmc:70000", "ipmi", "n1-bmc udp 623"},
	{"fd00::7/64", "redfish", "fd00::7 tcp 443"},
	{"[fd00::7]:8443", "redfish", "fd00::7 tcp 8443"},
	{"[fe80::7%eth0]", "ipmi", "fe80::7%eth0 udp 623"},
	{"pdu1", "deltapdu", "pdu1 tcp 80"},
	{"switch1", "a_plugin", "switch1 tcp 443"},
	{"vcenter1", "vcenter", NULL},
	{"pve1", "proxmox", NULL},
	{"n1-bmc", "null", NULL},
	{"", "ipmi", NULL},
	{":623", "ipmi", NULL},
	{"[fd00::7", "ipmi", NULL},
	{"n1 bmc", "ipmi", NULL},
	{"n1;reboot", "ipmi", NULL},
};

START_TEST(the_address_is_read_as_confluent_reads_it)
{
	CLEANUP(freep) char *text = NULL;
	struct bmc_endpoint e;

	if (bmc_endpoint_parse(endpoints[_i].manager, endpoints[_i].method, &e)) {
		text = xasprintf("%s %s %d", e.host, e.ipmi ? "udp" : "tcp", e.port);
		free(e.host);
	}
	ck_assert_pstr_eq(text, endpoints[_i].expected);
}
END_TEST

static const struct {
	const char *manager, *narrow, *usual;
} subnets[] = {
	{"10.1.3.77", "10.1.3.64/26", "10.1.3.0/24"},
	{"10.1.3.77/16", "10.1.0.0/16", "10.1.0.0/16"},
	{"10.1.3.77/32", "10.1.3.72/29", "10.1.3.72/29"},
	{"fd00:1:2:3:4::7", "fd00:1:2:3::/64", "fd00:1:2:3::/64"},
	{"fe80::7%lo", "fe80::%lo/64", "fe80::%lo/64"},
	{"fe80::7%missing", "an unresolved network", "an unresolved network"},
};

START_TEST(the_subnet_is_the_given_one_or_a_guess)
{
	char subnet[BMC_SUBNET_MAX];
	struct bmc_endpoint e;
	struct host host;

	ck_assert(bmc_endpoint_parse(subnets[_i].manager, "ipmi", &e));
	resolver_resolve((const char *[]){e.host}, 1, 0, &host);
	bmc_subnet(&e, &host, BMC_NARROW, subnet);
	ck_assert_str_eq(subnet, subnets[_i].narrow);
	bmc_subnet(&e, &host, BMC_USUAL, subnet);
	ck_assert_str_eq(subnet, subnets[_i].usual);
	free(e.host);
}
END_TEST

/* ---- networks ---- */

static struct db *db;

static void set(const char *node, const char *attribute, const char *value)
{
	CLEANUP(freep) char *key = xasprintf("nodes/%s/%s", node, attribute);

	ck_assert_int_eq(db_put(db, key, strlen(key), value, strlen(value), 1, NULL), 0);
}

static void define(const char *node, const char *bmc, const char *candidates)
{
	set(node, "groups", "");
	set(node, "hardwaremanagement.manager", bmc);
	set(node, DB_CANDIDATES, candidates);
}

static void setup(void)
{
	db = db_new(1);
	define("a1", "10.1.3.1", "mgt1,mgt2");
	define("a2", "10.1.3.2", "mgt2,mgt1");
	define("b1", "10.1.3.65", "mgt1,mgt2");
}

static void teardown(void)
{
	db_free(db);
}

/* Those of mgt1. Frees `former`. */
static struct networks *divide(struct networks *former)
{
	const struct reach_verdict fresh = reach_verdict_begin(REACH_OK, 0, 0);
	struct networks *all = networks_new((const char *[]){"mgt1", "mgt2", "mgt3"}, 3, 0);

	while (!networks_collect(all, db, former, false))
		;
	networks_divide(all);
	networks_inherit(all, former, &fresh);
	networks_free(former);
	return all;
}

static struct network *network_of(struct networks *all, const char *node)
{
	return networks_find(all, node)->network;
}

START_TEST(a_network_has_one_subnet_protocol_rack_and_set_of_candidates)
{
	struct networks *all;

	define("redfish", "10.1.3.3", "mgt1,mgt2");
	set("redfish", "hardwaremanagement.method", "redfish");
	define("rack", "10.1.3.4", "mgt1,mgt2");
	set("rack", "location.rack", "7");
	define("third", "10.1.3.5", "mgt1,mgt3");
	define("managed", "10.1.3.6", "mgt2");
	set("managed", DB_MANAGER, "mgt1");
	define("alone", "10.1.3.7", "mgt1");
	define("foreign", "10.1.3.8", "mgt2,mgt3");
	define("vm", "", "mgt1,mgt2");
	all = divide(NULL);
	ck_assert_uint_eq(all->n, 5);
	ck_assert_uint_eq(network_of(all, "a1")->n, 3);
	ck_assert_ptr_eq(network_of(all, "managed"), network_of(all, "a2"));
	ck_assert(!networks_find(all, "alone") && !networks_find(all, "foreign") &&
		  !networks_find(all, "vm"));
	networks_free(all);
}
END_TEST

START_TEST(the_number_of_networks_has_a_ceiling)
{
	struct networks *all;

	for (unsigned i = 0; i < NETWORKS_MAX; i++) {
		CLEANUP(freep) char *node = xasprintf("n%u", i);
		CLEANUP(freep) char *bmc = xasprintf("10.%u.%u.1", 2 + i / 256, i % 256);

		define(node, bmc, "mgt1,mgt2");
	}
	all = divide(NULL);
	ck_assert(all->n == NETWORKS_MAX && all->is_cut);
	networks_free(all);
}
END_TEST

static void lose(struct networks *all, const char *witness)
{
	struct bmc *bmc = networks_find(all, witness);

	bmc->network->verdict = reach_verdict_begin(REACH_DUE, S(100), S(300));
	bmc->network->verdict.witness = bmc->number;
	bmc->network->example = bmc;
	strcpy(bmc->network->example_member, "mgt2");
}

static void assert_record(const struct networks *all, const char *network, const char *rest)
{
	CLEANUP(freep) char *value = publish_encode(all, PUBLISH_VERDICTS, S(1000));
	CLEANUP(freep)
	char *expected =
		xasprintf("{\"networks\":[{\"network\":\"%s\",\"state\":\"due\",\"since\":1100,%s,"
			  "\"port\":623,\"ipmi\":true,\"witness\":\"mgt2\"}]}",
			network, rest);

	ck_assert_str_eq(value, expected);
}

START_TEST(a_loss_is_named_narrowly_beside_a_network_that_answers)
{
	const char *rest = "\"nodes\":\"b1\",\"count\":1,\"node\":\"b1\",\"host\":\"10.1.3.65\"";
	struct networks *all = divide(NULL);

	lose(all, "b1");
	assert_record(all, "10.1.3.0/24", rest);
	network_of(all, "a1")->verdict.evidence = REACH_ANSWERED;
	assert_record(all, "10.1.3.64/26", rest);
	networks_free(all);
}
END_TEST

START_TEST(a_verdict_outlasts_other_candidates_and_its_witness_but_not_another_subnet)
{
	struct networks *all = divide(NULL);

	lose(all, "a1");
	set("a2", DB_CANDIDATES, "mgt[1:3]");
	set("a1", "hardwaremanagement.manager", "10.1.4.1");
	all = divide(all);
	assert_record(all, "10.1.3.0/24",
		"\"nodes\":\"a2\",\"count\":1,\"node\":\"a2\",\"host\":\"10.1.3.2\"");
	ck_assert_uint_eq(network_of(all, "a2")->verdict.witness, REACH_NO_BMC);
	networks_free(all);
}
END_TEST

START_TEST(the_nodes_are_listed_as_a_noderange)
{
	struct networks *all = divide(NULL);

	lose(all, "a1");
	assert_record(all, "10.1.3.0/24",
		"\"nodes\":\"a[1:2]\",\"count\":2,\"node\":\"a1\",\"host\":\"10.1.3.1\"");
	networks_free(all);
}
END_TEST

START_TEST(a_restart_goes_on_with_the_record)
{
	struct networks *before = divide(NULL), *after = divide(NULL);
	CLEANUP(reach_record_done) struct reach_record record = {};
	CLEANUP(freep) char *value = NULL;

	lose(before, "b1");
	value = publish_encode(before, PUBLISH_VERDICTS, S(1000));
	ck_assert(reach_record_decode(&record, value, strlen(value)));
	publish_resume(after, &record, S(1000), S(400));
	assert_record(after, "10.1.3.0/24",
		"\"nodes\":\"b1\",\"count\":1,\"node\":\"b1\",\"host\":\"10.1.3.65\"");
	networks_free(before);
	networks_free(after);
}
END_TEST

START_TEST(invalid_entries_of_a_record_are_skipped)
{
#define ENTRY(network, state)                                                                      \
	"{\"network\":\"" network "\",\"state\":\"" state "\",\"since\":1,\"nodes\":\"n1\","       \
	"\"count\":1,\"node\":\"n1\",\"host\":\"h\",\"port\":1,\"witness\":\"mgt2\"}"
	static const char value[] = "{\"networks\":[7,{}," ENTRY("a", "later") "," ENTRY(
		"\\u001b", "lost") "," ENTRY("c", "lost") "]}";
	CLEANUP(reach_record_done) struct reach_record record = {};

	ck_assert(!reach_record_decode(&record, value, strlen(value) - 1));
	ck_assert(!reach_record_decode(&record, "{}", 2));
	ck_assert(reach_record_decode(&record, value, strlen(value)));
	ck_assert_uint_eq(record.n, 1);
	ck_assert_str_eq(record.networks[0].network, "c");
}
END_TEST

/* ---- probes ---- */

/* Binds a socket to a free port of that loopback address, and aims the probe at it. -1: this host lacks the address. */
static int bind_bmc(struct probe *probe, const char *address, bool ipmi)
{
	struct host host;
	socklen_t len = sizeof(host.at[0]);
	int fd;

	resolver_resolve(&address, 1, 0, &host);
	fd = socket(host.at[0].any.sa_family, ipmi ? SOCK_DGRAM : SOCK_STREAM, 0);
	if (bind(fd, &host.at[0].any, len) < 0 || getsockname(fd, &host.at[0].any, &len) < 0) {
		close(fd);
		return -1;
	}
	*probe = (struct probe){
		.endpoint = {(char *)address, ntohs(host.at[0].v4.sin_port), ipmi}, .tries = 2};
	return fd;
}

/* Sends the first request back as it is, and answers the second one. */
static void *serve_ipmi(void *arg)
{
	const int fd = *(int *)arg;

	for (unsigned i = 0; i < 2; i++) {
		union host_address peer;
		socklen_t len = sizeof(peer);
		uint8_t packet[64];
		const ssize_t size = recvfrom(fd, packet, sizeof(packet), 0, &peer.any, &len);

		packet[15] |= (uint8_t)(i << 2);
		sendto(fd, packet, (size_t)size, 0, &peer.any, len);
	}
	return NULL;
}

static const char *const loopbacks[] = {"127.0.0.1", "::1"};

START_TEST(only_an_answer_counts)
{
	struct probe probes[3];
	int ipmi = bind_bmc(&probes[0], loopbacks[_i], true), open, closed;
	pthread_t thread;

	if (suite_skips(ipmi < 0, "this host lacks IPv6"))
		return;
	open = bind_bmc(&probes[1], loopbacks[_i], false);
	closed = bind_bmc(&probes[2], loopbacks[_i], false);
	ck_assert_int_eq(listen(open, 8), 0);
	ck_assert_int_eq(pthread_create(&thread, NULL, serve_ipmi, &ipmi), 0);
	probe_run(probes, ARRAY_SIZE(probes));
	pthread_join(thread, NULL);
	ck_assert_int_eq(probes[0].result, PROBE_ANSWERED);
	ck_assert_int_eq(probes[1].result, PROBE_ANSWERED);
	ck_assert_int_eq(probes[2].result, PROBE_SILENT);
	close(ipmi);
	close(open);
	close(closed);
}
END_TEST

/* The first probe has a known address, and the second one has none. */
START_TEST(a_lookup_without_descriptors_proves_nothing)
{
	struct probe probes[2];
	const int bmc = bind_bmc(&probes[0], "127.0.0.1", false), next = dup(bmc);
	struct rlimit usual;

	probes[0].endpoint.host = (char *)"localhost";
	probes[1] = probes[0];
	resolver_resolve(loopbacks, 1, 0, &probes[0].addresses);
	close(next);
	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
	ck_assert_int_eq(
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next, usual.rlim_max}), 0);
	probes[1].is_witness = true; /* for more time on a busy machine */
	probe_run(probes, ARRAY_SIZE(probes));
	setrlimit(RLIMIT_NOFILE, &usual);
	ck_assert_uint_eq(probes[0].addresses.n, 1);
	ck_assert_int_eq(probes[0].result, PROBE_UNSENT);
	ck_assert(probes[1].addresses.starved);
	ck_assert_int_eq(probes[1].result, PROBE_UNSENT);
	close(bmc);
}
END_TEST

static Suite *probe_suite(void)
{
	Suite *suite = suite_create("probe");
	TCase *tc = tcase_create("probe");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(
		tc, the_address_is_read_as_confluent_reads_it, 0, ARRAY_SIZE(endpoints));
	tcase_add_loop_test(tc, the_subnet_is_the_given_one_or_a_guess, 0, ARRAY_SIZE(subnets));
	tcase_add_test(tc, a_network_has_one_subnet_protocol_rack_and_set_of_candidates);
	tcase_add_test(tc, the_number_of_networks_has_a_ceiling);
	tcase_add_test(tc, a_loss_is_named_narrowly_beside_a_network_that_answers);
	tcase_add_test(
		tc, a_verdict_outlasts_other_candidates_and_its_witness_but_not_another_subnet);
	tcase_add_test(tc, the_nodes_are_listed_as_a_noderange);
	tcase_add_test(tc, a_restart_goes_on_with_the_record);
	tcase_add_test(tc, invalid_entries_of_a_record_are_skipped);
	tcase_add_loop_test(tc, only_an_answer_counts, 0, ARRAY_SIZE(loopbacks));
	tcase_add_test(tc, a_lookup_without_descriptors_proves_nothing);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(probe_suite)
