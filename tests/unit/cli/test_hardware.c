/*
 * collective hardware: what it decides, confluent's folder, the drop-in, and the reading of a running confluent.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "cli/backup/restore_files.h"
#include "cli/enable/hardware_folder.h"
#include "cli/enable/hardware_plan.h"
#include "cli/enable/hardware_read.h"
#include "cli/enable/hardware_server.h"
#include "cli/enable/hardware_settings.h"
#include "cli/frame/client.h"
#include "cli/frame/verb.h"
#include "tests/lib/fixture.h"
#include "tests/unit/cli/cli_agent.h"

/* ---- decisions ---- */

#define SERVER	 .root = true, .systemd = true, .moved = true
#define SWITCHES (STEP_DROPIN | STEP_STOP | STEP_START)
#define FOLLOWS	 (STEP_KEY | STEP_FOLLOW | STEP_BRIDGE | STEP_LOAD)
#define RESTARTS (STEP_STOP_AGENT | STEP_START_AGENT)
#define LEAVES	 (STEP_DROPIN | STEP_UNGUARD)
/* A confluent on its own, one that is fed, and one that follows. */
#define OWN SERVER, .unit = UNIT_RUNNING, .at_home = true, .database = true
#define ENABLED                                                                                    \
	SERVER, .unit = UNIT_RUNNING, .ran = true, .behind = true, .agent = true, .guard = true,   \
		.database = true
#define FED	 ENABLED, .dropin = DROPIN_FED
#define IN(name) .phase = PHASE_##name
#define FOLLOWER                                                                                   \
	ENABLED, .member = true, .key = true, .archived = true, .edited = true, .bridge = true,    \
		 .leads = true
#define LOADED	  FOLLOWER, .dropin = DROPIN_FOLLOWER, .prepared = true, .loaded = true
#define FOLLOWING LOADED, IN(ENABLED)
#define RETURNS	  (LEAVES | STEP_STOP | RESTARTS | STEP_FILES | STEP_START)
#define RESUMES	  (STEP_READ | SWITCHES | RESTARTS | STEP_FILES | STEP_GUARD | FOLLOWS)
#define DISABLED  OWN, IN(DISABLED), .withdrawn = true
#define PRESENT	  (RETURNS | STEP_EXPORT | STEP_SWITCH)

/* What is found, and what follows: steps, or an error with this text. */
static const struct {
	const char *what;
	struct hardware_facts facts;
	unsigned enable;
	const char *refused;
	unsigned disable;
	const char *disable_refused;
} found[] = {
	{"a user", {.systemd = true, .unit = UNIT_RUNNING}, 0, "only root", 0},
	{"no systemd", {.root = true}, 0, "does not run systemd", 0},
	{"no confluent", {SERVER, .unit = UNIT_MISSING, .agent = true}, 0, "is not installed", 0},
	{"masked", {SERVER, .unit = UNIT_MASKED}, 0, "unmask", 0},
	{"another program", {SERVER, .unit = UNIT_STOPPED, .elsewhere = true}, 0, "hardware.socket",
		0},
	{"a hidden socket", {OWN, .hidden = "Set bindhost"}, 0, "Set bindhost", 0},
	{"one folder for both", {SERVER, .unit = UNIT_STOPPED, .shared = true}, 0,
		"paths.config_dir", 0},
	{"a confluent of its own", {OWN},
		STEP_READ | SWITCHES | STEP_START_AGENT | STEP_GUARD | STEP_IMPORT | FOLLOWS, NULL,
		0},
	{"the same, stopped", {SERVER, .unit = UNIT_STOPPED, .database = true, .agent = true},
		STEP_READ | SWITCHES | STEP_GUARD | STEP_IMPORT | FOLLOWS, NULL, 0},
	{"the same, stopped, without confluentdbutil",
		{SERVER, .unit = UNIT_STOPPED, .database = true, .no_tool = true}, 0,
		"systemctl start confluent", 0},
	{"the same, running, without confluentdbutil", {OWN, .no_tool = true},
		STEP_READ | SWITCHES | STEP_START_AGENT | STEP_GUARD | STEP_IMPORT, NULL, 0},
	{"the same with a dump", {OWN, .dump = true},
		SWITCHES | STEP_START_AGENT | STEP_GUARD | STEP_IMPORT | FOLLOWS, NULL, 0},
	{"the same, interrupted after confluent was stopped",
		{SERVER, .unit = UNIT_STOPPED, .database = true, IN(IMPORTING),
			.dropin = DROPIN_FED, .ran = true},
		SWITCHES | STEP_START_AGENT | STEP_GUARD | STEP_IMPORT | FOLLOWS, NULL,
		LEAVES | RESTARTS | STEP_FILES | STEP_START},
	{"the same, interrupted after the master key",
		{FED, .member = true, .key = true, IN(CONNECTING)},
		STEP_FOLLOW | STEP_BRIDGE | STEP_LOAD, NULL, PRESENT},
	{"the same, interrupted before the load",
		{FOLLOWER, .dropin = DROPIN_FOLLOWER, .prepared = true, IN(CONNECTING)}, STEP_LOAD,
		NULL, PRESENT},
	{"a follower", {FOLLOWING}, 0, NULL, PRESENT},
	{"a follower whose certificate is gone",
		{FOLLOWER, IN(ENABLED), .dropin = DROPIN_FOLLOWER, .loaded = true},
		STEP_FOLLOW | STEP_LOAD, NULL, PRESENT},
	{"a follower with a drop-in of another release",
		{FOLLOWER, IN(ENABLED), .dropin = DROPIN_OTHER, .prepared = true, .loaded = true},
		STEP_FOLLOW | STEP_LOAD, NULL, PRESENT},
	{"a follower that is to be fed", {FOLLOWING, .feed = true},
		SWITCHES | RESTARTS | STEP_UNFOLLOW, NULL, PRESENT},
	{"a follower that has got a new protocol", {FOLLOWING, .other_version = true},
		SWITCHES | RESTARTS | STEP_UNFOLLOW, NULL, PRESENT},
	{"a confluent that is too old", {OWN, .too_old = true},
		STEP_READ | SWITCHES | STEP_START_AGENT | STEP_GUARD | STEP_IMPORT, NULL, 0},
	{"the same, which follows already", {FOLLOWING, .too_old = true}, 0, NULL, PRESENT},
	{"enabled by 0.2.0", {FED, IN(WITHOUT_USERS), .member = true}, STEP_IMPORT | FOLLOWS, NULL,
		PRESENT},
	{"the same, to stay fed", {FED, IN(WITHOUT_USERS), .member = true, .feed = true}, 0, NULL,
		PRESENT},
	{"the same, on another port", {FED, IN(WITHOUT_USERS), .member = true, .other_port = true},
		0, NULL, PRESENT},
	{"the same, whose agent still is of 0.2.0",
		{IN(ENABLED), .root = true, .systemd = true, .unit = UNIT_RUNNING,
			.dropin = DROPIN_FED, .behind = true, .agent = true, .guard = true},
		RESTARTS | STEP_FILES | FOLLOWS, NULL, LEAVES | STEP_STOP | RESTARTS | STEP_FILES},
	{"enabled, while the collective is yet to be founded or joined",
		{FED, .waits = true, IN(IMPORTING)}, STEP_LATER, NULL, RETURNS},
	{"a member, on which confluent was installed",
		{SERVER, .unit = UNIT_STOPPED, .agent = true, .member = true},
		SWITCHES | STEP_GUARD | FOLLOWS, NULL, 0},
	{"a disable, interrupted before confluent was started",
		{SERVER, .unit = UNIT_STOPPED, .dropin = DROPIN_LEAVING, .ran = true,
			.database = true, .member = true, .withdrawn = true, IN(LEAVING)},
		RESUMES | STEP_RETURN, NULL, LEAVES | STEP_START | STEP_START_AGENT},
	{"a disable, interrupted before the switch",
		{LOADED, IN(LEAVING), .withdrawn = true, .next = true}, 0, "repeat it first",
		LEAVES | STEP_STOP | RESTARTS | STEP_START | STEP_SWITCH},
	{"a member whose first enable was taken back", {OWN, .member = true, .withdrawn = true},
		RESUMES | STEP_IMPORT, NULL, 0},
	{"a member that was disabled", {DISABLED, .member = true}, RESUMES | STEP_RETURN, NULL, 0},
	{"the same with a dump", {DISABLED, .member = true, .dump = true},
		RESUMES | STEP_RETURN | STEP_IMPORT, NULL, 0},
	{"the same without confluentdbutil", {DISABLED, .member = true, .no_tool = true}, 0,
		"no confluentdbutil", 0},
	{"the same, whose membership is gone", {DISABLED}, RESUMES | STEP_IMPORT, NULL, 0},
	{"the same, interrupted before the comparison", {FED, IN(RETURNING), .member = true},
		STEP_RETURN | FOLLOWS, NULL, RETURNS},
	{"fed after an import", {FED, .member = true, IN(ENABLED)}, FOLLOWS, NULL, PRESENT},
	{"the same, to stay fed", {FED, .member = true, IN(ENABLED), .feed = true}, 0, NULL,
		PRESENT},
	{"a follower's folder from a backup: its database is not imported",
		{OWN, IN(ENABLED), .member = true, .archived = true, .edited = true},
		SWITCHES | STEP_START_AGENT | STEP_GUARD | FOLLOWS, NULL, 0, "enable' first"},
};

START_TEST(what_is_found_decides_what_is_done)
{
	unsigned steps = 0;
	struct err err = {""};
	int rc = hardware_plan_enable(&found[_i].facts, &steps, &err);

	ck_assert_msg((rc < 0) == (found[_i].refused != NULL), "%s: %s", found[_i].what, err.text);
	if (found[_i].refused)
		ck_assert_msg(strstr(err.text, found[_i].refused) != NULL, "%s: %s", found[_i].what,
			err.text);
	else
		ck_assert_msg(steps == found[_i].enable, "%s: %x, not %x", found[_i].what, steps,
			found[_i].enable);
	rc = hardware_plan_disable(&found[_i].facts, &steps, &err);
	ck_assert_int_eq(rc < 0, !found[_i].facts.root || !found[_i].facts.systemd ||
					 found[_i].facts.shared || found[_i].disable_refused);
	if (found[_i].disable_refused)
		ck_assert_ptr_nonnull(strstr(err.text, found[_i].disable_refused));
	ck_assert_msg(steps == found[_i].disable, "%s: disable: %x, not %x", found[_i].what, steps,
		found[_i].disable);
}
END_TEST

/* A follower whose `disable` has stopped confluent and made the database. */
#define HALTED                                                                                     \
	SERVER, .unit = UNIT_STOPPED, .dropin = DROPIN_FOLLOWER, .ran = true, .member = true,      \
		.key = true, .archived = true, .loaded = true, .next = true, IN(LEAVING)
#define NO_AGENT       SERVER, IN(ENABLED), .dropin = DROPIN_FED, .ran = true, .member = true
#define DATABASE_STEPS (STEP_EXPORT | STEP_SWITCH | STEP_UNFOLLOW)

static const struct {
	const char *what;
	struct hardware_facts facts;
	unsigned steps; /* of DATABASE_STEPS */
	const char *refused;
} leaving[] = {
	{"a follower during a reload", {FOLLOWER, IN(ENABLED), .dropin = DROPIN_FOLLOWER},
		STEP_EXPORT | STEP_SWITCH},
	{"the import has failed", {FED, .member = true, IN(IMPORTING)}, 0},
	{"no confluentdbutil", {FED, IN(ENABLED), .member = true, .no_tool = true}, 0,
		"no confluentdbutil"},
	{"no agent", {NO_AGENT, .unit = UNIT_RUNNING}, 0, "systemctl start collectived"},
	{"no agent, and a database that may be old", {NO_AGENT, .unit = UNIT_RUNNING, .next = true},
		0, "systemctl start collectived"},
	{"masked", {NO_AGENT, .unit = UNIT_MASKED, .agent = true}, 0, "unmask"},
	{"interrupted while the agent still runs",
		{HALTED, .withdrawn = true, .agent = true, .serves = true},
		STEP_EXPORT | STEP_SWITCH},
	{"interrupted after the agent was stopped", {HALTED, .withdrawn = true}, STEP_SWITCH},
	{"interrupted before the membership was suspended", {HALTED}, 0,
		"systemctl start collectived"},
	{"interrupted, and the agent was started as no member",
		{HALTED, .agent = true, .withdrawn = true}, STEP_SWITCH},
	{"interrupted after the switch", {FED, IN(LEAVING), .member = true, .withdrawn = true}, 0},
};

START_TEST(disable_chooses_the_database)
{
	unsigned steps = 0;
	struct err err = {""};
	int rc = hardware_plan_disable(&leaving[_i].facts, &steps, &err);

	ck_assert_msg(
		(rc < 0) == (leaving[_i].refused != NULL), "%s: %s", leaving[_i].what, err.text);
	if (rc < 0)
		ck_assert_ptr_nonnull(strstr(err.text, leaving[_i].refused));
	ck_assert_msg(
		(steps & DATABASE_STEPS) == leaving[_i].steps, "%s: %x", leaving[_i].what, steps);
}
END_TEST

/* What releases up to 0.9.0 have left. */
static const struct {
	const char *what;
	struct hardware_facts facts;
	struct hardware_markers markers;
	enum switchover_phase phase;
} former[] = {
	{"never enabled", {OWN}, {}, PHASE_OWN},
	{"interrupted at once", {OWN}, {.enabling = true}, PHASE_IMPORTING},
	{"the import has failed", {FED, .member = true}, {.importing = true}, PHASE_IMPORTING},
	{"nodes that were read at the socket wait", {FED, .member = true, .saved = true}, {},
		PHASE_IMPORTING},
	{"there has never been a collective", {FED}, {}, PHASE_IMPORTING},
	{"enabled by 0.2.0", {FED, .member = true}, {}, PHASE_WITHOUT_USERS},
	{"interrupted after the master key", {FED, .member = true, .key = true},
		{.enabling = true, .imported = true}, PHASE_CONNECTING},
	{"the load has ended since", {LOADED}, {.enabling = true}, PHASE_ENABLED},
	{"fed", {FED, .member = true}, {.imported = true}, PHASE_ENABLED},
	{"a follower whose marker was made by hand", {LOADED}, {.importing = true}, PHASE_ENABLED},
	{"an interrupted disable", {LOADED, .withdrawn = true, .next = true}, {}, PHASE_LEAVING},
	{"disabled", {OWN, .member = true, .withdrawn = true}, {.imported = true}, PHASE_DISABLED},
	{"an interrupted return", {FED, .member = true}, {.enabling = true, .imported = true},
		PHASE_RETURNING},
	{"disabled after an import without confluentdbutil",
		{OWN, .member = true, .withdrawn = true}, {.kept = true}, PHASE_DISABLED},
	{"gone back once, and now in a new collective", {OWN, .member = true}, {.kept = true},
		PHASE_OWN},
	{"a first enable that was taken back", {OWN, .withdrawn = true}, {}, PHASE_OWN},
};

START_TEST(a_former_release_has_left_a_phase)
{
	ck_assert_msg(hardware_plan_former_phase(&former[_i].facts, &former[_i].markers) ==
			      former[_i].phase,
		"%s", former[_i].what);
}
END_TEST

/* A transition that the table lacks would abort the command. */
START_TEST(both_commands_can_begin_and_end_in_each_phase)
{
	const struct hardware_facts f = {
		.phase = _i / 4, .moved = true, .member = _i & 1, .ran = _i & 2};
	const enum switchover_phase next[] = {
		hardware_plan_first_phase(&f), hardware_plan_last_phase(&f)};
	struct sm sm;

	sm_init(&sm, &switchover_machine, f.phase, 0, NULL, NULL);
	ck_assert_int_eq(switchover_find(sm_name(&sm)), f.phase);
	ck_assert(switchover_is_settled(next[1]));
	for (size_t i = 0; i < ARRAY_SIZE(next); i++)
		ck_assert(next[i] == f.phase || *sm_edge_reason(&sm, next[i]));
}
END_TEST

static const struct {
	const char *text;
	enum hardware_unit unit;
} units[] = {
	{"LoadState=not-found\nActiveState=inactive\n", UNIT_MISSING},
	{"ActiveState=inactive\nLoadState=masked\n", UNIT_MASKED},
	{"LoadState=loaded\nActiveState=inactive\n", UNIT_STOPPED},
	{"LoadState=loaded\nActiveState=failed\n", UNIT_STOPPED},
	{"LoadState=loaded\nActiveState=active\n", UNIT_RUNNING},
	{"ActiveState=activating\nLoadState=loaded", UNIT_RUNNING},
	{"", UNIT_MISSING},
};

START_TEST(the_state_of_a_unit_is_understood)
{
	ck_assert_int_eq(server_parse_unit(units[_i].text), units[_i].unit);
}
END_TEST

START_TEST(versions_before_3_9_are_too_old)
{
	ck_assert(hardware_plan_is_too_old("3.8.12"));
	ck_assert(!hardware_plan_is_too_old("3.9.0"));
	ck_assert(!hardware_plan_is_too_old("3.14.4"));
	ck_assert(!hardware_plan_is_too_old(""));
	ck_assert(!hardware_plan_is_too_old(NULL));
}
END_TEST

START_TEST(confluent_is_recognised_by_its_service)
{
	ck_assert(peer_cgroup_is_confluents("0::/system.slice/confluent.service\n"));
	ck_assert(peer_cgroup_is_confluents(
		"12:cpu:/\n1:name=systemd:/system.slice/confluent.service/sub\n"));
	ck_assert(!peer_cgroup_is_confluents("0::/system.slice/collectived.service\n"));
	ck_assert(!peer_cgroup_is_confluents("0::/system.slice/confluent.service.d/x\n"));
	ck_assert(!peer_cgroup_is_confluents("0::/system.slice/my-confluent.service\n"));
	ck_assert(!peer_cgroup_is_confluents(""));
}
END_TEST

/* ---- files ---- */

static char *folder;

static void put(const char *name, const char *text)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	CLEANUP(freep) char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
	struct err err = {""};

	ck_assert_msg(file_make_folder(parent, 0755, &err) == 0, "%s", err.text);
	ck_assert_msg(file_replace(path, text, strlen(text), 0600, &err) == 0, "%s", err.text);
}

/* NULL: there must be no such file. */
static void expect(const char *name, const char *text)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	CLEANUP(buf_done) struct buf is = BUF_INIT(4096);

	if (!text) {
		ck_assert_msg(!file_exists(path), "%s", name);
		return;
	}
	ck_assert_msg(file_read(path, &is, NULL) == 0, "%s is missing", name);
	ck_assert_str_eq(buf_cstr(&is), text);
}

#define BEGIN "# Set by 'collective hardware enable', until 'collective hardware disable':"
#define END   "# End of the lines set by 'collective hardware enable'."
#define HOST  "bindhost = ::ffff:127.0.0.1"
#define PORT  "bindport = 13004"
#define LINES BEGIN "\n" HOST "\n" PORT "\n" END "\n"
#define BLOCK BEGIN "\n[socket]\n" HOST "\n" PORT "\n" END "\n"

/* undone NULL: as before. */
static const struct {
	const char *before, *after, *undone;
} settings[] = {
	{"", BLOCK, NULL},
	{"[http]\nbindport = 4005\n", "[http]\nbindport = 4005\n" BLOCK, NULL},
	{"[http]\nbindport = 4005", "[http]\nbindport = 4005\n" BLOCK, "[http]\nbindport = 4005\n"},
	{"[socket]", "[socket]\n" LINES, "[socket]\n"},
	{"; theirs\n[socket]\nBindPort: 1\n#bindhost = a\nbindperms = 0660\n\n[http]\nbindhost = "
	 "b\n",
		"; theirs\n[socket]\n" LINES "#collective# BindPort: 1\n#bindhost = a\nbindperms = "
		"0660\n\n[http]\nbindhost = b\n",
		NULL},
	{"[socket]\nbindhost =\n  ::1\nbindhosts = 1\n",
		"[socket]\n" LINES "#collective# bindhost =\n#collective#   ::1\nbindhosts = 1\n",
		NULL},
	{"[socket]\r\n\tbindgroup = a\r\n",
		"[socket]\r\n" BEGIN "\r\n\t" HOST "\r\n\t" PORT "\r\n" END
		"\r\n\tbindgroup = a\r\n",
		NULL},
	{"[http]\na =\n  [socket]\n", "[http]\na =\n  [socket]\n" BLOCK, NULL},
	{BLOCK "bindgroup = a\n", "[socket]\n" LINES "bindgroup = a\n",
		"[socket]\nbindgroup = a\n"},
	{BLOCK "[http]\n", "[http]\n" BLOCK, "[http]\n"},
};

START_TEST(service_cfg_is_edited_and_restored)
{
	CLEANUP(freep) char *after = hardware_settings_apply(settings[_i].before, 13004);
	CLEANUP(freep) char *again = hardware_settings_apply(after, 13004);
	CLEANUP(freep) char *undone = hardware_settings_undo(after);

	ck_assert_str_eq(after, settings[_i].after);
	ck_assert_str_eq(again, after);
	ck_assert_str_eq(undone, settings[_i].undone ? settings[_i].undone : settings[_i].before);
}
END_TEST

static struct hardware_folder put_confluents(void)
{
	folder = test_folder_new();
	put("cfg/nodes", "their nodes");
	put("cfg/globals.db", "their master key");
	put("cfg/collective.db", "their members");
	put("cfg/transactioncount", "17");
	put("cfg/myname", "their name");
	put("privkey.pem", "their key");
	put("srvcert.pem", "their certificate");
	put("service.cfg", "[http]\n");
	return (struct hardware_folder){
		.path = folder, .user = {geteuid(), getegid()}, .port = 13004};
}

static void expect_prepared(const struct hardware_folder *f)
{
	struct err err = {""};

	ck_assert_msg(hardware_folder_prepare(f, "mgt1", &err) == 0, "%s", err.text);
	ck_assert(hardware_folder_prepared(f) && hardware_folder_edited(f));
	expect("cfg/nodes", NULL);
	expect("cfg/collective.db", NULL);
	expect("cfg/globals.db", "their master key");
	expect("cfg/myname", "mgt1");
	expect(CONFLUENT_ARCHIVE "/nodes", "their nodes");
	expect("privkey.pem", "their key");
	expect("service.cfg", "[http]\n" BLOCK);
}

static void expect_restored(const struct hardware_folder *f)
{
	struct err err = {""};

	ck_assert_msg(hardware_folder_restore(f, &err) == 0, "%s", err.text);
	ck_assert(!hardware_folder_archived(f) && !hardware_folder_edited(f));
	expect("cfg/nodes", "their nodes");
	expect("cfg/globals.db", "their master key");
	expect("cfg/myname", "their name");
	expect("cfg/collective.db", NULL);
	expect(HARDWARE_FORMER_MEMBERS "/collective.db", "their members");
	expect("cfg/transactioncount", NULL);
	expect("cfg.part", NULL);
	expect("service.cfg", "[http]\n");
}

START_TEST(a_follower_gets_a_new_database_and_its_former_one_back)
{
	const struct hardware_folder f = put_confluents();

	for (int i = 0; i < 2; i++) {
		expect_prepared(&f);
		expect_prepared(&f);
		put("cfg/nodes", "the collective's nodes");
		expect_restored(&f);
		expect_restored(&f);
	}
	test_folder_remove(folder);
}
END_TEST

/* Confluent was fed, or has followed, or the switch was interrupted when the cache was gone. */
START_TEST(the_next_database_takes_the_place_of_the_former_one)
{
	const struct hardware_folder f = put_confluents();
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");

	if (_i > 0)
		expect_prepared(&f);
	ck_assert_int_eq(hardware_folder_switch(&f, NULL), -ENOENT);
	expect("cfg/globals.db", "their master key");
	if (_i > 1)
		ck_assert_int_eq(file_remove_folder(cfg, NULL), 0);
	put(HARDWARE_NEXT "/nodes", "the present nodes");
	ck_assert_int_eq(hardware_folder_switch(&f, NULL), 0);
	ck_assert(!hardware_folder_archived(&f) && !hardware_folder_has_next(&f));
	expect("cfg/nodes", "the present nodes");
	expect("cfg/collective.db", NULL);
	expect("service.cfg", "[http]\n");

	put(HARDWARE_NEXT "/nodes", "later nodes");
	ck_assert_int_eq(hardware_folder_switch(&f, NULL), 0);
	expect(CONFLUENT_ARCHIVE ".1/nodes", "their nodes");
	expect(CONFLUENT_ARCHIVE ".1/collective.db", "their members");
	expect(CONFLUENT_ARCHIVE ".2/nodes", "the present nodes");
	test_folder_remove(folder);
}
END_TEST

/* Both commands pass this state: cfg/ has been renamed, and cfg.part is half there. */
START_TEST(an_interrupted_change_of_the_database_goes_on_in_either_direction)
{
	const struct hardware_folder f = put_confluents();
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *archive = file_join(folder, CONFLUENT_ARCHIVE);

	ck_assert_int_eq(rename(cfg, archive), 0);
	put("cfg.part/globals.db", "their mas");
	if (_i)
		expect_prepared(&f);
	expect_restored(&f);
	test_folder_remove(folder);
}
END_TEST

START_TEST(a_confluent_that_never_ran_keeps_the_master_key_of_the_load)
{
	struct hardware_folder f = {.user = {geteuid(), getegid()}, .port = 13004};

	f.path = folder = test_folder_new();
	put("privkey.pem", "their key");
	put("srvcert.pem", "their certificate");
	ck_assert_int_eq(hardware_folder_prepare(&f, NULL, NULL), 0);
	put("cfg/globals", "the master key");
	put("cfg/collective", "the members");
	ck_assert_int_eq(hardware_folder_restore(&f, NULL), 0);
	expect("cfg/globals", "the master key");
	expect("cfg/collective", NULL);
	expect("service.cfg", NULL);
	test_folder_remove(folder);
}
END_TEST

/* False: there is no other user here. */
static bool put_for_other(const char *name, struct server_user user)
{
	CLEANUP(freep) char *path = file_join(folder, name);

	return !suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT) && chmod(folder, 0755) == 0 &&
	       mkdir(path, 0700) == 0 && chown(path, user.uid, user.gid) == 0;
}

START_TEST(a_folder_that_the_configuration_names_is_not_given_away)
{
	struct hardware_folder f = put_confluents();
	struct stat st;

	f.user = (struct server_user){12345, 12345};
	if (put_for_other("theirs", f.user)) {
		ck_assert_int_eq(hardware_folder_prepare(&f, "mgt1", NULL), -EACCES);
		ck_assert(stat(folder, &st) == 0 && st.st_uid == 0 && geteuid() == 0);
		expect("cfg/nodes", "their nodes");
	}
	test_folder_remove(folder);
}
END_TEST

START_TEST(a_dump_is_read_and_emptied_with_the_rights_of_its_owner)
{
	const struct hardware_folder f = {.user = {12345, 12345}};
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(freep) char *dump = NULL, *roots = NULL;

	folder = test_folder_new();
	dump = file_join(folder, "dump");
	roots = file_join(dump, "roots");
	if (put_for_other("dump", f.user)) {
		put("dump/main.json", "{\"nodes\":{}}");
		put("dump/roots/file", "root's");
		ck_assert_int_eq(hardware_folder_read_dump(&f, dump, &files, NULL), -EACCES);
		ck_assert_int_eq(hardware_folder_read_dump(NULL, dump, &files, NULL), 0);
		ck_assert_int_lt(hardware_folder_remove_dump(dump, NULL), 0);
		expect("dump/roots/file", "root's");
		ck_assert_int_eq(file_remove_folder(roots, NULL), 0);
		ck_assert_int_eq(hardware_folder_remove_dump(dump, NULL), 0);
		expect("dump", NULL);
	}
	test_folder_remove(folder);
}
END_TEST

/* ---- the drop-in ---- */

START_TEST(the_drop_in_comes_and_goes)
{
	char *at = test_folder_new();
	CLEANUP(freep) char *dropins = file_join(at, "confluent.service.d");
	CLEANUP(freep) char *path = file_join(dropins, "collective.conf");
	const struct server_paths paths = {.folder = dropins,
		.fed = TOP_SRCDIR "/etc/confluent.service.conf",
		.follower = TOP_SRCDIR "/etc/confluent-follower.service.conf"};
	struct err err = {""};
	bool ran = true;

	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_NONE);
	ck_assert(!ran);
	ck_assert_msg(server_write_dropin(&paths, DROPIN_FED, true, &err) == 0, "%s", err.text);
	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_FED);
	ck_assert(ran);
	ck_assert_int_eq(server_write_dropin(&paths, DROPIN_FED_ONLY, true, &err), 0);
	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_FED_ONLY);
	ck_assert_int_eq(server_retire_dropin(&paths, &err), 0);
	ck_assert(!file_exists(path));
	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_LEAVING);
	ck_assert(ran);
	ck_assert_int_eq(server_retire_dropin(&paths, &err), 0);
	ck_assert_int_eq(server_write_dropin(&paths, DROPIN_FOLLOWER, false, &err), 0);
	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_FOLLOWER);
	ck_assert(!ran);
	ck_assert_int_eq(file_replace(path, "[Service]\n", 10, 0644, &err), 0);
	ck_assert_int_eq(server_dropin(&paths, &ran), DROPIN_OTHER);
	ck_assert_int_eq(server_retire_dropin(&paths, &err), 0);
	ck_assert_int_eq(server_remove_dropin(&paths, &err), 0);
	ck_assert(!file_exists(dropins));
	ck_assert_int_eq(server_remove_dropin(&paths, &err), 0);
	test_folder_remove(at);
}
END_TEST

START_TEST(a_command_that_fails_is_quoted)
{
	struct err err = {""};

	ck_assert_int_eq(server_do((const char *const[]){"true", NULL}, &err), 0);
	ck_assert_int_eq(
		server_do((const char *const[]){"sh", "-c", "echo no; echo unit >&2; exit 5", NULL},
			&err),
		-EIO);
	ck_assert_str_eq(err.text, "sh -c echo no; echo unit >&2; exit 5: no / unit");
	ck_assert_int_lt(server_do((const char *const[]){"no-such-program", NULL}, &err), 0);
	ck_assert_ptr_nonnull(strstr(err.text, "cannot run no-such-program"));
}
END_TEST

/* ---- reading ---- */

START_TEST(a_running_confluent_is_read_into_a_backup)
{
	struct script s = {GOOD, PASSED, "{\"item\":{\"href\":\"everything/\"}}\n" DONE,
		{"{\"ntp.servers\":{\"value\":\"ntp1\"}}\n{\"nodes\":[\"n1\",\"n2\"]}\n{\"secret."
		 "ipmikg\":{\"isset\":true}}\n" DONE,
			"{\"item\":{\"href\":\"n1/\"}}\n{\"item\":{\"href\":\"n2/\"}}\n" DONE,
			"{\"databynode\":{\"n1\":{\"groups\":[\"everything\"]}}}\n"
			"{\"databynode\":{\"n1\":{\"id.index\":{\"value\":7}}}}\n"
			"{\"databynode\":{\"n1\":{\"ntp.servers\":{\"value\":\"ntp1\","
			"\"inheritedfrom\":\"everything\"}}}}\n"
			"{\"databynode\":{\"n1\":{\"location.u\":{\"expression\":\"{n1}\","
			"\"value\":\"1\"}}}}\n"
			"{\"databynode\":{\"n1\":{\"secret.ipmikg\":{\"isset\":false}}}}\n"
			"{\"databynode\":{\"n2\":{\"groups\":[\"everything\"]}}}\n" DONE}};
	char *at = test_folder_new();
	CLEANUP(freep) char *saved = file_join(at, "saved");
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	struct hardware_read read = {0};
	struct err err = {""};
	const char *text;

	fake_agent_start(&s);
	ck_assert_msg(
		hardware_read(fake_agent.path, saved, NULL, &read, &err) == 0, "%s", err.text);
	fake_agent_stop();
	ck_assert_uint_eq(read.nodes, 2);
	ck_assert_uint_eq(read.groups, 1);
	ck_assert_uint_eq(read.secrets, 1);
	ck_assert_msg(restore_files_read(&files, saved, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(restore_files_check(&files, stderr), 0);
	ck_assert_uint_eq(json_count(files.nodes[0]), 4);
	/* Confluent says that n1 does not have the secret of its group. */
	ck_assert_pstr_eq(json_text(json_at(files.nodes[0], "secret.ipmikg/value")), "");
	ck_assert_int_eq(
		json_str(json_get(files.nodes[0], "location.u"), "expression", &text, &err), 0);
	ck_assert_str_eq(text, "{n1}");
	ck_assert_str_eq(json_text(json_get(files.groups[0], "secret.ipmikg")), "*REDACTED*");
	test_folder_remove(at);
}
END_TEST

START_TEST(a_name_that_cannot_be_imported_is_named)
{
	struct script s = {GOOD, PASSED, DONE, {"{\"item\":{\"href\":\"a b/\"}}\n" DONE}};
	struct hardware_read read = {0};
	struct err err = {""};

	fake_agent_start(&s);
	ck_assert_int_lt(hardware_read(fake_agent.path, NULL, NULL, &read, &err), 0);
	ck_assert_msg(
		strstr(err.text, "rename it there") && strstr(err.text, "a b"), "%s", err.text);
	fake_agent_stop();
}
END_TEST

START_TEST(paths_that_the_drop_in_hides_are_found)
{
	static const char *const rows[][2] = {
		{"[http]\nbindhost = /run/confluent/httpapi\n", "bindhost in [http]"},
		{"[http]\r\nBindHost: /var/run//confluent/web/api \r\n", "bindhost in [http]"},
		{"[globals]\nlogdirectory=/run/confluent", "logdirectory"},
		{"[security]\nexternalcfgkey = /run/confluent/key\n", "externalcfgkey"},
		{"[http]\nbindhost = /run/confluent-web/api\n"},
		{"[http]\nbindhost = /var/cache/confluent/api\n"},
		{"[http]\n#bindhost = /run/confluent/httpapi\nbindhost = ::1\n"},
	};

	put_confluents();
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const char *remedy;

		put("service.cfg", rows[i][0]);
		remedy = hardware_settings_hidden(folder);
		ck_assert_msg(rows[i][1] ? remedy && strstr(remedy, rows[i][1]) : !remedy, "%s",
			rows[i][0]);
	}
	test_folder_remove(folder);
}
END_TEST

START_TEST(a_form_that_is_unknown_is_refused)
{
	static const char *const lines[] = {"collective hardware", "collective hardware on",
		"collective hardware disable x", "collective hardware show x"};
	struct script s = {GOOD, PASSED, DONE, {NULL}};

	fake_agent_start(&s);
	run_command(lines[_i] + strlen("collective "), "");
	ck_assert_int_eq(fake_agent.rc, CLI_USAGE);
	fake_agent_stop();
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cli_hardware");
	TCase *t = tcase_create("hardware");

	tcase_add_loop_test(t, what_is_found_decides_what_is_done, 0, (int)ARRAY_SIZE(found));
	tcase_add_loop_test(t, the_state_of_a_unit_is_understood, 0, (int)ARRAY_SIZE(units));
	tcase_add_loop_test(t, disable_chooses_the_database, 0, (int)ARRAY_SIZE(leaving));
	tcase_add_loop_test(t, the_next_database_takes_the_place_of_the_former_one, 0, 3);
	tcase_add_loop_test(t, a_former_release_has_left_a_phase, 0, (int)ARRAY_SIZE(former));
	tcase_add_loop_test(t, both_commands_can_begin_and_end_in_each_phase, 0, 4 * PHASES);
	tcase_add_test(t, paths_that_the_drop_in_hides_are_found);
	tcase_add_test(t, versions_before_3_9_are_too_old);
	tcase_add_test(t, confluent_is_recognised_by_its_service);
	tcase_add_loop_test(t, service_cfg_is_edited_and_restored, 0, (int)ARRAY_SIZE(settings));
	tcase_add_test(t, a_follower_gets_a_new_database_and_its_former_one_back);
	tcase_add_loop_test(
		t, an_interrupted_change_of_the_database_goes_on_in_either_direction, 0, 2);
	tcase_add_test(t, a_confluent_that_never_ran_keeps_the_master_key_of_the_load);
	tcase_add_test(t, a_folder_that_the_configuration_names_is_not_given_away);
	tcase_add_test(t, a_dump_is_read_and_emptied_with_the_rights_of_its_owner);
	tcase_add_test(t, the_drop_in_comes_and_goes);
	tcase_add_test(t, a_command_that_fails_is_quoted);
	tcase_add_test(t, a_running_confluent_is_read_into_a_backup);
	tcase_add_test(t, a_name_that_cannot_be_imported_is_named);
	tcase_add_loop_test(t, a_form_that_is_unknown_is_refused, 0, 4);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
