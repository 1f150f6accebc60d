/*
 * Prints options: as the sample file, as help, and for the manual page. struct wrap breaks
 * the lines for all of them.
 */
#include "config.h"
#include "conf/conf.h"

#include <stdarg.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/option.h"

struct wrap {
	FILE *out;
	const char *indent; /* before each line */
	size_t width;	    /* of a line, without indent */
	bool mdoc;	    /* `x` becomes ".Ql x", and each sentence begins on a new line */
	size_t used;	    /* length of the current line */
};

static void wrap_end(struct wrap *w)
{
	if (w->used)
		fputc('\n', w->out);
	w->used = 0;
}

static void wrap_word(struct wrap *w, const char *word, size_t len)
{
	if (w->used && w->used + 1 + len > w->width)
		wrap_end(w);
	if (w->used)
		fputc(' ', w->out);
	else
		fputs(w->indent, w->out);
	if (w->mdoc && !w->used && (*word == '.' || *word == '\''))
		fputs("\\&", w->out);
	fwrite(word, 1, len, w->out);
	w->used += len + 1;
	if (w->mdoc && word[len - 1] == '.')
		wrap_end(w);
}

/* Adds "`word`" with the punctuation after it. */
static void wrap_literal(struct wrap *w, const char *token, size_t len)
{
	const char *end = memchr(token + 1, '`', len - 1);
	int word = end ? (int)(end - token) - 1 : (int)len - 1;
	const char *rest = end ? end + 1 : token + len;
	size_t rest_len = (size_t)(token + len - rest);
	CLEANUP(freep) char *plain = NULL;

	if (w->mdoc) {
		wrap_end(w);
		fprintf(w->out, ".Ql %.*s%s%.*s\n", word, token + 1, rest_len ? " " : "",
			(int)rest_len, rest);
		return;
	}
	plain = xasprintf("'%.*s'%.*s", word, token + 1, (int)rest_len, rest);
	wrap_word(w, plain, strlen(plain));
}

static void wrap_text(struct wrap *w, const char *text)
{
	while (*text) {
		/* a literal may contain blanks */
		const char *close = *text == '`' ? strchr(text + 1, '`') : NULL;
		size_t len = close ? (size_t)(close - text) : 0;

		len += strcspn(text + len, " ");
		if (*text == '`')
			wrap_literal(w, text, len);
		else if (len)
			wrap_word(w, text, len);
		text += len;
		text += strspn(text, " ");
	}
}

static void PRINTF_LIKE(2, 3) wrap_printf(struct wrap *w, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	wrap_text(w, text);
}

/* Adds the valid values, the default (unless a file shows it), and whether a new value needs a restart. */
static void wrap_facts(struct wrap *w, const struct conf_option *o)
{
	char expected[OPTION_EXPECTED_MAX];

	wrap_printf(w, "Expected: %s.", option_expected(o, expected));
	if (o->unset || !o->dflt)
		wrap_printf(w, "Default: %s.", o->unset ? o->unset : "none");
	else if (w->mdoc)
		wrap_printf(w, "Default: `%s`.", o->dflt);
	if (o->bundle)
		wrap_text(w, "On a member, the default is the collective's value.");
	wrap_text(w, o->at_once ? "A reload applies a new value." : "A new value needs a restart.");
	wrap_end(w);
}

static bool starts_section(size_t i)
{
	return i == 0 || !text_eq(conf_options[i].section, conf_options[i - 1].section);
}

static bool ends_section(size_t i)
{
	return i + 1 == CONF_OPTIONS || starts_section(i + 1);
}

void conf_sample(FILE *out)
{
	CLEANUP(conf_freep) struct conf *conf = conf_new();
	struct wrap w = {.out = out, .indent = "\t# ", .width = 88};

	fputs("# Configuration of collectived(8). Most sites need to set nothing. To set an "
	      "option, "
	      "remove\n"
	      "# the '#' in front of it; \"\" means unset. The value shown is the default, unless "
	      "the\n"
	      "# comment names another one. collectived -t checks this file; see "
	      "collective.conf(5).\n",
		out);
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *value = option_format(conf, o);

		if (starts_section(i))
			fprintf(out, "\n%s:\n{\n", o->section);
		else
			fputc('\n', out);
		wrap_text(&w, o->help);
		wrap_end(&w);
		wrap_facts(&w, o);
		fprintf(out, "\t#%s = %s;\n", o->name, value);
		if (ends_section(i))
			fputs("};\n", out);
	}
}

void conf_help(FILE *out)
{
	CLEANUP(conf_freep) struct conf *conf = conf_new();
	struct wrap w = {.out = out, .indent = "        ", .width = 72};

	fprintf(out, "Options of %s, by section:\n", conf_default_path);
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *value = option_format(conf, o);

		if (starts_section(i))
			fprintf(out, "\n%s:\n", o->section);
		fprintf(out, "    %s = %s\n", o->name, value);
		wrap_text(&w, o->help);
		wrap_end(&w);
		wrap_facts(&w, o);
	}
}

void conf_mdoc(FILE *out)
{
	struct wrap w = {.out = out, .indent = "", .width = 78, .mdoc = true};

	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];

		if (starts_section(i))
			fprintf(out, ".Ss Section %s\n.Bl -tag -width Ds\n", o->section);
		fprintf(out, ".It Ic %s\n", o->name);
		wrap_text(&w, o->help);
		wrap_end(&w);
		fputs(".Pp\n", out);
		wrap_facts(&w, o);
		if (ends_section(i))
			fputs(".El\n", out);
	}
}
