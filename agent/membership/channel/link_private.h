/*
 * What link.c (the connection) and link_stream.c (its streams) share.
 *
 * Calls of the user only change fields and put the stream on a list. link.c works the lists off, from the loop: it
 * calls the callbacks that are due for the streams on `ready`, and gives those on `turns` their turn to send.
 */
#ifndef CHANNEL_LINK_PRIVATE_H
#define CHANNEL_LINK_PRIVATE_H

#include <stdint.h>

#include "base/list.h"
#include "channel/link.h"
#include "channel/message.h"

#define LINK_BUCKETS	 64
#define LINK_SUBJECT_MAX 4096 /* bytes of a subject or a hello */
#define LINK_PIECE	 ((size_t)16 << 10)
/* The most that a stream sends in a turn: its subject, a credit, a piece of data and the reason of its end. */
#define LINK_TURN_MAX                                                                              \
	(4 * MESSAGE_HEADER + LINK_SUBJECT_MAX + MESSAGE_CREDIT_LEN + LINK_PIECE +                 \
		MESSAGE_REASON_MAX)

struct link {
	struct loop *loop;
	struct stream *stream; /* NULL: not connected yet */
	struct link_ops ops;
	void *arg;
	struct loop_defer *defer; /* link_step() */
	struct loop_timer *ping;
	struct list streams[LINK_BUCKETS]; /* by number */
	struct list ready, turns;
	struct list due; /* those of `ready` that link_step() has begun with */
	struct link_stream
		*current; /* its callback is being called; NULL once its user has let go of it */
	unsigned count;	  /* of streams */
	uint32_t last;	  /* number of the newest one */
	unsigned silent;  /* pings since something has arrived */
	usec_t heard;	  /* when something has arrived */
	bool greeted;	  /* the other side's hello has arrived */
	bool pong;	  /* to be sent */
	bool ended;	  /* with rc and why */
	bool leaving;	  /* the other side is being told why */
	bool busy;	  /* link_step() uses the link: link_free() leaves the memory to it */
	bool freed;
	int rc;
	struct err why;
};

struct link_stream {
	struct list bucket; /* link.streams */
	struct list ready, turn;
	struct link *link;
	uint32_t number;
	char *subject; /* of a stream that the other side has not been told about */
	json *offered; /* subject of one that the other side has opened, until ops.open is called */
	struct link_stream_ops ops;
	void *arg;
	struct buf in;
	struct buf out; /* the bytes from out.data + sent on are still to be sent */
	size_t sent;
	size_t credit;	 /* bytes that the other side still takes */
	size_t consumed; /* bytes consumed here that the other side was not told about */
	bool paused;
	bool drained; /* call `drained` */
	bool left;    /* the user has let go of it: its end is sent after what is queued */
	bool ended;   /* the other side has ended it */
	int rc;
	char *why; /* of the end, on whichever side */
};

/* link.c: there is room for a stream's turn whenever it has one. */
void link_tell(
	struct link *link, enum message_kind kind, uint32_t number, const void *body, size_t len);

/* The other side has opened a stream. Takes the subject. */
void link_stream_accept(struct link *link, uint32_t number, json *subject);
void link_stream_release(struct link_stream *s);
/* NULL: there is none with this number, or the other side has ended it. */
struct link_stream *link_stream_find(struct link *link, uint32_t number);
/* Take a message about the stream. An error is final for the connection. */
int link_stream_on_data(struct link_stream *s, const struct message *m, struct err *err) MUST_CHECK;
int link_stream_on_credit(
	struct link_stream *s, const struct message *m, struct err *err) MUST_CHECK;
void link_stream_on_end(struct link_stream *s, const struct message *m);
/* Sends what the stream has to send, of its data a piece. It may be gone afterwards. */
void link_stream_take_turn(struct link_stream *s);
/* Calls the callbacks that are due. The stream may be gone afterwards. */
void link_stream_call(struct link_stream *s);
/* The connection has ended: reports that, and releases the stream. */
void link_stream_abort(struct link_stream *s);

#endif
