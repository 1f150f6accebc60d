/*
 * Standard base64 with padding (RFC 4648 section 4) and lower-case hex. Decoding is strict, so that
 * each value has only one spelling: a wrong length, foreign characters, blanks or non-zero trailing
 * bits are -EINVAL.
 */
#ifndef BASE_B64_H
#define BASE_B64_H

#include <stddef.h>

#include "base/buf.h"
#include "base/macros.h"

#define B64_LEN(n) (((n) + 2) / 3 * 4)

/* Returns a new NUL-terminated text. */
char *b64_encode(const void *data, size_t len);
/* Appends the decoded bytes to b; -EMSGSIZE above its limit. */
[[nodiscard]] int b64_decode(const char *text, size_t len, struct buf *b);

char *hex_encode(const void *data, size_t len);
/* The same into dst, which needs room for 2 * len + 1 bytes. Returns dst. */
char *hex_write(char *dst, const void *data, size_t len);
/* Exactly len bytes from 2 * len digits. */
[[nodiscard]] int hex_decode(const char *text, void *ret, size_t len);

#endif
