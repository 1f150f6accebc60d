#include "config.h"
#include "expression/expression_int.h"

#include <errno.h>
#include <stdckdint.h>

#define MAGNITUDE_MAX (~(expr_magnitude)0)

static struct expr_int int_make(expr_magnitude magnitude, bool negative)
{
	return (struct expr_int){magnitude, negative && magnitude};
}

void expr_int_set(struct expr_int *ret, int64_t v)
{
	*ret = int_make(v < 0 ? 0 - (uint64_t)v : (uint64_t)v, v < 0);
}

int64_t expr_int_clamp(const struct expr_int *a)
{
	if (a->magnitude > INT64_MAX)
		return a->negative ? INT64_MIN : INT64_MAX;
	return a->negative ? -(int64_t)a->magnitude : (int64_t)a->magnitude;
}

void expr_int_negate(struct expr_int *a)
{
	*a = int_make(a->magnitude, !a->negative);
}

/* Any letter of the alphabet is a digit: those beyond the base are refused by the caller. */
static unsigned digit_of(char c)
{
	if (c >= '0' && c <= '9')
		return (unsigned)(c - '0');
	if (c >= 'a' && c <= 'z')
		return (unsigned)(c - 'a') + 10;
	if (c >= 'A' && c <= 'Z')
		return (unsigned)(c - 'A') + 10;
	return UINT32_MAX;
}

int expr_int_digits(const char *s, size_t len, unsigned base, struct expr_int *ret)
{
	expr_magnitude v = 0;
	bool digit_before = false;
	bool large = false;

	for (size_t i = 0; i < len; i++) {
		unsigned digit = digit_of(s[i]);

		if (s[i] == '_' && digit_before) {
			digit_before = false;
			continue;
		}
		if (digit >= base)
			return -EINVAL;
		digit_before = true;
		large |= ckd_mul(&v, v, base) || ckd_add(&v, v, digit);
	}
	if (!digit_before)
		return -EINVAL;
	if (large)
		return -ERANGE;
	*ret = int_make(v, false);
	return 0;
}

size_t expr_int_print(const struct expr_int *a, unsigned base, char dst[EXPR_INT_TEXT_MAX])
{
	/* as many digits at a time as fit into 64 bits, which are faster to divide */
	const uint64_t chunk = base == 10   ? UINT64_C(10000000000000000000)
			       : base == 16 ? UINT64_C(1) << 60
					    : UINT64_C(1) << 63;
	char reverse[EXPR_INT_TEXT_MAX];
	expr_magnitude v = a->magnitude;
	size_t n = 0;

	do {
		uint64_t digits = (uint64_t)(v % chunk);

		v /= chunk;
		for (uint64_t left = chunk; left > 1 && (v || digits); left /= base) {
			reverse[n++] = "0123456789abcdef"[digits % base];
			digits /= base;
		}
	} while (v);
	if (!n)
		reverse[n++] = '0';
	for (size_t i = 0; i < n; i++)
		dst[i] = reverse[n - 1 - i];
	dst[n] = '\0';
	return n;
}

int expr_int_add(const struct expr_int *a, const struct expr_int *b, struct expr_int *ret)
{
	expr_magnitude sum;

	if (a->negative != b->negative) {
		*ret = a->magnitude < b->magnitude
			       ? int_make(b->magnitude - a->magnitude, b->negative)
			       : int_make(a->magnitude - b->magnitude, a->negative);
		return 0;
	}
	if (ckd_add(&sum, a->magnitude, b->magnitude))
		return -ERANGE;
	*ret = int_make(sum, a->negative);
	return 0;
}

int expr_int_sub(const struct expr_int *a, const struct expr_int *b, struct expr_int *ret)
{
	const struct expr_int opposite = int_make(b->magnitude, !b->negative);

	return expr_int_add(a, &opposite, ret);
}

int expr_int_mul(const struct expr_int *a, const struct expr_int *b, struct expr_int *ret)
{
	expr_magnitude product;

	if (ckd_mul(&product, a->magnitude, b->magnitude))
		return -ERANGE;
	*ret = int_make(product, a->negative != b->negative);
	return 0;
}

int expr_int_divide(const struct expr_int *a, const struct expr_int *b,
	struct expr_int *ret_quotient, struct expr_int *ret_remainder)
{
	bool negative = a->negative != b->negative;
	expr_magnitude quotient, rest;

	if (!b->magnitude)
		return -EDOM;
	quotient = a->magnitude / b->magnitude;
	rest = a->magnitude % b->magnitude;
	if (rest && negative) {
		/* no overflow: with a rest b is 2 at least */
		quotient++;
		rest = b->magnitude - rest;
	}
	if (ret_remainder)
		*ret_remainder = int_make(rest, b->negative);
	if (ret_quotient)
		*ret_quotient = int_make(quotient, negative);
	return 0;
}

int expr_int_shift(
	const struct expr_int *a, const struct expr_int *b, bool left, struct expr_int *ret)
{
	int64_t by = expr_int_clamp(b);
	expr_magnitude v;

	if (by < 0)
		return -EDOM;
	if (left) {
		if (a->magnitude && (by >= EXPR_INT_BITS || a->magnitude > MAGNITUDE_MAX >> by))
			return -ERANGE;
		*ret = int_make(a->magnitude ? a->magnitude << by : 0, a->negative);
		return 0;
	}
	v = by >= EXPR_INT_BITS ? 0 : a->magnitude >> by;
	/* bits of a negative number that are lost make it smaller */
	if (a->negative && (by >= EXPR_INT_BITS || v << by != a->magnitude))
		v++;
	*ret = int_make(v, a->negative);
	return 0;
}

/* The last 128 bits in two's complement; those in front are all ones or all zeros, as the sign has it. */
static expr_magnitude int_complement(expr_magnitude v, bool negative)
{
	return negative ? 0 - v : v;
}

int expr_int_bits(const struct expr_int *a, const struct expr_int *b, char op, struct expr_int *ret)
{
	expr_magnitude x = int_complement(a->magnitude, a->negative);
	expr_magnitude y = int_complement(b->magnitude, b->negative);
	expr_magnitude v = op == '&' ? x & y : op == '|' ? x | y : x ^ y;
	bool negative = op == '&'   ? a->negative && b->negative
			: op == '|' ? a->negative || b->negative
				    : a->negative != b->negative;

	if (negative && !v)
		return -ERANGE; /* -2^128 */
	*ret = int_make(int_complement(v, negative), negative);
	return 0;
}
