/*
 * The socket's frames: a header of four bytes, big endian, then the body.
 *
 *     bit  31      reserved, 0; set: the connection is dropped
 *     bits 30..24  type: 0 text, 1 JSON, 2 file descriptor
 *     bits 23..0   length of the body; 0 ends the session
 *
 * Upstream's own tools use these frames (docs/reference/protocol.md). A request has at most FRAME_REQUEST_MAX
 * bytes, a frame of an answer at most FRAME_BODY_MAX: longer answers take several frames.
 */
#ifndef WIRE_FRAME_H
#define WIRE_FRAME_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/macros.h"
#include "wire/json.h"

#define FRAME_HEADER	  4
#define FRAME_BODY_MAX	  0xffffffu
#define FRAME_REQUEST_MAX ((size_t)1 << 20)

enum frame_type { FRAME_TEXT = 0, FRAME_JSON = 1, FRAME_FD = 2 };

struct frame {
	enum frame_type type;
	const char *body; /* inside the buf of frame_get() */
	size_t len;
};

/* Appends a frame. -EMSGSIZE: the body is too long, or b is full and unchanged; -EINVAL: the body
 * is empty, which would end the session. */
[[nodiscard]] int frame_put(struct buf *b, enum frame_type type, const void *body, size_t len);
[[nodiscard]] int frame_put_json(struct buf *b, const json *value);

/*
 * Looks for a frame at the beginning of b.
 * - 1: *ret is a whole frame; call frame_drop() when done with it.
 * - 0: more bytes are needed.
 * - -ESHUTDOWN: the peer ended the session.
 * - -EPROTO: not a frame of this protocol.
 * - -EMSGSIZE: the header announces more than max bytes.
 *
 * The errors are detected as soon as the header is complete, and are final for the connection.
 */
[[nodiscard]] int frame_get(const struct buf *b, size_t max, struct frame *ret, struct err *err);
void frame_drop(struct buf *b, const struct frame *frame);

#endif
