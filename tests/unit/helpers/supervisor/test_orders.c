#include "config.h"
#include "tests/unit/helpers/supervisor/rig.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "io/net.h"
#include "supervisor/installed.h"

/* ---- snapshots ---- */

static pid_t former;
static int restored;
static char restored_why[1000];

static void on_restored(int rc, const char *why, void *arg UNUSED)
{
	restored = rc;
	snprintf(restored_why, sizeof(restored_why), "%s", why);
}

static bool is_restored(void)
{
	return restored != 1;
}

static void restore_file(const char *file, bool checked)
{
	restored = 1;
	supervisor_restore(rig.client, file, checked, on_restored, NULL);
	rig_wait_until(is_restored);
}

static void restore(bool checked)
{
	restore_file("snapshots/one", checked);
}

START_TEST(a_snapshot_lies_in_the_folder_of_etcd)
{
	static const char *const files[] = {
		"", "/etc/passwd", "../collective.conf", "snapshots/../.."};

	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		restore_file(files[i], true);
		ck_assert_int_eq(restored, -EINVAL);
	}
}
END_TEST

START_TEST(a_snapshot_becomes_the_data_folder)
{
	CLEANUP(freep)
	char *tool = xasprintf("#!/bin/sh\ncd %s\necho \"$ETCDCTL_API $*\" >asked\n"
			       "mkdir -p etcd/data.restoring/member/wal/0.wal\n. ./restores\n",
		rig.folder);
	CLEANUP(freep) char *asked = NULL, *expected = NULL;

	rig_put("etcdctl", tool, 0700);
	rig_put("restores", "echo 'hash mismatch' >&2; exit 1\n", 0600);
	restore(true);
	ck_assert_int_eq(restored, -ENOENT);
	ck_assert_ptr_nonnull(strstr(restored_why, "etcd.json"));

	rig_put("etcd/etcd.json",
		"{\"name\":\"mgt1\",\"initial-cluster-token\":\"t7\",\"initial-advertise-peer-"
		"urls\":"
		"\"https://a:1,https://b:2\"}",
		0600);
	restore(true);
	ck_assert_int_lt(restored, 0);
	ck_assert_msg(strstr(restored_why, "hash mismatch"), "%s", restored_why);
	ck_assert(!rig_exists("etcd/data"));

	rig_put("restores", "exit 0\n", 0600);
	restore(false);
	ck_assert_msg(restored == 0, "%s", restored_why);
	ck_assert(rig_exists("etcd/data/member/wal"));
	asked = rig_get("asked");
	expected =
		xasprintf("3 snapshot restore %s/etcd/snapshots/one --name mgt1 --initial-cluster "
			  "mgt1=https://a:1,mgt1=https://b:2 --initial-advertise-peer-urls "
			  "https://a:1,https://b:2 --initial-cluster-token t7 --data-dir "
			  "%s/etcd/data.restoring --skip-hash-check\n",
			rig.folder, rig.folder);
	ck_assert_str_eq(asked, expected);

	restore(true);
	ck_assert_int_eq(restored, -EEXIST);
	supervisor_start(rig.client, false);
	rig_wait_until(rig_is_running);
	restore(true);
	ck_assert_int_eq(restored, -EBUSY);
}
END_TEST

/* The version decides which program restores. "version" is a FIFO here, so `etcd --version` waits for the test. */
START_TEST(a_restore_waits_for_the_version_of_etcd)
{
	static const char version[] = "etcd Version: 3.4.23\n";
	CLEANUP(freep) char *fifo = rig_at("version");
	CLEANUP(freep)
	char *tool = xasprintf("#!/bin/sh\nmkdir -p %s/etcd/data.restoring\n", rig.folder);
	int fd;

	ck_assert_int_eq(unlink(fifo), 0);
	ck_assert_int_eq(mkfifo(fifo, 0600), 0);
	rig_put("etcdctl", tool, 0700);
	rig_put("etcd/etcd.json",
		"{\"name\":\"mgt1\",\"initial-cluster-token\":\"t7\","
		"\"initial-advertise-peer-urls\":\"https://a:1\"}",
		0600);
	supervisor_look(rig.client);
	rig_wait_until(rig_is_stopped);
	restored = 1;
	supervisor_restore(rig.client, "snapshots/one", true, on_restored, NULL);
	/* the answer to a later order shows that the supervisor has read this one */
	supervisor_stop(rig.client);
	rig_wait_until(rig_is_stopped);

	fd = open(fifo, O_WRONLY | O_CLOEXEC);
	ck_assert_int_eq(write(fd, version, strlen(version)), strlen(version));
	close(fd);
	rig_wait_until(is_restored);
	ck_assert_msg(restored == 0, "%s", restored_why);
	ck_assert(rig_exists("etcd/data"));
}
END_TEST

/* ---- a supervisor that is not needed ---- */

static usec_t polls_end;

static bool polls_have_passed(void)
{
	return loop_now(rig.loop) >= polls_end;
}

static void let_polls_pass(int n)
{
	polls_end = loop_now(rig.loop) + n * INSTALLED_PERIOD + USEC_PER_SEC;
	rig_wait_until(polls_have_passed);
}

/* The client lets the first one go at its second poll, and must not take its status for that of the next. */
START_TEST(a_slow_supervisor_is_not_let_go_before_it_has_answered)
{
	static const char version[] = "etcd Version: 3.4.23\n";
	CLEANUP(freep) char *fifo = rig_at("version");
	int fd;

	supervisor_look(rig.client);
	rig_wait_until(rig_is_stopped);
	let_polls_pass(2);
	rig_end_supervisor(SIGKILL);
	ck_assert_int_eq(unlink(fifo), 0);
	ck_assert_int_eq(mkfifo(fifo, 0600), 0);
	supervisor_look(rig.client);
	let_polls_pass(1);
	ck_assert(!rig_is_stopped());

	fd = open(fifo, O_WRONLY | O_CLOEXEC);
	ck_assert_int_eq(write(fd, version, strlen(version)), strlen(version));
	close(fd);
	rig_wait_until(rig_is_stopped);
	ck_assert_str_eq(rig_status()->why, "");
}
END_TEST

/* ---- other clients ---- */

START_TEST(what_is_no_order_does_no_harm)
{
	static const char *const texts[] = {"GET / HTTP/1.1\r\n\r\n", "\x01\x7f\xff\xff",
		"\x01\x01\x01\x02[]", "\x01\x01\x01\x11{\"order\":\"dance\"}"};
	CLEANUP(freep) char *path = rig_at("sock");
	int fds[20];

	supervisor_start(rig.client, true);
	rig_wait_until(rig_is_running);
	former = rig_status()->pid;
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
		const char *text = texts[i % ARRAY_SIZE(texts)];

		fds[i] = net_connect_unix(path, NULL);
		ck_assert_int_ge(fds[i], 0);
		(void)send(fds[i], text, strlen(text), MSG_NOSIGNAL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		close(fds[i]);
	supervisor_client_free(rig.client);
	rig_connect_client();
	supervisor_look(rig.client);
	rig_wait_until(rig_is_running);
	ck_assert_int_eq(rig_status()->pid, former);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: snapshots, and what is no order");
	TCase *tcase = tcase_create("orders");

	tcase_add_checked_fixture(tcase, rig_setup, rig_teardown);
	tcase_add_test(tcase, a_snapshot_lies_in_the_folder_of_etcd);
	tcase_add_test(tcase, a_snapshot_becomes_the_data_folder);
	tcase_add_test(tcase, a_restore_waits_for_the_version_of_etcd);
	tcase_add_test(tcase, a_slow_supervisor_is_not_let_go_before_it_has_answered);
	tcase_add_test(tcase, what_is_no_order_does_no_harm);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(int argc, char **argv)
{
	return rig_main(argc, argv, make_suite);
}
