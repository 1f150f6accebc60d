#include "config.h"
#include "tests/unit/membership/channel/channel_world.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "trust/cert.h"

#define PATIENCE (600 * USEC_PER_SEC)

struct member members[MEMBERS];
struct request first, second;
struct loop *loop;
bool trusts_all, no_registry, present_registry;

static struct loop_timer *watchdog;
static bool (*until)(void);
static int came_true; /* an eventfd: it ends the wait of the loop */

/* ---- the served side: sends back what it gets ---- */

static void on_served_readable(struct buf *received, void *arg)
{
	const struct served *served = arg;

	ck_assert_int_eq(link_stream_send(served->stream, received->data, received->len), 0);
	buf_reset(received);
}

static void on_served_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	const struct served *served = arg;

	served->by->served_closed++;
}

static int on_open(struct link_stream *stream, const char *member, const json *subject,
	struct err *err, void *arg)
{
	static const struct link_stream_ops ops = {
		.readable = on_served_readable, .closed = on_served_closed};
	struct member *m = arg;
	struct served *served;

	if (m->open)
		return m->open(stream, member, subject, err, m->arg);
	served = &m->served[m->opened++];
	ck_assert_uint_le(m->opened, SERVED_MAX);
	*served = (struct served){.by = m, .stream = stream};
	snprintf(m->opened_by, sizeof(m->opened_by), "%s", member);
	link_stream_take(stream, &ops, served);
	return 0;
}

/* ---- members ---- */

static bool on_find(const char *name, const char *key, struct channel_member *ret, void *arg)
{
	const struct member *m = arg;

	for (unsigned i = 0; i < MEMBERS; i++) {
		const struct channel_member *record = &members[i].record;

		if (!*record->name ||
			!text_eq(name ? name : key, name ? record->name : record->key))
			continue;
		*ret = *record;
		if (m->misses && text_eq(m->misses, record->name))
			ret->port = m->record.port;
		return true;
	}
	return false;
}

static unsigned on_forwarders(const char **ret, unsigned max, void *arg)
{
	const struct member *m = arg;
	unsigned n = 0;

	for (; n < MIN(max, MEMBERS) && m->forwarders[n]; n++)
		ret[n] = m->forwarders[n];
	return n;
}

static bool on_has_registry(void *arg UNUSED)
{
	return !no_registry;
}

static bool on_has_present_registry(void *arg UNUSED)
{
	return present_registry;
}

static int on_trust(const char *certificate, struct err *err, void *arg UNUSED)
{
	return strstr(certificate, "BEGIN CERTIFICATE") && trusts_all
		       ? 0
		       : err_set(err, -EKEYREJECTED, "its certificate is of another CA");
}

static int on_identify(const char **ret_certificate, char **ret_key, struct err *err, void *arg)
{
	const struct member *m = arg;

	if (!m->cert.key)
		return err_set(err, -ENOENT, "there is no certificate");
	*ret_certificate = m->cert.certificate;
	*ret_key = xstrdup(m->cert.key);
	return 0;
}

static size_t find_no_psk(const unsigned char *identity UNUSED, size_t len UNUSED,
	unsigned char key[TLS_PSK_MAX] UNUSED, void *arg UNUSED)
{
	return 0;
}

static struct link *refusing;

static void on_refusal_sent(int rc UNUSED, const char *why UNUSED, void *arg UNUSED)
{
	link_free(TAKE(refusing));
}

static void refuse(struct stream *stream, const char *words)
{
	refusing = link_new(loop, &(struct link_ops){.closed = on_refusal_sent}, NULL);
	link_connect(refusing, stream, NULL);
	link_refuse(refusing, -EACCES, words);
}

static void on_incoming_ready(void *arg)
{
	struct member *m = arg;

	if (m->refusal)
		refuse(TAKE(m->incoming), m->refusal);
	else if (m->channel && tls_protocol(stream_tls(m->incoming)))
		channel_accept(m->channel, TAKE(m->incoming));
}

static void on_incoming_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct member *m = arg;

	stream_free(TAKE(m->incoming));
}

static void on_accept(int fd, const char *peer UNUSED, void *arg)
{
	static const struct stream_limits limits = {0};
	static const struct stream_ops ops = {
		.ready = on_incoming_ready, .closed = on_incoming_closed};
	struct member *m = arg;
	struct tls *tls;
	struct err err;

	stream_free(TAKE(m->incoming));
	ck_assert_int_eq(tls_new_server(&tls, m->tls, &err), 0);
	ck_assert_int_eq(stream_new(&m->incoming, loop, fd, tls, &limits, &ops, m, &err), 0);
}

struct channel *channel_of(struct member *m, const char *name, const char *collective)
{
	const struct channel_config config = {
		.loop = loop,
		.name = name,
		.version = "1",
		.collective = collective,
		.epoch = m->epoch,
		.ops = {.find = on_find,
			.forwarders = on_forwarders,
			.has_registry = on_has_registry,
			.has_present_registry = on_has_present_registry,
			.trust = on_trust,
			.identify = on_identify,
			.open = on_open},
		.arg = m,
	};

	return channel_new(&config);
}

void new_key(struct member *m)
{
	CLEANUP(cert_freep) struct cert *cert = NULL;
	struct err err;

	test_cert_done(&m->cert);
	test_cert_make(&m->cert, "server", NULL);
	ck_assert_int_eq(cert_parse(&cert, m->cert.certificate, &err), 0);
	snprintf(m->record.key, sizeof(m->record.key), "%s", cert->hash);
}

void serve_tls(struct member *m, bool knows_protocol)
{
	struct err err;

	tls_server_free(m->tls);
	ck_assert_int_eq(
		tls_server_new(&m->tls, m->cert.certificate, m->cert.key, find_no_psk, NULL, &err),
		0);
	if (knows_protocol)
		tls_server_set_protocol(m->tls, CHANNEL_PROTOCOL);
}

static void member_begin(struct member *m, unsigned number)
{
	struct err err;

	*m = (struct member){0};
	snprintf(m->record.name, sizeof(m->record.name), "mgt%u", number + 1);
	snprintf(m->record.address, sizeof(m->record.address), "127.0.0.1");
	new_key(m);
	serve_tls(m, true);
	ck_assert_int_eq(net_listen_tcp(&m->listener, loop, "127.0.0.1", 0, on_accept, m, &err), 0);
	m->record.port = net_listener_port(m->listener);
	m->channel = channel_of(m, m->record.name, "c");
}

static void member_end(struct member *m)
{
	channel_free(TAKE(m->channel));
	net_listener_free(TAKE(m->listener));
	stream_free(TAKE(m->incoming));
	tls_server_free(TAKE(m->tls));
	test_cert_done(&m->cert);
}

static void on_watchdog(void *arg UNUSED)
{
	ck_abort_msg("nothing happened for too long");
}

void setup(void)
{
	struct err err;

	ck_assert_int_eq(loop_new(&loop, &err), 0);
	watchdog = loop_timer_new(loop, "watchdog", on_watchdog, NULL);
	for (unsigned i = 0; i < MEMBERS; i++)
		member_begin(&members[i], i);
}

void teardown(void)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		member_end(&members[i]);
	if (refusing)
		link_free(TAKE(refusing));
	buf_done(&first.got);
	buf_done(&second.got);
	loop_timer_free(watchdog);
	loop_free(loop);
}

static void run(void)
{
	struct err err;

	loop_timer_after(watchdog, PATIENCE);
	ck_assert_int_eq(loop_run(loop, &err), 0);
}

static void test_condition(void)
{
	if (until())
		ck_assert_int_eq(eventfd_write(came_true, 1), 0);
}

static void on_came_true(int events UNUSED, void *arg UNUSED)
{
	loop_stop(loop);
}

void run_until(bool (*condition)(void))
{
	struct loop_io *io;

	if (condition())
		return;
	came_true = eventfd(0, EFD_CLOEXEC);
	ck_assert_int_ge(came_true, 0);
	io = loop_io_new(loop, came_true, LOOP_READ, on_came_true, NULL);
	until = condition;
	test_clock_before_wait = test_condition;
	run();
	test_clock_before_wait = NULL;
	loop_io_free(io);
	close(came_true);
}

static void on_pause_over(void *arg UNUSED)
{
	loop_stop(loop);
}

void run_for(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(loop, "pause", on_pause_over, NULL);

	loop_timer_after(timer, time);
	run();
	loop_timer_free(timer);
}

void leap(usec_t time)
{
	test_clock_leaps = true;
	run_for(time);
	test_clock_leaps = false;
}

/* ---- requests ---- */

unsigned request_flags;

static void on_readable(struct buf *received, void *arg)
{
	struct request *r = arg;

	ck_assert_int_eq(buf_add(&r->got, received->data, received->len), 0);
	buf_reset(received);
}

static void on_closed(int rc, const char *why, void *arg)
{
	struct request *r = arg;

	r->stream = NULL;
	r->closed++;
	r->rc = rc;
	err_set(&r->why, 0, "%s", why);
}

static const struct link_stream_ops request_ops = {.readable = on_readable, .closed = on_closed};

int ask_with(struct request *r, struct channel *channel, const char *member, struct err *err)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	int rc;

	buf_done(&r->got);
	*r = (struct request){.got = BUF_INIT(1000)};
	rc = channel_open_with(
		&r->stream, channel, member, request_flags, subject, &request_ops, r, err);
	if (rc == 0)
		ck_assert_int_eq(link_stream_send(r->stream, "hello", 5), 0);
	return rc;
}

void dial(struct request *r, unsigned from, int port)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct err err = {""};

	*r = (struct request){.got = BUF_INIT(1000)};
	ck_assert_msg(channel_dial(&r->stream, members[from].channel, "127.0.0.1", port, subject,
			      &request_ops, r, &err) == 0,
		"%s", err.text);
	ck_assert_int_eq(link_stream_send(r->stream, "hello", 5), 0);
}

void ask(struct request *r, unsigned from, const char *member)
{
	struct err err = {""};

	ck_assert_msg(ask_with(r, members[from].channel, member, &err) == 0, "%s", err.text);
}

bool first_is_over(void)
{
	return first.got.len == 5 || first.closed;
}

bool both_are_over(void)
{
	return first_is_over() && (second.got.len == 5 || second.closed);
}

void first_is_answered(void)
{
	run_until(first_is_over);
	ck_assert_msg(!first.closed, "%s", first.why.text);
}

void first_fails_with(const char *part)
{
	run_until(first_is_over);
	ck_assert_int_eq(first.closed, 1);
	ck_assert_msg(strstr(first.why.text, part), "'%s' instead of '%s'", first.why.text, part);
}

struct channel_status status_of(unsigned member)
{
	struct channel_status status;

	channel_status(members[member].channel, &status);
	return status;
}
