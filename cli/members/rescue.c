/*
 * collective rescue: shows what the members have after the majority of etcd's servers was lost, asks for a confirmation, and
 * lets this server go on alone. With --snapshot it begins with a snapshot, or lists them.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/ask.h"
#include "cli/frame/client.h"

#define SNAPSHOTS "snapshots/"

#define DETAIL "                              " /* below a member's row */

/* ---- requests ---- */

struct asking {
	struct call *call;
	char *doing; /* as last printed */
};

static int rescue_on_frame(const json *frame, void *arg)
{
	struct asking *a = arg;
	const char *doing = answer_text(json_at(frame, "progress"), "doing");

	if (!json_at(frame, "progress")) {
		command_print_warnings(a->call, frame);
		return 1;
	}
	if (!text_eq(doing, a->doing)) {
		fflush(a->call->out);
		output_line(a->call->err, "%s ...", doing);
	}
	free(a->doing);
	a->doing = xstrdup(doing);
	return 0;
}

/* As command_ask(), but prints what the agent waits for. That is repeated, so the timeout only ends a silent agent. */
static int rescue_ask(struct call *call, json *request, json **ret_answer)
{
	struct asking a = {.call = call};
	struct err err = {""};
	int rc;

	json_set_bool(request, "progress", true);
	rc = command_collect(
		call, request, CLIENT_WRITE_TIMEOUT, rescue_on_frame, &a, ret_answer, &err);
	free(a.doing);
	return rc < 0 ? command_failed(call, err.text) : CLI_OK;
}

/* ---- the snapshots ---- */

static const char *rescue_short_name(const char *file)
{
	return text_starts(file, SNAPSHOTS) ? file + strlen(SNAPSHOTS) : file;
}

static void rescue_print_snapshot(FILE *out, const json *row)
{
	char shown[NUM_DURATION_MAX];
	CLEANUP(freep) char *age = NULL;
	const char *refusal = answer_text(row, "refusal");
	double at = 0, size = 0, now = (double)time(NULL);
	const char *contents = answer_count(row, "revision") ? ", revision " : ", empty or damaged";

	if (json_number(row, "at", &at, NULL) == 0 && at <= now)
		age = xasprintf("%s old", format_duration(MAX(now - at, 1), shown));
	(void)json_number(row, "size", &size, NULL);
	output_line(out, "    %-44s %12s, %.1f MB%s%s%s",
		rescue_short_name(answer_text(row, "file")), age ? age : "age unknown", size / 1e6,
		contents, answer_count(row, "revision") ? answer_text(row, "revision") : "",
		answer_is_set(row, "former") && !*refusal ? " of another etcd cluster" : "");
	if (*refusal)
		output_line(out, "        can't be used: %s", refusal);
}

static int rescue_ask_list(struct call *call, json **ret_answer)
{
	json *request = command_request("rescue");

	json_set_bool(request, "list", true);
	return rescue_ask(call, request, ret_answer);
}

static int rescue_list(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	const json *row;

	if (rescue_ask_list(call, &answer) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json")) {
		output_json_line(call->out, answer);
		return CLI_OK;
	}
	if (json_count(json_at(answer, "snapshots")) == 0) {
		output_line(call->out, "There is no snapshot on this server");
		return CLI_OK;
	}
	output_line(call->out, "Snapshots and archived data on this server:");
	json_foreach (row, json_at(answer, "snapshots"))
		rescue_print_snapshot(call->out, row);
	return CLI_OK;
}

/* The snapshot that the user has named; NULL: it is none of the list. */
static const json *rescue_find(const json *answer, const char *file)
{
	const json *row;

	json_foreach (row, json_at(answer, "snapshots")) {
		const char *listed = answer_text(row, "file");

		/* it may be given with the whole path */
		if (text_eq(rescue_short_name(listed), file) || text_eq(listed, file) ||
			(*file == '/' && strlen(file) > strlen(listed) &&
				text_eq(file + strlen(file) - strlen(listed), listed)))
			return row;
	}
	return NULL;
}

/* Reduces several files, as a glob names them, to the one with the newest data that this server can use. */
static int rescue_choose(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	int64_t newest = 0;

	if (rescue_ask_list(call, &answer) != CLI_OK)
		return CLI_FAILED;
	for (int i = 0; i < call->count; i++) {
		const json *row = rescue_find(answer, call->args[i]);
		CLEANUP(freep) char *text = NULL;

		/* A file that was not compared may be the newest. */
		if (!row) {
			text = xasprintf("'%s' is not among the files that 'collective rescue "
					 "--snapshot' lists",
				call->args[i]);
			return command_failed(call, text);
		}
		if (json_at(row, "refusal") || answer_is_set(row, "former") ||
			answer_count(row, "revision") <= newest)
			continue;
		newest = answer_count(row, "revision");
		call->args[0] = call->args[i];
	}
	if (!newest)
		return command_failed(call,
			"none of these files is a usable snapshot of this collective's etcd: "
			"see 'collective rescue --snapshot'");
	call->count = 1;
	return CLI_OK;
}

/* ---- what there is ---- */

static void rescue_print_member(FILE *out, const json *row, bool own)
{
	char shown[NUM_DURATION_MAX];
	CLEANUP(freep) char *quorum = NULL;
	const char *refusal = answer_text(row, "refusal");
	bool data = answer_is_set(row, "data");
	int64_t revision = data ? answer_count(row, "revision") : 0;
	double age;

	if (!answer_is_set(row, "answers")) {
		output_line(out, "    %-16s %-8s %s%s", answer_text(row, "name"),
			answer_text(row, "role"),
			*refusal ? "refuses to answer: " : "does not answer", refusal);
		return;
	}
	if (answer_is_set(row, "disk_busy")) {
		output_line(out, "    %-16s %-8s answers, but has not read its disk yet",
			answer_text(row, "name"), answer_text(row, "role"));
		return;
	}
	quorum = json_number(row, "quorum_age", &age, NULL) == 0
			 ? xasprintf("had quorum %s ago", format_duration(age, shown))
			 : xstrdup("has not had quorum since it started");
	output_line(out, "    %-16s %-8s %s%s, %s%s", answer_text(row, "name"),
		answer_text(row, "role"),
		data ? "has the database up to revision " : "has no database",
		data ? answer_text(row, "revision") : "", quorum, own ? " (this server)" : "");
	if (answer_count(row, "file_revision") > revision)
		output_line(out, DETAIL "has %s up to revision %s",
			rescue_short_name(answer_text(row, "file")),
			answer_text(row, "file_revision"));
	if (answer_count(row, "cache") > revision)
		output_line(out, DETAIL "has changes up to revision %s in its cache",
			answer_text(row, "cache"));
}

static void rescue_print_members(struct call *call, const json *answer)
{
	unsigned others = 0;
	const json *row;
	bool own = true;

	output_line(call->out, "etcd, the database of the collective, %s.",
		answer_is_set(answer, "moved") && !json_count(json_at(answer, "lost"))
			? "cannot reach its voters: their addresses have changed"
			: "has lost the majority of its voters");
	fputc('\n', call->out);
	json_foreach (row, json_at(answer, "members")) {
		if (own || answer_is_set(row, "data") || *answer_text(row, "role") ||
			json_at(row, "file") || json_at(row, "disk_busy"))
			rescue_print_member(call->out, row, own);
		else
			others++;
		own = false;
	}
	if (others)
		output_line(call->out, "    %u other member%s no etcd data", others,
			others == 1 ? " has" : "s have");
	fputc('\n', call->out);
}

/* "mgt1,mgt2", new. */
static char *rescue_lost(const json *answer)
{
	char *names = xstrdup("");
	const json *it;

	json_foreach (it, json_at(answer, "lost")) {
		char *before = names;

		if (!json_text(it))
			continue;
		names = xasprintf("%s%s%s", before, *before ? "," : "", json_text(it));
		free(before);
	}
	return names;
}

/* The revision of what is going to be restored; 0: unknown, or of another etcd cluster. */
static int64_t rescue_chosen(const struct call *call, const json *answer)
{
	const json *row = call->count ? rescue_find(answer, call->args[0])
				      : json_first(json_at(answer, "members"));

	return answer_is_set(row, "former") ? 0 : answer_count(row, "revision");
}

/* Where there are newer data than the chosen ones, and how to use them; new. NULL: there are none. */
static char *rescue_advice(const struct call *call, const json *answer)
{
	const char *better = answer_text(answer, "better");
	const char *file = rescue_short_name(answer_text(answer, "newest_file"));
	const char *unverified = answer_text(answer, "unverified");
	const char *than = call->count ? "this snapshot" : "this server's database";
	int64_t newest = answer_count(answer, "newest_revision");

	if (newest > rescue_chosen(call, answer) || (*better && !call->count))
		return xasprintf("%s has newer data than %s: run the command %s%s%s",
			*better ? better : "this server",
			*better && !call->count ? "this server" : than, *better ? "there" : "again",
			*file	      ? ", with --snapshot "
			: call->count ? ", without --snapshot"
				      : "",
			file);
	if (*unverified)
		return xasprintf("%s may have newer data than %s, but its disk is busy: wait, and "
				 "run the command again",
			unverified, than);
	return NULL;
}

/* Changes that only a cache has are not restored. */
static void rescue_print_caches(const struct call *call, const json *answer)
{
	const json *row;

	json_foreach (row, json_at(answer, "members")) {
		const char *name = answer_text(row, "name");

		if (answer_count(row, "cache") > rescue_chosen(call, answer))
			output_line(call->out,
				"The cache of %s has later changes. It is saved there, and "
				"collective show explains how to restore them.",
				name);
	}
}

static void rescue_print_plan(struct call *call, const json *answer, const char *lost)
{
	const char *name = answer_text(json_first(json_at(answer, "members")), "name");
	const char *file = call->count ? call->args[0] : NULL;
	const json *snapshot = file ? rescue_find(answer, file) : NULL;
	CLEANUP(freep) char *advice = rescue_advice(call, answer);

	if (advice)
		output_line(call->out, "WARNING: %s.", advice);
	if (file) {
		output_line(call->out,
			"%s will restart from this snapshot. ALL LATER CHANGES ARE LOST:", name);
		if (snapshot)
			rescue_print_snapshot(call->out, snapshot);
		else
			output_line(call->out, "    %s", file);
	} else {
		output_line(call->out,
			"%s will continue as the only voter, with its own data. The other members "
			"follow.",
			name);
	}
	rescue_print_caches(call, answer);
	if (*lost) {
		output_line(call->out, "Given up: %s", lost);
		if (answer_is_set(answer, "moved"))
			fputs("  * If only their addresses have changed, like this server's, "
			      "update DNS or\n"
			      "    /etc/hosts first: then no server is given up.\n",
				call->out);
		fputs("  * If they can be repaired or started, do that instead: then nothing is "
		      "lost.\n"
		      "  * If they are still running, changes made on them from now on are lost.\n"
		      "  * They can return as members at any time. Their etcd data is then "
		      "archived.\n",
			call->out);
	}
	fputc('\n', call->out);
}

/* ---- the confirmation ---- */

/* Returns the names that are given up, new; NULL: the user does not want to go on. */
static json *rescue_confirm(struct call *call, const char *lost)
{
	const char *named = call_option(call, "lost");
	bool words = *lost && !named;
	CLEANUP(secret_freep) char *line = NULL;
	json *names;

	if (!call_option(call, "yes")) {
		CLEANUP(freep)
		char *question =
			words ? xasprintf("To continue, type the names of the lost servers (%s): ",
					lost)
			      : xstrdup("To continue, type yes: ");
		const char *typed = NULL;
		size_t len = 0;

		line = ask_line(call, call->out, question, words ? "--yes with --lost" : "--yes");
		if (line) {
			len = strlen(line);
			typed = text_trim(line, &len);
		} else if (!ask_possible(call)) {
			fputc('\n', call->out);
		}
		if (!len || (!words && !(len == 3 && memcmp(typed, "yes", 3) == 0))) {
			output_line(call->err, "nothing was changed");
			return NULL;
		}
	}
	names = json_new_array();
	if (words || named)
		command_add_names(names, words ? line : named, ", \t\r\n");
	return names;
}

static int rescue_carry_out(struct call *call, json *lost, int64_t revision)
{
	CLEANUP(json_freep) json *answer = NULL;
	json *request = command_request("rescue");

	json_set(request, "lost", lost);
	if (revision)
		json_set_i64(request, "revision", revision);
	if (call->count)
		json_set_str(request, "file", call->args[0]);
	if (rescue_ask(call, request, &answer) != CLI_OK)
		return CLI_FAILED;
	if (!call_option(call, "json"))
		return command_print_status(call, answer);
	json_set_bool(answer, "changed", true);
	output_json_line(call->out, answer);
	return CLI_OK;
}

/* ---- the command ---- */

/* What -y needs, because nobody reads what is printed. */
static int rescue_check_yes(struct call *call, const json *answer, const char *lost, bool data)
{
	CLEANUP(freep) char *advice = call->count || !data ? NULL : rescue_advice(call, answer);
	CLEANUP(freep) char *text = NULL;

	if (*lost && !call_option(call, "lost"))
		return command_failed(
			call, "--yes needs --lost with the names of the lost servers");
	if (!advice)
		return CLI_OK;
	text = xasprintf("%s; without --yes this server can continue with older data", advice);
	return command_failed(call, text);
}

/* This server has nothing to go on with. */
static int rescue_without_data(struct call *call, const json *answer)
{
	CLEANUP(freep) char *advice = rescue_advice(call, answer);
	CLEANUP(freep)
	char *text = xasprintf("this server has no database to continue with; %s",
		advice ? advice
		       : "'collective rescue --snapshot' lists its snapshots, and 'collective dump "
			 "--without-quorum FOLDER' saves its cache");

	return command_failed(call, text);
}

/* It goes on by itself, or begins anew with another snapshot. */
static int rescue_go_on(struct call *call, const char *waits)
{
	FILE *out = command_text_out(call);
	json *names;

	if (!call->count)
		return rescue_carry_out(call, json_new_array(), 0);
	output_line(out, "A rescue of this server is under way%s%s", *waits ? ": " : "", waits);
	output_line(out, "It will restart from this snapshot:");
	output_line(out, "    %s", call->args[0]);
	fputc('\n', out);
	names = rescue_confirm(call, "");
	return names ? rescue_carry_out(call, names, 0) : CLI_FAILED;
}

int run_rescue(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	CLEANUP(freep) char *lost = NULL;
	bool snapshot = call_option(call, "snapshot"), data = false;
	json *request, *names;

	if (call->count && !snapshot)
		return command_usage(call, "rescue: FILE can only be given with --snapshot");
	if (snapshot && !call->count)
		return rescue_list(call);
	if (call->count > 1 && rescue_choose(call) != CLI_OK)
		return CLI_FAILED;
	request = command_request("rescue");
	json_set_bool(request, "query", true);
	if (rescue_ask(call, request, &answer) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json") && !call_option(call, "yes")) {
		json_set_bool(answer, "changed", false);
		output_json_line(call->out, answer);
		return CLI_OK;
	}
	if (json_at(answer, "rescuing"))
		return rescue_go_on(call, answer_text(answer, "waits"));
	lost = rescue_lost(answer);
	data = answer_is_set(json_first(json_at(answer, "members")), "data");
	if (call_option(call, "yes") && rescue_check_yes(call, answer, lost, data) != CLI_OK)
		return CLI_FAILED;
	if (!call_option(call, "json"))
		rescue_print_members(call, answer);
	if (!data && !snapshot)
		return rescue_without_data(call, answer);
	if (!call_option(call, "json"))
		rescue_print_plan(call, answer, lost);
	names = rescue_confirm(call, lost);
	return names ? rescue_carry_out(call, names, rescue_chosen(call, answer)) : CLI_FAILED;
}
