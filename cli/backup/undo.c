/*
 * collective undo: takes commands back. At a terminal it first shows what that would do, and asks.
 */
#include "config.h"

#include <errno.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/backup/restore_copy.h"
#include "cli/backup/restore_preview.h"
#include "cli/backup/snapshot.h"
#include "cli/frame/ask.h"
#include "cli/frame/commands.h"
#include "cli/frame/rows.h"
#include "plan/comeback.h"

#define EXIT_PARTIAL 4

struct outcome {
	json *changes, *gone, *candidates, *answer;
};

static void outcome_done(struct outcome *o)
{
	json_free(o->changes);
	json_free(o->gone);
	json_free(o->candidates);
	json_free(o->answer);
}

static int undo_on_frame(const json *frame, void *arg)
{
	struct outcome *o = arg;
	const json *row;

	json_foreach (row, json_at(frame, "changes"))
		json_add(o->changes, json_clone(row));
	if (json_at(frame, "gone") && !o->gone)
		o->gone = json_clone(json_at(frame, "gone"));
	if (json_at(frame, "candidates") && !o->candidates)
		o->candidates = json_clone(json_at(frame, "candidates"));
	return json_at(frame, "status") != NULL;
}

static void undo_print_snapshot(struct call *call, const char *revision, const json *gone)
{
	CLEANUP(freep) char *name = NULL;
	int64_t number;
	double at;

	if (json_at(gone, "copy_on"))
		output_line(call->err,
			"If that restore has overwritten anything, its copy is in " RESTORE_COPIES
			" of paths.state_dir on %s",
			answer_shown(gone, "copy_on"));
	if (json_number(gone, "at", &at, NULL) == 0)
		name = snapshot_newest_before(call, "at", (int64_t)at);
	else if (json_i64(gone, "revision", &number, NULL) == 0 ||
		 (revision && num_i64(revision, &number) == 0))
		name = snapshot_newest_before(call, "revision", number);
	if (name)
		output_line(call->err,
			"The newest snapshot before it is %s; compare: collective restore %s "
			"--merge --keep-managers --dry-run",
			name, name);
	else
		fputs("No member has an earlier snapshot. collective restore also takes a dump, or "
		      "a snapshot of an external etcd\n",
			call->err);
}

static void undo_print_command(FILE *out, const json *command)
{
	const json *author;
	const char *unit = "s";
	double age = 0;

	(void)json_number(command, "age", &age, NULL);
	if (age >= 2 * 3600) {
		age /= 3600;
		unit = "h";
	} else if (age >= 60) {
		age /= 60;
		unit = "min";
	}
	json_foreach (author, json_at(command, "authors")) {
		double n = 0;

		json_as_number(author, &n);
		output_line(out, "rev %s, since %.0f %s ago, by %s: %.0f command%s",
			answer_shown(command, "label"), age, unit, json_name(author), n,
			n > 1 ? "s" : "");
	}
	if (json_at(command, "authors"))
		return;
	output_line(out, "rev %s, %.0f %s ago, by %s on %s: %s", answer_shown(command, "label"),
		age, unit, answer_shown(command, "actor"), answer_shown(command, "by"),
		answer_text(command, "text"));
}

static int undo_ask(struct call *call, const char *revision, bool dry_run, struct outcome *ret)
{
	json *request = command_request("undo");
	const json *candidate;
	struct err err = {""};
	int rc;

	json_set_str(request, "revision", revision);
	json_set_bool(request, "dry_run", dry_run);
	ret->changes = json_new_array();
	rc = command_collect(
		call, request, CLIENT_WRITE_TIMEOUT, undo_on_frame, ret, &ret->answer, &err);
	if (rc >= 0)
		return CLI_OK;
	if (!dry_run && (rc == -ETIMEDOUT || rc == -ECONNRESET))
		err_wrap(&err, 0, "the undo may be incomplete, so repeat it");
	command_failed(call, err.text);
	if (ret->candidates)
		fputs("Nothing was changed. The candidates for collective undo REVISION:\n",
			call->err);
	json_foreach (candidate, ret->candidates)
		undo_print_command(call->err, candidate);
	if (ret->gone)
		undo_print_snapshot(call, revision, ret->gone);
	return CLI_FAILED;
}

static void undo_print_json(struct call *call, const json *result)
{
	struct rows rows;

	rows_begin(&rows, call, NULL);
	rows_end(&rows, result);
}

static void undo_print_kept(FILE *out, const json *answer, bool preview)
{
	output_print_lines(
		out, preview ? "Would not undo " : "Not undone for ", json_at(answer, "kept"), "");
	output_print_lines(out, COMEBACK_COMMAND_INTRO, json_at(answer, "deploy"), "");
}

static int undo_dry_run(struct call *call, const char *revision)
{
	CLEANUP(outcome_done) struct outcome o = {0};
	CLEANUP(json_freep) json *preview = NULL;

	if (undo_ask(call, revision, true, &o) != CLI_OK)
		return CLI_FAILED;
	preview = restore_preview(o.changes);
	if (call_option(call, "json")) {
		const json *member;

		json_foreach (member, o.answer) {
			if (!json_get(preview, json_name(member)))
				json_set(preview, json_name(member), json_clone(member));
		}
		undo_print_json(call, preview);
	} else {
		undo_print_command(call->out, json_at(o.answer, "command"));
		restore_print_changes(call->out, preview, false);
		undo_print_kept(call->out, o.answer, true);
		output_line(call->out, "%s; nothing was written", answer_text(preview, "status"));
	}
	return json_first(o.changes) ? EXIT_DRIFT : CLI_OK;
}

static int undo_print_result(struct call *call, const json *answer)
{
	const bool partial = json_first(json_at(answer, "kept"));

	fflush(call->out);
	undo_print_kept(call->err, answer, false);
	if (call_option(call, "json"))
		undo_print_json(call, answer);
	else if (json_at(answer, "redo"))
		output_line(call->out, "%s; to redo: collective undo %s",
			answer_text(answer, "status"), answer_text(answer, "redo"));
	else if (partial)
		fputs("Nothing was changed\n", call->out);
	else
		fputs("It is undone already; for another command, name its revision from: "
		      "collective history --changes\n",
			call->out);
	return partial ? EXIT_PARTIAL : CLI_OK;
}

/* The command that was shown is the one that is undone, whatever the user has typed elsewhere meanwhile. */
static int undo_after_asking(struct call *call, const char *revision, FILE *terminal)
{
	CLEANUP(outcome_done) struct outcome shown = {0};
	CLEANUP(outcome_done) struct outcome done = {0};
	CLEANUP(json_freep) json *preview = NULL;
	CLEANUP(freep) char *question = NULL;

	if (undo_ask(call, revision, true, &shown) != CLI_OK)
		return CLI_FAILED;
	undo_print_command(terminal, json_at(shown.answer, "command"));
	if (!json_first(shown.changes))
		return undo_print_result(call, shown.answer);
	preview = restore_preview(shown.changes);
	restore_print_changes(terminal, preview, true);
	undo_print_kept(terminal, shown.answer, true);
	question = xasprintf("%s. Undo it? [y/N] ", answer_text(preview, "status"));
	if (!ask_yes(call, terminal, question, "--yes"))
		return command_failed(
			call, call->unanswered ? "Nothing was changed"
					       : "Nothing was changed (--yes skips this prompt)");
	if (undo_ask(call, answer_text(shown.answer, "command/label"), false, &done) != CLI_OK)
		return CLI_FAILED;
	return undo_print_result(call, done.answer);
}

int run_undo(struct call *call)
{
	CLEANUP(outcome_done) struct outcome done = {0};
	const char *revision = call->count ? call->args[0] : NULL;
	FILE *terminal = call_option(call, "yes") ? NULL : ask_terminal(call);

	if (call_option(call, "dry-run"))
		return undo_dry_run(call, revision);
	if (terminal)
		return undo_after_asking(call, revision, terminal);
	if (undo_ask(call, revision, false, &done) != CLI_OK)
		return CLI_FAILED;
	if (!call_option(call, "json"))
		undo_print_command(call->out, json_at(done.answer, "command"));
	return undo_print_result(call, done.answer);
}
