/*
 * A recursive parser that evaluates while it reads, at most DEPTH_MAX levels deep. The first error from the left is
 * reported. Errors that begin with a capital letter have upstream's words, which administrators know and search for.
 */
#include "config.h"
#include "expression/expression_field.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

#include "base/buf.h"
#include "base/text.h"
#include "expression/expression_int.h"
#include "expression/expression_text.h"

#define DEPTH_MAX 40
/* The work for a token, without its characters. */
#define TOKEN_WORK 8

enum expr_token_kind {
	EXPR_TOKEN_END,
	EXPR_TOKEN_NAME,
	EXPR_TOKEN_NUMBER,
	EXPR_TOKEN_TEXT, /* with its quotes */
	EXPR_TOKEN_OPERATOR,
};

struct expr_token {
	enum expr_token_kind kind;
	const char *s; /* within the field */
	size_t len;
};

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

/* ---- tokens ---- */

/*
 * The tokens of a field: names, numbers, quoted texts, operators. Blanks between them are skipped.
 *
 * All letters, digits and points behind a digit belong to one number, which is checked when its value is needed. "1abc" is
 * therefore one invalid number, not a number and a name.
 */

/* Longer ones first, because the first match is used. */
static const char *const operators[] = {"**", "//", "<<", ">>", "<=", ">=", "==", "!=", "+", "-",
	"*", "/", "%", "&", "|", "^", "~", "@", "<", ">", "(", ")", "[", "]", ".", ",", ":", "=",
	";"};

static bool token_is_letter(char c)
{
	return text_is_letter(c) || c == '_' || (unsigned char)c >= 0x80;
}

static bool is_based(const char *s, size_t len)
{
	return len >= 2 && s[0] == '0' && memchr("xXoObB", s[1], 6);
}

static size_t number_len(const char *s, const char *end)
{
	bool based = is_based(s, (size_t)(end - s));
	const char *p = s;

	for (; p < end; p++) {
		bool exponent = !based && p > s && (p[-1] == 'e' || p[-1] == 'E');

		if (!text_is_digit(*p) && !token_is_letter(*p) && *p != '.' &&
			!(exponent && (*p == '+' || *p == '-')))
			break;
	}
	return (size_t)(p - s);
}

/* The length of a text with its quotes; 0 if the closing quote is missing. */
static size_t text_len(const char *s, const char *end)
{
	for (const char *p = s + 1; p < end && *p != '\n'; p++) {
		if (*p == s[0])
			return (size_t)(p + 1 - s);
		if (*p == '\\')
			p++;
	}
	return 0;
}

/* Reads the next token into p->token. */
static int field_advance(struct parser *p)
{
	struct expr_token *token = &p->token;
	const char *s = p->at, *end = p->end;
	size_t len = 0;

	while (s < end && (*s == ' ' || *s == '\t'))
		s++;
	token->s = s;
	if (s == end) {
		token->kind = EXPR_TOKEN_END;
	} else if (text_is_digit(*s) || (*s == '.' && s + 1 < end && text_is_digit(s[1]))) {
		token->kind = EXPR_TOKEN_NUMBER;
		len = number_len(s, end);
	} else if (token_is_letter(*s)) {
		token->kind = EXPR_TOKEN_NAME;
		while (s + len < end && (token_is_letter(s[len]) || text_is_digit(s[len])))
			len++;
	} else if (*s == '"' || *s == '\'') {
		token->kind = EXPR_TOKEN_TEXT;
		len = text_len(s, end);
		if (!len)
			return expr_eval_fail(p->eval,
				"unterminated string (':' and '!' end a field even inside "
				"quotes: write \\x3a and \\x21)");
	} else {
		token->kind = EXPR_TOKEN_OPERATOR;
		for (size_t i = 0; i < ARRAY_SIZE(operators) && !len; i++) {
			size_t n = strlen(operators[i]);

			if (n <= (size_t)(end - s) && memcmp(s, operators[i], n) == 0)
				len = n;
		}
		if (!len)
			return expr_eval_fail(p->eval, "unexpected character");
	}
	token->len = len;
	p->at = s + len;
	return expr_eval_charge(p->eval, TOKEN_WORK + len);
}

static bool expr_token_is(const struct expr_token *token, const char *word)
{
	return token->len == strlen(word) && memcmp(token->s, word, token->len) == 0;
}

/* ---- numbers ---- */

/* A number with a fraction or an exponent: its digits, as many as a number in range can have. */
struct decimal {
	char digits[EXPR_INT_BITS];
	size_t count;
	int64_t point; /* how many digits are in front of the point; may be negative, or more than count */
};

/* Appends digits, without leading zeros. A number with more digits than fit is out of range. */
static int take_digits(struct decimal *d, const char *s, size_t len, bool whole)
{
	struct expr_int ignored;

	if (!len)
		return 0;
	if (expr_int_digits(s, len, 10, &ignored) == -EINVAL)
		return -EINVAL;
	for (size_t i = 0; i < len; i++) {
		if (s[i] == '_')
			continue;
		if (d->count || s[i] != '0') {
			if (d->count < sizeof(d->digits))
				d->digits[d->count++] = s[i];
			d->point += whole;
		} else if (!whole) {
			d->point--;
		}
	}
	return 0;
}

static int take_exponent(struct decimal *d, const char *s, size_t len)
{
	struct expr_int exponent;
	bool negative = len && s[0] == '-';
	int rc;

	if (negative || (len && s[0] == '+'))
		s++, len--;
	rc = expr_int_digits(s, len, 10, &exponent);
	if (rc == -EINVAL)
		return rc;
	if (rc == -ERANGE)
		expr_int_set(&exponent, INT32_MAX);
	d->point += (negative ? -1 : 1) * MIN(expr_int_clamp(&exponent), INT32_MAX);
	return 0;
}

static int token_fraction(const char *s, size_t len, struct expr_int *ret)
{
	struct decimal d = {.count = 0};
	const char *end = s + len;
	const char *e = s;
	const char *point;

	while (e < end && *e != 'e' && *e != 'E')
		e++;
	point = memchr(s, '.', (size_t)(e - s));
	if (!point)
		point = e;
	if (e - s <= 1 && point != e)
		return -EINVAL;
	if (take_digits(&d, s, (size_t)(point - s), true) < 0 ||
		(point < e && take_digits(&d, point + 1, (size_t)(e - point - 1), false) < 0) ||
		(e < end && take_exponent(&d, e + 1, (size_t)(end - e - 1)) < 0))
		return -EINVAL;
	if (!d.count || d.point <= 0) {
		expr_int_set(ret, 0);
		return 0;
	}
	if (d.point > (int64_t)sizeof(d.digits))
		return -ERANGE;
	while (d.count < (size_t)d.point)
		d.digits[d.count++] = '0';
	return expr_int_digits(d.digits, (size_t)d.point, 10, ret);
}

/* The value of a NUMBER. *ret_fraction: it has a fraction or an exponent; *ret is the integer part. -EINVAL: it is no
 * valid number. -ERANGE: it is too large. */
[[nodiscard]] static int expr_token_number(
	const struct expr_token *token, struct expr_int *ret, bool *ret_fraction)
{
	const char *s = token->s;
	size_t len = token->len;
	int rc;

	*ret_fraction = false;
	if (is_based(s, len)) {
		unsigned base = s[1] == 'x' || s[1] == 'X'   ? 16
				: s[1] == 'o' || s[1] == 'O' ? 8
							     : 2;

		return expr_int_digits(s + 2, len - 2, base, ret);
	}
	if (memchr(s, '.', len) || memchr(s, 'e', len) || memchr(s, 'E', len)) {
		*ret_fraction = true;
		return token_fraction(s, len, ret);
	}
	rc = expr_int_digits(s, len, 10, ret);
	/* 010 is ambiguous: 8 or 10 */
	if (rc == 0 && s[0] == '0' && ret->magnitude)
		return -EINVAL;
	return rc;
}

/* ---- texts ---- */

/* Appends the character whose code is given by count hexadecimal digits at s. */
static int put_code(const char *s, size_t len, size_t count, struct buf *out)
{
	struct expr_int code;

	if (len < count || memchr(s, '_', count) || expr_int_digits(s, count, 16, &code) < 0)
		return -EINVAL;
	return expr_text_put(out, (uint32_t)expr_int_clamp(&code));
}

/* Appends a TEXT without its quotes, and with escapes replaced. -EINVAL: a bad \x or \u; -EMSGSIZE. */
[[nodiscard]] static int expr_token_text(const struct expr_token *token, struct buf *out)
{
	static const char from[] = "\\'\"ntr";
	static const char to[] = "\\'\"\n\t\r";
	const char *s = token->s + 1;
	const char *end = token->s + token->len - 1;
	int rc = 0;

	while (s < end && rc == 0) {
		const char *known = s[0] == '\\' && s[1] ? strchr(from, s[1]) : NULL;

		if (known) {
			rc = buf_add(out, &to[known - from], 1);
			s += 2;
		} else if (s[0] == '\\' && (s[1] == 'x' || s[1] == 'u')) {
			size_t count = s[1] == 'x' ? 2 : 4;

			rc = put_code(s + 2, (size_t)(end - s - 2), count, out);
			s += 2 + count;
		} else {
			rc = buf_add(out, s, 1);
			s++;
		}
	}
	return rc;
}

/* ---- parsing ---- */

static int parse_infix(struct parser *p, unsigned level, struct expr_value *ret);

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
		return expr_eval_fail(p->eval, "unexpected end of expression");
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

/* Reads a dot and the name behind it. */
static int parse_dot(struct parser *p, struct expr_token *ret)
{
	int rc = field_advance(p);

	if (rc == 0 && p->token.kind != EXPR_TOKEN_NAME)
		rc = field_unexpected(p);
	*ret = p->token;
	return rc == 0 ? field_advance(p) : rc;
}

/* Reads the arguments, with their parentheses, and calls the function. */
static int parse_method(struct parser *p, const struct expr_token *name, struct expr_value *v)
{
	expr_function *function = expr_function_find(name->s, name->len);
	struct expr_value args[EXPR_ARGS_MAX] = {EXPR_VALUE_INIT, EXPR_VALUE_INIT};
	CLEANUP(expr_value_done) struct expr_value surplus = EXPR_VALUE_INIT;
	size_t count = 0;
	int rc;

	if (!function)
		return field_fail(p, "Unsupported function in expression");
	rc = field_expect(p, "(");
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
	return rc;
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
	CLEANUP(expr_value_done) struct expr_value i = EXPR_VALUE_INIT;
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

			rc = parse_dot(p, &name);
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
		return expr_eval_fail(
			p->eval, "an attribute name is longer than %d bytes", ATTRIBUTE_NAME_MAX);
	return 0;
}

/* Reads names with dots between them: an attribute, and a function if a parenthesis follows the last name. */
static int parse_chain(struct parser *p, struct expr_value *ret)
{
	CLEANUP(buf_done) struct buf chain = BUF_INIT(ATTRIBUTE_NAME_MAX);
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
		rc = parse_dot(p, &name);
	}
	if (rc == 0 && is_operator(p, "(") && !expr_function_find(name.s, name.len))
		rc = field_fail(p, "Unsupported function in expression");
	if (rc == 0)
		rc = expr_value_lookup(p->eval, buf_cstr(&chain), ret);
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

	if (rc < 0)
		return rc;
	rc = expr_token_number(&p->token, &ret->number, &fraction);
	if (rc == -ERANGE)
		return expr_eval_fail(p->eval, "a number needs more than %d bits", EXPR_INT_BITS);
	if (rc < 0)
		return expr_eval_fail(p->eval,
			"'%s' is not a number (leading zeros are not allowed; use 0x, 0o or 0b for "
			"other bases)",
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
		return expr_eval_fail(p->eval, rc == -EMSGSIZE
						       ? "a string is too long"
						       : "invalid escape: expected \\xHH or "
							 "\\uHHHH with a valid character code");
	return field_advance(p);
}

static int parse_primary(struct parser *p, struct expr_value *ret)
{
	int rc;

	if (p->token.kind == EXPR_TOKEN_NAME)
		return field_parse_name(p, ret);
	if (p->token.kind == EXPR_TOKEN_NUMBER)
		return parse_number(p, ret);
	if (p->token.kind == EXPR_TOKEN_TEXT)
		return parse_text(p, ret);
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
		return expr_eval_fail(p->eval, "the expression is nested too deeply");
	p->depth++;
	rc = parse_unary(p, ret);
	while (rc == 0 && (infix = find_infix(p)) && infix->level >= level) {
		CLEANUP(expr_value_done) struct expr_value right = EXPR_VALUE_INIT;

		if (!infix->op)
			return field_fail(p, "Unsupported operation");
		rc = field_advance(p);
		if (rc == 0)
			rc = parse_infix(p, infix->level + 1, &right);
		if (rc == 0)
			rc = expr_value_binary(p->eval, ret, infix->op, &right);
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
		return expr_eval_fail(eval, "unexpected space after '{'");
	rc = field_advance(&p);
	if (rc == 0)
		rc = parse_infix(&p, 1, ret);
	if (rc == 0 && p.token.kind != EXPR_TOKEN_END)
		rc = field_unexpected(&p);
	return rc;
}
