/*
 * struct link: one connection between two members, over which any number of streams run.
 *
 * The connection is TLS, both ends have shown their certificate, and the owner of the link has checked the keys
 * (channel/channel.h). Both sides first send a hello. Then the side that has connected may open streams, and either
 * side may end one.
 *
 * Each stream has a window: its sender stops when the receiver has LINK_WINDOW bytes that it has not consumed. So a slow
 * reader delays its own stream only. Pings keep the connection busy; one on which nothing has arrived for LINK_SILENCE
 * is dead.
 *
 * A link ends once. Its streams end first; then `closed` is called, and the owner frees the link.
 *
 * All callbacks come from the loop. Streams may be freed in each of them, the link in each but `hello`.
 */
#ifndef CHANNEL_LINK_H
#define CHANNEL_LINK_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

#define LINK_WINDOW	     ((size_t)64 << 10) /* bytes of a stream that may be under way or unread */
#define LINK_STREAM_QUEUE    ((size_t)1 << 20)
#define LINK_STREAMS_MAX     10240 /* two for each client of the socket, and the agent's own */
#define LINK_STREAMS_DEFAULT 1024  /* to a member whose hello has no "streams" */
#define LINK_SILENCE	     (5 * USEC_PER_SEC)

/* Part of the refusal of a stream for an unknown service. */
#define LINK_NO_SERVICE "has no service"

struct link;
struct link_stream;
struct loop;
struct stream;

/* As `closed` below, with the bytes that have arrived; the stream must not be used any more.
 * -EFBIG: the answer is too long. */
typedef void link_answer_fn(int rc, const char *why, const struct buf *answer, void *arg);

struct link_stream_ops {
	/* Consume all bytes, or pause the stream: it is called again for what is left after the pause.
	 * NULL: the bytes are dropped. */
	void (*readable)(struct buf *received, void *arg);
	void (*drained)(void *arg); /* everything was sent; may be NULL */
	/* Called once; the stream is freed afterwards, if not in the call. rc 0: the other side has finished.
	 * -EREMOTEIO: it says why it has ended the stream. Otherwise the connection has ended; -ECONNABORTED: the other
	 * side says why. */
	void (*closed)(int rc, const char *why, void *arg);
	/* For a question, in place of `readable` and `closed`. */
	link_answer_fn *answered;
	size_t answer_max;
};

struct link_ops {
	/* The other side's hello has arrived. A negative errno with a text refuses the connection. */
	int (*hello)(const json *hello, struct err *err, void *arg);
	/* The other side opens a stream. Call link_stream_take() within this call, or return a negative errno with a
	 * text to refuse the stream. NULL: the other side may open none. */
	int (*open)(struct link_stream *stream, const json *subject, struct err *err, void *arg);
	void (*closed)(int rc, const char *why, void *arg);
	/* The other side ends the link with a reason. facts: those of link_refuse_with(), or NULL. Returns the negative errno with
	 * which the link ends. NULL: -ECONNABORTED. */
	int (*refused)(const json *facts, const char *why, void *arg);
};

/* Not connected yet: streams can be opened, and wait. Copies ops. */
struct link *link_new(struct loop *loop, const struct link_ops *ops, void *arg);
/* Takes the connection, whose handshake is complete, and sends the hello; NULL: none. */
void link_connect(struct link *link, struct stream *stream, const json *hello);
/* Ends the connection. No callback is called any more, also not those of its streams, which are freed. */
void link_free(struct link *link);
/* Ends the connection from the loop: `closed` will be called. The first reason counts. */
void link_fail(struct link *link, int rc, const char *why);
/* As link_fail(), but tells the other side why. `closed` is called when it knows, after 2 s at the latest. An empty text
 * is an orderly end. */
void link_refuse(struct link *link, int rc, const char *why);
/* The same with facts that the other side acts on, so that it need not read the text. */
void link_refuse_with(struct link *link, int rc, const json *facts, const char *why);
unsigned link_streams(const struct link *link);
/* False: it has ended, or may be dead, for example because this process was stopped for a while. */
bool link_usable(const struct link *link);

/* Opens a stream. subject says what for; it is copied, as is ops. -ENOSPC: too many streams. */
[[nodiscard]] int link_open(struct link_stream **ret, struct link *link, const json *subject,
	const struct link_stream_ops *ops, void *arg, struct err *err);
/* Takes a stream that the other side has opened. */
void link_stream_take(struct link_stream *stream, const struct link_stream_ops *ops, void *arg);
/* Queues a copy, of any length. -ENOBUFS: LINK_STREAM_QUEUE bytes are waiting already, and nothing was queued; -EPIPE:
 * the stream has ended. */
[[nodiscard]] int link_stream_send(struct link_stream *stream, const void *data, size_t len);
size_t link_stream_queued(const struct link_stream *stream);
/* While paused, neither `readable` nor `closed` is called for what the other side does, which stops sending when the
 * window is full. */
void link_stream_pause(struct link_stream *stream, bool paused);
/* Sends what is queued, then ends the stream. why is told to the other side; NULL: it has finished. Nothing is called
 * any more, and the stream must not be used again. */
void link_stream_finish(struct link_stream *stream, const char *why);
/* As link_stream_finish(), for a forwarded stream whose other connection has ended: `closed` gets -EHOSTUNREACH. */
void link_stream_lose(struct link_stream *stream, const char *why);
/* True: the other side has not been told about this stream yet. */
bool link_stream_is_waiting(const struct link_stream *stream);
/* Frees a stream that is waiting; `to`, which has just been opened, gets what is queued. */
void link_stream_move(struct link_stream *to, struct link_stream *from);
/* As link_stream_finish(), but drops what is queued. */
void link_stream_free(struct link_stream *stream, const char *why);

#endif
