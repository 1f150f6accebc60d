/*
 * struct etcd_frames: splits the body of a stream into its messages. Pure.
 *
 * Messages are JSON objects, one per line. They arrive in pieces of any length, the newline often
 * later than its object, and the last message may have no newline. So a message is complete with
 * its closing brace, whatever follows. After each etcd_frames_add() take messages until there are
 * none; only the incomplete one is kept.
 *
 * With a part length, a long message is returned in parts, each of them a message of its own:
 * the beginning up to the list in {"…":{"…":[, some of the list's elements, and the closing
 * brackets. So a large message, which may hold everything that a watch has missed, is neither
 * stored nor processed as a whole.
 *
 * Watches do not ask etcd for fragments instead: it computes the size of a whole fragment again for
 * each further event, which takes several times the processor time.
 */
#ifndef ETCD_FRAMES_H
#define ETCD_FRAMES_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"

struct etcd_frames {
	struct buf buf;
	size_t max;   /* limit of one message */
	size_t start; /* start of the incomplete message */
	size_t pos;   /* the bytes before it were scanned */
	int depth;    /* open brackets */
	int text;     /* inside a JSON text */

	size_t part_len;     /* longer messages are returned in parts; 0: never */
	bool result_is_open; /* the bracket at depth 2 belongs to an object */
	bool list_is_open;   /* the bracket at depth 3 belongs to the list of that object */
	size_t list;	     /* where the elements of the list begin */
	struct buf head;     /* beginning of the current message up to the list's bracket */
	struct buf part;     /* the part that was returned last */
	bool more;	     /* the last message returned is a part, and more parts follow */
};

/* part_len: longer messages are returned in parts of about that length; 0: never. */
void etcd_frames_init(struct etcd_frames *frames, size_t max, size_t part_len);
void etcd_frames_done(struct etcd_frames *frames);
/* -EMSGSIZE: no room, because messages were not taken. */
[[nodiscard]] int etcd_frames_add(
	struct etcd_frames *frames, const char *data, size_t len, struct err *err);
/* 1: *ret is the next message, which lives until the next addition and is not NUL-terminated; 0: it
 * is not complete yet; -EMSGSIZE: it exceeds the limit; -EPROTO: it is not an object. After an
 * error the stream cannot be used any more. */
[[nodiscard]] int etcd_frames_next(
	struct etcd_frames *frames, const char **ret, size_t *ret_len, struct err *err);
/* Length of the incomplete message. */
size_t etcd_frames_rest(const struct etcd_frames *frames);

#endif
