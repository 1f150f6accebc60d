/*
 * The tokens of a noderange (noderange(5)) and the check of their order; private to this folder.
 *
 * Tokens have their position in the text, for errors. An atom consists of words and brackets, for example n[1-3]-ib.
 * Blanks within an atom are allowed, and dropped, before a bracket and beside the separators of a range (- : .. +);
 * anywhere else they would join two names.
 */
#ifndef NODERANGE_NODERANGE_LEX_H
#define NODERANGE_NODERANGE_LEX_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* The text that is evaluated. All positions are offsets into it. */
struct noderange_text {
	const char *text;
	size_t len;
	const char
		*group; /* the dynamic group whose noderange it is; NULL: the text of the request */
};

enum noderange_token_kind {
	NODERANGE_END,
	NODERANGE_UNITE,
	NODERANGE_REMOVE,
	NODERANGE_INTERSECT,
	NODERANGE_OPEN,
	NODERANGE_CLOSE,
	NODERANGE_SKIP,
	NODERANGE_LIMIT,
	NODERANGE_QUOTED,
	NODERANGE_ATOM,
};

struct noderange_token {
	enum noderange_token_kind kind;
	size_t at, end;
	size_t word_end; /* of an atom: the end of its first word; `at` if it begins with a bracket */
	size_t number;	 /* of SKIP and LIMIT; more than fits is SIZE_MAX */
	bool blanks;	 /* of an atom: there are blanks in it */
	bool brackets;	 /* of an atom: there are brackets in it */
};

struct noderange_lexer {
	const struct noderange_text *in;
	size_t at, end;
};

/* Reads the next token. -EINVAL: no token begins here. */
int noderange_lex(struct noderange_lexer *lexer, struct noderange_token *ret, struct err *err);

struct noderange_check {
	const struct noderange_text *in;
	bool complete; /* a missing operand is an error */
	bool filters;  /* so is a filter without a value; needs `complete` */
	bool lacks;    /* result: the check failed because an operand or value is missing */
	struct err *err;
};
/* Reads all tokens in [from, end) and fails at the first that is not allowed at its place. */
int noderange_check_syntax(struct noderange_check *check, size_t from, size_t end);

/* Sets an error that ends with the position in the text; returns -EINVAL. Pass values from outside through
 * text_printable(). */
int noderange_fail(const struct noderange_text *in, size_t at, struct err *err, const char *fmt,
	...) PRINTF_LIKE(4, 5);

#endif
