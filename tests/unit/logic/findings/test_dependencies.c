/*
 * The rows about what a member depends on. Each limit is tested from both sides.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "findings/findings.h"
#include "tests/lib/suite.h"

#define S   USEC_PER_SEC
#define DAY (86400 * S)
#define MIB ((uint64_t)1 << 20)
#define NOW (20000 * DAY) /* 2024-10-04 */

static struct member_facts member;
static struct facts facts;
static struct dependencies *const d = &facts.depends;
static struct findings list;

static void setup(void)
{
	member = (struct member_facts){.name = "mgt1",
		.active = true,
		.eligible = true,
		.etcd_role = ETCD_ROLE_VOTER,
		.etcd_state = ETCD_STATE_IN_SYNC};
	facts = (struct facts){.name = "mgt1",
		.quorum = true,
		.leader = "mgt1",
		.members = &member,
		.n_members = 1,
		.nodes = {.known = true},
		.etcd = {.wanted = 3, .voters = 1, .working = 1},
		.depends = {.wall = NOW}};
}

static void teardown(void)
{
	findings_done(&list);
}

static size_t decide(void)
{
	findings_done(&list);
	findings_decide(&facts, SCOPE_OWN, &list);
	findings_decide(&facts, SCOPE_ALL, &list);
	return list.n;
}

/* It is the only one, and its text contains that. Then the member is healthy again. */
static void expect_finding(const char *id, const char *text)
{
	ck_assert_msg(decide() == 1, "%s: there are %zu findings", id, list.n);
	ck_assert_str_eq(list.at[0].id, id);
	ck_assert_msg(strstr(list.at[0].text, text), "%s: %s", id, list.at[0].text);
	setup();
}

START_TEST(writes_and_space_in_etcd)
{
	d->pulse_age = 24 * S;
	d->etcd_quota = 100 * MIB;
	d->etcd_size = 80 * MIB;
	ck_assert_uint_eq(decide(), 0);
	d->pulse_age = 25 * S;
	expect_finding("writes", "has seen no write from the leader for 25 s");
	d->pulse_age = 25 * S;
	d->write_error = "permission denied";
	expect_finding("write_refused", "etcd refuses writes from mgt1: permission denied");
	d->etcd_size = 81 * MIB;
	ck_assert_msg(decide() == 0, "the quota is unknown");
	d->etcd_quota = 100 * MIB;
	expect_finding("etcd_quota", "80% of its quota of 100 MiB");
	d->invalid_keys = 2;
	expect_finding("invalid_keys", "2 keys in etcd can't be used");
}
END_TEST

START_TEST(the_built_in_etcd)
{
	member.etcd_state = ETCD_STATE_BEHIND;
	expect_finding("etcd_behind", "etcd on mgt1 is behind");
	d->etcd_error = "nobody listens";
	d->etcd_error_age = 12 * S;
	ck_assert_uint_eq(decide(), 0);
	d->etcd_error_age++;
	expect_finding("etcd_start", "mgt1 can't control its etcd: nobody listens");
	facts.etcd.error = "etcd's database is full";
	facts.etcd.alarm = true;
	expect_finding("etcd", "is full");
	ck_assert_int_eq(list.at[0].level, LEVEL_CRITICAL);
	d->snapshot_error = "no room";
	expect_finding("snapshot_failed", "mgt1: no room");
}
END_TEST

START_TEST(ports)
{
	d->ports[PORT_NEXT] =
		(struct port_facts){"mgt2", 13001, "no answer", "ufw allow 13001/tcp", NULL};
	d->ports[PORT_OTHER] = d->ports[PORT_NEXT];
	expect_finding("member_port", "mgt1 can't reach port 13001/tcp of mgt2: no answer");
	ck_assert(strstr(list.at[0].remedy, "; for example, on mgt2: ufw allow 13001/tcp"));
	d->ports[PORT_OTHER] = (struct port_facts){"mgt3", 13001, "refused", "", NULL};
	expect_finding("member_port", "of mgt3: refused");
	d->ports[PORT_ETCD] = (struct port_facts){"mgt2", 13003, "no answer", "", NULL};
	expect_finding("etcd_port", "port 13003/tcp of etcd on mgt2");
	d->ports[PORT_ETCD] = (struct port_facts){"mgt2", 13003, "refused", NULL, NULL};
	expect_finding("etcd_port", "of etcd on mgt2: refused");
	ck_assert(strstr(list.at[0].remedy, "On mgt2, check that etcd is running"));
	d->ports[PORT_ETCD] = (struct port_facts){"mgt2", 13003, "unreachable", "ufw", "192.0.2.2"};
	expect_finding("etcd_port", "of etcd on mgt2: unreachable");
	ck_assert(strstr(list.at[0].remedy, "On mgt1, add a route to 192.0.2.2; or on mgt2, set"));
	ck_assert(!strstr(list.at[0].remedy, "firewall") && !strstr(list.at[0].remedy, "ufw"));
	d->listen_error = "in use";
	expect_finding("listen", "no other server can connect to mgt1: in use");
	d->socket_taken = "/run/api.sock";
	expect_finding("socket", "can't listen on /run/api.sock");
}
END_TEST

START_TEST(addresses_are_missing_or_shared)
{
	facts.own.address_missing = "10.0.0.1, and uses 192.0.2.1 instead";
	expect_finding("address_missing", "mgt1 does not have its address 10.0.0.1, and uses 192");
	facts.unheld = (struct floating_facts){"10.1.0.12", "mgt2"};
	expect_finding("floating_unheld", "holds the floating address 10.1.0.12");
	ck_assert(strstr(list.at[0].remedy, "On mgt2: systemctl enable --now keepalived"));
	facts.shared = (struct floating_facts){"10.1.0.12", "mgt1,mgt2"};
	expect_finding("floating_shared", "10.1.0.12: mgt1,mgt2");
}
END_TEST

START_TEST(the_next_member_differs)
{
	d->neighbour = (struct neighbour_facts){.member = "mgt2", .ahead = -5 * S};
	ck_assert_uint_eq(decide(), 0);
	d->neighbour.ahead = -42 * S;
	expect_finding("clock", "the clock of mgt1 is 42s ahead of that of mgt2");
	d->neighbour = (struct neighbour_facts){.member = "mgt2", .ahead = 42 * S};
	expect_finding("clock", "is 42s behind that of mgt2");
	/* A probe on a busy server takes seconds, which the measured difference lacks. */
	d->neighbour = (struct neighbour_facts){.member = "mgt2", .ahead = (3600 - 4) * S};
	expect_finding("clock", "is 1h 0m behind that of mgt2");
	d->neighbour = (struct neighbour_facts){.member = "mgt2", .ahead = (4 - 3 * 86400) * S};
	expect_finding("clock", "is 3d 0h ahead of that of mgt2");
	d->neighbour = (struct neighbour_facts){"mgt2", 0, "etcd.voters", 3, 5};
	expect_finding("config_differs", "mgt1 has etcd.voters = 3, but mgt2 has 5");
}
END_TEST

START_TEST(disks)
{
	d->disks[DISK_ETCD] = (struct disk_facts){100 * MIB, 10 * MIB, .folder = "/small"};
	d->disks[DISK_STATE] = (struct disk_facts){1000000 * MIB, 2048 * MIB, .folder = "/large"};
	d->disk_wait = 15 * S;
	ck_assert_uint_eq(decide(), 0);
	d->disks[DISK_STATE].free--;
	expect_finding("disk_space", "the disk of /large is nearly full");
	d->disks[DISK_ETCD] = (struct disk_facts){100 * MIB, 9 * MIB, .folder = "/small"};
	expect_finding("disk_space", "/small");
	d->disks[DISK_CONFIG] = (struct disk_facts){100 * MIB, MIB - 1, .folder = "/etc"};
	expect_finding("disk_full", "the disk of /etc is full");
	d->disks[DISK_CONFIG] = (struct disk_facts){MIB, MIB, .no_inodes = true, .folder = "/etc"};
	expect_finding("disk_full", "/etc");
	d->disks[DISK_STATE] = (struct disk_facts){MIB, 0, .read_only = true, .folder = "/var"};
	expect_finding("disk_read_only", "mgt1: /var is read-only");
	d->disk_wait = 16 * S;
	expect_finding("disk_hangs", "is not responding");
}
END_TEST

START_TEST(a_command_for_a_file_goes_before_the_general_remedy)
{
	static struct err error = {"/e/invitations can be read by others"};

	err_add_command(&error, 0, "chmod 600 /e/invitations");
	d->file_error = &error;
	d->file_remedy = "repair that file";
	expect_finding("files", "/e/invitations can be read by others");
	ck_assert_str_eq(list.at[0].remedy, "On mgt1: chmod 600 /e/invitations");
	ck_assert_ptr_null(strstr(list.at[0].text, "chmod"));
	err_set(&error, 0, "cannot read /e/a; run: reboot");
	d->file_error = &error;
	d->file_remedy = "repair that file";
	expect_finding("files", "cannot read /e/a; run: reboot");
	ck_assert_str_eq(list.at[0].remedy, "On mgt1, repair that file");
}
END_TEST

START_TEST(keys_and_configuration)
{
	static const struct err missing = {"cfg/collective is missing"};

	d->file_error = &missing;
	expect_finding("files", "after a restart: cfg/collective is missing");
	d->key_missing = true;
	d->prefix = "/site/";
	expect_finding("key_missing", "mgt1 lacks the collective key");
	ck_assert(strstr(list.at[0].remedy, "collective etcdctl del /site/rekey/state"));
	d->reload_error = "line 3";
	expect_finding("config_invalid", "would not start with it: line 3");
	d->start_error = "etcd is no longer installed";
	d->start_remedy = "install etcd again";
	expect_finding("next_start", "after a restart, because etcd is no longer installed");
	ck_assert_str_eq(list.at[0].remedy, "On mgt1, install etcd again");
	d->units_disabled = "a.service b.service";
	expect_finding("unit_disabled", "not enabled");
	ck_assert_str_eq(list.at[0].remedy, "On mgt1: systemctl enable a.service b.service");
	d->units_masked = "a.socket";
	expect_finding("unit_masked", "masked: a.socket");
	d->needs_restart = "member.ttl";
	expect_finding("config_restart", "to apply the new value of member.ttl");
}
END_TEST

START_TEST(certificates)
{
	struct certificate_facts *c = d->certificates;

	c[CERTIFICATE_MEMBER] = (struct certificate_facts){NOW - 334 * DAY, NOW + 31 * DAY};
	c[CERTIFICATE_ETCD] = (struct certificate_facts){NOW - 7 * DAY, NOW + 3 * DAY};
	ck_assert_uint_eq(decide(), 0);
	c[CERTIFICATE_MEMBER].not_after = NOW + 29 * DAY;
	expect_finding("certificate", "the certificate of mgt1 expires on 2024-11-02");
	d->renewal_error = "no room";
	expect_finding("certificate", "of mgt1 can't be renewed: no room");
	d->renewal_error = "no room";
	c[CERTIFICATE_MEMBER] = (struct certificate_facts){NOW - 365 * DAY, NOW};
	expect_finding(
		"certificate", "expired on 2024-10-04 01:00:00 CET, and can't be renewed: no");
	c[CERTIFICATE_CA] = (struct certificate_facts){0, NOW + DAY};
	expect_finding("authority", "authority of the collective expires on 2024-10-05");
	c[CERTIFICATE_ETCD] = (struct certificate_facts){NOW - 9 * DAY, NOW + DAY};
	expect_finding("etcd_certificate", "(etcd.certificate) expires on");
	c[CERTIFICATE_ETCD_CA] = (struct certificate_facts){0, NOW - DAY};
	expect_finding("etcd_certificate", "(etcd.ca) expired on");
}
END_TEST

START_TEST(hooks)
{
	d->hook_delay = 20 * S;
	ck_assert_uint_eq(decide(), 0);
	d->hook_delay++;
	expect_finding("hook_backlog", "for more than 20 s");
	d->hooks_failed = 2;
	d->hook_error = "leader: exit status 3";
	expect_finding("hook_failed", "2 hooks have failed: leader: exit status 3");
	d->hooks_refused = 1;
	d->hook_refused = "not executable";
	expect_finding("hook_refused", "1 hook would not be run: not executable");
	d->hooks_missing = 2;
	d->hook_missing = "hooks.d/leader";
	d->hook_owner = "mgt2";
	expect_finding(
		"hook_missing", "mgt1 lacks 2 hooks of other members, such as hooks.d/leader");
}
END_TEST

START_TEST(confluent)
{
	d->hardware_error = "it refuses bmc of n1";
	d->hardware_error_age = 12 * S;
	ck_assert_uint_eq(decide(), 0);
	d->hardware_error_age++;
	expect_finding("hardware", "mgt1: it refuses bmc of n1");
	d->closed_port = 13004;
	expect_finding("confluent_port", "is not listening on port 13004");
	d->setup_error = "the drop-in is missing";
	d->setup_remedy = "collective hardware enable --yes --feed";
	expect_finding("confluent_setup", "after a restart: the drop-in is missing");
	ck_assert_str_eq(list.at[0].remedy, "On mgt1: collective hardware enable --yes --feed");
	d->setup_error = "the drop-in is missing";
	d->setup_remedy = "collective hardware enable --yes";
	d->confluent_down = true;
	expect_finding("confluent_setup", "and does not work: the drop-in is missing");
	d->unfinished = "collective hardware enable --feed";
	expect_finding("hardware_unfinished", "has not finished on mgt1");
	ck_assert_str_eq(
		list.at[0].remedy, "On mgt1, repeat it: collective hardware enable --feed");
	d->confluent_unused = true;
	expect_finding("confluent_unused", "confluent is installed on mgt1");
	ck_assert_int_eq(list.at[0].level, LEVEL_NOTICE);
	d->confluent_unused = true;
	d->managed = 1;
	expect_finding("confluent_unused", "no member drives the hardware of its nodes");
	ck_assert_int_eq(list.at[0].level, LEVEL_WARNING);
	facts.reported = (const char *const[FINDING_ROWS]){[FINDING_CONFLUENT_START] = "a tab"};
	expect_finding("confluent_start", "confluent on mgt1 would fail at its next start: a tab");
	d->bridge_outdated = true;
	expect_finding("bridge_outdated", "is still running a bridge");
}
END_TEST

START_TEST(only_a_server_that_deploys_needs_keepalived)
{
	d->keepalived_peer = "mgt2";
	facts.own.site = SITE_NONE;
	ck_assert_uint_eq(decide(), 0);
	facts.own.site = "51c0";
	facts.own.keepalived = true;
	ck_assert_uint_eq(decide(), 0);
	facts.own.keepalived = false;
	expect_finding("keepalived_missing", "but runs on mgt2");
	facts.own.site = "51c0";
	ck_assert_uint_eq(decide(), 0);
	d->keepalived_mark = "/etc/collective/floating";
	expect_finding("keepalived_missing", "but did before");
	ck_assert(strstr(list.at[0].remedy, "remove /etc/collective/floating"));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("findings: what a member depends on");
	TCase *t = tcase_create("dependencies");

	setenv("TZ", "CET-1", 1);
	tzset();
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, writes_and_space_in_etcd);
	tcase_add_test(t, the_built_in_etcd);
	tcase_add_test(t, ports);
	tcase_add_test(t, addresses_are_missing_or_shared);
	tcase_add_test(t, the_next_member_differs);
	tcase_add_test(t, disks);
	tcase_add_test(t, a_command_for_a_file_goes_before_the_general_remedy);
	tcase_add_test(t, keys_and_configuration);
	tcase_add_test(t, certificates);
	tcase_add_test(t, hooks);
	tcase_add_test(t, confluent);
	tcase_add_test(t, only_a_server_that_deploys_needs_keepalived);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(make_suite)
