/*
 * Parts of a command line that are checked without the agent: abbreviated options, a noderange that the shell has
 * replaced, and another server in CONFLUENT_HOST.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/frame/verb.h"
#include "cli/nodes/typed.h"
#include "tests/lib/suite.h"

START_TEST(an_abbreviated_option_must_be_unambiguous)
{
	static const struct verb verb = {
		.name = "v", .options = {{0, "merge"}, {0, "message"}, {0, "me"}, {0, "sockets"}}};
	static const struct {
		char word[16];
		const char *why; /* NULL: it is unambiguous */
	} words[] = {
		{"--mer", NULL},
		{"--me", NULL},
		{"--sockets", NULL},
		{"--socke", "option '--socke' is ambiguous: --sockets, --socket"},
		{"--mx", "unknown option '--mx'"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		char word[16], *argv[] = {word};
		struct err err = {""};
		struct call call = {NULL};

		memcpy(word, words[i].word, sizeof(word));
		ck_assert_int_eq(
			verb_parse(&verb, 1, argv, &call, &err), words[i].why ? -EINVAL : 0);
		ck_assert_msg(
			strstr(err.text, words[i].why ? words[i].why : "") != NULL, "%s", err.text);
		call_done(&call);
	}
}
END_TEST

/* Typed lines after which a command has the argument "dn2", and there is a file of that name. */
static const struct {
	const char *line;
	const char *
		told; /* the error; NULL: the shell has not replaced a noderange, or that is not known */
} lines[] = {
	{"  501  noderemove dn[22-23]", "shell expanded dn[22-23]: write 'dn[22-23]'"},
	{"cd x && noderemove -m 5 dn? | cat", "shell expanded dn?"},
	{"noderemove\tdn\"[22-23]\"*", NULL},
	{"/usr/bin/noderemove d*", "expanded d*"},
	{"noderemove dn2; noderemove dn[22-23]", "expanded dn[22-23]"},
	{"noderemove dn[13-14]", NULL},
	{"noderemove dn2", NULL},
	{"noderemove 'dn[22-23]'", NULL},
	{"noderemove dn\\[22-23]", NULL},
	{"ls dn[22-23]; noderemove dn2", NULL},
	{"noderemove dn2 >dn[22-23]", NULL},
	{"noderemove 2>&1 dn[22-23]", "expanded dn[22-23]"},
	{"nodelist dn[22-23]", NULL},
	{"for i in d*; do noderemove $i; done", "may have expanded $i: write \"$i\""},
	{"for i in d*; do noderemove \"$i\"; done", NULL},
	{"noderemove `cat list`", "may have expanded `cat"},
	{"noderemove dn2 $options", NULL},
	{"noderemove 'dn2", NULL},
	{"", NULL},
	{"for i in dn1 dn2; do noderemove $i; done", NULL},
	{"ls dn2; noderemove $i", "may have expanded $i"},
};

START_TEST(a_noderange_that_the_shell_has_replaced_is_detected)
{
	struct err err = {""};
	bool replaced = typed_check(lines[_i].line, NULL, "noderemove", "dn2", &err) < 0;

	ck_assert_msg(replaced == (lines[_i].told != NULL), "%s: %s", lines[_i].line, err.text);
	if (replaced)
		ck_assert_msg(strstr(err.text, lines[_i].told) != NULL, "%s", err.text);
}
END_TEST

/* The same at a prompt, where the shell also passes the command that it runs. */
static const struct {
	const char *line, *command;
	const char *error; /* NULL: the argument is accepted */
} prompts[] = {
	{"  7  noderemove dn2", "noderemove dn2", NULL},
	{"  7  retire", "noderemove dn[22-23]", "shell expanded dn[22-23]"},
	{"  7  nodelist dn2", "noderemove dn[22-23]", "shell expanded dn[22-23]"},
	{"  7  retire", "noderemove", "in another folder"},
	{"  7  ls", "noderemove dn2", "in another folder"},
	{"  7  retire dn2", "noderemove $1", NULL},
	{"  7  retire dn22", "noderemove $1", "in another folder"},
	{"  7  retire dn[22-23]", "noderemove \"$1\"", "in another folder"},
	{"  7  a=(dn2); retire", "noderemove $a", "in another folder"},
	{"  7  for i in dn1 dn2; do noderemove $i; done", "noderemove $i", NULL},
	{"  7  for i in d*; do noderemove \"$i\"; done", "noderemove \"$i\"", "in another folder"},
	{"  7  noderemove $EXPORTED", "noderemove $EXPORTED", NULL},
	{"  7  noderemove \"$other\"", "noderemove \"$other\"", "in another folder"},
	{"end;noderemove $i;foreach i (dn2 dn3);", "noderemove", NULL},
	{"  7  for i in $(noderemove dn2); do :; done", "noderemove dn2", NULL},
	{"  7  a=\"$(echo $(noderemove dn2))\"", "noderemove dn2", NULL},
	{"  7  a=$(retire dn[22-23])", "noderemove $1", "in another folder"},
	{"", "noderemove dn2", NULL},
	{"", "noderemove $i", "in another folder"},
	{"  7  collective on mgt2 ./script", "collective on mgt2 ./script", NULL},
};

START_TEST(at_a_prompt_the_line_must_have_the_argument)
{
	const char *error = prompts[_i].error;
	struct err err = {""};
	int rc;

	ck_assert_int_eq(setenv("EXPORTED", "dn2", 1), 0);
	rc = typed_check(prompts[_i].line, prompts[_i].command, "noderemove", "dn2", &err);
	ck_assert_msg(rc == (error ? -EINVAL : 0), "%s: %s", prompts[_i].line, err.text);
	if (error)
		ck_assert_msg(strstr(err.text, error) != NULL, "%s", err.text);
}
END_TEST

static const char *const commands[][3] = {
	{"nodelist"}, {"collective", "show"}, {"noderemove", "n1"}, {"collective", "claim", "n1"}};

START_TEST(another_server_is_not_mistaken_for_this_one)
{
	char words[3][16] = {"", "", ""}, *argv[3], *said = NULL;
	FILE *out = tmpfile(), *err;
	size_t len;
	int argc = 0;

	for (; argc < 3 && commands[_i][argc]; argc++) {
		memcpy(words[argc], commands[_i][argc], strlen(commands[_i][argc]));
		argv[argc] = words[argc];
	}
	err = open_memstream(&said, &len);
	ck_assert_int_eq(cli_run(argc, argv, "some.host", stdin, out, err), CLI_FAILED);
	ck_assert_int_eq(ftell(out), 0);
	fclose(out);
	fclose(err);
	ck_assert_msg(strstr(said, "CONFLUENT_HOST names another server (some.host)") != NULL, "%s",
		said);
	free(said);
}
END_TEST

START_TEST(a_server_knows_its_own_name)
{
	static const char *const domains[] = {"", ".example.org"};
	/* the list is read only if the host was recognized, and before the socket is opened */
	char name[] = "nodelist", list[] = "@/nonexistent/list", *argv[] = {name, list};
	char host[300] = "", *said = NULL;
	FILE *err;
	size_t len;

	ck_assert_int_eq(gethostname(host, 250), 0);
	host[strcspn(host, ".")] = '\0';
	strcat(host, domains[_i]);
	err = open_memstream(&said, &len);
	ck_assert_int_eq(cli_run(2, argv, host, stdin, stdout, err), CLI_FAILED);
	fclose(err);
	ck_assert_msg(strstr(said, "/nonexistent/list: No such file") != NULL, "%s", said);
	free(said);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cli target");
	TCase *t = tcase_create("lines");

	tcase_add_test(t, an_abbreviated_option_must_be_unambiguous);
	tcase_add_loop_test(
		t, a_noderange_that_the_shell_has_replaced_is_detected, 0, ARRAY_SIZE(lines));
	tcase_add_loop_test(t, at_a_prompt_the_line_must_have_the_argument, 0, ARRAY_SIZE(prompts));
	tcase_add_loop_test(
		t, another_server_is_not_mistaken_for_this_one, 0, ARRAY_SIZE(commands));
	tcase_add_loop_test(t, a_server_knows_its_own_name, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
