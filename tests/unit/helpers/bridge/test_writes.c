/* Confluent's writes, from its message to the key in etcd. */
#include "config.h"

#include <string.h>

#include "base/mem.h"
#include "bridge/mirror.h"
#include "bridge/pack.h"
#include "bridge/translate.h"
#include "expression/attribute.h"
#include "model/db_catalog.h"
#include "tests/unit/access/api/fake_database.h"
#include "wire/frame.h"

/* In the table ' stands for ", ~ for the byte 0xff, ^ for NUL, and ` for a real tilde. */
#define NODE_SET(name, item)                                                                       \
	"set_node_attributes", "{'n1':{'" name "':" item "}},false", "nodes/n1/" name
#define GROUP_SET(name, item)                                                                      \
	"set_group_attributes", "{'rack1':{'" name "':" item "}},false", "groups/rack1/" name
#define CANDIDATES(value) NODE_SET("collective.managercandidates", value)
#define STATE(item)	  NODE_SET("deployment.state", item)

static const struct {
	const char *function, *args, *key;
	const char *stored; /* NULL: the key does not exist */
	const char *error;  /* a part of it; NULL: there is none */
} cases[] = {
	/* reports of nodes, which are any YAML */
	{NODE_SET("deployment.client_ip", "{'value':null}"), ""},
	{NODE_SET("deployment.client_ip", "{'value':'10.0.0.1, ::1'}"), "10.0.0.1, ::1"},
	{STATE("'a\\u0080b\\u009b1m\\u009f\\u00a0'"), "a b 1m \xc2\xa0"},
	{STATE("'\\u001b]0;x\\u0007\\r\\n\\t\\u007f'"), " ]0;x  \n\t "},
	{STATE("'a~b^c'"), "a b c"},
	{STATE("'{node} }{'"), "{{node}} }}{{"},
	{STATE("50"), "50"},
	{STATE("-0.5"), "-0.5"},
	{STATE("true"), "True"},
	{STATE("['a',['b\\u009b',1],null]"), "a,b ,1,"},
	{STATE("{'step':2}"), "{{\"step\":2}}"},
	{STATE("{'value':'a\\u001b','more':1}"), "a "},
	{STATE("{'expression':'{id.uuid}'}"), "{{id.uuid}}"},
	{STATE("{'cryptvalue':'x'}"), "{{\"cryptvalue\":\"x\"}}"},
	{STATE("null"), NULL},
	{NODE_SET("deployment.sealedapikey", "{'value':'tpm2:{a}\\r\\nb\\r\\n'}"),
		"tpm2:{{a}}\nb\n"},
	{NODE_SET("deployment.apiarmed", "''"), ""},
	{NODE_SET("deployment.lock", "'locked'"), "locked"},
	{NODE_SET("crypted.selfapikey", "{'hashvalue':'$1$salt$digest'}"), "$1$salt$digest"},
	{NODE_SET("crypted.selfapikey", "{'hashvalue':'in clear'}"), NULL, "is not a hash"},
	/* what discovery reads from a BMC */
	{NODE_SET("id.serial", "'J30~12^^'"), "J3012"},
	{NODE_SET("id.model", "7"), "7"},
	{NODE_SET("id.model", "['7X02']"), "7X02"},
	{NODE_SET("hardwaremanagement.manager", "'fe80::1%2'"), "fe80::1%2"},
	{NODE_SET("net.eth0.hwaddr", "'02:00:00:00:00:01'"), "02:00:00:00:00:01"},
	/* users of the web interface */
	{NODE_SET("info.note", "'one\\r\\ntwo'"), "one\ntwo"},
	{NODE_SET("info.note", "{}"), ""},
	{NODE_SET("info.note", "{'value':'old','expression':'{node}'}"), "{node}"},
	{NODE_SET("location.u", "{'value':1.5,'inheritedfrom':'g2'}"), "1.5"},
	{NODE_SET("net.bootable", "{'value':true}"), "true"},
	{NODE_SET("net.bootable", "'no'"), "false"},
	{NODE_SET("net.ib0.ipv4_method", "'manual'"), "manual"},
	{NODE_SET("crypted.rootpassword", "{}"), ""},
	{GROUP_SET("type", "'generic'"), "generic"},
	{GROUP_SET("console.method", "{'expression':'{custom.method}'}"), "{custom.method}"},
	{GROUP_SET("location.rack", "{'value':null}"), ""},
	{GROUP_SET("deployment.lock", "'locked'"), "locked"},
	{"set_node_attributes", "{'n1':{'bmc':'b\\u0085'}},false",
		"nodes/n1/hardwaremanagement.manager", "b"},
	{NODE_SET("custom.collective.mark", "'x'"), NULL},
	/* what confluent shows in the place of the candidates comes back */
	{CANDIDATES("{'value':null}"), NULL},
	{CANDIDATES("{'value':'n1@`not-served-by-this-member'}"), NULL},
	{CANDIDATES("'n1@`not-served-at-the-moment'"), NULL},
	{CANDIDATES("'n10@`not-served-by-this-member'"), NULL, "leave it out"},
	{CANDIDATES("''"), ""},
	{CANDIDATES("{'value':'mgt1'}"), "mgt1"},
	{CANDIDATES("{'value':null,'expression':'mgt{n1}'}"), "mgt{n1}"},
	{"clear_node_attributes", "['n1'],['id.index','no.such','deployment.lock','info.note']",
		"nodes/n1/deployment.lock", NULL},
	{"clear_group_attributes", "'rack1',['location.room']", "groups/rack1/location.room", NULL},
	/* this confluent knows future.level, but no location.rak */
	{"set_node_attributes", "{'n1':{'future.level':'3'}},false", "nodes/n1/future.level", "3"},
	{NODE_SET("location.rak", "'3'"), NULL, "did you mean location.rack?"},
	/* a secret is never altered */
	{NODE_SET("secret.ipmikg", "'a~'"), NULL, "control character"},
	{"set_user", "'alice',{'password':'a^'}", "users/alice", NULL, "must be UTF-8"},
};

static struct client client;
static struct mirror *mirror;

static void set_up(void)
{
	json *known = json_new_object();
	struct catalog *catalog = catalog_new();

	fake_start(&client);
	catalog_add(catalog, "future.level", strlen("future.level"));
	db_set_catalog(fake.member.db, catalog);
	mirror = mirror_new("mgt1", "", &(struct hash_key){1, 2});
	json_set_null(known, "future.level");
	mirror_adapt(mirror, known, false);
}

static void tear_down(void)
{
	mirror_free(mirror);
	fake_stop(&client);
}

static void replace(char *text, size_t len, char from, char to)
{
	for (size_t i = 0; i < len; i++) {
		if (text[i] == from)
			text[i] = to;
	}
}

static void ask(const json *request, struct err *err)
{
	CLEANUP(json_freep) json *marked = json_clone(request);
	CLEANUP(buf_done) struct buf text = BUF_INIT(FRAME_REQUEST_MAX);

	json_set_str(marked, "for", "confluent");
	ck_assert_int_eq(json_print(marked, &text), 0);
	client_send(&client, buf_cstr(&text));
	for (;;) {
		CLEANUP(freep) char *frame = client_receive(&client);

		if (strstr(frame, "\"_requestdone\""))
			return;
		if (strstr(frame, "\"errorcode\""))
			err_set(err, 0, "%s", frame);
	}
}

/* err stays empty if the write succeeds. */
static void call(const char *function, const char *args, struct err *err)
{
	CLEANUP(freep)
	char *text = xasprintf("{'function':'_rpc_master_%s','args':[null,%s]}", function, args);
	CLEANUP(buf_done) struct buf packed = BUF_INIT(PACK_MAX);
	CLEANUP(json_freep) json *sent = NULL;
	CLEANUP(json_freep) json *received = NULL;
	struct translation t = {0};
	const json *request;

	replace(text, strlen(text), '\'', '"');
	ck_assert_int_eq(json_parse(text, strlen(text), &sent, NULL), 0);
	ck_assert_int_eq(pack_put(&packed, sent, NULL), 0);
	if (strpbrk(text, "~^")) {
		replace(packed.data + PACK_HEADER, packed.len - PACK_HEADER, '~', '\xff');
		replace(packed.data + PACK_HEADER, packed.len - PACK_HEADER, '^', '\0');
	}
	replace(packed.data + PACK_HEADER, packed.len - PACK_HEADER, '`', '~');
	ck_assert_int_eq(pack_take(&packed, &received, NULL), 1);
	if (translate(received, "mgt1", mirror, &t, err) < 0)
		return;
	*err = (struct err){""};
	json_foreach (request, t.requests)
		ask(request, err);
	json_free(t.requests);
	json_free(t.needs);
}

START_TEST(each_write_is_stored_with_the_meaning_that_confluent_gives_it)
{
	struct err err = {""};

	call(cases[_i].function, cases[_i].args, &err);
	ck_assert_msg(cases[_i].error ? strstr(err.text, cases[_i].error) != NULL : !*err.text,
		"%s: %s", cases[_i].args, err.text);
	assert_key(&fake.world, cases[_i].key, cases[_i].stored);
}
END_TEST

START_TEST(a_report_that_is_too_long_is_cut_off)
{
	static const char *const names[] = {"state", "state_detail", "client_ip", "sealedapikey"};
	CLEANUP(freep) char *text = xcalloc(2 * ATTRIBUTE_VALUE_MAX + 1, 1);
	struct err err = {""};

	memset(text, _i ? '{' : 'x', 2 * ATTRIBUTE_VALUE_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *key = xasprintf("nodes/n1/deployment.%s", names[i]);
		CLEANUP(freep)
		char *args =
			xasprintf("{'n1':{'deployment.%s':{'value':'%s'}}},false", names[i], text);

		call("set_node_attributes", args, &err);
		ck_assert_str_eq(err.text, "");
		ck_assert_uint_eq(strlen(world_value(&fake.world, key)), 4096);
	}
}
END_TEST

START_TEST(a_command_is_still_checked_and_an_older_bridge_can_write_null)
{
	static const struct conversation talk[] = {
		{ASK("update", "/nodegroups/rack1/attributes/current",
			 "{\"type\":{\"value\":\"generic\"}}"),
			{"{\"errorcode\":400"}},
	};
	CLEANUP(json_freep) json *request = NULL;
	static const char null[] = ASK("update", "/nodes/n1/attributes/current",
		"{\"deployment.client_ip\":{\"value\":null}}");
	struct err err = {""};

	fake_talk(&client, talk, ARRAY_SIZE(talk));
	ck_assert_int_eq(json_parse(null, strlen(null), &request, NULL), 0);
	ask(request, &err);
	assert_key(&fake.world, "nodes/n1/deployment.client_ip", "");
}
END_TEST

START_TEST(confluent_gets_only_the_attributes_that_it_lists)
{
	static const char n1[] =
		"{\"future.level\":{\"value\":\"1\"},\"secret.later\":{\"value\":\"2\"},"
		"\"custom.future.level\":{\"value\":\"3\"}}";
	CLEANUP(buf_done) struct buf text = BUF_INIT(4096);
	json *next;

	ck_assert_int_eq(mirror_put(mirror, MIRROR_NODES, "n1", n1, 0), 0);
	mirror_complete(mirror, 1);
	/* The confluent that loads may be another version than the one that has listed them. */
	ck_assert_int_eq(mirror_load(mirror, false, &text), 0);
	ck_assert_msg(!strstr(buf_cstr(&text), "\"future.level"), "%s", buf_cstr(&text));
	while ((next = mirror_next(mirror, 0))) {
		ck_assert_int_eq(json_print(next, &text), 0);
		json_free(next);
		mirror_done(mirror, true);
	}
	ck_assert_msg(
		strstr(buf_cstr(&text), "\"future.level\":{\"value\":\"1\"}") &&
			strstr(buf_cstr(&text), "\"custom.future.level\":{\"value\":\"3\"}") &&
			!strstr(buf_cstr(&text), "later"),
		"%s", buf_cstr(&text));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: values that confluent writes");
	TCase *tc = tcase_create("writes");

	tcase_add_checked_fixture(tc, set_up, tear_down);
	tcase_add_loop_test(tc, each_write_is_stored_with_the_meaning_that_confluent_gives_it, 0,
		ARRAY_SIZE(cases));
	tcase_add_loop_test(tc, a_report_that_is_too_long_is_cut_off, 0, 2);
	tcase_add_test(tc, a_command_is_still_checked_and_an_older_bridge_can_write_null);
	tcase_add_test(tc, confluent_gets_only_the_attributes_that_it_lists);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(make_suite)
