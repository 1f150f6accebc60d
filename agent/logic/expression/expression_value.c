/*
 * Each operation charges its work before it begins, by the size of its operands. The size of the result is limited by
 * EXPR_INT_BITS and EXPR_TEXT_MAX.
 */
#include "config.h"
#include "expression/expression_value.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

/* The work of a lookup, without the bytes of the value. */
#define LOOKUP_WORK 50
/* The work of a function of texts, without their bytes. */
#define TEXT_WORK 20
/* The work of an operation on numbers. */
#define OPERATION_WORK 10

int expr_eval_charge(struct expr_eval *eval, size_t work)
{
	if (*eval->budget > work) {
		*eval->budget -= work;
		return 0;
	}
	*eval->budget = 0;
	return err_set(eval->err, -EINVAL, "the expression is too expensive to evaluate");
}

int expr_eval_fail(struct expr_eval *eval, const char *fmt, ...)
{
	char shown[TEXT_PRINTABLE_MAX];
	char text[ERR_TEXT_MAX / 2];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text_drop_partial_char(text);
	return err_set(eval->err, -EINVAL, "{%s}: %s",
		text_printable(eval->field, eval->field_len, shown), text);
}

void expr_value_done(struct expr_value *v)
{
	buf_done(&v->text);
}

static int value_too_large(struct expr_eval *eval)
{
	return expr_eval_fail(eval, "a number needs more than %d bits", EXPR_INT_BITS);
}

static int value_too_long(struct expr_eval *eval)
{
	return expr_eval_fail(eval, "a string is longer than %zu bytes", EXPR_TEXT_MAX);
}

/* ---- names ---- */

/* The digits of the i-th number in the name, from 1; 0 is the last one. NULL: there is none. */
static const char *number_in(const char *name, int64_t i, size_t *ret_len, int64_t *ret_count)
{
	const char *found = NULL;
	int64_t count = 0;

	for (const char *p = name; *(p += strcspn(p, "0123456789"));) {
		size_t len = strspn(p, "0123456789");

		count++;
		if (i == 0 || i == count) {
			found = p;
			*ret_len = len;
		}
		p += len;
	}
	*ret_count = count;
	return found;
}

static int lookup_number(struct expr_eval *eval, const char *which, struct expr_value *ret)
{
	const char *node = eval->scope->node;
	struct expr_int i;
	const char *digits;
	size_t len = 0;
	int64_t count;

	if (!*which)
		return expr_eval_fail(eval, "n must be followed by a number, such as n1");
	if (expr_int_digits(which, strlen(which), 10, &i) < 0)
		return value_too_large(eval);
	if (expr_eval_charge(eval, strlen(node)) < 0)
		return -EINVAL;
	digits = number_in(node, expr_int_clamp(&i), &len, &count);
	if (!digits)
		return expr_eval_fail(eval, "there %s %lld number%s in %s",
			count == 1 ? "is" : "are", (long long)count, count == 1 ? "" : "s", node);
	ret->kind = EXPR_INT;
	return expr_int_digits(digits, len, 10, &ret->number) < 0 ? value_too_large(eval) : 0;
}

static int lookup_attribute(struct expr_eval *eval, const char *name, struct expr_value *ret)
{
	char shown[TEXT_PRINTABLE_MAX];
	int rc;

	ret->kind = EXPR_TEXT;
	buf_reset(&ret->text);
	err_clear(eval->err);
	rc = eval->scope->attribute(name, &ret->text, eval->err, eval->scope->arg);
	if (rc == -ENOENT)
		return err_set(eval->err, -EINVAL, "%s is not a valid attribute name",
			text_printable(name, strlen(name), shown));
	if (rc == -EMSGSIZE)
		return value_too_long(eval);
	if (rc < 0 && eval->err && !eval->err->text[0])
		return expr_eval_fail(eval, "%s: %s", name, strerror(-rc));
	/* expressions that were evaluated for it have charged the same budget */
	return rc < 0 ? -EINVAL : expr_eval_charge(eval, ret->text.len);
}

int expr_value_lookup(struct expr_eval *eval, const char *name, struct expr_value *ret)
{
	int rc = expr_eval_charge(eval, LOOKUP_WORK);

	if (rc < 0)
		return rc;
	if (name[0] == 'n' && !name[1 + strspn(name + 1, "0123456789")])
		return lookup_number(eval, name + 1, ret);
	if (!text_eq(name, "node") && !text_eq(name, "nodename"))
		return lookup_attribute(eval, name, ret);
	ret->kind = EXPR_TEXT;
	buf_reset(&ret->text);
	return buf_str(&ret->text, eval->scope->node) < 0 ? value_too_long(eval) : 0;
}

/* ---- numbers ---- */

void expr_value_read_integer(struct expr_value *v)
{
	if (v->kind == EXPR_TEXT &&
		expr_text_integer(buf_cstr(&v->text), v->text.len, &v->number) < 0)
		return;
	v->kind = EXPR_INT;
}

static int to_number(struct expr_eval *eval, struct expr_value *v)
{
	char shown[TEXT_PRINTABLE_MAX];
	int rc;

	if (v->kind != EXPR_TEXT)
		return 0;
	rc = expr_text_integer(buf_cstr(&v->text), v->text.len, &v->number);
	if (rc == -ERANGE)
		return value_too_large(eval);
	if (rc < 0)
		return expr_eval_fail(eval, "'%s' is not a number",
			text_printable(buf_cstr(&v->text), v->text.len, shown));
	v->kind = EXPR_INT;
	return 0;
}

int expr_value_negate(struct expr_eval *eval, struct expr_value *v)
{
	int rc = to_number(eval, v);

	if (rc == 0)
		expr_int_negate(&v->number);
	return rc;
}

int expr_value_binary(
	struct expr_eval *eval, struct expr_value *left, char op, struct expr_value *right)
{
	struct expr_int *a = &left->number;
	struct expr_int *b = &right->number;
	int rc = to_number(eval, left);

	if (rc == 0)
		rc = to_number(eval, right);
	if (rc == 0)
		rc = expr_eval_charge(eval, OPERATION_WORK);
	if (rc < 0)
		return rc;
	left->kind = EXPR_INT;
	switch (op) {
	case '+':
		rc = expr_int_add(a, b, a);
		break;
	case '-':
		rc = expr_int_sub(a, b, a);
		break;
	case '*':
		rc = expr_int_mul(a, b, a);
		break;
	case '/':
		rc = expr_int_divide(a, b, a, NULL);
		break;
	case '%':
		rc = expr_int_divide(a, b, NULL, a);
		break;
	case '<':
	case '>':
		rc = expr_int_shift(a, b, op == '<', a);
		break;
	default:
		rc = expr_int_bits(a, b, op, a);
		break;
	}
	if (rc == -EDOM && (op == '<' || op == '>'))
		return expr_eval_fail(eval, "negative shift count");
	if (rc == -EDOM)
		return expr_eval_fail(eval, "division by zero");
	return rc < 0 ? value_too_large(eval) : 0;
}

int expr_value_count(struct expr_eval *eval, const struct expr_value *v, int64_t *ret)
{
	if (v->kind != EXPR_INT)
		return expr_eval_fail(eval, "a string index must be an integer");
	*ret = expr_int_clamp(&v->number);
	return 0;
}

/* ---- texts ---- */

static int need_text(struct expr_eval *eval, const struct expr_value *v)
{
	if (v->kind == EXPR_TEXT)
		return expr_eval_charge(eval, TEXT_WORK + v->text.len);
	return expr_eval_fail(eval, "indexes and string functions cannot be used on a number");
}

/* Replaces the text of v by the result of an operation, if rc says that it succeeded. */
static int value_set_text(struct expr_eval *eval, struct expr_value *v, struct buf *text, int rc)
{
	if (rc == -EMSGSIZE)
		rc = value_too_long(eval);
	if (rc == 0)
		rc = expr_eval_charge(eval, text->len);
	if (rc == 0) {
		buf_done(&v->text);
		v->text = *text;
		*text = (struct buf)BUF_INIT(EXPR_TEXT_MAX);
	}
	buf_done(text);
	return rc;
}

int expr_value_index(struct expr_eval *eval, struct expr_value *v, const struct expr_value *i)
{
	struct buf part = BUF_INIT(EXPR_TEXT_MAX);
	int64_t at = 0;
	int rc = need_text(eval, v);

	if (rc == 0)
		rc = expr_value_count(eval, i, &at);
	if (rc == 0)
		rc = expr_text_index(buf_cstr(&v->text), v->text.len, at, &part);
	if (rc == -ENOENT)
		rc = expr_eval_fail(
			eval, "the string has no character at index %lld", (long long)at);
	return value_set_text(eval, v, &part, rc);
}

int expr_value_slice(struct expr_eval *eval, struct expr_value *v, const struct expr_slice *slice)
{
	struct buf part = BUF_INIT(EXPR_TEXT_MAX);
	int rc = need_text(eval, v);

	if (rc == 0 && slice->step == 0)
		rc = expr_eval_fail(eval, "the slice step cannot be 0");
	if (rc == 0)
		rc = expr_text_slice(buf_cstr(&v->text), v->text.len, slice, &part);
	return value_set_text(eval, v, &part, rc);
}

/* ---- functions ---- */

static int value_change_case(struct expr_eval *eval, struct expr_value *v, bool upper)
{
	struct buf text = BUF_INIT(EXPR_TEXT_MAX);
	int rc = need_text(eval, v);

	if (rc == 0)
		rc = expr_text_case(buf_cstr(&v->text), v->text.len, upper, &text);
	return value_set_text(eval, v, &text, rc);
}

static int call_upper(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX] UNUSED, size_t count UNUSED)
{
	return value_change_case(eval, v, true);
}

static int call_lower(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX] UNUSED, size_t count UNUSED)
{
	return value_change_case(eval, v, false);
}

static int call_replace(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX], size_t count)
{
	struct buf text = BUF_INIT(EXPR_TEXT_MAX);
	int rc;

	if (count != 2)
		return err_set(eval->err, -EINVAL, "Invalid number of arguments to replace");
	if (args[0].kind != EXPR_TEXT || args[1].kind != EXPR_TEXT)
		return expr_eval_fail(eval, "both arguments of replace must be strings");
	rc = need_text(eval, v);
	if (rc == 0)
		rc = expr_text_replace(buf_cstr(&v->text), v->text.len, buf_cstr(&args[0].text),
			args[0].text.len, buf_cstr(&args[1].text), args[1].text.len, &text);
	return value_set_text(eval, v, &text, rc);
}

/* Numbers from 1 are divided into blocks of k: v = (v - 1) op k + 1. */
static int value_block(
	struct expr_eval *eval, struct expr_value *v, char op, struct expr_value *k, size_t count)
{
	struct expr_value one = EXPR_VALUE_INIT;
	int rc;

	if (count == 0)
		return expr_eval_fail(eval, "the block size is missing");
	if (k->kind != EXPR_INT)
		return expr_eval_fail(eval, "the block size must be an integer");
	expr_int_set(&one.number, 1);
	rc = expr_value_binary(eval, v, '-', &one);
	if (rc == 0)
		rc = expr_value_binary(eval, v, op, k);
	return rc == 0 ? expr_value_binary(eval, v, '+', &one) : rc;
}

static int call_block_number(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX], size_t count)
{
	return value_block(eval, v, '/', &args[0], count);
}

static int call_block_offset(struct expr_eval *eval, struct expr_value *v,
	struct expr_value args[EXPR_ARGS_MAX], size_t count)
{
	return value_block(eval, v, '%', &args[0], count);
}

static const struct {
	const char *name;
	expr_function *call;
} functions[] = {
	{"upper", call_upper},
	{"lower", call_lower},
	{"replace", call_replace},
	{"block_number", call_block_number},
	{"block_offset", call_block_offset},
};

expr_function *expr_function_find(const char *name, size_t len)
{
	for (size_t i = 0; i < ARRAY_SIZE(functions); i++)
		if (strlen(functions[i].name) == len && memcmp(functions[i].name, name, len) == 0)
			return functions[i].call;
	return NULL;
}
