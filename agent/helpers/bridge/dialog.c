#include "config.h"
#include "bridge/dialog.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "base/mem.h"
#include "bridge/message.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "wire/envelope.h"

#define FRAMES_MAX 65536
/* A session stays silent if its node has moved on to a member that is out of reach. */
#define ATTACH_TIMEOUT (2 * USEC_PER_SEC)

struct dialog {
	struct loop *loop;
	const char *path;
	void *arg;
	struct stream *stream;
	struct loop_timer *timer; /* ends the request with `rc` */
	bool greeted;
	/* of the open request */
	dialog_fn *done;
	json *request; /* NULL: it was sent */
	bool last;     /* the server closes after its answer */
	bool started;  /* it has started a console session */
	json *frames;
	size_t n_frames;
	int rc, code;
	struct err error;
};

json *dialog_request(const char *operation, json *parameters, const char *path_format, ...)
{
	CLEANUP(freep) char *path = NULL;
	json *request = json_new_object();
	va_list ap;

	va_start(ap, path_format);
	path = xvasprintf(path_format, ap);
	va_end(ap);
	json_set_str(request, "operation", operation);
	json_set_str(request, "path", path);
	if (parameters)
		json_set(request, "parameters", parameters);
	return request;
}

/* The callback comes from the timer, so that no function of the stream is running when it frees the dialog. */
static void dialog_end(struct dialog *d, int rc)
{
	if (rc < 0 || d->last)
		stream_free(TAKE(d->stream));
	d->rc = rc;
	loop_timer_after(d->timer, 0);
}

static void dialog_on_timer(void *arg)
{
	struct dialog *d = arg;
	CLEANUP(json_wipep) json *frames = TAKE(d->frames);
	struct err error = d->error;
	const struct dialog_answer answer = {
		.rc = d->rc, .code = d->code, .error = error.text, .frames = frames};
	dialog_fn *done = TAKE(d->done);

	if (d->rc == -ETIMEDOUT) {
		stream_free(TAKE(d->stream));
		err_set(&error, 0, "%s does not answer", d->path);
	}
	json_wipe(TAKE(d->request));
	done(&answer, d->arg);
}

static bool dialog_is_open(const struct dialog *d)
{
	return d->done && d->rc == -ETIMEDOUT;
}

static void dialog_send(struct dialog *d)
{
	int rc = message_send(d->stream, TAKE(d->request), -1);

	if (rc < 0)
		dialog_end(d, err_errno(&d->error, rc, "cannot send a request to %s", d->path));
}

/* "Confluent -- v4 --", then {"authpassed":1} */
static void dialog_on_greeting(struct dialog *d, const json *frame)
{
	const char *banner = json_text(frame);

	if (banner && envelope_check_banner(banner, strlen(banner), &d->error) < 0) {
		dialog_end(d, -EPROTONOSUPPORT);
	} else if (!banner && message_number(frame, "authpassed") != 1) {
		dialog_end(d, err_set(&d->error, -EACCES, "%s refuses the connection", d->path));
	} else if (!banner) {
		d->greeted = true;
		dialog_send(d);
	}
}

/* Confluent 4.0.0 to 4.0.4 sends "started" and "bufferage" before it attaches the session to its console. A session that is
 * stopped in between is attached for good, and all further output of that console causes tracebacks. */
static bool dialog_is_attached(const struct dialog *d, const json *frame)
{
	return d->started && !json_get(frame, "bufferage");
}

static void dialog_on_frame(struct dialog *d, const json *frame)
{
	const char *error = message_text(frame, "error");

	if (!error)
		error = message_text(frame, "collective/error");
	if (error && !d->code) {
		d->code = (int)MIN(MAX(message_number(frame, "errorcode"), 0), 599);
		d->code = d->code ? d->code : 500;
		err_set(&d->error, 0, "%s", error);
	}
	if (json_get(frame, "_requestdone") || dialog_is_attached(d, frame)) {
		dialog_end(d, 0);
	} else if (json_get(frame, "started")) {
		d->started = true;
		loop_timer_after(d->timer, ATTACH_TIMEOUT);
	} else if (d->n_frames++ < FRAMES_MAX) {
		json_add(d->frames, json_clone(frame));
	}
}

static void dialog_on_readable(struct buf *received, void *arg)
{
	struct dialog *d = arg;

	while (d->stream) {
		CLEANUP(json_wipep) json *frame = NULL;
		struct err why = {""};
		int rc = message_take(received, &frame, &why);

		if (rc == 0)
			return;
		if (rc < 0 && dialog_is_open(d))
			dialog_end(d, err_set(&d->error, -EPROTO, "%s: %s", d->path, why.text));
		else if (rc < 0)
			stream_free(TAKE(d->stream));
		else if (dialog_is_open(d))
			(d->greeted ? dialog_on_frame : dialog_on_greeting)(d, frame);
	}
}

static void dialog_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct dialog *d = arg;

	stream_free(TAKE(d->stream));
	if (dialog_is_open(d) && d->last && d->n_frames > 0)
		dialog_end(d, 0);
	else if (dialog_is_open(d))
		dialog_end(d,
			err_set(&d->error, -ECONNRESET, "%s has closed the connection", d->path));
}

void dialog_ask(struct dialog *d, json *request, usec_t timeout, dialog_fn *done)
{
	static const struct stream_limits limits = {.receive = MESSAGE_MAX, .send = MESSAGE_MAX};
	static const struct stream_ops ops = {
		.readable = dialog_on_readable, .closed = dialog_on_closed};
	int rc;

	d->done = done;
	d->request = request;
	d->last = json_get(request, "collective");
	d->started = false;
	d->frames = json_new_array();
	d->n_frames = 0;
	d->rc = -ETIMEDOUT;
	d->code = 0;
	err_clear(&d->error);
	loop_timer_after(d->timer, timeout);
	/* confluent takes an operation of the collective only as the first request */
	if (d->last)
		stream_free(TAKE(d->stream));
	if (d->stream) {
		dialog_send(d);
		return;
	}
	d->greeted = false;
	rc = net_connect_unix(d->path, &d->error);
	if (rc >= 0)
		rc = stream_new(&d->stream, d->loop, rc, NULL, &limits, &ops, d, &d->error);
	if (rc < 0)
		dialog_end(d, rc == -ENOENT ? -ECONNREFUSED : rc);
}

struct dialog *dialog_new(struct loop *loop, const char *path, void *arg)
{
	struct dialog *d = xcalloc(1, sizeof(*d));

	d->loop = loop;
	d->path = path;
	d->arg = arg;
	d->timer = loop_timer_new(loop, "request", dialog_on_timer, d);
	return d;
}

void dialog_free(struct dialog *d)
{
	if (!d)
		return;
	stream_free(d->stream);
	loop_timer_free(d->timer);
	json_wipe(d->request);
	json_wipe(d->frames);
	free(d);
}
