/*
 * Splits the line into commands and words as a shell does, to find out which characters were quoted. Nothing is
 * expanded. Each word becomes a pattern for fnmatch(), in which quoted characters stand for themselves.
 */
#include "config.h"
#include "cli/nodes/typed.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

struct word {
	const char *at; /* in the line, as typed */
	size_t len;
	char *pattern;
	bool glob; /* it has unquoted *, ? or [: the shell looks for files */
	bool variable; /* it has an unquoted variable or command: the shell looks for files with its value */
	bool quoted; /* it has a variable or command in quotes: the value stays as it is */
};

static void typed_add(struct buf *pattern, char c, bool literal)
{
	const char text[] = {'\\', c};
	bool escaped = literal && strchr("*?[]\\", c);

	/* can't fail: the buffer has room for twice the line */
	(void)!buf_add(pattern, text + !escaped, 1 + (size_t)escaped);
}

/* Adds the quoted part that begins at p; returns its end. */
static const char *typed_take_quoted(const char *p, struct word *word, struct buf *pattern)
{
	char quote = *p++;

	for (; *p && *p != quote; p++) {
		if (quote == '"' && *p == '\\' && p[1] && strchr("\\\"$`", p[1]))
			p++;
		else if (quote == '"' && strchr("$`", *p))
			word->quoted = true;
		typed_add(pattern, *p, true);
	}
	return *p ? p + 1 : p;
}

/* Returns the end of "$(…)" at p, or p if there is none. */
static const char *skip_command(const char *p)
{
	unsigned open = 0;

	if (p[0] != '$' || p[1] != '(')
		return p;
	for (p++; *p; p++) {
		open += *p == '(';
		if (*p == ')' && --open == 0)
			return p + 1;
	}
	return p;
}

/* Parses the word at *at and moves behind it; false: there is none. ret->pattern is new. */
static bool typed_take_word(const char **at, struct word *ret)
{
	const char *p = *at;
	struct buf pattern = BUF_INIT(2 * strlen(p) + 1);

	*ret = (struct word){.at = p};
	while (*p && !strchr(" \t\r\n;|&()<>", *p)) {
		if (*p == '\'' || *p == '"') {
			p = typed_take_quoted(p, ret, &pattern);
			continue;
		}
		if (*p == '\\' && p[1]) {
			typed_add(&pattern, p[1], true);
			p += 2;
			continue;
		}
		ret->variable |= *p == '$' || *p == '`';
		if (skip_command(p) != p) {
			p = skip_command(p);
			continue;
		}
		ret->glob |= strchr("*?[", *p) != NULL;
		typed_add(&pattern, *p++, false);
	}
	ret->len = (size_t)(p - *at);
	*at = p;
	ret->pattern = ret->len ? xstrdup(buf_cstr(&pattern)) : NULL;
	buf_done(&pattern);
	return ret->len > 0;
}

static bool is_program(const char *word, const char *program)
{
	const char *slash = strrchr(word, '/');

	return text_eq(slash ? slash + 1 : word, program);
}

bool typed_replaced(const char *line, const char *program, const char *argument, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX], file[TEXT_PRINTABLE_MAX];
	bool ours = false, redirects = false, explained = false, found = false;
	struct word word;

	text_printable(argument, strlen(argument), file);
	while (!found && *line) {
		if (!typed_take_word(&line, &word)) {
			if (!strchr(" \t", *line)) {
				redirects = strchr("<>", *line) || (redirects && *line == '&');
				ours &= redirects;
			}
			line++;
		} else if (redirects) {
			redirects = false;
		} else if (!ours) {
			ours = is_program(word.pattern, program);
		} else if (word.glob && !word.variable) {
			found = fnmatch(word.pattern, argument, 0) == 0;
			text_printable(word.at, word.len, shown);
		} else if (word.variable && !*err->text) {
			text_printable(word.at, word.len, shown);
			err_set(err, -EINVAL,
				"%s is a file here, so the shell may have expanded %s: write "
				"\"%s\" in double quotes",
				file, shown, shown);
		} else {
			explained |= word.quoted || fnmatch(word.pattern, argument, 0) == 0;
		}
		free(word.pattern);
	}
	if (found)
		err_set(err, -EINVAL,
			"%s is a file here, so the shell expanded %s: write '%s' in quotes", file,
			shown, shown);
	return found || (*err->text && !explained);
}
