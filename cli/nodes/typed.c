/*
 * Splits the line into commands and words as a shell does, to find out which characters were quoted. Nothing is
 * expanded. Each word becomes a pattern for fnmatch(), in which quoted characters stand for themselves.
 */
#include "config.h"
#include "cli/nodes/typed.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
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
	(void)buf_add(pattern, text + !escaped, 1 + (size_t)escaped);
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

/* What a line shows about the origin of an argument. */
struct origin {
	bool runs;		       /* the line runs the program */
	char glob[TEXT_PRINTABLE_MAX]; /* a pattern among the program's words that matches it */
	char variable
		[TEXT_PRINTABLE_MAX]; /* the first of the program's words with an unquoted variable */
	bool explained; /* the program's words or the list of a loop can yield it without a pattern */
	bool named;	/* any command of the line has it as a word */
};

/* True if the word is the argument itself, or an exported variable with that value. */
static bool word_names(const struct word *word, const char *argument)
{
	const char *value = word->pattern[0] == '$' ? getenv(word->pattern + 1) : NULL;

	if (value)
		return text_eq(value, argument);
	return !word->glob && !word->variable && fnmatch(word->pattern, argument, 0) == 0;
}

/* Takes note of a word that follows the name of the program. */
static void origin_add(struct origin *origin, const struct word *word, const char *argument)
{
	if (word->glob && !word->variable) {
		if (fnmatch(word->pattern, argument, 0) == 0)
			text_printable(word->at, word->len, origin->glob);
	} else if ((word->quoted && !word->variable) || word_names(word, argument)) {
		origin->explained = true;
	} else if (word->variable && !*origin->variable) {
		text_printable(word->at, word->len, origin->variable);
	}
}

static void origin_find(
	const char *line, const char *program, const char *argument, struct origin *ret)
{
	bool ours = false, redirects = false, loop = false;
	const char *at = line;
	struct word word;

	*ret = (struct origin){false};
	while (*at) {
		if (!typed_take_word(&at, &word)) {
			if (!strchr(" \t", *at)) {
				redirects = strchr("<>", *at) || (redirects && *at == '&');
				ours &= redirects;
				loop &= *at == '(';
			}
			at++;
			continue;
		}
		if (redirects) {
			redirects = false;
		} else if (ours) {
			origin_add(ret, &word, argument);
		} else {
			ours = is_program(word.pattern, program);
			ret->runs |= ours;
			loop |= text_eq(word.pattern, "for") || text_eq(word.pattern, "foreach");
		}
		/* Confluent splits the line only at blanks, so it does not find the name in "a=(n3)". */
		if (word_names(&word, argument)) {
			ret->named |= loop || word.at == line || strchr(" \t\n", word.at[-1]);
			ret->explained |= loop;
		}
		free(word.pattern);
	}
}

/* True if a command in any "$(…)" of the line has the argument as a word. */
static bool inner_command_names(const char *line, const char *program, const char *argument)
{
	struct origin origin = {false};

	for (const char *p = strstr(line, "$("); p && !origin.named; p = strstr(p + 2, "$(")) {
		CLEANUP(freep) char *inner = xstrndup(p + 2, (size_t)(skip_command(p) - (p + 2)));

		origin_find(inner, program, argument, &origin);
	}
	return origin.named;
}

int typed_check(const char *line, const char *command, const char *program, const char *argument,
	struct err *err)
{
	struct origin in_line, in_command;
	char file[TEXT_PRINTABLE_MAX];
	const char *glob;

	line = line ? line : "";
	command = command ? command : "";
	origin_find(*line ? line : command, program, argument, &in_line);
	origin_find(command, program, argument, &in_command);
	text_printable(argument, strlen(argument), file);

	glob = *in_command.glob ? in_command.glob : in_line.glob;
	if (*glob)
		return err_set(err, -EINVAL,
			"%s is a file here, so the shell expanded %s: write '%s' in quotes", file,
			glob, glob);
	if (in_command.runs && !in_line.named && !inner_command_names(line, program, argument))
		return err_set(err, -EINVAL,
			"%s is a file here and is not in the last line of the shell's history, "
			"so the shell may have expanded a pattern: run the command in another "
			"folder",
			file);
	if (*in_line.variable && !in_line.explained)
		return err_set(err, -EINVAL,
			"%s is a file here, so the shell may have expanded %s: write \"%s\" in "
			"double quotes",
			file, in_line.variable, in_line.variable);
	return 0;
}
