/*
 * collective status: the screen, and the command with a fake agent.
 */
#include "config.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/frame/output.h"
#include "cli/frame/verb.h"
#include "cli/status/show_attention.h"
#include "cli/status/status_screen.h"
#include "tests/unit/cli/cli_agent.h"

#define NOW 1000000

static json *new_answer(const char *verdict, const char *summary)
{
	json *answer = json_new_object();

	json_set_str(answer, "verdict", verdict);
	json_set_str(answer, "summary", summary);
	json_set(answer, "members", json_new_array());
	json_set(answer, "findings", json_new_array());
	return answer;
}

/* etcd NULL: it is no voter. */
static json *add_member(json *answer, int number, const char *state, const char *etcd, int nodes)
{
	json *m = json_add((json *)json_at(answer, "members"), json_new_object());
	CLEANUP(freep) char *name = xasprintf("mgt%d", number);
	CLEANUP(freep) char *address = xasprintf("10.0.0.%d", number);

	json_set_str(m, "name", name);
	json_set_str(m, "address", address);
	json_set_str(m, "state", state);
	json_set_number(m, "since", NOW - 250);
	json_set_str(m, "etcd_role", etcd ? "voter" : "none");
	json_set_str(m, "etcd_state", etcd ? etcd : "");
	json_set_number(m, "nodes", nodes);
	json_set_str(m, "confluent", nodes ? "3.15.6" : "");
	json_set_str(m, "version", "0.3.0");
	return m;
}

static json *add_finding(json *answer, const char *level, const char *text, const char *remedy)
{
	json *f = json_add((json *)json_at(answer, "findings"), json_new_object());

	json_set_str(f, "level", level);
	json_set_str(f, "text", text);
	json_set_str(f, "remedy", remedy);
	return f;
}

static char *screen_of(const json *answer, struct status_screen screen)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	screen.rows = screen.rows ? screen.rows : 24;
	screen.columns = screen.columns ? screen.columns : 80;
	screen.now = NOW;
	status_screen_print(out, answer, &screen);
	fclose(out);
	return text;
}

/* On a terminal of 80 columns. */
static size_t count_lines(const char *text)
{
	size_t n = 0;

	for (size_t len; *text; text += len + 1) {
		len = strcspn(text, "\n");
		n += len ? (len + 79) / 80 : 1;
	}
	return n;
}

static json *degraded(void)
{
	json *answer = new_answer("degraded", "it can lose no further server");

	add_member(answer, 1, "leader", "in sync", 1000);
	add_member(answer, 2, "active", "in sync", 1000);
	add_member(answer, 3, "offline", "down", 0);
	json_set_str(add_finding(answer, "warning", "mgt3 is offline since 09:14", "Start it"),
		"id", "offline");
	return answer;
}

static const struct {
	const char *finding, *rest, *headline;
	bool names_first;
} headlines[] = {
	{"mgt2 needs units that are masked: a.socket", "", "mgt2 needs units that are masked"},
	{"mgt2: 1 hook has failed: status 3", "", "on mgt2, 1 hook has failed"},
	{"2 members (a, b): /var is read-only", "", "on 2 members (a, b), /var is read-only", true},
	{"2 members are offline: a, b", "; and so on", "2 members are offline; and so on"},
	{"mgt2 is being drained (by root: fan)", "", "mgt2 is being drained (by root: fan)"},
};

START_TEST(the_headline_leaves_details_to_the_finding)
{
	CLEANUP(freep) char *summary = xasprintf("%s%s", headlines[_i].finding, headlines[_i].rest);
	CLEANUP(freep)
	char *wanted = xasprintf("Collective is DEGRADED: %s\n\nwarning  %s [?]\n",
		headlines[_i].headline, headlines[_i].finding);
	CLEANUP(json_freep) json *answer = new_answer("degraded", summary);
	CLEANUP(freep) char *text = NULL;

	json_set_bool(add_finding(answer, "warning", headlines[_i].finding, ""), "names_first",
		headlines[_i].names_first);
	text = screen_of(answer, (struct status_screen){0});
	ck_assert_str_eq(text, wanted);
}
END_TEST

START_TEST(the_screen_has_verdict_members_and_findings)
{
	CLEANUP(json_freep) json *answer = degraded();
	CLEANUP(freep) char *text = screen_of(answer, (struct status_screen){0});
	CLEANUP(freep) char *coloured = screen_of(answer, (struct status_screen){.colour = true});

	ck_assert_str_eq(text,
		"Collective is DEGRADED: it can lose no further server\n"
		"\n"
		"MEMBER  ADDRESS   STATE          ETCD            NODES  CONFLUENT  VERSION\n"
		"mgt1    10.0.0.1  leader         voter, in sync   1000  3.15.6     0.3.0\n"
		"mgt2    10.0.0.2  active         voter, in sync   1000  3.15.6     0.3.0\n"
		"mgt3    10.0.0.3  offline 4 min  voter, DOWN         0  -          0.3.0\n"
		"\n"
		"warning  mgt3 is offline since 09:14. Start it [offline]\n");
	ck_assert_ptr_nonnull(strstr(coloured, "is \033[1;33mDEGRADED\033[0m: it"));
	ck_assert_ptr_nonnull(strstr(coloured, "  \033[1;31mvoter, DOWN\033[0m         0  -"));
}
END_TEST

static void assert_fits(int members, int findings)
{
	CLEANUP(json_freep) json *answer = new_answer("critical", "x");
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *all = NULL;

	for (int i = 1; i <= members; i++)
		add_member(answer, i, i == members ? "offline" : "active", NULL, 10);
	for (int i = 0; i < findings; i++) {
		CLEANUP(freep) char *sentence = xasprintf("%*d", i % 3 ? 10 : 100, i);

		add_finding(answer, i ? "warning" : "critical", sentence, "");
	}
	text = screen_of(answer, (struct status_screen){0});
	all = screen_of(answer, (struct status_screen){.all = true});
	ck_assert_msg(count_lines(text) <= 23, "%s", text);
	ck_assert_msg(!members || strstr(text, "offline 4 min"), "%s", text);
	ck_assert_msg(!findings || strstr(text, "\ncritical "), "%s", text);
	ck_assert_msg(!strstr(all, "--all"), "%s", all);
	ck_assert_msg(strstr(text, "--all") || strcmp(text, all) == 0, "%s", text);
}

START_TEST(any_number_of_members_and_findings_fits)
{
	for (int members = 0; members <= 60; members += members < 22 ? 1 : 19) {
		for (int findings = 0; findings <= 22; findings++)
			assert_fits(members, findings);
	}
}
END_TEST

START_TEST(members_that_need_no_attention_are_only_counted)
{
	CLEANUP(json_freep) json *answer = new_answer("degraded", "x");
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *tall = NULL;

	for (int i = 1; i <= 57; i++)
		add_member(answer, i, "active", NULL, 10);
	add_member(answer, 58, "leader", NULL, 10);
	add_member(answer, 59, "active", "behind", 10);
	json_set_bool(add_member(answer, 60, "active", NULL, 0), "draining", true);
	for (int i = 0; i < 30; i++)
		json_set_str(add_finding(answer, "warning", "w", "r"), "member", "mgt44");
	json_set_bool(add_finding(answer, "warning", "accepted", ""), "silenced", true);
	text = screen_of(answer, (struct status_screen){0});
	ck_assert_msg(strstr(text, "\nmgt44 ") && strstr(text, "leader") &&
			      strstr(text, "voter, behind") && strstr(text, "active, draining") &&
			      strstr(text, "\nand 53 more members: 53 active, 530 nodes (") &&
			      strstr(text, "\nand 20 more findings; 1 finding is silenced (") &&
			      !strstr(text, "accepted"),
		"%s", text);
	tall = screen_of(answer, (struct status_screen){.rows = 100});
	ck_assert_msg(!strstr(tall, " more "), "%s", tall);
}
END_TEST

START_TEST(no_critical_finding_is_left_out)
{
	CLEANUP(json_freep) json *answer = degraded();
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *line = NULL;
	size_t len;
	FILE *out = open_memstream(&line, &len);

	json_remove(answer, "findings");
	json_set(answer, "findings", json_new_array());
	for (int i = 1; i <= 35; i++) {
		CLEANUP(freep) char *sentence = xasprintf("number %d", i);

		json_set_str(add_finding(answer, i <= 30 ? "critical" : "warning", sentence, ""),
			"id", "same");
	}
	text = screen_of(answer, (struct status_screen){0});
	ck_assert_msg(strstr(text, "\ncritical number 30 [same]\nand 5 more findings (") &&
			      !strstr(text, "more members"),
		"%s", text);
	show_attention_check(out, answer, NULL);
	fclose(out);
	ck_assert_msg(
		strstr(line, "; number 30; ") && strstr(line, "(and 2 more like"), "%s", line);
}
END_TEST

START_TEST(control_characters_stay_text)
{
	CLEANUP(json_freep) json *answer = new_answer("\033[2J", "a\nb");
	json *member = add_member(answer, 1, "x\033[H", "\r", 1);
	CLEANUP(freep) char *text = NULL;

	json_replace_str(member, "name", "m\033]0;t\a");
	json_replace_str(member, "confluent",
		"\xc2\x9b"
		"1m");
	add_finding(answer, "\033c", "one\ntwo", "\033[31m");
	text = screen_of(answer, (struct status_screen){0});
	ck_assert_msg(!strpbrk(text, "\033\r\a\x9b") && count_lines(text) == 6, "%s", text);
	ck_assert_ptr_nonnull(strstr(text, "Collective is CRITICAL: a?b\n"));
}
END_TEST

#define SAY(object) "{\"collective\":" object "}"
#define FRESH	    SAY("{\"operation\":\"status\",\"fresh\":true}")
#define STATUS	    SAY("{\"operation\":\"status\"}")
#define CAN_STOP(n) SAY("{\"operation\":\"can_stop\",\"members\":[" n "]}")
#define CHECK(n)    SAY("{\"operation\":\"check\",\"timeout\":" n "}")
#define CHECKED	    "{\"ok\":true,\"tests\":[]}"
#define NOTICES                                                                                    \
	"{\"verdict\":\"ok\",\"findings\":[{\"level\":\"notice\"},{\"level\":\"warning\","         \
	"\"silenced\":true}]}"
#define BEHIND                                                                                     \
	"{\"verdict\":\"ok\",\"members\":[{\"name\":\"a\",\"etcd_role\":\"voter\",\"etcd_state\":" \
	"\"behind\"}]}"

static const struct {
	const char *line, *request, *answer;
	int rc;
	const char *out, *err;
} talks[] = {
	{"check --json --timeout 1m", CHECK("60"), SAY(CHECKED), CLI_OK, CHECKED "\n", ""},
	{"check --json --timeout 120", CHECK("120"), SAY(CHECKED), CLI_OK, CHECKED "\n", ""},
	{"check --json --timeout 5500ms", CHECK("6"), SAY(CHECKED), CLI_OK, CHECKED "\n", ""},
	{"status", STATUS, SAY("{\"verdict\":\"critical\",\"summary\":\"no quorum\"}"), CLI_OK,
		"Collective is CRITICAL: no quorum\n", ""},
	{"status --json", STATUS, SAY("{\"verdict\":\"ok\",\"later\":1}"), CLI_OK,
		"{\"verdict\":\"ok\",\"later\":1}\n", ""},
	{"status", STATUS, SAY("{\"verdict\":\"ok\",\"members\":3,\"findings\":[7]}"), CLI_OK,
		"Collective is OK\n\n?        ? [?]\n", ""},
	{"status", STATUS, SAY("{}"), CLI_FAILED, "",
		"unexpected answer from collectived: 'verdict' is missing\n"},
	{"status --wait --json", FRESH, SAY(NOTICES), CLI_OK, NOTICES "\n", ""},
	{"status --wait --timeout 0 --json", FRESH, SAY(BEHIND), CLI_FAILED, BEHIND "\n",
		"Timed out while waiting for the collective:\n    the voter on a is not in sync "
		"(behind)\n"},
	{"status --can-stop a", CAN_STOP("\"a\""),
		SAY("{\"can_stop\":true,\"members\":[\"a\"],\"notes\":[\"fine\"]}"), CLI_OK,
		"a can be stopped:\n    fine\n", ""},
	{"status --can-stop a,b c", CAN_STOP("\"a\",\"b\",\"c\""),
		SAY("{\"can_stop\":false,\"members\":[\"a\",\"b\"],\"reasons\":[{\"text\":"
		    "\"x\\u001b\"}]}"),
		CLI_FAILED, "a, b cannot be stopped together:\n    x?\n", ""},
	{"status --can-stop a --json", CAN_STOP("\"a\""), SAY("{\"can_stop\":false}"), CLI_FAILED,
		"{\"can_stop\":false}\n", ""},
	{"status --can-stop a", CAN_STOP("\"a\""), SAY("{}"), CLI_FAILED, "",
		"unexpected answer from collectived: 'can_stop' is missing\n"},
};

START_TEST(the_command_sends_its_request_and_prints_the_answer)
{
	const struct script s = {GOOD, PASSED, talks[_i].answer};

	fake_agent_start(&s);
	run_command(talks[_i].line, "");
	ck_assert_str_eq(fake_agent.err, talks[_i].err);
	ck_assert_str_eq(fake_agent.out, talks[_i].out);
	ck_assert_int_eq(fake_agent.rc, talks[_i].rc);
	fake_agent_expect(talks[_i].request);
	fake_agent_stop();
}
END_TEST

static const char *const wrong[] = {"status mgt1", "status --can-stop", "status --can-stop ,",
	"status --timeout 5", "status --ignore paused", "status --wait --timeout soon",
	"status --wait --ignore pause", "status --wait --can-stop a", "drain a --timeout 5"};

START_TEST(names_and_the_option_need_each_other)
{
	const struct script s = {GOOD, PASSED, SAY("{\"can_stop\":true,\"verdict\":\"ok\"}")};

	fake_agent_start(&s);
	run_command(wrong[_i], "");
	ck_assert_int_eq(fake_agent.rc, CLI_USAGE);
	fake_agent_stop();
}
END_TEST

START_TEST(the_address_of_etcd_is_shown_where_it_is_another_one)
{
	CLEANUP(json_freep) json *answer = json_new_object();
	CLEANUP(freep) char *text = NULL;

	json_set(answer, "members", json_new_array());
	json_set_str(add_member(answer, 1, "leader", "in sync", 0), "etcd_address", "fd00::1");
	json_set_str(add_member(answer, 2, "active", "in sync", 0), "etcd_address", "10.0.0.2");
	text = screen_of(answer, (struct status_screen){0});
	ck_assert_ptr_nonnull(strstr(text, "mgt1    10.0.0.1, etcd fd00::1  leader"));
	ck_assert_ptr_nonnull(strstr(text, "mgt2    10.0.0.2                active"));
}
END_TEST

static const struct {
	const char *before, *command, *after;
} remedies[] = {
	{"When it is ready for nodes: ", "collective undrain mgt3", ""},
	{"", "collective show -v", " on mgt1 has its output"},
	{"Correct the file, then: ", "collectived -t && systemctl reload collectived", ""},
	{"On mgt1: ", "osdeploy initialize -u -s -a -t -p,", " and restart the web server"},
	{"Run ", "collective on mgt2 nodediscover list", ""},
	{"Run ", "collective pause --reason \"work, in rack 1\"", " there"},
	{"Repeat ", "'collective hardware enable'", " so that nodes can be deployed"},
	{"See the list ", "(collective nodes --unmanaged)", ""},
	{"Run: ", "confetty set /uuid uuid=$(cat /var/lib/confluent/public/site/confluent_uuid)",
		""},
};

START_TEST(a_command_is_whole_at_any_width)
{
	const char *command = remedies[_i].command;
	CLEANUP(json_freep) json *answer = new_answer("ok", "");
	CLEANUP(freep)
	char *remedy = xasprintf("%s%s%s", remedies[_i].before, command, remedies[_i].after);

	add_finding(answer, "warning", "the collective has a member that needs attention", remedy);
	for (size_t columns = 1; columns < 160; columns++) {
		const struct status_screen screen = {.columns = columns, .wrap = true};
		CLEANUP(freep) char *text = screen_of(answer, screen);
		const char *line = strstr(text, command);

		ck_assert_msg(line, "%zu columns:\n%s", columns, text);
		while (line[-1] != '\n')
			line--;
		ck_assert_msg(strcspn(line, "\n") <= MAX(columns, strlen(command)),
			"%zu columns:\n%s", columns, text);
	}
}
END_TEST

START_TEST(wrapped_findings_fit_on_the_screen)
{
	CLEANUP(json_freep) json *answer = degraded();
	CLEANUP(freep) char *remedy = xasprintf("Run collective restore %060d there", 1);
	CLEANUP(freep) char *text = NULL;

	for (int i = 0; i < 20; i++)
		add_finding(answer, "warning", "a cache was saved", remedy);
	text = screen_of(answer, (struct status_screen){.wrap = true});
	ck_assert_uint_le(count_lines(text), 23);
}
END_TEST

START_TEST(a_terminal_gets_remedies_wrapped_and_other_lines_unchanged)
{
	const struct winsize size = {.ws_row = 24, .ws_col = 30};
	int master = posix_openpt(O_RDWR | O_NOCTTY);
	char got[256] = "";
	size_t len = 0;
	ssize_t n;
	FILE *out;

	ck_assert(master >= 0 && unlockpt(master) == 0 && ioctl(master, TIOCSWINSZ, &size) == 0);
	out = fdopen(open(ptsname(master), O_WRONLY | O_NOCTTY), "w");
	ck_assert_ptr_nonnull(out);
	output_line(out, "  not running: systemctl start collectived");
	output_line(out, "the collective has no command in this line");
	fclose(out);
	while ((n = read(master, got + len, sizeof(got) - 1 - len)) > 0)
		len += (size_t)n;
	close(master);
	ck_assert_str_eq(got, "  not running:\r\n  systemctl start collectived\r\n"
			      "the collective has no command in this line\r\n");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cli_status");
	TCase *t = tcase_create("status");

	tcase_add_test(t, the_screen_has_verdict_members_and_findings);
	tcase_add_loop_test(
		t, the_headline_leaves_details_to_the_finding, 0, ARRAY_SIZE(headlines));
	tcase_add_test(t, any_number_of_members_and_findings_fits);
	tcase_add_test(t, members_that_need_no_attention_are_only_counted);
	tcase_add_test(t, no_critical_finding_is_left_out);
	tcase_add_test(t, control_characters_stay_text);
	tcase_add_loop_test(
		t, the_command_sends_its_request_and_prints_the_answer, 0, ARRAY_SIZE(talks));
	tcase_add_loop_test(t, names_and_the_option_need_each_other, 0, ARRAY_SIZE(wrong));
	tcase_add_test(t, the_address_of_etcd_is_shown_where_it_is_another_one);
	tcase_add_loop_test(t, a_command_is_whole_at_any_width, 0, ARRAY_SIZE(remedies));
	tcase_add_test(t, wrapped_findings_fit_on_the_screen);
	tcase_add_test(t, a_terminal_gets_remedies_wrapped_and_other_lines_unchanged);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
