/*
 * struct noderange_walk: an iterator over names, such as those of r[1-3]u[01-10]; private to this folder.
 *
 * A name is put together from parts: fixed texts, ranges of numbers, and lists of texts. Add the parts first, then
 * iterate; the last part varies fastest. Only the current name is in memory. Numbers are padded with zeros to the
 * width of the first number of their range.
 */
#ifndef NODERANGE_NODERANGE_WALK_H
#define NODERANGE_NODERANGE_WALK_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"
#include "noderange/noderange_list.h"

#define NODERANGE_NAME_MAX 255	    /* bytes of a name that is made */
#define NODERANGE_MANY	   SIZE_MAX /* as a number of names: more than fit */

/* A part of a text, which is not copied. */
struct noderange_slice {
	const char *at;
	size_t len;
};

/* `count` numbers: first, first + step, and so on. */
struct noderange_run {
	struct noderange_slice first;
	size_t count;
	uint64_t step;
};

struct noderange_part {
	enum { PART_TEXT, PART_RUNS, PART_LIST } kind;
	const char *text; /* PART_TEXT: not copied */
	size_t len;
	struct noderange_run *runs;
	size_t n_runs;
	struct noderange_list list;
	size_t count;	/* numbers or texts that the part goes through */
	size_t longest; /* bytes of the longest of them */
	/* while iterating: */
	size_t start; /* offset in the current name */
	size_t run, nth;
};

struct noderange_walk {
	struct noderange_part *parts;
	size_t n;
	char *name; /* the current name, terminated */
	size_t len;
	bool done;
};

void noderange_walk_done(struct noderange_walk *walk);
/* The walk keeps pointers to all texts that are passed to it. */
void noderange_walk_text(struct noderange_walk *walk, const char *text, size_t len);
/* Adds the numbers from a to b, given as decimal digits. Returns false, without adding anything, if b is less than a, or
 * equal but written differently. */
bool noderange_walk_count(
	struct noderange_walk *walk, struct noderange_slice a, struct noderange_slice b);
/* Adds the content of a bracket if it is a rising list of numbers and ranges. Returns false, without adding anything,
 * for any other content. */
bool noderange_walk_numbers(struct noderange_walk *walk, const char *text, size_t len);
/* Adds the names of the list, which is moved into the walk. */
void noderange_walk_list(struct noderange_walk *walk, struct noderange_list *list);

/* How many names there are (at most NODERANGE_MANY), and a limit for the length of each. */
size_t noderange_walk_total(const struct noderange_walk *walk);
size_t noderange_walk_longest(const struct noderange_walk *walk);
/* Are all names known to differ? */
bool noderange_walk_distinct(const struct noderange_walk *walk);
/* The text before the first digit, if all names are known to have the same one; else returns false. */
bool noderange_walk_prefix(const struct noderange_walk *walk, const char **ret, size_t *ret_len);

/* Call start, then next after each name. The current name is in walk->name until walk->done. */
void noderange_walk_start(struct noderange_walk *walk);
void noderange_walk_next(struct noderange_walk *walk);

/* The length of the separator of a range (- : ..) at p; 0: there is none. */
size_t noderange_separator(const char *p);
/* Adds `by` to the decimal number of len digits at p, in place. Returns the carry, as a number. */
uint64_t noderange_raise(char *p, size_t len, uint64_t by);

#endif
