#include "config.h"
#include "cli/frame/rows.h"

#include "cli/frame/commands.h"
#include "wire/frame.h"

struct rows_collect {
	client_frame_fn *on_frame;
	void *arg;
	json *end;
};

static int rows_on_answer(const json *frame, void *arg)
{
	struct rows_collect *c = arg;
	if (json_at(frame, "end")) {
		c->end = json_clone(json_at(frame, "end"));
		return 1;
	}
	return c->on_frame ? c->on_frame(frame, c->arg) : 0;
}

int rows_answer(struct call *call, json *request, usec_t timeout, client_frame_fn *on_frame,
	void *arg, json **ret_end, struct err *err)
{
	struct rows_collect c = {.on_frame = on_frame, .arg = arg};
	int rc = command_collect(call, request, timeout, rows_on_answer, &c, NULL, err);

	*ret_end = c.end;
	return rc;
}

int rows_ask(struct call *call, json *request, usec_t timeout, client_frame_fn *on_frame, void *arg,
	json **ret_end)
{
	struct err err = {""};

	if (rows_answer(call, request, timeout, on_frame, arg, ret_end, &err) < 0)
		return command_failed(call, err.text);
	answer_print_age(
		call->err, json_at(*ret_end, "stale"), "; for details run collective show");
	return CLI_OK;
}

/* ---- JSON ---- */

void rows_begin(struct rows *rows, struct call *call, const char *key)
{
	*rows = (struct rows){.call = call, .on = call_option(call, "json") != NULL};
	rows->listed = key != NULL;
	if (rows->on && key)
		fprintf(call->out, "{\"%s\":[", key);
}

void rows_add(struct rows *rows, const json *row)
{
	if (!rows->on)
		return;
	if (rows->n++)
		fputc(',', rows->call->out);
	output_print_json(rows->call->out, row);
}

static void rows_print_member(struct rows *rows, const char *name, const json *value)
{
	FILE *out = rows->call->out;

	fputs(rows->n++ || rows->listed ? "," : "", out);
	output_print_string(out, name);
	fputc(':', out);
	output_print_json(out, value);
}

void rows_end(struct rows *rows, const json *end)
{
	const json *it;

	if (!rows->on)
		return;
	fputs(rows->listed ? "]" : "{", rows->call->out);
	json_foreach (it, end)
		rows_print_member(rows, json_name(it), it);
	if (rows->call->paused)
		rows_print_member(rows, "paused", rows->call->paused);
	fputs("}\n", rows->call->out);
}
