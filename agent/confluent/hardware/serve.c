#include "config.h"
#include "hardware/serve.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "api/audit.h"
#include "base/mem.h"
#include "channel/subject.h"
#include "hardware/files.h"
#include "hardware/tunnel.h"
#include "io/descriptors.h"
#include "io/loop.h"

/* Each has a thread of its own. Further files wait. */
#define FILES_MAX 16
/* Bytes of a passed file that wait for the disk. */
#define FILE_QUEUE ((size_t)1 << 20)

struct served {
	struct list link;
	struct serve *serve;
	struct tunnel *tunnel;
	struct program_conn *conn;
	struct file_writer *file; /* is arriving; NULL: none */
	char *announcement;	  /* of that file, or of one that waits for its turn */
	bool file_arrived;	  /* and is being written; later frames wait */
};

static void served_forget_file(struct served *s)
{
	if (s->file) {
		s->serve->files--;
		loop_defer_schedule(s->serve->admit);
	}
	file_writer_free(TAKE(s->file));
	free(TAKE(s->announcement));
	s->file_arrived = false;
}

static void served_free(struct served *s, const char *why)
{
	list_del(&s->link);
	tunnel_free(s->tunnel, why);
	program_conn_free(s->conn);
	served_forget_file(s);
	free(s);
}

/* ---- passed files ---- */

static bool served_is_waiting(const struct served *s)
{
	return s->announcement && !s->file;
}

/* The tunnel is paused as long as the program or the disk has too much to do. */
static void served_balance(void *arg)
{
	struct served *s = arg;
	bool busy = program_conn_queued(s->conn) > TUNNEL_CONGESTED ||
		    (s->file && file_writer_queued(s->file) > FILE_QUEUE);

	tunnel_pause(s->tunnel, busy || s->file_arrived || served_is_waiting(s));
}

static void served_on_file(int fd, const char *why, void *arg)
{
	struct served *s = arg;
	struct err err = {""};
	int rc = fd;

	if (fd < 0)
		err_set(&err, fd, "%s", why);
	else
		rc = program_conn_send_file(
			s->conn, s->announcement, strlen(s->announcement), fd, &err);
	descriptor_close(fd);
	served_forget_file(s);
	if (rc < 0)
		served_free(s, err.text);
	else
		served_balance(s);
}

static void serve_on_admit(void *arg)
{
	static const struct file_writer_ops ops = {
		.drained = served_balance, .end = served_on_file};
	struct serve *serve = arg;
	struct served *s, *next;
	struct err err = {""};

	list_foreach_safe (s, next, &serve->all, link) {
		if (serve->files == FILES_MAX)
			return;
		if (!served_is_waiting(s))
			continue;
		if (file_writer_new(&s->file, serve->loop, serve->folder, &ops, s, &err) < 0) {
			served_free(s, err.text);
			continue;
		}
		serve->files++;
		served_balance(s);
	}
}

static void served_begin_file(struct served *s, const struct frame *frame)
{
	s->announcement = xstrndup(frame->body, frame->len);
	served_balance(s);
	loop_defer_schedule(s->serve->admit);
}

static int served_end_file(struct served *s, const struct frame *frame, struct err *err)
{
	CLEANUP(json_freep) json *message = NULL;
	int64_t size;
	int rc = json_parse(frame->body, frame->len, &message, err);

	if (rc == 0)
		rc = json_i64(message, "size", &size, err);
	if (rc < 0)
		return rc;
	/* what follows may name the file, so it waits until the program has it */
	s->file_arrived = true;
	served_balance(s);
	file_writer_finish(s->file, (uint64_t)size);
	return 0;
}

static int served_take_contents(struct served *s, const struct frame *frame, struct err *err)
{
	if (frame->type == FRAME_FD)
		return served_end_file(s, frame, err);
	if (frame->type != FRAME_TEXT)
		return err_set(err, -EPROTO, "unexpected request during a file transfer");
	file_writer_add(s->file, frame->body, frame->len);
	served_balance(s);
	return 0;
}

/* ---- from the other member ---- */

static void served_on_request(const struct frame *frame, void *arg)
{
	struct served *s = arg;
	struct err err = {""};
	int rc = 0;

	if (s->file) {
		rc = served_take_contents(s, frame, &err);
	} else if (frame->type == FRAME_FD) {
		served_begin_file(s, frame);
	} else {
		rc = program_conn_send(s->conn, frame->type, frame->body, frame->len, &err);
		served_balance(s);
	}
	if (rc < 0)
		served_free(s, err.text);
}

static void served_on_tunnel_drained(void *arg)
{
	const struct served *s = arg;

	program_conn_pause(s->conn, false);
}

static void served_on_tunnel_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	served_free(arg, NULL);
}

/* ---- from the program ---- */

static void served_on_answer(const struct frame *frame, void *arg)
{
	struct served *s = arg;

	if (tunnel_send(s->tunnel, frame->type, frame->body, frame->len) < 0)
		served_free(s, "the answer is too long");
	else if (tunnel_queued(s->tunnel) > TUNNEL_CONGESTED)
		program_conn_pause(s->conn, true);
}

static void served_on_program_closed(int rc UNUSED, const char *why, void *arg)
{
	struct served *s = arg;

	/* the last frames of the program may still be queued */
	tunnel_finish(TAKE(s->tunnel), why);
	served_free(s, NULL);
}

/* ---- streams ---- */

json *serve_subject(const struct program_client *client)
{
	/* With "user", "change" means that the member may fall back to root. */
	json *subject = subject_new(SERVICE_HARDWARE, client->name,
		client->may_change && client->identity != API_AS_USER);

	if (client->identity != API_AS_AGENT)
		json_set_str(subject, "user", client->user);
	return subject;
}

int serve_open(struct serve *serve, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	static const struct program_ops tunnel_ops = {
		.frame = served_on_request,
		.drained = served_on_tunnel_drained,
		.closed = served_on_tunnel_closed,
	};
	static const struct program_ops program_ops = {
		.frame = served_on_answer,
		.drained = served_balance,
		.closed = served_on_program_closed,
	};
	struct program_client client = {0};
	const char *user = json_text(json_get(subject, "user"));
	struct served *s;
	int rc = subject_client(subject, member, client.name, &client.may_change, err);

	if (rc < 0)
		return rc;
	if (user) {
		snprintf(client.user, sizeof(client.user), "%s", user);
		client.identity = client.may_change ? API_AS_USER_IF_POSSIBLE : API_AS_USER;
		client.may_change = true;
	}
	s = xcalloc(1, sizeof(*s));
	s->serve = serve;
	s->tunnel = tunnel_new(serve->loop, FRAME_REQUEST_MAX, &tunnel_ops, s);
	tunnel_take(s->tunnel, stream);
	s->conn = program_conn_new(serve->program, &client, &program_ops, s);
	list_add_tail(&serve->all, &s->link);
	return 0;
}

void serve_init(struct serve *serve, struct loop *loop, struct program *program, const char *folder)
{
	*serve = (struct serve){.loop = loop, .program = program, .folder = folder};
	serve->admit = loop_defer_new(loop, serve_on_admit, serve);
	list_init(&serve->all);
}

void serve_done(struct serve *serve)
{
	struct served *s;

	while ((s = list_first(&serve->all, struct served, link)))
		served_free(s, "collectived is stopping there");
	loop_defer_free(TAKE(serve->admit));
}
