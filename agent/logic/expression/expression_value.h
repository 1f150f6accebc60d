/*
 * struct expr_value: the values in a field, a number or a text, and the operations on them.
 */
#ifndef EXPRESSION_EXPRESSION_VALUE_H
#define EXPRESSION_EXPRESSION_VALUE_H

#include <stddef.h>

#include "base/buf.h"
#include "expression/attribute.h"
#include "expression/expression.h"
#include "expression/expression_int.h"
#include "expression/expression_text.h"

/* ---- one evaluation ---- */

struct expr_eval {
	const struct expression_scope *scope;
	size_t *budget;
	struct err *err;
	const char *field; /* the one that is being evaluated, for messages */
	size_t field_len;
};

/* Takes work from the budget. -EINVAL: the budget is spent. */
[[nodiscard]] int expr_eval_charge(struct expr_eval *eval, size_t work);
/* Sets eval->err, with the field in front of the text. Returns -EINVAL. */
int expr_eval_fail(struct expr_eval *eval, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- values ---- */

enum expr_value_kind {
	EXPR_INT,
	EXPR_FRACTION, /* the integer part of a number that had a fraction; not allowed as an index or size */
	EXPR_TEXT,
};

#define EXPR_TEXT_MAX ATTRIBUTE_VALUE_MAX

struct expr_value {
	enum expr_value_kind kind;
	struct expr_int number;
	struct buf text;
};

#define EXPR_VALUE_INIT                                                                            \
	{                                                                                          \
		.text = BUF_INIT(EXPR_TEXT_MAX)                                                    \
	}

void expr_value_done(struct expr_value *v);

/* The value of a name: n1, node, or an attribute. */
[[nodiscard]] int expr_value_lookup(
	struct expr_eval *eval, const char *name, struct expr_value *ret);
/* Turns a text that is an integer into the integer; leaves other values as they are. */
void expr_value_read_integer(struct expr_value *v);
[[nodiscard]] int expr_value_negate(struct expr_eval *eval, struct expr_value *v);
/* left = left op right. op is one of + - * / % & | ^, or < and > for shifts. */
[[nodiscard]] int expr_value_binary(
	struct expr_eval *eval, struct expr_value *left, char op, struct expr_value *right);

/* Replace the text v by one of its characters, or by a part of it. */
[[nodiscard]] int expr_value_index(
	struct expr_eval *eval, struct expr_value *v, const struct expr_value *i);
[[nodiscard]] int expr_value_slice(
	struct expr_eval *eval, struct expr_value *v, const struct expr_slice *slice);
/* The number of an index or a size, which must be an integer. */
[[nodiscard]] int expr_value_count(
	struct expr_eval *eval, const struct expr_value *v, int64_t *ret);

/* A function that replaces the value v by its result. args has the first EXPR_ARGS_MAX arguments, count is the number of
 * all. */
#define EXPR_ARGS_MAX 2
typedef int expr_function(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX], size_t count);
/* NULL: there is no function of that name. */
expr_function *expr_function_find(const char *name, size_t len);

#endif
