#include "config.h"
#include "cli/nodes/assign.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "cli/frame/ask.h"
#include "plan/plan.h"
#include "wire/frame.h"

void assign_done(struct assignments *a)
{
	for (size_t i = 0; i < a->n; i++) {
		free(a->list[i].name);
		secret_free(a->list[i].value);
	}
	free(a->list);
	*a = (struct assignments){NULL, 0};
}

int assign_check_count(size_t n, struct err *err)
{
	if (n <= PLAN_CHANGES_MAX)
		return 0;
	return err_set(err, -E2BIG,
		"%zu attributes in one request, at most %d are allowed: set the rest with another "
		"command",
		n, PLAN_CHANGES_MAX);
}

/* Takes name and value. */
static void assign_add(struct assignments *a, char *name, enum assign_how how, char *value)
{
	unsigned round = 0;

	/* assign_check_count() keeps the list short enough for a linear search. */
	for (size_t i = 0; i < a->n; i++)
		round += strcmp(a->list[i].name, name) == 0;
	a->list = xrealloc(a->list, a->n + 1, sizeof(*a->list));
	a->list[a->n++] = (struct assignment){name, how, value, round};
}

const char *assign_hint(const char *word, const char *next)
{
	size_t len = strlen(word);

	if (next && ((*next == '=' && !strchr(word, '=')) ||
			    (len && word[len - 1] == '=' && !strchr(next, '='))))
		return " (write ATTRIBUTE=VALUE, without spaces around '=')";
	return "";
}

int assign_word(struct assignments *a, char *word, struct err *err)
{
	enum assign_how how = ASSIGN_SET;
	size_t len = strcspn(word, "=");
	char shown[TEXT_PRINTABLE_MAX];
	char *value = word + len + 1;

	if (word[len] && len && strchr(",-^", word[len - 1]))
		how = word[--len] == ',' ? ASSIGN_PREPEND : ASSIGN_REMOVE;
	if (!word[len] || !len)
		return err_set(err, -EINVAL, "'%s' is not of the form ATTRIBUTE=VALUE",
			text_printable(word, strcspn(word, "="), shown));
	assign_add(a, xstrndup(word, len), how, xstrdup(value));
	mem_wipe(value, strlen(value));
	return 0;
}

void assign_clear(struct assignments *a, const char *name)
{
	/* clearing an attribute twice needs only one request */
	for (size_t i = 0; i < a->n; i++)
		if (strcmp(a->list[i].name, name) == 0)
			return;
	assign_add(a, xstrdup(name), ASSIGN_CLEAR, NULL);
}

int assign_environment(struct assignments *a, const char *name, struct err *err)
{
	CLEANUP(freep) char *variable = xstrdup(name);
	CLEANUP(freep) char *capitals = NULL;
	const char *value;

	for (char *p = variable; *p; p++)
		if (*p == '.' || *p == '-')
			*p = '_';
	value = getenv(variable);
	capitals = xstrdup(variable);
	for (char *p = capitals; *p; p++)
		if (*p >= 'a' && *p <= 'z')
			*p = (char)(*p & ~0x20);
	if (!value)
		value = getenv(capitals);
	if (!value)
		return err_set(err, -ENOENT, "%s: neither %s nor %s is in the environment", name,
			variable, capitals);
	assign_add(a, xstrdup(name), ASSIGN_SET, xstrdup(value));
	return 0;
}

int assign_prompt(struct assignments *a, const char *name, struct call *call, struct err *err)
{
	CLEANUP(freep) char *question = xasprintf("Enter value for %s: ", name);
	CLEANUP(freep) char *again = xasprintf("Confirm value for %s: ", name);
	char *value =
		ask_hidden_twice(call, question, again, "Values did not match.\n", "--environment");

	if (!value)
		return err_set(err, -ENODATA, "no value was given for %s", name);
	assign_add(a, xstrdup(name), ASSIGN_SET, value);
	return 0;
}

/* ---- files ---- */

/*
 * A file is split as by a shell, but only where nobody could mean something else. A password may have any character, and a wrong
 * one is stored without a trace. So a quote or backslash that may be part of a value is refused, and so are the characters that
 * mail programs and wikis put in the place of quotes and blanks.
 */

#define BLANKS	   " \t"
#define QUOTES	   "'\""
#define USE_QUOTES ": put the whole value in \"...\", with \\\" for \" and \\\\ for \\"

/* Splits one line. A word loses its quotes in place, which only makes it shorter. */
struct splitter {
	char *at; /* the next character to read */
	char *to; /* where the word continues */
	struct err *err;
};

static int splitter_take_quoted(struct splitter *s)
{
	char quote = *s->at++;

	for (; *s->at != quote; s->at++) {
		if (*s->at == '\\' && quote == '"' && s->at[1] && strchr("\"\\", s->at[1]))
			s->at++;
		if (!*s->at)
			return err_set(s->err, -EINVAL, "unbalanced quotation mark");
		*s->to++ = *s->at;
	}
	/* YAML and SQL write a quotation mark like this, but a shell would drop both. */
	if (*++s->at == quote)
		return err_set(s->err, -EINVAL, "quotation mark within a value" USE_QUOTES);
	return 0;
}

static int splitter_take_escaped(struct splitter *s)
{
	/* These are the characters that printf %q escapes. */
	static const char special[] = BLANKS QUOTES "\\!#$&()*,;<=>?[]^`{|}~";

	if (!s->at[1 + strspn(s->at + 1, BLANKS)])
		return err_set(s->err, -EINVAL, "a backslash does not continue a line" USE_QUOTES);
	if (!strchr(special, s->at[1]))
		return err_set(s->err, -EINVAL, "the backslash would be dropped" USE_QUOTES);
	*s->to++ = s->at[1];
	s->at += 2;
	return 0;
}

static int splitter_take_plain(struct splitter *s)
{
	uint32_t code;
	size_t len = text_next_char(s->at, strnlen(s->at, 4), &code);
	int rc = textfile_check_unquoted(code, s->err);

	if (rc < 0)
		return rc;
	memmove(s->to, s->at, len);
	s->to += len;
	s->at += len;
	return 0;
}

static bool splitter_word_ends(const struct splitter *s)
{
	return !*s->at || strchr(BLANKS, *s->at);
}

/* Returns the word that begins here. Quotes must enclose the word or its value. They may also adjoin each other and escaped
 * characters, as in 'it'\''s'. */
static int splitter_take_word(struct splitter *s, char **ret)
{
	bool may_quote = true, in_name = true, quoted = false;
	int rc = 0;

	*ret = s->to = s->at;
	while (rc == 0 && !splitter_word_ends(s)) {
		char c = *s->at;
		bool is_quote = strchr(QUOTES, c) != NULL;

		if (is_quote ? !may_quote : quoted && c != '\\')
			return err_set(s->err, -EINVAL, "quotation mark within a value" USE_QUOTES);
		if (is_quote)
			rc = splitter_take_quoted(s);
		else if (c == '\\')
			rc = splitter_take_escaped(s);
		else
			rc = splitter_take_plain(s);
		quoted = is_quote;
		may_quote = is_quote || c == '\\' || (c == '=' && in_name);
		in_name = in_name && c != '=' && !is_quote;
	}
	s->at += *s->at != '\0';
	*s->to = '\0';
	return rc;
}

static int assign_line(struct assignments *a, char *line, struct err *err)
{
	struct splitter s = {.at = line + strspn(line, BLANKS), .err = err};
	bool open = false; /* the last word ended with its '=' */

	while (*s.at && *s.at != '#') {
		struct err why;
		char *word = NULL;
		int rc = assign_check_count(a->n + 1, err);

		if (rc == 0)
			rc = splitter_take_word(&s, &word);
		if (rc < 0)
			return rc;
		s.at += strspn(s.at, BLANKS);
		if (assign_word(a, word, &why) < 0)
			return err_set(err, -EINVAL, "%s%s", why.text,
				open ? assign_hint("=", word) : assign_hint(word, s.at));
		open = !*a->list[a->n - 1].value;
	}
	return 0;
}

int assign_file(struct assignments *a, const char *path, struct err *err)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(FRAME_REQUEST_MAX);
	int rc = textfile_read(path, &text, err);
	char *rest = text.data;

	if (rc == 0)
		rc = textfile_check(&text, path, err);
	for (unsigned line = 1; rc == 0 && rest; line++) {
		rc = assign_line(a, strsep(&rest, "\n"), err);
		if (rc < 0)
			return err_wrap(err, rc, "%s: line %u", path, line);
	}
	if (rc == 0 && !a->n)
		return err_set(err, -EINVAL, "%s: the file sets no attributes", path);
	return rc;
}

/* ---- requests ---- */

static void assign_set(json *parameters, const struct assignment *one)
{
	if (one->how == ASSIGN_SET || one->how == ASSIGN_CLEAR)
		json_set_str(parameters, one->name, one->value);
	else
		json_set_str(json_set(parameters, one->name, json_new_object()),
			one->how == ASSIGN_PREPEND ? "prepend" : "remove", one->value);
}

json *assign_parameters(const struct assignments *a, unsigned round, bool *ret_last)
{
	json *parameters = json_new_object();

	*ret_last = true;
	for (size_t i = 0; i < a->n; i++) {
		if (a->list[i].round == round)
			assign_set(parameters, &a->list[i]);
		*ret_last = *ret_last && a->list[i].round <= round;
	}
	return parameters;
}
