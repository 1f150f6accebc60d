/*
 * struct backend: a connection to the program that drives the hardware of one member's nodes. For this member that is
 * its own program; for another one the connection runs through the channel to that member's agent, which passes it to
 * the program there (hardware/serve.h).
 *
 * A file that the client has passed goes to this server's program as it is, and to another member as its contents:
 *
 *     FRAME_FD    {"filename":…,"mode":…}     as the client has sent it
 *     FRAME_TEXT  …                           the contents, in any number of frames
 *     FRAME_FD    {"size":N}
 */
#ifndef HARDWARE_BACKEND_H
#define HARDWARE_BACKEND_H

#include <stddef.h>

#include "base/err.h"
#include "hardware/program.h"

struct api_file;
struct backend;
struct channel;
struct loop;

struct backend_env {
	struct loop *loop;
	const char *name; /* of this member */
	struct program *program;
	struct channel *channel;
};

/* ops as for a connection to a program; `closed` has rc -EREMOTEIO if the member was reached and says why, and -EBADF if a
 * passed file can't be read. All calls come from the loop. env must outlive the backend. */
struct backend *backend_new(const struct backend_env *env, const char *member,
	const struct program_client *client, const struct program_ops *ops, void *arg);
void backend_free(struct backend *backend); /* NULL is fine */
/* The errors of program_conn_send(). */
[[nodiscard]] int backend_send(struct backend *backend, enum frame_type type, const void *body,
	size_t len, struct err *err);
/* Frames that are sent later follow the whole file. The file may be freed after this call. */
[[nodiscard]] int backend_send_file(
	struct backend *backend, const struct api_file *file, struct err *err);
size_t backend_queued(const struct backend *backend);
void backend_pause(struct backend *backend, bool paused);

#endif
