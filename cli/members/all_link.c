#include "config.h"
#include "cli/members/all_link.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "base/file.h"
#include "cli/frame/client.h"
#include "wire/envelope.h"

#define READ_STEP  ((size_t)16 << 10)
#define FRAME_MAX  (FRAME_HEADER + (size_t)FRAME_BODY_MAX)
#define ANSWER_MAX (2 * FRAME_MAX)

struct all_link all_link_make(int fd, int stop)
{
	return (struct all_link){.fd = fd, .stop = stop, .in = BUF_INIT(FRAME_MAX + READ_STEP)};
}

void all_link_close(struct all_link *link)
{
	closep(&link->fd);
	buf_wipe(&link->in);
	*link = all_link_make(-1, link->stop);
}

int all_link_connect(struct all_link *link, const char *path, struct err *err)
{
	const int fd = link->fd >= 0 ? link->fd : client_dial(path, CLIENT_ANSWER_TIMEOUT);

	if (fd < 0)
		return err_errno(err, fd, "cannot connect to %s", path);
	link->fd = fd;
	return 0;
}

static int link_wait(const struct all_link *link, short events, usec_t timeout, struct err *err)
{
	struct pollfd fds[] = {
		{.fd = link->fd, .events = events}, {.fd = link->stop, .events = POLLIN}};
	int rc = poll(fds, 2, timeout == USEC_NEVER ? -1 : (int)(timeout / USEC_PER_MSEC));

	if (rc < 0 && errno != EINTR)
		return err_errno(err, -errno, "cannot wait for an answer");
	if (fds[1].revents)
		return err_set(err, -ECANCELED, "the command exited");
	return rc ? 0 : err_set(err, -ETIMEDOUT, "the request timed out");
}

struct all_link *all_link_select(struct all_link *a, struct all_link *b)
{
	struct pollfd fds[] = {{.fd = a->fd, .events = POLLIN}, {.fd = b->fd, .events = POLLIN},
		{.fd = a->stop, .events = POLLIN}};

	if (a->at < a->in.len)
		return a;
	if (b->at < b->in.len)
		return b;
	return poll(fds, 3, -1) > 0 && fds[0].revents ? a : b;
}

/* ---- sending ---- */

static int link_write(const struct all_link *link, const struct buf *out, struct err *err)
{
	int rc = 0;

	for (size_t done = 0; rc == 0 && done < out->len;) {
		ssize_t n = send(
			link->fd, out->data + done, out->len - done, MSG_NOSIGNAL | MSG_DONTWAIT);

		if (n >= 0)
			done += (size_t)n;
		else if (errno == EAGAIN)
			rc = link_wait(link, POLLOUT, USEC_NEVER, err);
		else
			rc = err_set(err, -ECONNRESET, "the connection was closed");
	}
	return rc;
}

int all_link_send(struct all_link *link, const struct frame *frame, struct err *err)
{
	CLEANUP(buf_wipe) struct buf out = BUF_INIT(FRAME_MAX);
	int rc = frame_put(&out, frame->type, frame->body, frame->len);

	return rc < 0 ? err_errno(err, rc, "cannot send") : link_write(link, &out, err);
}

int all_link_send_json(struct all_link *link, const json *message, struct err *err)
{
	CLEANUP(buf_wipe) struct buf out = BUF_INIT(FRAME_MAX);
	int rc = frame_put_json(&out, message);

	return rc < 0 ? err_errno(err, rc, "cannot send") : link_write(link, &out, err);
}

int all_link_reply(struct all_link *link, const json *frames)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(ANSWER_MAX);
	CLEANUP(json_freep) json *done = envelope_new_done();
	const json *frame;

	json_foreach (frame, frames) {
		if (frame_put_json(&out, frame) < 0)
			return -EMSGSIZE;
	}
	return frame_put_json(&out, done) < 0 ? -EMSGSIZE : link_write(link, &out, NULL);
}

/* ---- receiving ---- */

static int link_read(struct all_link *link, usec_t timeout, struct err *err)
{
	int rc = link_wait(link, POLLIN, timeout, err);
	char bytes[READ_STEP];
	ssize_t n;

	if (rc < 0)
		return rc;
	n = recv(link->fd, bytes, sizeof(bytes), MSG_DONTWAIT);
	if (n < 0 && errno == EAGAIN)
		return 0;
	if (n <= 0)
		return err_set(err, -ECONNRESET, "the connection was closed");
	buf_consume(&link->in, link->at);
	link->at = 0;
	return buf_add(&link->in, bytes, (size_t)n);
}

int all_link_receive(struct all_link *link, usec_t timeout, struct frame *ret, struct err *err)
{
	for (;;) {
		int rc = client_next_frame(&link->in, &link->at, ret, err);

		if (rc > 0)
			return 0;
		if (rc == 0)
			rc = link_read(link, timeout, err);
		if (rc < 0)
			return rc;
	}
}

int all_link_greeting(struct all_link *link, usec_t timeout, struct err *err)
{
	CLEANUP(json_freep) json *message = NULL;
	struct frame frame;
	const char *why;
	int64_t passed;
	int rc;

	if (link->greeted)
		return 0;
	rc = all_link_receive(link, timeout, &frame, err);
	if (rc == 0)
		rc = envelope_check_banner(frame.body, frame.len, err);
	if (rc == 0)
		rc = all_link_receive(link, timeout, &frame, err);
	if (rc == 0)
		rc = json_parse(frame.body, frame.len, &message, err);
	if (rc < 0)
		return rc;
	link->greeted = json_i64(message, "authpassed", &passed, NULL) == 0 && passed;
	why = json_text(json_get(message, "error"));
	return link->greeted ? 0 : err_set(err, -EACCES, "%s", why ? why : "permission denied");
}

int all_link_answer(struct all_link *link, usec_t timeout, json **ret, struct err *err)
{
	CLEANUP(json_freep) json *frames = json_new_array();
	int rc = all_link_greeting(link, timeout, err);

	for (size_t size = 0; size < ANSWER_MAX;) {
		CLEANUP(json_freep) json *message = NULL;
		struct frame frame = {0};

		if (rc == 0)
			rc = all_link_receive(link, timeout, &frame, err);
		if (rc == 0)
			rc = json_parse(frame.body, frame.len, &message, err);
		if (rc < 0)
			return rc;
		if (!json_is_object(message))
			return err_set(err, -EPROTO, "the answer is not a JSON object");
		if (json_get(message, "_requestdone")) {
			*ret = TAKE(frames);
			return 0;
		}
		json_add(frames, TAKE(message));
		size += FRAME_HEADER + frame.len;
	}
	return err_set(err, -EMSGSIZE, "the answer is longer than %zu MiB", ANSWER_MAX >> 20);
}
