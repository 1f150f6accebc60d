/*
 * Only whole frames are passed on, so a pipe that ends within a frame leaves confluent's connection usable.
 */
#include "config.h"
#include "bridge/console.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "io/loop.h"
#include "io/stream.h"
#include "model/placeholders.h"

#define CHUNK	  ((size_t)64 << 10)
#define PAUSE_MIN (125 * USEC_PER_MSEC)
#define PAUSE_MAX (2 * USEC_PER_SEC)
#define TIMEOUT	  (30 * USEC_PER_SEC)

enum console_state {
	CONSOLE_WAITING,  /* there is no pipe; the timer asks for one */
	CONSOLE_STARTING, /* the request was sent; the timer gives the pipe up */
	CONSOLE_OPEN,
	CONSOLE_ENDING, /* the streams send what they have queued */
};

struct console {
	enum console_state state;
	struct stream *confluent, *pipe;
	struct loop_timer *timer;
	usec_t pause;
	char *member, *address;
	int port;
	json *request;
	int dial;	   /* the connection that asks the agent for a pipe, or -1 */
	char *dial_source; /* its address and port */
	bool started;	   /* confluent has got the frame `started` */
	bool interrupted;  /* the user sees the state `connecting` */
	bool connected;	   /* the manager has reported that it is connected to the node */
	bool (*has_method)(const char *node, void *arg);
	void (*ended)(void *arg);
	void *arg;
};

/* A source is paused when more than CHUNK is queued, so all that it has received fits into the queue. */
static const struct stream_limits limits = {
	.receive = MESSAGE_MAX, .send = MESSAGE_MAX + 2 * CHUNK};

/* Returns NULL for the text of the console. The caller frees the result. */
static json *parse_control(const struct frame *frame)
{
	json *message = NULL;

	if (frame->type != FRAME_JSON || json_parse(frame->body, frame->len, &message, NULL) < 0)
		return NULL;
	return message;
}

static void pass_frame(const struct frame *frame, struct stream *from, struct stream *to)
{
	if (stream_send(to, frame->body - FRAME_HEADER, FRAME_HEADER + frame->len) == 0 &&
		stream_queued(to) > CHUNK)
		stream_pause(from, true);
}

static void console_set_interrupted(struct console *c, bool interrupted)
{
	json *message;

	if (c->interrupted == interrupted)
		return;
	c->interrupted = interrupted;
	message = json_new_object();
	json_set_str(message, "connectstate", interrupted ? "connecting" : "connected");
	message_send(c->confluent, message, -1);
}

/* ---- asking for a pipe ---- */

static void console_close_dial(struct console *c)
{
	closep(&c->dial);
	c->dial = -1;
	free(TAKE(c->dial_source));
}

/* The pipe may arrive before net_connect_new() would report the connection, and with it the source port. */
static void console_dial(struct console *c)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)c->port)};
	struct sockaddr_in from = {0};
	socklen_t len = sizeof(from);
	char host[INET_ADDRSTRLEN];

	console_close_dial(c);
	c->dial = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (c->dial < 0 || inet_pton(AF_INET, c->address, &to.sin_addr) != 1)
		return;
	if (connect(c->dial, (struct sockaddr *)&to, sizeof(to)) < 0 && errno != EINPROGRESS)
		return;
	if (getsockname(c->dial, (struct sockaddr *)&from, &len) == 0 &&
		inet_ntop(AF_INET, &from.sin_addr, host, sizeof(host)))
		c->dial_source = xasprintf("%s:%d", host, ntohs(from.sin_port));
}

static void console_wait(struct console *c)
{
	assert(c->state != CONSOLE_ENDING);
	c->state = CONSOLE_WAITING;
	stream_free(TAKE(c->pipe));
	stream_pause(c->confluent, false);
	console_set_interrupted(c, true);
	loop_timer_after(c->timer, c->pause);
	c->pause = usec_min(2 * c->pause, PAUSE_MAX);
}

static void console_on_timer(void *arg)
{
	struct console *c = arg;

	if (c->state == CONSOLE_WAITING)
		console_dial(c);
	console_wait(c);
}

/* ---- the end ---- */

static void finish(struct stream *stream)
{
	if (!stream)
		return;
	stream_pause(stream, false);
	stream_finish(stream, TIMEOUT);
}

/* Call it again when a stream has closed. The console is freed with the last one. */
static void console_end(struct console *c)
{
	if (c->state != CONSOLE_ENDING) {
		c->state = CONSOLE_ENDING;
		loop_timer_free(TAKE(c->timer));
		console_close_dial(c);
		finish(c->confluent);
		finish(c->pipe);
	}
	if (!c->confluent && !c->pipe)
		c->ended(c->arg);
}

/* ---- the manager's side ---- */

/* Until the session has started, frames belong to an attempt that may fail, and are not for the user. */
static void console_check_start(struct console *c, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = parse_control(frame);

	if (!json_get(message, "started"))
		return;
	if (!c->started)
		pass_frame(frame, c->pipe, c->confluent);
	c->started = true;
	c->connected = false;
	c->state = CONSOLE_OPEN;
	c->pause = PAUSE_MIN;
	loop_timer_at(c->timer, USEC_NEVER);
	console_set_interrupted(c, false);
}

/* After a load, the manager's confluent lacks the method until a call has set it, and advises the user to
 * set it. While the console is connected, the same words are the node's own output. */
static bool console_is_wrong_advice(const struct console *c, const struct frame *frame)
{
	const char *node = message_text(c->request, "node");

	return !c->connected && node &&
	       memmem(frame->body, frame->len, MIRROR_NO_METHOD, strlen(MIRROR_NO_METHOD)) &&
	       c->has_method(node, c->arg);
}

static void console_pass_output(struct console *c, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = parse_control(frame);
	const char *state = message_text(message, "connectstate");

	if (state)
		c->connected = text_eq(state, "connected");
	if (!console_is_wrong_advice(c, frame))
		pass_frame(frame, c->pipe, c->confluent);
}

static void console_on_output(struct buf *received, void *arg)
{
	struct console *c = arg;
	struct frame frame;
	int rc;

	while ((rc = frame_get(received, FRAME_BODY_MAX, &frame, NULL)) > 0) {
		if (c->state == CONSOLE_OPEN)
			console_pass_output(c, &frame);
		else
			console_check_start(c, &frame);
		frame_drop(received, &frame);
	}
	if (rc < 0)
		console_wait(c);
}

static void console_on_pipe_drained(void *arg)
{
	const struct console *c = arg;

	if (c->confluent)
		stream_pause(c->confluent, false);
}

static void console_on_pipe_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct console *c = arg;

	stream_free(TAKE(c->pipe));
	if (c->state == CONSOLE_ENDING)
		console_end(c);
	else
		console_wait(c);
}

static void console_start(struct console *c, struct stream *pipe)
{
	static const struct stream_ops ops = {.readable = console_on_output,
		.drained = console_on_pipe_drained,
		.closed = console_on_pipe_closed};
	json *target = message_new("member"), *first = json_new_object();

	assert(c->state == CONSOLE_WAITING && !c->pipe);
	c->state = CONSOLE_STARTING;
	c->pipe = pipe;
	stream_set_user(pipe, &limits, &ops, c);
	json_set_str(target, "name", c->member);
	message_send(pipe, target, -1);
	json_set(first, "proxyconsole", json_clone(c->request));
	message_send(pipe, first, -1);
	loop_timer_after(c->timer, TIMEOUT);
}

bool console_resume(struct console *c, const char *peer, const char *address, struct stream *pipe)
{
	if (!c->dial_source || !text_eq(peer, c->dial_source) || !text_eq(address, c->address))
		return false;
	console_close_dial(c);
	console_start(c, pipe);
	return true;
}

/* ---- confluent's side ---- */

static void console_on_input(struct buf *received, void *arg)
{
	struct console *c = arg;
	struct frame frame;
	int rc;

	while ((rc = frame_get(received, FRAME_BODY_MAX, &frame, NULL)) > 0) {
		CLEANUP(json_freep) json *message = parse_control(&frame);
		const char *operation = message_text(message, "operation");

		if (c->pipe)
			pass_frame(&frame, c->confluent, c->pipe);
		frame_drop(received, &frame);
		if (text_eq(operation, "stop"))
			break;
		if (text_eq(operation, "resize")) {
			json_remove(c->request, "width");
			json_remove(c->request, "height");
			json_set_number(c->request, "width", message_number(message, "width"));
			json_set_number(c->request, "height", message_number(message, "height"));
		}
	}
	if (rc != 0)
		console_end(c);
}

static void console_on_confluent_drained(void *arg)
{
	const struct console *c = arg;

	if (c->pipe)
		stream_pause(c->pipe, false);
}

static void console_on_confluent_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct console *c = arg;

	stream_free(TAKE(c->confluent));
	console_end(c);
}

struct console *console_new(
	const struct console_config *config, struct stream *confluent, struct stream *pipe)
{
	static const struct stream_ops ops = {.readable = console_on_input,
		.drained = console_on_confluent_drained,
		.closed = console_on_confluent_closed};
	struct console *c = xcalloc(1, sizeof(*c));

	*c = (struct console){
		.confluent = confluent,
		.timer = loop_timer_new(config->loop, "console", console_on_timer, c),
		.pause = PAUSE_MIN,
		.member = xstrdup(config->member),
		.address = xstrdup(config->address),
		.port = config->port,
		.request = json_clone(config->request),
		.dial = -1,
		.has_method = config->has_method,
		.ended = config->ended,
		.arg = config->arg,
	};
	stream_set_user(confluent, &limits, &ops, c);
	/* The end of a pause delivers the frames that came together with the request. */
	stream_pause(confluent, true);
	stream_pause(confluent, false);
	if (pipe)
		console_start(c, pipe);
	else
		console_wait(c);
	return c;
}

void console_free(struct console *c)
{
	if (!c)
		return;
	console_close_dial(c);
	stream_free(c->confluent);
	stream_free(c->pipe);
	loop_timer_free(c->timer);
	json_free(c->request);
	free(c->member);
	free(c->address);
	free(c);
}
