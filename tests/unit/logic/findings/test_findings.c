/*
 * The rows about members, nodes and etcd, the verdict, and silencing. Each test begins with three healthy servers.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "findings/merge.h"
#include "findings/verdict.h"
#include "tests/lib/suite.h"

static struct member_facts members[7];
static struct facts facts;
static struct findings list;
static struct verdict verdict;

static void site(size_t servers, unsigned voters)
{
	static const char *const names[] = {"mgt1", "mgt2", "mgt3", "mgt4", "mgt5", "mgt6", "mgt7"};

	for (size_t i = 0; i < servers; i++)
		members[i] =
			(struct member_facts){.name = names[i], .active = true, .eligible = true};
	facts = (struct facts){.name = "mgt1",
		.quorum = true,
		.leader = "mgt1",
		.members = members,
		.n_members = servers,
		.nodes = {.known = true},
		.etcd = {.wanted = MAX(voters, 3u), .voters = voters, .working = voters}};
	facts.tolerance.servers = facts.tolerance.all =
		MIN((voters - 1) / 2, (unsigned)servers - 1);
}

static void lose_voter(void)
{
	facts.etcd.working--;
	facts.tolerance.all = --facts.tolerance.servers;
}

static void setup(void)
{
	site(3, 3);
}

static void teardown(void)
{
	findings_done(&list);
}

static void decide(void)
{
	findings_done(&list);
	findings_decide(&facts, SCOPE_OWN, &list);
	findings_decide(&facts, SCOPE_ALL, &list);
	findings_finish(&list, facts.silence);
	verdict_decide(&facts, &list, &verdict);
}

static void expect_verdict(const char *name, const char *summary)
{
	decide();
	ck_assert_str_eq(verdict.name, name);
	ck_assert_str_eq(verdict.summary, summary);
}

/* It is the only one, and its text begins like that. Then the site is healthy again. */
static void expect_finding(const char *id, const char *name, const char *text)
{
	decide();
	ck_assert_msg(list.n == 1, "%s: there are %zu findings", id, list.n);
	ck_assert_str_eq(list.at[0].id, id);
	ck_assert_str_eq(verdict.name, name);
	ck_assert_msg(text_starts(list.at[0].text, text), "%s: %s", id, list.at[0].text);
	setup();
}

START_TEST(each_row_is_complete)
{
	const struct finding_row *row = &finding_rows[_i];
	const struct finding *f = findings_add(&list, (enum finding_id)_i, "mgt1", 2, "detail");

	ck_assert(name_valid(row->id) && strlen(row->id) < FINDING_ID_MAX);
	ck_assert_msg(row->cause && *f->text && *f->remedy, "%s lacks a text", row->id);
	ck_assert_msg(!strpbrk(f->text, "{}|") && !strpbrk(f->remedy, "{}|"), "%s", row->id);
	ck_assert_msg(row->scope != SCOPE_OWN || strstr(f->text, "mgt1"),
		"%s is shown on other members, and has to name its own", row->id);
}
END_TEST

/* Only a server without a collective can't know the names in its remedy. */
START_TEST(no_remedy_has_a_placeholder_or_points_to_other_findings)
{
	static const char *const words[] = {"MEMBER", "NAME", "NODE", "SERVER", "KEY", "PROFILE",
		"PROGRAM", "FILE", "PATH", "ADDRESS", "HOST", "PORT", "other finding", "<"};
	const struct finding *f = findings_add(&list, (enum finding_id)_i, "mgt1", 2, "detail");

	for (size_t i = 0; i < ARRAY_SIZE(words) && _i != FINDING_STANDALONE; i++)
		ck_assert_msg(!strstr(f->remedy, words[i]) && !strstr(f->command, words[i]),
			"%s has %s", f->id, words[i]);
}
END_TEST

/* In a circle all of them would be left out. */
START_TEST(consequences_are_rows_and_form_no_circle)
{
	const struct finding_row *row = &finding_rows[_i];
	const char *const lists[] = {row->explains, row->explains_all};

	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		CLEANUP(freep) char *ids = xstrdup(lists[i] ? lists[i] : "");

		for (char *rest = ids, *id; (id = strtok_r(rest, " ", &rest));) {
			const struct finding_row *next = &finding_rows[finding_find(id)];

			ck_assert_msg(finding_find(id) != FINDING_ROWS, "%s: %s", row->id, id);
			ck_assert(!findings_is_silenced(next->explains, row->id));
			ck_assert(!findings_is_silenced(next->explains_all, row->id));
		}
	}
}
END_TEST

/* The supervisor runs as etcd's user. */
START_TEST(the_supervisor_does_not_choose_the_remedy)
{
	members[1].etcd_error = "etcd's user can't use /e/data; run: chown -R 5:5 /e";
	expect_finding("etcd_server", "degraded", "mgt2: etcd's user can't use /e/data");
	ck_assert_ptr_nonnull(strstr(list.at[0].text, "chown"));
	ck_assert_ptr_null(strstr(list.at[0].remedy, "chown"));
}
END_TEST

START_TEST(a_member_that_does_not_know_this_one_is_told_to_join)
{
	members[2].active = false;
	facts.etcd.working = 2;
	facts.depends.absent = (struct absent_facts){"mgt3", 0, "10.0.0.1"};
	expect_finding("offline", "degraded", "mgt3 is offline: its agent runs");
	ck_assert_str_eq(list.at[0].remedy, "On mgt3: collective join --if-needed 10.0.0.1");
}
END_TEST

START_TEST(a_wrong_clock_replaces_its_consequences)
{
	const usec_t days = 3 * CLOCK_SKEW_FATAL;

	facts.quorum = false;
	facts.waits_for = "Enough voters answer, but their etcds have no leader";
	facts.etcd.snapshot_overdue = "";
	facts.depends.absent = (struct absent_facts){"mgt2", -days, NULL};
	expect_finding("clock", "critical", "the clock of mgt1 is 3d");
	ck_assert(strstr(list.at[0].text, "ahead of that of mgt2, so etcd's"));
	members[2].active = false;
	facts.etcd.working = 2;
	facts.depends.absent = (struct absent_facts){"mgt3", -days, NULL};
	expect_finding("clock", "degraded", "the clock of mgt3 is 3d");
	ck_assert(strstr(list.at[0].text, "behind that of mgt1"));
	members[2].active = false;
	facts.etcd.working = 2;
	facts.depends.absent = (struct absent_facts){"mgt3", 90 * USEC_PER_SEC, NULL};
	expect_finding("offline", "degraded", "mgt3 is offline");
	ck_assert_str_eq(list.at[0].remedy, "Its agent is running; on mgt3: collective status");
	members[1].behind = true;
	facts.depends.neighbour = (struct neighbour_facts){.member = "mgt2", .ahead = -days};
	expect_finding("clock", "degraded", "the clock of mgt1 is 3d 0h ahead of that of mgt2");
}
END_TEST

START_TEST(a_small_silenced_or_foreign_cause_explains_nothing)
{
	facts.etcd.snapshot_overdue = "";
	facts.depends.neighbour =
		(struct neighbour_facts){.member = "mgt2", .ahead = 90 * USEC_PER_SEC};
	expect_verdict("degraded", "there are 2 warnings");
	facts.depends.neighbour.ahead = 3 * CLOCK_SKEW_FATAL;
	facts.silence = "clock";
	expect_verdict("degraded", "no snapshot of the database has been taken for two days");
	findings_done(&list);
	findings_add(&list, FINDING_DISK, "mgt1", 0, "no space");
	findings_add(&list, FINDING_DISK, "mgt2", 0, "no space");
	findings_add(&list, FINDING_DISK_FULL, "mgt2", 0, "/var");
	findings_finish(&list, NULL);
	ck_assert_uint_eq(list.n, 2);
	ck_assert_str_eq(list.at[0].member, "mgt1");
	ck_assert_str_eq(list.at[1].id, "disk_full");
}
END_TEST

START_TEST(an_interrupted_installation_is_a_warning_only_when_it_is_overdue)
{
	struct casualty_facts row = {"mgt2", "n[1:2]", 2, CASUALTY_INTERRUPTED};

	facts.casualties = &row;
	facts.n_casualties = 1;
	expect_finding("install_interrupted", "ok",
		"2 nodes were installing when confluent on mgt2 was interrupted: n[1:2]");
	row.kind = CASUALTY_OVERDUE;
	facts.casualties = &row;
	facts.n_casualties = 1;
	expect_finding("install_overdue", "degraded",
		"2 nodes have not gone on installing since confluent on mgt2 was interrupted: "
		"n[1:2]");
}
END_TEST

/* Silencing the cause does not make the files readable. */
START_TEST(no_remedy_restarts_confluent_or_updates_boot_files_without_the_files)
{
	findings_add(&list, (enum finding_id)_i, "mgt2", 1, "detail");
	findings_add(&list, (enum finding_id)_i, NULL, 1, "detail");
	findings_add(&list, FINDING_FILES_UNREADABLE, "mgt2", 0, "timeout");
	findings_finish(&list, "files_unreadable");
	for (size_t i = 0; i < list.n; i++) {
		ck_assert_ptr_null(strstr(list.at[i].remedy, "restart confluent"));
		ck_assert_ptr_null(strstr(list.at[i].remedy, "updateboot"));
	}
}
END_TEST

START_TEST(unreadable_files_explain_missing_profiles_but_not_the_outage_of_another_member)
{
	findings_add(&list, FINDING_PENDING_PROFILE, NULL, 1, "n1");
	findings_add(&list, FINDING_PENDING_PXE, NULL, 1, "n2");
	findings_add(&list, FINDING_OUTAGE, "mgt3", 0, "confluent is not running");
	findings_add(&list, FINDING_FILES_UNREADABLE, "mgt2", 0, "timeout");
	findings_finish(&list, NULL);
	ck_assert_uint_eq(list.n, 2);
	ck_assert_ptr_nonnull(strstr(list.at[0].remedy, "On mgt3: systemctl restart confluent"));
}
END_TEST

START_TEST(findings_about_nodes_name_one_and_its_values)
{
	facts.nodes.left_alone = 1;
	facts.nodes.example.left_alone = (struct node_example){"n1", "mtg2", NULL, true};
	expect_finding("left_alone", "critical", "1 node has an inactive manager");
	ck_assert_str_eq(text_after(list.at[0].text, list.at[0].public_text),
		" (collective.manager=mtg2, which is not a member)");
	ck_assert_str_eq(
		list.at[0].remedy, "Correct collective.manager of n1, or invite that server");
	facts.nodes.waiting = 2;
	facts.nodes.example.waiting = (struct node_example){"n1", "mgt2", "mgt1,mgt2", false};
	expect_finding("waiting", "degraded",
		"2 nodes have lost their manager, and are waiting for a new one; for example, node "
		"n1 (collective.manager=mgt2; collective.managercandidates=mgt1,mgt2)");
	ck_assert(strstr(list.at[0].remedy, "collective drain mgt2"));
	ck_assert(strstr(
		findings_add_named(&list, FINDING_HOOK_FAILED, "mgt1", 1, "", "it's; x")->remedy,
		"touch 'it'\\''s; x'"));
}
END_TEST

static const char *public_text_of_copy(const char *id, const char *text)
{
	return findings_add_copy(&list, id, LEVEL_WARNING, "mgt1", text, "", "")->public_text;
}

START_TEST(what_may_quote_an_attribute_is_not_public)
{
	ck_assert_str_eq(public_text_of_copy("hardware", "mgt1: n1: a value"), "mgt1");
	ck_assert_str_eq(public_text_of_copy("of_a_later_release", "mgt1: a value"), "mgt1");
	ck_assert_str_eq(public_text_of_copy("left_alone", "n1 (collective.manager=x)"), "mgt1");
	ck_assert_ptr_null(public_text_of_copy("guard", "mgt1: an error"));
}
END_TEST

START_TEST(each_quote_is_left_out_of_the_public_text)
{
	const struct node_example example = {"n1", "a-value", "a-value", false};
	size_t quotes = 0;

	facts.nodes.broken = facts.nodes.unusable = facts.nodes.unknown = 1;
	facts.nodes.why_broken = facts.nodes.why_unusable = facts.nodes.first_unknown = "a-value";
	facts.nodes.kept = facts.nodes.no_other = facts.nodes.no_candidates = 2;
	facts.nodes.example.kept = facts.nodes.example.no_other = example;
	facts.nodes.example.no_candidates = example;
	facts.depends.invalid_keys = (size_t)_i;
	facts.depends.invalid_key = facts.depends.failing_node = "n1";
	facts.depends.invalid_why = facts.depends.failing_error = "a-value";
	facts.depends.hardware_error = members[1].outage = "a-value";
	facts.depends.hardware_error_age = 60 * USEC_PER_SEC;
	decide();
	for (const struct finding *f = list.at; f < list.at + list.n; f++) {
		quotes += strstr(f->text, "a-value") != NULL;
		ck_assert_ptr_null(strstr(f->public_text ? f->public_text : f->text, "a-value"));
	}
	ck_assert_uint_eq(quotes, 10);
}
END_TEST

START_TEST(a_summary_that_repeats_a_quote_has_a_public_form)
{
	members[1].outage = members[2].outage = "a-value";
	decide();
	ck_assert_str_eq(verdict.summary,
		"2 members can't drive hardware, and their nodes go to other "
		"candidates after hardware.delay (mgt2, mgt3): a-value");
	ck_assert(verdict.quotes);
	ck_assert_str_eq(text_after(verdict.summary, verdict.public_summary), ": a-value");
	members[1].outage = members[2].outage = NULL;
	decide();
	ck_assert(!verdict.quotes);
}
END_TEST

START_TEST(healthy_sites_have_no_finding)
{
	static const struct {
		size_t servers;
		unsigned voters;
		bool external;
		const char *summary;
	} sites[] = {
		{1, 1, false, "it is not redundant, because there is only one server"},
		{2, 1, false, "it is not redundant, because that takes a third server"},
		{3, 3, false, "it can lose 1 server"},
		{7, 3, false, "it can lose 1 server"},
		{5, 5, false, "it can lose 2 servers"},
		{1, 3, true, "it is not redundant, because there is only one server"},
		{2, 5, true, "it can lose 1 server"},
		{3, 2, true,
			"it is not redundant, because the external etcd has fewer than three "
			"members"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(sites); i++) {
		site(sites[i].servers, sites[i].voters);
		facts.etcd.external = sites[i].external;
		expect_verdict("ok", sites[i].summary);
		ck_assert_uint_eq(list.n, 0);
	}
	site(3, 1);
	members[2].eligible = false;
	expect_verdict("ok",
		"it is not redundant, because that takes a third member that is eligible to lead");
}
END_TEST

START_TEST(rows_about_this_member)
{
	facts.removed = "it was deleted";
	expect_finding("removed", "critical", "it was deleted");
	facts.quorum = false;
	facts.own.error = "no answer";
	expect_finding("quorum", "critical", "mgt1 has no quorum: no answer");
	facts.quorum = false;
	facts.etcd.error = facts.own.error = "no answer";
	facts.waits_for = "Start mgt2";
	expect_finding("quorum", "critical", "mgt1 has no quorum. Start mgt2");
	facts.own.error = "no space";
	expect_finding("trouble", "degraded", "mgt1: no space");
	facts = (struct facts){
		.name = "mgt1", .standalone = true, .members = members, .n_members = 1};
	expect_finding("standalone", "ok", "mgt1 is not in a collective");
	facts.own.saved_cache = "/saved";
	expect_finding("cache", "ok", "mgt1 has saved its cache");
	ck_assert_str_eq(list.at[0].command, "collective restore --merge /saved");
	facts.own.disk_error = "full";
	expect_finding("disk", "degraded", "mgt1: the cache can't be written");
	facts.own.guard_error = "no guard";
	expect_finding("guard", "degraded", "mgt1: no guard");
	facts.own.etcd_options = "another etcd";
	expect_finding("etcd_options", "degraded", "mgt1: another etcd");
}
END_TEST

START_TEST(what_is_not_known_is_not_ok)
{
	facts.nodes.known = false;
	expect_finding("unknown", "degraded", "mgt1 does not know yet whether all nodes");
	members[2].behind = true;
	expect_finding("unknown", "degraded", "mgt3 does not know the latest changes");
	facts.behind = true;
	expect_finding("unknown", "degraded", "mgt1 does not know the latest changes");
	facts.etcd.working = 2;
	facts.etcd.unknown = 1;
	ck_assert_int_eq(verdict_tolerated(&facts), TOLERATED_UNKNOWN);
	expect_finding("unknown", "degraded", "mgt1 does not know yet whether all voters");
	members[1].unreported = "it is old";
	expect_finding("unreported", "degraded", "the findings of mgt2 are not known: it is old");
}
END_TEST

#define START_IT                                                                                   \
	"Start it; if it is lost for good, see \"Replace a dead server\" in the operation guide"

START_TEST(rows_about_members)
{
	facts.leader = NULL;
	expect_finding("no_leader", "critical", "there is no leader");
	members[2] = (struct member_facts){
		.name = "mgt3", .eligible = true, .since = 1, .since_text = "09:14"};
	lose_voter();
	expect_finding("offline", "degraded", "mgt3 is offline since 09:14");
	ck_assert_str_eq(list.at[0].remedy, START_IT);
	ck_assert_str_eq(verdict.summary, "it can lose no further server");
	members[1].draining = true;
	expect_finding("draining", "degraded", "mgt2 is being drained");
	facts.paused = true;
	expect_finding("paused", "degraded", "automatic moves are paused");
	members[0].twin = "mgt3";
	expect_finding("shared_key", "degraded", "mgt1 and mgt3 have the same key");
	members[1].outage = "it has ended";
	expect_finding("outage", "degraded",
		"mgt2 can't drive hardware, and its nodes go to other "
		"candidates after hardware.delay: it has ended");
	site(3, 3);
	members[1].outage = "confluent has not loaded the database yet";
	members[1].outage_starting = true;
	expect_finding("confluent_starting", "ok", "confluent on mgt2 is starting");
	site(3, 3);
	members[1].unprobed = true;
	expect_finding("bmcs_unprobed", "ok", "mgt2 has not probed the BMCs yet");
	members[1].out_of_reach = (typeof(members[1].out_of_reach)){3, "n2", "10.1.3.0/24"};
	expect_finding("bmcs_out_of_reach", "degraded",
		"mgt2 can't reach the BMCs in 10.1.3.0/24, which answer another member: 3 nodes, "
		"such as n2");
}
END_TEST

static void expect_offline_remedy(const char *remedy)
{
	CLEANUP(findings_done) struct findings lines = {0};

	decide();
	findings_merge(&list, &lines);
	ck_assert_str_eq(lines.at[0].id, "offline");
	ck_assert_str_eq(lines.at[0].remedy, remedy);
	for (size_t i = 0; i < list.n; i++)
		ck_assert_ptr_null(strstr(list.at[i].remedy, "delete"));
}

START_TEST(no_remedy_deletes_a_member_that_is_offline)
{
	site(5, 5);
	members[4].active = false;
	members[4].shut_down = _i == 0;
	members[4].holds_stop = _i == 1;
	members[4].draining = _i == 2;
	expect_offline_remedy("Wait for it to come back, or start it");
	members[3].active = false;
	expect_offline_remedy("Start them, or see the remedy for each: collective status --all");
	ck_assert_str_eq(list.at[0].remedy, START_IT);
	members[3].shut_down = true;
	expect_offline_remedy("Wait for them to come back, or start them");
	site(5, 5);
	members[3].active = members[4].active = false;
	expect_offline_remedy("Start them, or see the remedy for each: collective status --all");
}
END_TEST

START_TEST(the_manual_says_what_each_placeholder_stands_for)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(1 << 20);

	for (const struct finding_row *row = finding_rows; row < finding_rows + FINDING_ROWS;
		row++) {
		CLEANUP(freep)
		char *all = xasprintf(
			"%s%s%s", row->sentence, row->remedy, row->command ? row->command : "");

		ck_assert_msg(!strstr(all, "{detail}") && !strstr(all, "{name}"),
			"%s lacks a label", row->id);
	}
	ck_assert_int_eq(findings_print_markdown(&b), 0);
	ck_assert_ptr_nonnull(strstr(buf_cstr(&b), "systemctl reload collectived |"));
	ck_assert_ptr_nonnull(strstr(buf_cstr(&b), "osdeploy updateboot PROFILE |"));
	ck_assert_ptr_nonnull(strstr(buf_cstr(&b), "`MEMBER is offline since TIME`"));
	ck_assert_ptr_null(strstr(buf_cstr(&b), "NAME"));
}
END_TEST

START_TEST(rows_about_etcd)
{
	site(3, 1);
	expect_finding("tolerance", "degraded",
		"the collective should survive the loss of 1 server, but etcd has only 1 voter");
	site(3, 3);
	facts.tolerance = (struct stopping_tolerance){0};
	facts.etcd.misplaced = "mgt2";
	expect_finding("tolerance", "degraded",
		"the collective should survive the loss of 1 server, but etcd on mgt2 is moving");
	site(5, 5);
	lose_voter();
	ck_assert_int_eq(verdict_tolerated(&facts), 1);
	expect_finding("tolerance", "degraded",
		"the collective should survive the loss of 2 servers, but 1 of the 5 voters");
	facts.tolerance = (struct stopping_tolerance){.link = {"mgt2 cannot reach mgt3"}};
	expect_finding("tolerance", "degraded",
		"the collective should survive the loss of 1 server, but mgt2 cannot reach mgt3");
	facts.tolerance =
		(struct stopping_tolerance){1, 0, .nodes = {"only 1 member can manage n1"}};
	expect_verdict("ok", "its database is redundant, but only 1 member can manage n1");
	setup();
	lose_voter();
	facts.etcd.error = "mgt3 does not answer";
	expect_finding("etcd", "degraded", "mgt3 does not answer");
	facts.etcd.error = "an alarm";
	expect_finding("etcd", "degraded", "an alarm");
	members[2].etcd_unable = "too old";
	expect_finding("etcd_unable", "degraded", "mgt3 can't host the collective's database");
	members[2].etcd_error = "no room";
	expect_finding("etcd_server", "degraded", "mgt3: no room");
	members[2].etcd_slow_ms = 900;
	expect_finding("etcd_disk", "degraded", "the disk of mgt3 takes 900 ms");
	facts.etcd.revoked = 100;
	expect_finding(
		"revoked", "degraded", "etcd's revocation list holds the certificates of 100");
	facts.etcd.snapshot_overdue = "";
	expect_finding("snapshot", "degraded", "no snapshot");
	facts.etcd.clear_secrets = 2;
	expect_finding("clear_secrets", "degraded", "2 secrets are stored unencrypted in etcd");
}
END_TEST

START_TEST(rows_about_nodes)
{
	facts.nodes.orphaned = 1;
	expect_finding("orphaned", "critical", "1 node is orphaned: none of its candidates");
	facts.nodes.left_alone = 2;
	expect_finding("left_alone", "critical", "2 nodes have an inactive manager");
	facts.nodes.stranded = 2;
	expect_finding("stranded", "critical", "2 nodes stay with a member that can't drive");
	facts.nodes.waiting = 2;
	expect_finding("waiting", "degraded", "2 nodes have lost their manager, and are waiting");
	facts.nodes.waiting = facts.paused = true;
	expect_verdict("critical", "1 node has lost its manager, and automatic moves are paused");
	setup();
	facts.nodes.kept = 1;
	expect_finding("kept", "degraded", "1 node stays with a member that is being drained");
	facts.nodes.unmanaged = 1996;
	expect_finding("unmanaged", "degraded", "1996 nodes have candidates or a BMC, but no");
	facts.nodes.no_other = 3;
	facts.nodes.most_affected = "mgt2";
	expect_finding("no_other_candidate", "degraded", "3 nodes can't fail over");
	ck_assert_str_eq(list.at[0].command, "collective plan --without mgt2");
	facts.nodes.legacy[LEGACY_MEGASOL].n = 2;
	facts.nodes.legacy[LEGACY_MEGASOL].noderange = "n[1:2]";
	expect_finding("console_method", "degraded",
		"2 nodes have a console.method that confluent 4 lacks: n[1:2]");
	facts.nodes.unusable = 1;
	expect_finding("unusable_candidates", "degraded", "1 node has invalid candidates");
	facts.nodes.unknown = 1;
	expect_finding("unknown_candidates", "ok", "1 node names a candidate");
	facts.nodes.no_candidates = 1;
	expect_finding("no_candidates", "ok", "1 node has a manager but no candidates");
	site(1, 1);
	facts.nodes.no_other = facts.nodes.no_candidates = 5;
	decide();
	ck_assert_uint_eq(list.n, 0);
}
END_TEST

START_TEST(the_worst_comes_first_and_silenced_ones_last)
{
	facts.nodes.no_candidates = facts.nodes.orphaned = facts.nodes.unmanaged = 1;
	facts.leader = NULL;
	facts.silence = "orphaned, no_leader_x,unknown";
	expect_verdict("critical", "there is no leader, so nodes can't fail over");
	ck_assert_str_eq(list.at[1].id, "unmanaged");
	ck_assert_str_eq(list.at[2].id, "no_candidates");
	ck_assert(text_eq(list.at[3].id, "orphaned") && list.at[3].silenced);
	facts.silence = "unmanaged no_leader,orphaned";
	expect_verdict("ok", "it can lose 1 server");
	ck_assert_str_eq(verdict.health, "notice");
}
END_TEST

START_TEST(silencing_offline_members_does_not_hide_a_lost_voter)
{
	members[2].active = false;
	lose_voter();
	facts.silence = "offline";
	expect_verdict("degraded", "it can lose no further server");
	ck_assert_str_eq(list.at[0].id, "tolerance");
}
END_TEST

START_TEST(only_ids_can_be_silenced)
{
	struct err why = {""};

	ck_assert_int_eq(findings_check_silence(" offline,paused  kept, ", &why), 0);
	ck_assert_int_eq(findings_check_silence("floating_none, floating_only", &why), 0);
	ck_assert_int_eq(findings_check_silence("floating_only, ofline", &why), -EINVAL);
	ck_assert_int_eq(findings_check_silence("paused, ofline", &why), -EINVAL);
	ck_assert_str_eq(why.text, "unknown finding 'ofline' (did you mean 'offline'?)");
	ck_assert_int_eq(findings_check_silence("pasued", &why), -EINVAL);
	ck_assert_str_eq(why.text, "unknown finding 'pasued' (did you mean 'paused'?)");
	ck_assert_int_eq(findings_check_silence("xyzzyxyzzy", &why), -EINVAL);
	ck_assert_str_eq(why.text, "unknown finding 'xyzzyxyzzy'");
	ck_assert_int_eq(findings_check_silence("quorum", &why), -EINVAL);
	ck_assert_str_eq(why.text, "finding 'quorum' cannot be silenced");
}
END_TEST

START_TEST(a_detail_stays_one_line_of_text)
{
	char wide[3 * FINDING_TEXT_MAX + 1] = "";
	const struct finding *f =
		findings_add(&list, FINDING_GUARD, "mgt1", 0, "{member}\n\033[2J\xff");

	ck_assert_str_eq(f->text, "mgt1: {member} ?[2J?");
	for (size_t i = 0; i + 1 < sizeof(wide); i += 3)
		memcpy(wide + i, "€", 3);
	f = findings_add_copy(&list, "later", LEVEL_WARNING, "mgt2", wide, "", "");
	ck_assert(strlen(f->text) < FINDING_TEXT_MAX && strlen(f->text) % 3 == 0);
}
END_TEST

/* Remedies get pasted. Neither of these commands shows by its name what it destroys. */
START_TEST(a_remedy_says_when_it_reboots_or_deletes)
{
	const struct finding_row *row = &finding_rows[_i];

	if (strstr(row->remedy, "nodedeploy") && !strstr(row->remedy, "nodedeploy -c"))
		ck_assert_msg(strstr(row->remedy, "reboot and install"), "%s", row->id);
	if (strstr(row->remedy, "etcdctl del"))
		ck_assert_msg(strstr(row->remedy, "delete the"), "%s", row->id);
	/* The bare command has no room to say it. */
	if (row->command)
		ck_assert_msg(
			!strstr(row->command, "nodedeploy") && !strstr(row->command, "etcdctl del"),
			"%s", row->id);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("findings");
	TCase *t = tcase_create("findings");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(t, each_row_is_complete, 0, FINDING_ROWS);
	tcase_add_loop_test(
		t, no_remedy_has_a_placeholder_or_points_to_other_findings, 0, FINDING_ROWS);
	tcase_add_loop_test(t, consequences_are_rows_and_form_no_circle, 0, FINDING_ROWS);
	tcase_add_test(t, a_wrong_clock_replaces_its_consequences);
	tcase_add_test(t, a_member_that_does_not_know_this_one_is_told_to_join);
	tcase_add_test(t, the_supervisor_does_not_choose_the_remedy);
	tcase_add_test(t, a_small_silenced_or_foreign_cause_explains_nothing);
	tcase_add_test(t, an_interrupted_installation_is_a_warning_only_when_it_is_overdue);
	tcase_add_loop_test(t, no_remedy_restarts_confluent_or_updates_boot_files_without_the_files,
		0, FINDING_ROWS);
	tcase_add_test(
		t, unreadable_files_explain_missing_profiles_but_not_the_outage_of_another_member);
	tcase_add_test(t, findings_about_nodes_name_one_and_its_values);
	tcase_add_test(t, what_may_quote_an_attribute_is_not_public);
	tcase_add_loop_test(t, each_quote_is_left_out_of_the_public_text, 1, 3);
	tcase_add_test(t, a_summary_that_repeats_a_quote_has_a_public_form);
	tcase_add_test(t, healthy_sites_have_no_finding);
	tcase_add_test(t, rows_about_this_member);
	tcase_add_test(t, what_is_not_known_is_not_ok);
	tcase_add_test(t, rows_about_members);
	tcase_add_loop_test(t, no_remedy_deletes_a_member_that_is_offline, 0, 3);
	tcase_add_test(t, the_manual_says_what_each_placeholder_stands_for);
	tcase_add_test(t, rows_about_etcd);
	tcase_add_test(t, rows_about_nodes);
	tcase_add_test(t, the_worst_comes_first_and_silenced_ones_last);
	tcase_add_test(t, silencing_offline_members_does_not_hide_a_lost_voter);
	tcase_add_test(t, only_ids_can_be_silenced);
	tcase_add_test(t, a_detail_stays_one_line_of_text);
	tcase_add_loop_test(t, a_remedy_says_when_it_reboots_or_deletes, 0, FINDING_ROWS);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
