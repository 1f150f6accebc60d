#include "config.h"
#include "bridge/translate.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "bridge/mirror.h"
#include "tests/lib/suite.h"

/* In the table ' stands for ". requests NULL: the call is refused. */
#define UPDATE(path, parameters)                                                                   \
	"{'operation':'update','path':'" path "','parameters':" parameters "}"
#define ATTRIBUTES(node, parameters) UPDATE("/nodes/" node "/attributes/current", parameters)

static const struct {
	const char *function, *args, *requests;
	bool everywhere;
} cases[] = {
	{"set_node_attributes", "null,{'n1':{'info.note':'a{b}','id.index':{'value':3}}},false",
		ATTRIBUTES("n1", "{'info.note':{'value':'a{b}'}}"), false},
	{"set_node_attributes", "null,{'n1':{'deployment.state':'a\\u001b[1m\\n'}},false",
		ATTRIBUTES("n1", "{'deployment.state':{'value':'a [1m\\n'}}"), false},
	{"set_node_attributes", "null,{'n1':{'crypted.selfapikey':{'hashvalue':'$5$x'}}},false",
		ATTRIBUTES("n1", "{'crypted.selfapikey':{'hashvalue':'$5$x'}}"), true},
	{"set_node_attributes", "null,{'n1':{}},false", "", false},
	{"set_node_attributes",
		"null,{'n1':{'groups':'a'},'n2':{'groups':'a'},'r1-r3':{'groups':'a'}},true",
		"{'operation':'create','path':'/"
		"noderange','parameters':{'groups':'a','name':'n1,n2'}},"
		"{'operation':'create','path':'/nodes','parameters':{'groups':'a','name':'r1-r3'}}",
		false},
	/* discovery, and an administrator */
	{"set_node_attributes", "null,{'n1':{'collective.manager':'mgt1','id.uuid':'1'}},false",
		"{'collective':{'operation':'claim','noderange':'n1'}}," ATTRIBUTES(
			"n1", "{'id.uuid':{'value':'1'}}"),
		false},
	{"set_node_attributes", "null,{'n1':{'collective.manager':'mgt1'}},false",
		ATTRIBUTES("n1", "{'collective.manager':{'value':'mgt1'}}"), false},
	/* t1 has a token, and refers to smm1 */
	{"set_node_attributes", "null,{'t1':{'crypted.selfapikey':{'hashvalue':'$5$x'}}},false",
		"{'collective':{'operation':'apikey','node':'t1','hash':'$5$x'}}", true},
	{"set_node_attributes",
		"null,{'smm1':{'id.uuid':'1','pubkeys.tls_hardwaremanager':'2'}},false",
		"{'collective':{'operation':'claim','noderange':'smm1'}}," ATTRIBUTES("smm1",
			"{'id.uuid':{'value':'1'},'pubkeys.tls_hardwaremanager':{'value':'2'}}"),
		false},
	{"clear_node_attributes", "null,['n1','n2'],['secret.selfapiarmtoken']",
		UPDATE("/noderange/n1,n2/attributes/current", "{'secret.selfapiarmtoken':null}"),
		true},
	{"clear_group_attributes", "null,'rack',['custom.b']",
		UPDATE("/nodegroups/rack/attributes/current", "{'custom.b':null}"), false},
	{"del_groups", "null,['a','b']",
		"{'operation':'delete','path':'/nodegroups/a'},{'operation':'delete','path':'/"
		"nodegroups/b'}",
		false},
	{"rename_nodes", "null,{'n1':'n2'}",
		UPDATE("/nodes/n1/attributes/rename", "{'rename':'n2'}"), false},
	{"create_user", "null,'a,b',null,null,'A',{'password':'p','name':'root'}",
		"{'operation':'create','path':'/users','parameters':"
		"{'password':'p','role':'Administrator','displayname':'A','name':'a,b'}}",
		true},
	{"set_usergroup", "null,'ops',{'role':'Monitor'}",
		UPDATE("/usergroups/ops", "{'role':'Monitor'}"), true},
	{"set_user",
		"null,'a',{'desk':7,'authenticators':{'challenges':{'request':'\\u001a'},'"
		"credentials':{'id':'eA=='}}}",
		UPDATE("/users/a", "{'desk':'7','authenticators':{'credentials':{'id':'eA=='}}}"),
		true},
	{"add_collective_member", "'mgt9','10.0.0.9','sha512$00'", NULL, false},
	{"del_nodes", "null,['n1/../..']", NULL, false},
	{"del_nodes", "null,['n1,everything']", NULL, false},
	{"del_nodes", "'tenant',['n1']", NULL, false},
	{"del_nodes", "null", NULL, false},
	{"del_user", "null,'a/b'", NULL, false},
	{"rename_nodes", "null,{'n1':'{node}x'}", NULL, false},
	{"set_node_attributes", "null,{'n1':{'name':'n2'}},true", NULL, false},
	{"set_node_attributes", "null,{'n1':['a']},false", NULL, false},
	{"set_node_attributes", "null,null,false", NULL, false},
};

/* Frees the text. */
static json *parse(char *text)
{
	json *value;

	for (char *c = text; (c = strchr(c, '\''));)
		*c = '"';
	ck_assert_msg(json_parse(text, strlen(text), &value, NULL) == 0, "%s", text);
	free(text);
	return value;
}

static struct mirror *loaded_mirror(void)
{
	static const char t1[] = "{\"collective.manager\":{\"value\":\"mgt1\"},"
				 "\"enclosure.manager\":{\"value\":\"smm1\"},"
				 "\"secret.selfapiarmtoken\":{\"value\":\"x\"}}";
	struct mirror *m = mirror_new("mgt1", "", &(struct hash_key){1, 2});
	CLEANUP(buf_done) struct buf database = BUF_INIT(4096);

	ck_assert_int_eq(mirror_put(m, MIRROR_NODES, "t1", t1, 0), 0);
	ck_assert_int_eq(mirror_put(m, MIRROR_NODES, "smm1", "{}", 0), 0);
	ck_assert_int_eq(mirror_load(m, false, &database), 0);
	return m;
}

START_TEST(calls_become_requests)
{
	struct mirror *m = loaded_mirror();
	CLEANUP(json_freep)
	json *call = parse(xasprintf(
		"{'function':'_rpc_master_%s','args':[%s]}", cases[_i].function, cases[_i].args));
	CLEANUP(json_freep)
	json *want = cases[_i].requests ? parse(xasprintf("[%s]", cases[_i].requests)) : NULL;
	CLEANUP(buf_done) struct buf got = BUF_INIT(4096);
	struct translation t = {0};
	struct err err = {""};

	ck_assert_int_eq(translate(call, "mgt1", m, &t, &err), want ? 0 : -EINVAL);
	if (want) {
		ck_assert_int_eq(json_print(t.requests, &got), 0);
		ck_assert_msg(json_equal(t.requests, want), "%s", got.data);
		ck_assert_int_eq(t.everywhere, cases[_i].everywhere);
	} else {
		ck_assert_str_ne(err.text, "");
	}
	json_free(t.requests);
	json_free(t.needs);
	mirror_free(m);
}
END_TEST

START_TEST(a_write_needs_only_what_it_changes)
{
	static const char *const writes[][3] = {
		{"set_node_attributes", "{'a':{'type':'x'},'b':{'type':'y'}},false", "['a','b']"},
		{"rename_nodes", "{'a':'b'}", "['b','a']"},
		{"del_user", "'alice'", "['users/alice']"},
		{"del_groups", "['g']", NULL},
	};
	struct mirror *m = loaded_mirror();
	CLEANUP(json_freep)
	json *call = parse(xasprintf(
		"{'function':'_rpc_master_%s','args':[null,%s]}", writes[_i][0], writes[_i][1]));
	CLEANUP(json_freep) json *want = writes[_i][2] ? parse(xstrdup(writes[_i][2])) : NULL;
	struct translation t = {0};
	struct err err = {""};

	ck_assert_int_eq(translate(call, "mgt1", m, &t, &err), 0);
	ck_assert(want ? json_equal(t.needs, want) : !t.needs);
	json_free(t.requests);
	json_free(t.needs);
	mirror_free(m);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: writes of confluent");
	TCase *tcase = tcase_create("translate");

	tcase_add_loop_test(tcase, calls_become_requests, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(tcase, a_write_needs_only_what_it_changes, 0, 4);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(make_suite)
