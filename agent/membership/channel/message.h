/*
 * The messages on a connection between two members: a header of eight bytes, big endian, then the body.
 *
 *     byte  0      kind
 *     bytes 1..3   length of the body
 *     bytes 4..7   number of the stream; 0: the message is about the connection
 *
 * Pure functions. docs/internals/member-protocol.md says what each kind is for.
 */
#ifndef CHANNEL_MESSAGE_H
#define CHANNEL_MESSAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"

#define MESSAGE_HEADER	 8
#define MESSAGE_BODY_MAX 32768

enum message_kind {
	MESSAGE_HELLO = 1, /* JSON: who this is. The first message in each direction */
	MESSAGE_OPEN,	   /* JSON: what the new stream is for */
	MESSAGE_DATA,
	MESSAGE_CREDIT, /* how many more bytes of DATA the sender of this message takes */
	MESSAGE_END, /* the stream or, with number 0, the connection ends; the body is the reason, or empty */
	MESSAGE_PING,
	MESSAGE_PONG,
	MESSAGE_KINDS
};

struct message {
	enum message_kind kind;
	uint32_t stream;
	const char *body; /* inside the bytes given to message_get() */
	size_t len;
};

/* len: of the body that follows, at most MESSAGE_BODY_MAX. */
void message_header(char dst[MESSAGE_HEADER], enum message_kind kind, uint32_t stream, size_t len);

/* Looks for a message at the beginning of data. 1: *ret is a whole one; the next one begins after MESSAGE_HEADER +
 * ret->len bytes. 0: more bytes are needed. -EPROTO: this is no message; final for the connection. */
[[nodiscard]] int message_get(const char *data, size_t len, struct message *ret, struct err *err);

/* The body of a MESSAGE_CREDIT is four bytes, big endian. */
#define MESSAGE_CREDIT_LEN 4
void message_put_credit(char dst[MESSAGE_CREDIT_LEN], uint32_t credit);
/* -EPROTO: the body is malformed. */
[[nodiscard]] int message_credit(const struct message *message, uint32_t *ret, struct err *err);

/* The reason in the body of a MESSAGE_END as a text that can be shown: at most MESSAGE_REASON_MAX bytes, and '?' for
 * what text_char_printable() refuses. free() it. */
#define MESSAGE_REASON_MAX 512
char *message_reason(const struct message *message);

#endif
