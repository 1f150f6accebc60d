/*
 * struct output: formats what a command prints, as text or as one JSON object. A command writes each fact once,
 * so both forms have the same content.
 *
 * A fact has a key for JSON and a label for the text; if the label is NULL, the text leaves the fact out. Facts can
 * be at the top level, in a list, or in an object. The text has these forms:
 *
 *     Label: value			    at the top level
 *     Label:				    a list or object that is not empty
 *	   entry suffix			    an entry of a list
 *	   first: second, label third	    an object inside a list, on one line
 *	   Label: value			    a fact inside an object
 *
 * The text output replaces control characters, because names may come from other servers.
 */
#ifndef CLI_OUTPUT_H
#define CLI_OUTPUT_H

#include <stdio.h>

#include "base/macros.h"
#include "wire/json.h"

struct output;

/* json: the output is one line of JSON, which output_free() prints. */
struct output *output_new(FILE *out, bool as_json);
void output_free(struct output *w);

/* value NULL: null in JSON. */
void output_text(struct output *w, const char *key, const char *label, const char *value);
/* shown: the value in the text output. */
void output_text_as(
	struct output *w, const char *key, const char *label, const char *value, const char *shown);
void output_flag(struct output *w, const char *key, const char *label, bool value);
/* shown: the value in the text output, such as "2h 3m"; NULL: the number itself. */
void output_number(
	struct output *w, const char *key, double value, const char *label, const char *shown);
void output_entry(struct output *w, const char *value, const char *suffix);
/* A list of the strings in the array. */
void output_entries(struct output *w, const char *key, const char *label, const json *array);
/* A list with an object for each element of the array; write_row writes its facts. */
void output_rows(struct output *w, const char *key, const char *label, const json *array,
	void (*write_row)(struct output *w, const json *row));
void output_list(struct output *w, const char *key, const char *label);
/* Inside a list, key is NULL. */
void output_object(struct output *w, const char *key, const char *label);
void output_end(struct output *w);

/* Write the member `key` of an agent's answer, if there is one of this type. */
void output_copy_text(struct output *w, const json *object, const char *key, const char *label);
void output_copy_flag(struct output *w, const json *object, const char *key, const char *label);
void output_copy_number(struct output *w, const json *object, const char *key, const char *label);

/* Print a text with '?' in place of control characters. */
void output_print(FILE *out, const char *text);
void output_printf(FILE *out, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The same, and ends the line. At a terminal, a line that contains a command is wrapped (cli/frame/wrap.h). */
void output_line(FILE *out, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Prints a line for each string in the array. */
void output_print_lines(FILE *out, const char *before, const json *array, const char *after);
/* Prints the strings in the array, `before` ahead of the first and the separator between them. */
void output_print_names(FILE *out, const char *before, const json *array, const char *separator);
/* Prints JSON. False: it is longer than any answer, and nothing was printed. */
bool output_print_json(FILE *out, const json *value);
/* The same, and ends the line. */
bool output_json_line(FILE *out, const json *value);
/* Prints a text as a JSON string. */
void output_print_string(FILE *out, const char *text);

#endif
