/*
 * struct stream: bytes in both directions over one non-blocking descriptor, plain or under TLS.
 *
 * Create the stream over a connected descriptor. `readable` gets the bytes received
 * so far in a buf and consumes what is complete; stream_send() queues bytes; stream_finish()
 * closes. Back-pressure works both ways: reading pauses while the receive buf is full or after
 * stream_pause(); stream_send() fails with -ENOBUFS when the send limit would be exceeded, and
 * `drained` reports an empty queue. At most 64 KiB are read per wake-up. Bytes have to be consumed
 * inside `readable`: to consume them later, pause the stream there; `readable` is called again
 * after the pause for the bytes that are left.
 *
 * `closed` reports the end, once, from the loop, never inside a call of the user. rc 0: the peer
 * closed in an orderly way (queued bytes are sent first, for at most 10 s); otherwise a negative
 * errno with a text. After stream_free(), which may be called in any callback, nothing is called
 * any more.
 *
 * Through a unix socket descriptors can pass, too: stream_send_descriptor() sends one, and
 * stream_take_descriptor() returns those that the peer has sent, if the limits allow any.
 *
 * Under TLS the stream performs the handshake: nothing is readable before `ready`, and a failed
 * handshake closes with -EPROTO and a text. Neither the handshake nor a silent peer has a deadline
 * here: use a timer.
 */
#ifndef IO_STREAM_H
#define IO_STREAM_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/usec.h"

struct loop;
struct stream;
struct tls;

struct stream_ops {
	void (*ready)(void *arg);			   /* bytes can pass; may be NULL */
	void (*readable)(struct buf *received, void *arg); /* consume with buf_consume() */
	void (*drained)(void *arg);			   /* may be NULL */
	void (*closed)(int rc, const char *why, void *arg);
};

struct stream_limits {
	size_t receive;	  /* limit of unconsumed bytes */
	size_t send;	  /* limit of queued bytes */
	bool descriptors; /* keep descriptors that the peer sends; false: the kernel closes them */
};

/* Takes over the descriptor, which becomes close-on-exec and non-blocking, and the TLS session
 * (NULL: plain). Both are released with the stream, or here if this fails. */
[[nodiscard]] int stream_new(struct stream **ret, struct loop *loop, int fd, struct tls *tls,
	const struct stream_limits *limits, const struct stream_ops *ops, void *arg,
	struct err *err);
void stream_free(struct stream *s);
/* Hands the stream over to another user, who gets all later calls; `ready` only if it has not come yet. Queued and unread
 * bytes stay, and have to fit the new limits. */
void stream_set_user(struct stream *s, const struct stream_limits *limits,
	const struct stream_ops *ops, void *arg);
/* Queues a copy. -ENOBUFS: the limit would be exceeded, and nothing was queued; -EPIPE: the stream
 * has ended. */
[[nodiscard]] int stream_send(struct stream *s, const void *data, size_t len);
/* As stream_send(), for a unix socket: the bytes go in a message of their own, with a copy of fd. */
[[nodiscard]] int stream_send_descriptor(struct stream *s, const void *data, size_t len, int fd);
/* The oldest descriptor that was received; close it with descriptor_close(). -1: there is none. */
int stream_take_descriptor(struct stream *s);
/* True: a further descriptor would be lost. Take one, or pause the stream. */
bool stream_descriptors_full(const struct stream *s);
/* Bytes that are queued but not yet taken by the kernel. */
size_t stream_queued(const struct stream *s);
/* While paused, nothing is read and the peer's end is not noticed. */
void stream_pause(struct stream *s, bool paused);
/* Sends the queued bytes, then closes both directions (with close_notify under TLS). `closed`
 * follows with 0 once the peer has closed too, or with -ETIMEDOUT after grace. `readable` is not
 * called any more. */
void stream_finish(struct stream *s, usec_t grace);
/* As stream_finish(), but closes both directions at the same moment: the peer can't send any more,
 * and sees no half-closed connection. */
void stream_hang_up(struct stream *s, usec_t grace);
/* Sends those of the queued bytes that the kernel takes at once, without the loop. `drained` may not follow. */
void stream_send_now(struct stream *s);
/* Makes TCP acknowledge the received bytes now, not with the next send or after 40 ms. A peer that uses Nagle's algorithm
 * holds its next bytes back until then. */
void stream_acknowledge(struct stream *s);
/* As net_peer_text(). */
const char *stream_peer(const struct stream *s);
struct tls *stream_tls(struct stream *s);

#endif
