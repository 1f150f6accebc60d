#include "config.h"
#include "expression/catalog_source.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/catalog.h"

/* ---- Python's tokens ---- */

enum token_kind { TOKEN_END, TOKEN_STRING, TOKEN_WORD, TOKEN_SIGN };

struct scanner {
	const char *rest;
	int depth; /* of brackets, after the token */
	enum token_kind kind;
	const char *text; /* of the token; that of a string is without its quotes */
	size_t len;
};

static void scan_string(struct scanner *s)
{
	const char *quote = s->rest;
	const size_t quotes = quote[1] == *quote && quote[2] == *quote ? 3 : 1;
	const char *end = quote + quotes;

	while (*end && strncmp(end, quote, quotes) != 0)
		end += *end == '\\' && end[1] ? 2 : 1;
	s->kind = *end ? TOKEN_STRING : TOKEN_END;
	s->text = quote + quotes;
	s->len = (size_t)(end - s->text);
	s->rest = *end ? end + quotes : end;
}

/* Reads the next token. Returns false at the end of the text. */
static bool scan(struct scanner *s)
{
	s->rest += strspn(s->rest, " \t\r\n\\");
	while (*s->rest == '#') {
		s->rest += strcspn(s->rest, "\n");
		s->rest += strspn(s->rest, " \t\r\n\\");
	}
	if (*s->rest == '\'' || *s->rest == '"') {
		scan_string(s);
		return s->kind != TOKEN_END;
	}
	s->text = s->rest;
	while (text_is_alnum(*s->rest) || *s->rest == '_')
		s->rest++;
	s->kind = s->rest > s->text ? TOKEN_WORD : TOKEN_END;
	if (s->kind == TOKEN_END && *s->rest) {
		s->kind = TOKEN_SIGN;
		if (strchr("([{", *s->rest))
			s->depth++;
		if (strchr(")]}", *s->rest))
			s->depth--;
		s->rest++;
	}
	s->len = (size_t)(s->rest - s->text);
	return s->kind != TOKEN_END;
}

static bool token_is(const struct scanner *s, enum token_kind kind, const char *text)
{
	return s->kind == kind && s->len == strlen(text) && memcmp(s->text, text, s->len) == 0;
}

/* Consumes the next token if it is this one. */
static bool scan_if(struct scanner *s, enum token_kind kind, const char *text)
{
	struct scanner next = *s;

	if (!scan(&next) || !token_is(&next, kind, text))
		return false;
	*s = next;
	return true;
}

/* Goes to the next key of the dictionary at this depth, and past its colon. Returns false at the dictionary's end. */
static bool scan_key(struct scanner *s, int depth, struct scanner *ret_key)
{
	while (s->depth >= depth && scan(s)) {
		*ret_key = *s;
		if (s->kind == TOKEN_STRING && s->depth == depth && scan_if(s, TOKEN_SIGN, ":"))
			return true;
	}
	return false;
}

/* ---- attributes ---- */

static const struct {
	const char *property, *type;
} lists[] = {{"validvalues", "one"}, {"validlist", "some"}, {"validlistkeys", "keys"}};

/* A table separates values by blanks, so a wildcard stands for a blank within one. */
static int add_value(struct buf *values, const struct scanner *s)
{
	int rc = s->len ? buf_str(values, " ") : 0;

	for (size_t i = 0; i < s->len && rc == 0; i++)
		rc = buf_add(values, (unsigned char)s->text[i] <= ' ' ? "?" : s->text + i, 1);
	return rc;
}

/* Reads a tuple, list or set of strings. Returns false for any other expression, whose values only Python could tell. */
static bool read_values(struct scanner *s, struct buf *values)
{
	const int depth = s->depth;

	if (!scan(s) || s->depth <= depth)
		return false;
	while (scan(s) && s->depth > depth) {
		if (s->kind == TOKEN_STRING ? add_value(values, s) < 0
					    : !token_is(s, TOKEN_SIGN, ","))
			return false;
	}
	return scan_if(s, TOKEN_SIGN, ",") || scan_if(s, TOKEN_SIGN, "}");
}

/* Reads the properties of an attribute, and returns its type. */
static const char *read_properties(struct scanner *s, struct buf *values)
{
	const char *type = "any";
	struct scanner key;

	if (!scan_if(s, TOKEN_SIGN, "{"))
		return type;
	while (scan_key(s, 2, &key)) {
		if (token_is(&key, TOKEN_STRING, "type") && scan_if(s, TOKEN_WORD, "bool"))
			type = "boolean";
		for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
			if (!token_is(&key, TOKEN_STRING, lists[i].property) || values->len)
				continue;
			if (read_values(s, values))
				type = lists[i].type;
			else
				buf_reset(values);
		}
	}
	return type;
}

static bool scan_to_attributes(struct scanner *s)
{
	while (scan(s)) {
		if (s->depth == 0 && token_is(s, TOKEN_WORD, "node") &&
			scan_if(s, TOKEN_SIGN, "=") && scan_if(s, TOKEN_SIGN, "{"))
			return true;
	}
	return false;
}

int catalog_source_parse(const char *source, char **ret, struct err *err)
{
	CLEANUP(buf_done) struct buf table = BUF_INIT(CATALOG_TABLE_MAX - sizeof(CATALOG_FORMER));
	struct scanner s = {.rest = source}, key;

	if (!scan_to_attributes(&s))
		return err_set(err, -EINVAL, "it has no dictionary named node");
	while (scan_key(&s, 1, &key)) {
		CLEANUP(buf_done) struct buf values = BUF_INIT(ATTRIBUTE_PATTERN_MAX);
		CLEANUP(freep) char *name = xstrndup(key.text, key.len);
		const char *type = read_properties(&s, &values);

		if (attribute_name_valid(name) &&
			buf_printf(&table, "%s %s%s\n", name, type, buf_cstr(&values)) < 0)
			return err_set(err, -EINVAL, "it has too many attributes");
	}
	if (s.depth > 0 || table.len == 0)
		return err_set(err, -EINVAL, "its dictionary of attributes is incomplete");
	*ret = buf_take(&table);
	return 0;
}
