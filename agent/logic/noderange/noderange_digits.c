#include "config.h"
#include "noderange/noderange_digits.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

#define VALUE_BITS 57 /* 10^17 - 1 fits */
#define VALUE_MASK (((uint64_t)1 << VALUE_BITS) - 1)

/* A range with a step replaces at least that many items of a list: shorter lists are easier to read as they are. */
#define STEP_ITEMS_MIN 8
/* Nodes that were dealt out in turn, and then again after a failure, repeat a pattern of several numbers. */
#define STEP_RANGES_MAX 16
/* Keeps the ends of a range within what the parser counts. */
#define STEP_MAX 1000000

static uint64_t power_of_ten(unsigned of)
{
	uint64_t n = 1;

	while (of-- > 0)
		n *= 10;
	return n;
}

unsigned noderange_digits_width(uint64_t number)
{
	return (unsigned)(number >> VALUE_BITS);
}

bool noderange_digits_padded(uint64_t number)
{
	unsigned width = noderange_digits_width(number);

	return width > 1 && (number & VALUE_MASK) < power_of_ten(width - 1);
}

/* Does b come right after a in a range? */
static bool noderange_digits_follow(uint64_t a, uint64_t b)
{
	unsigned width = noderange_digits_width(a);
	uint64_t value = (a & VALUE_MASK) + 1;

	if (noderange_digits_width(b) != width + (value == power_of_ten(width)))
		return false;
	return (b & VALUE_MASK) == value;
}

void noderange_cut(struct noderange_cut *ret, const char *name)
{
	const char *end = name + strlen(name), *at = end;

	*ret = (struct noderange_cut){.name = name, .len = (size_t)(end - name)};
	/* Numbers are collected from the end of the name, then put into their order. */
	while (at > name && ret->n < NODERANGE_DIMENSIONS) {
		uint64_t value = 0;
		size_t width = 0;

		while (at > name && !text_is_digit(at[-1]))
			at--;
		for (end = at; at > name && text_is_digit(at[-1]); at--)
			width++;
		if (!width || width > NODERANGE_WIDTH_MAX)
			continue;
		for (const char *p = at; p < end; p++)
			value = value * 10 + (uint64_t)(*p - '0');
		ret->at[ret->n] = (size_t)(at - name);
		ret->numbers[ret->n++] = (uint64_t)width << VALUE_BITS | value;
	}
	for (size_t i = 0, k = ret->n; i + 1 < k; i++) {
		size_t a = ret->at[i];
		uint64_t number = ret->numbers[i];

		ret->at[i] = ret->at[--k];
		ret->numbers[i] = ret->numbers[k];
		ret->at[k] = a;
		ret->numbers[k] = number;
	}
}

const char *noderange_cut_text(const struct noderange_cut *cut, size_t i, size_t *ret_len)
{
	size_t from = i ? cut->at[i - 1] + noderange_digits_width(cut->numbers[i - 1]) : 0;

	*ret_len = (i < cut->n ? cut->at[i] : cut->len) - from;
	return cut->name + from;
}

size_t noderange_put_max(const char *const *names, size_t n)
{
	size_t max = 64;

	for (size_t i = 0; i < n; i++)
		max += strlen(names[i]) + 1 + 2 * NODERANGE_DIMENSIONS;
	return max;
}

void noderange_put(struct buf *out, const char *text, size_t len)
{
	if (buf_add(out, text, len) < 0)
		abort();
}

void noderange_put_begin(struct buf *out, const char *name)
{
	if (out->len)
		noderange_put(out, ",", 1);
	if (*name == '-')
		noderange_put(out, "(", 1);
}

void noderange_put_end(struct buf *out, const char *name)
{
	if (*name == '-')
		noderange_put(out, ")", 1);
}

static void digits_put_number(struct buf *out, uint64_t number)
{
	char digits[NODERANGE_WIDTH_MAX];
	unsigned width = noderange_digits_width(number);
	uint64_t value = number & VALUE_MASK;

	for (unsigned i = width; i-- > 0; value /= 10)
		digits[i] = (char)('0' + value % 10);
	noderange_put(out, digits, width);
}

/* Rising numbers that are to be written. */
struct number_list {
	const uint64_t *numbers;
	const uint32_t *which;
	size_t n;
};

static uint64_t number_at(const struct number_list *list, size_t i)
{
	return list->numbers[list->which ? list->which[i] : i];
}

/* Does a range that begins with `first` write `number` with the digits that it has? */
static bool digits_fit(uint64_t first, uint64_t number)
{
	return noderange_digits_width(number) == noderange_digits_width(first) ||
	       !noderange_digits_padded(number);
}

static uint64_t digits_distance(const struct number_list *list, size_t i, size_t k)
{
	return (number_at(list, k) & VALUE_MASK) - (number_at(list, i) & VALUE_MASK);
}

/* How many numbers from `at` on can be written as `ranges` interleaved ranges with one step. 0: too few to be worth
 * it. */
static size_t digits_stepped(const struct number_list *list, size_t at, size_t ranges)
{
	uint64_t step = digits_distance(list, at, at + ranges);
	size_t end = at + 1, items = 1;

	if (step <= ranges || step > STEP_MAX)
		return 0;
	/* a shortcut for irregular lists */
	if (digits_distance(list, at + 1, at + 1 + ranges) != step)
		return 0;
	for (; end < list->n && digits_fit(number_at(list, at), number_at(list, end)); end++) {
		if (end >= at + ranges && digits_distance(list, end - ranges, end) != step)
			break;
		items += !noderange_digits_follow(number_at(list, end - 1), number_at(list, end));
	}
	return items >= STEP_ITEMS_MIN * ranges ? end - at : 0;
}

/* Writes the numbers from `at` on as ranges with a step, as far as they go. Returns how many it has written. */
static size_t digits_put_steps(struct buf *out, const struct number_list *list, size_t at)
{
	size_t best = 0, count = 0;

	for (size_t ranges = 1;
		ranges <= STEP_RANGES_MAX && STEP_ITEMS_MIN * ranges <= list->n - at; ranges++) {
		size_t n = digits_stepped(list, at, ranges);

		if (n > count) {
			best = ranges;
			count = n;
		}
	}
	for (size_t i = 0; i < best; i++) {
		char step[24];

		if (i)
			noderange_put(out, ",", 1);
		digits_put_number(out, number_at(list, at + i));
		noderange_put(out, ":", 1);
		digits_put_number(out, number_at(list, at + i + (count - 1 - i) / best * best));
		snprintf(step, sizeof(step), ":%" PRIu64, digits_distance(list, at, at + best));
		noderange_put(out, step, strlen(step));
	}
	return count;
}

/* Writes the number at `at`, and those that follow it without a gap. Returns how many it has written. */
static size_t digits_put_range(struct buf *out, const struct number_list *list, size_t at)
{
	size_t last = at;

	while (last + 1 < list->n &&
		noderange_digits_follow(number_at(list, last), number_at(list, last + 1)))
		last++;
	digits_put_number(out, number_at(list, at));
	if (last != at) {
		noderange_put(out, ":", 1);
		digits_put_number(out, number_at(list, last));
	}
	return last - at + 1;
}

void noderange_put_numbers(
	struct buf *out, const uint64_t *numbers, const uint32_t *which, size_t n, bool steps)
{
	const struct number_list list = {numbers, which, n};

	if (n > 1)
		noderange_put(out, "[", 1);
	for (size_t i = 0, written; i < n; i += written) {
		if (i)
			noderange_put(out, ",", 1);
		written = steps ? digits_put_steps(out, &list, i) : 0;
		if (!written)
			written = digits_put_range(out, &list, i);
	}
	if (n > 1)
		noderange_put(out, "]", 1);
}
