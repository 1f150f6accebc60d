#include "config.h"
#include "cli/frame/output.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/wrap.h"
#include "wire/frame.h"

#define DEPTH_MAX 4

enum where { TOP, LIST, OBJECT, LINE /* an object inside a list */ };

struct output {
	FILE *out;
	int depth;
	struct {
		json *json; /* NULL: the output is text */
		/* For the text. */
		enum where where;
		const char *label; /* a heading that is still to be printed; NULL: none */
		bool hidden;
		unsigned facts;
	} at[DEPTH_MAX];
};

/* ---- printing ---- */

void output_print(FILE *out, const char *text)
{
	size_t left = strlen(text), run = 0;

	while (run < left) {
		size_t len = text_char_len(text + run, left - run);

		if (len && text_char_printable(text + run, len)) {
			run += len;
			continue;
		}
		fwrite(text, 1, run, out);
		fputc('?', out);
		run += len ? len : 1;
		text += run;
		left -= run;
		run = 0;
	}
	fwrite(text, 1, run, out);
}

void output_printf(FILE *out, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	output_print(out, text);
}

void output_line(FILE *out, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	size_t indent;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	indent = strspn(text, " ");
	fwrite(text, 1, indent, out);
	wrap_print(out, text + indent, indent, wrap_columns_for(out, text));
}

void output_print_lines(FILE *out, const char *before, const json *array, const char *after)
{
	const json *it;

	json_foreach (it, array) {
		if (json_text(it))
			output_line(out, "%s%s%s", before, json_text(it), after);
	}
}

void output_print_names(FILE *out, const char *before, const json *array, const char *separator)
{
	const json *it;

	json_foreach (it, array) {
		output_printf(out, "%s%s", before, json_text(it) ? json_text(it) : "?");
		before = separator;
	}
}

/* ---- text output ---- */

static bool output_hides(const struct output *w)
{
	for (int i = 0; i <= w->depth; i++)
		if (w->at[i].hidden)
			return true;
	return false;
}

static void output_indent(const struct output *w, int depth)
{
	fprintf(w->out, "%*s", 4 * depth, "");
}

/* Prints headings that are due. They are printed with the first fact below them, so empty lists have none. */
static void output_print_headings(struct output *w)
{
	for (int i = 1; i <= w->depth; i++) {
		if (!w->at[i].label)
			continue;
		output_indent(w, i - 1);
		fprintf(w->out, "%s:\n", w->at[i].label);
		w->at[i].label = NULL;
	}
}

static void output_print_fact(struct output *w, const char *label, const char *value)
{
	unsigned n;

	if (!label || !value || output_hides(w))
		return;
	output_print_headings(w);
	n = w->at[w->depth].facts++;
	if (w->at[w->depth].where != LINE) {
		output_indent(w, w->depth);
		output_line(w->out, "%s: %s", label, value);
		return;
	}
	if (n == 0)
		output_indent(w, w->depth - 1);
	else
		fputs(n == 1 ? ": " : ", ", w->out);
	fprintf(w->out, "%s%s", label, *label ? " " : "");
	output_print(w->out, value);
}

/* ---- facts ---- */

void output_text_as(
	struct output *w, const char *key, const char *label, const char *value, const char *shown)
{
	if (w->at->json)
		json_set_str(w->at[w->depth].json, key, value);
	else
		output_print_fact(w, label, shown);
}

void output_text(struct output *w, const char *key, const char *label, const char *value)
{
	output_text_as(w, key, label, value, value);
}

void output_flag(struct output *w, const char *key, const char *label, bool value)
{
	if (w->at->json)
		json_set_bool(w->at[w->depth].json, key, value);
	else
		output_print_fact(w, label, value ? "True" : "False");
}

void output_number(
	struct output *w, const char *key, double value, const char *label, const char *shown)
{
	char text[32];

	if (w->at->json) {
		json_set(w->at[w->depth].json, key, json_new_number(value));
		return;
	}
	snprintf(text, sizeof(text), "%.15g", value);
	output_print_fact(w, label, shown ? shown : text);
}

void output_entry(struct output *w, const char *value, const char *suffix)
{
	if (w->at->json) {
		json_add_str(w->at[w->depth].json, value);
	} else if (!output_hides(w)) {
		output_print_headings(w);
		output_indent(w, w->depth);
		output_line(w->out, "%s%s", value, suffix);
	}
}

static void output_push(
	struct output *w, const char *key, enum where where, const char *label, bool hidden)
{
	json *above = w->at[w->depth].json, *child = NULL;

	if (w->depth + 1 >= DEPTH_MAX)
		abort();
	if (above) {
		child = where == LIST ? json_new_array() : json_new_object();
		if (key)
			json_set(above, key, child);
		else
			json_add(above, child);
	}
	w->depth++;
	w->at[w->depth].json = child;
	w->at[w->depth].where = where;
	w->at[w->depth].label = label;
	w->at[w->depth].hidden = hidden;
	w->at[w->depth].facts = 0;
}

void output_list(struct output *w, const char *key, const char *label)
{
	output_push(w, key, LIST, label, !label);
}

void output_object(struct output *w, const char *key, const char *label)
{
	output_push(w, key, key ? OBJECT : LINE, label, key && !label);
}

void output_end(struct output *w)
{
	if (w->at[w->depth].where == LINE && w->at[w->depth].facts)
		fputc('\n', w->out);
	w->depth--;
}

void output_entries(struct output *w, const char *key, const char *label, const json *array)
{
	const json *it;

	output_list(w, key, label);
	json_foreach (it, array) {
		if (json_text(it))
			output_entry(w, json_text(it), "");
	}
	output_end(w);
}

void output_rows(struct output *w, const char *key, const char *label, const json *array,
	void (*write_row)(struct output *w, const json *row))
{
	const json *row;

	output_list(w, key, label);
	json_foreach (row, array) {
		output_object(w, NULL, NULL);
		write_row(w, row);
		output_end(w);
	}
	output_end(w);
}

struct output *output_new(FILE *out, bool as_json)
{
	struct output *w = xcalloc(1, sizeof(*w));

	w->out = out;
	w->at->json = as_json ? json_new_object() : NULL;
	return w;
}

void output_free(struct output *w)
{
	if (w->at->json)
		output_json_line(w->out, w->at->json);
	json_free(w->at->json);
	free(w);
}

/* ---- facts of an answer ---- */

void output_copy_text(struct output *w, const json *object, const char *key, const char *label)
{
	const char *text = json_text(json_at(object, key));

	if (text)
		output_text(w, key, label, text);
}

void output_copy_flag(struct output *w, const json *object, const char *key, const char *label)
{
	bool flag;

	if (json_bool(object, key, &flag, NULL) == 0)
		output_flag(w, key, label, flag);
}

void output_copy_number(struct output *w, const json *object, const char *key, const char *label)
{
	double number;

	if (json_number(object, key, &number, NULL) == 0)
		output_number(w, key, number, label, NULL);
}

/* ---- JSON ---- */

bool output_print_json(FILE *out, const json *value)
{
	/* names and texts may need escapes */
	struct buf b = BUF_INIT(8 * (size_t)FRAME_BODY_MAX);
	bool fits = json_print(value, &b) == 0;

	if (fits)
		fwrite(b.data, 1, b.len, out);
	buf_wipe(&b);
	return fits;
}

bool output_json_line(FILE *out, const json *value)
{
	if (!output_print_json(out, value))
		return false;
	fputc('\n', out);
	return true;
}

void output_print_string(FILE *out, const char *text)
{
	json *value = json_new_str(text);

	output_print_json(out, value);
	json_free(value);
}
