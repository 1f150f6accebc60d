/*
 * The expression of one field: {expr}.
 */
#ifndef EXPRESSION_EXPRESSION_FIELD_H
#define EXPRESSION_EXPRESSION_FIELD_H

#include "expression/expression_value.h"

/* Evaluates eval->field. Initialize ret with EXPR_VALUE_INIT, and free it with expr_value_done() in any case.
 * -EINVAL: eval->err says why. */
[[nodiscard]] int expr_field_evaluate(struct expr_eval *eval, struct expr_value *ret);

#endif
