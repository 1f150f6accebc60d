/*
 * A recursive parser that evaluates while it reads, at most DEPTH_MAX levels deep. The first error from the left is
 * reported. Errors that begin with a capital letter have upstream's words, which administrators know and search for.
 */
#include "config.h"
#include "expression/expression_field.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "expression/expression_token.h"

#define DEPTH_MAX 40
/* The work for a token, without its characters. */
#define TOKEN_WORK 8

struct parser {
	struct expr_eval *eval;
	const char *at, *end;
	struct expr_token token; /* the next one */
	unsigned depth;
};

static const struct infix {
	const char *word;
	unsigned level; /* precedence; the highest binds tightest */
	char op;	/* for expr_value_binary(); '\0': not supported */
} infixes[] = {
	{"|", 1, '|'},
	{"^", 2, '^'},
	{"&", 3, '&'},
	{"<<", 4, '<'},
	{">>", 4, '>'},
	{"+", 5, '+'},
	{"-", 5, '-'},
	{"*", 6, '*'},
	{"/", 6, '/'},
	{"%", 6, '%'},
	{"//", 6, '\0'},
	{"@", 6, '\0'},
	{"**", 6, '\0'},
};

static int parse_infix(struct parser *p, unsigned level, struct expr_value *ret);

static int field_advance(struct parser *p)
{
	const char *why = "";

	if (expr_token_next(&p->at, p->end, &p->token, &why) < 0)
		return expr_eval_fail(p->eval, "%s", why);
	return expr_eval_charge(p->eval, TOKEN_WORK + p->token.len);
}

static bool is_operator(const struct parser *p, const char *word)
{
	return p->token.kind == EXPR_TOKEN_OPERATOR && expr_token_is(&p->token, word);
}

static int field_fail(struct parser *p, const char *text)
{
	return err_set(p->eval->err, -EINVAL, "%s", text);
}

static bool any_of(const struct expr_token *token, const char *const *words, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (expr_token_is(token, words[i]))
			return true;
	return false;
}

/* Fails because the next token is not allowed at its place. */
static int field_unexpected(struct parser *p)
{
	static const char *const words[] = {"and", "or", "if", "in", "is", "not", "for"};
	static const char *const marks[] = {"<", ">", "<=", ">=", "==", "!=", ","};
	char shown[TEXT_PRINTABLE_MAX];

	if (p->token.kind == EXPR_TOKEN_END)
		return expr_eval_fail(p->eval, "it ends too early");
	if ((p->token.kind == EXPR_TOKEN_NAME && any_of(&p->token, words, ARRAY_SIZE(words))) ||
		(p->token.kind == EXPR_TOKEN_OPERATOR &&
			any_of(&p->token, marks, ARRAY_SIZE(marks))))
		return field_fail(p, "Unrecognized expression syntax");
	return expr_eval_fail(
		p->eval, "unexpected '%s'", text_printable(p->token.s, p->token.len, shown));
}

static int field_expect(struct parser *p, const char *word)
{
	return is_operator(p, word) ? field_advance(p) : field_unexpected(p);
}

/* ---- functions, characters ---- */

/* Reads the arguments, with their parentheses, and calls the function. */
static int parse_call(struct parser *p, expr_function *function, struct expr_value *v)
{
	struct expr_value args[EXPR_ARGS_MAX] = {EXPR_VALUE_INIT, EXPR_VALUE_INIT};
	struct expr_value surplus = EXPR_VALUE_INIT;
	size_t count = 0;
	int rc = field_expect(p, "(");

	while (rc == 0 && !is_operator(p, ")")) {
		rc = parse_infix(p, 1, count < EXPR_ARGS_MAX ? &args[count] : &surplus);
		count++;
		if (rc == 0 && !is_operator(p, ")"))
			rc = field_expect(p, ",");
	}
	if (rc == 0)
		rc = field_advance(p);
	if (rc == 0)
		rc = function(p->eval, v, args, count);
	expr_value_done(&args[0]);
	expr_value_done(&args[1]);
	expr_value_done(&surplus);
	return rc;
}

static int parse_method(struct parser *p, const struct expr_token *name, struct expr_value *v)
{
	expr_function *function = expr_function_find(name->s, name->len);

	if (!function)
		return field_fail(p, "Unsupported function in expression");
	return parse_call(p, function, v);
}

/* An end of a slice, which may be omitted. */
static int parse_bound(struct parser *p, struct expr_value *v, int64_t *ret, bool *ret_given)
{
	int rc;

	*ret_given = !is_operator(p, ":") && !is_operator(p, "]");
	if (!*ret_given)
		return 0;
	rc = parse_infix(p, 1, v);
	return rc == 0 ? expr_value_count(p->eval, v, ret) : rc;
}

/* Reads an index or a slice; the opening bracket has been read. */
static int parse_brackets(struct parser *p, struct expr_value *v)
{
	struct expr_slice slice = {.step = 1};
	struct expr_value i = EXPR_VALUE_INIT;
	bool has_step;
	int rc = parse_bound(p, &i, &slice.from, &slice.has_from);

	if (rc == 0 && slice.has_from && is_operator(p, "]")) {
		rc = expr_value_index(p->eval, v, &i);
	} else if (rc == 0) {
		rc = field_expect(p, ":");
		if (rc == 0)
			rc = parse_bound(p, &i, &slice.to, &slice.has_to);
		if (rc == 0 && is_operator(p, ":")) {
			rc = field_advance(p);
			if (rc == 0)
				rc = parse_bound(p, &i, &slice.step, &has_step);
		}
		if (rc == 0 && !is_operator(p, "]"))
			rc = field_unexpected(p);
		if (rc == 0)
			rc = expr_value_slice(p->eval, v, &slice);
	}
	expr_value_done(&i);
	return rc == 0 ? field_advance(p) : rc;
}

static int parse_suffixes(struct parser *p, struct expr_value *v)
{
	int rc = 0;

	while (rc == 0) {
		if (is_operator(p, "[")) {
			rc = field_advance(p);
			if (rc == 0)
				rc = parse_brackets(p, v);
		} else if (is_operator(p, ".")) {
			struct expr_token name;

			rc = field_advance(p);
			if (rc == 0 && p->token.kind != EXPR_TOKEN_NAME)
				return field_unexpected(p);
			name = p->token;
			if (rc == 0)
				rc = field_advance(p);
			if (rc == 0 && !is_operator(p, "("))
				return field_fail(p,
					"Invalid AST structure: expected ast.Name at end of "
					"attribute chain");
			if (rc == 0)
				rc = parse_method(p, &name, v);
		} else if (is_operator(p, "(")) {
			return field_fail(p, "Invalid function call syntax in expression");
		} else {
			return 0;
		}
	}
	return rc;
}

/* ---- names, numbers, texts ---- */

static int field_add_name(struct parser *p, const struct expr_token *name, struct buf *chain)
{
	int rc = chain->len ? buf_str(chain, ".") : 0;

	if (rc == 0)
		rc = buf_add(chain, name->s, name->len);
	if (rc < 0)
		return expr_eval_fail(p->eval, "a name of an attribute is longer than %d bytes",
			ATTRIBUTE_NAME_MAX);
	return 0;
}

/* Reads names with dots between them: an attribute, and a function if a parenthesis follows the last name. */
static int parse_chain(struct parser *p, struct expr_value *ret)
{
	struct buf chain = BUF_INIT(ATTRIBUTE_NAME_MAX);
	struct expr_token name = p->token;
	int rc = field_advance(p);

	if (rc == 0 && p->token.kind == EXPR_TOKEN_TEXT && p->token.s == name.s + name.len)
		rc = field_fail(p, "Unrecognized expression syntax");
	else if (rc == 0 && is_operator(p, "("))
		rc = field_fail(p, "Invalid function call syntax in expression");
	while (rc == 0 && !is_operator(p, "(")) {
		rc = field_add_name(p, &name, &chain);
		if (rc < 0 || !is_operator(p, "."))
			break;
		rc = field_advance(p);
		if (rc == 0 && p->token.kind != EXPR_TOKEN_NAME)
			rc = field_unexpected(p);
		name = p->token;
		if (rc == 0)
			rc = field_advance(p);
	}
	if (rc == 0 && is_operator(p, "(") && !expr_function_find(name.s, name.len))
		rc = field_fail(p, "Unsupported function in expression");
	if (rc == 0)
		rc = expr_value_lookup(p->eval, buf_cstr(&chain), ret);
	buf_done(&chain);
	if (rc == 0 && is_operator(p, "("))
		rc = parse_method(p, &name, ret);
	return rc;
}

static int field_parse_name(struct parser *p, struct expr_value *ret)
{
	static const char *const refused[] = {"lambda", "await", "yield"};

	if (expr_token_is(&p->token, "not"))
		return field_fail(p, "Invalid operation in expression");
	if (any_of(&p->token, refused, ARRAY_SIZE(refused)))
		return field_fail(p, "Unrecognized expression syntax");
	return parse_chain(p, ret);
}

static int parse_number(struct parser *p, struct expr_value *ret)
{
	char shown[TEXT_PRINTABLE_MAX];
	bool fraction;
	int rc = expr_eval_charge(p->eval, 2 * p->token.len);

	if (rc == 0)
		rc = expr_token_number(&p->token, &ret->number, &fraction);
	else
		return rc;
	if (rc == -ERANGE)
		return expr_eval_fail(p->eval, "a number needs more than %d bits", EXPR_INT_BITS);
	if (rc < 0)
		return expr_eval_fail(p->eval,
			"'%s' is not a number (0x, 0o and 0b begin those of other "
			"bases, 0 alone does not)",
			text_printable(p->token.s, p->token.len, shown));
	ret->kind = fraction ? EXPR_FRACTION : EXPR_INT;
	return field_advance(p);
}

static int parse_text(struct parser *p, struct expr_value *ret)
{
	int rc;

	ret->kind = EXPR_TEXT;
	buf_reset(&ret->text);
	rc = expr_token_text(&p->token, &ret->text);
	if (rc < 0)
		return expr_eval_fail(p->eval,
			rc == -EMSGSIZE
				? "a string is too long"
				: "\\x takes two hexadecimal digits, \\u four, and they must be a "
				  "character");
	return field_advance(p);
}

static int parse_primary(struct parser *p, struct expr_value *ret)
{
	int rc;

	switch (p->token.kind) {
	case EXPR_TOKEN_NAME:
		return field_parse_name(p, ret);
	case EXPR_TOKEN_NUMBER:
		return parse_number(p, ret);
	case EXPR_TOKEN_TEXT:
		return parse_text(p, ret);
	default:
		break;
	}
	if (is_operator(p, "+") || is_operator(p, "~"))
		return field_fail(p, "Invalid operation in expression");
	if (is_operator(p, "[") || is_operator(p, "*"))
		return field_fail(p, "Unrecognized expression syntax");
	rc = field_expect(p, "(");
	if (rc == 0 && is_operator(p, ")"))
		return field_fail(p, "Unrecognized expression syntax");
	if (rc == 0)
		rc = parse_infix(p, 1, ret);
	return rc == 0 ? field_expect(p, ")") : rc;
}

/* ---- operators ---- */

static int parse_unary(struct parser *p, struct expr_value *ret)
{
	bool minus = false;
	bool negative = false;
	int rc = 0;

	for (; rc == 0 && is_operator(p, "-"); negative = !negative) {
		minus = true;
		rc = field_advance(p);
	}
	if (rc == 0)
		rc = parse_primary(p, ret);
	if (rc == 0)
		rc = parse_suffixes(p, ret);
	if (rc == 0 && minus)
		rc = expr_value_negate(p->eval, ret);
	if (rc == 0 && minus && !negative)
		rc = expr_value_negate(p->eval, ret);
	return rc;
}

static const struct infix *find_infix(const struct parser *p)
{
	for (size_t i = 0; p->token.kind == EXPR_TOKEN_OPERATOR && i < ARRAY_SIZE(infixes); i++)
		if (expr_token_is(&p->token, infixes[i].word))
			return &infixes[i];
	return NULL;
}

static int parse_infix(struct parser *p, unsigned level, struct expr_value *ret)
{
	const struct infix *infix;
	int rc;

	if (p->depth >= DEPTH_MAX)
		return expr_eval_fail(p->eval, "it is nested too deeply");
	p->depth++;
	rc = parse_unary(p, ret);
	while (rc == 0 && (infix = find_infix(p)) && infix->level >= level) {
		struct expr_value right = EXPR_VALUE_INIT;

		if (!infix->op)
			return field_fail(p, "Unsupported operation");
		rc = field_advance(p);
		if (rc == 0)
			rc = parse_infix(p, infix->level + 1, &right);
		if (rc == 0)
			rc = expr_value_binary(p->eval, ret, infix->op, &right);
		expr_value_done(&right);
	}
	p->depth--;
	return rc;
}

int expr_field_evaluate(struct expr_eval *eval, struct expr_value *ret)
{
	struct parser p = {.eval = eval, .at = eval->field, .end = eval->field + eval->field_len};
	int rc;

	if (eval->field_len == 0)
		return expr_eval_fail(eval, "the field is empty");
	if (strchr(" \t\r\n\f", eval->field[0]))
		return expr_eval_fail(eval, "a blank follows the brace");
	rc = field_advance(&p);
	if (rc == 0)
		rc = parse_infix(&p, 1, ret);
	if (rc == 0 && p.token.kind != EXPR_TOKEN_END)
		rc = field_unexpected(&p);
	return rc;
}
