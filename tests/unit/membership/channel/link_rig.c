#include "config.h"
#include "tests/unit/membership/channel/link_rig.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "io/stream.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define PATIENCE (600 * USEC_PER_SEC)
#define GOT_MAX	 ((size_t)32 << 20)

struct loop *rig_loop;
struct end client, server;
int raw;
struct talk served[TALKS_MAX];
unsigned served_count;
void (*rig_hook)(enum rig_event event, struct talk *talk);

static struct loop_timer *watchdog;
static bool (*until)(void);

static void rig_happened(enum rig_event event, struct talk *talk)
{
	if (rig_hook)
		rig_hook(event, talk);
	if (until && until())
		loop_stop(rig_loop);
}

/* ---- streams ---- */

static void on_readable(struct buf *received, void *arg)
{
	struct talk *talk = arg;

	ck_assert_ptr_nonnull(talk->stream);
	ck_assert_int_eq(talk->closed, 0);
	ck_assert_uint_gt(received->len, 0);
	ck_assert_int_eq(buf_add(&talk->got, received->data, received->len), 0);
	buf_reset(received);
	rig_happened(RIG_READABLE, talk);
}

static void on_drained(void *arg)
{
	struct talk *talk = arg;

	ck_assert_ptr_nonnull(talk->stream);
	talk->drained++;
	rig_happened(RIG_DRAINED, talk);
}

static void on_closed(int rc, const char *why, void *arg)
{
	struct talk *talk = arg;

	ck_assert_ptr_nonnull(talk->stream);
	ck_assert_int_eq(talk->closed++, 0);
	talk->rc = rc;
	err_set(&talk->why, 0, "%s", why);
	rig_happened(RIG_CLOSED, talk);
	talk->stream = NULL;
}

static const struct link_stream_ops talk_ops = {
	.readable = on_readable, .drained = on_drained, .closed = on_closed};

static void talk_begin(struct talk *talk, struct end *end)
{
	buf_done(&talk->got);
	*talk = (struct talk){.end = end};
	buf_init(&talk->got, GOT_MAX);
}

void talk_open(struct talk *talk, const char *subject)
{
	CLEANUP(json_freep) json *parsed = NULL;
	struct err err = {""};

	talk_begin(talk, &client);
	ck_assert_int_eq(json_parse(subject, strlen(subject), &parsed, &err), 0);
	ck_assert_msg(link_open(&talk->stream, client.link, parsed, &talk_ops, talk, &err) == 0,
		"%s", err.text);
}

void talk_send(struct talk *talk, const void *data, size_t len)
{
	ck_assert_int_eq(link_stream_send(talk->stream, data, len), 0);
}

void talk_free(struct talk *talk)
{
	if (talk->stream)
		link_stream_free(TAKE(talk->stream), NULL);
}

/* ---- links ---- */

static int on_hello(const json *hello, struct err *err, void *arg)
{
	const struct end *end = arg;
	const char *name;

	ck_assert_int_eq(json_str(hello, "name", &name, err), 0);
	return end->refuse_hello ? err_set(err, -EACCES, "%s", end->refuse_hello) : 0;
}

static int on_open(struct link_stream *stream, const json *subject, struct err *err, void *arg)
{
	struct talk *talk = &served[served_count];
	const char *refuse;

	if (json_str(subject, "refuse", &refuse, NULL) == 0)
		return err_set(err, -EACCES, "%s", refuse);
	ck_assert_uint_lt(served_count++, TALKS_MAX);
	talk_begin(talk, arg);
	talk->stream = stream;
	link_stream_take(stream, &talk_ops, talk);
	rig_happened(RIG_OPEN, talk);
	return 0;
}

void end_free(struct end *end)
{
	for (unsigned i = 0; i < served_count; i++) {
		if (served[i].end == end)
			served[i].stream = NULL;
	}
	link_free(TAKE(end->link));
}

static void on_link_closed(int rc, const char *why, void *arg)
{
	struct end *end = arg;

	ck_assert_int_eq(end->closed++, 0);
	end->rc = rc;
	err_set(&end->why, 0, "%s", why);
	end_free(end);
	if (until && until())
		loop_stop(rig_loop);
}

static void on_ready(void *arg)
{
	struct end *end = arg;
	CLEANUP(json_freep) json *hello = json_new_object();

	json_set_str(hello, "name", end == &client ? "client" : "server");
	if (!end->before_0_7)
		json_set_number(hello, "streams", LINK_STREAMS_MAX);
	link_connect(end->link, TAKE(end->early), hello);
}

static void on_early_end(int rc UNUSED, const char *why, void *arg UNUSED)
{
	ck_abort_msg("%s", why);
}

static void end_begin(struct end *end, int fd, bool opens)
{
	static const struct stream_limits none = {0};
	static const struct stream_ops ops = {.ready = on_ready, .closed = on_early_end};
	const struct link_ops link_ops = {
		.hello = on_hello, .open = opens ? NULL : on_open, .closed = on_link_closed};
	struct err err = {""};

	end->opens = opens;
	end->link = link_new(rig_loop, &link_ops, end);
	ck_assert_int_eq(stream_new(&end->early, rig_loop, fd, NULL, &none, &ops, end, &err), 0);
}

void rig_connect(void)
{
	int fds[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
	end_begin(&client, fds[0], true);
	end_begin(&server, fds[1], false);
}

void rig_connect_raw(struct end *end, bool opens)
{
	int fds[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
	end_begin(end, fds[0], opens);
	raw = fds[1];
	ck_assert_int_eq(fcntl(raw, F_SETFL, O_NONBLOCK), 0);
}

void rig_send_raw(enum message_kind kind, uint32_t stream, const void *body, size_t len)
{
	char message[MESSAGE_HEADER + MESSAGE_BODY_MAX];

	message_header(message, kind, stream, len);
	memcpy(message + MESSAGE_HEADER, body, len);
	len += MESSAGE_HEADER;
	ck_assert_int_eq(write(raw, message, len), (ssize_t)len);
}

void rig_read_raw(struct buf *to)
{
	ssize_t n;

	do {
		char *at = buf_reserve(to, 4096);

		ck_assert_ptr_nonnull(at);
		n = read(raw, at, 4096);
		to->len += n > 0 ? (size_t)n : 0;
	} while (n > 0);
}

/* ---- the loop ---- */

static void on_watchdog(void *arg UNUSED)
{
	ck_abort_msg("nothing happened for too long");
}

static void on_pause_over(void *arg UNUSED)
{
	loop_stop(rig_loop);
}

static void rig_run(void)
{
	struct err err = {""};

	loop_timer_after(watchdog, PATIENCE);
	ck_assert_msg(loop_run(rig_loop, &err) == 0, "%s", err.text);
}

void rig_run_until(bool (*condition)(void))
{
	until = condition;
	if (!condition())
		rig_run();
	until = NULL;
}

void rig_run_for(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(rig_loop, "pause", on_pause_over, NULL);

	loop_timer_after(timer, time);
	rig_run();
	loop_timer_free(timer);
}

void rig_setup(void)
{
	struct err err = {""};

	test_clock_leaps = true;
	ck_assert_int_eq(loop_new(&rig_loop, &err), 0);
	watchdog = loop_timer_new(rig_loop, "watchdog", on_watchdog, NULL);
	client = server = (struct end){0};
	raw = -1;
	served_count = 0;
	rig_hook = NULL;
}

void rig_teardown(void)
{
	struct end *const ends[] = {&client, &server};

	for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
		end_free(ends[i]);
		stream_free(ends[i]->early);
	}
	for (unsigned i = 0; i < served_count; i++)
		buf_done(&served[i].got);
	if (raw >= 0)
		close(raw);
	loop_timer_free(watchdog);
	loop_free(rig_loop);
}
