/* The real etcd, as the environment names it, ends in the ways that supervisor/ending.c knows. */
#include "config.h"
#include "tests/unit/helpers/supervisor/rig.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/net.h"
#include "supervisor/data_version.h"

static void refuse(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	close(fd);
}

/* Listens at a free port of 127.0.0.1, or at this one. */
static struct net_listener *listen_at(int port)
{
	struct net_listener *listener;
	struct err err = {""};

	ck_assert_msg(
		net_listen_tcp(&listener, rig.loop, "127.0.0.1", port, refuse, NULL, &err) == 0,
		"%s", err.text);
	return listener;
}

static void configure(int client, int peer)
{
	CLEANUP(freep)
	char *text = xasprintf(
		"{\"name\":\"mgt1\",\"data-dir\":\"%s/etcd/data\","
		"\"listen-client-urls\":\"http://127.0.0.1:%d\","
		"\"advertise-client-urls\":\"http://127.0.0.1:%d\","
		"\"listen-peer-urls\":\"http://127.0.0.1:%d\","
		"\"initial-advertise-peer-urls\":\"http://127.0.0.1:%d\","
		"\"initial-cluster-token\":\"t7\",\"initial-cluster\":\"mgt1=http://127.0.0.1:%d\","
		"\"logger\":\"zap\",\"log-outputs\":[\"stderr\"],\"log-level\":\"warn\"}",
		rig.folder, client, client, peer, peer, peer);

	rig_put("etcd/etcd.json", text, 0600);
}

static bool is_in_the_way(void)
{
	return rig_status()->state == SUPERVISOR_STARTING &&
	       strstr(rig_status()->why, "address already in use");
}

static int restored;

static void on_restored(int rc, const char *why, void *arg UNUSED)
{
	ck_assert_msg(rc == 0, "%s", why);
	restored = 1;
}

static bool is_restored(void)
{
	return restored;
}

/* As for the survivor of a lost majority. */
static void restore_data(void)
{
	CLEANUP(freep) char *data = rig_at("etcd/data"), *aside = rig_at("etcd/data-1");

	ck_assert_int_eq(rename(data, aside), 0);
	restored = 0;
	supervisor_restore(rig.client, "data-1/member/snap/db", false, on_restored, NULL);
	rig_wait_until(is_restored);
	supervisor_start(rig.client, false);
	rig_wait_until(rig_is_running);
	supervisor_stop(rig.client);
	rig_wait_until(rig_is_stopped);
}

static bool has_version(void)
{
	CLEANUP(freep) char *db = rig_at("etcd/data/member/snap/db");
	char version[ETCD_VERSION_MAX];

	return data_version_read(db, version) && strncmp(version, rig_status()->running, 4) == 0;
}

START_TEST(etcd_starts_when_its_port_is_free_and_notices_damage)
{
	struct net_listener *client = listen_at(0), *peer = listen_at(0);
	CLEANUP(freep) char *script = NULL;
	CLEANUP(freep) char *wal = NULL;
	const char *etcd = getenv("ETCD");

	if (!etcd || !*etcd)
		etcd = "/usr/bin/etcd";
	if (access(etcd, X_OK) < 0)
		goto out; /* the end-to-end tests need one */
	script = xasprintf("#!/bin/sh\nexec %s \"$@\"\n", etcd);
	rig_put("etcd.sh", script, 0700);
	configure(net_listener_port(client), net_listener_port(peer));
	net_listener_free(TAKE(peer));
	supervisor_start(rig.client, true);
	rig_wait_until(is_in_the_way);
	net_listener_free(TAKE(client));
	rig_wait_until(rig_has_data);
	ck_assert(rig_is_running());
	ck_assert_int_eq(strncmp(rig_status()->running, "3.", 2), 0);
	rig_wait_until(has_version);
	wal = rig_at("etcd/data/member/wal");
	ck_assert_int_eq(data_version_has_old_log(wal),
		etcd_version_is_older(rig_status()->running, ETCD_VERSION_NEW_LOG));

	supervisor_stop(rig.client);
	rig_wait_until(rig_is_stopped);
	if (access("/usr/bin/etcdctl", X_OK) == 0 || access("/usr/bin/etcdutl", X_OK) == 0)
		restore_data();
	rig_put("etcd/data/member/snap/db", "this is no database", 0600);
	supervisor_start(rig.client, false);
	rig_wait_until(rig_is_failed);
	ck_assert_msg(rig_status()->damaged, "%s", rig_status()->why);
out:
	net_listener_free(client);
	net_listener_free(peer);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: the real etcd");
	TCase *tcase = tcase_create("etcd");

	tcase_add_checked_fixture(tcase, rig_setup, rig_teardown);
	tcase_add_test(tcase, etcd_starts_when_its_port_is_free_and_notices_damage);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(int argc, char **argv)
{
	return rig_main(argc, argv, make_suite);
}
