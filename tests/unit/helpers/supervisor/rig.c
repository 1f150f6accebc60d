#include "config.h"
#include "tests/unit/helpers/supervisor/rig.h"

#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "supervisor/supervisor.h"
#include "tests/lib/fixture.h"

#define PATIENCE (60 * USEC_PER_SEC)
#define LOOK	 (10 * USEC_PER_MSEC)

/* "lives" is what it does after its start; the tests write it. */
#define ETCD                                                                                       \
	"#!/bin/sh\n"                                                                              \
	"cd '%s'\n"                                                                                \
	"if [ \"$1\" = --version ]; then cat version; exit; fi\n"                                  \
	"echo \"$*\" >>starts\n"                                                                   \
	"env >environment\n"                                                                       \
	". ./lives\n"

struct rig rig;
static struct loop_timer *look, *watchdog;

/* ---- files ---- */

char *rig_at(const char *name)
{
	return file_join(rig.folder, name);
}

void rig_put(const char *name, const char *text, mode_t mode)
{
	CLEANUP(freep) char *path = rig_at(name);

	ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), mode, NULL), 0);
}

char *rig_get(const char *name)
{
	CLEANUP(freep) char *path = rig_at(name);
	struct buf b = BUF_INIT(100000);

	if (file_read(path, &b, NULL) < 0)
		return xstrdup("");
	return b.data ? buf_take(&b) : xstrdup("");
}

bool rig_exists(const char *name)
{
	CLEANUP(freep) char *path = rig_at(name);

	return file_exists(path);
}

int rig_starts(void)
{
	CLEANUP(freep) char *text = rig_get("starts");
	int n = 0;

	for (const char *c = text; *c; c++)
		n += *c == '\n';
	return n;
}

/* ---- waiting ---- */

const struct supervisor_status *rig_status(void)
{
	return supervisor_status(rig.client);
}

static bool (*reached)(void);

static void on_look(void *arg UNUSED)
{
	if (reached())
		loop_stop(rig.loop);
	else
		loop_timer_after(look, LOOK);
}

static void on_watchdog(void *arg UNUSED)
{
	CLEANUP(freep) char *log = rig_get("etcd/log");

	ck_abort_msg("nothing happened for too long; state %d, '%s'; log:\n%s", rig_status()->state,
		rig_status()->why, log);
}

void rig_wait_until(bool (*condition)(void))
{
	reached = condition;
	loop_timer_after(watchdog, PATIENCE);
	loop_timer_after(look, 0);
	ck_assert_int_eq(loop_run(rig.loop, NULL), 0);
	loop_timer_at(watchdog, USEC_NEVER);
}

bool rig_is_running(void)
{
	return rig_status()->state == SUPERVISOR_RUNNING;
}

bool rig_is_stopped(void)
{
	return rig_status()->state == SUPERVISOR_STOPPED;
}

bool rig_is_failed(void)
{
	return rig_status()->state == SUPERVISOR_FAILED;
}

bool rig_has_data(void)
{
	return rig_status()->data;
}

/* ---- the site ---- */

static void on_changed(void *arg UNUSED)
{
}

void rig_connect_client(void)
{
	CLEANUP(freep) char *path = rig_at("collective.conf");
	const struct supervisor_client_config config = {
		.loop = rig.loop, .conf = rig.conf, .config_path = path, .changed = on_changed};

	rig.client = supervisor_client_new(&config);
}

static void write_conf(void)
{
	CLEANUP(freep) char *path = rig_at("collective.conf");
	struct conf_problems problems;
	CLEANUP(freep)
	char *text = xasprintf("etcd: { program = \"%s/etcd.sh\"; supervisor = \"%s/sock\"; };\n"
			       "paths: { etcd_dir = \"%s/etcd\"; };\n",
		rig.folder, rig.folder, rig.folder);

	rig_put("collective.conf", text, 0600);
	ck_assert_int_eq(conf_load(&rig.conf, path, true, &problems), 0);
}

void rig_setup(void)
{
	CLEANUP(freep) char *script = NULL, *etcd = NULL;

	/* supervisors whose agent has ended become children of this process */
	ck_assert_int_eq(prctl(PR_SET_CHILD_SUBREAPER, 1), 0);
	ck_assert_int_eq(loop_new(&rig.loop, NULL), 0);
	look = loop_timer_new(rig.loop, "look", on_look, NULL);
	watchdog = loop_timer_new(rig.loop, "watchdog", on_watchdog, NULL);
	rig.folder = test_folder_new();
	script = xasprintf(ETCD, rig.folder);
	rig_put("etcd.sh", script, 0700);
	rig_put("version", "etcd Version: 3.4.23\nGit SHA: Not provided\n", 0600);
	rig_put("lives", RIG_WITH_DATA RIG_FOR_EVER, 0600);
	etcd = rig_at("etcd");
	ck_assert_int_eq(mkdir(etcd, 0700), 0);
	write_conf();
	rig_connect_client();
}

/* Ends the supervisor, which ends its etcd. */
void rig_end_supervisor(int signo)
{
	siginfo_t info;

	for (;;) {
		CLEANUP(freep)
		char *children = xasprintf("/proc/self/task/%d/children", (int)getpid());
		CLEANUP(buf_done) struct buf b = BUF_INIT(4096);
		char *rest;

		ck_assert_int_eq(file_read(children, &b, NULL), 0);
		for (rest = b.data; rest && text_is_digit(*rest);) {
			int64_t pid;
			size_t len = strcspn(rest, " ");

			rest[len] = '\0';
			ck_assert_int_eq(num_i64(rest, &pid), 0);
			ck_assert_int_eq(kill((pid_t)pid, signo), 0);
			ck_assert_int_eq(waitid(P_PID, (id_t)pid, &info, WEXITED), 0);
			rest += len + 1;
		}
		if (!b.len)
			return;
	}
}

void rig_teardown(void)
{
	supervisor_client_free(TAKE(rig.client));
	rig_end_supervisor(SIGTERM);
	loop_timer_free(look);
	loop_timer_free(watchdog);
	loop_free(TAKE(rig.loop));
	conf_free(TAKE(rig.conf));
	test_folder_remove(TAKE(rig.folder));
}

/* ---- the program ---- */

static int run_supervisor(const char *path)
{
	struct conf_problems problems;
	struct conf *own;

	/* a test that fails has no teardown */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
		return EXIT_FAILURE;
	if (conf_load(&own, path, true, &problems) < 0)
		return EXIT_FAILURE;
	return supervisor_run(own);
}

int rig_main(int argc, char **argv, Suite *(*make_suite)(void))
{
	if (argc == 4 && text_eq(argv[1], "--etcd"))
		return run_supervisor(argv[3]);
	return suite_run(make_suite);
}
