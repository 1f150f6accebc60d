/*
 * Formats of fields, the text behind the colon. They follow the rules of Python's format():
 *
 *     [[fill]align][sign][z][#][0][width][,|_][.precision][type]
 */
#ifndef EXPRESSION_EXPRESSION_FORMAT_H
#define EXPRESSION_EXPRESSION_FORMAT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "expression/expression_int.h"

#define EXPR_FORMAT_MAX	      8	    /* characters of a format text */
#define EXPR_FORMAT_FIELD_MAX 16384 /* characters of the result */

/* Append the number or text in that format. -EINVAL: the format is invalid or not for such a value; err says why. -E2BIG:
 * the result has more than EXPR_FORMAT_FIELD_MAX characters; err is not set. -EMSGSIZE: out is full; err is not set. */
[[nodiscard]] int expr_format_int(const struct expr_int *number, const char *format, size_t len,
	struct buf *out, struct err *err);
[[nodiscard]] int expr_format_text(const char *text, size_t text_len, const char *format,
	size_t len, struct buf *out, struct err *err);

#endif
