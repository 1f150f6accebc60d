#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "events/event.h"
#include "events/hooks_find.h"
#include "events/hooks_results.h"
#include "tests/lib/suite.h"

/* ---- finding programs ---- */

static char *root;
static struct hooks_programs programs;

static void setup(void)
{
	char template[] = "/tmp/hooks-XXXXXX";
	char *created = mkdtemp(template);

	ck_assert_ptr_nonnull(created);
	root = realpath(created, NULL);
	ck_assert_ptr_nonnull(root);
}

static void teardown(void)
{
	CLEANUP(freep) char *command = xasprintf("rm -rf '%s'", root);

	hooks_programs_done(&programs);
	ck_assert_int_eq(system(command), 0);
	free(root);
}

static void make_folder(const char *name, mode_t mode)
{
	CLEANUP(freep) char *path = file_join(root, name);

	ck_assert_int_eq(mkdir(path, 0700), 0);
	ck_assert_int_eq(chmod(path, mode), 0);
}

static void make(const char *name, mode_t mode)
{
	CLEANUP(freep) char *path = file_join(root, name);
	int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0700);

	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(fchmod(fd, mode), 0);
	close(fd);
}

/* The names of the programs that are found, like "leader a b"; '-' for each refused one. */
static const char *found(const char *event)
{
	static char text[4096];
	struct buf line = BUF_INIT(sizeof(text) - 1);

	hooks_programs_done(&programs);
	hooks_find(root, event, &programs);
	for (size_t i = 0; i < programs.n; i++)
		ck_assert_int_eq(buf_printf(&line, "%s ", programs.paths[i] + strlen(root) + 1), 0);
	for (size_t i = 0; i < programs.n_refused; i++)
		ck_assert_int_eq(buf_str(&line, "-"), 0);
	snprintf(text, sizeof(text), "%s", buf_cstr(&line));
	buf_done(&line);
	return text;
}

START_TEST(the_single_program_comes_before_those_of_the_folder)
{
	make_folder("leader.d", 0755);
	ck_assert_str_eq(found("leader"), "");
	make("leader", 0755);
	make("leader.d/b", 0755);
	make("leader.d/a.sh", 0700);
	make("leader.d/10-first", 0755);
	make("follower", 0755);
	ck_assert_str_eq(found("leader"), "leader leader.d/10-first leader.d/a.sh leader.d/b ");
	ck_assert_str_eq(found("follower"), "follower ");
	ck_assert_str_eq(found("quorum-lost"), "");
}
END_TEST

START_TEST(leftovers_of_editors_and_packages_are_ignored)
{
	static const char *const names[] = {"leader.d/a~", "leader.d/.a", "leader.d/a.rpmsave",
		"leader.d/a.rpmnew", "leader.d/a.dpkg-old", "leader.d/a.bak", "leader.d/-a",
		"leader.d/a b", "leader.d/#a#"};
	make_folder("leader.d", 0755);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		make(names[i], 0755);
	ck_assert_str_eq(found("leader"), "");
}
END_TEST

START_TEST(programs_writable_by_others_are_refused_with_the_remedy)
{
	static const mode_t modes[] = {0775, 0757, 0777, 0644};

	make("leader", 0755);
	ck_assert_str_eq(found("leader"), "leader ");
	ck_assert_int_eq(chmod(root, 0775), 0);
	ck_assert_str_eq(found("leader"), "-");
	ck_assert_ptr_nonnull(strstr(programs.refused[0], "chmod go-w"));
	ck_assert_int_eq(chmod(root, 0700), 0);
	for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
		CLEANUP(freep) char *path = file_join(root, "leader");

		ck_assert_int_eq(chmod(path, modes[i]), 0);
		ck_assert_str_eq(found("leader"), "-");
		ck_assert_ptr_nonnull(strstr(programs.refused[0], path));
		ck_assert_ptr_nonnull(strstr(programs.refused[0], "chmod"));
	}
}
END_TEST

START_TEST(a_folder_writable_by_others_is_refused)
{
	make_folder("leader.d", 0777);
	make("leader", 0755);
	make("leader.d/a", 0755);
	ck_assert_str_eq(found("leader"), "leader -");
}
END_TEST

START_TEST(links_must_not_lead_through_folders_of_others)
{
	CLEANUP(freep) char *path = file_join(root, "leader");
	CLEANUP(freep) char *other = file_join(root, "open/other");

	make_folder("safe", 0755);
	make_folder("open", 0777);
	make("safe/program", 0755);
	make("open/program", 0755);
	ck_assert_int_eq(symlink("safe/program", path), 0);
	ck_assert_str_eq(found("leader"), "safe/program ");
	unlink(path);
	ck_assert_int_eq(symlink("open/program", path), 0);
	ck_assert_str_eq(found("leader"), "-");
	unlink(path);
	/* nor through another link */
	ck_assert_int_eq(symlink("../safe/program", other), 0);
	ck_assert_int_eq(symlink("open/other", path), 0);
	ck_assert_str_eq(found("leader"), "-");
	unlink(path);
	ck_assert_int_eq(symlink("open/other/../program", path), 0);
	ck_assert_str_eq(found("leader"), "-");
	unlink(path);
	ck_assert_int_eq(symlink("safe/../safe//./program", path), 0);
	ck_assert_str_eq(found("leader"), "safe/program ");
	unlink(path);
	ck_assert_int_eq(symlink("nowhere", path), 0);
	ck_assert_str_eq(found("leader"), "-");
	unlink(path);
	ck_assert_int_eq(symlink("leader", path), 0);
	ck_assert_str_eq(found("leader"), "-");
	unlink(path);
	ck_assert_int_eq(symlink("safe", path), 0);
	ck_assert_str_eq(found("leader"), "-");
}
END_TEST

START_TEST(programs_of_other_users_are_refused)
{
	CLEANUP(freep) char *path = file_join(root, "leader");

	if (suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT))
		return;
	make("leader", 0755);
	ck_assert_int_eq(chown(path, 12345, 0), 0);
	ck_assert_str_eq(found("leader"), "-");
	ck_assert_ptr_nonnull(strstr(programs.refused[0], "user 12345"));
	ck_assert_ptr_nonnull(strstr(programs.refused[0], "chown root "));
}
END_TEST

/* A name that does not resemble an event, like that of a file that hooks read, is no mistake. */
START_TEST(misspelled_names_of_events_are_reported)
{
	static const char *const names[] = {"manager-gained.sh", "Manager_Lost", "quorum-lots",
		"manager-lost", "functions.sh", "README", "manager-gained.rpmsave"};
	size_t told = 0;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		make(names[i], 0755);
	ck_assert_str_eq(found("leader"), "");
	ck_assert_uint_eq(programs.n_misnamed, 3);
	for (size_t i = 0; i < programs.n_misnamed; i++) {
		told += strstr(programs.misnamed[i], "manager-gained.sh: unknown event (did "
						     "you mean 'manager-gained'?)") != NULL;
		told += strstr(programs.misnamed[i], "did you mean 'manager-lost'?)") != NULL;
		told += strstr(programs.misnamed[i], "did you mean 'quorum-lost'?)") != NULL;
	}
	ck_assert_uint_eq(told, 3);
}
END_TEST

START_TEST(the_number_of_programs_is_limited)
{
	make_folder("leader.d", 0755);
	for (int i = 0; i < HOOKS_PROGRAMS_MAX + 3; i++) {
		char name[32];

		snprintf(name, sizeof(name), "leader.d/%03d", i);
		make(name, 0755);
	}
	found("leader");
	ck_assert_uint_eq(programs.n, HOOKS_PROGRAMS_MAX);
	ck_assert_uint_eq(programs.n_refused, 3);
}
END_TEST

/* ---- events ---- */

static const char *told(const struct event *event)
{
	static char text[4096];
	CLEANUP(buf_done) struct buf line = BUF_INIT(sizeof(text) - 1);
	CLEANUP(json_freep) json *frame = event_to_json(event);

	ck_assert_int_eq(json_print(frame, &line), 0);
	snprintf(text, sizeof(text), "%s", buf_cstr(&line));
	return text;
}

START_TEST(the_environment_describes_the_event)
{
	static const char *const nodes[] = {"n1", "n2", "n3", "n10"};
	struct event events[] = {
		{.kind = EVENT_LEADER, .from = "mgt1", .to = ""},
		{.kind = EVENT_QUORUM, .on = true},
		{.kind = EVENT_MEMBER, .name = "mgt2", .was_on = true},
		{.kind = EVENT_MEMBER, .name = "mgt2", .gone = true},
		{.kind = EVENT_MANAGER, .from = "mgt2", .to = "mgt1", .nodes = nodes, .n_nodes = 4},
	};
	static const char *const texts[] = {
		"\"event\":\"leader\",\"revision\":\"812\",\"seq\":\"7\",\"time\":2.5,"
		"\"from\":\"mgt1\",\"to\":\"\"}",
		"\"event\":\"quorum\",\"revision\":\"812\",\"seq\":\"7\",\"time\":2.5,"
		"\"quorum\":true}",
		"\"event\":\"member\",\"revision\":\"812\",\"seq\":\"7\",\"time\":2.5,"
		"\"name\":\"mgt2\",\"active\":false}",
		"\"event\":\"member\",\"revision\":\"812\",\"seq\":\"7\",\"time\":2.5,"
		"\"name\":\"mgt2\",\"active\":false,\"gone\":true}",
		"\"event\":\"manager\",\"revision\":\"812\",\"seq\":\"7\",\"time\":2.5,"
		"\"from\":\"mgt2\",\"to\":\"mgt1\",\"count\":4,\"noderange\":\"n[1:3,10]\","
		"\"nodes\":[\"n1\",\"n2\",\"n3\",\"n10\"]}",
	};

	for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
		struct event *copy;

		events[i].seq = 7;
		events[i].revision = 812;
		events[i].wall = 2500000;
		copy = event_copy(&events[i]);
		ck_assert_str_eq(told(copy) + 1, texts[i]);
		ck_assert_str_eq(told(copy) + 1, texts[i]);
		event_drop(copy);
	}
	event_drop(NULL);
}
END_TEST

/* Programs say at the end why they have failed. */
START_TEST(the_last_lines_of_output_are_kept)
{
	static const struct {
		const char *output, *lines;
	} cases[] = {
		{"", ""},
		{"\n \n\r\n", ""},
		{"one", "one"},
		{"one\n", "one"},
		{"\none\r\n\n  two  \n\n", "one\ntwo"},
		{"1\n2\n3\n4\n5\n6\n7", "3\n4\n5\n6\n7"},
		{"a\033[2Jb\nStra\337e", "a?[2Jb\nStra?e"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEANUP(freep)
		char *lines = hooks_last_lines(cases[i].output, strlen(cases[i].output));

		ck_assert_str_eq(lines, cases[i].lines);
	}
}
END_TEST

/* A long line has the reason at its end. */
START_TEST(the_end_of_a_long_line_is_kept)
{
	char line[3 * HOOKS_LINE_MAX + 1] = "";
	CLEANUP(freep) char *lines = NULL;

	for (size_t at = 0; at + 4 < sizeof(line); at += 3)
		memcpy(line + at, "\303\244b", 3);
	memcpy(line + strlen(line) - 7, "refused", 7);
	lines = hooks_last_lines(line, strlen(line));
	ck_assert_int_eq(strncmp(lines, "...", 3), 0);
	ck_assert_ptr_null(strchr(lines, '?'));
	ck_assert_uint_le(strlen(lines), HOOKS_LINE_MAX + 3);
	ck_assert_str_eq(lines + strlen(lines) - 7, "refused");
}
END_TEST

static Suite *hooks_suite(void)
{
	Suite *suite = suite_create("hooks");
	TCase *t = tcase_create("programs");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, the_single_program_comes_before_those_of_the_folder);
	tcase_add_test(t, leftovers_of_editors_and_packages_are_ignored);
	tcase_add_test(t, programs_writable_by_others_are_refused_with_the_remedy);
	tcase_add_test(t, a_folder_writable_by_others_is_refused);
	tcase_add_test(t, links_must_not_lead_through_folders_of_others);
	tcase_add_test(t, programs_of_other_users_are_refused);
	tcase_add_test(t, misspelled_names_of_events_are_reported);
	tcase_add_test(t, the_number_of_programs_is_limited);
	suite_add_tcase(suite, t);
	t = tcase_create("events");
	tcase_add_test(t, the_environment_describes_the_event);
	tcase_add_test(t, the_last_lines_of_output_are_kept);
	tcase_add_test(t, the_end_of_a_long_line_is_kept);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(hooks_suite)
