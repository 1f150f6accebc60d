/* What the members' answers mean for a stop. */
#include "config.h"

#include "base/buf.h"
#include "base/mem.h"
#include "findings/stop_answers.h"
#include "tests/lib/suite.h"

/* ---- deployment ---- */

/* a stops. The nodes are named after their candidates; "pxe" is as "ab", and may boot by PXE. */
static const char *const names[] = {"a", "b", "c"};
static uint64_t words[] = {0b011, 0b111, 0b110};
static const struct bitset sets[] = {{&words[0], 1}, {&words[1], 1}, {&words[2], 1}};
static const struct stop_node nodes[] = {
	{"ab", &sets[0]}, {"pxe", &sets[0], true}, {"abc", &sets[1]}, {"bc", &sets[2]}};

#define SERVES	   .asked = true, .followed = true
#define HAS(fault) SERVES, .details[FINDING_##fault] = "x"
#define HOLDS	   SERVES, .floats = true
#define DEPENDS	   SERVES, .floats = true, .unheld = true
#define SILENT	   .asked = true, .error = "x"

#define B_NO_WEB "b: the web server of b does not serve nodes: x\n"

static const struct {
	struct stop_server servers[3];
	const char *unserved, *faults;
	struct stopping_member b; /* what else is known about it */
	bool b_offline, b_deleted;
	const char *silence;
} cases[] = {
	{{{SERVES}, {SERVES}, {SERVES}}, "", ""},
	/* Each fault ends its own service and the later ones. */
	{{{SERVES}, {HAS(WEB_SERVER)}, {SERVES}}, "ab pxe ", B_NO_WEB},
	{{{SERVES}, {HAS(BOOT_PORTS)}, {SERVES}}, "ab pxe ",
		"b: confluent on b is not listening for nodes on UDP port x\n"},
	{{{SERVES}, {HAS(TFTP)}, {SERVES}}, "pxe ", "b: nodes can't boot by PXE from b: x\n"},
	{{{SERVES}, {HAS(WEB_SERVER)}, {HAS(TFTP)}}, "ab pxe ", B_NO_WEB},
	{{{SERVES}, {HAS(WEB_SERVER)}, {.asked = true}}, "ab pxe abc ",
		B_NO_WEB "c: c has no confluent that deploys nodes\n"},
	{{{SERVES}, {HAS(FILES_UNREADABLE), .details[FINDING_WEB_SERVER] = "y"}, {SERVES}},
		"ab pxe ", "b: b can't read confluent's files: x\n"},
	{{{SERVES}, {HAS(SSH_KEY)}, {SERVES}}, "", ""},
	{{{SERVES}, {HAS(WEB_CERTIFICATE)}, {SERVES}}, "", ""},
	{{{SERVES}, {HAS(WEB_CERTIFICATE), .rejected = true}, {SERVES}}, "ab pxe ",
		"b: nodes reject the certificate of the web server of b at x\n"},
	/* A node loses only what the stopping member provides, or may provide. */
	{{{HAS(WEB_SERVER)}, {HAS(WEB_SERVER)}, {HAS(WEB_SERVER)}}, "", ""},
	{{{HAS(TFTP)}, {HAS(TFTP)}, {SERVES}}, "", ""},
	{{{HAS(BOOT_PORTS)}, {HAS(WEB_SERVER)}, {SERVES}}, "ab pxe ", B_NO_WEB},
	{{{SILENT}, {HAS(WEB_SERVER)}, {SERVES}}, "ab pxe ", B_NO_WEB},
	{{{HAS(FILES_UNREADABLE), .timed_out = true}, {HAS(WEB_SERVER)}, {SERVES}}, "ab pxe ",
		B_NO_WEB},
	{{{.asked = false}, {HAS(WEB_SERVER)}, {SERVES}}, "", ""},
	/* A member that can't be counted on serves nothing. */
	{{{SERVES}, {SILENT}, {SERVES}}, "ab pxe ",
		"b: it is not known whether b serves nodes: x\n"},
	{{{SERVES}, {}, {SERVES}}, "ab pxe ", "b: b is offline\n", .b_offline = true},
	{{{SERVES}, {}, {SERVES}}, "ab pxe ", "", {.holds_stop = true}},
	{{{SERVES}, {SERVES}, {SERVES}}, "ab pxe ", "", {.not_ready = "x"}},
	{{{SERVES}, {SERVES}, {SERVES}}, "ab pxe ", "b: b can't drive hardware: x\n",
		{.error = "x"}},
	{{{SERVES}, {HAS(TFTP)}, {SERVES}}, "ab pxe ", "", {.stops = true}},
	{{{SERVES}, {HOLDS}, {SERVES}}, "ab pxe ", "", .b_deleted = true},
	/* Either member may silence a fault, and with it its consequences. */
	{{{SERVES}, {HAS(WEB_SERVER), .silence = "web_server"}, {SERVES}}, "", ""},
	{{{SERVES}, {HAS(WEB_SERVER), .details[FINDING_TFTP] = "y"}, {SERVES}}, "", "",
		.silence = "web_server"},
	{{{SERVES}, {HAS(WEB_SERVER), .silence = "tftp"}, {SERVES}}, "ab pxe ", B_NO_WEB},
	/* The floating addresses need one keepalived. */
	{{{HOLDS}, {DEPENDS}, {SERVES}}, "ab pxe ",
		"b: keepalived does not run on b, so nobody would hold the address that its web "
		"server names\n"},
	{{{HOLDS}, {DEPENDS}, {HOLDS}}, "", ""},
	{{{SERVES}, {DEPENDS}, {SERVES}}, "", ""},
	{{{HOLDS}, {DEPENDS, .silence = "keepalived_missing"}, {SERVES}}, "", ""},
	{{{HOLDS}, {HAS(WEB_SERVER), .unheld = true}, {SERVES}}, "ab pxe ", B_NO_WEB},
};

START_TEST(a_node_is_unserved_if_its_last_server_stops)
{
	struct stopping_member members[3] = {{.stops = true}, cases[_i].b};
	struct stop_server servers[3];
	const struct stop_site site = {servers, 3, nodes, ARRAY_SIZE(nodes), cases[_i].silence};
	CLEANUP(buf_done) struct buf unserved = BUF_INIT(1024);
	CLEANUP(buf_done) struct buf faults = BUF_INIT(1024);
	const char *found[ARRAY_SIZE(nodes)];

	for (size_t i = 0; i < 3; i++) {
		members[i].name = names[i];
		members[i].active = true;
		servers[i] = cases[_i].servers[i];
		servers[i].member = &members[i];
	}
	/* As `active` says, it is back by the time of the poll. */
	servers[1].offline = cases[_i].b_offline;
	if (cases[_i].b_deleted)
		servers[1].member = NULL;
	for (size_t i = 0, n = stop_answers_judge_service(&site, found); i < n; i++)
		ck_assert_int_eq(buf_printf(&unserved, "%s ", found[i]), 0);
	for (size_t i = 0; i < 3; i++) {
		if (members[i].no_service)
			ck_assert_int_eq(
				buf_printf(&faults, "%s: %s\n", names[i], members[i].no_service),
				0);
		free(servers[i].fault);
	}
	ck_assert_str_eq(buf_cstr(&unserved), cases[_i].unserved);
	ck_assert_str_eq(buf_cstr(&faults), cases[_i].faults);
}
END_TEST

START_TEST(only_members_that_share_a_node_are_asked)
{
	const struct stop_node racks[] = {{"ab", &sets[0]}, {"bc", &sets[2]}};
	CLEANUP(bitset_done) struct bitset stopping = {};
	CLEANUP(bitset_done) struct bitset needed = {};

	bitset_add(&stopping, _i);
	stop_answers_needed(racks, ARRAY_SIZE(racks), &stopping, &needed);
	ck_assert(bitset_equal(&needed, &sets[_i]));
}
END_TEST

/* ---- links to etcd ---- */

/* The voters are a, b and c, with the ids 1, 2 and 3. a stops, and d has no etcd. */
static const struct {
	bool external;
	const char *by_b, *by_d; /* the servers that they do not reach */
	const char *d_not_ready;
} links[] = {
	{false, NULL, NULL, ""},
	{false, NULL, "a,b", ""},
	{false, NULL, "a,b,c", "it cannot reach etcd on a,b,c"},
	/* A voter that has lost the others is no part of the majority. */
	{false, "a,c", "a,c", "it cannot reach etcd on a,c"},
	{false, NULL, "a,c", ""},
	{true, NULL, "1,2", ""},
	{true, NULL, "1,2,3", "it cannot reach etcd on any working server"},
};

START_TEST(a_member_that_is_cut_off_from_the_majority_is_not_ready)
{
	struct stopping_etcd etcd = {.external = links[_i].external,
		.n = 3,
		.at = {{"a", .stops = true, .id = "1"}, {"b", .id = "2"}, {"c", .id = "3"}}};
	struct stop_readiness members[] = {{"d", .unreached = (char *)links[_i].by_d},
		{"b", .unreached = (char *)links[_i].by_b}, {"c"}};

	stop_answers_judge_links(&etcd, members, ARRAY_SIZE(members));
	ck_assert_str_eq(members[0].not_ready.text, links[_i].d_not_ready);
	ck_assert_str_eq(members[2].not_ready.text, "");
}
END_TEST

static Suite *stop_answers_suite(void)
{
	Suite *suite = suite_create("stop_answers");
	TCase *t = tcase_create("answers");

	tcase_add_loop_test(t, a_node_is_unserved_if_its_last_server_stops, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(t, only_members_that_share_a_node_are_asked, 0, ARRAY_SIZE(names));
	tcase_add_loop_test(
		t, a_member_that_is_cut_off_from_the_majority_is_not_ready, 0, ARRAY_SIZE(links));
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN_STATELESS(stop_answers_suite)
