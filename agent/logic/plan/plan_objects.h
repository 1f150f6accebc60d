/*
 * Names the nodes of a plan, for the history.
 */
#ifndef PLAN_PLAN_OBJECTS_H
#define PLAN_PLAN_OBJECTS_H

#include <stddef.h>

struct plan;

/* The names that plan_fold() considers; folding them takes some milliseconds. */
#define PLAN_FOLDED_MAX 20000

/* Returns the nodes of the request one by one, except those that have failed; begin with *at = 0. *ret_new: the new name,
 * NULL if the node is not renamed. False: there are no more. */
bool plan_next_node(const struct plan *plan, size_t *at, const char **ret, const char **ret_new);
/* As plan_noderange(), for any names. The caller frees the text. */
char *plan_fold(const char *const *names, size_t n, size_t max);

#endif
