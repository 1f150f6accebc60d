/*
 * The table of a bundle's fields. The functions that free, check, write and read a bundle all use
 * it. Internal to bundle.c and bundle_text.c.
 */
#ifndef TRUST_BUNDLE_FIELDS_H
#define TRUST_BUNDLE_FIELDS_H

#include <stdbool.h>
#include <stddef.h>

#include "trust/bundle.h"

enum bundle_kind {
	BUNDLE_PLAIN, /* char *, a word without encoding */
	BUNDLE_CODED, /* char *, base64 in the text */
	BUNDLE_LIST,  /* char **, words without encoding, a line each */
	BUNDLE_KEY,   /* the collective key, base64 */
	BUNDLE_HELD,  /* the held keys, base64, a line each */
	BUNDLE_FLAG,  /* bool, a line "NAME yes" when true */
	BUNDLE_COUNT, /* unsigned, decimal, left out when 0 */
	BUNDLE_I64,   /* int64_t, the same */
};

struct bundle_field {
	const char *name;
	enum bundle_kind kind;
	size_t offset; /* in struct bundle */
	size_t max;    /* bytes */
	bool required;
	int format; /* the lowest that has this field; 0: all have it */
	size_t count; /* BUNDLE_LIST: offset of the number of words, a size_t; at most BUNDLE_LIST_MAX */
};

#define BUNDLE_LIST_MAX 32
#define BUNDLE_FIELDS	18
extern const struct bundle_field bundle_fields[BUNDLE_FIELDS];

/* The member of b that holds a field of kind BUNDLE_PLAIN or BUNDLE_CODED. */
char **bundle_text_of(const struct bundle *b, const struct bundle_field *f);
/* That of a field of kind BUNDLE_LIST. */
char **bundle_list_of(const struct bundle *b, const struct bundle_field *f, size_t *ret_count);
void bundle_list_add(struct bundle *b, const struct bundle_field *f, const char *word);
/* The member of b at the field's offset. */
void *bundle_value_of(const struct bundle *b, const struct bundle_field *f);

#endif
