#include "config.h"
#include "noderange/noderange_lex.h"

#include <errno.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "noderange/noderange_eval.h"

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static bool lex_is_word(char c)
{
	return text_is_alnum(c) || (c && strchr("~^$/=-_:.*+!", c));
}

/* The number of the character at the offset, from 1. Bytes that continue a UTF-8 character do not count. */
static size_t lex_character(const struct noderange_text *in, size_t at)
{
	size_t n = 1;

	for (size_t i = 0; i < at && i < in->len; i++)
		n += ((unsigned char)in->text[i] & 0xc0) != 0x80;
	return n;
}

int noderange_fail(
	const struct noderange_text *in, size_t at, struct err *err, const char *fmt, ...)
{
	char what[ERR_TEXT_MAX / 2], group[TEXT_PRINTABLE_MAX];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	text_drop_partial_char(what);
	for (char *p = what; *p; p++)
		*p = (unsigned char)*p < 0x20 || *p == 0x7f ? '?' : *p;
	if (in->group)
		return err_set(err, -EINVAL, "%s (at character %zu of the noderange of group %s)",
			what, lex_character(in, at),
			text_printable(in->group, strlen(in->group), group));
	return err_set(err, -EINVAL, "%s (at character %zu)", what, lex_character(in, at));
}

static int lex_unexpected(const struct noderange_lexer *lexer, size_t at, struct err *err)
{
	const char *text = lexer->in->text + at;
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = 1;

	while (at + len < lexer->end && ((unsigned char)text[len] & 0xc0) == 0x80 && len < 4)
		len++;
	return noderange_fail(lexer->in, at, err, "Invalid syntax: unexpected '%s'",
		text_printable(text, len, shown));
}

static int lex_number(struct noderange_lexer *lexer, struct noderange_token *token, struct err *err)
{
	const char *text = lexer->in->text;
	size_t number = 0;

	if (lexer->at == lexer->end || !text_is_digit(text[lexer->at]))
		return noderange_fail(lexer->in, token->at, err,
			"Invalid syntax: '%c' must be followed by a number", text[token->at]);
	for (; lexer->at < lexer->end && text_is_digit(text[lexer->at]); lexer->at++) {
		if (ckd_mul(&number, number, 10) || ckd_add(&number, number, text[lexer->at] - '0'))
			number = SIZE_MAX;
	}
	token->number = number;
	token->end = lexer->at;
	return 0;
}

static int lex_quoted(struct noderange_lexer *lexer, struct noderange_token *token, struct err *err)
{
	const char *text = lexer->in->text;
	const char *end = memchr(text + lexer->at, text[token->at], lexer->end - lexer->at);

	if (!end)
		return noderange_fail(lexer->in, token->at, err, "Invalid syntax: unclosed quote");
	lexer->at = token->end = (size_t)(end - text) + 1;
	return 0;
}

/* May the blanks before `at`, where the atom continues, be dropped? */
static bool lex_may_join(const char *text, const struct noderange_token *token, size_t at)
{
	const char *last = text + token->end - 1, *next = text + at;

	if (*next == '[' || strchr("-:+", *next) || strchr("-:+", *last))
		return true;
	return (next[0] == '.' && next[1] == '.') ||
	       (last[0] == '.' && token->end - token->at > 1 && last[-1] == '.');
}

static int lex_bracket(struct noderange_lexer *lexer, struct err *err)
{
	size_t from = lexer->at++;

	while (lexer->at < lexer->end) {
		char c = lexer->in->text[lexer->at++];

		if (c == ']')
			return 0;
		if (c == '\n')
			break;
	}
	return noderange_fail(lexer->in, from, err, "Invalid syntax: unmatched '['");
}

static int lex_atom(struct noderange_lexer *lexer, struct noderange_token *token, struct err *err)
{
	const char *text = lexer->in->text;

	token->word_end = token->at;
	for (;;) {
		size_t at = lexer->at;
		int r;

		while (at < lexer->end && is_blank(text[at]))
			at++;
		if (at == lexer->end || (!lex_is_word(text[at]) && text[at] != '['))
			break;
		if (at > lexer->at && lexer->at > token->at) {
			if (!lex_may_join(text, token, at))
				return noderange_fail(lexer->in, at, err,
					"Invalid syntax: white space between two names (a ',' is "
					"missing)");
			token->blanks = true;
		}
		lexer->at = at;
		if (text[at] == '[') {
			r = lex_bracket(lexer, err);
			if (r < 0)
				return r;
			token->brackets = true;
		} else {
			while (lexer->at < lexer->end && lex_is_word(text[lexer->at]))
				lexer->at++;
			if (at == token->at)
				token->word_end = lexer->at;
		}
		token->end = lexer->at;
	}
	return 0;
}

int noderange_lex(struct noderange_lexer *lexer, struct noderange_token *ret, struct err *err)
{
	const char *text = lexer->in->text;

	while (lexer->at < lexer->end && is_blank(text[lexer->at]))
		lexer->at++;
	*ret = (struct noderange_token){.at = lexer->at, .end = lexer->at + 1};
	if (lexer->at == lexer->end) {
		ret->kind = NODERANGE_END;
		ret->end = lexer->end;
		return 0;
	}
	if (lex_is_word(text[lexer->at]) || text[lexer->at] == '[') {
		ret->kind = NODERANGE_ATOM;
		return lex_atom(lexer, ret, err);
	}
	switch (text[lexer->at++]) {
	case ',':
		ret->kind = NODERANGE_UNITE;
		if (lexer->at < lexer->end && text[lexer->at] == '-') {
			ret->kind = NODERANGE_REMOVE;
			ret->end = ++lexer->at;
		}
		return 0;
	case '@':
		ret->kind = NODERANGE_INTERSECT;
		return 0;
	case '(':
		ret->kind = NODERANGE_OPEN;
		return 0;
	case ')':
		ret->kind = NODERANGE_CLOSE;
		return 0;
	case '<':
		ret->kind = NODERANGE_SKIP;
		return lex_number(lexer, ret, err);
	case '>':
		ret->kind = NODERANGE_LIMIT;
		return lex_number(lexer, ret, err);
	case '"':
	case '\'':
		ret->kind = NODERANGE_QUOTED;
		return lex_quoted(lexer, ret, err);
	default:
		lexer->at--;
		return lex_unexpected(lexer, lexer->at, err);
	}
}

/* ---- syntax ---- */

/* The tokens so far on one level of parentheses. */
struct level {
	bool has_operand, has_operator;
	size_t at;			/* the first operator, or the beginning of the level */
	struct noderange_token waiting; /* the operator that still needs an operand; END: none */
};

/* Fails if an operator has no operand; next is the token in its place. Superfluous commas are allowed, because they do not
 * change the result and scripts write them. */
static int check_operand(
	struct noderange_check *check, const struct level *level, enum noderange_token_kind next)
{
	const struct noderange_token *token = &level->waiting;

	if (!check->complete || token->kind == NODERANGE_END)
		return 0;
	if (token->kind == NODERANGE_UNITE && next != NODERANGE_INTERSECT)
		return 0;
	check->lacks = true;
	return noderange_fail(check->in, token->at, check->err,
		"Nothing follows the '%.*s': operands cannot be omitted when making "
		"changes" NODERANGE_EMPTY_VARIABLE,
		(int)(token->end - token->at), check->in->text + token->at);
}

static int close_level(const struct noderange_text *in, const struct level *level, size_t from,
	size_t end, bool outermost, struct err *err)
{
	if (level->has_operand)
		return 0;
	if (!level->has_operator)
		return noderange_fail(in, level->at, err, "Invalid syntax: empty noderange");
	if (outermost)
		return noderange_not_recognized(in, from, in->text + from, end - from, err);
	return noderange_fail(in, level->at, err, "Invalid syntax: operator without operands");
}

/* Looks for missing operands within brackets; the evaluation reports other errors there. Brackets are not nested, so this
 * recurses only once. */
static int check_brackets(struct noderange_check *check, const struct noderange_token *token)
{
	const char *text = check->in->text, *end = text + token->end;
	const char *at = memchr(text + token->at, '[', token->end - token->at);
	struct err err = {""};
	struct noderange_check inner = {.in = check->in, .complete = true, .err = &err};

	while (at) {
		const char *close = memchr(at, ']', (size_t)(end - at));
		int r = noderange_check_syntax(
			&inner, (size_t)(at + 1 - text), (size_t)(close - text));

		if (inner.lacks) {
			check->lacks = true;
			return err_set(check->err, r, "%s", err.text);
		}
		at = memchr(close, '[', (size_t)(end - close));
	}
	return 0;
}

static int check_atom(struct noderange_check *check, const struct noderange_token *token)
{
	int r;

	if (!check->complete || token->kind != NODERANGE_ATOM)
		return 0;
	if (!noderange_is_filter(check->in, token))
		return token->brackets ? check_brackets(check, token) : 0;
	r = check->filters ? noderange_check_filter(check->in, token, check->err) : 0;
	check->lacks |= r < 0;
	return r;
}

static int lex_check_token(struct noderange_check *check, const struct noderange_token *token,
	struct level *levels, unsigned *depth)
{
	const struct noderange_text *in = check->in;
	struct level *level = &levels[*depth];
	struct err *err = check->err;
	int r;

	switch (token->kind) {
	case NODERANGE_UNITE:
	case NODERANGE_REMOVE:
	case NODERANGE_INTERSECT:
		if (!level->has_operator && !level->has_operand)
			level->at = token->at;
		level->has_operator = true;
		r = level->has_operand ? check_operand(check, level, token->kind) : 0;
		level->waiting = *token;
		return r;
	case NODERANGE_CLOSE:
		if (!*depth)
			return noderange_fail(in, token->at, err, "Invalid syntax: unexpected ')'");
		--*depth;
		r = close_level(in, level, 0, 0, false, err);
		return r < 0 ? r : check_operand(check, level, NODERANGE_CLOSE);
	default:
		if (level->has_operator && !level->has_operand)
			return noderange_fail(in, level->at, err,
				"Invalid syntax: missing operand before the operator");
		level->has_operand = true;
		level->waiting.kind = NODERANGE_END;
		if (token->kind != NODERANGE_OPEN)
			return check_atom(check, token);
		if (++*depth == NODERANGE_DEPTH_MAX)
			return noderange_too_deep(in, token->at, err);
		levels[*depth] = (struct level){.at = token->at};
		return 0;
	}
}

int noderange_check_syntax(struct noderange_check *check, size_t from, size_t end)
{
	const struct noderange_text *in = check->in;
	struct err *err = check->err;
	struct noderange_lexer lexer = {in, from, end};
	struct level levels[NODERANGE_DEPTH_MAX] = {{.at = from}};
	struct noderange_token token;
	unsigned depth = 0;
	int r;

	for (;;) {
		r = noderange_lex(&lexer, &token, err);
		if (r < 0)
			return r;
		if (token.kind == NODERANGE_END)
			break;
		r = lex_check_token(check, &token, levels, &depth);
		if (r < 0)
			return r;
	}
	if (depth)
		return noderange_fail(in, levels[depth].at, err, "Invalid syntax: unmatched '('");
	r = close_level(in, &levels[0], from, end, true, err);
	return r < 0 ? r : check_operand(check, &levels[0], NODERANGE_END);
}
