#include "config.h"
#include "supervisor/etcdlog.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

static struct loop *loop;
static struct etcdlog *etcdlog;
static int logged;
static char *last;

static void on_log(enum log_level level, const char *module, const char *text, void *arg UNUSED)
{
	ck_assert_str_eq(module, "etcd");
	if (level == LOG_LEVEL_DEBUG)
		return;
	logged++;
	free(last);
	last = xstrdup(text);
}

static void setup(void)
{
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	etcdlog = etcdlog_new(loop);
	logged = 0;
	last = NULL;
	log_set_sink(on_log, NULL);
}

static void teardown(void)
{
	log_set_sink(NULL, NULL);
	etcdlog_free(etcdlog);
	loop_free(loop);
	free(last);
}

static void add(const char *text)
{
	etcdlog_add(etcdlog, text, strlen(text));
}

static const struct {
	const char *text, *reason;
} outputs[] = {
	{"", ""},
	{"flag provided but not defined: -x\n", "flag provided but not defined: -x"},
	{"{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"no peer\"}\nlater\n",
		"discovery failed: no peer"},
	{"{\"level\":\"fatal\",\"msg\":\"first\"}\n{\"level\":\"fatal\",\"msg\":\"second\"}\n",
		"second"},
	{"{\"level\":\"panic\",\"msg\":\"tocommit\"}\npanic: tocommit\n\ngoroutine 1 [running]:\n",
		"tocommit"},
	{"panic: runtime error: x\n\ngoroutine 1 [running]:\n\tmain.go:7\n", "runtime error: x"},
	{"fatal error: out of memory\nruntime stack:\n", "out of memory"},
	{"{\"level\":\"fatal\"}\n", "no message"},
	{"{\"level\":\"fatal\",\"msg\":7}", "no message"},
	{"{\"level\":\"fatal\",\"msg\":\"cut", "{\"level\":\"fatal\",\"msg\":\"cut"},
	{"one\ntwo", "two"},
	{"a\xff\x1b[2Jb\n", "a??[2Jb"},
};

/* However the pipe divides it. */
START_TEST(the_reason_is_found)
{
	const char *text = outputs[_i].text;

	add(text);
	etcdlog_end_line(etcdlog);
	ck_assert_str_eq(etcdlog_reason(etcdlog), outputs[_i].reason);
	etcdlog_begin(etcdlog);
	ck_assert_str_eq(etcdlog_reason(etcdlog), "");
	ck_assert_str_eq(etcdlog_kept(etcdlog), "");
	for (; *text; text++)
		etcdlog_add(etcdlog, text, 1);
	etcdlog_end_line(etcdlog);
	ck_assert_str_eq(etcdlog_reason(etcdlog), outputs[_i].reason);
}
END_TEST

START_TEST(a_flood_does_not_fill_the_log)
{
	test_clock_leaps = true;
	for (int i = 0; i < 100000; i++)
		add("the same again\n");
	ck_assert_int_eq(logged, ETCDLOG_LINES + 1);
	ck_assert_str_eq(last, "etcd is logging too fast: dropping further lines");
	ck_assert_uint_le(strlen(etcdlog_kept(etcdlog)), ETCDLOG_KEPT_MAX);
	ck_assert_uint_gt(strlen(etcdlog_kept(etcdlog)), ETCDLOG_KEPT_MAX / 2);
}
END_TEST

#define WARN(text) "{\"level\":\"warn\",\"ts\":\"2026\",\"caller\":\"x.go:1\",\"msg\":" text "}\n"
#define NOT_SERVING(error)                                                                         \
	"{\"level\":\"error\",\"msg\":\"setting up serving from embedded etcd "                    \
	"failed.\",\"error\":\"" error "\",\"stacktrace\":\"embed.(*Etcd).errHandler\"}\n"

static const struct {
	const char *text, *logged; /* NULL: nothing */
} lines[] = {
	{WARN("\"slow fdatasync\",\"took\":\"1.2s\",\"expected-duration\":\"1s\""),
		"slow fdatasync (took 1.2s, expected-duration 1s)"},
	{WARN("\"prober detected unhealthy "
	      "status\",\"remote-peer-id\":\"a1\",\"error\":\"refused\""),
		"prober detected unhealthy status: refused (remote-peer-id a1)"},
	{WARN("\"dropped\",\"count\":7,\"to\":\"\""), "dropped"},
	{WARN("\"simple token is not cryptographically signed\""), NULL},
	{WARN("\"rejected connection\",\"remote-addr\":\"10.0.0.2:1\",\"error\":\"EOF\""), NULL},
	{WARN("\"rejected connection on client endpoint\",\"error\":\"EOF\""), NULL},
	{WARN("\"rejected connection on peer endpoint\",\"error\":\"read: connection reset by "
	      "peer\""),
		NULL},
	{WARN("\"rejected connection on peer endpoint\""), "rejected connection on peer endpoint"},
	{"running etcd on unsupported architecture \"arm64\" since ETCD_UNSUPPORTED_ARCH is set\n",
		NULL},
	{WARN("\"rejected connection\",\"error\":\"tls: bad certificate\""),
		"rejected connection: tls: bad certificate"},
	{NOT_SERVING("http: Server closed"), NULL},
	{NOT_SERVING("mux: server closed"), NULL},
	{NOT_SERVING("mux: listener closed"), NULL},
	{NOT_SERVING("accept tcp 10.0.0.1:13003: use of closed network connection"), NULL},
	{NOT_SERVING("too many open files"),
		"setting up serving from embedded etcd failed.: too many open files (stacktrace "
		"embed.(*Etcd).errHandler)"},
	{"WARNING: 2026/12/23 04:10:07 [core] grpc: addrConn.createTransport failed\n", NULL},
	{"{\"level\":\"info\",\"msg\":\"ready\"}\n", "ready"},
};

START_TEST(a_line_of_json_is_readable)
{
	add(lines[_i].text);
	ck_assert_int_eq(logged, lines[_i].logged ? 1 : 0);
	if (lines[_i].logged)
		ck_assert_str_eq(last, lines[_i].logged);
}
END_TEST

static void on_timer(void *arg UNUSED)
{
	loop_stop(loop);
}

static void let_pass(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(loop, "test", on_timer, NULL);

	test_clock_leaps = true;
	loop_timer_after(timer, time);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	loop_timer_free(timer);
}

START_TEST(a_repeated_warning_is_logged_once_in_a_period)
{
	for (int i = 0; i < 3; i++)
		add(WARN("\"peer became inactive\",\"error\":\"EOF\""));
	ck_assert_int_eq(logged, 1);
	add(WARN("\"another\""));
	ck_assert_int_eq(logged, 2);
	/* errors are told each time */
	add("{\"level\":\"error\",\"msg\":\"no space\"}\n{\"level\":\"error\",\"msg\":\"no "
	    "space\"}\n");
	ck_assert_int_eq(logged, 4);
	let_pass(ETCDLOG_PERIOD);
	add(WARN("\"peer became inactive\",\"error\":\"EOF\""));
	ck_assert_int_eq(logged, 5);
}
END_TEST

START_TEST(a_line_without_an_end_is_cut)
{
	for (int i = 0; i < 100000; i++)
		add("0123456789");
	ck_assert_int_eq(logged, 0);
	add("\nnext\n");
	ck_assert_int_eq(logged, 2);
	ck_assert_str_eq(etcdlog_reason(etcdlog), "next");
	ck_assert_uint_eq(strlen(etcdlog_kept(etcdlog)), ETCDLOG_LINE_MAX + strlen("\nnext\n"));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: the output of etcd");
	TCase *tcase = tcase_create("output");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_loop_test(tcase, the_reason_is_found, 0, (int)ARRAY_SIZE(outputs));
	tcase_add_loop_test(tcase, a_line_of_json_is_readable, 0, (int)ARRAY_SIZE(lines));
	tcase_add_test(tcase, a_repeated_warning_is_logged_once_in_a_period);
	tcase_add_test(tcase, a_flood_does_not_fill_the_log);
	tcase_add_test(tcase, a_line_without_an_end_is_cut);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(make_suite)
