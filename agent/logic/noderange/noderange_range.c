#include "config.h"
#include "noderange/noderange_range.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"

/* The characters besides digits that an end of a range may have. */
static bool range_is_letter(char c)
{
	return text_is_letter(c) || (c && strchr("-_.", c));
}

/* The digits at the beginning of s, or the text up to the first digit. */
static struct noderange_slice first_run(struct noderange_slice s)
{
	struct noderange_slice run = {s.at, 0};

	while (run.len < s.len && text_is_digit(s.at[run.len]) == text_is_digit(*s.at))
		run.len++;
	return run;
}

static void range_drop(struct noderange_slice *s, size_t n)
{
	s->at += n;
	s->len -= n;
}

static bool range_end_valid(struct noderange_slice s)
{
	for (size_t i = 0; i < s.len; i++) {
		if (!text_is_digit(s.at[i]) && !range_is_letter(s.at[i]))
			return false;
	}
	return true;
}

/* Adds the names from a to b to the walk. Returns false if a and b are not the ends of a range. */
static bool range_make_walk(
	struct noderange_walk *walk, struct noderange_slice a, struct noderange_slice b)
{
	if (!range_end_valid(a) || !range_end_valid(b))
		return false;
	while (a.len && b.len) {
		struct noderange_slice of_a = first_run(a), of_b = first_run(b);

		if (of_a.len == of_b.len && memcmp(of_a.at, of_b.at, of_a.len) == 0)
			noderange_walk_text(walk, of_a.at, of_a.len);
		else if (!text_is_digit(*of_a.at) || !text_is_digit(*of_b.at) ||
			 !noderange_walk_count(walk, of_a, of_b))
			return false;
		range_drop(&a, of_a.len);
		range_drop(&b, of_b.len);
	}
	return !a.len && !b.len;
}

/* Do a and b have a number, and differ only in numbers? Then they were meant as a range. */
static bool same_letters(struct noderange_slice a, struct noderange_slice b)
{
	bool numbers = false;

	while (a.len && b.len) {
		struct noderange_slice of_a = first_run(a), of_b = first_run(b);
		bool digits = text_is_digit(*of_a.at);

		if (digits != text_is_digit(*of_b.at) ||
			(!digits && (of_a.len != of_b.len || memcmp(of_a.at, of_b.at, of_a.len))))
			return false;
		numbers |= digits;
		range_drop(&a, of_a.len);
		range_drop(&b, of_b.len);
	}
	return numbers && !a.len && !b.len;
}

static struct noderange_slice piece_at(const char **at, const char *separator)
{
	const char *end = strstr(*at, separator);
	struct noderange_slice piece = {*at, end ? (size_t)(end - *at) : strlen(*at)};

	*at = end ? end + strlen(separator) : NULL;
	return piece;
}

static size_t count_pieces(const char *name, const char *separator, bool *same)
{
	const char *at = name;
	struct noderange_slice first = piece_at(&at, separator);
	size_t n = 1;

	*same = true;
	while (at) {
		*same &= same_letters(first, piece_at(&at, separator));
		n++;
	}
	return n;
}

static bool begins_well(struct noderange_slice end)
{
	return end.len && (text_is_digit(*end.at) || (range_is_letter(*end.at) && *end.at != '.'));
}

enum noderange_range_kind noderange_range(
	const char *name, const char *separator, struct noderange_walk *walk)
{
	const char *at = name;
	struct noderange_slice a, b;
	bool same;
	size_t n = count_pieces(name, separator, &same);

	if (n % 2 || (n > 2 && *separator != '-'))
		return same ? NODERANGE_IS_UNUSABLE : NODERANGE_IS_NAME;
	a = piece_at(&at, separator);
	for (size_t i = 1; i < n / 2; i++) {
		b = piece_at(&at, separator);
		a.len = (size_t)(b.at + b.len - a.at);
	}
	b = (struct noderange_slice){at, strlen(at)};
	if (!begins_well(a) || !begins_well(b))
		return NODERANGE_IS_BROKEN;
	if (range_make_walk(walk, a, b))
		return NODERANGE_IS_RANGE;
	return same_letters(a, b) ? NODERANGE_IS_UNUSABLE : NODERANGE_IS_NAME;
}

/* The last number of the name; of the part before the first dot if the name does not end in a digit. */
static struct noderange_slice last_number(struct noderange_slice name)
{
	const char *dot = memchr(name.at, '.', name.len);
	size_t end = name.len;
	struct noderange_slice number;

	if (end && !text_is_digit(name.at[end - 1]) && dot)
		end = (size_t)(dot - name.at);
	number = (struct noderange_slice){name.at + end, 0};
	while (number.at > name.at && text_is_digit(number.at[-1])) {
		number.at--;
		number.len++;
	}
	return number;
}

enum noderange_range_kind noderange_range_plus(
	const char *name, struct noderange_walk *walk, char **upto)
{
	const char *plus = strchr(name, '+');
	struct noderange_slice from = {name, (size_t)(plus - name)};
	struct noderange_slice number = last_number(from);
	const char *behind = number.at + number.len, *more = plus + 1;
	size_t wide = number.len + 8; /* NODERANGE_NAMES_MAX has seven digits */
	uint64_t count = 0;

	if (!number.len || !*more || !range_end_valid(from))
		return NODERANGE_IS_BROKEN;
	for (; *more; more++) {
		if (!text_is_digit(*more))
			return NODERANGE_IS_BROKEN;
		count = MIN(count * 10 + (uint64_t)(*more - '0'), NODERANGE_NAMES_MAX + 1);
	}
	if (count > NODERANGE_NAMES_MAX)
		return NODERANGE_IS_UNUSABLE;
	*upto = xmalloc(wide);
	memset(*upto, '0', wide - number.len);
	memcpy(*upto + wide - number.len, number.at, number.len);
	(void)noderange_raise(*upto, wide, count);
	noderange_walk_text(walk, name, (size_t)(number.at - name));
	if (!count)
		noderange_walk_text(walk, number.at, number.len);
	else
		(void)noderange_walk_count(walk, number, (struct noderange_slice){*upto, wide});
	noderange_walk_text(walk, behind, (size_t)(plus - behind));
	return NODERANGE_IS_RANGE;
}
