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

/* Takes name and value. */
static void assign_add(struct assignments *a, char *name, enum assign_how how, char *value)
{
	unsigned round = 0;

	/* a command line is short enough for a linear search */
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

struct splitter {
	char *at;
	const char *path;
	int line;
	struct err *err;
};

/* Moves to the next word; false: there is none. */
static bool skip_blanks(struct splitter *s)
{
	for (;; s->at++) {
		if (*s->at == '#')
			s->at += strcspn(s->at, "\n");
		if (!*s->at || !strchr(" \t\r\n", *s->at))
			return *s->at;
		s->line += *s->at == '\n';
	}
}

/* Copies the quoted text that begins here to *to, and moves behind the closing quote. */
static int assign_take_quoted(struct splitter *s, char **to)
{
	char quote = *s->at++;
	int line = s->line;

	for (; *s->at != quote; s->at++) {
		if (*s->at == '\\' && quote == '"' && s->at[1] && strchr("\"\\", s->at[1]))
			s->at++;
		if (!*s->at)
			return err_set(s->err, -EINVAL, "%s: line %d: unbalanced quotation mark",
				s->path, line);
		s->line += *s->at == '\n';
		*(*to)++ = *s->at;
	}
	s->at++;
	return 0;
}

/* Returns the word that begins here. Its quotes are removed in place, which only makes it shorter. */
static int assign_take_word(struct splitter *s, char **ret)
{
	char *to = s->at;
	int rc = 0;
	char end;

	*ret = to;
	while (rc == 0 && *s->at && !strchr(" \t\r\n", *s->at)) {
		if (*s->at == '\'' || *s->at == '"') {
			rc = assign_take_quoted(s, &to);
			continue;
		}
		if (*s->at == '\\' && s->at[1])
			s->at++;
		*to++ = *s->at++;
	}
	end = *s->at;
	s->line += end == '\n';
	s->at += end != '\0';
	*to = '\0';
	return rc;
}

int assign_file(struct assignments *a, const char *path, struct err *err)
{
	struct buf text = BUF_INIT(FRAME_REQUEST_MAX);
	struct splitter s = {.path = path, .line = 1, .err = err};
	bool open = false; /* the last word ended with its '=' */
	int rc = textfile_read(path, &text, err);

	if (rc == 0)
		rc = textfile_check(&text, path, err);
	s.at = text.data;
	while (rc == 0 && s.at && skip_blanks(&s)) {
		int line = s.line;
		struct err why;
		char *word;

		rc = assign_take_word(&s, &word);
		if (rc == 0 && assign_word(a, word, &why) < 0)
			rc = err_set(err, -EINVAL, "%s: line %d: %s%s", path, line, why.text,
				open ? assign_hint("=", word)
				     : assign_hint(word, s.at + strspn(s.at, " \t")));
		open = rc == 0 && a->n && !*a->list[a->n - 1].value;
	}
	if (rc == 0 && !a->n)
		rc = err_set(err, -EINVAL, "%s: the file sets no attributes", path);
	buf_wipe(&text);
	return rc;
}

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
