#include "config.h"
#include "noderange/natsort.h"

#include <stdint.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

static int natsort_lower(char c)
{
	return (unsigned char)text_lower(c);
}

/* Compares the texts at *a and *b, up to the next digit, and moves both pointers behind them. */
static int compare_texts(const char **a, const char **b)
{
	while (**a && !text_is_digit(**a) && **b && !text_is_digit(**b)) {
		int d = natsort_lower(**a) - natsort_lower(**b);

		if (d)
			return d;
		(*a)++;
		(*b)++;
	}
	return (**a && !text_is_digit(**a)) - (**b && !text_is_digit(**b));
}

static size_t natsort_digits(const char **s)
{
	size_t n = 0;

	while (**s == '0')
		(*s)++;
	while (text_is_digit((*s)[n]))
		n++;
	return n;
}

/* Compares the numbers at *a and *b, and moves both pointers behind them. Without leading zeros, the number with more
 * digits is greater. */
static int natsort_compare_numbers(const char **a, const char **b)
{
	size_t na = natsort_digits(a), nb = natsort_digits(b);
	int d;

	if (na != nb)
		return na < nb ? -1 : 1;
	d = memcmp(*a, *b, na);
	*a += na;
	*b += nb;
	return d;
}

int natsort_compare(const char *a, const char *b)
{
	const char *pa = a, *pb = b;

	for (;;) {
		int d = compare_texts(&pa, &pb);

		if (d)
			return d;
		if (!*pa || !*pb)
			break;
		d = natsort_compare_numbers(&pa, &pb);
		if (d)
			return d;
	}
	if (*pa || *pb)
		return *pa ? 1 : -1;
	return strcmp(a, b);
}

/* ---- sorting many ---- */

#define KEY_BYTES 16

/* A name, and the first bytes of a key that sorts as the name does. Most pairs differ in the key. */
struct entry {
	uint64_t key[KEY_BYTES / 8];
	const char *name;
};

struct key {
	unsigned char bytes[KEY_BYTES];
	size_t len;
};

static void natsort_put(struct key *key, int byte)
{
	if (key->len < KEY_BYTES)
		key->bytes[key->len++] = (unsigned char)byte;
}

/* A text is followed by a 0, so that a shorter one sorts first. A number is the count of its digits, then
 * the digits; the key ends at a number of 255 digits or more. */
static void natsort_make_key(struct key *key, const char *s)
{
	*key = (struct key){.len = 0};
	while (*s && key->len < KEY_BYTES) {
		size_t n;

		while (*s && !text_is_digit(*s))
			natsort_put(key, natsort_lower(*s++));
		natsort_put(key, 0);
		if (!*s)
			return;
		n = natsort_digits(&s);
		natsort_put(key, n < 255 ? (int)n : 255);
		if (n >= 255)
			return;
		for (; n > 0; n--)
			natsort_put(key, *s++);
	}
}

/* The length of the beginning that all names have in common, without the digits at its end. */
static size_t natsort_common(const char *const *names, size_t count)
{
	size_t n = strlen(names[0]);

	for (size_t i = 1; i < count && n; i++) {
		size_t k = 0;

		while (k < n && names[0][k] == names[i][k])
			k++;
		n = k;
	}
	while (n && text_is_digit(names[0][n - 1]))
		n--;
	return n;
}

static int natsort_do_compare(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;

	for (size_t i = 0; i < KEY_BYTES / 8; i++) {
		if (x->key[i] != y->key[i])
			return x->key[i] < y->key[i] ? -1 : 1;
	}
	return natsort_compare(x->name, y->name);
}

void natsort_sort(const char **names, size_t count)
{
	CLEANUP(freep) struct entry *entries = NULL;
	bool sorted = true;
	size_t from;

	if (count < 2)
		return;
	entries = xcalloc(count, sizeof(*entries));
	from = natsort_common(names, count);
	for (size_t i = 0; i < count; i++) {
		struct key key;

		natsort_make_key(&key, names[i] + from);
		for (size_t k = 0; k < KEY_BYTES; k++)
			entries[i].key[k / 8] = entries[i].key[k / 8] << 8 | key.bytes[k];
		entries[i].name = names[i];
		sorted =
			sorted && (i == 0 || natsort_do_compare(&entries[i - 1], &entries[i]) <= 0);
	}
	if (sorted)
		return;
	qsort(entries, count, sizeof(*entries), natsort_do_compare);
	for (size_t i = 0; i < count; i++)
		names[i] = entries[i].name;
}
