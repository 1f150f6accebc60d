/*
 * Names split into texts and numbers, and the output of both with brackets; for noderange_compress.c and
 * noderange_fold.c, private to this folder.
 *
 * A number is one integer that holds its width (count of digits) and its value. Numbers are ordered by width, then
 * by value: 9 comes before 08. The numbers of a range a:b, which are padded to the width of a, therefore follow one
 * another without a gap.
 */
#ifndef NODERANGE_NODERANGE_DIGITS_H
#define NODERANGE_NODERANGE_DIGITS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define NODERANGE_DIMENSIONS 8	/* numbers of a name: the last 8; others are text */
#define NODERANGE_WIDTH_MAX  17 /* digits; longer ones are text */

struct noderange_cut {
	const char *name;
	size_t len;
	size_t n;
	uint64_t numbers[NODERANGE_DIMENSIONS];
	size_t at[NODERANGE_DIMENSIONS]; /* offset of each number in the name */
};

void noderange_cut(struct noderange_cut *ret, const char *name);
unsigned noderange_digits_width(uint64_t number);
/* Does the number have leading zeros? */
bool noderange_digits_padded(uint64_t number);
/* The text between number i - 1 and number i (or an end of the name). */
const char *noderange_cut_text(const struct noderange_cut *cut, size_t i, size_t *ret_len);

/* Appends to out, whose ceiling comes from noderange_put_max(): running out of room aborts. */
void noderange_put(struct buf *out, const char *text, size_t len);
/* To be called before and after each item of a list. They add the comma between items, and parentheses around an
 * item that begins with '-', because ",-" is an operator. */
void noderange_put_begin(struct buf *out, const char *name);
void noderange_put_end(struct buf *out, const char *name);
/* Writes one number as "1", several rising ones as "[1:3,5]". which: the indexes of the n numbers; NULL: the first n.
 * steps: long regular lists become "[1:99:2]", or "[1:97:3,2:98:3]". */
void noderange_put_numbers(
	struct buf *out, const uint64_t *numbers, const uint32_t *which, size_t n, bool steps);
/* The most bytes that a list of these names can take. */
size_t noderange_put_max(const char *const *names, size_t n);

#endif
