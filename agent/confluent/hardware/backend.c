/*
 * While a file is read and sent to another member, later frames and files wait in `waiting`.
 */
#include "config.h"
#include "hardware/backend.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "api/file.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "hardware/files.h"
#include "hardware/serve.h"
#include "hardware/tunnel.h"
#include "io/descriptors.h"
#include "io/loop.h"

struct backend {
	struct loop *loop;
	struct program_ops ops;
	void *arg;
	struct program_conn *conn;  /* to this member's program */
	struct tunnel *tunnel;	    /* to another member */
	struct loop_defer *refused; /* reports why there is no connection */
	int rc;
	struct err why;
	struct file_reader *reader; /* the file that is being sent; NULL: none */
	struct list waiting;
	size_t waiting_bytes;
};

/* A frame, or a file with its announcement, that waits for the file before it. */
struct backend_item {
	struct list link;
	enum frame_type type;
	char *name; /* of the file */
	int fd;	    /* -1: no file */
	size_t len;
	char body[];
};

static void backend_item_free(struct backend *b, struct backend_item *item)
{
	list_del(&item->link);
	b->waiting_bytes -= item->len;
	descriptor_close(item->fd);
	mem_wipe(item->body, item->len);
	free(item->name);
	free(item);
}

static int backend_keep(struct backend *b, enum frame_type type, const void *body, size_t len,
	const struct api_file *file)
{
	struct backend_item *item;

	if (len > FRAME_BODY_MAX - b->waiting_bytes)
		return -ENOBUFS;
	item = xcalloc(1, sizeof(*item) + len);
	item->type = type;
	item->name = file ? xstrdup(file->name) : NULL;
	item->fd = file ? fcntl(file->fd, F_DUPFD_CLOEXEC, 0) : -1;
	item->len = len;
	memcpy(item->body, body, len);
	list_add_tail(&b->waiting, &item->link);
	b->waiting_bytes += len;
	return 0;
}

/* ---- files to another member ---- */

static void backend_on_piece(const void *data, size_t len, void *arg)
{
	struct backend *b = arg;
	int rc = tunnel_send(b->tunnel, FRAME_TEXT, data, len);

	if (rc < 0)
		b->ops.closed(rc, "the connection was closed", b->arg);
	else if (tunnel_queued(b->tunnel) <= TUNNEL_CONGESTED)
		file_reader_next(b->reader);
}

static int backend_begin_file(struct backend *b, int fd, const char *name, const void *announcement,
	size_t len, struct err *err);

/* Sends what has waited for the file, up to the next file. */
static int backend_send_waiting(struct backend *b, struct err *err)
{
	struct backend_item *item;
	int rc = 0;

	while (rc == 0 && !b->reader &&
		(item = list_first(&b->waiting, struct backend_item, link))) {
		rc = item->name ? backend_begin_file(
					  b, item->fd, item->name, item->body, item->len, err)
				: tunnel_send(b->tunnel, item->type, item->body, item->len);
		backend_item_free(b, item);
	}
	return rc;
}

static void backend_on_file_end(int rc, const char *why, uint64_t size, void *arg)
{
	struct backend *b = arg;
	struct err err = {""};
	char text[64];

	if (rc < 0) {
		b->ops.closed(-EBADF, why, b->arg);
		return;
	}
	file_reader_free(TAKE(b->reader));
	snprintf(text, sizeof(text), "{\"size\":%llu}", (unsigned long long)size);
	rc = tunnel_send(b->tunnel, FRAME_FD, text, strlen(text));
	if (rc == 0)
		rc = backend_send_waiting(b, &err);
	if (rc < 0)
		b->ops.closed(rc, *err.text ? err.text : "the connection was closed", b->arg);
}

static int backend_begin_file(struct backend *b, int fd, const char *name, const void *announcement,
	size_t len, struct err *err)
{
	static const struct file_reader_ops ops = {
		.piece = backend_on_piece, .end = backend_on_file_end};
	int rc = tunnel_send(b->tunnel, FRAME_FD, announcement, len);

	if (rc == 0)
		rc = file_reader_new(&b->reader, b->loop, fd, name, &ops, b, err);
	if (rc == 0)
		file_reader_next(b->reader);
	return rc;
}

static void backend_on_drained(void *arg)
{
	struct backend *b = arg;

	if (b->reader)
		file_reader_next(b->reader);
	else if (b->ops.drained)
		b->ops.drained(b->arg);
}

/* ---- connecting ---- */

static void backend_on_frame(const struct frame *frame, void *arg)
{
	struct backend *b = arg;

	b->ops.frame(frame, b->arg);
}

static void backend_on_closed(int rc, const char *why, void *arg)
{
	struct backend *b = arg;

	b->ops.closed(rc, why, b->arg);
}

static void backend_on_refused(void *arg)
{
	struct backend *b = arg;

	b->ops.closed(b->rc, b->why.text, b->arg);
}

static void backend_open_tunnel(struct backend *b, const struct backend_env *env,
	const char *member, const struct program_client *client)
{
	static const struct program_ops ops = {
		.frame = backend_on_frame,
		.drained = backend_on_drained,
		.closed = backend_on_closed,
	};
	CLEANUP(json_freep) json *subject = serve_subject(client);

	b->tunnel = tunnel_new(env->loop, FRAME_BODY_MAX, &ops, b);
	b->rc = tunnel_open(b->tunnel, env->channel, member, subject, &b->why);
	if (b->rc == 0)
		return;
	b->refused = loop_defer_new(env->loop, backend_on_refused, b);
	loop_defer_schedule(b->refused);
}

struct backend *backend_new(const struct backend_env *env, const char *member,
	const struct program_client *client, const struct program_ops *ops, void *arg)
{
	struct backend *b = xcalloc(1, sizeof(*b));

	b->loop = env->loop;
	b->ops = *ops;
	b->arg = arg;
	list_init(&b->waiting);
	if (text_eq(member, env->name))
		b->conn = program_conn_new(env->program, client, ops, arg);
	else
		backend_open_tunnel(b, env, member, client);
	return b;
}

void backend_free(struct backend *b)
{
	struct backend_item *item;

	if (!b)
		return;
	program_conn_free(b->conn);
	tunnel_free(b->tunnel, NULL);
	loop_defer_free(b->refused);
	file_reader_free(b->reader);
	while ((item = list_first(&b->waiting, struct backend_item, link)))
		backend_item_free(b, item);
	free(b);
}

/* ---- sending ---- */

/* While the connection is being refused, frames are dropped: `closed` is about to tell why. */
int backend_send(
	struct backend *b, enum frame_type type, const void *body, size_t len, struct err *err)
{
	int rc;

	if (b->conn)
		return program_conn_send(b->conn, type, body, len, err);
	if (b->refused)
		return 0;
	rc = b->reader ? backend_keep(b, type, body, len, NULL)
		       : tunnel_send(b->tunnel, type, body, len);
	if (rc == -EPIPE)
		return err_set(err, rc, "the connection was closed");
	return rc < 0 ? err_set(err, rc, "it cannot accept more requests now") : 0;
}

int backend_send_file(struct backend *b, const struct api_file *file, struct err *err)
{
	size_t len = strlen(file->announcement);
	int rc;

	if (b->conn)
		return program_conn_send_file(b->conn, file->announcement, len, file->fd, err);
	if (b->refused)
		return 0;
	if (!file->read_only)
		return err_set(err, -EBADF,
			"%s can't be written by the program of another member: run the command on "
			"the server of the node's manager",
			file->name);
	if (b->reader)
		rc = backend_keep(b, FRAME_FD, file->announcement, len, file);
	else
		rc = backend_begin_file(b, file->fd, file->name, file->announcement, len, err);
	return rc < 0 && !*err->text ? err_set(err, rc, "it cannot accept more files now") : rc;
}

size_t backend_queued(const struct backend *b)
{
	return b->conn ? program_conn_queued(b->conn) : tunnel_queued(b->tunnel) + b->waiting_bytes;
}

void backend_pause(struct backend *b, bool paused)
{
	if (b->conn)
		program_conn_pause(b->conn, paused);
	else
		tunnel_pause(b->tunnel, paused);
}
