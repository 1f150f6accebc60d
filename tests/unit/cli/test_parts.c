/*
 * Parts of the commands: the selection of attributes, values as text, assignments, the list of commands, the merged
 * answers of `on --all`, backups in YAML, the lines of console-log.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/restore_files.h"
#include "cli/frame/commands.h"
#include "cli/frame/value.h"
#include "cli/members/all_merge.h"
#include "cli/members/all_path.h"
#include "cli/nodes/assign.h"
#include "cli/nodes/selection.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static json *parsed(const char *text)
{
	struct err err = {""};
	json *value = NULL;

	ck_assert_msg(json_parse(text, strlen(text), &value, &err) == 0, "%s: %s", text, err.text);
	return value;
}

static const struct {
	const char *word, *attribute;
	bool wanted;
} asked_for[] = {
	{"location.u", "location.u", true},
	{"location.u", "location.unit", false},
	{"location", "location.u", true},
	{"LOCATION", "Location.U", true},
	{"locatio", "location.u", false},
	{"location.", "location.u", false},
	{"*", "anything.at.all", true},
	{"net.*switch", "net.switch", true},
	{"net.*switch", "net.mgt.switch", true},
	{"net.*switch", "net.mgt.switchport", false},
	{"*.switch*", "net.mgt.switchport", true},
	{"*a*b*c", "xaybzc", true},
	{"*a*b*c", "xaybz", false},
	{"loc?tion.u", "location.u", true},
	{"loc?tion.u", "loction.u", false},
	{"net.eth[0-3].switch", "net.eth2.switch", true},
	{"net.eth[0-3].switch", "net.eth4.switch", false},
	{"net.eth[!0-3].switch", "net.eth4.switch", true},
	{"net.eth[!0-3].switch", "net.eth0.switch", false},
	{"a[]]b", "a]b", true},
	{"a[b", "a[b", true},
	{"a[b", "ab", false},
	{"bmc", "hardwaremanagement.manager", true},
	{"bmcpass", "secret.hardwaremanagementpassword", true},
	{"switchuser", "secret.hardwaremanagementuser", true},
	{"hm", "hardwaremanagement.method", true},
	{"hm.meth*", "hardwaremanagement.method", true},
	{"bm", "bmc", false},
	{"", "a", false},
};

START_TEST(words_are_shell_patterns_and_match_names_below)
{
	char *word = xstrdup(asked_for[_i].word);
	struct selection *names = selection_new(&word, 1);

	ck_assert_msg(
		selection_wanted(names, "n1", asked_for[_i].attribute) == asked_for[_i].wanted,
		"%s %s", asked_for[_i].word, asked_for[_i].attribute);
	selection_free(names);
	free(word);
}
END_TEST

START_TEST(a_hostile_pattern_takes_no_long_time)
{
	char word[201];
	char name[5001];
	char *words[] = {word};
	struct selection *names;

	for (size_t i = 0; i < 200; i += 2)
		memcpy(word + i, "*a", 2);
	word[199] = 'b';
	word[200] = '\0';
	memset(name, 'a', 5000);
	name[5000] = '\0';
	names = selection_new(words, 1);
	ck_assert(!selection_wanted(names, "n1", name));
	selection_free(names);
}
END_TEST

/* Attributes in an answer, as lines "object attribute", and the complaints of selection_complete() after them. */
static const struct {
	const char *words, *frames, *complaints;
} missing[] = {
	{"", "n1 a", ""},
	{"a", "n1 a,n2 a", ""},
	{"a b", "n1 a,n1 b,n2 a", "Error: b matches no valid value for n2\n"},
	{"a b", "n1 a,n2 b,n1 b,n2 a", ""},
	{"a x", "n1 a,n2 a", "Error: x not a valid attribute\n"},
	{"x", "", ""},
	{"x", "n1 a", "Error: x not a valid attribute\n"},
	{"a a*", "n1 a", ""},
};

START_TEST(words_that_match_nothing_are_reported)
{
	char *words = xstrdup(missing[_i].words), *frames = xstrdup(missing[_i].frames);
	char *list[4];
	int n = 0;
	char *told = NULL, *at;
	size_t len = 0;
	FILE *err = open_memstream(&told, &len);
	struct selection *names;

	at = words;
	for (char *word; (word = strsep(&at, " "));)
		if (*word)
			list[n++] = word;
	names = selection_new(list, n);
	at = frames;
	for (char *frame; (frame = strsep(&at, ","));)
		if (*frame) {
			char *attribute = strchr(frame, ' ');

			*attribute++ = '\0';
			selection_expect(names, frame);
			selection_wanted(names, frame, attribute);
		}
	ck_assert(selection_complete(names, err) == !*missing[_i].complaints);
	fclose(err);
	ck_assert_str_eq(told, missing[_i].complaints);
	selection_free(names);
	free(told);
	free(words);
	free(frames);
}
END_TEST

START_TEST(many_objects_are_distinguished)
{
	char *words[] = {(char[]){"a"}, (char[]){"b"}};
	struct selection *names = selection_new(words, 2);
	char *told = NULL;
	size_t len = 0;
	FILE *err = open_memstream(&told, &len);
	char object[16];

	for (int round = 0; round < 2; round++)
		for (int i = 0; i < 5000; i++) {
			snprintf(object, sizeof(object), "n%d", i);
			if (round == 0 || i != 4321)
				selection_wanted(names, object, round ? "b" : "a");
		}
	ck_assert(!selection_complete(names, err));
	fclose(err);
	ck_assert_str_eq(told, "Error: b matches no valid value for n4321\n");
	free(told);
	selection_free(names);
}
END_TEST

#define BLAME "\"inheritedfrom\":\"g1\""
#define EXPR  "\"expression\":\"{n1}\""

static const struct {
	const char *value;
	const char *plain, *blamed; /* NULL: as plain */
	const char *group;	    /* NULL: as plain */
	const char *changed;
} values[] = {
	{"{\"value\":\"x\"}", "n1: a: x", NULL, NULL, "x"},
	{"{\"value\":\"\"}", "n1: a:", NULL, "n1: a: ", ""},
	{"{\"value\":null}", "n1: a:", NULL, NULL, "None"},
	{"{\"value\":7}", "n1: a: 7", NULL, NULL, "7"},
	{"{\"value\":true}", "n1: a: True", NULL, NULL, "True"},
	{"{\"value\":[\"x\",\"y\"]}", "n1: a: x,y", NULL, NULL, "['x', 'y']"},
	{"{\"value\":\" x \\n\"}", "n1: a:  x", NULL, "n1: a:  x ", " x "},
	{"{\"value\":\"a\\u001b[2J\\u009bb\\tc\\nd\"}", "n1: a: a?[2J?b\tc\\nd", NULL, NULL,
		"a?[2J?b\tc\\nd"},
	{"{\"value\":\"x\"," BLAME "}", "n1: a: x", "n1: a: x (inherited from group g1)", NULL,
		"x"},
	{"{\"value\":\"1\"," EXPR "}", "n1: a: 1", "n1: a: 1 (derived from expression \"{n1}\")",
		NULL, "1"},
	{"{\"value\":\"1\"," EXPR "," BLAME "}", "n1: a: 1",
		"n1: a: 1 (inherited from group g1, derived from expression \"{n1}\")", NULL, "1"},
	{"{\"value\":\"\"," BLAME "}", "n1: a:", "n1: a: (inherited from group g1)", "n1: a: ", ""},
	{"{\"isset\":true}", "n1: a: ********", NULL, NULL, "********"},
	{"{\"isset\":true," BLAME "}", "n1: a: ********",
		"n1: a: ******** (inherited from group g1)", NULL, "********"},
	{"{\"isset\":false}", "n1: a:", NULL, NULL, ""},
	{"{" EXPR ",\"broken\":\"bad\"}",
		"n1: a: *ERROR* BROKEN EXPRESSION: bad (derived from expression \"{n1}\")", NULL,
		"n1: a: *ERROR* BROKEN EXPRESSION: bad", "{'expression': '{n1}', 'broken': 'bad'}"},
	{"{" EXPR "}", "n1: a: expression={n1}",
		"n1: a: expression={n1} (derived from expression \"{n1}\")",
		"n1: a:  (will derive from expression {n1})", "{'expression': '{n1}'}"},
	{"[\"rack1\",\"everything\"]", "n1: a: rack1,everything", NULL, NULL,
		"['rack1', 'everything']"},
	{"[]", "n1: a:", NULL, "n1: a: ", "[]"},
	{"[\"it's\",\"a\\\"b\",\"'\\\"\",\"a\\\\\\n\"]", NULL, NULL, NULL,
		"[\"it's\", 'a\"b', '\\'\"', 'a\\\\\\n']"},
	{"[[[[[[[[[[1]]]]]]]]]]", NULL, NULL, NULL, "[[[[[[[[...]]]]]]]]"},
	{"\"bare\"", "n1: a: bare", NULL, NULL, "'bare'"},
	/* a value that would look like the line of another node, and one that would reverse the text */
	{"{\"value\":\"x\\nn2: a: y\\n\"}", "n1: a: x\\nn2: a: y", NULL, NULL, "x\\nn2: a: y"},
	{"{\"value\":\"a\\u2028b\\u202ec\\u2066d\\u200ee\\u061cf\"}", "n1: a: a?b?c?d?e?f", NULL,
		NULL, "a?b?c?d?e?f"},
	{"[\"a\\u2028b\\u202e\\u009b\"]", NULL, NULL, NULL, "['a\\u2028b\\u202e\\x9b']"},
	{"{\"value\":\"שלום, €\"}", "n1: a: שלום, €", NULL, NULL, "שלום, €"},
};

static void is_line(const char *what, struct buf *line, const char *expected)
{
	char *wanted = xasprintf("%s\n", expected);

	ck_assert_msg(strcmp(buf_cstr(line), wanted) == 0, "%s: '%s' is not '%s'", what,
		buf_cstr(line), wanted);
	buf_reset(line);
	free(wanted);
}

START_TEST(values_are_printed_as_upstream_prints_them)
{
	json *value = parsed(values[_i].value);
	struct buf line = BUF_INIT(4096);
	const char *plain = values[_i].plain;
	const char *blamed = values[_i].blamed ? values[_i].blamed : plain;
	const char *group = values[_i].group ? values[_i].group : plain;

	if (plain) {
		ck_assert_int_eq(value_add_node_line(&line, "n1", "a", value, false), 0);
		is_line(values[_i].value, &line, plain);
		ck_assert_int_eq(value_add_node_line(&line, "n1", "a", value, true), 0);
		is_line(values[_i].value, &line, blamed);
		ck_assert_int_eq(value_add_group_line(&line, "n1", "a", value), 0);
		is_line(values[_i].value, &line, group);
	}
	ck_assert_int_eq(value_add_changed(&line, value), 0);
	ck_assert_str_eq(buf_cstr(&line), values[_i].changed);
	buf_done(&line);
	json_free(value);
}
END_TEST

START_TEST(a_line_that_does_not_fit_is_an_error)
{
	json *value = parsed("{\"value\":\"0123456789\"," EXPR "," BLAME "}");
	struct buf whole = BUF_INIT(4096);

	ck_assert_int_eq(value_add_node_line(&whole, "n1", "a", value, true), 0);
	ck_assert_uint_gt(whole.len, 50);
	for (size_t max = 0; max < whole.len; max++) {
		struct buf line = BUF_INIT(max);

		ck_assert_int_eq(value_add_node_line(&line, "n1", "a", value, true), -EMSGSIZE);
		buf_done(&line);
	}
	buf_done(&whole);
	json_free(value);
}
END_TEST

static const struct {
	const char *words, *parameters;
} assigned[] = {
	{"a=1", "{\"a\":\"1\"}"},
	{"a=", "{\"a\":\"\"}"},
	{"a=b=c", "{\"a\":\"b=c\"}"},
	{"a=1 b={n1+2}", "{\"a\":\"1\",\"b\":\"{n1+2}\"}"},
	{"groups,=x", "{\"groups\":{\"prepend\":\"x\"}}"},
	{"groups^=x", "{\"groups\":{\"remove\":\"x\"}}"},
	{"groups-=x,y", "{\"groups\":{\"remove\":\"x,y\"}}"},
	{"groups,=a groups^=b b=1", "{\"groups\":{\"prepend\":\"a\"},\"b\":\"1\"}"
				    "{\"groups\":{\"remove\":\"b\"}}"},
};

START_TEST(assignments_become_parameters)
{
	char *words = xstrdup(assigned[_i].words), *at = words;
	struct assignments a = {NULL, 0};
	struct buf text = BUF_INIT(4096);
	struct err err = {""};
	bool last = false;

	for (char *word; (word = strsep(&at, " "));) {
		ck_assert_int_eq(assign_word(&a, word, &err), 0);
		ck_assert_str_eq(strchr(word, '=') + 1, "");
	}
	for (unsigned round = 0; !last; round++) {
		json *parameters = assign_parameters(&a, round, &last);

		ck_assert_int_eq(json_print(parameters, &text), 0);
		json_free(parameters);
	}
	ck_assert_str_eq(buf_cstr(&text), assigned[_i].parameters);
	buf_done(&text);
	assign_done(&a);
	free(words);
}
END_TEST

START_TEST(the_environment_is_asked_for_both_spellings)
{
	struct assignments a = {NULL, 0};
	struct err err = {""};

	setenv("info_note", "lower", 1);
	setenv("LOCATION_U", "upper", 1);
	unsetenv("location_u");
	unsetenv("NET_ETH_0_SWITCH");
	ck_assert_int_eq(assign_environment(&a, "info.note", &err), 0);
	ck_assert_int_eq(assign_environment(&a, "location.u", &err), 0);
	ck_assert_str_eq(a.list[0].value, "lower");
	ck_assert_str_eq(a.list[1].name, "location.u");
	ck_assert_str_eq(a.list[1].value, "upper");
	ck_assert_int_eq(assign_environment(&a, "net.eth-0.switch", &err), -ENOENT);
	ck_assert_str_eq(err.text, "net.eth-0.switch: neither net_eth_0_switch nor "
				   "NET_ETH_0_SWITCH is in the environment");
	assign_done(&a);
}
END_TEST

#define USE_QUOTES ": put the whole value in \"...\", with \\\" for \" and \\\\ for \\"
#define WITHIN	   "quotation mark within a value" USE_QUOTES
#define REPLACE	   ": replace it, or put the value in straight quotes"

static const struct {
	const char *text;
	const char *parameters; /* or NULL */
	const char *why;
} files[] = {
	{"# a comment\npower.psu1.outlet=3 power.psu1.pdu=pdu2\n",
		"{\"power.psu1.outlet\":\"3\",\"power.psu1.pdu\":\"pdu2\"}", NULL},
	{"a=1\n\n  b=2  # behind\nc=3", "{\"a\":\"1\",\"b\":\"2\",\"c\":\"3\"}", NULL},
	{"a=x#y\n", "{\"a\":\"x#y\"}", NULL},
	{"info.note=\"two words # and more\"\n", "{\"info.note\":\"two words # and more\"}", NULL},
	{"a='it is'\\ \"so\\\"\\\\\\n\"", "{\"a\":\"it is so\\\"\\\\\\\\n\"}", NULL},
	{"groups,=x\r\n", "{\"groups\":{\"prepend\":\"x\"}}", NULL},
	{"\xef\xbb\xbf"
	 "a=1\rb=2\r\n",
		"{\"a\":\"1\",\"b\":\"2\"}", NULL},
	{"a=1\nb\n", NULL, ": line 2: 'b' is not of the form ATTRIBUTE=VALUE"},
	{"a = 1\n", NULL,
		": line 1: 'a' is not of the form ATTRIBUTE=VALUE (write ATTRIBUTE=VALUE, without "
		"spaces around '=')"},
	{"a= 1\n", NULL,
		": line 1: '1' is not of the form ATTRIBUTE=VALUE (write ATTRIBUTE=VALUE, without "
		"spaces around '=')"},
	{"a=1\nb='x\n\n", NULL, ": line 2: unbalanced quotation mark"},
	{"a='x\ny'\n", NULL, ": line 1: unbalanced quotation mark"},
	{"a='it'\\''s' 'b=x y' c='it'\"'\"'s' d=it\\'s\\!",
		"{\"a\":\"it's\",\"b\":\"x y\",\"c\":\"it's\",\"d\":\"it's!\"}", NULL},
	{"a=\"O\u2019Hare\" b=\u00fc # it's \u201cso\u201d\\\nc=''",
		"{\"a\":\"O\u2019Hare\",\"b\":\"\u00fc\",\"c\":\"\"}", NULL},
	{"bmcpass=it's\nlocation.u=4\nlocation.room=O'Hare\n", NULL, ": line 1: " WITHIN},
	{"bmcpass=it's location.room=O'Hare\n", NULL, ": line 1: " WITHIN},
	{"a=1\nb=\"x\"y\n", NULL, ": line 2: " WITHIN},
	{"a='it''s'\n", NULL, ": line 1: " WITHIN},
	{"a=x\\ \nb=2\n", NULL, ": line 1: a backslash does not continue a line" USE_QUOTES},
	{"a=b=\"x\"\n", NULL, ": line 1: " WITHIN},
	{"a=x\\\r\nb=2\n", NULL, ": line 1: a backslash does not continue a line" USE_QUOTES},
	{"a=\"x\\\nb=2\"\n", NULL, ": line 1: unbalanced quotation mark"},
	{"bmcuser=CORP\\admin\n", NULL, ": line 1: the backslash would be dropped" USE_QUOTES},
	{"a=\u201cx\u201d\n", NULL, ": line 1: U+201C is a typographic quotation mark" REPLACE},
	{"a=1\u00a0b=2\n", NULL, ": line 1: U+00A0 is a special space" REPLACE},
	{"a=1\nb=2\u200b\n", NULL, ": line 2: U+200B is an invisible character" REPLACE},
	{"a=1\u2028b=2\n", NULL, ": line 1: U+2028 is an invisible character" REPLACE},
	{"a=1\fb=2\n", NULL, ": line 1: U+000C is a control character" REPLACE},
	{"> a=1\n", NULL, ": line 1: '>' is not of the form ATTRIBUTE=VALUE"},
	{"", NULL, ": the file sets no attributes"},
	{"# nothing\n", NULL, ": the file sets no attributes"},
};

START_TEST(a_file_of_assignments_is_read_as_a_shell_would)
{
	char path[] = "/tmp/test_cli_parts.XXXXXX";
	int fd = mkstemp(path);
	struct assignments a = {NULL, 0};
	struct buf text = BUF_INIT(4096);
	struct err err = {""};
	bool last;
	int rc;

	ck_assert_int_eq(
		write(fd, files[_i].text, strlen(files[_i].text)), (ssize_t)strlen(files[_i].text));
	close(fd);
	rc = assign_file(&a, path, &err);
	unlink(path);
	if (files[_i].parameters) {
		json *parameters = assign_parameters(&a, 0, &last);

		ck_assert_msg(rc == 0, "%s", err.text);
		ck_assert_int_eq(json_print(parameters, &text), 0);
		ck_assert_str_eq(buf_cstr(&text), files[_i].parameters);
		json_free(parameters);
	} else {
		ck_assert_int_eq(rc, -EINVAL);
		ck_assert_str_eq(err.text + strlen(path), files[_i].why);
	}
	buf_done(&text);
	assign_done(&a);
}
END_TEST

START_TEST(invitations_are_listed_a_line_each)
{
	json *answer =
		parsed("{\"invitations\":["
		       "{\"name\":\"mgt2\",\"role\":null,\"created\":996400,"
		       "\"expires\":1003600,\"state\":\"pending\"},"
		       "{\"name\":\"mgt3\",\"role\":\"nonvoting\",\"created\":996400,"
		       "\"expires\":1003600,\"state\":\"used\",\"used_by\":\"192.0.2.1\"}]}");
	char *got = NULL;
	size_t len;
	FILE *f = open_memstream(&got, &len);
	struct output *w = output_new(f, false);

	invitations_write(w, answer, 1000000);
	output_free(w);
	fclose(f);
	ck_assert_str_eq(got, "Invitations:\n"
			      "    mgt2: pending, given 1h 0m ago, expires in 1h 0m\n"
			      "    mgt3: used, nonvoting, given 1h 0m ago, by 192.0.2.1\n");
	json_free(answer);
	free(got);
}
END_TEST

START_TEST(the_help_has_each_group_once_and_fits_80_columns)
{
	char *text = NULL;
	size_t len;
	FILE *f;

	for (const struct verb *v = verbs; v->name; v++) {
		ck_assert_msg(v->group != GROUP_NONE, "%s has no group", v->name);
		ck_assert_msg(
			v == verbs || v->group >= v[-1].group, "%s is not with its group", v->name);
	}
	f = open_memstream(&text, &len);
	ck_assert_ptr_nonnull(f);
	verb_help_all(f);
	fclose(f);
	/* the options that follow have a path of any length */
	for (const char *line = text; strstr(line, "Options:"); line = strchr(line, '\n') + 1)
		ck_assert_msg(strcspn(line, "\n") < 80, "too long: %.80s", line);
	free(text);
}
END_TEST

#define ITEM(name)  "{'item':{'href':'" name "'}}"
#define PORT(count) "{'switch':'sw" #count "','port':'1','macsonport':" #count "}"

static const struct {
	bool tables;
	const char *first, *second, *merged; /* frames; ' stands for " */
} merges[] = {
	{false, "{'scanning':false}", "{'scanning':true}", "{'scanning':true}"},
	{false, ITEM("n2/") "," ITEM("n10/"), ITEM("n2/") "," ITEM("n9/"),
		ITEM("n2/") "," ITEM("n9/") "," ITEM("n10/")},
	{false, "", "", ""},
	{false, ITEM("n1/"), "{'item':1},{}", ITEM("n1/")},
	{false, "{'nodename':'','ipaddrs':['old'],'bay':1}", "{'nodename':'n1','ipaddrs':['new']}",
		"{'nodename':'n1','ipaddrs':['new'],'bay':1}"},
	{true, "{'m':{'bay':1},'n':1}", "{'m':[1],'n':null}", "{'m':{'bay':1},'n':1}"},
	{false, "{'ports':[" PORT(90) "," PORT(1) "]}", "{'ports':[" PORT(90) "," PORT(40) "]}",
		"{'ports':[" PORT(90) "," PORT(40) "," PORT(1) "]}"},
	{true, "{'m':[['a']]}", "{'m':[['b'],['a']]}", "{'m':[['a'],['b']]}"},
};

static json *answer_of(const char *frames)
{
	CLEANUP(freep) char *text = xasprintf("[%s]", frames);

	for (char *p = text; (p = strchr(p, '\''));)
		*p = '"';
	return parsed(text);
}

START_TEST(answers_of_members_are_merged)
{
	CLEANUP(json_freep) json *answers = json_new_object();
	CLEANUP(json_freep) json *expected = answer_of(merges[_i].merged);
	CLEANUP(json_freep) json *merged = NULL;
	CLEANUP(buf_done) struct buf text = BUF_INIT(1024);

	json_set(answers, "mgt1", answer_of(merges[_i].first));
	json_set(answers, "mgt2", answer_of(merges[_i].second));
	json_set(answers, "mgt3", all_new_error(ALL_NOT_FOUND, "not found"));
	merged = all_merge(answers, merges[_i].tables);
	ck_assert_int_eq(json_print(merged, &text), 0);
	ck_assert_msg(json_equal(merged, expected), "%s", buf_cstr(&text));
}
END_TEST

static const struct {
	const char *path, *by_mac, *device;
	bool by_id, filtered;
} device_paths[] = {
	{"/discovery/by-id/", "/discovery/by-mac/", NULL, true},
	{"discovery//by-mac", "/discovery/by-mac/"},
	{"/discovery/by-id/10.0.0.1", "/discovery/by-mac/10.0.0.1", "10.0.0.1", true},
	{"/discovery/by-type/t/by-id/02:03/", "/discovery/by-type/t/by-mac/02:03", "02:03", true,
		true},
	{"/discovery/by-node/by-id/by-mac/", "/discovery/by-node/by-id/by-mac/", NULL, false, true},
	{"/discovery/by-node/by-id"},
	{"/discovery/by-id/02:03/more"},
	{"/discovery/by-identity/"},
	{"/discovery/"},
	{"/networking/macs/by-mac/02:03"},
	{""},
};

START_TEST(a_path_names_devices_by_id_or_by_mac)
{
	CLEANUP(all_path_done) struct all_path path = all_path_parse(device_paths[_i].path);
	CLEANUP(freep) char *by_mac = path.filter ? all_path_by_mac(&path) : NULL;

	ck_assert_pstr_eq(by_mac, device_paths[_i].by_mac);
	ck_assert_pstr_eq(path.device, device_paths[_i].device);
	ck_assert_int_eq(path.by_id, device_paths[_i].by_id);
	ck_assert_int_eq(path.filtered, device_paths[_i].filtered);
}
END_TEST

#define TEN_TIMES(text) text text text text text text text text text text

#define YAML_NOTE "nodes:\n  n1:\n    info.note:\n"

static const struct {
	const char *text, *why;
} bad_yaml[] = {
	{"nodes: [\n", "invalid YAML on line 2"},
	{"a: &a [*a]\n", "aliases"},
	{"a: " TEN_TIMES(TEN_TIMES("[")), "deep nesting"},
	{"[1]", "expected an object, found an array"},
	{"? [a]\n: b\n", "a key is not a string"},
	{"", "expected an object"},
	{YAML_NOTE "      value:\u00a0a\n", "line 4: U+00A0 is a special space: replace it"},
	{YAML_NOTE "      value:\u202f'1'\n", "line 4: U+202F is a special space"},
	{YAML_NOTE "      value: \u200ba\n", "line 4: U+200B is an invisible character"},
	{YAML_NOTE "      value: a\u3000\n", "line 4: U+3000 is a special space"},
	{YAML_NOTE "      value: \u20181\u2019\n", "line 4: U+2018 is a typographic"},
	{YAML_NOTE "      value\ufeff: a\n", "line 4: U+FEFF is an invisible character"},
	{YAML_NOTE "\u00a0     value: a\n", "line 4: U+00A0 is a special space"},
	{YAML_NOTE "      value: a\n       \u00a0b\n", "lines 4 to 5: U+00A0"},
	{YAML_NOTE "      value:a\n", "line 4: a space is missing after 'value:'"},
	{"nodes:\n  n1:\n    groups:\n    -\u00a0a\n", "a simple key on line 4"},
};

static const struct {
	const char *one, *other;
	bool refused;
} two_files[] = {
	{"main.json", "main.yaml", true},
	{"keys.json", "keys.yaml", true},
	{"globals.json", "globals.yaml", true},
	{"collective.json", "collective.yaml", true},
	{"main.json", "collective-config.json", true},
	{"main.yaml", "some-nodes.json", true},
	{"collective-config.json", "collective-config.yaml", true},
	{"collective-config.json", "some-nodes.json", true},
	{"main.json", "keys.yaml", false},
	{"main.yaml", "globals.json", false},
};

START_TEST(a_restore_does_not_choose_between_two_files)
{
	const char *const names[] = {two_files[_i].one, two_files[_i].other};
	CLEANUP(freep) char *both = xasprintf("has both %s and %s:", names[0], names[1]);
	CLEANUP(restore_files_done) struct restore_files backup = {0};
	char *folder = test_folder_new();
	struct err err = {""};
	int rc;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		static const char text[] = "{\"nodes\": {}}";
		CLEANUP(freep) char *path = file_join(folder, names[i]);

		ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), 0600, NULL), 0);
	}
	rc = restore_files_read(&backup, folder, &err);
	test_folder_remove(folder);
	ck_assert_int_eq(rc, two_files[_i].refused ? -EINVAL : 0);
	ck_assert_msg(rc == 0 || strstr(err.text, both), "%s", err.text);
}
END_TEST

START_TEST(yaml_that_cannot_be_read_is_refused)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *path = file_join(folder, "main.yaml");
	CLEANUP(freep) char *prefix = xasprintf("%s: ", path);
	CLEANUP(restore_files_done) struct restore_files backup = {0};
	struct err err = {""};
	FILE *f = fopen(path, "w");
	int rc;

	ck_assert_ptr_nonnull(f);
	fputs(bad_yaml[_i].text, f);
	fclose(f);
	rc = restore_files_read(&backup, folder, &err);
	test_folder_remove(folder);
	ck_assert_int_eq(rc, -EINVAL);
	ck_assert_msg(text_starts(err.text, prefix) && strstr(err.text, bad_yaml[_i].why), "%s",
		err.text);
}
END_TEST

static const struct {
	const char *written, *value;
} yaml_values[] = {
	{"'a\u00a0b'", "a\u00a0b"},
	{"\"a\\_b\"", "a\u00a0b"},
	{"|-\n        \u201ca\u201d", "\u201ca\u201d"},
	{"K\u00f6ln\tS\u00fcd # a\u00a0comment", "K\u00f6ln\tS\u00fcd"},
	{"value:a", "value:a"},
};

START_TEST(yaml_keeps_the_characters_that_are_meant)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *path = file_join(folder, "main.yaml");
	CLEANUP(freep)
	char *text = xasprintf(YAML_NOTE "      value: %s\n", yaml_values[_i].written);
	CLEANUP(restore_files_done) struct restore_files backup = {};
	struct err err = {""};
	const json *note;
	int rc;

	ck_assert_int_eq(file_replace(path, text, strlen(text), 0600, NULL), 0);
	rc = restore_files_read(&backup, folder, &err);
	test_folder_remove(folder);
	ck_assert_msg(rc == 0, "%s", err.text);
	note = json_get(json_get(json_get(backup.main, "nodes"), "n1"), "info.note");
	ck_assert_str_eq(json_text(json_get(note, "value")), yaml_values[_i].value);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cli_parts");
	TCase *names = tcase_create("names");
	TCase *texts = tcase_create("values");
	TCase *assign = tcase_create("assign");

	tcase_add_loop_test(
		names, words_are_shell_patterns_and_match_names_below, 0, ARRAY_SIZE(asked_for));
	tcase_add_test(names, a_hostile_pattern_takes_no_long_time);
	tcase_add_loop_test(names, words_that_match_nothing_are_reported, 0, ARRAY_SIZE(missing));
	tcase_add_test(names, many_objects_are_distinguished);
	tcase_add_loop_test(
		texts, values_are_printed_as_upstream_prints_them, 0, ARRAY_SIZE(values));
	tcase_add_test(texts, a_line_that_does_not_fit_is_an_error);
	tcase_add_test(texts, the_help_has_each_group_once_and_fits_80_columns);
	tcase_add_test(texts, invitations_are_listed_a_line_each);
	tcase_add_loop_test(assign, assignments_become_parameters, 0, ARRAY_SIZE(assigned));
	tcase_add_test(assign, the_environment_is_asked_for_both_spellings);
	tcase_add_loop_test(
		assign, a_file_of_assignments_is_read_as_a_shell_would, 0, ARRAY_SIZE(files));
	tcase_add_loop_test(texts, answers_of_members_are_merged, 0, ARRAY_SIZE(merges));
	tcase_add_loop_test(
		texts, a_path_names_devices_by_id_or_by_mac, 0, ARRAY_SIZE(device_paths));
	tcase_add_loop_test(
		texts, a_restore_does_not_choose_between_two_files, 0, ARRAY_SIZE(two_files));
	tcase_add_loop_test(texts, yaml_that_cannot_be_read_is_refused, 0, ARRAY_SIZE(bad_yaml));
	tcase_add_loop_test(
		texts, yaml_keeps_the_characters_that_are_meant, 0, ARRAY_SIZE(yaml_values));
	suite_add_tcase(s, names);
	suite_add_tcase(s, texts);
	suite_add_tcase(s, assign);
	return s;
}

SUITE_MAIN_STATELESS(suite)
