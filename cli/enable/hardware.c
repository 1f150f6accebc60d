/*
 * collective hardware: lets confluent on this server drive the hardware of the nodes that this member manages, and gives
 * it its former place back.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/restore_files.h"
#include "cli/enable/hardware_import.h"
#include "cli/enable/hardware_present.h"
#include "cli/enable/hardware_read.h"
#include "cli/enable/hardware_return.h"
#include "cli/enable/hardware_server.h"
#include "cli/enable/hardware_state.h"
#include "cli/enable/hardware_steps.h"
#include "cli/frame/ask.h"
#include "wire/phase_file.h"

#define FIRST_STAGE                                                                                \
	(STEP_READ | STEP_DROPIN | STEP_STOP | STEP_STOP_AGENT | STEP_FILES | STEP_UNFOLLOW |      \
		STEP_GUARD | STEP_START | STEP_START_AGENT)

static const char *const fed_notes[] = {
	"In fed mode, confluent does not:",
	"    deploy operating systems (nodedeploy, osdeploy, network boot)",
	"    add nodes that it discovers",
	"    serve its web interface, video consoles, and clients on other servers",
	"    read its service.cfg",
	NULL,
};

static const char *const present_notes[] = {
	"From then on, confluent and the collective do not get each other's changes.",
	NULL,
};

static const char *const unfinished_notes[] = {
	"'hardware enable' has not finished, so confluent keeps the database that it had before.",
	"If a node is in both databases, two programs open its console: remove it from one of "
	"them.",
	NULL,
};

/* ---- the plan ---- */

static void hardware_print_plan(struct call *call, const struct hardware_action *actions,
	unsigned steps, const char *const notes[], const struct hardware_read *read)
{
	if (call_option(call, "json"))
		return;
	fputs("This will:\n", call->out);
	for (const struct hardware_action *a = actions; a->name; a++) {
		if (!(steps & a->step))
			continue;
		output_printf(call->out, "    %s", a->text);
		if (a->step == STEP_READ && read)
			fprintf(call->out, " (%zu node%s, %zu group%s)", read->nodes,
				read->nodes == 1 ? "" : "s", read->groups,
				read->groups == 1 ? "" : "s");
		fputc('\n', call->out);
	}
	for (size_t i = 0; notes && notes[i]; i++)
		fprintf(call->out, "%s\n", notes[i]);
}

static int hardware_print_status(struct call *call, const struct hardware_action *actions,
	unsigned steps, const char *status, const struct hardware_import *import, bool changed)
{
	struct output *w = command_output(call, call->out);

	output_text(w, "status", NULL, status);
	output_list(w, "steps", NULL);
	for (const struct hardware_action *a = actions; a->name; a++) {
		if (steps & a->step)
			output_entry(w, a->name, "");
	}
	output_end(w);
	if (import && import->answer)
		hardware_import_write(import, w);
	output_flag(w, "changed", NULL, changed);
	output_free(w);
	if (!call_option(call, "json"))
		output_line(call->out, "%s", status);
	return CLI_OK;
}

/* ---- enable ---- */

/* Puts confluent's database into HARDWARE_DUMP, and counts its nodes. Without confluentdbutil it is read at the socket,
 * and it is an error if there are secrets. */
static int enable_read(struct call *call, const struct hardware_state *state,
	struct hardware_read *ret, struct err *err)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	int rc = state->tool ? hardware_make_dump(state, err)
			     : hardware_read(call->socket, HARDWARE_DUMP, call->err, ret, err);

	if (rc == 0 && state->tool) {
		rc = hardware_folder_read_dump(&state->confluent, HARDWARE_DUMP, &files, err);
		*ret = (struct hardware_read){.nodes = files.n_nodes, .groups = files.n_groups};
	}
	if (rc < 0 || ret->secrets == 0 || call_option(call, "without-secrets"))
		return rc;
	return err_set(err, -ENODATA,
		"confluent has %zu secret%s, such as BMC passwords, which can only be imported "
		"from a dump: run 'confluentdbutil -u dump DIR', then 'collective hardware enable "
		"DIR', and remove DIR. --without-secrets leaves them out",
		ret->secrets, ret->secrets == 1 ? "" : "s");
}

static void enable_forget_saved(void)
{
	static const char *const files[] = {"main.json", "collective.json"};

	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEANUP(freep) char *path = file_join(HARDWARE_SAVED, files[i]);

		unlink(path);
	}
	rmdir(HARDWARE_SAVED);
}

static void enable_prepare_import(
	struct hardware_import *import, struct call *call, const struct hardware_state *state)
{
	const char *dump = state->facts.dump ? call->args[1] : NULL;

	*import = (struct hardware_import){
		.call = call,
		.folder = dump ? dump : HARDWARE_SAVED,
		.member = state->member,
		.side = state->facts.side,
		.agent_folder = state->folder,
		/* what was saved has no list of members */
		.of_collective = !dump && !state->tool && !state->facts.archived &&
				 hardware_folder_has(&state->confluent, "collective"),
		/* what was saved never has any, and the user knows it */
		.without_secrets = !dump || call_option(call, "without-secrets"),
	};
}

/* Imports confluent's own database. What a named dump of confluentdbutil has takes its place. */
static int enable_import_own(struct hardware_import *import, const struct hardware_state *state)
{
	CLEANUP(hardware_import_done) struct hardware_import own = *import;
	CLEANUP(freep) char *globals = file_join(import->folder, "globals.json");
	struct err err = {""};
	int status;

	own.answer = NULL;
	own.folder = HARDWARE_DUMP;
	own.dumped_by = &state->confluent;
	/* the keys are the right ones, so what they can't decrypt is lost to confluent, too */
	own.without_secrets = true;
	/* an earlier release has imported the nodes, and some may have been deleted since */
	own.without_nodes = !hardware_plan_imports_nodes(&state->facts);
	if (state->facts.dump && file_exists(globals))
		return CLI_OK;
	if (!file_exists(HARDWARE_DUMP) && hardware_make_dump(state, &err) < 0)
		return command_failed(import->call, err.text);
	status = hardware_import(&own);
	if (!import->answer)
		import->answer = TAKE(own.answer);
	return status;
}

static bool enable_imports_own(const struct hardware_state *state)
{
	const struct hardware_facts *f = &state->facts;

	return state->tool && f->database && !f->archived &&
	       (hardware_plan_imports_nodes(f) || hardware_plan_imports_users(f));
}

static int enable_import(struct hardware_import *import, const struct hardware_state *state)
{
	const struct hardware_facts *f = &state->facts;
	bool own = enable_imports_own(state);
	int status = f->dump || (f->saved && !own) ? hardware_import(import) : CLI_OK;

	return status == CLI_OK && own ? enable_import_own(import, state) : status;
}

/* Does the import as a dry run, and checks the other steps. read: what HARDWARE_DUMP has; NULL: there is none. */
static int enable_try(struct hardware_import *import, const struct hardware_state *state,
	unsigned steps, const struct hardware_read *read)
{
	const struct hardware_facts *f = &state->facts;
	CLEANUP(freep) char *bundle = file_join(state->folder, "cfg/collective");
	int status = CLI_OK;

	import->dry_run = true;
	/* the first request to a standalone agent would found a collective */
	import->offline = !state->member || !f->member;
	import->bundle = import->offline && f->member ? bundle : NULL;
	if (read && steps & STEP_RETURN && hardware_return_try(state) != CLI_OK)
		return CLI_FAILED;
	if (read && !state->tool) {
		import->folder = HARDWARE_DUMP;
		status = hardware_import(import);
	} else if (steps & (STEP_IMPORT | STEP_LATER) && (read || f->dump || f->moved)) {
		status = enable_import(import, state);
	}
	import->bundle = NULL;
	if (state->tool && steps & STEP_KEY && !file_exists(HARDWARE_DUMP) &&
		hardware_folder_has(&state->confluent, "globals") &&
		hardware_make_dump(state, NULL) < 0)
		hardware_forget_dump();
	return hardware_check_steps(steps, state) == CLI_OK ? status : CLI_FAILED;
}

static int enable_failed(struct call *call, const struct err *err)
{
	if (*err->text)
		output_line(call->err, "%s%s", err->text, client_remedy(err->text));
	return command_failed(call,
		"repeat 'collective hardware enable' to continue, or let confluent run on its own "
		"with 'collective hardware disable'");
}

/* Afterwards the agent answers, confluent has greeted, and its folder has only its own files: the state is read anew. */
static int enable_first_stage(
	struct call *call, struct hardware_state *state, unsigned steps, struct err *err)
{
	int rc = hardware_run_steps(hardware_enable_actions, steps & FIRST_STAGE, state, err);

	if (rc < 0 || !(steps & FIRST_STAGE))
		return rc;
	hardware_state_done(state);
	return hardware_state_read(call, state, err);
}

static int enable_note_feeding(const struct hardware_facts *f, struct err *err)
{
	int rc;

	if (f->dropin != DROPIN_FED || !hardware_plan_why_fed(f))
		return 0;
	rc = server_write_dropin(&server_paths, DROPIN_FED_ONLY, f->ran, err);
	return rc == 0 ? server_do(SYSTEMCTL("daemon-reload"), err) : rc;
}

static int enable_begin(struct hardware_state *state, unsigned steps, struct err *err)
{
	CLEANUP(freep) char *roles = file_join(server_paths.folder, SERVER_ROLES);
	enum switchover_phase phase = hardware_plan_first_phase(&state->facts);
	int rc = hardware_folder_forget_next(&state->confluent, err);

	if (phase == PHASE_ENABLED && steps & ~STEP_IMPORT)
		phase = PHASE_CONNECTING;
	if (rc == 0)
		rc = file_remove(roles, err);
	return rc == 0 ? hardware_state_move(state, phase, err) : rc;
}

/* From here on the collective has the present database. */
static int enable_imported(struct hardware_state *state, struct err *err)
{
	const struct hardware_facts *f = &state->facts;
	enum switchover_phase phase = f->phase == PHASE_ENABLED ? PHASE_ENABLED : PHASE_CONNECTING;
	int rc;

	if (!enable_imports_own(state) &&
		(f->phase == PHASE_WITHOUT_USERS ||
			(f->phase == PHASE_IMPORTING && f->database && !f->archived)))
		phase = PHASE_WITHOUT_USERS;
	rc = hardware_state_move(state, phase, err);
	if (rc < 0)
		return rc;
	enable_forget_saved();
	return hardware_record_forget(err);
}

static int disable_carry_out(struct hardware_state *state, unsigned steps, struct err *err);

/* The agent could compare the databases only after it had taken confluent's place. Confluent gets that back. */
static int enable_take_back(struct hardware_state *state, bool was_stopped)
{
	struct err err = {""};
	unsigned steps = 0;
	int rc = hardware_plan_disable(&state->facts, &steps, &err);

	if (was_stopped)
		steps &= ~(unsigned)STEP_START;
	if (rc < 0 || disable_carry_out(state, steps, &err) < 0)
		return enable_failed(state->call, &err);
	return command_failed(
		state->call, "nothing was changed, and confluent is on its own again");
}

/* noted: enable_try() has printed the notes of the import. */
static int enable_carry_out(
	struct call *call, struct hardware_state *state, unsigned steps, bool noted)
{
	CLEANUP(hardware_import_done) struct hardware_import import = {NULL};
	const char *status = "confluent drives the hardware of this member's nodes";
	const char *told = hardware_plan_why_fed(&state->facts);
	/* see enable_note_feeding() */
	bool changed = told && state->facts.dropin == DROPIN_FED;
	const bool was_stopped = state->facts.unit != UNIT_RUNNING;
	struct err err = {""};
	CLEANUP(closep) int lock = phase_file_lock(state->folder, &err);
	int returned = CLI_OK;

	if (lock < 0 || enable_begin(state, steps, &err) < 0 ||
		enable_first_stage(call, state, steps, &err) < 0 ||
		enable_note_feeding(&state->facts, &err) < 0)
		return enable_failed(call, &err);
	if (!told && hardware_plan_why_fed(&state->facts))
		output_line(call->err, "%s", hardware_plan_why_fed(&state->facts));
	steps = (steps & FIRST_STAGE) | hardware_plan_rest(&state->facts);
	if (steps & STEP_RETURN)
		returned = hardware_return(state);
	if (returned == HARDWARE_DIVERGED)
		return enable_take_back(state, was_stopped);
	if (returned != CLI_OK)
		return enable_failed(call, &err);
	if (steps & STEP_IMPORT) {
		enable_prepare_import(&import, call, state);
		import.noted = noted;
		if (enable_import(&import, state) != CLI_OK)
			return enable_failed(call, &err);
		changed |= !state->facts.dump || hardware_import_added(&import);
	}
	if (!(steps & STEP_LATER) && enable_imported(state, &err) < 0)
		return enable_failed(call, &err);
	if (hardware_run_steps(hardware_enable_actions, steps & ~FIRST_STAGE, state, &err) < 0)
		return enable_failed(call, &err);
	if (state->facts.phase == PHASE_CONNECTING &&
		hardware_state_move(state, PHASE_ENABLED, &err) < 0)
		return enable_failed(call, &err);
	if (steps & STEP_LATER)
		status = "confluent is waiting for nodes, because this server is not in a "
			 "collective yet: create one (collective invite) or join one (collective "
			 "join), then repeat this command to import them";
	changed |= (steps & ~(STEP_IMPORT | STEP_LATER)) != 0;
	return hardware_print_status(
		call, hardware_enable_actions, steps, status, &import, changed);
}

static int enable_run(struct call *call, struct hardware_state *state, unsigned steps)
{
	CLEANUP(hardware_import_done) struct hardware_import trial;
	const struct hardware_facts *f = &state->facts;
	bool dry_run = call_option(call, "dry-run") != NULL;
	bool asks = steps & (STEP_START | STEP_RETURN | STEP_IMPORT | STEP_FOLLOW);
	bool fed = steps & STEP_START && hardware_plan_why_fed(f);
	struct hardware_read count = {0};
	const struct hardware_read *read = NULL;
	struct err err = {""};

	enable_prepare_import(&trial, call, state);
	if (steps & STEP_READ && enable_read(call, state, &count, &err) == 0)
		read = &count;
	else if (steps & STEP_READ && (f->moved || f->at_home))
		return command_failed(call, err.text);
	else if (steps & STEP_READ) /* confluentdbutil fails on the agent's files */
		output_line(call->err, "cannot test the import until the agent's files have moved "
				       "out of confluent's folder: systemctl restart collectived");
	if (hardware_plan_why_fed(f))
		output_line(call->err, "%s", hardware_plan_why_fed(f));
	if (dry_run || asks)
		hardware_print_plan(
			call, hardware_enable_actions, steps, fed ? fed_notes : NULL, read);
	fflush(call->out);
	if (!read)
		hardware_forget_dump();
	if (steps && enable_try(&trial, state, steps, read) != CLI_OK)
		return command_failed(call,
			"nothing was stopped or changed: fix the problem, and repeat the command");
	if (dry_run)
		return hardware_print_status(
			call, hardware_enable_actions, steps, "nothing was changed", &trial, false);
	/* it has the secrets beside their key, and the question may never be answered */
	hardware_forget_dump();
	if (asks && !ask_continue(call, command_text_out(call)))
		return CLI_FAILED;
	return enable_carry_out(call, state, steps, !trial.offline || (trial.answer && !f->member));
}

static int hardware_enable(struct call *call)
{
	CLEANUP(hardware_state_done) struct hardware_state state;
	struct err err = {""};
	unsigned steps = 0;
	int status;

	if (hardware_state_read(call, &state, &err) < 0)
		return command_failed(call, err.text);
	/* confluent follows only after the import, and nodes that were deleted since must not return */
	if (call_option(call, "if-needed") && state.facts.dump &&
		state.facts.dropin == DROPIN_FOLLOWER) {
		output_line(call->err, "confluent already follows the agent, so %s is not imported",
			call->args[1]);
		state.facts.dump = false;
		call->count = 1;
	}
	if (hardware_plan_enable(&state.facts, &steps, &err) < 0)
		return command_failed(call, err.text);
	/* Before its first load, the folder is still given to confluent's user by the steps. */
	if (state.facts.loaded && hardware_folder_check_access(&state.confluent, &err) < 0)
		return command_failed(call, err.text);
	hardware_forget_dump();
	status = enable_run(call, &state, steps);
	hardware_forget_dump();
	return status;
}

/* ---- disable ---- */

static const char *const *disable_notes(const struct hardware_facts *f, unsigned steps)
{
	if (steps & STEP_SWITCH)
		return present_notes;
	return steps & STEP_START && hardware_plan_is_unfinished(f) ? unfinished_notes : NULL;
}

static const char *disable_status(const struct hardware_facts *f, unsigned steps)
{
	if (!hardware_plan_returns(f))
		return "confluent is stopped: it was not running before";
	if (steps & STEP_SWITCH)
		return "confluent runs on its own again, with the present database";
	/* The interrupted command has already chosen the database. */
	if (f->phase == PHASE_LEAVING)
		return "confluent runs on its own again";
	return "confluent runs on its own again, with its former database";
}

static int disable_refused(struct call *call, const struct err *err)
{
	output_line(call->err, "%s", err->text);
	return command_failed(
		call, "nothing was stopped or changed: fix the problem, and repeat the command");
}

static int disable_carry_out(struct hardware_state *state, unsigned steps, struct err *err)
{
	const enum switchover_phase last = hardware_plan_last_phase(&state->facts);
	CLEANUP(closep) int lock = phase_file_lock(state->folder, err);
	/* This stores the phase of a former release before the files change that it was derived from. */
	int rc = lock < 0 ? lock : hardware_state_move(state, state->facts.phase, err);

	if (rc == 0)
		rc = hardware_run_steps(hardware_disable_actions, steps, state, err);
	if (rc < 0)
		return rc;
	if (hardware_plan_returns(&state->facts))
		hardware_present_set_roles(state);
	rc = hardware_state_move(state, last, err);
	return rc == 0 ? server_remove_dropin(&server_paths, err) : rc;
}

static int hardware_disable(struct call *call)
{
	CLEANUP(hardware_state_done) struct hardware_state state;
	const struct hardware_action *actions = hardware_disable_actions;
	struct err err = {""};
	bool dry_run = call_option(call, "dry-run") != NULL;
	const char *status;
	unsigned steps = 0;

	if (hardware_state_read(call, &state, &err) < 0)
		return command_failed(call, err.text);
	if (hardware_plan_disable(&state.facts, &steps, &err) < 0)
		return disable_refused(call, &err);
	if (!steps)
		return hardware_print_status(call, actions, 0,
			"confluent is not connected to the collective on this server: nothing to "
			"do",
			NULL, false);
	hardware_print_plan(call, actions, steps, disable_notes(&state.facts, steps), NULL);
	fflush(call->out);
	/* The trial would replace the database that an interrupted command has made. */
	if (steps & STEP_EXPORT && state.facts.phase != PHASE_LEAVING &&
		hardware_present_try(&state, dry_run || !call_option(call, "yes"), &err) < 0) {
		err_wrap(&err, 0, HARDWARE_NO_PRESENT);
		return disable_refused(call, &err);
	}
	if (dry_run)
		return hardware_print_status(
			call, actions, steps, "nothing was changed", NULL, false);
	if (!ask_continue(call, command_text_out(call)))
		return CLI_FAILED;
	hardware_forget_dump();
	status = disable_status(&state.facts, steps);
	if (disable_carry_out(&state, steps, &err) < 0) {
		output_line(call->err, "%s", err.text);
		return command_failed(call, "repeat 'collective hardware disable' to continue");
	}
	return hardware_print_status(call, actions, steps, status, NULL, true);
}

/* ---- show ---- */

static const char *hardware_shown_state(const struct hardware_facts *f)
{
	if (f->behind)
		return "works for the collective";
	if (f->at_home)
		return "works on its own (collective hardware enable)";
	if (f->dropin != DROPIN_NONE && f->dropin != DROPIN_LEAVING)
		return f->unit == UNIT_RUNNING ? "does not answer"
					       : "does not run (systemctl start confluent)";
	return f->unit == UNIT_MISSING ? "not installed"
				       : "not enabled (collective hardware enable)";
}

static void hardware_show_mode(struct output *w, const struct hardware_facts *f)
{
	bool follows = f->agent && f->member ? f->leads : f->key;
	const char *fed = hardware_plan_why_fed(f);

	if (!f->behind && (f->dropin == DROPIN_NONE || f->dropin == DROPIN_LEAVING))
		return;
	if (follows) {
		output_text_as(w, "mode", "Mode", "following", "follows the agent");
		output_text_as(w, "bridge", "Bridge", f->bridge ? "running" : "stopped",
			f->bridge ? "running"
				  : "does not run (systemctl start collectived-bridge)");
		return;
	}
	if (!f->systemd || f->elsewhere || (!fed && f->dropin == DROPIN_FED_ONLY))
		fed = "fed";
	output_text_as(w, "mode", "Mode", "fed",
		fed ? fed
		    : "fed: 'collective hardware enable' adds deployment, discovery and the web "
		      "interface");
}

static int hardware_show(struct call *call)
{
	CLEANUP(hardware_state_done) struct hardware_state state;
	struct hardware_read fed = {0};
	struct err err = {""};
	struct output *w;

	if (hardware_state_read(call, &state, &err) < 0)
		output_line(call->err, "%s", err.text);
	if (!state.facts.root)
		return command_failed(call, "only root may query confluent");
	w = command_output(call, call->out);
	output_text(w, "confluent", "Confluent", hardware_shown_state(&state.facts));
	output_flag(w, "answers", NULL, state.facts.behind);
	hardware_show_mode(w, &state.facts);
	output_text(w, "version", "Version", state.version);
	output_text(w, "socket", "Socket", state.socket);
	if (state.facts.behind && hardware_read_names(state.socket, &fed.nodes, &err) == 0)
		output_number(w, "fed", (double)fed.nodes, "Nodes it has", NULL);
	if (state.has_managed)
		output_number(w, "managed", (double)state.managed, "Nodes of this member", NULL);
	output_text_as(w, "guard", state.facts.dropin == DROPIN_NONE ? NULL : "Guard",
		state.facts.guard ? "running" : "stopped",
		state.facts.guard ? "running" : "does not run: consoles stay closed");
	if (state.facts.saved)
		output_text(w, "saved", "Nodes to be imported", HARDWARE_SAVED);
	output_free(w);
	return CLI_OK;
}

/* `osdeploy initialize` runs `collective gencert` if confluent has no certificate, and may find this program. */
int run_gencert(struct call *call)
{
	CLEANUP(hardware_state_done) struct hardware_state state = {.folder = NULL};
	CLEANUP(json_freep) json *answer = json_new_object();
	struct err err = {""};

	if (geteuid() != 0 || !file_exists(HARDWARE_PROGRAMS) ||
		!server_is_confluent(call->socket) || hardware_state_read(call, &state, NULL) < 0 ||
		!state.confluent.path || hardware_folder_has_certificate(&state.confluent))
		return run_plain(call);
	if (hardware_folder_certificate(&state.confluent, &err) < 0)
		return command_failed(call, err.text);
	json_set_str(
		answer, "status", "Made a certificate for confluent, which runs on its own here");
	return command_print_status(call, answer);
}

int run_hardware(struct call *call)
{
	static const struct {
		const char *name;
		int max;
		int (*run)(struct call *call);
	} forms[] = {{"show", 1, hardware_show}, {"enable", 2, hardware_enable},
		{"disable", 1, hardware_disable}};

	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		if (text_eq(call->args[0], forms[i].name) && call->count <= forms[i].max)
			return forms[i].run(call);
	}
	return command_usage(call, "hardware: expected \"show\", \"enable [DIR]\" or \"disable\"");
}
