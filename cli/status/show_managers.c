#include "config.h"
#include "cli/status/show_managers.h"

#include <stdbool.h>

#include "base/mem.h"
#include "cli/frame/commands.h"

static double number_at(const json *object, const char *path)
{
	double value = 0;

	return json_number(object, path, &value, NULL) == 0 ? value : 0;
}

static const char *node_word(double n)
{
	return n >= 1 && n < 2 ? "node" : "nodes";
}

/* Writes a count; the text output leaves it out if it is 0. */
static void write_count(struct output *w, const json *row, const char *key, const char *label)
{
	double value = number_at(row, key);

	if (json_get(row, key))
		output_number(w, key, value, value >= 1 ? label : NULL, NULL);
}

/* Writes "mgt1: 32 nodes, online". */
static void write_manager(struct output *w, const json *row)
{
	double n = number_at(row, "nodes");
	const char *state = json_text(json_at(row, "state"));
	CLEANUP(freep) char *count = xasprintf("%.0f %s", n, node_word(n));
	CLEANUP(freep) char *shown = NULL;
	bool draining = answer_is_set(row, "draining");

	shown = xasprintf("%s%s", state ? state : "", draining ? ", draining" : "");
	output_object(w, NULL, NULL);
	output_text(w, "name", "", json_text(json_at(row, "name")));
	output_number(w, "nodes", n, "", count);
	output_text_as(w, "state", "", state, shown);
	output_flag(w, "draining", NULL, draining);
	write_count(w, row, "orphaned", "orphaned");
	write_count(w, row, "without_candidates", "without candidates");
	write_count(w, row, "waiting", "waiting");
	write_count(w, row, "kept", "kept");
	output_end(w);
}

static void write_names(struct output *w, const json *answer, const char *key, const char *label)
{
	const json *it;

	if (!json_is_array(json_at(answer, key)))
		return;
	output_list(w, key, label);
	json_foreach(it, json_at(answer, key))
	{
		if (json_text(it))
			output_entry(w, json_text(it), "");
	}
	output_end(w);
}

/* For the JSON output only; the text output has notes (show_managers_notes()). */
static void write_drains(struct output *w, const json *answer)
{
	const json *row;

	if (!json_is_array(json_at(answer, "drains")))
		return;
	output_list(w, "drains", NULL);
	json_foreach(row, json_at(answer, "drains"))
	{
		output_object(w, NULL, NULL);
		output_copy_text(w, row, "member", NULL);
		output_copy_text(w, row, "by", NULL);
		output_copy_text(w, row, "actor", NULL);
		output_copy_text(w, row, "reason", NULL);
		output_copy_number(w, row, "at", NULL);
		output_end(w);
	}
	output_end(w);
}

void show_managers_write(struct output *w, const json *answer)
{
	bool verbose = json_at(answer, "managers");
	const json *row;

	write_names(w, answer, "draining", verbose ? "Members being drained" : NULL);
	write_drains(w, answer);
	write_count(w, answer, "left_alone", NULL);
	if (json_get(answer, "orphaned"))
		output_number(w, "orphaned", number_at(answer, "orphaned"),
			verbose ? "Orphaned nodes" : NULL, NULL);
	if (!verbose)
		return;
	output_list(w, "managers", "Managers");
	json_foreach(row, json_at(answer, "managers")) write_manager(w, row);
	output_end(w);
	write_names(w, answer, "orphans", "Orphans");
	write_count(w, answer, "without_manager", "Nodes without a manager");
	output_object(w, "moving", NULL);
	write_count(w, json_at(answer, "moving"), "done", NULL);
	write_count(w, json_at(answer, "moving"), "all", NULL);
	write_count(w, json_at(answer, "moving"), "moved", NULL);
	output_end(w);
}

/* A reminder: a drained member gets no nodes until undrain. */
static void note_drain(FILE *err, const json *order)
{
	const char *member = answer_text(order, "member");

	if (!*member)
		return;
	output_printf(err, "%s is being drained", member);
	command_print_order(err, order);
	output_line(err, "; collective undrain %s ends that", member);
}

void show_managers_notes(FILE *err, const json *answer)
{
	const json *it;

	json_foreach(it, json_at(answer, "drains")) note_drain(err, it);
	if (json_get(answer, "repeat_enable"))
		fputs("confluent on this server was set up by version 0.2.0: repeat 'collective "
		      "hardware enable' to get deployment, discovery and the web interface\n",
			err);
}
