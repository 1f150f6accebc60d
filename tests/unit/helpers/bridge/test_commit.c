/* Confluent's writes at the agent's real socket, with attempts that fail on the way. Only the accounts are a model. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "bridge/bridge_private.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/node_report.h"
#include "conf/conf.h"
#include "model/db.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/access/api/fake_database.h"

#define NEW_USER(name, role) "create_user", "'" name "','" role "',null,null,null"

static const struct {
	/* A letter for each attempt: it can't connect, is lost, its answer is lost, its outcome is unknown, the cache is
	 * too late for it, or it is refused while another member creates the user. Further ones succeed. */
	const char *faults;
	const char *function, *args; /* ' stands for " */
	const char *exception;	     /* NULL: it is stored */
	const char *there, *gone;    /* nodes */
} cases[] = {
	{"cla", "set_node_attributes", "{'x':{}},true", NULL, "x"},
	{"", NEW_USER("new", "Operator")},
	{"cl", NEW_USER("new", "Operator")},
	{"ac", NEW_USER("new", "Operator")},
	{"c", NEW_USER("old", "Operator"), "ValueError"},
	{"l", NEW_USER("old", "Operator"), "ValueError"},
	{"a", NEW_USER("old", "Operator"), "ValueError"},
	{"c", NEW_USER("new", "Emperor"), "ValueError"},
	{"a", NEW_USER("new", "Emperor"), "ValueError"},
	{"r", NEW_USER("new", "Operator"), "ValueError"},
	{"u", "rename_nodes", "{'n1':'x'}", NULL, "x", "n1"},
	{"t", "del_nodes", "['n1']", NULL, "n2", "n1"},
	{"a", "del_nodes", "['n1']", NULL, "n2", "n1"},
	{"l", "del_nodes", "['n1']", NULL, "n2", "n1"},
	{"c", "del_nodes", "['x']", "ValueError"},
	{"a", "del_nodes", "['x']", "ValueError"},
	{"a", "del_nodes", "['x','n1']", "ValueError", "n1"},
	{"a", "del_groups", "['rack1']"},
	{"a", "rename_nodes", "{'n1':'x'}", NULL, "x", "n1"},
	{"a", "rename_nodes", "{'n1':'n2'}", "ValueError", "n1"},
	{"c", "rename_nodes", "{'x':'y'}", "ValueError", NULL, "y"},
	{"a", "rename_nodes", "{'x':'n2'}", "ValueError"},
	{"a", "rename_nodegroups", "{'rack1':'x'}"},
	{"l", "rename_nodegroups", "{'x':'y'}", "ValueError"},
};

static struct client client;
static struct conf conf;
static struct bridge bridge;
static const char *faults;
static bool created;
static dialog_fn *waiting;

void __real_dialog_ask(struct dialog *dialog, json *request, usec_t timeout, dialog_fn *done);
void __wrap_dialog_ask(struct dialog *dialog, json *request, usec_t timeout, dialog_fn *done);

static void lose_answer(const struct dialog_answer *answer UNUSED, void *arg)
{
	waiting(&(struct dialog_answer){.rc = -ECONNRESET, .error = "closed"}, arg);
}

static int users_answer(const json *request)
{
	const char *path = message_text(request, "path");

	if (text_eq(message_text(request, "operation"), "retrieve"))
		return text_eq(path, "/users/old") || (created && text_eq(path, "/users/new"))
			       ? 0
			       : 404;
	if (created || !text_eq(message_text(request, "parameters/name"), "new") ||
		!text_eq(message_text(request, "parameters/role"), "Operator"))
		return 400;
	created = true;
	return 0;
}

void __wrap_dialog_ask(struct dialog *dialog, json *request, usec_t timeout, dialog_fn *done)
{
	bool probe = text_eq(message_text(request, "operation"), "retrieve");
	char fault = *faults && !probe ? *faults++ : '\0';
	struct dialog_answer answer = {.error = "refused"};

	waiting = done;
	if (fault == 'a')
		done = lose_answer;
	if (fault == 'u' || fault == 't')
		fake.doubt = fault == 'u' ? -EINPROGRESS : -ETIMEDOUT;
	if (fault == 'r') {
		answer.code = 500;
		created = true;
	} else if (fault == 'c' || fault == 'l') {
		answer.rc = fault == 'c' ? -ECONNREFUSED : -ECONNRESET;
	} else if (text_starts(message_text(request, "path"), "/users")) {
		answer.code = users_answer(request);
	} else {
		__real_dialog_ask(dialog, request, timeout, done);
		return;
	}
	json_free(request);
	/* the link is the first member of the only commit */
	done(&answer, bridge.commits.next);
}

static void on_work(void *arg)
{
	commits_work(arg);
}

static void set_up(void)
{
	fake_start(&client);
	test_clock_leaps = true;
	conf.paths.socket = api.path;
	conf.member.ttl = 6 * USEC_PER_SEC;
	bridge = (struct bridge){.conf = &conf, .loop = api.loop, .member = xstrdup("mgt1")};
	bridge.mirror = mirror_new("mgt1", "", &(struct hash_key){1, 2});
	bridge.work = loop_defer_new(api.loop, on_work, &bridge);
	bridge.allow.until = USEC_NEVER;
	commits_init(&bridge);
	faults = "";
	created = false;
}

static void tear_down(void)
{
	commits_free(&bridge);
	loop_defer_free(bridge.work);
	mirror_free(bridge.mirror);
	free(bridge.member);
	fake_stop(&client);
}

static bool is_written(void *arg UNUSED)
{
	return bridge.n_writing == 0;
}

static void call(const char *function, const char *args)
{
	CLEANUP(freep)
	char *text = xasprintf(
		"{'xid':'1','function':'_rpc_master_%s','args':[null,%s]}", function, args);
	CLEANUP(json_freep) json *message = NULL;

	for (char *at = text; (at = strchr(at, '\''));)
		*at = '"';
	ck_assert_int_eq(json_parse(text, strlen(text), &message, NULL), 0);
	commit_begin(&bridge, message);
	commits_work(&bridge);
	loop_until(api.loop, is_written, NULL, "the end of the requests");
}

static const char *exception(void)
{
	return json_text(json_first(json_at(bridge.answers, "1/exc")));
}

START_TEST(only_a_write_that_was_carried_out_succeeds)
{
	uint32_t node;

	faults = cases[_i].faults;
	call(cases[_i].function, cases[_i].args);
	ck_assert_pstr_eq(exception(), cases[_i].exception);
	/* one that is stored waits until confluent has it */
	ck_assert_uint_eq(bridge.n_commits, !cases[_i].exception);
	ck_assert(!cases[_i].there || db_node_find(fake.member.db, cases[_i].there, &node));
	ck_assert(!cases[_i].gone || !db_node_find(fake.member.db, cases[_i].gone, &node));
}
END_TEST

START_TEST(a_write_is_repeated_only_while_the_lease_is_valid)
{
	fake.refusal = "Collective does not have quorum";
	bridge.allow.until = loop_now(api.loop) + USEC_PER_SEC;
	call("del_nodes", "['n1']");
	ck_assert_pstr_eq(exception(), "Exception");
	ck_assert_int_ge(loop_now(api.loop), bridge.allow.until);
}
END_TEST

START_TEST(a_write_is_repeated_while_a_restarted_agent_has_yet_to_renew_its_lease)
{
	const usec_t lease_end = loop_now(api.loop) + 5 * USEC_PER_SEC;

	fake.refusal = "Collective does not have quorum";
	bridge.allow.until = lease_end;
	commits_relinked(&bridge);
	bridge.allow.until = 0;
	call("del_nodes", "['n1']");
	ck_assert_pstr_eq(exception(), "Exception");
	ck_assert_int_ge(loop_now(api.loop), lease_end);
}
END_TEST

static void on_time(void *arg)
{
	loop_stop(arg);
}

static void pass(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(api.loop, "test", on_time, api.loop);

	loop_timer_after(timer, time);
	ck_assert_int_eq(loop_run(api.loop, NULL), 0);
	loop_timer_free(timer);
	commits_work(&bridge);
}

START_TEST(a_write_that_the_barrier_does_not_confirm_is_no_success)
{
	call("set_node_attributes", "{'n1':{'deployment.profile':'x'}},false");
	pass(60 * USEC_PER_SEC);
	ck_assert_pstr_eq(exception(), "Exception");
}
END_TEST

START_TEST(the_write_of_a_confluent_that_has_left_is_not_answered)
{
	call("del_nodes", "['n1']");
	commits_orphan(&bridge);
	commits_work(&bridge);
	ck_assert(bridge.n_commits == 0 && !json_first(bridge.answers));
}
END_TEST

/* ---- reports of nodes ---- */

#define GRACE	(60 * USEC_PER_SEC)
#define ADDRESS "{'n1':{'deployment.client_ip':{'value':'10.0.0.9'}}},false"
#define STAGED                                                                                     \
	"{'n1':{'deployment.pendingprofile':{'value':''},'deployment.stagedprofile':{'value':'"    \
	"el9'}}},false"

static const char *stored(const char *attribute)
{
	struct db_value value;
	uint32_t node;

	ck_assert(db_node_find(fake.member.db, "n1", &node));
	db_node_value(fake.member.db, node, attribute, &value);
	return value.text;
}

static void send_view(void)
{
	uint32_t node;

	ck_assert(db_node_find(fake.member.db, "n1", &node));
	ck_assert_int_eq(mirror_put(bridge.mirror, MIRROR_NODES, "n1", "{}", 0), 0);
	mirror_installer(bridge.mirror, "n1")->deployment = deployment_of(fake.member.db, node);
}

/* The node is installing, and the member's lease ends in a second. */
static void begin_outage(void)
{
	const usec_t lease_end = loop_now(api.loop) + USEC_PER_SEC;

	fake_put("nodes/n1/" DEPLOYMENT_PENDING, "el9");
	fake_put("nodes/n1/" APIKEY_HASH, "$5$salt$first");
	send_view();
	fake.refusal = "Collective does not have quorum";
	bridge.allow = (struct allow){
		.until = lease_end, .answering = true, .consoles_until = lease_end + GRACE};
}

static void end_outage(void)
{
	fake.refusal = NULL;
	bridge.allow.until = USEC_NEVER;
	commits_work(&bridge);
	loop_until(api.loop, is_written, NULL, "the end of the requests");
}

START_TEST(a_report_is_held_and_answered_when_it_is_stored)
{
	begin_outage();
	call("set_node_attributes", STAGED);
	pass(GRACE - USEC_PER_SEC);
	ck_assert(!json_first(bridge.answers) && bridge.n_held == 1);
	/* Neither a lock, nor a report at another member, nor a repetition supersedes it. */
	fake_put("nodes/n1/" DEPLOYMENT_LOCK, "locked");
	fake_put("nodes/n1/" DEPLOYMENT_STATE, "installing");
	faults = "a";
	end_outage();
	ck_assert_str_eq(stored(DEPLOYMENT_STAGED), "el9");
	pass(REPORT_ANSWER);
	ck_assert(json_first(bridge.answers) && !exception() && !bridge.n_lost);
}
END_TEST

START_TEST(a_report_is_given_up_with_the_grace)
{
	begin_outage();
	call("set_node_attributes", STAGED);
	ck_assert_int_eq(commits_work(&bridge), bridge.allow.consoles_until);
	pass(GRACE);
	ck_assert_pstr_eq(exception(), "Exception");
	ck_assert_str_eq(json_text(json_first(json_first(bridge.lost))), "n1");
}
END_TEST

static const struct {
	const char *key, *value;
} orders[] = {
	{"nodes/n1/" APIKEY_ARMED, "once"},
	{"groups/everything/" APIKEY_ARMED, "once"},
	{"nodes/n1/" APIKEY_HASH, "$5$salt$second"},
	{"nodes/n1/" DEPLOYMENT_PENDING, "el10"},
	{"nodes/n1/" DEPLOYMENT_PENDING, "el9"},
	{"nodes/n1/" DEPLOYMENT_PENDING, ""},
};

START_TEST(a_held_report_does_not_count_for_a_later_deployment)
{
	begin_outage();
	call("set_node_attributes", _i % 2 ? STAGED : ADDRESS);
	fake_put(orders[_i / 2].key, orders[_i / 2].value);
	end_outage();
	ck_assert_pstr_eq(exception(), "Exception");
	ck_assert(!*stored(DEPLOYMENT_STAGED) && !*stored(DEPLOYMENT_CLIENT));
	ck_assert_ptr_nonnull(json_get(bridge.lost, DEPLOYMENT_SUPERSEDED));
}
END_TEST

START_TEST(a_deployment_between_the_two_writes_of_a_report_supersedes_it)
{
	begin_outage();
	end_outage();
	call("set_node_attributes", ADDRESS);
	pass(REPORT_ANSWER);
	ck_assert(json_first(bridge.answers) && !exception());
	json_remove(bridge.answers, "1");
	fake_put(orders[_i].key, orders[_i].value);
	send_view();
	call("set_node_attributes", STAGED);
	ck_assert_pstr_eq(exception(), "Exception");
	ck_assert_str_eq(stored(DEPLOYMENT_STAGED), "");
}
END_TEST

START_TEST(the_reports_of_a_whole_cluster_take_no_connection_and_delay_no_other_write)
{
	uint32_t node;

	begin_outage();
	for (int i = 0; i < 10000; i++)
		call("set_node_attributes", ADDRESS);
	ck_assert(bridge.n_held == 10000 && !bridge.n_writing && !json_first(bridge.answers));
	fake.refusal = NULL;
	call("del_nodes", "['n2']");
	ck_assert(!db_node_find(fake.member.db, "n2", &node));
	bridge.allow.until = USEC_NEVER;
	commits_work(&bridge);
	ck_assert_uint_eq(bridge.n_writing, 32);
}
END_TEST

START_TEST(a_profile_that_a_user_sets_is_no_report)
{
	begin_outage();
	end_outage();
	call("set_node_attributes", "{'n1':{'deployment.profile':{'value':'other'}}},false");
	ck_assert_str_eq(stored(DEPLOYMENT_PROFILE), "other");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: writes of confluent that are repeated");
	TCase *tcase = tcase_create("commit");

	tcase_add_checked_fixture(tcase, set_up, tear_down);
	tcase_add_loop_test(
		tcase, only_a_write_that_was_carried_out_succeeds, 0, ARRAY_SIZE(cases));
	tcase_add_test(tcase, a_write_is_repeated_only_while_the_lease_is_valid);
	tcase_add_test(
		tcase, a_write_is_repeated_while_a_restarted_agent_has_yet_to_renew_its_lease);
	tcase_add_test(tcase, a_write_that_the_barrier_does_not_confirm_is_no_success);
	tcase_add_test(tcase, the_write_of_a_confluent_that_has_left_is_not_answered);
	tcase_add_test(tcase, a_report_is_held_and_answered_when_it_is_stored);
	tcase_add_test(tcase, a_report_is_given_up_with_the_grace);
	tcase_add_loop_test(tcase, a_held_report_does_not_count_for_a_later_deployment, 0,
		2 * ARRAY_SIZE(orders));
	tcase_add_loop_test(tcase, a_deployment_between_the_two_writes_of_a_report_supersedes_it, 0,
		ARRAY_SIZE(orders));
	tcase_add_test(
		tcase, the_reports_of_a_whole_cluster_take_no_connection_and_delay_no_other_write);
	tcase_add_test(tcase, a_profile_that_a_user_sets_is_no_report);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
