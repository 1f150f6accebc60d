#include "config.h"
#include "tests/unit/helpers/supervisor/rig.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "base/mem.h"
#include "base/text.h"

static bool is_removed(void)
{
	return rig_status()->state == SUPERVISOR_REMOVED;
}

/* The process is there before the script has written that it runs. */
static bool has_run_twice(void)
{
	return rig_starts() == 2;
}

START_TEST(etcd_runs_until_it_is_stopped)
{
	CLEANUP(freep) char *environment = NULL, *arguments = NULL, *expected = NULL;

	setenv("ETCD_NAME", "other", 1);
	setenv("https_proxy", "http://127.0.0.1:1", 1);
	rig_put("etcd/etcd.json", "{\"name\":\"mgt1\",\"collective-setup\":\"s7\"}", 0600);
	ck_assert_int_eq(rig_status()->state, SUPERVISOR_UNKNOWN);
	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_running);
	ck_assert_str_eq(rig_status()->why, "");
	ck_assert_str_eq(rig_status()->running, "3.4.23");
	ck_assert_str_eq(rig_status()->installed, "3.4.23");
	ck_assert_str_eq(rig_status()->setup, "s7");
	ck_assert_int_eq(kill(rig_status()->pid, 0), 0);
	rig_wait_until(rig_has_data);
	ck_assert(rig_exists("etcd/wanted"));

	arguments = rig_get("starts");
	expected = xasprintf("--config-file=%s/etcd/etcd.json\n", rig.folder);
	ck_assert_str_eq(arguments, expected);
	environment = rig_get("environment");
	ck_assert_ptr_null(strstr(environment, "ETCD_NAME"));
	ck_assert_ptr_null(strstr(environment, "proxy"));
	ck_assert_ptr_nonnull(strstr(environment, "ETCD_UNSUPPORTED_ARCH="));
	ck_assert_ptr_nonnull(strstr(environment, "PATH="));

	supervisor_stop(rig.client);
	rig_wait_until(rig_is_stopped);
	ck_assert_int_eq(rig_status()->pid, 0);
	ck_assert(!rig_exists("etcd/wanted"));
	ck_assert_int_eq(rig_starts(), 1);
}
END_TEST

/* The supervisor has stored what it was told, also when nobody is there to repeat it. */
START_TEST(etcd_does_not_need_the_agent)
{
	pid_t pid;

	supervisor_start(rig.client, true);
	rig_wait_until(rig_has_data);
	pid = rig_status()->pid;
	supervisor_client_free(rig.client);
	rig_connect_client();
	supervisor_look(rig.client);
	rig_wait_until(rig_is_running);
	ck_assert_int_eq(rig_status()->pid, pid);

	supervisor_client_free(rig.client);
	rig_end_supervisor(SIGTERM); /* the machine is started anew */
	ck_assert_int_eq(kill(pid, 0), -1);
	rig_connect_client();
	supervisor_look(rig.client);
	rig_wait_until(rig_is_running);
	rig_wait_until(has_run_twice);
}
END_TEST

static pid_t former;

static bool is_another(void)
{
	return rig_is_running() && rig_status()->pid != former;
}

START_TEST(an_etcd_that_was_killed_is_started_again)
{
	supervisor_start(rig.client, true);
	rig_wait_until(rig_has_data);
	for (int i = 0; i < 3; i++) {
		former = rig_status()->pid;
		ck_assert_int_eq(kill(former, i ? SIGTERM : SIGKILL), 0);
		rig_wait_until(is_another);
	}
}
END_TEST

START_TEST(a_restart_ends_the_process_and_starts_another)
{
	supervisor_restart(rig.client); /* nobody wants it to run */
	rig_wait_until(rig_is_stopped);
	supervisor_start(rig.client, true);
	rig_wait_until(rig_has_data);
	former = rig_status()->pid;
	supervisor_restart(rig.client);
	rig_wait_until(is_another);
	rig_wait_until(has_run_twice);
}
END_TEST

static bool has_ended(void)
{
	return kill(former, 0) < 0;
}

START_TEST(etcd_ends_with_a_killed_supervisor_and_the_next_one_starts_it)
{
	supervisor_start(rig.client, true);
	rig_wait_until(rig_has_data);
	former = rig_status()->pid;
	rig_end_supervisor(SIGKILL);
	rig_wait_until(has_ended);
	rig_wait_until(is_another);
	rig_wait_until(has_run_twice);
}
END_TEST

START_TEST(a_removed_etcd_is_not_started_again)
{
	rig_put("lives", RIG_WITH_DATA "exit 0\n", 0600);
	supervisor_start(rig.client, true);
	rig_wait_until(is_removed);
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "removed"));
	rig_put("lives", RIG_FOR_EVER, 0600);
	supervisor_start(rig.client, false);
	ck_assert(is_removed());
	supervisor_stop(rig.client);
	rig_wait_until(rig_is_stopped);
	supervisor_start(rig.client, false);
	rig_wait_until(rig_is_running);
	rig_wait_until(has_run_twice);
}
END_TEST

START_TEST(one_that_fails_is_not_started_again_and_says_why)
{
	rig_put("lives",
		RIG_WITH_DATA "echo '{\"level\":\"fatal\",\"msg\":\"data differ\"}' >&2\nexit 1\n",
		0600);
	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_failed);
	ck_assert_str_eq(rig_status()->why, "etcd exited with status 1: data differ");
	ck_assert(!rig_status()->damaged);
	ck_assert_str_eq(rig_status()->output, "{\"level\":\"fatal\",\"msg\":\"data differ\"}\n");
	rig_put("lives", RIG_FOR_EVER, 0600);
	supervisor_restart(rig.client);
	rig_wait_until(rig_is_running);
	ck_assert_str_eq(rig_status()->output, "");
	rig_wait_until(has_run_twice);
}
END_TEST

static bool is_tried_again(void)
{
	return rig_starts() == 2 && rig_status()->state == SUPERVISOR_STARTING;
}

START_TEST(a_port_that_is_in_use_is_tried_again)
{
	rig_put("lives",
		"echo 'listen tcp 10.0.0.1:13002: bind: address already in use' >&2\nexit 1\n",
		0600);
	supervisor_start(rig.client, true);
	rig_wait_until(is_tried_again);
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "10.0.0.1:13002"));
	ck_assert(rig_status()->port_in_use);
	rig_put("lives", RIG_FOR_EVER, 0600);
	rig_wait_until(rig_is_running);
}
END_TEST

/* It would take part without what it has acknowledged. */
START_TEST(without_data_it_starts_only_if_that_is_intended)
{
	CLEANUP(freep) char *data = rig_at("etcd/data"), *aside = rig_at("etcd/aside");

	supervisor_start(rig.client, false);
	rig_wait_until(rig_is_failed);
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "etcd/data/member/wal is missing"));
	ck_assert(!rig_status()->port_in_use);
	ck_assert_int_eq(rig_starts(), 0);
	supervisor_start(rig.client, true);
	rig_wait_until(rig_has_data);
	ck_assert_int_eq(rig_starts(), 1);

	ck_assert_int_eq(rename(data, aside), 0);
	ck_assert_int_eq(kill(rig_status()->pid, SIGKILL), 0);
	rig_wait_until(rig_is_failed);
	ck_assert_int_eq(rig_starts(), 1);
}
END_TEST

static bool names_the_error(void)
{
	return strstr(rig_status()->why, "etcd can't use ");
}

/* A loop of links fails for root, too. */
START_TEST(data_that_cannot_be_read_is_neither_missing_nor_damaged)
{
	CLEANUP(freep) char *data = rig_at("etcd/data");

	supervisor_look(rig.client);
	rig_wait_until(rig_is_stopped);
	ck_assert_int_eq(symlink(data, data), 0);
	supervisor_start(rig.client, true);
	rig_wait_until(names_the_error);
	ck_assert(rig_status()->data && !rig_status()->damaged);
	ck_assert_int_eq(rig_starts(), 0);
}
END_TEST

START_TEST(what_is_missing_is_named_and_used_when_it_is_there)
{
	CLEANUP(freep) char *script = rig_at("etcd.sh"), *aside = rig_at("aside");

	ck_assert_int_eq(rename(script, aside), 0);
	supervisor_look(rig.client);
	rig_wait_until(rig_is_stopped);
	ck_assert_str_eq(rig_status()->installed, "");
	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_failed);
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "etcd-server"));
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "etcd.program"));
	ck_assert_int_eq(rename(aside, script), 0);
	rig_wait_until(rig_is_running);
	ck_assert_str_eq(rig_status()->installed, "3.4.23");
}
END_TEST

static bool is_upgraded(void)
{
	return text_eq(rig_status()->installed, "3.5.16");
}

START_TEST(an_upgrade_shows_both_versions)
{
	CLEANUP(freep) char *script = rig_get("etcd.sh");

	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_running);
	rig_put("version", "etcd Version: 3.5.16\n", 0600);
	rig_put("etcd.sh", script, 0700);
	rig_wait_until(is_upgraded);
	ck_assert_str_eq(rig_status()->running, "3.4.23");
	former = rig_status()->pid;
	supervisor_restart(rig.client);
	rig_wait_until(is_another);
	ck_assert_str_eq(rig_status()->running, "3.5.16");
}
END_TEST

static void install(const char *output)
{
	CLEANUP(freep) char *script = rig_get("etcd.sh");

	rig_put("version", output, 0600);
	rig_put("etcd.sh", script, 0700);
}

static bool is_unfit(void)
{
	return rig_is_running() && rig_status()->unfit;
}

START_TEST(a_program_that_does_not_fit_the_others_neither_starts_nor_ends_a_running_one)
{
	CLEANUP(freep) char *log = NULL;

	rig_put("etcd/etcd.json", "{\"collective-versions\":[\"3.4.23\",\"3.5.16\"]}", 0600);
	install("etcd Version: 3.6.4\n");
	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_failed);
	ck_assert_ptr_nonnull(strstr(rig_status()->why, "3.6.4 is too new"));
	ck_assert(!rig_status()->damaged && rig_starts() == 0);
	install("etcd Version: 3.5.16\n");
	rig_wait_until(rig_has_data);
	former = rig_status()->pid;
	/* the order comes before the supervisor has noticed the program */
	install("etcd Version: 3.6.4\n");
	supervisor_restart(rig.client);
	rig_wait_until(is_unfit);
	ck_assert_int_eq(rig_status()->pid, former);
	log = rig_get("etcd/log");
	ck_assert_ptr_nonnull(strstr(log, "not restarting etcd: its etcd 3.6.4"));
}
END_TEST

/* A server that needs no etcd gets no process. */
START_TEST(a_stop_starts_no_supervisor)
{
	supervisor_stop(rig.client);
	ck_assert(rig_is_stopped());
	ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
	ck_assert_int_eq(errno, ECHILD);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: the life of etcd");
	TCase *tcase = tcase_create("supervisor");

	tcase_add_checked_fixture(tcase, rig_setup, rig_teardown);
	tcase_add_test(tcase, etcd_runs_until_it_is_stopped);
	tcase_add_test(tcase, etcd_does_not_need_the_agent);
	tcase_add_test(tcase, an_etcd_that_was_killed_is_started_again);
	tcase_add_test(tcase, a_restart_ends_the_process_and_starts_another);
	tcase_add_test(tcase, etcd_ends_with_a_killed_supervisor_and_the_next_one_starts_it);
	tcase_add_test(tcase, a_removed_etcd_is_not_started_again);
	tcase_add_test(tcase, one_that_fails_is_not_started_again_and_says_why);
	tcase_add_test(tcase, a_port_that_is_in_use_is_tried_again);
	tcase_add_test(tcase, without_data_it_starts_only_if_that_is_intended);
	tcase_add_test(tcase, data_that_cannot_be_read_is_neither_missing_nor_damaged);
	tcase_add_test(tcase, what_is_missing_is_named_and_used_when_it_is_there);
	tcase_add_test(tcase, an_upgrade_shows_both_versions);
	tcase_add_test(tcase,
		a_program_that_does_not_fit_the_others_neither_starts_nor_ends_a_running_one);
	tcase_add_test(tcase, a_stop_starts_no_supervisor);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(int argc, char **argv)
{
	return rig_main(argc, argv, make_suite);
}
