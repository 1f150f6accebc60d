/*
 * struct regex: a regular expression of a noderange (~r, attribute=~r), searched for anywhere in a text.
 *
 * An expression has literal characters, '.', '^', '$', bracket classes ([a-z], [^0-9], [\d]), '*', '+' and the possessive
 * '*+' and '++'. Outside brackets, the characters ?|(){}\ are errors, because a noderange cannot have them. The meaning is
 * that of Python's `re`, which upstream uses. Texts are UTF-8, and \w and \d are Unicode's letters and
 * digits; a text that is not UTF-8 never matches. Case matters.
 *
 * Time is bounded for every expression and text: PCRE2 follows all ways to match at once (pcre2_dfa_match()) instead of
 * trying one after the other. Their number has a limit, which is lower for a long text; a search that needs more fails.
 */
#ifndef NODERANGE_REGEX_H
#define NODERANGE_REGEX_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define REGEX_MAX 4096 /* bytes of an expression */

struct regex;

/* Adds its work to *spent, as regex_search() does. -EINVAL: the text says what is wrong with the expression. */
[[nodiscard]] int regex_new(
	struct regex **ret, const char *expression, size_t len, uint64_t *spent, struct err *err);
void regex_free(struct regex *regex); /* NULL is fine */
DEFINE_CLEANUP(struct regex *, regex_free)

/* 1: found, 0: not found, -E2BIG: the expression has too many ways to match in a text of this length. Adds an
 * estimate of the work to *spent, in units of one or two nanoseconds. */
[[nodiscard]] int regex_search(
	const struct regex *regex, const char *text, size_t len, uint64_t *spent);

#endif
