/*
 * struct expr_int: the integers of attribute expressions, with a sign and up to 128 bits, which is enough for IPv6.
 *
 * A result that needs more bits is refused with -ERANGE. A value is plain memory: copy it by assignment. An argument may
 * also be the result.
 */
#ifndef EXPRESSION_EXPRESSION_INT_H
#define EXPRESSION_EXPRESSION_INT_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"

#define EXPR_INT_BITS	  128
#define EXPR_INT_TEXT_MAX (EXPR_INT_BITS + 1) /* in binary, with the NUL */

__extension__ typedef unsigned __int128 expr_magnitude;

struct expr_int {
	expr_magnitude magnitude;
	bool negative; /* never with 0 */
};

void expr_int_set(struct expr_int *ret, int64_t v);
/* The value, or INT64_MIN or INT64_MAX where it is beyond. */
int64_t expr_int_clamp(const struct expr_int *a);
void expr_int_negate(struct expr_int *a);

/* Reads digits of a base up to 36, letters in either case, single underscores between digits. -EINVAL: other
 * characters; -ERANGE. */
[[nodiscard]] int expr_int_digits(const char *s, size_t len, unsigned base, struct expr_int *ret);
/* Writes the absolute value in base 2, 8, 10 or 16, with small letters; returns its length. */
size_t expr_int_print(const struct expr_int *a, unsigned base, char dst[EXPR_INT_TEXT_MAX]);

[[nodiscard]] int expr_int_add(
	const struct expr_int *a, const struct expr_int *b, struct expr_int *ret);
[[nodiscard]] int expr_int_sub(
	const struct expr_int *a, const struct expr_int *b, struct expr_int *ret);
[[nodiscard]] int expr_int_mul(
	const struct expr_int *a, const struct expr_int *b, struct expr_int *ret);
/* The quotient rounds towards minus infinity, the remainder has the sign of b; both may be NULL.
 * -EDOM: b is 0. */
[[nodiscard]] int expr_int_divide(const struct expr_int *a, const struct expr_int *b,
	struct expr_int *ret_quotient, struct expr_int *ret_remainder);
/* Shifts a by b bits to the left, or to the right, rounding towards minus infinity. -EDOM: b is negative. */
[[nodiscard]] int expr_int_shift(
	const struct expr_int *a, const struct expr_int *b, bool left, struct expr_int *ret);
/* op is '&', '|' or '^'. Negative numbers are in two's complement, with endless ones to the left. */
[[nodiscard]] int expr_int_bits(
	const struct expr_int *a, const struct expr_int *b, char op, struct expr_int *ret);

#endif
