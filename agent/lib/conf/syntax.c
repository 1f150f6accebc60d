/*
 * The most common syntax error is a value without quotes, so the line of the error is searched for one. libconfig
 * has no error codes; its errors can only be told apart by their texts.
 */
#include "config.h"
#include "conf/syntax.h"

#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "conf/option.h"
#include "conf/problem.h"
#include "conf/scan.h"

#define DIGITS	   "0123456789"
#define NAME_CHARS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_*"
#define BLANKS	   " \t\v\f"

bool syntax_is_twice(const config_t *tree)
{
	return strstr(config_error_text(tree), "duplicate") != NULL;
}

static bool syntax_is_word(const char *p, size_t len, const char *word)
{
	return len == strlen(word) && strncasecmp(p, word, len) == 0;
}

/* True: libconfig accepts the value at p, or at least its beginning. */
static bool is_value(const char *p)
{
	size_t len = strcspn(p, BLANKS ";,}#");
	size_t sign = *p == '+' || *p == '-';
	size_t hex = strncasecmp(p, "0x", 2) == 0 ? 2 : 0;
	size_t number = strspn(p + sign + hex, hex ? DIGITS "abcdefABCDEF" : DIGITS) + sign + hex;

	if (!len || strchr("\"[({/", *p))
		return *p != '/' || p[1] == '/' || p[1] == '*';
	number += strspn(p + number, "L");
	return number == len || syntax_is_word(p, len, "true") || syntax_is_word(p, len, "false");
}

/* The name of the first setting in the line without a valid value, new; NULL: all are valid. */
static char *name_without_value(const char *line)
{
	const char *p = line;

	while (*p && *p != '#') {
		size_t len = strspn(p, NAME_CHARS);
		const char *sign = p + len + strspn(p + len, BLANKS);

		if (*p == '"') {
			p += 1 + strcspn(p + 1, "\"");
			p += *p ? 1 : 0;
		} else if (len && *sign && strchr("=:", *sign)) {
			const char *value = sign + 1 + strspn(sign + 1, BLANKS);

			if (!is_value(value))
				return xstrndup(p, len);
			p = value;
		} else {
			p += len ? len : 1;
		}
	}
	return NULL;
}

void syntax_explain(
	const config_t *tree, const char *text, const char *file, struct conf_problems *problems)
{
	unsigned number = (unsigned)config_error_line(tree);
	const char *start = scan_line(text, number);
	CLEANUP(freep) char *line = xstrndup(start, strcspn(start, "\n"));
	CLEANUP(freep) char *name = name_without_value(line);
	const struct conf_option *option = name ? option_find(NULL, name) : NULL;
	char expected[OPTION_EXPECTED_MAX];

	if (syntax_is_twice(tree))
		problem_add(problems, file, number, "a name appears twice (expected once)");
	else if (strstr(config_error_text(tree), "array"))
		problem_add(problems, file, number,
			"the values of a list are of different types (expected strings only)");
	else if (option && option->kind != OPTION_TEXT && option->kind != OPTION_CHOICE &&
		 option->kind != OPTION_URLS)
		problem_add(problems, file, number,
			"%.63s: the value is neither a number nor in quotes (expected %s)", name,
			option_expected(option, expected));
	else if (name)
		problem_add(problems, file, number,
			"%.63s: the value is neither a number nor in quotes (expected %.63s = "
			"\"TEXT\")",
			name, name);
	else if (line[strspn(line, BLANKS)] == '[')
		problem_add(problems, file, number,
			"a section in brackets (expected SECTION: { OPTION = VALUE; ... };)");
	else
		problem_add(problems, file, number,
			"syntax error (expected SECTION: { OPTION = VALUE; ... };)");
}
