/*
 * A list of the last KEPT results, with the end of what each program wrote.
 */
#include "config.h"
#include "events/hooks_results.h"

#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "io/child.h"

#define KEPT 20

struct result {
	struct list link;
	struct hooks_run run;
	char *program;
	int status;
	char *why;    /* "": it succeeded */
	char *output; /* its last lines */
};

/* ---- the end of a program's output, because that is where programs say why they failed ---- */

struct line {
	const char *at;
	size_t len;
};

/* The line that ends at *end, which moves to the end of the one before it. */
static struct line line_before(const char *output, size_t *end)
{
	const char *before = *end ? memrchr(output, '\n', *end) : NULL;
	size_t begin = before ? (size_t)(before - output) + 1 : 0;
	struct line line = {output + begin, *end - begin};

	*end = before ? begin - 1 : 0;
	line.at = text_trim(line.at, &line.len);
	return line;
}

static void hooks_output_add_line(struct buf *b, const struct line *line)
{
	size_t at = line->len > HOOKS_LINE_MAX ? line->len - HOOKS_LINE_MAX : 0;
	int rc = at ? buf_str(b, "...") : 0;

	/* not in the middle of a character */
	while (at && at < line->len && (line->at[at] & 0xc0) == 0x80)
		at++;
	while (rc == 0 && at < line->len) {
		size_t len = text_char_len(line->at + at, line->len - at);
		bool shown = len && text_char_printable(line->at + at, len);

		rc = shown ? buf_add(b, line->at + at, len) : buf_str(b, "?");
		at += len ? len : 1;
	}
	if (rc < 0)
		abort();
}

char *hooks_last_lines(const char *output, size_t len)
{
	struct line lines[HOOKS_LINES];
	size_t n = 0;
	struct buf b;

	while (len && n < HOOKS_LINES) {
		lines[n] = line_before(output, &len);
		if (lines[n].len)
			n++;
	}
	buf_init(&b, (size_t)HOOKS_LINES * (HOOKS_LINE_MAX + 4));
	while (n--) {
		hooks_output_add_line(&b, &lines[n]);
		if (n && buf_str(&b, "\n") < 0)
			abort();
	}
	return b.data ? buf_take(&b) : xstrdup("");
}

/* ---- results ---- */

void hooks_results_init(struct hooks_results *results)
{
	list_init(&results->list);
	results->n = results->failures.n = 0;
}

static void hooks_results_drop(struct hooks_results *results, struct result *result)
{
	list_del(&result->link);
	results->n--;
	free(result->program);
	free(result->why);
	free(result->output);
	free(result);
}

void hooks_results_done(struct hooks_results *results)
{
	while (!list_empty(&results->list))
		hooks_results_drop(results, list_first(&results->list, struct result, link));
}

static void hooks_results_log(const struct result *result)
{
	CLEANUP(freep) char *output = text_on_one_line(result->output);
	char took[NUM_DURATION_MAX];

	if (*result->why)
		log_warning("hooks", "%s: %s%s%s", result->run.event, result->why,
			*output ? "; output: " : "", output);
	else
		log_debug("hooks", "%s: %s succeeded after %s", result->run.event, result->program,
			num_format_duration(result->run.took, took));
}

/* Removes the failure of this program and event, unless it began after `began`. */
static void hooks_failures_remove(
	struct hooks_failures *f, const char *event, const char *program, usec_t began)
{
	for (size_t i = 0; i < f->n; i++) {
		if (!text_eq(f->at[i].event, event) || !text_eq(f->at[i].program, program) ||
			f->at[i].began > began)
			continue;
		memmove(&f->at[i], &f->at[i + 1], (--f->n - i) * sizeof(*f->at));
		return;
	}
}

void hooks_failures_forget(struct hooks_failures *failures, const struct hooks_failure *failure)
{
	hooks_failures_remove(failures, failure->event, failure->program, failure->began);
}

static void hooks_failures_note(struct hooks_failures *f, const struct result *result)
{
	struct hooks_failure *failure;

	hooks_failures_remove(f, result->run.event, result->program, USEC_NEVER);
	if (!*result->why || f->n == HOOKS_FAILURES_MAX)
		return;
	failure = &f->at[f->n++];
	failure->event = result->run.event;
	failure->began = result->run.began;
	snprintf(failure->program, sizeof(failure->program), "%s", result->program);
	err_set(&failure->why, 0, "%s", result->why);
}

void hooks_results_add(struct hooks_results *results, const struct hooks_run *run,
	const struct child_result *ended)
{
	struct result *result = xcalloc(1, sizeof(*result));

	result->run = *run;
	result->program = xstrdup(run->program);
	result->status = ended->status;
	result->why = xstrdup(ended->rc < 0 ? ended->why : "");
	result->output = hooks_last_lines(ended->output, ended->output_len);
	list_add(&results->list, &result->link);
	if (++results->n > KEPT)
		hooks_results_drop(results, list_entry(results->list.prev, struct result, link));
	hooks_failures_note(&results->failures, result);
	hooks_results_log(result);
}

json *hooks_results_to_json(const struct hooks_results *results)
{
	const struct result *result;
	json *rows = json_new_array();

	list_foreach (result, &results->list, link) {
		json *row = json_add(rows, json_new_object());

		json_set_str(row, "event", result->run.event);
		json_set_str(row, "program", result->program);
		json_set_seconds(row, "at", result->run.began);
		json_set_seconds(row, "took", result->run.took);
		json_set_number(row, "status", result->status);
		json_set_str(row, "error", result->why);
		json_set_str(row, "output", result->output);
	}
	return rows;
}
