/*
 * struct buf: a growing byte array with a limit.
 *
 * Every buf has a limit; for data from outside it is what the program can afford. An addition that
 * would exceed the limit fails with -EMSGSIZE and leaves the contents unchanged. The bytes are
 * always followed by a NUL that is not counted, so a text in a buf is a C string.
 */
#ifndef BASE_BUF_H
#define BASE_BUF_H

#include <stddef.h>

#include "base/macros.h"

struct buf {
	char *data; /* never NULL after the first addition; NUL-terminated */
	size_t len;
	size_t cap;
	size_t max;
};

#define BUF_INIT(limit)                                                                            \
	{                                                                                          \
		.max = (limit)                                                                     \
	}

void buf_init(struct buf *b, size_t max);
/* Frees the bytes; the buf can be used again with the same limit. */
void buf_done(struct buf *b);
/* As buf_done(), but overwrites the bytes first. */
void buf_wipe(struct buf *b);
/* Empties the buf and keeps its memory. */
void buf_reset(struct buf *b);
/* Drops all but the first len bytes. */
void buf_cut(struct buf *b, size_t len);

[[nodiscard]] int buf_add(struct buf *b, const void *data, size_t len);
[[nodiscard]] int buf_str(struct buf *b, const char *s);
[[nodiscard]] int buf_printf(struct buf *b, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Makes room for len more bytes and returns where they go; NULL: above the limit. The caller writes
 * the bytes and adds their number to b->len. */
void *buf_reserve(struct buf *b, size_t len);
/* Drops the first len bytes. */
void buf_consume(struct buf *b, size_t len);
/* The contents as a C string; "" before the first addition. */
const char *buf_cstr(const struct buf *b);
/* Hands the bytes over to the caller, who frees them; the buf is empty afterwards. */
char *buf_take(struct buf *b);

#endif
