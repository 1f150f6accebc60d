/*
 * A connection goes through these states:
 *
 *     CONNECTING -> GREETING (banner, then authpassed) -> OPEN
 *
 * Frames that are sent before OPEN wait in `early`. The socket of a program that is starting is missing or refuses;
 * these are tried again, until PROGRAM_START after the program was first missed. So a program that is not running delays
 * the first requests only. A busy program answers EAGAIN, because its queue of connections is short. Such
 * connections wait in `queued`, and each greeting lets the next one try.
 */
#include "config.h"
#include "hardware/program.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>

#include "api/video.h"
#include "base/buf.h"
#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "hardware/program_session.h"
#include "hardware/setup.h"
#include "hardware/user_connect.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/worker_pool.h"
#include "wire/envelope.h"
#include "wire/json.h"

#define VINZ "/opt/confluent/bin/vinz"

#define PROBE_PERIOD (5 * USEC_PER_SEC)

enum program_state { CONNECTING, GREETING, OPEN };

struct program {
	struct loop *loop;
	char *socket;
	struct worker_pool *workers; /* connect as users */
	struct list conns;	     /* without the probe */
	struct list queued;	     /* struct program_conn.place */
	usec_t greeted_at;	     /* the latest connection */
	struct loop_timer *timer;
	struct program_conn *probe; /* NULL: none is under way */
	unsigned silent; /* periods since its last frame: the time alone would also count while
				     * this process is stopped itself */
	bool seen;	 /* it has answered since this agent runs */
	usec_t missed;	 /* since when it is missing; USEC_NEVER: it is not */
	bool loading;	 /* see program_set_loading() */
	struct program_observer observer;
	struct err error;    /* see program_error() */
	struct err refusal;  /* see program_refusal() */
	bool probed_version; /* the probe goes on with a node */
	char version[TEXT_PRINTABLE_MAX];
};

struct program_conn {
	struct list link;
	struct list place;
	struct program *program;
	struct program_client client;
	struct program_ops ops;
	void *arg;
	enum program_state state;
	struct stream *stream;	/* NULL: CONNECTING */
	struct worker_job *job; /* is connecting as the user; NULL: none */
	struct list early;
	size_t early_bytes;
	char *path;		  /* of the client's last request; NULL: there was none */
	char *held;		  /* the path of the request that is held back; NULL: none is */
	struct loop_timer *hold;  /* until when */
	struct loop_timer *timer; /* tries to connect again, or reports the failure */
	struct program_session *session; /* NULL: none was started */
	usec_t since;
	unsigned greetings;
	bool paused;
	bool failed;
	int rc;
	struct err why;
	bool busy;  /* its callback is being called */
	bool freed; /* in that callback */
};

#define RETRY	     (50 * USEC_PER_MSEC)
#define RETRY_QUEUED USEC_PER_SEC
/* The longest frame, and room for others beside it. */
#define QUEUE_MAX (2 * (FRAME_HEADER + (size_t)FRAME_BODY_MAX))

#define ENDED	  "the program for hardware has ended the connection"
#define NO_LEADER "Collective does not have quorum"

/* A frame that waits for the connection to be open. */
struct program_early {
	struct list link;
	enum frame_type type;
	int fd; /* -1: none */
	size_t len;
	char body[];
};

/* Gives the frame to the connection's user. False: the connection was freed, or has failed. */
static bool program_conn_pass(struct program_conn *c, const struct frame *frame)
{
	c->busy = true;
	c->ops.frame(frame, c->arg);
	c->busy = false;
	if (!c->freed)
		return !c->failed;
	free(c);
	return false;
}

/* `closed` is called from the loop. */
static void program_conn_fail(struct program_conn *c, int rc, const char *why)
{
	if (c->failed)
		return;
	c->failed = true;
	c->rc = rc;
	err_set(&c->why, rc, "%s", why);
	loop_timer_after(c->timer, 0);
}

/* ---- sessions ---- */

static void program_conn_on_notice(const struct frame *frame, void *arg)
{
	struct program_conn *c = arg;

	if (!c->failed)
		program_conn_pass(c, frame);
}

static void program_conn_on_node_lost(const char *why, void *arg)
{
	program_conn_fail(arg, -EREMOTE, why);
}

static int program_conn_start_session(
	struct program_conn *c, const struct envelope *e, struct err *err)
{
	const struct program_session_config config = {
		.loop = c->program->loop,
		.observer = &c->program->observer,
		.notice = program_conn_on_notice,
		.lost = program_conn_on_node_lost,
		.arg = c,
	};

	return program_session_start(&c->session, &config, e, err);
}

void program_consoles_changed(struct program *program)
{
	struct program_conn *c;

	list_foreach (c, &program->conns, link) {
		if (c->session)
			program_session_update(c->session);
	}
}

/* ---- connecting as a user ---- */

/* An earlier confluent opens a named file for everybody. */
#define CHECKS_ACCESS "3.15.6"

static void program_conn_connected(struct program_conn *c, int rc, struct err *err);

/* Connects again as the agent if the client's identity allows that, and fails otherwise. */
static void program_user_give_up(struct program_conn *c, const char *why)
{
	struct err err = {""};

	worker_forget(TAKE(c->job));
	if (c->client.identity == API_AS_USER) {
		err_set(&err, 0, PROGRAM_NOT_AS_USER " - %s", why);
		program_conn_fail(c, -EACCES, err.text);
		return;
	}
	stream_free(TAKE(c->stream));
	c->client.identity = API_AS_AGENT;
	c->state = CONNECTING;
	c->greetings = 0;
	loop_timer_after(c->timer, 0);
}

static void program_user_on_connected(int fd, const char *why, void *arg)
{
	struct program_conn *c = arg;
	struct err err = {""};

	c->job = NULL;
	if (c->failed) {
		descriptor_close(fd);
		return;
	}
	loop_timer_at(c->timer, USEC_NEVER);
	if (fd == -EPERM)
		program_user_give_up(c, why);
	else if (fd < 0)
		program_conn_connected(c, err_set(&err, fd, "%s", why), &err);
	else
		program_conn_connected(c, fd, &err);
}

static void program_user_connect(struct program_conn *c)
{
	struct program *program = c->program;
	struct err err = {""};
	struct worker *worker;

	if (!program->observer.follows) {
		program_user_give_up(
			c, "the program there is not a confluent that follows collectived");
	} else if (c->client.identity == API_AS_USER &&
		   strverscmp(program->version, CHECKS_ACCESS) < 0) {
		program_user_give_up(
			c, "confluent there is starting, or older than " CHECKS_ACCESS);
	} else if (worker_pool_get(program->workers, c->client.user, &worker, &err) < 0) {
		program_user_give_up(c, err.text);
	} else {
		c->job = user_connect(
			worker, c->client.user, program->socket, program_user_on_connected, c);
		loop_timer_after(c->timer, PROGRAM_SILENCE);
	}
}

/* ---- probing ---- */

/*
 * The program is probed through a connection like any other, so that a program that accepts connections but answers
 * nothing is noticed, too.
 */

/* "": the program has answered. */
static void program_set_error(struct program *program, const char *error)
{
	if (text_eq(program->error.text, error))
		return;
	err_set(&program->error, 0, "%s", error);
	if (program->observer.changed)
		program->observer.changed(program->observer.arg);
}

const char *program_error(const struct program *program)
{
	return *program->error.text ? program->error.text : NULL;
}

/* Adds what the administrator can do about it. */
static void program_add_remedy(const struct program *program, struct err *error)
{
	const char *unit = program->observer.unit;
	const struct err what = *error;

	if (unit && *unit != '/')
		err_set(error, 0, "%s; see 'systemctl status %s' on that server", what.text, unit);
}

void program_observe(struct program *program, const struct program_observer *observer)
{
	program->observer = *observer;
	if (observer->follows)
		loop_timer_after(program->timer, 0);
}

const char *program_refusal(const struct program *program)
{
	return *program->refusal.text ? program->refusal.text : NULL;
}

/* The node does not exist, so a sound confluent answers 404. The bridge reports a lack of quorum. */
static void program_note_refusal(struct program *program, const json *answer)
{
	const char *error = json_text(json_get(answer, "error"));
	int64_t code = 0;
	const bool refuses = error && json_i64(answer, "errorcode", &code, NULL) == 0 &&
			     code >= 500 && !strstr(error, NO_LEADER);

	if (!refuses && !program_refusal(program))
		return;
	if (refuses)
		err_set(&program->refusal, 0, "confluent answers \"%.200s\"", error);
	else
		program->refusal = (struct err){""};
	program->observer.changed(program->observer.arg);
}

/* After its log disk was full, confluent 3 still answers for its version, but for no node. */
static void program_on_probe_frame(const struct frame *frame, void *arg)
{
	static const char node[] =
		"{\"operation\":\"retrieve\",\"path\":\"/nodes/no such node/health/\"}";
	struct program *program = arg;
	CLEANUP(json_freep) json *answer = NULL;
	const char *version;

	if (frame->type == FRAME_JSON && frame->len <= 4 * ERR_TEXT_MAX)
		(void)json_parse(frame->body, frame->len, &answer, NULL);
	if (program->probed_version && json_get(answer, "_requestdone"))
		return;
	if (program->probed_version) {
		program_note_refusal(program, answer);
	} else if (answer && json_str(answer, "version/value", &version, NULL) == 0) {
		text_printable(version, strlen(version), program->version);
		program->probed_version = true;
		if (program->observer.follows && program_conn_send(program->probe, FRAME_JSON, node,
							 strlen(node), NULL) == 0)
			return;
	}
	program_conn_free(TAKE(program->probe));
}

const char *program_version(const struct program *program)
{
	return *program->version && !program_error(program) ? program->version : NULL;
}

static void program_on_probe_closed(int rc, const char *why UNUSED, void *arg)
{
	struct program *program = arg;

	/* the other connections notice that themselves; a program that is not there is not silent */
	if (rc == -ENOPKG || rc == -ENOENT || rc == -ECONNREFUSED)
		program->silent = 0;
	program_conn_free(TAKE(program->probe));
}

static void program_conn_on_timer(void *arg)
{
	struct program_conn *c = arg;
	struct err err = {""};

	list_del(&c->place);
	if (c->failed)
		c->ops.closed(c->rc, c->why.text, c->arg);
	else if (c->job)
		program_user_give_up(c, "the name service there does not answer");
	else if (c->client.identity != API_AS_AGENT)
		program_user_connect(c);
	else
		program_conn_connected(c, net_connect_unix(c->program->socket, &err), &err);
}

/* A connection that is not among program.conns. */
static struct program_conn *program_conn_make(
	struct program *program, const struct program_ops *ops, void *arg)
{
	struct program_conn *c = xcalloc(1, sizeof(*c));

	c->program = program;
	c->ops = *ops;
	c->arg = arg;
	c->since = loop_now(program->loop);
	list_init(&c->early);
	list_init(&c->link);
	list_init(&c->place);
	c->timer = loop_timer_new(program->loop, "hardware", program_conn_on_timer, c);
	loop_timer_after(c->timer, 0);
	return c;
}

static void program_probe(struct program *program)
{
	static const char plain[] = "{\"operation\":\"retrieve\",\"path\":\"/version\"}";
	/* Confluent gives the same answer, but keeps paths with /health/ out of its audit log. Another program may answer
	 * with an error, which shows as well that it works. */
	static const char quiet[] = "{\"operation\":\"retrieve\",\"path\":\"/version/health/\"}";
	const char *request = program_version(program) ? quiet : plain;
	static const struct program_ops ops = {
		.frame = program_on_probe_frame, .closed = program_on_probe_closed};

	program->probed_version = false;
	program->probe = program_conn_make(program, &ops, program);
	/* It needs no nodes, and program_release() would not find it. */
	program->probe->client.feeds = true;
	if (program_conn_send(program->probe, FRAME_JSON, request, strlen(request), NULL) < 0)
		program_conn_free(TAKE(program->probe));
}

void program_probe_now(struct program *program)
{
	if (!program->probe)
		program_probe(program);
}

static void program_on_timer(void *arg)
{
	struct program *program = arg;
	const usec_t limit = program->loading ? PROGRAM_LOAD : PROGRAM_SILENCE;
	struct err error = {"the program for hardware does not answer any more"};
	struct program_conn *c;

	if (list_empty(&program->conns) && !program->observer.follows)
		return;
	if (++program->silent > limit / PROBE_PERIOD) {
		program->silent = 0;
		program_conn_free(TAKE(program->probe));
		log_warning("hardware", "%s has not answered for %llu s", program->socket,
			(unsigned long long)(limit / USEC_PER_SEC));
		program_add_remedy(program, &error);
		program_set_error(program, error.text);
		list_foreach (c, &program->conns, link)
			program_conn_fail(c, -ETIMEDOUT, error.text);
	}
	program_probe_now(program);
	loop_timer_after(program->timer, PROBE_PERIOD);
}

void program_set_loading(struct program *program, bool loading)
{
	if (program->loading != loading)
		program->silent = 0;
	program->loading = loading;
}

struct program *program_new(struct loop *loop, const char *socket)
{
	struct program *program = xcalloc(1, sizeof(*program));

	program->loop = loop;
	program->workers = worker_pool_new(loop);
	program->socket = xstrdup(socket);
	program->missed = USEC_NEVER;
	err_set(&program->error, 0, "the program for hardware has not answered yet");
	list_init(&program->conns);
	list_init(&program->queued);
	program->timer = loop_timer_new(loop, "hardware program", program_on_timer, program);
	return program;
}

void program_free(struct program *program)
{
	if (!program)
		return;
	program_conn_free(program->probe);
	loop_timer_free(program->timer);
	worker_pool_free(program->workers);
	free(program->socket);
	free(program);
}

/* ---- connections ---- */

/* A connection that ends later says nothing about the program as such. */
static void program_conn_fail_to_open(struct program_conn *c, int rc, const char *why)
{
	if (c->state != OPEN)
		program_set_error(c->program, why);
	program_conn_fail(c, rc, why);
}

/* The program has taken a connection from its queue. */
static void program_admit_next(struct program *program)
{
	struct program_conn *next = list_first(&program->queued, struct program_conn, place);

	program->greeted_at = loop_now(program->loop);
	if (!next)
		return;
	list_del(&next->place);
	loop_timer_after(next->timer, 0);
}

/* Thousands of clients that all tried again at short intervals would keep the agent busy. Its own connections do not queue. */
static void program_conn_retry(struct program_conn *c)
{
	struct list *queued = &c->program->queued;

	loop_timer_after(c->timer, c->client.feeds || list_empty(queued) ? RETRY : RETRY_QUEUED);
	if (!c->client.feeds)
		list_add_tail(queued, &c->place);
}

/* ---- sending ---- */

/* If this fails for a passed file, the connection can't be used any more. */
static int program_conn_write(
	struct program_conn *c, enum frame_type type, const void *body, size_t len, int fd)
{
	CLEANUP(buf_wipe) struct buf frame = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX);
	int rc = frame_put(&frame, type, body, len);

	/* confluent reads the header without looking for a descriptor, and would lose it */
	if (rc == 0)
		rc = stream_send(c->stream, frame.data, fd < 0 ? frame.len : FRAME_HEADER);
	if (rc == 0 && fd >= 0)
		rc = stream_send_descriptor(
			c->stream, frame.data + FRAME_HEADER, frame.len - FRAME_HEADER, fd);
	return rc;
}

static void program_early_free(struct program_conn *c, struct program_early *early)
{
	list_del(&early->link);
	c->early_bytes -= early->len;
	descriptor_close(early->fd);
	mem_wipe(early->body, early->len);
	free(early);
}

static int program_conn_keep(
	struct program_conn *c, enum frame_type type, const void *body, size_t len, int fd)
{
	struct program_early *early;

	if (!len || len > QUEUE_MAX - c->early_bytes)
		return -ENOBUFS;
	early = xcalloc(1, sizeof(*early) + len);
	early->type = type;
	early->fd = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
	early->len = len;
	memcpy(early->body, body, len);
	list_add_tail(&c->early, &early->link);
	c->early_bytes += len;
	return fd >= 0 && early->fd < 0 ? -EMFILE : 0;
}

/* Sends the frame, or keeps it until the connection is open. fd: goes with it; -1: none. */
static int program_conn_put(struct program_conn *c, enum frame_type type, const void *body,
	size_t len, int fd, struct err *err)
{
	int rc;

	if (c->failed)
		return err_set(err, -EPIPE, "%s", c->why.text);
	rc = c->state == OPEN && !c->held ? program_conn_write(c, type, body, len, fd)
					  : program_conn_keep(c, type, body, len, fd);
	if (rc == -EPIPE)
		return err_set(err, rc, ENDED);
	return rc < 0 ? err_set(err, rc == -EMSGSIZE ? -ENOBUFS : rc,
				"the hardware program cannot accept more requests now")
		      : 0;
}

static int program_conn_flush(struct program_conn *c)
{
	struct program_early *early;
	int rc = 0;

	if (c->state != OPEN || c->held)
		return 0;
	while (rc == 0 && (early = list_first(&c->early, struct program_early, link))) {
		rc = program_conn_write(c, early->type, early->body, early->len, early->fd);
		program_early_free(c, early);
	}
	return rc;
}

/* ---- holding requests back ---- */

static void program_conn_release(void *arg)
{
	struct program_conn *c = arg;
	int rc;

	free(TAKE(c->held));
	loop_timer_free(TAKE(c->hold));
	rc = program_conn_flush(c);
	if (rc < 0)
		program_conn_fail(c, rc, "the hardware program is not accepting requests");
}

static usec_t program_conn_wait(const struct program_conn *c, const char *path)
{
	const struct program_observer *observer = &c->program->observer;

	if (c->client.borrows)
		return observer->wait_borrowed(observer->arg);
	return observer->wait ? observer->wait(path, observer->arg) : 0;
}

static void program_conn_hold(struct program_conn *c, const char *path)
{
	usec_t wait = c->held ? 0 : program_conn_wait(c, path);

	if (wait == 0)
		return;
	c->held = xstrdup(path);
	c->hold = loop_timer_new(c->program->loop, "hardware, held back", program_conn_release, c);
	loop_timer_after(c->hold, wait);
}

void program_release(struct program *program)
{
	struct program_conn *c;

	list_foreach (c, &program->conns, link) {
		if (c->held && program_conn_wait(c, c->held) == 0)
			program_conn_release(c);
	}
}

/* ---- what the program sends ---- */

static int program_check_authpassed(const struct frame *frame, struct err *err)
{
	CLEANUP(json_freep) json *answer = NULL;
	int64_t passed = 0;

	if (frame->type == FRAME_JSON && json_parse(frame->body, frame->len, &answer, NULL) == 0 &&
		json_i64(answer, "authpassed", &passed, NULL) == 0 && passed == 1)
		return 0;
	return err_set(
		err, -EACCES, "the program for hardware does not take requests of collectived");
}

/* The version is that of confluent's collective protocol. One that can't follow the agent is fed. */
static int program_check_banner(const struct frame *frame, struct err *err)
{
	if (envelope_banner_version(frame->body, frame->len) >= 0)
		return 0;
	return envelope_check_banner(frame->body, frame->len, err);
}

/* The first two frames are the greeting. */
static int program_conn_greeted(struct program_conn *c, const struct frame *frame, struct err *err)
{
	int rc = c->greetings++ ? program_check_authpassed(frame, err)
				: program_check_banner(frame, err);

	if (rc < 0 || c->greetings < 2)
		return rc;
	c->state = OPEN;
	c->program->seen = true;
	program_admit_next(c->program);
	stream_pause(c->stream, c->paused);
	rc = program_conn_flush(c);
	return rc < 0 ? err_set(err, rc, "the hardware program is not accepting requests") : 0;
}

/* The reason to give instead of this frame; NULL: the frame is right. */
static const char *program_conn_true_error(const struct program_conn *c, const struct frame *frame)
{
	const struct program_observer *observer = &c->program->observer;

	if (!observer->no_leader || c->client.feeds || frame->type != FRAME_JSON ||
		frame->len > ERR_TEXT_MAX ||
		!memmem(frame->body, frame->len, NO_LEADER, strlen(NO_LEADER)))
		return NULL;
	return observer->no_leader(observer->arg);
}

/* False: the connection was freed, or has failed. */
static bool program_conn_deliver(struct program_conn *c, const struct frame *frame)
{
	struct err err = {""};
	const char *why;
	int rc;

	c->program->silent = 0;
	if (c->state == GREETING) {
		rc = program_conn_greeted(c, frame, &err);
		if (rc == -EACCES && c->client.identity != API_AS_AGENT)
			program_user_give_up(c, "confluent there does not know your role yet");
		else if (rc < 0)
			program_conn_fail_to_open(c, rc, err.text);
		return rc == 0;
	}
	program_set_error(c->program, "");
	why = program_conn_true_error(c, frame);
	if (why) {
		program_conn_fail(c, -EHOSTDOWN, why);
		return false;
	}
	if (c->path && c->program->observer.answered)
		c->program->observer.answered(c->path, frame, c->program->observer.arg);
	program_session_answered(&c->session, frame);
	return program_session_hides(c->session, frame) || program_conn_pass(c, frame);
}

static void program_conn_on_readable(struct buf *received, void *arg)
{
	struct program_conn *c = arg;
	struct frame frame;
	struct err err = {""};
	int rc = 0;

	while (!c->failed && !(c->paused && c->state == OPEN) &&
		(rc = frame_get(received, FRAME_BODY_MAX, &frame, &err)) > 0) {
		if (!program_conn_deliver(c, &frame))
			return;
		frame_drop(received, &frame);
	}
	if (rc < 0)
		program_conn_fail(c, rc == -ESHUTDOWN ? -ECONNRESET : rc,
			rc == -ESHUTDOWN ? ENDED : err.text);
}

static void program_conn_on_drained(void *arg)
{
	struct program_conn *c = arg;

	if (c->ops.drained)
		c->ops.drained(c->arg);
}

static void program_conn_on_closed(int rc, const char *why, void *arg)
{
	struct program_conn *c = arg;
	struct err text = {""};

	/* Confluent hangs up on a user who is in a group without a name. That is no outage. */
	if (!c->failed && c->state == GREETING && c->client.identity != API_AS_AGENT) {
		program_user_give_up(c, "confluent there closed your account's connection");
		return;
	}
	err_set(&text, rc, ENDED "%s%s%s", rc ? " (" : "", rc ? why : "", rc ? ")" : "");
	program_conn_fail_to_open(c, rc ? rc : -ECONNRESET, text.text);
}

/* ---- connecting ---- */

static bool program_has_folder(const struct program *program)
{
	CLEANUP(freep) char *path = xstrdup(program->socket);

	return file_exists(dirname(path));
}

/* There is no connection, for the reason *rc. False: it is worth trying again. -ENOPKG: no program is set up here. */
static bool program_conn_refused(struct program_conn *c, int *ret_rc, struct err *err)
{
	const int rc = *ret_rc;
	struct program *program = c->program;
	usec_t now = loop_now(program->loop);
	const struct program_observer *observer = &program->observer;
	bool has_folder = program_has_folder(program), set_up;

	if (rc == -EAGAIN && now < usec_add(usec_max(c->since, program->greeted_at),
					   program->loading ? PROGRAM_LOAD : PROGRAM_SILENCE))
		return false;
	if (rc == -EAGAIN)
		err_set(err, rc, "the program for hardware takes no connections");
	if (rc != -ECONNREFUSED && rc != -ENOENT)
		return true;
	program->missed = usec_min(program->missed, now);
	err_wrap(err, rc, "the program for hardware is not running");
	program_add_remedy(program, err);
	/* the folder may be that of a service, which systemd removes between two runs */
	if ((has_folder || program->seen) && now < usec_add(program->missed, PROGRAM_START)) {
		program_set_error(program, err->text);
		return false;
	}
	set_up = observer->is_set_up && observer->is_set_up(observer->arg);
	if (!set_up && !has_folder)
		*ret_rc = err_set(err, -ENOPKG,
			"no program for hardware is set up there: run 'collective hardware enable' "
			"on that server");
	return true;
}

/* The end of an attempt to connect: a descriptor, or a negative errno with its text. */
static void program_conn_connected(struct program_conn *c, int rc, struct err *err)
{
	static const struct stream_limits limits = {
		.receive = FRAME_HEADER + (size_t)FRAME_BODY_MAX, .send = QUEUE_MAX};
	static const struct stream_ops ops = {
		.readable = program_conn_on_readable,
		.drained = program_conn_on_drained,
		.closed = program_conn_on_closed,
	};
	struct program *program = c->program;

	if (rc < 0 && !program_conn_refused(c, &rc, err)) {
		program_conn_retry(c);
		return;
	}
	if (rc >= 0) {
		program->missed = USEC_NEVER;
		rc = stream_new(&c->stream, program->loop, rc, NULL, &limits, &ops, c, err);
	}
	if (rc < 0)
		program_conn_fail_to_open(c, rc, err->text);
	else
		c->state = GREETING;
}

struct program_conn *program_conn_new(struct program *program, const struct program_client *client,
	const struct program_ops *ops, void *arg)
{
	struct program_conn *c = program_conn_make(program, ops, arg);

	c->client = *client;
	if (list_empty(&program->conns) && !program->observer.follows) {
		program->silent = 0;
		loop_timer_after(program->timer, PROBE_PERIOD);
	}
	list_add_tail(&program->conns, &c->link);
	return c;
}

void program_conn_free(struct program_conn *c)
{
	struct program_early *early;

	if (!c)
		return;
	list_del(&c->link);
	list_del(&c->place);
	worker_forget(c->job);
	loop_timer_free(c->timer);
	loop_timer_free(c->hold);
	free(c->held);
	free(c->path);
	program_session_free(c->session);
	stream_free(c->stream);
	while ((early = list_first(&c->early, struct program_early, link)))
		program_early_free(c, early);
	if (c->busy)
		c->freed = true;
	else
		free(c);
}

/* ---- requests ---- */

/* Vinz is a package of its own. Confluent offers video without it, and fails when nodeconsole no longer reports errors. */
static int program_check_video(const char *path, struct err *err)
{
	CLEANUP(freep) char *noderange = api_video_noderange(path);

	if (noderange && setup_confluent_installed() && !file_exists(VINZ))
		return err_set(
			err, -ENOENT, "video needs " VINZ ": install confluent's package vinz");
	return 0;
}

/* Decides whether the client may send this frame. Frames that are no request are part of a console:
 * whoever may open one may type. */
static int program_conn_check(
	struct program_conn *c, enum frame_type type, const char *body, size_t len, struct err *err)
{
	CLEANUP(json_wipep) json *message = NULL;
	struct envelope e;
	int rc = 0;

	if (c->client.feeds)
		return 0;
	if (type != FRAME_JSON || json_parse(body, len, &message, NULL) < 0 ||
		envelope_parse(message, &e, NULL) < 0 || e.kind != ENVELOPE_REQUEST)
		return c->client.may_change ? 0 : err_set(err, -EACCES, "Forbidden");
	/* a parameter could name a file or an address that the program opens with its own rights */
	if (!c->client.may_change && (!text_eq(e.operation, "retrieve") || json_count(e.body)))
		return err_set(err, -EACCES, "Forbidden");
	if (text_eq(e.operation, "stop"))
		program_session_free(TAKE(c->session));
	if (text_eq(e.operation, "start"))
		rc = program_conn_start_session(c, &e, err);
	else
		rc = program_check_video(e.path, err);
	if (rc < 0)
		return rc;
	free(c->path);
	/* The frames of a session can't be told from the answers to requests within it. */
	c->path = c->session ? NULL : xstrdup(e.path);
	program_conn_hold(c, e.path);
	return 0;
}

int program_conn_send(
	struct program_conn *c, enum frame_type type, const void *body, size_t len, struct err *err)
{
	int rc = program_conn_check(c, type, body, len, err);

	return rc < 0 ? rc : program_conn_put(c, type, body, len, -1, err);
}

int program_conn_send_file(
	struct program_conn *c, const void *announcement, size_t len, int fd, struct err *err)
{
	if (!c->client.may_change)
		return err_set(err, -EACCES, "Forbidden");
	return program_conn_put(c, FRAME_FD, announcement, len, fd, err);
}

size_t program_conn_queued(const struct program_conn *c)
{
	return c->early_bytes + (c->state == OPEN ? stream_queued(c->stream) : 0);
}

void program_conn_pause(struct program_conn *c, bool paused)
{
	c->paused = paused;
	if (c->state == OPEN)
		stream_pause(c->stream, paused);
}

/* ---- the agent as a client ---- */

struct program_conn *program_conn_new_own(
	struct program *program, const struct program_ops *ops, void *arg)
{
	static const struct program_client client = {
		.name = "this agent", .may_change = true, .feeds = true};

	return program_conn_new(program, &client, ops, arg);
}

static void program_on_shutdown_frame(const struct frame *frame UNUSED, void *arg UNUSED)
{
}

static void program_on_shutdown_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct program_conn **conn = arg;

	program_conn_free(TAKE(*conn));
}

void program_shut_down(struct program *program, struct program_conn **conn)
{
	static const char request[] = "{\"operation\":\"shutdown\",\"path\":\"/\"}";
	static const struct program_ops ops = {
		.frame = program_on_shutdown_frame, .closed = program_on_shutdown_closed};

	program_conn_free(*conn);
	*conn = program_conn_new_own(program, &ops, conn);
	if (program_conn_send(*conn, FRAME_JSON, request, strlen(request), NULL) < 0)
		program_conn_free(TAKE(*conn));
}
