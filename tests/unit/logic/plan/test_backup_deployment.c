/*
 * What a restore does to the deployment state of nodes and groups, a row each. The profile "image" is diskless.
 */
#include "config.h"

#include <string.h>

#include "base/text.h"
#include "plan/backup.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define N	"nodes/n1/"
#define G	"groups/g/"
#define ALL	"groups/everything/"
#define NODE	N "groups= "
#define GROUP	G "noderange= "
#define JOINS	N "groups=g "
#define MEMBER	GROUP JOINS
#define PENDING "deployment.pendingprofile"
#define PROFILE "deployment.profile"
#define ARMED	"deployment.apiarmed"
#define LOCK	"deployment.lock"
#define TOKEN	"secret.selfapiarmtoken"
#define KEY	"crypted.selfapikey"

/* Each list has "KEY=VALUE" with blanks between, groups first; `after` also "!KEY". */
/* clang-format off */
static const struct row {
	const char *present, *backup, *after;
	const char *said;   /* a part of what is named; NULL: nothing is */
	const char *during; /* is written between the check and the restore */
	enum backup_mode mode; /* 0: BACKUP_MERGE */
} rows[] = {
	/* The state of an existing node stays. */
	{NODE N PENDING "= " N PROFILE "=el9 " N KEY "=$6$b", NODE N PENDING "=el9 " N ARMED "=once " N KEY "=$6$a " N "location.u=1",
		N PENDING "= !" N ARMED " " N PROFILE "=el9 " N KEY "=$6$b " N "location.u=1",
		"nodeattrib 'n1' " PENDING "=el9 " ARMED "=once"},
	{NODE N PENDING "=el9 " N ARMED "=once", NODE, N PENDING "=el9 " N ARMED "=once", "n1: " ARMED, .mode = BACKUP_REPLACE},
	{NODE N LOCK "=locked", NODE N LOCK "=autolock", N LOCK "=locked", "n1: " LOCK},
	{NODE, NODE N TOKEN "=x", "!" N TOKEN, "n1: " TOKEN},
	{NODE N "deployment.state=b", NODE N "deployment.state=a", N "deployment.state=b"},
	{NODE N PENDING "=el9", NODE N PENDING "=el9", N PENDING "=", .during = N PENDING "="},
	{"", NODE N KEY "=$6$a", N KEY "=$6$b", .during = NODE N KEY "=$6$b"},

	/* So does that of a group, and what a node inherits. */
	{MEMBER, GROUP G PENDING "=el9 " JOINS, "!" G PENDING " !" N PENDING, "nodeattrib 'n1' " PENDING "=el9\n"},
	{MEMBER G LOCK "=locked", NODE, N "groups= " N LOCK "=locked", "n1: " LOCK},
	{MEMBER G PENDING "=el9", NODE, N PENDING "=el9", "n1: " PENDING},
	{MEMBER G PENDING "=el9", NODE, N PENDING "=", "n1: " PENDING, .during = N PENDING "="},
	{MEMBER G PENDING "=el9", G "noderange=n1 " NODE, "!" G PENDING " " N PENDING "=el9", "n1: " PENDING},
	{GROUP G ARMED "=once " G TOKEN "=x " NODE, JOINS, N ARMED "= " N TOKEN "= " G ARMED "=once", "n1: " ARMED},
	{NODE, GROUP G PENDING "=el9 " JOINS, "!" G PENDING " !" N PENDING, "g: " PENDING},
	{GROUP, GROUP G PENDING "={custom.os}", "!" G PENDING, "g: " PENDING},
	{GROUP G PENDING "={custom.os}", GROUP G PENDING "={custom.os}", G PENDING "={custom.os}"},
	{NODE, GROUP G LOCK "=locked " JOINS, G LOCK "=locked !" N LOCK, "n1: " LOCK},

	/* A node that is created has keys, profile and lock, but is neither armed nor pending. */
	{"", NODE N KEY "=$6$a " N PROFILE "=el8 " N LOCK "=autolock " N "deployment.state=a " N PENDING "=el9 " N ARMED "=once " N TOKEN "=x",
		N KEY "=$6$a " N PROFILE "=el8 " N LOCK "=autolock " N "deployment.state=a !" N PENDING " !" N ARMED " !" N TOKEN,
		"nodeattrib 'n1' " PENDING "=el9 " ARMED "=once"},
	{GROUP G PENDING "=el9", JOINS, N PENDING "=", "nodeattrib 'n1' " PENDING "=el9\n"},
	{GROUP, GROUP G LOCK "=locked " JOINS, "!" G LOCK " " N LOCK "=locked", "g: " LOCK},
	{"", ALL LOCK "=autolock " NODE, ALL LOCK "=autolock !" N LOCK},

	/* Diskless nodes. */
	{"", NODE N PENDING "=image " N ARMED "=continuous", N PENDING "=image " N ARMED "=continuous"},
	{NODE N PENDING "=el9", NODE N PENDING "=image " N ARMED "=continuous", N PENDING "=image " N ARMED "=continuous"},
	{NODE, NODE N PENDING "=image " N ARMED "=once", N PENDING "=image !" N ARMED, "nodeattrib 'n1' " ARMED "=once"},
	{NODE, NODE N PENDING "=el9 " N ARMED "=continuous", "!" N PENDING " !" N ARMED, ARMED "=continuous"},
	{NODE N LOCK "=locked", NODE N LOCK "=locked " N PENDING "=image", "!" N PENDING, "n1: " PENDING},
	{"", GROUP G PENDING "=image " G ARMED "=continuous " JOINS, G PENDING "=image " G ARMED "=continuous !" N PENDING " !" N ARMED},
	{"", GROUP G ARMED "=continuous " JOINS N PENDING "=image", G ARMED "=continuous !" N ARMED},
	{"", GROUP G ARMED "=continuous " JOINS, N ARMED "=", "n1: " ARMED},
	{MEMBER N PENDING "=el9", GROUP G PENDING "=image " G ARMED "=continuous", G PENDING "=image !" G ARMED, "g: " ARMED},
	{MEMBER N LOCK "=locked", GROUP G PENDING "=image", "!" G PENDING, "g: " PENDING},
	{MEMBER G PENDING "=image " N PENDING "=", GROUP G PENDING "=image " JOINS, N PENDING "=image"},
	{MEMBER, GROUP G PENDING "=image " G ARMED "=continuous " JOINS N PENDING "= " N ARMED "=",
		G PENDING "=image " N PENDING "= " N ARMED "="},

	/* An import is no way back. */
	{"", NODE N PENDING "=el9 " N ARMED "=once", N PENDING "=el9 " N ARMED "=once", .mode = BACKUP_ADD},
};
/* clang-format on */

typedef void pair_fn(const char *key, const char *value, void *arg);

/* The list may be NULL. */
static void each_pair(const char *list, pair_fn *fn, void *arg)
{
	CLEANUP(freep) char *copy = xstrdup_null(list);
	char *rest = copy, *value;

	while ((value = strsep(&rest, " "))) {
		const char *key = strsep(&value, "=");

		if (*key)
			fn(key, value, arg);
	}
}

static void put(const char *key, const char *value, void *world)
{
	CLEANUP(freep) char *sealed = xasprintf("sealed:1:%s:%s", key, value);

	world_put(world, key, strstr(key, TOKEN) ? sealed : value);
}

static void expect(const char *key, const char *value, void *world)
{
	assert_key(world, key + (*key == '!'), value);
}

struct filling {
	struct backup *backup;
	char *object; /* "nodes/n1" */
};

static void fill(const char *key, const char *value, void *arg)
{
	struct filling *f = arg;
	const char *attribute = strrchr(key, '/') + 1;
	CLEANUP(freep) char *object = xstrndup(key, (size_t)(attribute - 1 - key));
	const char *name = strchr(object, '/') + 1;

	if (!text_eq(object, f->object)) {
		ck_assert(
			*key == 'n' ? backup_node(f->backup, name) : backup_group(f->backup, name));
		free(f->object);
		f->object = xstrdup(object);
	}
	if (*value == '{')
		backup_value(f->backup, attribute, BACKUP_EXPRESSION, value, strlen(value));
	else if (!text_eq(attribute, "groups"))
		backup_value(f->backup, attribute,
			text_eq(attribute, KEY) ? BACKUP_HASH : BACKUP_VALUE, value, strlen(value));
	else if (*value)
		backup_join(f->backup, value);
}

static bool same_secret(
	const char *key UNUSED, const char *sealed, const char *clear, const void *site UNUSED)
{
	return text_starts(sealed, "sealed:") && text_eq(strrchr(sealed, ':') + 1, clear);
}

static bool is_diskless(const char *profile, const void *site UNUSED)
{
	return text_eq(profile, "image");
}

static void on_held(const char *kind UNUSED, const char *name, const char *attribute, void *said)
{
	ck_assert_int_eq(buf_printf(said, "%s: %s\n", name, attribute), 0);
}

static void on_command(const char *command, void *said)
{
	ck_assert_int_eq(buf_printf(said, "%s\n", command), 0);
}

START_TEST(each_rule_holds)
{
	const struct row *row = &rows[_i];
	struct filling f = {backup_new(row->mode ? row->mode : BACKUP_MERGE)};
	CLEANUP(comeback_held_done) struct comeback_held deployments = {0};
	CLEANUP(buf_done) struct buf said = BUF_INIT(4096);
	const struct backup_options options = {.held = on_held,
		.deployments = &deployments,
		.arg = &said,
		.same_secret = same_secret,
		.is_diskless = is_diskless};
	WORLD(w, m);

	each_pair(row->present, put, &w);
	member_see(&m, &w, w.revision);
	backup_set_options(f.backup, &options, NULL);
	each_pair(row->backup, fill, &f);
	free(f.object);
	while (backup_check(f.backup, m.db))
		;
	ck_assert_uint_eq(backup_problem_count(f.backup), 0);
	comeback_each_command(&deployments, on_command, &said);
	each_pair(row->during, put, &w);
	carry_out(&w, &m, plan_new_restore(f.backup));
	each_pair(row->after, expect, &w);
	ck_assert_msg(row->said ? strstr(buf_cstr(&said), row->said) != NULL : !said.len, "%s",
		buf_cstr(&said));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("backup_deployment");
	TCase *t = tcase_create("deployment");

	tcase_add_loop_test(t, each_rule_holds, 0, (int)ARRAY_SIZE(rows));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
