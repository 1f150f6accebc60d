/*
 * Natural order: n2 before n10.
 *
 * A name consists of texts and numbers in turn; a number is a run of ASCII digits of any length. Names are
 * compared part by part: texts by their bytes, with A-Z as a-z (for UTF-8 that is code point order), numbers by
 * their value. If one name is the beginning of the other, the shorter comes first. Names that are still equal
 * (n1 and n01, N1 and n1) are ordered by their bytes, so the order is total.
 */
#ifndef NODERANGE_NATSORT_H
#define NODERANGE_NATSORT_H

#include <stddef.h>

/* Returns <0, 0 or >0, as strcmp(). */
int natsort_compare(const char *a, const char *b);
void natsort_sort(const char **names, size_t count);

#endif
