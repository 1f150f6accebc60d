/*
 * struct differences: finds the paths that differ between members, from listings of folders (check/inspect.h).
 *
 * Members with equal listings of the top folder have the same variant of the files, and only one of each variant is
 * asked further. Each round goes one level down into the folders that differ. So members that agree send one short
 * listing, however many files they have.
 */
#ifndef CHECK_DIFFERENCES_H
#define CHECK_DIFFERENCES_H

#include <stddef.h>

#include "wire/json.h"

/* Further paths are only counted. */
#define DIFFERENCES_MAX 200

struct differences;

struct differences *differences_new(void);
void differences_free(struct differences *d); /* NULL is fine */
/* Adds a member with the listings of its first report, before the first round. False: they lack the top folder. */
bool differences_add(struct differences *d, const char *member, const json *listings);
/* Compares the listings of this round. Returns the folders for the next one as a new array; NULL: it has finished.
 * last: there is no time for another round, so the folders themselves are the result. */
json *differences_next(struct differences *d, bool last);
size_t differences_variants(const struct differences *d);
/* The member to ask for a variant. */
const char *differences_member(const struct differences *d, size_t variant);
/* Copies its answer for this round. Without one, the folders themselves are the result. */
void differences_set(struct differences *d, size_t variant, const json *listings);

size_t differences_count(const struct differences *d);
/* [{"path":"public/os/a","missing":["mgt3"],"versions":[["mgt1"],["mgt2"]]},…], sorted by path; new. */
json *differences_json(const struct differences *d);

#endif
