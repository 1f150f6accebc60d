/*
 * Ranges of names: a-b, a:b, a..b and a+N; private to this folder.
 *
 * Both ends are split into numbers and the texts between them. The texts must be equal, and may have letters, '-', '_'
 * and '.'. Each number counts from the one at the left end up to that at the right end.
 */
#ifndef NODERANGE_NODERANGE_RANGE_H
#define NODERANGE_NODERANGE_RANGE_H

#include "noderange/noderange_walk.h"

enum noderange_range_kind {
	NODERANGE_IS_RANGE,
	NODERANGE_IS_NAME,     /* an ordinary name with a separator in it */
	NODERANGE_IS_UNUSABLE, /* a range that counts down, or has too many ends or names */
	NODERANGE_IS_BROKEN,   /* an end or its number is missing */
};

/* For a name that has the separator in it. Adds the range to the walk, which keeps pointers into the name. */
enum noderange_range_kind noderange_range(
	const char *name, const char *separator, struct noderange_walk *walk);
/* For a name that has a '+' in it. The caller frees *upto, which may be NULL, after the walk. */
enum noderange_range_kind noderange_range_plus(
	const char *name, struct noderange_walk *walk, char **upto);

#endif
