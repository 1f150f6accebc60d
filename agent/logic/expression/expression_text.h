/*
 * The texts of attribute expressions: UTF-8, counted in characters (code points). A byte that is not
 * UTF-8 counts as one character and is kept as it is.
 */
#ifndef EXPRESSION_EXPRESSION_TEXT_H
#define EXPRESSION_EXPRESSION_TEXT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "expression/expression_int.h"

/* Appends a character. -EINVAL: the code is 0, a surrogate, or beyond Unicode; -EMSGSIZE. */
[[nodiscard]] int expr_text_put(struct buf *out, uint32_t code);

/* Reads a text as an integer. Blanks around it, a sign, leading zeros and single underscores between digits are allowed.
 * -EINVAL: the text is no integer. -ERANGE: the integer is too large. */
[[nodiscard]] int expr_text_integer(const char *s, size_t len, struct expr_int *ret);

/* The following functions append to out. -EMSGSIZE: it is full.
 *
 * Upper and lower case are known for Latin, Greek, Cyrillic, Armenian and full-width letters. The table is our own, because
 * the result must not depend on the C library of a member. */
[[nodiscard]] int expr_text_case(const char *s, size_t len, bool upper, struct buf *out);
/* An empty `what` matches before and after every character. */
[[nodiscard]] int expr_text_replace(const char *s, size_t len, const char *what, size_t what_len,
	const char *with, size_t with_len, struct buf *out);

/* A slice of a text, as in Python: the characters from `from` to before `to`, each step-th one of them, backwards if step is
 * negative. Negative positions count from the end of the text, those outside of it are moved to its ends. */
struct expr_slice {
	int64_t from, to, step; /* step is not 0 */
	bool has_from, has_to;
};
[[nodiscard]] int expr_text_slice(
	const char *s, size_t len, const struct expr_slice *slice, struct buf *out);
/* The i-th character, from 0, or from the end if i is negative. -ENOENT: there is none. */
[[nodiscard]] int expr_text_index(const char *s, size_t len, int64_t i, struct buf *out);

#endif
