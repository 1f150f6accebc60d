/*
 * The move of the agent's files out of confluent's folder, from each state and with a crash at each step.
 */
#include "config.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "identity/relocate.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define DIED   42
#define BUNDLE "collective-bundle 3\n"

/* ---- the calls that change the disk, counted ---- */

static int fuse = -1; /* counts down; the call that finds 0 ends the process, or fails */
static bool fails;
static void (*meanwhile)(void); /* called at one fsync() */
static int meanwhile_in;

static bool burn(void)
{
	if (fuse < 0 || fuse-- > 0)
		return false;
	if (!fails)
		_exit(DIED);
	errno = EIO;
	return true;
}

int __real_rename(const char *from, const char *to);
int __real_renameat(int from_at, const char *from, int to_at, const char *to);
int __real_unlinkat(int at, const char *path, int flags);
int __real_mkdir(const char *path, mode_t mode);
int __real_rmdir(const char *path);
int __wrap_rename(const char *from, const char *to);
int __wrap_renameat(int from_at, const char *from, int to_at, const char *to);
int __wrap_unlinkat(int at, const char *path, int flags);
int __wrap_fsync(int fd);
int __wrap_mkdir(const char *path, mode_t mode);
int __wrap_rmdir(const char *path);

int __wrap_rename(const char *from, const char *to)
{
	return burn() ? -1 : __real_rename(from, to);
}

int __wrap_renameat(int from_at, const char *from, int to_at, const char *to)
{
	return burn() ? -1 : __real_renameat(from_at, from, to_at, to);
}

int __wrap_unlinkat(int at, const char *path, int flags)
{
	/* the move does not depend on the removal of an empty cfg/ */
	return !(fails && text_eq(path, "cfg")) && burn() ? -1 : __real_unlinkat(at, path, flags);
}

/* The end of a process loses nothing that is not synced, and the test has thousands of these calls. */
int __wrap_fsync(int fd UNUSED)
{
	if (meanwhile && meanwhile_in-- == 0)
		meanwhile();
	return burn() ? -1 : 0;
}

int __wrap_mkdir(const char *path, mode_t mode)
{
	return !file_exists(path) && burn() ? -1 : __real_mkdir(path, mode);
}

int __wrap_rmdir(const char *path)
{
	return !fails && burn() ? -1 : __real_rmdir(path);
}

/* ---- the states ---- */

/* Lists of "PATH=CONTENT", below the folders old and new, in the order in which the files are made. */
#define OURS(at, whose)                                                                            \
	at "/privkey.pem=" whose " key", at "/srvcert.pem=" whose " certificate",                  \
		at "/cfg/myname=" whose " name", at "/cfg/collective=" BUNDLE whose
#define KEPT(whose)                                                                                \
	"new/cfg/before-restore-T/privkey.pem=" whose " key",                                      \
		"new/cfg/before-restore-T/srvcert.pem=" whose " certificate",                      \
		"new/cfg/before-restore-T/myname=" whose " name",                                  \
		"new/cfg/before-restore-T/collective=" BUNDLE whose
#define THEIR_KEYS(at) at "/privkey.pem=their key", at "/srvcert.pem=their certificate"
#define THEIR_CFG(at)                                                                              \
	at "/cfg/myname=their name", at "/cfg/collective=\x13\x57", at "/cfg/nodes=their nodes"
#define THEIRS(at) THEIR_KEYS(at), THEIR_CFG(at)
#define MORE(at)                                                                                   \
	at "/cfg/invitations=i", at "/cfg/etcd=e", at "/cfg/snapshot-keys.json=k",                 \
		at "/cfg/before-join-1/myname=b", at "/nodes-before-join-1/main.json=n",           \
		at "/hooks.d/leader.d/a=h"
#define STAYS	   "old/collective.conf=c", "old/ssh/ca=s"
#define STANDALONE "new/confluent-standalone="

static const struct {
	const char *what;
	const char *before[20], *after[20];
} states[] = {
	{"a member", {OURS("old", "our"), MORE("old"), STAYS},
		{OURS("new", "our"), MORE("new"), STAYS}},
	{"confluent alone", {THEIRS("old"), STAYS}, {THEIRS("old"), STAYS}},
	{"confluent alone, and hooks", {THEIRS("old"), "old/hooks.d/leader=h"},
		{THEIRS("old"), "new/hooks.d/leader=h"}},
	{"confluent beside a member", {OURS("new", "our"), THEIRS("old")},
		{OURS("new", "our"), THEIRS("old")}},
	{"an interrupted founding", {"old/privkey.pem=our key", "old/cfg/founding=" BUNDLE},
		{"new/privkey.pem=our key", "new/cfg/founding=" BUNDLE}},
	{"an interrupted join", {"old/privkey.pem=our key", "old/cfg/joined/collective=" BUNDLE},
		{"new/privkey.pem=our key", "new/cfg/joined/collective=" BUNDLE}},
	{"enabled by 0.2.0", {OURS("old", "our"), THEIRS("old/aside-confluent"), MORE("old")},
		{OURS("new", "our"), THEIRS("old"), MORE("new")}},
	{"the same, and confluent's tools have written",
		{OURS("old", "our"), THEIRS("old/aside-confluent"), "old/cfg/nodes=x"},
		{OURS("new", "our"), THEIRS("old"), "old/cfg.T/nodes=x"}},
	{"the same on a server that is no member",
		{"old/privkey.pem=our key", THEIRS("old/aside-confluent")},
		{"new/privkey.pem=our key", THEIRS("old")}},
	{"disabled by 0.2.0",
		{OURS("old/aside-collective", "our"), THEIRS("old"), "old/hooks.d/leader=h"},
		{OURS("new", "our"), STANDALONE, THEIRS("old"), "new/hooks.d/leader=h"}},
	{"0.2.0 interrupted in phase 1", {THEIR_KEYS("old/aside-confluent.part"), THEIR_CFG("old")},
		{THEIRS("old")}},
	{"0.2.0 interrupted between the phases",
		{OURS("old/aside-collective", "our"), THEIRS("old/aside-confluent")},
		{OURS("new", "our"), STANDALONE, THEIRS("old")}},
	{"0.2.0 interrupted in phase 2",
		{OURS("old/aside-collective", "our"), THEIR_KEYS("old"),
			THEIR_CFG("old/aside-confluent.back")},
		{OURS("new", "our"), STANDALONE, THEIRS("old")}},
	{"a backup in confluent's folder",
		{OURS("new", "former"), "old/cfg/nodes=their nodes", OURS("old", "our")},
		{OURS("new", "our"), KEPT("former"), "old/cfg/nodes=their nodes"}},
	{"a backup in the new folder", {OURS("old", "former"), OURS("new", "our")},
		{OURS("new", "our"), KEPT("former")}},
	{"files without a bundle do not change a member",
		{OURS("new", "our"), "new/hooks.d/leader=h", "old/cfg/rescue=r",
			"old/hooks.d/leader=x"},
		{OURS("new", "our"), "new/hooks.d/leader=h", "old/cfg/rescue=r",
			"old/hooks.d/leader=x"}},
};

static char *top, *old, *new;
static size_t files;
static struct err warning;

static char *path_of(const char *entry)
{
	return xasprintf("%s/%.*s", top, (int)strcspn(entry, "="), entry);
}

static void put(const char *entry)
{
	CLEANUP(freep) char *path = path_of(entry);
	CLEANUP(freep) char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
	const char *text = strchr(entry, '=') + 1;

	ck_assert_int_eq(file_make_folder(parent, 0755, NULL), 0);
	ck_assert_int_eq(file_replace(path, text, strlen(text), 0600, NULL), 0);
}

/* The file system's clock has coarse steps: waits until the new bundle is younger than the old one. */
static void touch_later(const char *later, const char *earlier)
{
	CLEANUP(freep) char *a = file_join(later, "cfg/collective");
	CLEANUP(freep) char *b = file_join(earlier, "cfg/collective");
	struct stat one, other;

	while (stat(a, &one) == 0 && stat(b, &other) == 0 &&
		memcmp(&one.st_ctim, &other.st_ctim, sizeof(one.st_ctim)) == 0)
		ck_assert_int_eq(chmod(a, 0600), 0);
}

static void set_up(const char *const *entries)
{
	const char *last = "";

	top = test_folder_new();
	old = file_join(top, "old");
	new = file_join(top, "new");
	for (; *entries; entries++)
		put(last = *entries);
	if (text_starts(last, "new/"))
		touch_later(new, old);
}

static void tear_down(void)
{
	free(old);
	free(new);
	test_folder_remove(top);
}

static int count_file(
	const char *path UNUSED, const struct stat *st UNUSED, int type, struct FTW *at UNUSED)
{
	files += type != FTW_D;
	return 0;
}

static bool has(const char *entry)
{
	CLEANUP(freep) char *path = path_of(entry);
	CLEANUP(buf_done) struct buf is = BUF_INIT(4096);

	return file_read(path, &is, NULL) == 0 && text_eq(buf_cstr(&is), strchr(entry, '=') + 1);
}

static void move(void)
{
	struct err err = {""};

	err_clear(&warning);
	ck_assert_msg(relocate(old, new, "T", &warning, &err) >= 0, "%s", err.text);
}

static void expect_only(const char *const *entries, const char *what, int step)
{
	size_t n = 0;
	struct stat st;

	for (; entries[n]; n++)
		ck_assert_msg(has(entries[n]), "%s, step %d: no %s", what, step, entries[n]);
	files = 0;
	ck_assert_int_eq(nftw(top, count_file, 8, FTW_PHYS), 0);
	ck_assert_msg(files == n, "%s, step %d: %zu files, not %zu", what, step, files, n);
	ck_assert(relocate_done(old, new));
	ck_assert(stat(new, &st) == 0 && (st.st_mode & 0777) == 0700);
	ck_assert_int_eq(relocate(old, new, "T", NULL, NULL), 0);
}

/* True: the move was complete before that step. */
static bool crash_at(int step)
{
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		fuse = step;
		_exit(relocate(old, new, "T", NULL, NULL) < 0 ? EXIT_FAILURE : EXIT_SUCCESS);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == DIED));
	return WEXITSTATUS(status) == 0;
}

START_TEST(a_crash_at_any_step_is_completed_by_the_next_start)
{
	bool complete = false;

	for (int step = 0; !complete; step++) {
		set_up(states[_i].before);
		complete = crash_at(step);
		move();
		ck_assert_msg(
			!*warning.text || text_eq(states[_i].what, "a backup in the new folder"),
			"%s", warning.text);
		expect_only(states[_i].after, states[_i].what, step);
		tear_down();
	}
}
END_TEST

/* The agent goes on with the old folder unless the new one has cfg/, and may change its files there. */
START_TEST(after_an_error_the_files_are_complete_in_one_folder)
{
	int rc = -1;

	fails = true;
	for (int step = 0; rc < 0; step++) {
		CLEANUP(freep) char *cfg = NULL;
		bool stays;

		set_up(states[0].before);
		cfg = file_join(new, "cfg");
		fuse = step;
		rc = relocate(old, new, "T", NULL, NULL);
		fuse = -1;
		stays = !file_exists(cfg);
		for (const char *const *entry = states[0].before; stays && *entry; entry++)
			ck_assert_msg(has(*entry), "step %d: no %s", step, *entry);
		if (stays)
			put("old/cfg/etcd=changed");
		move();
		ck_assert(has(stays ? "new/cfg/etcd=changed" : "new/cfg/etcd=e"));
		tear_down();
	}
	fails = false;
}
END_TEST

START_TEST(a_key_that_confluent_makes_after_a_crash_stays_its_own)
{
	for (int step = 0;; step++) {
		CLEANUP(freep) char *cfg = NULL;

		set_up(states[0].before);
		cfg = file_join(new, "cfg");
		ck_assert(!crash_at(step));
		if (file_exists(cfg))
			break;
		tear_down();
	}
	put("old/privkey.pem=their key");
	move();
	ck_assert(has("old/privkey.pem=their key") && has("new/privkey.pem=our key"));
	tear_down();
}
END_TEST

START_TEST(hooks_keep_their_links_modes_and_owners)
{
	CLEANUP(freep) char *link = NULL, *hook = NULL;
	uid_t owner = geteuid() == 0 ? 12345 : geteuid();
	struct stat st;

	set_up((const char *const[]){"old/hooks.d/leader=h", NULL});
	link = file_join(old, "hooks.d/manager-lost");
	hook = file_join(old, "hooks.d/leader");
	ck_assert(symlink("leader", link) == 0 && chmod(hook, 0750) == 0);
	/* a user namespace may have no other user */
	if (chown(hook, owner, (gid_t)-1) < 0)
		owner = geteuid();
	move();
	free(link);
	link = file_join(new, "hooks.d/manager-lost");
	ck_assert(lstat(link, &st) == 0 && S_ISLNK(st.st_mode));
	ck_assert(stat(link, &st) == 0 && (st.st_mode & 0777) == 0750 && st.st_uid == owner);
	tear_down();
}
END_TEST

START_TEST(confluents_user_cannot_replace_a_membership)
{
	CLEANUP(freep) char *bundle = NULL, *cfg = NULL;

	set_up((const char *const[]){OURS("new", "our"), "old/collective.conf=c", NULL});
	cfg = file_join(old, "cfg");
	bundle = file_join(cfg, "collective");
	ck_assert_int_eq(symlink("../new/cfg", cfg), 0);
	move();
	ck_assert(has("new/cfg/collective=" BUNDLE "our") && has("new/cfg/myname=our name"));
	ck_assert_int_eq(unlink(cfg), 0);
	put("old/cfg/collective=" BUNDLE "their");
	if (geteuid() == 0 && chown(bundle, 12345, (gid_t)-1) == 0) {
		move();
		ck_assert(has("new/cfg/collective=" BUNDLE "our"));
	}
	tear_down();
}
END_TEST

static void put_link(const char *name, const char *target)
{
	CLEANUP(freep) char *path = path_of(name);

	ck_assert_int_eq(symlink(target, path), 0);
}

static int give_file(
	const char *path, const struct stat *st UNUSED, int type UNUSED, struct FTW *at UNUSED)
{
	return lchown(path, 12345, (gid_t)-1);
}

/* As confluent's rpm does it. False: there is no other user here. */
static bool give_away(const char *name)
{
	CLEANUP(freep) char *path = path_of(name);

	return !suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT) &&
	       nftw(path, give_file, 8, FTW_PHYS) == 0;
}

static void expect_member_unchanged(const char *warned)
{
	static const char *const ours[] = {OURS("new", "our")};

	move();
	for (size_t i = 0; i < ARRAY_SIZE(ours); i++)
		ck_assert_msg(has(ours[i]), "no %s", ours[i]);
	ck_assert(!has(STANDALONE) && relocate_done(old, new));
	ck_assert_msg(strstr(warning.text, warned) != NULL, "%s", warning.text);
}

static const char *const archives[] = {"old/aside-confluent", "old/aside-confluent.part",
	"old/aside-confluent.back", "old/aside-collective", "old/aside-collective.part",
	"old/aside-collective.back"};

START_TEST(a_link_is_no_archive)
{
	set_up((const char *const[]){OURS("new", "our"), THEIR_KEYS("old"), NULL});
	put_link(archives[_i], new);
	expect_member_unchanged("is a link");
	ck_assert(has("old/privkey.pem=their key"));
	tear_down();
}
END_TEST

START_TEST(a_link_to_the_bundle_is_no_backup)
{
	set_up((const char *const[]){
		OURS("new", "our"), THEIR_KEYS("old"), "old/cfg/nodes=x", NULL});
	put_link("old/cfg/collective", "../../new/cfg/collective");
	expect_member_unchanged("were not used");
	tear_down();
}
END_TEST

START_TEST(only_files_of_roots_replace_those_of_a_member)
{
	set_up((const char *const[]){
		OURS("new", "our"), OURS("old/aside-collective", "their"), NULL});
	if (give_away("old")) {
		expect_member_unchanged("aside-collective.T");
		put("old/privkey.pem=their key");
		put("old/cfg/collective=" BUNDLE "their");
		ck_assert(give_away("old"));
		expect_member_unchanged("remove them. To restore a backup, unpack it with "
					"'tar --no-same-owner");
		put("old/privkey.pem=their key");
		put("old/cfg/etcd=theirs");
		ck_assert(give_away("old"));
		put("old/cfg/collective=" BUNDLE "our");
		/* cp leaves the owner of a file that exists */
		expect_member_unchanged("root does not own them all");
		ck_assert(has("old/cfg/collective=" BUNDLE "our"));
		put("old/privkey.pem=our key");
		move();
		ck_assert(!has("old/cfg/collective=" BUNDLE "our") && !has("new/cfg/etcd=theirs"));
	}
	tear_down();
}
END_TEST

START_TEST(files_that_confluents_package_has_taken_move_once)
{
	bool complete = false;

	for (int step = 0; !complete; step++) {
		set_up(states[_i].before);
		complete = !give_away("old") || crash_at(step);
		move();
		expect_only(states[_i].after, states[_i].what, step);
		tear_down();
	}
}
END_TEST

START_TEST(links_of_hooks_lead_to_the_same_files)
{
	CLEANUP(freep) char *absolute = NULL;

	set_up((const char *const[]){
		"old/hooks.d/leader.d/a=h", "old/scripts/s=s", "bin/b=b", NULL});
	absolute = file_join(old, "hooks.d/leader.d/a");
	put_link("old/hooks.d/1", "../scripts/s");
	put_link("old/hooks.d/2", "./leader.d/../..//../bin/b");
	put_link("old/hooks.d/3", "../hooks.d/leader.d/a");
	put_link("old/hooks.d/4", absolute);
	put_link("old/hooks.d/leader.d/5", "../../scripts/s");
	put_link("old/hooks.d/leader.d/6", "../1");
	move();
	ck_assert(has("new/hooks.d/1=s") && has("new/hooks.d/2=b") && has("new/hooks.d/3=h"));
	ck_assert(has("new/hooks.d/4=h") && has("new/hooks.d/leader.d/5=s") &&
		  has("new/hooks.d/leader.d/6=s"));
	tear_down();
	set_up((const char *const[]){"old/scripts/leader=h", NULL});
	put_link("old/hooks.d", "scripts");
	move();
	ck_assert(has("new/hooks.d/leader=h"));
	tear_down();
}
END_TEST

START_TEST(after_the_move_nothing_of_another_user_is_taken)
{
	static const char *const later[] = {
		OURS("old", "their"), "old/cfg/etcd=e", "old/hooks.d/leader=h", NULL};

	set_up((const char *const[]){STAYS, NULL});
	move();
	for (const char *const *entry = later; *entry; entry++)
		put(*entry);
	if (give_away("old")) {
		move();
		ck_assert(strstr(warning.text, "root does not own them"));
		expect_only((const char *const[]){STAYS, OURS("old", "their"), "old/cfg/etcd=e",
				    "old/hooks.d/leader=h", NULL},
			"later", 0);
	}
	tear_down();
}
END_TEST

START_TEST(only_links_of_roots_are_followed)
{
	CLEANUP(freep) char *target = NULL;
	struct err err = {""};

	set_up((const char *const[]){"old/cfg/collective=" BUNDLE, "pki/key=site key", NULL});
	target = path_of("pki/key");
	put_link("old/privkey.pem", target);
	if (_i == 0) {
		move();
		ck_assert(has("new/privkey.pem=site key"));
	} else if (give_away(_i == 1 ? "old/privkey.pem" : "pki")) {
		ck_assert_int_eq(relocate(old, new, "T", NULL, &err), -EPERM);
		ck_assert(
			strstr(err.text, "replace the link") && has("old/cfg/collective=" BUNDLE));
	}
	ck_assert(has("pki/key=site key"));
	tear_down();
}
END_TEST

static void replace_cfg_by_link(void)
{
	CLEANUP(freep) char *cfg = path_of("old/cfg"), *renamed = path_of("old/renamed");

	(void)__real_rename(cfg, renamed);
	put_link("old/cfg", "../other");
	meanwhile = NULL;
}

START_TEST(a_folder_that_becomes_a_link_leads_nowhere)
{
	for (int step = 0; !meanwhile; step++) {
		set_up((const char *const[]){
			OURS("old", "our"), "old/cfg/etcd=e", "other/etcd=foreign", NULL});
		meanwhile = replace_cfg_by_link;
		meanwhile_in = step;
		move();
		meanwhile_in = -1;
		ck_assert_msg(has("other/etcd=foreign") && has("new/cfg/etcd=e"), "step %d", step);
		tear_down();
	}
	meanwhile = NULL;
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("relocate");
	TCase *t = tcase_create("relocate");

	tcase_set_timeout(t, 120);
	tcase_add_loop_test(
		t, a_crash_at_any_step_is_completed_by_the_next_start, 0, (int)ARRAY_SIZE(states));
	tcase_add_test(t, after_an_error_the_files_are_complete_in_one_folder);
	tcase_add_test(t, a_key_that_confluent_makes_after_a_crash_stays_its_own);
	tcase_add_test(t, hooks_keep_their_links_modes_and_owners);
	tcase_add_test(t, confluents_user_cannot_replace_a_membership);
	tcase_add_loop_test(t, a_link_is_no_archive, 0, (int)ARRAY_SIZE(archives));
	tcase_add_test(t, a_link_to_the_bundle_is_no_backup);
	tcase_add_test(t, only_files_of_roots_replace_those_of_a_member);
	/* the states that release 0.2.0 has left */
	tcase_add_loop_test(t, files_that_confluents_package_has_taken_move_once, 6, 13);
	tcase_add_test(t, links_of_hooks_lead_to_the_same_files);
	tcase_add_test(t, after_the_move_nothing_of_another_user_is_taken);
	tcase_add_loop_test(t, only_links_of_roots_are_followed, 0, 3);
	tcase_add_test(t, a_folder_that_becomes_a_link_leads_nowhere);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
