/*
 * struct tunnel: frames of the socket's protocol over a stream between two members (channel/link.h). A frame may be
 * longer than the stream's window.
 */
#ifndef HARDWARE_TUNNEL_H
#define HARDWARE_TUNNEL_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "hardware/program.h"
#include "wire/json.h"

/* With more than this queued, whoever sends waits for `drained`. */
#define TUNNEL_CONGESTED ((size_t)256 << 10)

struct channel;
struct link_stream;
struct loop;
struct tunnel;

/* longest: body of a received frame. ops as for a connection to a program. rc of `closed` is -EREMOTEIO if the other
 * member has ended the stream with a reason, and why is that reason. */
struct tunnel *tunnel_new(
	struct loop *loop, size_t longest, const struct program_ops *ops, void *arg);
/* Ends the stream and tells the other member why, which may be NULL. What is queued is dropped. NULL is fine. */
void tunnel_free(struct tunnel *tunnel, const char *why);
/* The same, but what is queued is sent first. */
void tunnel_finish(struct tunnel *tunnel, const char *why);

/* One of these comes first. */
[[nodiscard]] int tunnel_open(struct tunnel *tunnel, struct channel *channel, const char *member,
	const json *subject, struct err *err);
void tunnel_take(struct tunnel *tunnel, struct link_stream *stream);

/* -ENOBUFS: too much is queued; -EPIPE: the stream has ended. */
[[nodiscard]] int tunnel_send(
	struct tunnel *tunnel, enum frame_type type, const void *body, size_t len);
size_t tunnel_queued(const struct tunnel *tunnel);
/* While paused, `frame` is not called, and the other member stops when the window is full. */
void tunnel_pause(struct tunnel *tunnel, bool paused);

#endif
