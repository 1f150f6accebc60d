#include "config.h"
#include "cluster/reach.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "peers/peers.h"
#include "io/loop.h"
#include "io/net.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

/* What happens with the only other voter. */
static int asked, connected; /* 0, or a negative errno */
static unsigned tests, changes;
static struct loop *loop;
static struct loop_timer *end;
static struct cluster_reach *reach;

/* ---- the replaced connections ---- */

struct peers_call {
	struct loop_defer *defer;
	peers_reach_fn *done;
	void *arg;
};

static void on_asked(void *arg)
{
	struct peers_call call = *(struct peers_call *)arg;

	peers_cancel(arg);
	call.done(asked, -EHOSTUNREACH, "no route to host", call.arg);
}

struct peers_call *peers_ask_reach(struct peers *peers UNUSED, const char *member,
	const char *address, int port, peers_reach_fn *done, void *arg)
{
	struct peers_call *call = xcalloc(1, sizeof(*call));

	ck_assert_str_eq(member, "mgt1");
	ck_assert_str_eq(address, "10.0.0.2");
	ck_assert_int_eq(port, 13003);
	tests++;
	call->done = done;
	call->arg = arg;
	call->defer = loop_defer_new(loop, on_asked, call);
	loop_defer_schedule(call->defer);
	return call;
}

void peers_cancel(struct peers_call *call)
{
	if (!call)
		return;
	loop_defer_free(call->defer);
	free(call);
}

struct net_connect {
	struct loop_defer *defer;
	net_connect_fn *done;
	void *arg;
};

static void on_connected(void *arg)
{
	struct net_connect *c = arg;
	int fd = connected < 0 ? connected : open("/dev/null", O_RDONLY | O_CLOEXEC);

	c->done(fd, "no answer", c->arg);
}

int net_connect_new(struct net_connect **ret, struct loop *l, const char *host, int port,
	usec_t timeout UNUSED, net_connect_fn *done, void *arg, struct err *err UNUSED)
{
	ck_assert_str_eq(host, "10.0.0.1");
	ck_assert_int_eq(port, 13003);
	*ret = xcalloc(1, sizeof(**ret));
	(*ret)->done = done;
	(*ret)->arg = arg;
	(*ret)->defer = loop_defer_new(l, on_connected, *ret);
	loop_defer_schedule((*ret)->defer);
	return 0;
}

void net_connect_free(struct net_connect *c)
{
	if (!c)
		return;
	loop_defer_free(c->defer);
	free(c);
}

/* ---- a server ---- */

static void on_end(void *arg)
{
	loop_stop(arg);
}

static void on_changed(void *arg UNUSED)
{
	changes++;
}

static void set_up(void)
{
	static struct conf conf;
	struct cluster_reach_config config = {.name = "mgt2", .conf = &conf, .changed = on_changed};

	test_clock_leaps = true;
	asked = connected = 0;
	tests = changes = 0;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	end = loop_timer_new(loop, "test", on_end, loop);
	config.loop = loop;
	reach = cluster_reach_new(&config);
}

static void tear_down(void)
{
	cluster_reach_free(reach);
	loop_timer_free(end);
	loop_free(loop);
}

/* Calls it as the host does, for so long. */
static const char *look_for(usec_t time)
{
	static const struct etcd_members_record members = {.n = 2,
		.at = {{.id = 1, .host = "mgt1", .peer = "https://10.0.0.1:13003"},
			{.id = 3,
				.host = "mgt3",
				.peer = "https://10.0.0.3:13003",
				.learner = true}}};

	for (usec_t t = 0; t < time; t += USEC_PER_SEC) {
		cluster_reach_test(reach, &members, "10.0.0.2", 13003);
		loop_timer_after(end, USEC_PER_SEC);
		ck_assert_int_eq(loop_run(loop, NULL), 0);
	}
	return cluster_reach_why(reach);
}

static const struct {
	int asked, connected;
	const char *why; /* a part; "": they reach each other */
} cases[] = {
	{0, 0, ""},
	/* a voter that is off must not keep this server from taking its place */
	{-ETIMEDOUT, -EHOSTUNREACH, ""},
	{0, -ECONNREFUSED, ""},
	{-EREMOTEIO, 0,
		"mgt1 cannot reach port 13003/tcp of mgt2 (no route to host): a firewall rejects"},
	{0, -ETIMEDOUT, "mgt2 cannot reach port 13003/tcp of mgt1 (no answer): a firewall drops"},
};

START_TEST(only_a_closed_port_is_a_reason)
{
	ck_assert_str_ne(cluster_reach_why(reach), "");
	ck_assert(!cluster_reach_is_known(reach));
	asked = cases[_i].asked;
	connected = cases[_i].connected;
	if (*cases[_i].why)
		ck_assert_ptr_nonnull(strstr(look_for(3 * USEC_PER_SEC), cases[_i].why));
	else
		ck_assert_str_eq(look_for(3 * USEC_PER_SEC), "");
	ck_assert(cluster_reach_is_known(reach));
	ck_assert_uint_eq(changes, 1);
}
END_TEST

START_TEST(an_open_port_is_noticed_soon_and_then_left_alone)
{
	asked = -EREMOTEIO;
	ck_assert_str_ne(look_for(10 * USEC_PER_SEC), "");
	ck_assert_uint_gt(tests, 2);
	ck_assert_uint_eq(changes, 1);
	asked = 0;
	ck_assert_str_eq(look_for(5 * USEC_PER_SEC), "");
	tests = 0;
	ck_assert_str_eq(look_for(100 * USEC_PER_SEC), "");
	ck_assert_uint_eq(tests, 0);
}
END_TEST

START_TEST(a_test_ends_when_etcd_needs_the_port)
{
	static const struct etcd_members_record members = {
		.n = 1, .at = {{.id = 1, .host = "mgt1", .peer = "https://10.0.0.1:13003"}}};

	cluster_reach_test(reach, &members, "10.0.0.2", 13003);
	cluster_reach_stop(reach);
	loop_timer_after(end, USEC_PER_SEC);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	ck_assert_uint_eq(changes, 0);
	ck_assert_str_eq(look_for(3 * USEC_PER_SEC), "");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/reach");
	TCase *t = tcase_create("reach");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, only_a_closed_port_is_a_reason, 0, ARRAY_SIZE(cases));
	tcase_add_test(t, an_open_port_is_noticed_soon_and_then_left_alone);
	tcase_add_test(t, a_test_ends_when_etcd_needs_the_port);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
