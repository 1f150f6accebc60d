#include "config.h"

#include <check.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "plan/carryover.h"
#include "plan/comeback.h"
#include "tests/lib/suite.h"

/*
 * A database is written as words: OBJECT/ATTRIBUTE=VALUE, perhaps with @REVISION. The node n and the group g always exist,
 * and n is in g. The profile "ram" is diskless.
 */
#define ARMED	"n/pendingprofile=el9 n/apiarmed=once"
#define GROUP	"g/pendingprofile=el9 g/apiarmed=once"
#define RAM	"n/apiarmed=continuous n/pendingprofile=ram"
#define LINE	"nodeattrib 'n' deployment.pendingprofile=el9 deployment.apiarmed=once"
#define SEALED	"sealed:1:0123abcd:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define SHARED	10
#define SETTLED 20

static const struct row {
	const char *data, *cache; /* cache NULL: it does not know the node and the group */
	enum carryover_trust trust;
	int64_t settled;
	const char *after, *held;
} rows[] = {
	/* only the older data are left */
	{ARMED " n/lock=autolock n/profile=el8 n/sealedapikey=a", NULL, CARRYOVER_PRESENT, 0,
		"n/lock=autolock n/profile=el8 n/sealedapikey=a", LINE},
	{ARMED " n/lock=locked", NULL, CARRYOVER_PRESENT, 0, "n/lock=locked", ""},
	{GROUP, NULL, CARRYOVER_PRESENT, 0, "", LINE},
	{"n/token=" SEALED, NULL, CARRYOVER_PRESENT, 0, "", ""},
	{RAM, NULL, CARRYOVER_PRESENT, 0, RAM, ""},
	{"n/pendingprofile=ram n/apiarmed=once", NULL, CARRYOVER_PRESENT, 0, "n/pendingprofile=ram",
		"nodeattrib 'n' deployment.apiarmed=once"},
	{"g/apiarmed=continuous n/pendingprofile=ram", NULL, CARRYOVER_PRESENT, 0, RAM, ""},
	{"g/apiarmed=continuous g/pendingprofile=ram " ARMED, NULL, CARRYOVER_PRESENT, 0,
		"n/apiarmed= n/pendingprofile= g/apiarmed=continuous g/pendingprofile=ram", LINE},
	/* the cache has the present state */
	{ARMED " n/lock=autolock n/sealedapikey=a", "n/lock=locked n/profile=el9 n/sealedapikey=b",
		CARRYOVER_PRESENT, 0, "n/lock=locked n/profile=el9 n/sealedapikey=b", ""},
	{"n/lock=locked", ARMED, CARRYOVER_PRESENT, 0, "n/apiarmed=once n/pendingprofile=el9", ""},
	{GROUP, "g/lock=locked", CARRYOVER_PRESENT, 0, "g/lock=locked", ""},
	{GROUP, "n/groups= " GROUP, CARRYOVER_PRESENT, 0,
		"n/apiarmed= n/pendingprofile= g/apiarmed=once g/pendingprofile=el9", ""},
	{"n/groups=", "g/lock=locked", CARRYOVER_PRESENT, 0, "n/lock=locked g/lock=locked", ""},
	{"", "n/groups= g/token=" SEALED, CARRYOVER_PRESENT, 0, "n/token= g/token=" SEALED, ""},
	/* it may be out of date */
	{ARMED, ARMED " n/sealedapikey=b", CARRYOVER_OUTDATED, 0, "n/sealedapikey=b", LINE},
	{"n/lock=locked", "", CARRYOVER_OUTDATED, 0, "n/lock=locked", ""},
	{"", ARMED, CARRYOVER_UNCONFIRMED, 0, "", LINE},
	{"n/pendingprofile=el8 n/apiarmed=once", ARMED, CARRYOVER_UNCONFIRMED, 0, "", LINE},
	{ARMED, "n/pendingprofile=el9", CARRYOVER_UNCONFIRMED, 0, "n/pendingprofile=el9", ""},
	{RAM, RAM, CARRYOVER_OUTDATED, 0, RAM, ""},
	/* it arrives when the collective works again */
	{ARMED, "n/lock=locked@15", CARRYOVER_UNCONFIRMED, SETTLED, "n/lock=locked", ""},
	{"n/apiarmed=once@21", "n/lock=locked@15", CARRYOVER_UNCONFIRMED, SETTLED,
		"n/apiarmed=once", ""},
	{"g/apiarmed=once@21", "", CARRYOVER_UNCONFIRMED, SETTLED, "g/apiarmed=once", ""},
	{"", "n/lock=locked@10", CARRYOVER_UNCONFIRMED, SETTLED, "", ""},
	{"n/apiarmed=once", NULL, CARRYOVER_UNCONFIRMED, SETTLED, "n/apiarmed=once", ""},
};

static void put(struct db *db, const char *key, const char *value, int64_t revision)
{
	struct err err = {""};

	ck_assert_msg(db_put(db, key, strlen(key), value, strlen(value), revision, &err) == 0, "%s",
		err.text);
}

static struct db *db_of(const char *words)
{
	CLEANUP(freep) char *text = xstrdup(words);
	struct db *db = db_new(1);

	put(db, "groups/g/noderange", "", 1);
	put(db, "nodes/n/groups", "g", 1);
	for (char *rest = text, *word; (word = strsep(&rest, " ")) && *word;) {
		const char *folder = *strsep(&word, "/") == 'n' ? "nodes/n/" : "groups/g/";
		const char *name = strsep(&word, "="), *value = strsep(&word, "@");
		CLEANUP(freep) char *key = NULL;

		if (text_eq(name, "token"))
			key = xasprintf("%ssecret.selfapiarmtoken", folder);
		else
			key = xasprintf("%s%s%s", folder,
				text_eq(name, "groups") ? "" : "deployment.", name);
		put(db, key, value, word ? strtol(word, NULL, 10) : 2);
	}
	return db;
}

static struct buf said;
static const char *said_of;

static void say(const char *word, void *arg UNUSED)
{
	ck_assert_int_eq(buf_printf(&said, "%s%s", said.len ? " " : "", word), 0);
}

static bool say_own(const char *name, const struct db_value *value, void *arg UNUSED)
{
	const char *rest = text_after(name, "deployment.");
	CLEANUP(freep)
	char *word = xasprintf("%s/%s=%s", said_of, rest ? rest : "token", value->text);

	if (!value->inherited)
		say(word, NULL);
	return true;
}

static bool is_diskless(const char *profile, void *arg UNUSED)
{
	return text_eq(profile, "ram");
}

static void write_to(const char *key, const char *value, void *db)
{
	if (value)
		put(db, key, value, SETTLED);
	else
		db_delete(db, key, strlen(key));
}

/* The odd runs are interrupted before the groups, and repeated. */
START_TEST(the_deployment_state_is_carried_over)
{
	const struct row *row = &rows[_i / 2];
	CLEANUP(db_freep) struct db *data = db_of(row->data);
	CLEANUP(db_freep) struct db *after = db_of(row->data);
	CLEANUP(db_freep) struct db *cache = row->cache ? db_of(row->cache) : db_new(1);
	CLEANUP(comeback_held_done) struct comeback_held held = {0};
	struct carryover c = {.data = data,
		.cache = cache,
		.trust = row->trust,
		.settled = row->settled,
		.shared = SHARED,
		.is_diskless = is_diskless,
		.change = write_to,
		.held = &held,
		.arg = after};
	uint32_t node, group;

	ck_assert(db_node_find(data, "n", &node) && db_group_find(data, "g", &group));
	buf_init(&said, 4096);
	carryover_node(&c, node);
	comeback_each_command(&held, say, NULL);
	ck_assert_str_eq(buf_cstr(&said), row->held);
	if (_i % 2) {
		CLEANUP(db_freep) struct db *again = db_of(row->data);

		c.arg = again;
		carryover_node(&c, node);
		c.data = again;
		c.arg = after;
		carryover_node(&c, node);
		c.data = data;
	}
	carryover_group(&c, group);
	buf_reset(&said);
	said_of = "n";
	db_node_each(after, node, say_own, NULL);
	said_of = "g";
	db_group_each(after, group, say_own, NULL);
	ck_assert_str_eq(buf_cstr(&said), row->after);
	buf_done(&said);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("carryover");
	TCase *t = tcase_create("carryover");

	tcase_add_loop_test(t, the_deployment_state_is_carried_over, 0, 2 * ARRAY_SIZE(rows));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
