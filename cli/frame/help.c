/*
 * Prints the tables of verbs and programs: as help texts, as parts of the manual pages, and as words for the
 * completion.
 */
#include "config.h"
#include "cli/frame/verb.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/wrap.h"
#include "findings/findings.h"

static const struct verb_option *option_at(const struct verb *verb, int i)
{
	const struct verb_option *o = i < VERB_OPTIONS_MAX ? &verb->options[i] : NULL;

	return o && (o->letter || o->name) ? o : NULL;
}

/* Prints "-n", "--ttl DURATION" or "--watch[=DURATION]", with the letter of the option if it has one. */
static int print_short(const struct verb_option *o, FILE *out)
{
	const char *name = o->name ? o->name : "";

	if (o->takes == OPTION_MAYBE)
		return fprintf(out, "--%s[=%s]", name, o->value);
	return fprintf(out, "%s%.*s%s%s%s", o->letter ? "-" : "--", o->letter ? 1 : 0, &o->letter,
		o->letter ? "" : name, o->value ? " " : "", o->value ? o->value : "");
}

static int print_usage(const struct verb *verb, FILE *out)
{
	const struct verb_option *o;
	int len = fprintf(out, "%s%s%s", verb->name, *verb->args ? " " : "", verb->args);

	for (int i = 0; (o = option_at(verb, i)); i++) {
		if (o->among)
			continue;
		len += fprintf(out, " [");
		len += print_short(o, out);
		len += fprintf(out, "]");
	}
	return len;
}

static const char *const group_titles[] = {
	[GROUP_DAILY] = "Daily use",
	[GROUP_MEMBERS] = "Members",
	[GROUP_MANAGERS] = "Managers of nodes",
	[GROUP_REPAIR] = "Backup and repair",
};

static bool starts_group(const struct verb *v)
{
	return v == verbs || v->group != v[-1].group;
}

void verb_help_all(FILE *out)
{
	fprintf(out, "usage: collective [-s PATH] COMMAND [ARGUMENT ...]\n");
	for (const struct verb *v = verbs; v->name; v++) {
		if (starts_group(v))
			fprintf(out, "\n%s:\n", group_titles[v->group]);
		fprintf(out, "  %-11s  %s\n", v->name, v->help);
	}
	fprintf(out,
		"\nOptions:\n"
		"  -s, --socket PATH  The agent's socket (default: CONFLUENT_HOST if it is an\n"
		"                     absolute path, else " RUNDIR "/confluent/api.sock)\n"
		"  --version          Print the version\n\n"
		"\"collective help COMMAND\" shows the arguments and options of a command.\n"
		"For nodes and groups see nodeattrib(8), nodedefine(8) and nodelist(8).\n");
}

static void print_forms(const struct verb *program, FILE *out)
{
	const char *lead = "usage:";

	for (const char *form = program->args; form; lead = "   or:") {
		const char *end = strchrnul(form, '\n');

		fprintf(out, "%s %s%s%.*s\n", lead, program->name, *form ? " " : "",
			(int)(end - form), form);
		form = *end ? end + 1 : NULL;
	}
}

#define HELP_COLUMN 28
#define HELP_WIDTH  80

/* Prints the text in the second column, wrapped. column: where the cursor is. */
static void print_wrapped(const char *text, int column, FILE *out)
{
	if (column >= HELP_COLUMN) {
		fputc('\n', out);
		column = 0;
	}
	fprintf(out, "%*s", HELP_COLUMN - column, "");
	wrap_print(out, text, HELP_COLUMN, HELP_WIDTH);
}

/* Prints lines of at most 78 characters, and a full stop. In mdoc, each sentence begins a line. */
static void print_sentence(const char *text, FILE *out)
{
	size_t column = 0;

	while (*text) {
		size_t len = strcspn(text, " ");

		if (column && column + 1 + len > 78)
			column = (size_t)fprintf(out, "\n") - 1;
		column += (size_t)fprintf(out, "%s%.*s", column ? " " : "", (int)len, text);
		if (len && text[len - 1] == '.' && text[len])
			column = (size_t)fprintf(out, "\n") - 1;
		text += len + (text[len] == ' ');
	}
	fprintf(out, ".\n");
}

void verb_help(const struct verb *verb, FILE *out)
{
	const struct verb_option *o;
	bool durations = false;

	if (verb->program) {
		print_forms(verb, out);
	} else {
		fprintf(out, "usage: collective [-s PATH] ");
		print_usage(verb, out);
		fprintf(out, "\n");
	}
	fprintf(out, "\n%s.\n", verb->help);
	if (verb->details) {
		CLEANUP(freep) char *details = xasprintf("%s.", verb->details);

		wrap_print(out, details, 0, HELP_WIDTH);
	}
	for (int i = 0; (o = option_at(verb, i)); i++) {
		int len = 0;

		if (i == 0)
			fprintf(out, "\n");
		len += fprintf(out, "  ");
		if (o->letter)
			len += fprintf(out, "-%c%s", o->letter, o->name ? ", " : "");
		if (o->name)
			len += fprintf(out, "--%s", o->name);
		if (o->takes == OPTION_MAYBE)
			len += fprintf(out, "[=%s]", o->value);
		else if (o->takes == OPTION_VALUE)
			len += fprintf(out, " %s", o->value);
		print_wrapped(o->help, len, out);
		if (text_eq(o->value, "DURATION") || text_eq(o->value, "TIME"))
			durations = true;
	}
	if (durations)
		fputs("\nA DURATION takes the units ms, s, m, h and d, as in 90s or 1h30m.\n", out);
}

static void mdoc_option(const struct verb_option *o, FILE *out)
{
	if (o->letter)
		fprintf(out, "Fl %c", o->letter);
	if (o->letter && o->name)
		fprintf(out, " , ");
	if (o->name)
		fprintf(out, "Fl -%s", o->name);
	if (o->takes == OPTION_MAYBE)
		fprintf(out, " Ns Op = Ns Ar %s", o->value);
	else if (o->takes == OPTION_VALUE)
		fprintf(out, " Ar %s", o->value);
}

/* A word of verb.args: -x, NAME, NAME=NAME, a literal, or punctuation. */
static void mdoc_word(const char *word, size_t len, FILE *out)
{
	const char *equals = memchr(word, '=', len);

	if (*word == '-' && len > 1)
		fprintf(out, " Fl %.*s", (int)len - 1, word + 1);
	else if (*word >= 'a' && *word <= 'z')
		fprintf(out, " Cm %.*s", (int)len, word);
	else if (equals)
		fprintf(out, " Ar %.*s Ns = Ns Ar %.*s", (int)(equals - word), word,
			(int)(word + len - equals - 1), equals + 1);
	else if (*word >= 'A' && *word <= 'Z')
		fprintf(out, " Ar %.*s", (int)len, word);
	else
		fprintf(out, " %.*s", (int)len, word);
}

/* One line of verb.args: words and brackets. */
static void mdoc_args(const char *args, FILE *out)
{
	size_t len;

	for (; *args && *args != '\n'; args += len) {
		len = strcspn(args, " []\n");
		if (len)
			mdoc_word(args, len, out);
		else if (*args == '[')
			fprintf(out, " Oo");
		else if (*args == ']')
			fprintf(out, " Oc");
		len += !len;
	}
}

static void mdoc_options(const struct verb *verb, FILE *out)
{
	const struct verb_option *o;

	for (int i = 0; (o = option_at(verb, i)); i++) {
		fprintf(out, "%s.It ", i ? "" : ".Bl -tag -width Ds\n");
		mdoc_option(o, out);
		fprintf(out, "\n");
		print_sentence(o->help, out);
		if (!option_at(verb, i + 1))
			fprintf(out, ".El\n");
	}
}

void verb_mdoc(FILE *out)
{
	for (const struct verb *v = verbs; v->name; v++) {
		if (starts_group(v))
			fprintf(out, "%s.Ss %s\n.Bl -tag -width Ds\n", v == verbs ? "" : ".El\n",
				group_titles[v->group]);
		fprintf(out, ".It Cm %s", v->name);
		mdoc_args(v->args, out);
		fprintf(out, "\n");
		print_sentence(v->help, out);
		if (v->details)
			print_sentence(v->details, out);
		mdoc_options(v, out);
	}
	fprintf(out, ".El\n");
}

void program_mdoc(const struct verb *program, FILE *out)
{
	fprintf(out, ".Sh NAME\n.Nm %s\n.Nd %c%s\n.Sh SYNOPSIS\n", program->name,
		text_lower(program->help[0]), program->help + 1);
	for (const char *form = program->args; form;) {
		const char *end = strchrnul(form, '\n');

		/* mdoc ignores the blank between the dot and the macro */
		fprintf(out, ".Nm\n%s", *form ? "." : "");
		mdoc_args(form, out);
		fprintf(out, "%s", *form ? "\n" : "");
		form = *end ? end + 1 : NULL;
	}
	fprintf(out, ".Sh OPTIONS\n");
	mdoc_options(program, out);
}

void program_words(const struct verb *verb, FILE *out)
{
	const struct verb_option *o;

	fprintf(out, "%s", verb->name);
	for (int i = 0; (o = option_at(verb, i)); i++) {
		if (o->letter)
			fprintf(out, " -%c", o->letter);
		if (o->name)
			fprintf(out, " --%s", o->name);
	}
	fprintf(out, "\n");
}

void verb_words(FILE *out)
{
	for (const struct verb *v = verbs; v->name; v++)
		program_words(v, out);
	fputs("help\n", out);
}

void verb_finding_words(FILE *out)
{
	for (size_t i = 0; i < FINDING_ROWS; i++) {
		if (findings_check_silence(finding_rows[i].id, NULL) == 0)
			fprintf(out, "%s\n", finding_rows[i].id);
	}
}
