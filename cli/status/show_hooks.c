#include "config.h"
#include "cli/status/show_hooks.h"

#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/commands.h"

static void write_at(struct output *w, const json *row)
{
	char shown[DATE_MAX];
	double at;

	if (json_number(row, "at", &at, NULL) == 0 && *format_date(at, false, shown))
		output_number(w, "at", at, "", shown);
}

/* The error without the name of the program, which the text output has already. */
static const char *without_program(const json *row, const char *error)
{
	const char *program = answer_text(row, "program");
	size_t len = strlen(program);

	return len && strncmp(error, program, len) == 0 && error[len] == ' ' ? error + len + 1
									     : error;
}

static void write_run(struct output *w, const json *row)
{
	const char *error = answer_text(row, "error");
	const char *output = answer_text(row, "output");
	CLEANUP(freep) char *said = text_on_one_line(output);
	char shown[NUM_DURATION_MAX];
	double value;

	output_object(w, NULL, NULL);
	output_text(w, "event", "", answer_text(row, "event"));
	output_text(w, "program", "", answer_text(row, "program"));
	write_at(w, row);
	if (json_number(row, "took", &value, NULL) == 0)
		output_number(w, "took", value, "took", format_duration(value, shown));
	output_copy_number(w, row, "status", NULL);
	output_text_as(w, "error", *error ? "failed" : "", error,
		*error ? without_program(row, error) : "ok");
	output_text_as(w, "output", *output ? "said" : NULL, output, said);
	output_end(w);
}

static void write_refused(struct output *w, const json *row)
{
	output_object(w, NULL, NULL);
	output_text(w, "event", "", answer_text(row, "event"));
	/* the error comes last, because it ends with a command to type */
	write_at(w, row);
	output_text(w, "error", "", answer_text(row, "error"));
	output_end(w);
}

void show_hooks(struct output *w, const json *hooks)
{
	const char *running = json_text(json_get(hooks, "running"));
	const json *row;
	double value;

	if (!json_is_object(hooks))
		return;
	output_object(w, "hooks", "Hooks");
	output_text_as(w, "running", "Running", running, running ? running : "none");
	output_copy_number(w, hooks, "waiting", "Events waiting");
	if (json_number(hooks, "dropped", &value, NULL) == 0)
		output_number(w, "dropped", value, value > 0 ? "Events left out" : NULL, NULL);
	output_list(w, "refused", "Not run");
	json_foreach(row, json_get(hooks, "refused")) write_refused(w, row);
	output_end(w);
	output_list(w, "last", "Last runs");
	json_foreach(row, json_get(hooks, "last")) write_run(w, row);
	output_end(w);
	output_end(w);
}
