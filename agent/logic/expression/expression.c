/*
 * A text is split into pieces: literal characters, then perhaps a field {expression!conversion:format}. Fields end where
 * they end for Python's format(), which upstream uses: the expression at the first ':' or '!' outside brackets, the format
 * at the brace that closes the field.
 *
 * When an attribute is set, only this outline is checked. Errors in the expression of a field are found when it is
 * evaluated.
 */
#include "config.h"
#include "expression/expression.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "expression/expression_field.h"
#include "expression/expression_format.h"

/* The format of a field may have fields, their formats may not. */
#define NESTING_MAX 2
/* The work for a field, without its characters. */
#define FIELD_WORK 20
/* The longest field that is only a number. */
#define DIGITS_MAX 18

struct piece {
	const char *literal;
	size_t literal_len;
	const char *field; /* with its braces; NULL: none */
	size_t field_len;
	const char *expression;
	size_t expression_len;
	const char *conversion; /* one character */
	size_t conversion_len;	/* 0: none */
	const char *format;
	size_t format_len;
};

struct outline {
	const char *start, *at, *end;
	struct err *err;
};

static int expression_wrong(struct outline *o, const char *what, const char *remedy)
{
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(o->err, -EINVAL, "%s: '%s' (%s)", what,
		text_printable(o->start, (size_t)(o->end - o->start), shown), remedy);
}

/* Returns the place behind the bracket that begins at p, or the end. */
static const char *skip_brackets(const char *p, const char *end)
{
	const char *close = memchr(p, ']', (size_t)(end - p));

	return close ? close + 1 : end;
}

static int take_expression(struct outline *o, struct piece *ret)
{
	const char *p = o->at;

	ret->expression = p;
	while (p < o->end && *p != '}' && *p != ':' && *p != '!') {
		if (*p == '{')
			return expression_wrong(o, "unexpected '{' in field name",
				"braces can't be part of an expression");
		p = *p == '[' ? skip_brackets(p, o->end) : p + 1;
	}
	if (p >= o->end)
		return expression_wrong(
			o, "expected '}' before end of string", "write '{{' for a literal brace");
	ret->expression_len = (size_t)(p - ret->expression);
	o->at = p;
	return 0;
}

static int take_conversion(struct outline *o, struct piece *ret)
{
	const char *p = o->at + 1;

	ret->conversion = p;
	ret->conversion_len = text_next_char(p, (size_t)(o->end - p), NULL);
	p += ret->conversion_len;
	if (p >= o->end)
		return expression_wrong(
			o, "expected '}' before end of string", "write '{{' for a literal brace");
	if (*p != ':' && *p != '}')
		return expression_wrong(
			o, "expected ':' after conversion specifier", "a conversion is one letter");
	o->at = p;
	return 0;
}

static int take_format(struct outline *o, struct piece *ret)
{
	const char *p = o->at + 1;
	size_t open = 1;

	ret->format = p;
	for (; p < o->end; p++) {
		if (*p == '{')
			open++;
		if (*p == '}' && --open == 0)
			break;
	}
	if (p == o->end)
		return expression_wrong(
			o, "unmatched '{' in format spec", "write '{{' for a literal brace");
	ret->format_len = (size_t)(p - ret->format);
	o->at = p;
	return 0;
}

/* o->at is behind the opening brace, and then behind the closing one. */
static int take_field(struct outline *o, struct piece *ret)
{
	int rc = take_expression(o, ret);

	if (rc == 0 && *o->at == '!')
		rc = take_conversion(o, ret);
	if (rc == 0 && *o->at == ':')
		rc = take_format(o, ret);
	if (rc < 0)
		return rc;
	o->at++;
	ret->field_len = (size_t)(o->at - ret->field);
	return 0;
}

/* Returns 1, 0 at the end of the text, or -EINVAL. */
static int take_piece(struct outline *o, struct piece *ret)
{
	const char *p = o->at;

	if (p == o->end)
		return 0;
	*ret = (struct piece){.literal = p, .format = ""};
	while (p < o->end && *p != '{' && *p != '}')
		p++;
	ret->literal_len = (size_t)(p - o->at);
	o->at = p;
	if (p == o->end)
		return 1;
	if (p + 1 < o->end && p[0] == p[1]) {
		ret->literal_len++;
		o->at = p + 2;
		return 1;
	}
	if (*p == '}')
		return expression_wrong(o, "Single '}' encountered in format string",
			"write '}}' for a literal brace");
	if (p + 1 == o->end)
		return expression_wrong(o, "Single '{' encountered in format string",
			"write '{{' for a literal brace");
	o->at = p + 1;
	ret->field = p;
	return take_field(o, ret) < 0 ? -EINVAL : 1;
}

/* ---- the check when an attribute is set ---- */

struct check {
	struct err *err;
	bool numbered, unnumbered; /* there are fields with only a number, and empty ones */
};

static bool only_digits(const char *s, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (s[i] < '0' || s[i] > '9')
			return false;
	return len > 0;
}

/* The length of the format without the fields in it. */
static size_t fixed_chars(const char *format, size_t len)
{
	size_t open = 0;
	size_t n = 0;

	for (size_t i = 0; i < len; i += text_next_char(format + i, len - i, NULL)) {
		if (format[i] == '{')
			open++;
		else if (format[i] == '}')
			open -= open > 0;
		else
			n += open == 0;
	}
	return n;
}

static int format_too_long(const char *format, size_t len, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(err, -EINVAL,
		"Format specification %s exceeds maximum supported length of %d",
		text_printable(format, len, shown), EXPR_FORMAT_MAX);
}

static int expression_check_piece(const struct piece *piece, unsigned nesting, struct err *err)
{
	char field[TEXT_PRINTABLE_MAX];
	char conversion[TEXT_PRINTABLE_MAX];

	(void)text_printable(piece->field, piece->field_len, field);
	if (nesting >= NESTING_MAX)
		return err_set(err, -EINVAL,
			"Max string recursion exceeded: '%s' (fields can be nested only one level "
			"deep)",
			field);
	if (piece->conversion_len && !memchr("sra", piece->conversion[0], 3))
		return err_set(err, -EINVAL, "Unknown conversion specifier %s: '%s'",
			text_printable(piece->conversion, piece->conversion_len, conversion),
			field);
	if (piece->expression_len > DIGITS_MAX &&
		only_digits(piece->expression, piece->expression_len))
		return err_set(
			err, -EINVAL, "Too many decimal digits in format string: '%s'", field);
	if (fixed_chars(piece->format, piece->format_len) > EXPR_FORMAT_MAX)
		return format_too_long(piece->format, piece->format_len, err);
	return 0;
}

static int expression_check_text(
	struct check *c, const char *text, size_t len, unsigned nesting, bool *ret_fields)
{
	struct outline o = {.start = text, .at = text, .end = text + len, .err = c->err};
	struct piece piece;
	bool fields;
	int rc;

	while ((rc = take_piece(&o, &piece)) > 0) {
		if (!piece.field)
			continue;
		*ret_fields = true;
		rc = expression_check_piece(&piece, nesting, c->err);
		if (rc < 0)
			return rc;
		c->unnumbered = c->unnumbered || piece.expression_len == 0;
		c->numbered = c->numbered || only_digits(piece.expression, piece.expression_len);
		if (c->numbered && c->unnumbered)
			return expression_wrong(&o,
				"numbered and unnumbered fields cannot be mixed",
				"use one or the other");
		if (piece.format_len)
			rc = expression_check_text(
				c, piece.format, piece.format_len, nesting + 1, &fields);
		if (rc < 0)
			return rc;
	}
	return rc;
}

enum expression_kind expression_classify(const char *text, size_t len, struct err *err)
{
	struct check check = {.err = err};
	bool fields = false;

	if (expression_check_text(&check, text, len, 0, &fields) < 0)
		return EXPRESSION_INVALID;
	return fields ? EXPRESSION_FIELDS : EXPRESSION_PLAIN;
}

/* ---- plain texts ---- */

int expression_unescape(const char *text, size_t len, struct buf *out)
{
	struct outline o = {.start = text, .at = text, .end = text + len};
	size_t before = out->len;
	struct piece piece;
	int rc;

	while ((rc = take_piece(&o, &piece)) > 0) {
		rc = piece.field ? -EINVAL : buf_add(out, piece.literal, piece.literal_len);
		if (rc < 0)
			break;
	}
	if (rc < 0)
		buf_cut(out, before);
	return rc;
}

int expression_escape(const char *text, size_t len, struct buf *out)
{
	size_t before = out->len;
	size_t from = 0;
	int rc = 0;

	for (size_t i = 0; i < len && rc == 0; i++) {
		if (text[i] != '{' && text[i] != '}')
			continue;
		rc = buf_add(out, text + from, i + 1 - from);
		from = i;
	}
	if (rc == 0)
		rc = buf_add(out, text + from, len - from);
	if (rc < 0)
		buf_cut(out, before);
	return rc;
}

/* ---- evaluation ---- */

static int expression_put_text(
	struct expr_eval *eval, const char *text, size_t len, unsigned nesting, struct buf *out);

static int expression_put_value(struct expr_eval *eval, const struct piece *piece,
	const struct expr_value *value, const char *format, size_t format_len, struct buf *out)
{
	char field[TEXT_PRINTABLE_MAX];
	struct err why = {""};
	int rc;

	if (value->kind == EXPR_TEXT)
		rc = expr_format_text(
			buf_cstr(&value->text), value->text.len, format, format_len, out, &why);
	else
		rc = expr_format_int(&value->number, format, format_len, out, &why);
	if (rc == -E2BIG)
		return err_set(eval->err, -EINVAL, "Field length exceeded during formatting");
	if (rc == -EMSGSIZE)
		return err_set(eval->err, -EINVAL, "the result is longer than %zu bytes", out->max);
	if (rc < 0)
		return err_set(eval->err, -EINVAL, "%s: %s",
			text_printable(piece->field, piece->field_len, field), why.text);
	return 0;
}

static int expression_evaluate_field(
	struct expr_eval *eval, const struct piece *piece, struct expr_value *ret)
{
	/* Upstream quotes the field for the conversions r and a, so its value is its own text. */
	if (piece->conversion_len && piece->conversion[0] != 's') {
		ret->kind = EXPR_TEXT;
		if (piece->expression_len == 0)
			return expr_eval_fail(eval, "the field is empty");
		if (buf_add(&ret->text, piece->expression, piece->expression_len) < 0)
			return expr_eval_fail(eval, "the field is too long");
		return 0;
	}
	return expr_field_evaluate(eval, ret);
}

static int expression_put_field(
	struct expr_eval *eval, const struct piece *piece, unsigned nesting, struct buf *out)
{
	CLEANUP(expr_value_done) struct expr_value value = EXPR_VALUE_INIT;
	CLEANUP(buf_done) struct buf format = BUF_INIT(EXPR_TEXT_MAX);
	size_t before = out->len;
	int rc = expression_check_piece(piece, nesting, eval->err);

	eval->field = piece->expression;
	eval->field_len = piece->expression_len;
	if (rc == 0)
		rc = expression_evaluate_field(eval, piece, &value);
	if (rc == 0)
		rc = expression_put_text(
			eval, piece->format, piece->format_len, nesting + 1, &format);
	if (rc == 0 && text_count_chars(buf_cstr(&format), format.len) > EXPR_FORMAT_MAX)
		rc = format_too_long(buf_cstr(&format), format.len, eval->err);
	if (rc == 0)
		rc = expr_eval_charge(eval, FIELD_WORK);
	if (rc < 0)
		return rc;
	expr_value_read_integer(&value);
	rc = expression_put_value(eval, piece, &value, buf_cstr(&format), format.len, out);
	return rc == 0 ? expr_eval_charge(eval, out->len - before) : rc;
}

static int expression_put_text(
	struct expr_eval *eval, const char *text, size_t len, unsigned nesting, struct buf *out)
{
	struct outline o = {.start = text, .at = text, .end = text + len, .err = eval->err};
	struct piece piece;
	int rc;

	while ((rc = take_piece(&o, &piece)) > 0) {
		rc = expr_eval_charge(eval, 1 + piece.literal_len);
		if (rc == 0 && buf_add(out, piece.literal, piece.literal_len) < 0)
			rc = err_set(eval->err, -EINVAL, "the result is longer than %zu bytes",
				out->max);
		if (rc == 0 && piece.field)
			rc = expression_put_field(eval, &piece, nesting, out);
		if (rc < 0)
			return rc;
	}
	return rc;
}

int expression_evaluate(const char *text, size_t len, const struct expression_scope *scope,
	struct buf *out, struct err *err)
{
	size_t budget = EXPRESSION_BUDGET;
	struct err unused;
	struct expr_eval eval = {
		.scope = scope,
		.budget = scope->budget ? scope->budget : &budget,
		.err = err ? err : &unused,
	};
	size_t before = out->len;
	int rc = expression_put_text(&eval, text, len, 0, out);

	if (rc < 0)
		buf_cut(out, before);
	return rc;
}
