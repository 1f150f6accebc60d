/*
 * Attribute expressions: texts with {fields} that are evaluated when an attribute is read (nodeattribexpressions(5)).
 *
 * The size of intermediate values, the work of an evaluation and the depth of references are limited. An expression that
 * exceeds a limit has no value, and err says why.
 */
#ifndef EXPRESSION_EXPRESSION_H
#define EXPRESSION_EXPRESSION_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"

enum expression_kind {
	EXPRESSION_PLAIN,   /* no fields; braces may be there, doubled */
	EXPRESSION_FIELDS,  /* at least one field, all with valid braces and formats */
	EXPRESSION_INVALID, /* must be refused when the attribute is set */
};

/* Call it when an attribute is set. With INVALID, err has the text that follows "Bad Request - ". */
enum expression_kind expression_classify(const char *text, size_t len, struct err *err);
/* Appends a PLAIN text with single braces in place of doubled ones. -EINVAL: another text; -EMSGSIZE. */
[[nodiscard]] int expression_unescape(const char *text, size_t len, struct buf *out);
/* Appends a text with every brace doubled, which makes it PLAIN. -EMSGSIZE. */
[[nodiscard]] int expression_escape(const char *text, size_t len, struct buf *out);

/* Work of one evaluation, in units of some nanoseconds: a few milliseconds in all. */
#define EXPRESSION_BUDGET ((size_t)500000)

/* The node for which an expression is evaluated. */
struct expression_scope {
	const char *node; /* the name */
	/* Appends the value of an attribute of the node. The name is as written, and may be an alias. The value is
	 * "" if the attribute is unset, secret, or has an invalid expression. -ENOENT: there is no such attribute; any
	 * other error, such as a cycle of references, makes this expression fail. */
	int (*attribute)(const char *name, struct buf *out, struct err *err, void *arg);
	void *arg;
	/* What is left of EXPRESSION_BUDGET; 0 makes the evaluation fail. If attribute() evaluates expressions, all of
	 * them must share one budget, because the number of references can grow exponentially. NULL: a new budget. */
	size_t *budget;
};

/* Appends the value. -EINVAL: there is none; err says why. */
[[nodiscard]] int expression_evaluate(const char *text, size_t len,
	const struct expression_scope *scope, struct buf *out, struct err *err);

#endif
