/*
 * Helpers to write a database by hand: keys and values are texts, and each put has the next
 * revision. Returned texts live until the next call.
 */
#ifndef TESTS_UNIT_MODEL_DB_HELP_H
#define TESTS_UNIT_MODEL_DB_HELP_H

#include "base/err.h"
#include "model/db.h"

int test_put(struct db *db, const char *key, const char *value);
int test_put_err(struct db *db, const char *key, const char *value, struct err *err);
void test_drop(struct db *db, const char *key);
/* The effective value; "(unset)", "(hidden)", or "(broken: …)". */
const char *test_text_of(const struct db *db, const char *node, const char *name);
/* The names of the node's groups, comma separated. */
const char *test_groups_of(const struct db *db, const char *node);
/* The next pseudo-random number, below limit; advances the seed. */
unsigned test_pick(uint64_t *seed, unsigned limit);

#endif
