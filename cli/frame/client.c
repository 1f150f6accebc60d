#include "config.h"
#include "cli/frame/client.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/caller.h"
#include "cli/frame/progress.h"
#include "wire/envelope.h"
#include "wire/frame.h"

#define READ_STEP	((size_t)64 << 10)
#define UNIT		"/confluent.service"
#define WORKING		"working"
#define WORKING_TIMEOUT (CLIENT_ANSWER_TIMEOUT / 2) /* so short that it is not extended itself */
#define POLL_MAX	(3600 * USEC_PER_SEC)

/* Receives many frames at once. `at` is the position of the next frame in `in`: moving the rest to the beginning
 * after each of a million frames would take most of the time. */
struct client {
	int fd;
	const char *socket;
	usec_t timeout, deadline;
	bool streams; /* the timeout is for each wait, not for the whole answer */
	int version;  /* of the protocol, in the greeting */
	bool any_version;
	bool greeted, exact, with_revision;
	bool silent; /* it shows no progress */
	struct buf in;
	size_t at;
};

usec_t client_now(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_BOOTTIME, &ts);
	return usec_from_timespec(ts);
}

bool peer_cgroup_is_confluents(const char *text)
{
	for (const char *at = strstr(text, UNIT); at; at = strstr(at + 1, UNIT)) {
		char next = at[strlen(UNIT)];

		/* a group below it belongs to it, too */
		if (next == '\0' || next == '\n' || next == '/')
			return true;
	}
	return false;
}

/* Confluent and the agent speak the same protocol, and either may have the socket of the commands. False also if it
 * can't be found out which one listens. */
static bool peer_is_confluent(int fd)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(16384);
	struct ucred credentials = {0};
	socklen_t len = sizeof(credentials);
	char path[64];

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &len) < 0 || credentials.pid <= 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/cgroup", (int)credentials.pid);
	return file_read(path, &text, NULL) == 0 && peer_cgroup_is_confluents(buf_cstr(&text));
}

static int client_connect_error(const char *path, int rc, struct err *err)
{
	switch (rc) {
	case -ENOENT:
		return err_set(err, rc,
			"collectived is not running (no socket at %s): systemctl start collectived",
			path);
	case -ECONNREFUSED:
		return err_set(err, rc,
			"collectived is not running (nothing is listening on %s): "
			"systemctl start collectived",
			path);
	case -ENAMETOOLONG:
		return err_set(err, rc, "the socket path is longer than %zu characters: %s",
			sizeof((struct sockaddr_un){0}.sun_path) - 1, path);
	case -EACCES:
	case -EPERM:
		return err_set(err, rc, "no permission to use %s: run this command as root", path);
	case -EAGAIN:
		return err_set(err, -ETIMEDOUT,
			"collectived is not accepting connections on %s (waited %d s)", path,
			(int)(CLIENT_CONNECT_TIMEOUT / USEC_PER_SEC));
	default:
		return err_errno(err, rc, "cannot connect to %s", path);
	}
}

int client_dial(const char *path, usec_t timeout)
{
	const struct timeval limit = {.tv_sec = timeout / USEC_PER_SEC};
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd, rc;

	if (strlen(path) >= sizeof(address.sun_path))
		return -ENAMETOOLONG;
	memcpy(address.sun_path, path, strlen(path));
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	/* on Linux the send timeout also limits connect(), which waits while the agent's backlog is full */
	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
		connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	rc = -errno;
	closep(&fd);
	return rc;
}

static int client_connect(struct client *c, struct err *err)
{
	const int fd = client_dial(c->socket, CLIENT_CONNECT_TIMEOUT);

	if (fd < 0)
		return client_connect_error(c->socket, fd, err);
	c->fd = fd;
	return 0;
}

int client_next_frame(const struct buf *in, size_t *at, struct frame *ret, struct err *err)
{
	const struct buf rest = {.data = in->data ? in->data + *at : NULL, .len = in->len - *at};
	const int rc = frame_get(&rest, FRAME_BODY_MAX, ret, err);

	if (rc > 0)
		*at += FRAME_HEADER + ret->len;
	return rc;
}

static int client_closed_early(struct err *err)
{
	return err_set(err, -ECONNRESET, "collectived closed the connection without an answer");
}

/* What the agent is working on, new; NULL: it has not answered. */
static json *client_ask_working(const struct client *c, usec_t timeout)
{
	json *request = json_new_object(), *answer = NULL;
	struct err err;

	json_set_str(request, "operation", WORKING);
	return client_ask(c->socket, request, timeout, &answer, &err) < 0 ? NULL : answer;
}

/* The agent works on a request of this process. */
static bool client_is_served(const json *answer)
{
	bool yours = false;

	return answer && json_bool(answer, "yours", &yours, NULL) == 0 && yours;
}

/* True: the agent says that it is still working on what a request with this timeout may be waiting for. */
static bool client_agent_works(struct client *c)
{
	CLEANUP(json_freep) json *answer = NULL;
	bool loading = false, writing = false;

	if (c->greeted && c->timeout >= CLIENT_ANSWER_TIMEOUT)
		answer = client_ask_working(c, WORKING_TIMEOUT);
	if (!answer)
		return false;
	if (json_bool(answer, "loading", &loading, NULL) < 0 ||
		json_bool(answer, "writing", &writing, NULL) < 0)
		return false;
	return loading || client_is_served(answer) ||
	       (writing && c->timeout >= CLIENT_WRITE_TIMEOUT);
}

static void client_set_deadline(struct client *c, usec_t timeout)
{
	c->timeout = timeout;
	c->deadline = usec_add(client_now(), timeout);
}

static void client_show_progress(const struct client *c)
{
	CLEANUP(json_freep) json *answer = NULL;

	if (c->silent || !progress_tick())
		return;
	answer = c->greeted ? client_ask_working(c, PROGRESS_PERIOD) : NULL;
	progress_working(answer, c->timeout >= CLIENT_WRITE_TIMEOUT || client_is_served(answer));
}

/* Waits until the socket is ready for events, at most up to the deadline. */
static int client_wait(struct client *c, short events, struct err *err)
{
	usec_t step = progress_enabled() && !c->silent ? PROGRESS_PERIOD : POLL_MAX;
	char shown[NUM_DURATION_MAX];

	for (;;) {
		usec_t left = usec_min(c->deadline - client_now(), step);
		int rc = left > 0 ? caller_poll(c->fd, events, left) : 0;

		if (rc > 0)
			return 0;
		if (rc == 0 && left == step) {
			client_show_progress(c);
			continue;
		}
		if (rc == 0 && client_agent_works(c)) {
			client_set_deadline(c, c->timeout);
			continue;
		}
		/* the work may have ended while the agent was asked */
		if (rc == 0 && caller_poll(c->fd, events, 0) > 0)
			return 0;
		if (rc == 0)
			return err_set(err, -ETIMEDOUT,
				"collectived did not answer within %s (socket %s)",
				num_format_duration(c->timeout, shown), c->socket);
		if (errno != EINTR)
			return err_errno(err, -errno, "cannot wait for collectived");
	}
}

static int client_send_all(struct client *c, const struct buf *b, struct err *err)
{
	size_t done = 0;

	while (done < b->len) {
		ssize_t n;
		int rc = client_wait(c, POLLOUT, err);

		if (rc < 0)
			return rc;
		n = send(c->fd, b->data + done, b->len - done, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return client_closed_early(err);
		if (n > 0)
			done += (size_t)n;
	}
	return 0;
}

static int client_receive_some(struct client *c, struct err *err)
{
	char *to;
	ssize_t n;

	buf_consume(&c->in, c->at);
	c->at = 0;
	to = buf_reserve(&c->in, READ_STEP);
	if (!to)
		return err_set(err, -EMSGSIZE, "the answer from collectived is too large");
	n = recv(c->fd, to, READ_STEP, MSG_DONTWAIT);
	if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
		/* the program that reads our output may have delayed us, which must not count */
		if (c->streams)
			client_set_deadline(c, c->timeout);
		return client_wait(c, POLLIN, err);
	}
	if (n <= 0)
		return client_closed_early(err);
	c->in.len += (size_t)n;
	c->in.data[c->in.len] = '\0';
	return 0;
}

/* Returns the next frame; it is valid until the next call. */
static int client_receive_frame(struct client *c, struct frame *ret, struct err *err)
{
	for (;;) {
		int rc = client_next_frame(&c->in, &c->at, ret, err);

		if (rc > 0)
			return 0;
		if (rc == -ESHUTDOWN)
			return client_closed_early(err);
		if (rc == 0)
			rc = client_receive_some(c, err);
		else
			err_wrap(err, rc, "the program at %s is not collectived", c->socket);
		if (rc < 0)
			return rc;
	}
}

static int client_receive_json(struct client *c, json **ret, struct err *err)
{
	struct frame frame;
	int rc = client_receive_frame(c, &frame, err);

	if (rc < 0)
		return rc;
	if (frame.type == FRAME_JSON)
		rc = json_parse(frame.body, frame.len, ret, err);
	else
		rc = err_set(err, -EPROTO, "a frame of type %d", (int)frame.type);
	if (rc < 0)
		err_wrap(err, rc, "unexpected answer from the program at %s", c->socket);
	return rc;
}

/* Reads the greeting. denied: the error if this user has no access. */
static int client_read_greeting(struct client *c, const char *denied, struct err *err)
{
	CLEANUP(json_freep) json *message = NULL;
	struct frame frame;
	const char *why;
	int64_t passed = 0;
	int rc = client_receive_frame(c, &frame, err);

	if (rc < 0)
		return rc;
	c->version = envelope_banner_version(frame.body, frame.len);
	if (!c->any_version || c->version < 0)
		rc = envelope_check_banner(frame.body, frame.len, err);
	if (rc < 0)
		return err_wrap(err, rc, "the program at %s is not collectived", c->socket);
	rc = client_receive_json(c, &message, err);
	if (rc < 0)
		return rc;
	rc = json_i64(message, "authpassed", &passed, err);
	if (rc < 0)
		return err_wrap(err, rc, "unexpected greeting from the program at %s", c->socket);
	if (!passed && json_str(message, "error", &why, NULL) == 0)
		return err_set(err, -EAGAIN, "%s", why);
	c->greeted = passed;
	return passed ? 0 : err_set(err, -EACCES, "%s", denied);
}

/* Reads one {"collective":…}, or the error that is sent instead. */
static int client_read_collective(struct client *c, json **ret, struct err *err)
{
	CLEANUP(json_wipep) json *message = NULL;
	const json *inner;
	const char *text;
	int rc = client_receive_json(c, &message, err);

	if (rc < 0)
		return rc;
	rc = json_object(message, "collective", &inner, err);
	if (rc == 0) {
		*ret = json_clone(inner);
		return 0;
	}
	if (json_str(message, "error", &text, NULL) == 0)
		return err_set(err, -EPROTO, "collectived refused the request: %s", text);
	return err_wrap(err, -EPROTO, "unexpected answer from collectived");
}

/* Sends a message; takes it. */
static int client_send_message(struct client *c, json *message, struct err *err)
{
	CLEANUP(json_wipep) json *check = NULL;
	CLEANUP(buf_wipe) struct buf out = BUF_INIT(FRAME_HEADER + FRAME_REQUEST_MAX);
	int rc = frame_put_json(&out, message);

	json_wipe(message);
	if (rc < 0)
		return err_set(err, rc, "the request exceeds the agent's limit of %zu KiB",
			FRAME_REQUEST_MAX >> 10);
	if (json_parse(out.data + FRAME_HEADER, out.len - FRAME_HEADER, &check, NULL) < 0)
		return err_set(err, -EINVAL, "the arguments are not valid UTF-8 text");
	return client_send_all(c, &out, err);
}

static void client_init(struct client *c, const char *socket)
{
	*c = (struct client){
		.fd = -1,
		.socket = socket,
		.in = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX + READ_STEP),
	};
}

static void client_done(struct client *c)
{
	if (!c->silent)
		progress_end();
	buf_wipe(&c->in);
	if (c->fd >= 0)
		close(c->fd);
}

/* Passes an open file, which the request names as its "file". The frame is so short that it is sent at once. */
static int client_send_file(struct client *c, const json *request, int fd, struct err *err)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(FRAME_HEADER + FRAME_REQUEST_MAX);
	CLEANUP(buf_done) struct buf body = BUF_INIT(FRAME_REQUEST_MAX);
	CLEANUP(json_freep) json *announcement = json_new_object();
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(fd))] = "";
	struct iovec data;
	struct msghdr message = {.msg_iov = &data,
		.msg_iovlen = 1,
		.msg_control = control,
		.msg_controllen = sizeof(control)};
	const struct cmsghdr header = {.cmsg_len = CMSG_LEN(sizeof(fd)),
		.cmsg_level = SOL_SOCKET,
		.cmsg_type = SCM_RIGHTS};

	json_set_str(announcement, "filename", json_text(json_get(request, "file")));
	if (json_print(announcement, &body) < 0 ||
		frame_put(&out, FRAME_FD, body.data, body.len) < 0)
		return err_set(err, -EINVAL, "the file name is too long");
	data = (struct iovec){out.data, out.len};
	memcpy(control, &header, sizeof(header));
	memcpy(control + CMSG_LEN(0), &fd, sizeof(fd));
	return sendmsg(c->fd, &message, MSG_NOSIGNAL) == (ssize_t)out.len
		       ? 0
		       : client_closed_early(err);
}

/* Connects and sends the request; takes it. fd: a file to be passed before it, or -1. */
static int client_send_collective(struct client *c, const char *socket, json *request, int fd,
	usec_t timeout, struct err *err)
{
	int rc;

	client_init(c, socket);
	c->silent = text_eq(json_text(json_get(request, "operation")), WORKING);
	if (!c->silent)
		progress_begin();
	rc = client_connect(c, err);
	/* it would take some of the operations, and found a collective of its own */
	if (rc == 0 && peer_is_confluent(c->fd))
		rc = err_set(err, -ECONNREFUSED,
			"confluent, not the agent, is listening on %s: 'collective hardware "
			"enable' lets both work on this server",
			socket);
	client_set_deadline(c, timeout);
	if (rc == 0)
		rc = client_read_greeting(
			c, "collective management commands may only be used by root", err);
	if (rc == 0 && fd >= 0)
		rc = client_send_file(c, request, fd, err);
	if (rc == 0)
		rc = client_send_message(c, envelope_new_collective(TAKE(request)), err);
	json_wipe(request);
	return rc;
}

int client_ask(
	const char *socket, json *request, usec_t timeout, json **ret_answer, struct err *err)
{
	struct client c;
	int rc = client_send_collective(&c, socket, request, -1, timeout, err);

	if (rc == 0)
		rc = client_read_collective(&c, ret_answer, err);
	client_done(&c);
	return rc;
}

int client_collect(const char *socket, json *request, int fd, usec_t timeout,
	client_frame_fn *on_frame, void *arg, struct err *err)
{
	struct client c;
	int rc = client_send_collective(&c, socket, request, fd,
		timeout == USEC_NEVER ? CLIENT_ANSWER_TIMEOUT : timeout, err);

	c.streams = true;
	c.silent = timeout == USEC_NEVER;
	while (rc == 0) {
		json *frame = NULL;

		client_set_deadline(&c, timeout);
		rc = client_read_collective(&c, &frame, err);
		progress_before_frame();
		if (rc == 0)
			rc = on_frame(frame, arg);
		if (rc == 0)
			progress_after_frame(frame);
		json_wipe(frame);
	}
	client_done(&c);
	return MIN(rc, 0);
}

static int client_open_as(
	const char *socket, bool any_version, struct client **ret, struct err *err)
{
	struct client *c = xcalloc(1, sizeof(*c));
	int rc;

	client_init(c, socket);
	c->any_version = any_version;
	progress_begin();
	rc = client_connect(c, err);
	client_set_deadline(c, CLIENT_ANSWER_TIMEOUT);
	if (rc == 0)
		rc = client_read_greeting(c,
			"permission denied: run this command as root, as a user with a role, or as "
			"a member of the group in api.read_group",
			err);
	progress_end();
	c->streams = true;
	if (rc == 0)
		*ret = c;
	else
		client_free(c);
	return rc;
}

int client_open(const char *socket, struct client **ret, struct err *err)
{
	return client_open_as(socket, false, ret, err);
}

int client_open_confluent(const char *socket, struct client **ret, struct err *err)
{
	return client_open_as(socket, true, ret, err);
}

bool client_has_other_version(const struct client *c)
{
	return c->version != ENVELOPE_VERSION;
}

bool client_is_confluent(const struct client *c)
{
	return peer_is_confluent(c->fd);
}

void client_free(struct client *c)
{
	if (!c)
		return;
	client_done(c);
	free(c);
}

void client_set_exact(struct client *c, bool exact)
{
	c->exact = exact;
}

void client_set_with_revision(struct client *c, bool with_revision)
{
	c->with_revision = with_revision;
}

int client_request(struct client *c, const char *operation, const char *path, json *parameters,
	client_frame_fn *on_frame, void *arg, json **ret_done, struct err *err)
{
	bool reads = text_eq(operation, "retrieve");
	json *request = json_new_object();
	int rc;

	json_set_str(request, "operation", operation);
	json_set_str(request, "path", path);
	if (parameters)
		json_set(request, "parameters", parameters);
	if (c->exact && !reads)
		json_set_bool(request, "exact", true);
	if (c->with_revision && !reads)
		json_set_bool(request, "with_revision", true);
	client_set_deadline(c, reads ? CLIENT_READ_TIMEOUT : CLIENT_WRITE_TIMEOUT);
	progress_begin();
	rc = client_send_message(c, request, err);
	while (rc == 0) {
		json *frame;

		rc = client_receive_json(c, &frame, err);
		if (rc < 0)
			break;
		if (json_get(frame, "_requestdone")) {
			*ret_done = frame;
			break;
		}
		progress_before_frame();
		rc = on_frame(frame, arg);
		json_wipe(frame);
	}
	progress_end();
	return rc;
}
