/*
 * Which nodes count as a member's installers, and which as casualties of its loss.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "installers/installers.h"
#include "model/db.h"
#include "model/deployment.h"
#include "tests/lib/suite.h"

#define BOOT	  "11111111-1111-1111-1111-111111111111-agent"
#define NEXT_BOOT "22222222-2222-2222-2222-222222222222-agent"

static struct db *db;
static struct installers list;
static struct installers_facts facts;

static void set(const char *attribute, const char *value)
{
	CLEANUP(freep) char *key = xasprintf("nodes/n1/%s", attribute);
	struct err err = {""};

	db_set_revision(db, db_revision(db) + 1);
	ck_assert_msg(
		db_put(db, key, strlen(key), value, strlen(value), db_revision(db), &err) == 0,
		"%s", err.text);
}

static void store_key(void)
{
	CLEANUP(freep) char *hash = xasprintf("$5$saltsalt$%043d", (int)db_revision(db));

	set(APIKEY_HASH, hash);
}

static void reload(void)
{
	CLEANUP(freep) char *value = installers_encode(&list);

	installers_done(&list);
	if (value)
		installers_decode(&list, value, strlen(value));
}

static void setup(void)
{
	db = db_new(1);
	facts = (struct installers_facts){
		.db = db, .boot = BOOT, .wall = 1800000000 * USEC_PER_SEC, .confluent = 1};
	set("groups", "");
	store_key();
}

static void teardown(void)
{
	installers_done(&list);
	db_free(db);
}

enum event {
	END,
	DEPLOY,
	DEPLOY_DISKLESS,
	ALWAYS_ARMED,
	CLEAR,
	ASK,
	HASH,
	DISARM,
	STAGED,
	COMPLETE,
	HOUR,
	CLOCK_BACK,
	FLOATS,
	CUT,
	RESTART,
	REBOOT,
	SOFT_REBOOT,
	NEW_CONFLUENT,
	EARLIER_CONFLUENT, /* it started before the last request, which is noticed only now */
	NO_SOCKET,
	OLD_SOCKET,
	OUTAGE,
	RECOVERY,
	OLD_RECORD,	      /* of release 0.7.0, which does not name its confluent */
	NEW_CONFLUENT_UNSEEN, /* while the agent is away */
	DIE,		      /* later events do not reach the member */
};
#define BEGIN DEPLOY, ASK, HASH, DISARM

static void apply(enum event event)
{
	switch (event) {
	case DEPLOY:
	case DEPLOY_DISKLESS:
		set(APIKEY_ARMED, "once");
		set(DEPLOYMENT_PENDING, event == DEPLOY ? "el9" : "image");
		break;
	case ALWAYS_ARMED:
		set(APIKEY_ARMED, "continuous");
		break;
	case ASK:
		installers_add(&list, "n1", db_revision(db), facts.wall);
		break;
	case HASH:
		store_key();
		break;
	case DISARM:
		set(APIKEY_ARMED, "");
		break;
	case CLEAR:
	case STAGED:
	case COMPLETE:
		set(DEPLOYMENT_PENDING, "");
		set(DEPLOYMENT_STAGED, event == STAGED ? "el9" : "");
		set(DEPLOYMENT_PROFILE, event == COMPLETE ? "el9" : "");
		break;
	case HOUR:
		facts.wall += INSTALLERS_LIMIT;
		break;
	case CLOCK_BACK:
		facts.wall -= 24 * INSTALLERS_LIMIT;
		break;
	case FLOATS:
		list.floats = true;
		break;
	case CUT:
		facts.offline_at = facts.wall + 1;
		break;
	case RESTART:
	case REBOOT:
		reload();
		facts.boot = event == REBOOT ? NEXT_BOOT : BOOT;
		break;
	case SOFT_REBOOT:
		reload();
		facts.init++;
		break;
	case NEW_CONFLUENT_UNSEEN:
		reload();
		facts.confluent = facts.wall + 1;
		break;
	case NEW_CONFLUENT:
		facts.confluent = facts.wall + 1;
		break;
	case EARLIER_CONFLUENT:
		facts.confluent = facts.wall - 1;
		break;
	case NO_SOCKET:
		facts.confluent = 0;
		break;
	case OLD_SOCKET:
		facts.confluent = 1;
		break;
	case OUTAGE:
	case RECOVERY:
		facts.outage = event == OUTAGE;
		break;
	case OLD_RECORD:
		list.confluent = 0;
		facts.confluent = facts.wall + 1;
		break;
	case DIE:
		facts.boot = NULL;
		break;
	case END:
		break;
	}
}

enum { NEITHER, HOLDS = 1, CUT_OFF = 2, MOVED = 4, INTERRUPTED = 8, OVERDUE = 16 };

static const struct {
	enum event events[12];
	int expected;
} stories[] = {
	{{DEPLOY, ASK}, NEITHER},
	{{DEPLOY, ASK, HASH, DIE}, HOLDS},
	{{BEGIN, HASH, DISARM}, HOLDS},
	{{DEPLOY, ASK, DISARM}, NEITHER},
	{{DEPLOY, HASH, DISARM}, NEITHER},
	{{BEGIN}, HOLDS},
	{{DEPLOY, ASK, HASH, HASH, DISARM}, HOLDS},
	{{DEPLOY, ASK, HOUR, HASH, DISARM}, NEITHER},
	{{DEPLOY, ASK, DEPLOY, HASH, DISARM}, NEITHER},
	{{DEPLOY, ALWAYS_ARMED, ASK, HASH}, HOLDS},
	{{BEGIN, STAGED, RESTART}, HOLDS},
	{{BEGIN, STAGED, COMPLETE}, NEITHER},
	{{BEGIN, CLEAR}, NEITHER},
	{{BEGIN, DEPLOY, HASH, DISARM}, NEITHER},
	{{BEGIN, HOUR}, NEITHER},
	{{BEGIN, CLOCK_BACK}, NEITHER},
	{{DEPLOY_DISKLESS, ASK, HASH, DISARM, DIE}, NEITHER},
	{{BEGIN, DIE}, HOLDS | CUT_OFF},
	{{BEGIN, DIE, HOUR}, CUT_OFF},
	{{BEGIN, HOUR, DIE}, NEITHER},
	{{BEGIN, DIE, COMPLETE}, NEITHER},
	{{BEGIN, DIE, DEPLOY}, NEITHER},
	{{BEGIN, DIE, DEPLOY, HASH, DISARM, STAGED}, NEITHER},
	{{BEGIN, REBOOT, HOUR}, CUT_OFF},
	{{BEGIN, SOFT_REBOOT}, HOLDS | CUT_OFF},
	{{BEGIN, REBOOT, BEGIN}, HOLDS},
	{{BEGIN, CUT}, HOLDS},
	{{BEGIN, CUT, HOUR}, CUT_OFF},
	{{BEGIN, FLOATS, DIE}, HOLDS | MOVED},
	{{BEGIN, FLOATS, DIE, HOUR}, CUT_OFF},
	{{BEGIN, NEW_CONFLUENT}, HOLDS | INTERRUPTED},
	{{BEGIN, NEW_CONFLUENT_UNSEEN}, HOLDS | INTERRUPTED},
	{{BEGIN, NO_SOCKET, RESTART, NEW_CONFLUENT}, HOLDS | INTERRUPTED},
	{{BEGIN, NO_SOCKET, OLD_SOCKET}, HOLDS},
	{{BEGIN, EARLIER_CONFLUENT}, HOLDS},
	{{BEGIN, OLD_RECORD}, HOLDS},
	{{NEW_CONFLUENT, BEGIN, RESTART}, HOLDS},
	{{BEGIN, OUTAGE, RECOVERY}, HOLDS | INTERRUPTED},
	{{BEGIN, NEW_CONFLUENT, RESTART, HOUR}, OVERDUE},
	{{BEGIN, NEW_CONFLUENT, STAGED}, HOLDS},
	{{BEGIN, NEW_CONFLUENT, STAGED, HOUR}, NEITHER},
	{{BEGIN, NEW_CONFLUENT, HOUR, STAGED}, NEITHER},
	{{BEGIN, STAGED, NEW_CONFLUENT}, HOLDS | INTERRUPTED},
	{{BEGIN, STAGED, NEW_CONFLUENT, HOUR, COMPLETE}, NEITHER},
	{{BEGIN, NEW_CONFLUENT, BEGIN}, HOLDS},
	{{BEGIN, NEW_CONFLUENT, DIE}, HOLDS | CUT_OFF},
	{{BEGIN, HOUR, NEW_CONFLUENT}, NEITHER},
	{{DEPLOY_DISKLESS, ASK, HASH, DISARM, NEW_CONFLUENT}, NEITHER},
};

START_TEST(the_record_shows_what_has_become_of_an_installation)
{
	CLEANUP(json_freep) json *diskless = json_new_object_with("image", json_new_bool(true));
	CLEANUP(bitset_done) struct bitset running = BITSET_INIT;
	CLEANUP(casualties_done) struct casualties found = {0};
	const int expected = stories[_i].expected;

	facts.diskless = diskless;
	for (const enum event *event = stories[_i].events; *event != END; event++) {
		apply(*event);
		if (facts.boot)
			installers_update(&list, &facts);
	}
	reload();
	ck_assert_int_eq(installers_find_running(&list, db, facts.wall, &running),
		expected & HOLDS ? INSTALLERS_LIMIT : 0);
	installers_find_casualties(&list, db, facts.boot, facts.wall, &found);
	ck_assert_int_eq(!bitset_empty(&running), !!(expected & HOLDS));
	ck_assert_int_eq(!bitset_empty(&found.cut_off), !!(expected & CUT_OFF));
	ck_assert_int_eq(!bitset_empty(&found.moved), !!(expected & MOVED));
	ck_assert_int_eq(!bitset_empty(&found.interrupted), !!(expected & INTERRUPTED));
	ck_assert_int_eq(!bitset_empty(&found.overdue), !!(expected & OVERDUE));
}
END_TEST

static const struct {
	const char *names[3];
	size_t n;
	const char *note;
} advice[] = {
	{{"n1"}, 1,
		"Only if the installer is dead: nodeattrib n1 deployment.pendingprofile= "
		"deployment.stagedprofile="},
	{{"n1", "n2", "n3"}, 3,
		"Only if the installers are dead: nodeattrib 'n[1:3]' deployment.pendingprofile= "
		"deployment.stagedprofile="},
};

START_TEST(the_line_for_dead_installers_is_fit_for_a_shell)
{
	CLEANUP(json_freep) json *notes = json_new_array();

	installers_advise_giving_up(notes, advice[_i].names, advice[_i].n);
	ck_assert_uint_eq(json_count(notes), 1);
	ck_assert_str_eq(json_text(json_first(notes)), advice[_i].note);
}
END_TEST

START_TEST(the_lines_for_many_dead_installers_leave_none_out)
{
	CLEANUP(json_freep) json *notes = json_new_array();
	char texts[26 * 26][8];
	const char *names[ARRAY_SIZE(texts)];
	const json *note;
	size_t found = 0;

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		snprintf(texts[i], sizeof(texts[i]), "Q%c%cZ", (int)('a' + i / 26),
			(int)('a' + i % 26));
		names[i] = texts[i];
	}
	installers_advise_giving_up(notes, names, ARRAY_SIZE(names));
	ck_assert_uint_gt(json_count(notes), 1);
	json_foreach (note, notes) {
		for (size_t i = 0; i < ARRAY_SIZE(names); i++)
			found += strstr(json_text(note), names[i]) != NULL;
	}
	ck_assert_uint_eq(found, ARRAY_SIZE(names));
}
END_TEST

static const char *const invalid[] = {
	"",
	"[]",
	"{\"boot\":\"b\",\"nodes\":[{\"id\":1,\"at\":1}]}",
	"{\"boot\":\"b\",\"nodes\":{\"n1\":7}}",
	"{\"boot\":\"b\",\"nodes\":{\"n1\":{\"id\":1,\"at\":\"9223372036854775807\"}}}",
};

START_TEST(an_invalid_record_has_no_installers)
{
	installers_decode(&list, invalid[_i], strlen(invalid[_i]));
	ck_assert_uint_eq(list.n, 0);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("installers/installers");
	TCase *tcase = tcase_create("installers");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_loop_test(
		tcase, the_record_shows_what_has_become_of_an_installation, 0, ARRAY_SIZE(stories));
	tcase_add_loop_test(tcase, an_invalid_record_has_no_installers, 0, ARRAY_SIZE(invalid));
	tcase_add_loop_test(
		tcase, the_line_for_dead_installers_is_fit_for_a_shell, 0, ARRAY_SIZE(advice));
	tcase_add_test(tcase, the_lines_for_many_dead_installers_leave_none_out);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
