/*
 * What a confluent has changed since `hardware disable`, applied to the collective's database.
 */
#include "config.h"

#include <string.h>

#include "base/mem.h"
#include "cli/enable/hardware_merge.h"
#include "tests/lib/suite.h"

/* Single quotes stand for double ones. */
static json *parse(const char *text)
{
	CLEANUP(freep) char *copy = xstrdup_null(text);
	json *value = NULL;

	if (!copy)
		return NULL;
	for (char *at = strchr(copy, '\''); at; at = strchr(at, '\''))
		*at = '"';
	ck_assert_msg(json_parse(copy, strlen(copy), &value, NULL) == 0, "%s", text);
	return value;
}

static json *database(const char *area, const char *objects)
{
	return objects ? json_new_object_with(area, parse(objects)) : NULL;
}

#define ARMED	  "'deployment.apiarmed':'once','deployment.pendingprofile':'alma9'"
#define INSTALLED "'deployment.profile':'alma9'"
#define KEY	  "'crypted.selfapikey':1"
#define LOCK	  "'deployment.lock':'locked'"

/* Each side has the objects of one area. `dropping` is the result if the collective's side is named. */
static const struct {
	const char *what, *area;
	const char *handed_over, *former, *confluent, *collective;
	const char *applying, *dropping;
} merges[] = {
	{"what was not handed over stays", "nodes", "{'n':{'a':1}}", "{'n':{'a':1,'x':1}}",
		"{'n':{'a':2}}", "{'n':{'a':1,'x':1}}", "{'n':{'a':2,'x':1}}",
		"{'n':{'a':1,'x':1}}"},
	{"an unchanged value is the past", "nodes", "{'n':{'a':1,'b':1}}", "{'n':{'a':1,'b':1}}",
		"{'n':{'a':1}}", "{'n':{'a':2,'b':1}}", "{'n':{'a':2}}", "{'n':{'a':2,'b':1}}"},
	{"each side creates and deletes", "nodes", "{'a':{},'b':{}}", "{'a':{},'b':{}}",
		"{'b':{},'c':{}}", "{'a':{},'d':{}}", "{'c':{},'d':{}}", "{'a':{},'d':{}}"},
	{"a node that was held back stays armed", "nodes", "{'n':{}}", "{'n':{" ARMED "}}",
		"{'n':{'a':1}}", "{'n':{" ARMED "}}", "{'n':{'a':1," ARMED "}}",
		"{'n':{" ARMED "}}"},
	{"unless confluent has installed it", "nodes", "{'n':{}}", "{'n':{" ARMED "}}",
		"{'n':{" INSTALLED "}}", "{'n':{" ARMED "}}", "{'n':{" INSTALLED "}}",
		"{'n':{" INSTALLED "}}"},
	{"both have deployed a node", "nodes", "{'n':{}}", "{'n':{}}", "{'n':{" ARMED "}}",
		"{'n':{" INSTALLED "}}", "{'n':{" ARMED "}}", "{'n':{" INSTALLED "}}"},
	{"without a record", "nodes", NULL, NULL, "{'n':{" ARMED "},'c':{}}",
		"{'n':{" INSTALLED "},'d':{}}", "{'n':{" ARMED "},'c':{}}",
		"{'n':{" INSTALLED "},'d':{}}"},
	{"a key that confluent has revoked", "users", "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{}}", "{'u':{'secret.apikey':2}}", "{'u':{}}",
		"{'u':{}}"},
	{"a key that confluent has replaced", "users", "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{'secret.apikey':3}}",
		"{'u':{'secret.apikey':2}}", "{'u':{'secret.apikey':3}}", "{'u':{}}"},
	{"the key of a user that confluent has deleted", "users", "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{}", "{'u':{'secret.apikey':2}}", "{}", "{'u':{}}"},
	{"a key that the collective has revoked", "users", "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{'secret.apikey':1,'a':1}}", "{'u':{}}",
		"{'u':{'a':1}}", "{'u':{}}"},
	{"a key that nobody has revoked", "users", "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{'secret.apikey':1,'a':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{'secret.apikey':2,'a':1}}",
		"{'u':{'secret.apikey':2}}"},
	{"a key that either may have revoked", "users", NULL, NULL, "{'u':{'secret.apikey':1}}",
		"{'u':{'secret.apikey':2}}", "{'u':{}}", "{'u':{}}"},
	{"a user that the collective has deleted", "users", "{'u':{'cryptpass':1}}",
		"{'u':{'cryptpass':1}}", "{'u':{'cryptpass':1,'a':1}}", "{}", "{}", "{}"},
	{"a role that disable has set", "users", "{'u':{'role':'Stub'}}", "{'u':{'role':'Ops'}}",
		"{'u':{'role':'Ops'}}", "{'u':{'role':'Monitor'}}", "{'u':{'role':'Monitor'}}",
		"{'u':{'role':'Monitor'}}"},
	{"a lock brings no revoked key", "nodes", "{'n':{" KEY "}}", "{'n':{" KEY "}}",
		"{'n':{" KEY "," LOCK "}}", "{'n':{}}", "{'n':{" LOCK "}}", "{'n':{}}"},
	{"nor does a node that was deleted", "nodes", "{'n':{'a':1," KEY "}}",
		"{'n':{'a':1," KEY "}}", "{'n':{'a':1," KEY "," LOCK "}}", "{}",
		"{'n':{'a':1," LOCK "}}", "{}"},
	{"the key of an installation", "nodes", "{'n':{}}", "{'n':{}}",
		"{'n':{" KEY "," INSTALLED "}}", "{'n':{}}", "{'n':{" KEY "," INSTALLED "}}",
		"{'n':{" KEY "," INSTALLED "}}"},
};

START_TEST(confluents_changes_are_applied_or_dropped)
{
	const char *area = merges[_i].area;
	CLEANUP(json_freep) json *handed_over = database(area, merges[_i].handed_over);
	CLEANUP(json_freep) json *former = database(area, merges[_i].former);
	CLEANUP(json_freep) json *confluent = database(area, merges[_i].confluent);
	CLEANUP(json_freep) json *collective = database(area, merges[_i].collective);
	CLEANUP(json_freep) json *missing = parse("[{'kind':'user','name':'u'}]");
	const struct hardware_sides sides = {handed_over, former, confluent, collective};

	for (int drops = 0; drops < 2; drops++) {
		CLEANUP(json_freep) json *merged = hardware_merge(&sides, drops);
		CLEANUP(json_freep)
		json *wanted = parse(drops ? merges[_i].dropping : merges[_i].applying);

		if (drops || !handed_over)
			hardware_merge_revoke(&sides, missing, merged);
		ck_assert_msg(json_equal(json_get(merged, area), wanted), "%s, %s", merges[_i].what,
			drops ? "dropping" : "applying");
	}
}
END_TEST

START_TEST(changes_are_listed_by_object)
{
	CLEANUP(json_freep)
	json *before = parse("{'nodes':{'a':{},'b':{},'c':{}},'users':{'a':{}}}");
	CLEANUP(json_freep)
	json *now = parse("{'nodes':{'d':{},'a':{},'b':{'x':1}},'users':{'a':{}}}");
	CLEANUP(json_freep)
	json *rows = hardware_merge_changes(
		&(struct hardware_sides){.handed_over = before, .confluent = now});
	CLEANUP(json_freep)
	json *wanted = parse("[{'kind':'node','name':'b','change':'changed'},"
			     "{'kind':'node','name':'d','change':'created'},"
			     "{'kind':'node','name':'c','change':'deleted'}]");

	ck_assert(json_equal(rows, wanted));
}
END_TEST

#define SECRETS(a, b)                                                                              \
	"{'n':{'x':{'value':1},'a':{'cryptvalue':'" a "'},'b':{'cryptvalue':'" b "'}}}"

START_TEST(only_an_equal_ciphertext_proves_the_descent)
{
	CLEANUP(json_freep) json *handed_over = database("nodes", SECRETS("1", "2"));
	CLEANUP(json_freep) json *changed = database("nodes", SECRETS("3", "2"));
	CLEANUP(json_freep) json *joined = database("nodes", SECRETS("3", "4"));

	ck_assert(hardware_merge_descends(handed_over, changed));
	ck_assert(!hardware_merge_descends(handed_over, joined));
}
END_TEST

START_TEST(confluents_own_accounts_were_not_handed_over)
{
	CLEANUP(json_freep)
	json *record =
		parse("{'nodes':{'n':{}},'users':{'a':{},'b':{},'c':{}},'usergroups':{'g':{}}}");
	CLEANUP(json_freep) json *former = database("users", "{'b':{}}");
	CLEANUP(json_freep)
	json *wanted = parse("{'nodes':{'n':{}},'users':{'b':{}},'usergroups':{}}");

	hardware_merge_forget_own(record, former);
	ck_assert(json_equal(record, wanted));
}
END_TEST

#define NODE(name) "{'kind':'node','name':'" name "'}"

/* Confluent has changed the nodes a and b, and the collective lacks the change of b. */
static const struct {
	const char *of_collective;
	bool diverges;
} divergences[] = {
	{"[]", false},
	{"[" NODE("a") "]", false},
	{"[" NODE("b") "]", true},
	{"[" NODE("a") "," NODE("c") "]", true},
	{"[{'kind':'user','name':'a'}]", true},
};

START_TEST(changes_that_came_from_confluent_are_not_the_collectives)
{
	CLEANUP(json_freep) json *of_collective = parse(divergences[_i].of_collective);
	CLEANUP(json_freep) json *of_confluent = parse("[" NODE("a") "," NODE("b") "]");
	CLEANUP(json_freep) json *missing = parse("[" NODE("b") "]");

	ck_assert(hardware_merge_diverges(of_collective, of_confluent, missing) ==
		  divergences[_i].diverges);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cli_hardware_merge");
	TCase *t = tcase_create("merge");

	tcase_add_loop_test(
		t, confluents_changes_are_applied_or_dropped, 0, (int)ARRAY_SIZE(merges));
	tcase_add_test(t, changes_are_listed_by_object);
	tcase_add_test(t, only_an_equal_ciphertext_proves_the_descent);
	tcase_add_test(t, confluents_own_accounts_were_not_handed_over);
	tcase_add_loop_test(t, changes_that_came_from_confluent_are_not_the_collectives, 0,
		(int)ARRAY_SIZE(divergences));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
