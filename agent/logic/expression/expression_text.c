/*
 * Upper and lower case are mapped by ranges of letters. In a range, both cases alternate, or have a fixed distance. Letters
 * for which neither is true are in a table of their own.
 */
#include "config.h"
#include "expression/expression_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"

int expr_text_put(struct buf *out, uint32_t code)
{
	char s[4];

	if (!code || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
		return -EINVAL;
	return buf_add(out, s, text_put_char(s, code));
}

static bool text_blank(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

int expr_text_integer(const char *s, size_t len, struct expr_int *ret)
{
	bool negative;
	int rc;

	while (len && text_blank(s[0]))
		s++, len--;
	while (len && text_blank(s[len - 1]))
		len--;
	negative = len && s[0] == '-';
	if (negative || (len && s[0] == '+'))
		s++, len--;
	rc = expr_int_digits(s, len, 10, ret);
	if (rc == 0 && negative)
		expr_int_negate(ret);
	return rc;
}

/* ---- case ---- */

#define PAIRS 0 /* upper and lower case alternate, upper case first */

static const struct row {
	uint16_t first, last; /* of the upper case letters, or of the pairs */
	uint16_t apart;	      /* distance from upper to lower case, or PAIRS */
} rows[] = {
	{0x0041, 0x005a, 32},
	{0x00c0, 0x00d6, 32},
	{0x00d8, 0x00de, 32},
	{0x0100, 0x012f, PAIRS},
	{0x0132, 0x0137, PAIRS},
	{0x0139, 0x0148, PAIRS},
	{0x014a, 0x0177, PAIRS},
	{0x0179, 0x017e, PAIRS},
	{0x01a0, 0x01a5, PAIRS},
	{0x01af, 0x01b0, PAIRS},
	{0x01cd, 0x01dc, PAIRS},
	{0x01de, 0x01ef, PAIRS},
	{0x01f8, 0x021f, PAIRS},
	{0x0222, 0x0233, PAIRS},
	{0x0386, 0x0386, 38},
	{0x0388, 0x038a, 37},
	{0x038c, 0x038c, 64},
	{0x038e, 0x038f, 63},
	{0x0391, 0x03a1, 32},
	{0x03a3, 0x03ab, 32},
	{0x0400, 0x040f, 80},
	{0x0410, 0x042f, 32},
	{0x0460, 0x0481, PAIRS},
	{0x048a, 0x04bf, PAIRS},
	{0x04c0, 0x04c0, 15},
	{0x04c1, 0x04ce, PAIRS},
	{0x04d0, 0x052f, PAIRS},
	{0x0531, 0x0556, 48},
	{0x1e00, 0x1e95, PAIRS},
	{0x1ea0, 0x1eff, PAIRS},
	{0xff21, 0xff3a, 32},
};

/* Letters that are not in a range. Each row maps in one direction. */
static const struct special_case {
	uint16_t code;
	bool upper; /* the direction: to upper case */
	const char *becomes;
} special_cases[] = {
	{0x00b5, true, "\u039c"},
	{0x00df, true, "SS"},
	{0x00ff, true, "\u0178"},
	{0x0178, false, "\u00ff"},
	{0x0130, false, "i\u0307"},
	{0x0131, true, "I"},
	{0x0149, true, "\u02bcN"},
	{0x017f, true, "S"},
	{0x01f0, true, "J\u030c"},
	{0x0390, true, "\u0399\u0308\u0301"},
	{0x03b0, true, "\u03a5\u0308\u0301"},
	{0x03c2, true, "\u03a3"},
	{0x1e9e, false, "\u00df"},
};

/* The letter in the other case, or the letter itself if it has none or is in that case already. */
static uint32_t text_other_case(uint32_t code, bool upper)
{
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct row *row = &rows[i];

		if (row->apart == PAIRS && code >= row->first && code <= row->last) {
			bool is_upper = (code - row->first) % 2 == 0;

			return is_upper == upper ? code : upper ? code - 1 : code + 1;
		}
		if (row->apart == PAIRS)
			continue;
		if (!upper && code >= row->first && code <= row->last)
			return code + row->apart;
		if (upper && code >= (uint32_t)row->first + row->apart &&
			code <= (uint32_t)row->last + row->apart)
			return code - row->apart;
	}
	return code;
}

static int put_case(const char *s, size_t len, uint32_t code, bool upper, struct buf *out)
{
	uint32_t other;

	for (size_t i = 0; i < ARRAY_SIZE(special_cases); i++)
		if (special_cases[i].code == code && special_cases[i].upper == upper)
			return buf_str(out, special_cases[i].becomes);
	other = text_other_case(code, upper);
	return other == code ? buf_add(out, s, len) : expr_text_put(out, other);
}

int expr_text_case(const char *s, size_t len, bool upper, struct buf *out)
{
	int rc = 0;

	for (size_t i = 0, n; i < len && rc == 0; i += n) {
		uint32_t code;
		char c = s[i];

		n = text_next_char(s + i, len - i, &code);
		if (code >= 0x80) {
			rc = put_case(s + i, n, code, upper, out);
			continue;
		}
		if (upper ? c >= 'a' && c <= 'z' : c >= 'A' && c <= 'Z')
			c = (char)(c ^ 0x20);
		rc = buf_add(out, &c, 1);
	}
	return rc;
}

/* ---- parts ---- */

static int text_spread(
	const char *s, size_t len, const char *with, size_t with_len, struct buf *out)
{
	int rc = buf_add(out, with, with_len);

	for (size_t i = 0, n; i < len && rc == 0; i += n) {
		n = text_next_char(s + i, len - i, NULL);
		rc = buf_add(out, s + i, n);
		if (rc == 0)
			rc = buf_add(out, with, with_len);
	}
	return rc;
}

int expr_text_replace(const char *s, size_t len, const char *what, size_t what_len,
	const char *with, size_t with_len, struct buf *out)
{
	const char *end = s + len;
	const char *hit;
	int rc = 0;

	if (!what_len)
		return text_spread(s, len, with, with_len, out);
	while (rc == 0 && (hit = memmem(s, (size_t)(end - s), what, what_len))) {
		rc = buf_add(out, s, (size_t)(hit - s));
		if (rc == 0)
			rc = buf_add(out, with, with_len);
		s = hit + what_len;
	}
	return rc < 0 ? rc : buf_add(out, s, (size_t)(end - s));
}

static int64_t slice_bound(
	bool given, int64_t at, int64_t otherwise, int64_t least, int64_t most, int64_t count)
{
	if (!given)
		return otherwise;
	if (at < 0)
		at = at < -count ? -1 : at + count;
	return at < least ? least : MIN(at, most);
}

int expr_text_slice(const char *s, size_t len, const struct expr_slice *slice, struct buf *out)
{
	int64_t count = (int64_t)text_count_chars(s, len);
	bool back = slice->step < 0;
	int64_t least = back ? -1 : 0;
	int64_t most = back ? count - 1 : count;
	int64_t from =
		slice_bound(slice->has_from, slice->from, back ? most : least, least, most, count);
	int64_t to = slice_bound(slice->has_to, slice->to, back ? least : most, least, most, count);
	int64_t step = MAX(MIN(slice->step, count + 1), -count - 1);
	uint32_t *at;
	int rc = 0;

	if (len > UINT32_MAX)
		return -EMSGSIZE;
	at = xmalloc(((size_t)count + 1) * sizeof(*at)); /* where each character begins */
	at[0] = 0;
	for (int64_t i = 0; i < count; i++)
		at[i + 1] = at[i] + (uint32_t)text_next_char(s + at[i], len - at[i], NULL);
	if (step == 1 && from < to)
		rc = buf_add(out, s + at[from], at[to] - at[from]);
	for (int64_t i = from; step != 1 && rc == 0 && (back ? i > to : i < to); i += step)
		rc = buf_add(out, s + at[i], at[i + 1] - at[i]);
	free(at);
	return rc;
}

int expr_text_index(const char *s, size_t len, int64_t i, struct buf *out)
{
	int64_t count = (int64_t)text_count_chars(s, len);
	struct expr_slice one = {.has_from = true, .step = 1};

	if (i < -count || i >= count)
		return -ENOENT;
	one.from = i;
	one.to = i + 1;
	one.has_to = i != -1;
	return expr_text_slice(s, len, &one, out);
}
