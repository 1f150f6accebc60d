#include "config.h"
#include "cli/enable/hardware_steps.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "base/b64.h"
#include "base/file.h"
#include "base/mem.h"
#include "cli/backup/restore_files.h"
#include "cli/backup/restore_upload.h"
#include "cli/enable/hardware_inherited.h"
#include "cli/enable/hardware_present.h"
#include "cli/enable/hardware_read.h"
#include "cli/enable/hardware_return.h"
#include "cli/enable/hardware_server.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"

#define ANSWER_LIMIT   90  /* seconds until a program that was started has to answer */
#define LOAD_LIMIT     300 /* seconds until it has to have the database */
#define MASTER_KEY_LEN 32
#define NO_MASTER_KEY                                                                              \
	"the confluentdbutil dump has no 32-byte master key: use --feed, which needs none"
#define GUARD_DEADLINE RUNDIR "/collectived/guard.sock.deadline"

/* answers: what has to answer at the socket; SERVER_NOBODY: anything. */
static int steps_wait(
	const char *unit, const char *socket, enum server_answer wanted, struct err *err)
{
	static const struct timespec pause = {.tv_nsec = 200 * 1000 * 1000};
	enum hardware_unit state = UNIT_RUNNING;

	for (int i = 0; i < ANSWER_LIMIT * 5; i++) {
		enum server_answer is = server_ask(socket, NULL, NULL);

		if (is != SERVER_NOBODY && (wanted == SERVER_NOBODY || is == wanted))
			return 0;
		nanosleep(&pause, NULL);
		/* once a second: it may have failed for good */
		if (i % 5 == 4 && server_unit(unit, &state, NULL) == 0 && state != UNIT_RUNNING)
			break;
	}
	return err_set(err, -ETIMEDOUT, "%s %s at %s: see journalctl -u %s", unit,
		state == UNIT_RUNNING ? "does not answer" : "has exited, and does not answer",
		socket, unit);
}

/* ---- enable: feeding ---- */

/* A dump is made later, when confluent does not use its database any more. */
static int step_read(struct hardware_state *state, struct err *err)
{
	struct hardware_read read;

	return state->tool ? 0
			   : hardware_read(state->call->socket, HARDWARE_SAVED, NULL, &read, err);
}

static int step_write_dropin(struct hardware_state *state, struct err *err)
{
	const struct hardware_facts *f = &state->facts;
	bool first = f->dropin == DROPIN_NONE || f->dropin == DROPIN_LEAVING;
	bool own = f->at_home || (f->database && !f->archived);

	return server_write_dropin(&server_paths, DROPIN_FED, f->ran || (first && own), err);
}

static int step_stop(struct hardware_state *state UNUSED, struct err *err)
{
	return server_do(SYSTEMCTL("stop", SERVER_CONFLUENT), err);
}

static int step_stop_agent(struct hardware_state *state UNUSED, struct err *err)
{
	return server_do(SYSTEMCTL("stop", SERVER_AGENT), err);
}

static int steps_set_files(const struct hardware_state *state, bool withdrawn, struct err *err)
{
	CLEANUP(freep) char *marker = file_join(state->folder, HARDWARE_STANDALONE);
	int rc = state->facts.moved ? 0 : server_agent("--move-files", NULL, NULL, err);

	if (rc < 0)
		return rc;
	return withdrawn ? file_replace(marker, "", 0, 0600, err) : file_remove(marker, err);
}

static int step_take_files(struct hardware_state *state, struct err *err)
{
	return steps_set_files(state, false, err);
}

/* The master key is renamed before the database changes: with it the agent would have confluent load again. */
static int steps_end_following(const struct hardware_state *state, struct err *err)
{
	CLEANUP(freep) char *key = file_join(state->folder, HARDWARE_MASTER_KEY);
	CLEANUP(freep) char *former = file_join(state->folder, HARDWARE_FORMER_KEY);
	enum hardware_unit unit;
	int rc = server_unit(SERVER_BRIDGE, &unit, err);

	if (rc == 0 && unit != UNIT_MISSING)
		rc = server_do(SYSTEMCTL("disable", "--now", SERVER_BRIDGE), err);
	return rc == 0 ? file_rename(key, former, err) : rc;
}

static int step_unfollow(struct hardware_state *state, struct err *err)
{
	int rc = steps_end_following(state, err);

	return rc == 0 ? hardware_folder_restore(&state->confluent, err) : rc;
}

static int step_start_behind(struct hardware_state *state, struct err *err)
{
	int rc = server_do(SYSTEMCTL("daemon-reload"), err);

	if (rc == 0)
		rc = server_do(SYSTEMCTL("start", SERVER_CONFLUENT), err);
	return rc == 0 ? steps_wait(SERVER_CONFLUENT, state->socket, SERVER_NOBODY, err) : rc;
}

/* Restarts it: while it runs it may take some time until it looks for its socket again. */
static int step_start_agent(struct hardware_state *state, struct err *err)
{
	int rc = server_do(SYSTEMCTL("restart", SERVER_AGENT), err);

	if (rc == 0)
		rc = steps_wait(SERVER_AGENT, state->call->socket, SERVER_IS_OTHER, err);
	if (rc == 0)
		hardware_state_ask_agent(state);
	return rc;
}

static int step_guard(struct hardware_state *state, struct err *err)
{
	enum hardware_unit unit;
	int rc = server_unit(SERVER_GUARD, &unit, err);

	if (rc == 0 && unit == UNIT_MISSING)
		output_line(
			state->call->err, SERVER_GUARD " is not installed: consoles stay closed");
	if (rc < 0 || unit == UNIT_MISSING)
		return rc;
	return server_do(SYSTEMCTL("enable", "--now", SERVER_GUARD), err);
}

/* ---- enable: following ---- */

int hardware_make_dump(const struct hardware_state *state, struct err *err)
{
	int rc = hardware_folder_dump(&state->confluent, state->tool, HARDWARE_DUMP, err);
	struct err why = {""};

	if (rc < 0)
		return err_wrap(err, rc, "cannot read confluent's database");
	if (hardware_add_inherited(&state->confluent, "cfg", HARDWARE_DUMP, &why) < 0)
		output_line(state->call->err,
			"warning: %s, so inherited values may change: compare 'nodeattrib "
			"everything' before and after",
			why.text);
	return 0;
}

void hardware_forget_dump(void)
{
	(void)hardware_folder_remove_dump(HARDWARE_DUMP, NULL);
}

/* The line for the agent's file, new and secret; NULL: the dump has no master key in clear. */
static char *steps_read_key(const struct hardware_folder *by, const char *folder)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(buf_wipe) struct buf key = BUF_INIT(2 * MASTER_KEY_LEN);
	const char *text;

	if (hardware_folder_read_dump(by, folder, &files, NULL) != 0 || !files.of_confluent ||
		restore_files_keys(&files) != RESTORE_OPEN)
		return NULL;
	text = strchr(json_text(json_at(files.keys, "cryptkey")), ':') + 1;
	if (b64_decode(text, strlen(text), &key) != 0 || key.len != MASTER_KEY_LEN)
		return NULL;
	return xasprintf("%s\n", text);
}

/* A confluent without a master key takes that of the named dump; else confluentdbutil makes one. */
static int step_key(struct hardware_state *state, struct err *err)
{
	CLEANUP(freep) char *path = file_join(state->folder, HARDWARE_MASTER_KEY);
	CLEANUP(secret_freep) char *line = NULL;
	int rc = 0;

	if (state->facts.dump && !state->facts.archived &&
		!hardware_folder_has(&state->confluent, "globals"))
		line = steps_read_key(NULL, state->call->args[1]);
	if (!line && !file_exists(HARDWARE_DUMP))
		rc = hardware_make_dump(state, err);
	if (rc < 0)
		return rc;
	if (!line)
		line = steps_read_key(&state->confluent, HARDWARE_DUMP);
	hardware_forget_dump();
	if (!line)
		return err_set(err, -EPROTO, NO_MASTER_KEY);
	return file_replace(path, line, strlen(line), 0600, err);
}

static int step_follow(struct hardware_state *state, struct err *err)
{
	int rc = step_stop(state, err);

	if (rc == 0)
		rc = hardware_folder_prepare(&state->confluent, state->member, err);
	return rc == 0 ? server_write_dropin(&server_paths, DROPIN_FOLLOWER, state->facts.ran, err)
		       : rc;
}

static int step_bridge(struct hardware_state *state UNUSED, struct err *err)
{
	return server_do(SYSTEMCTL("enable", "--now", SERVER_BRIDGE), err);
}

/* Confluent writes its list of members when it has loaded the database. */
static int steps_wait_for_load(const struct hardware_state *state, struct err *err)
{
	static const struct timespec pause = {.tv_nsec = 200 * 1000 * 1000};

	for (int i = 0; i < LOAD_LIMIT * 5; i++) {
		if (hardware_folder_has(&state->confluent, "collective"))
			return 0;
		nanosleep(&pause, NULL);
	}
	return err_set(err, -ETIMEDOUT,
		"confluent did not load the collective's database within %d s: see journalctl -u "
		"collectived-bridge",
		LOAD_LIMIT);
}

static int step_load(struct hardware_state *state, struct err *err)
{
	CLEANUP(freep) char *bundle = file_join(state->folder, "cfg/collective");
	/* the agent reads the mode when the member starts */
	int rc = state->facts.leads ? 0 : step_start_agent(state, err);

	if (rc == 0)
		rc = step_start_behind(state, err);
	if (rc == 0)
		server_ask(state->socket, NULL, &state->facts.other_version);
	if (rc == 0 && state->facts.other_version)
		return err_set(err, -EPROTO,
			"confluent's protocol version is not v4, so it must run in fed mode");
	/* a server that is no member yet has no database to give */
	return rc == 0 && file_exists(bundle) ? steps_wait_for_load(state, err) : rc;
}

const struct hardware_action hardware_enable_actions[] = {
	{STEP_READ, "read", "save the nodes and groups that confluent has", step_read},
	{STEP_DROPIN, "drop-in", "give confluent its own socket, using a drop-in for its unit",
		step_write_dropin},
	{STEP_STOP_AGENT, "stop-agent", "stop the agent", step_stop_agent},
	{STEP_STOP, "stop", "stop confluent", step_stop},
	{STEP_FILES, "files", "let the agent use its files, in a separate folder", step_take_files},
	{STEP_UNFOLLOW, "unfollow",
		"disable the bridge, and give confluent its former database and service.cfg back",
		step_unfollow},
	/* while confluent is stopped: a guard that remembers an old deadline ends what runs */
	{STEP_GUARD, "guard",
		"enable the guard, which closes this server's consoles before other members open "
		"them",
		step_guard},
	{STEP_START, "start",
		"start confluent again, without nodes: the agent gives it this member's nodes",
		step_start_behind},
	{STEP_START_AGENT, "start-agent", "start the agent, which answers commands from then on",
		step_start_agent},
	{STEP_RETURN, "return",
		"bring what confluent has changed since 'disable' into the collective, unless that "
		"has changed, too",
		NULL},
	{STEP_IMPORT, "import",
		"import confluent's database; the collective keeps what it already has", NULL},
	{STEP_LATER, "later", "nothing is imported yet, because this server is not in a collective",
		NULL},
	{STEP_KEY, "master-key", "take over confluent's master key, which decrypts its SSH keys",
		step_key},
	{STEP_FOLLOW, "follow",
		"stop confluent, archive its database as " CONFLUENT_ARCHIVE
		", and move its port to loopback in service.cfg",
		step_follow},
	{STEP_BRIDGE, "bridge",
		"enable the bridge, which gives confluent the collective's database", step_bridge},
	{STEP_LOAD, "load",
		"start confluent as a follower of the agent, and wait until it has loaded",
		step_load},
	{.name = NULL},
};

/* ---- enable: what would fail ---- */

static int steps_check_unit(const char *name, bool optional, struct err *err)
{
	enum hardware_unit unit;
	int rc = server_unit(name, &unit, err);

	if (rc == 0 && unit == UNIT_MASKED)
		return err_set(err, -EACCES, "%s is masked: systemctl unmask %s", name, name);
	if (rc == 0 && unit == UNIT_MISSING && !optional)
		return err_set(err, -ENOENT, "systemd has no %s: reinstall the package", name);
	return rc;
}

static int steps_check_here(unsigned steps, const struct hardware_state *state, struct err *err)
{
	CLEANUP(secret_freep) char *key = steps_read_key(&state->confluent, HARDWARE_DUMP);
	int rc = steps & STEP_DROPIN ? server_check_dropin(&server_paths, DROPIN_FED, err) : 0;

	if (rc == 0 && steps & STEP_FOLLOW)
		rc = server_check_dropin(&server_paths, DROPIN_FOLLOWER, err);
	if (rc == 0 && steps & (STEP_START_AGENT | STEP_LOAD))
		rc = steps_check_unit(SERVER_AGENT, false, err);
	if (rc == 0 && steps & STEP_GUARD)
		rc = steps_check_unit(SERVER_GUARD, true, err);
	if (rc == 0 && steps & STEP_BRIDGE)
		rc = steps_check_unit(SERVER_BRIDGE, false, err);
	if (rc == 0 && steps & STEP_FOLLOW)
		rc = hardware_folder_check(&state->confluent, err);
	if (rc == 0 && steps & STEP_KEY && !key && file_exists(HARDWARE_DUMP))
		rc = err_set(err, -EPROTO, NO_MASTER_KEY);
	return rc;
}

int hardware_check_steps(unsigned steps, const struct hardware_state *state)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(json_freep) json *input = json_new_object();
	CLEANUP(json_freep) json *answer = NULL;
	struct err err = {""};
	const json *it;

	if (hardware_folder_read_dump(&state->confluent, HARDWARE_DUMP, &files, NULL) == 0 &&
		files.members)
		json_set(input, "members", TAKE(files.members));
	/* After an interrupted command, or with a new service.cfg, etcd and confluent themselves may have their ports. */
	if (steps & STEP_IMPORT && steps & STEP_DROPIN && !state->facts.member)
		json_set_bool(input, "founds", true);
	if (steps & STEP_FOLLOW && !state->facts.edited && !state->facts.loaded)
		json_set_bool(input, "follows", true);
	if (server_agent_try("--try-server", input, &answer, &err) < 0)
		return command_failed(state->call, err.text);
	json_foreach (it, json_at(answer, "warnings"))
		output_line(state->call->err, "warning: %s", json_text(it));
	restore_print_list(state->call, answer, "problems");
	if (steps_check_here(steps, state, &err) < 0)
		return command_failed(state->call, err.text);
	return json_count(json_at(answer, "problems")) > 0 ? CLI_FAILED : CLI_OK;
}

/* ---- disable ---- */

/* Without a record the next `enable` has to ask, which is no reason to keep confluent from leaving. */
static int steps_make_present(struct hardware_state *state, struct err *err)
{
	struct err why = {""};
	int recorded, rc = hardware_record_forget(err);

	if (rc < 0)
		return rc;
	recorded = hardware_record_collective(state, &why);
	rc = hardware_present_make(state, err);
	if (rc == 0 && (recorded < 0 || hardware_record_confluent(state, &why) < 0))
		output_line(state->call->err,
			"warning: the next 'hardware enable' can't tell which side has changed: %s",
			why.text);
	return rc;
}

/* Confluent has been stopped, so no node reports an installation to it after the export. A failure takes that back.
 *
 * The membership is suspended at once, so that an agent that is restarted after an interruption does not go on. */
static int step_export(struct hardware_state *state, struct err *err)
{
	struct err why = {""};
	int rc = state->facts.withdrawn ? steps_set_files(state, false, err) : 0;

	if (rc == 0 && state->facts.phase == PHASE_LEAVING)
		rc = hardware_state_move(state, PHASE_ENABLED, err);
	if (rc == 0)
		rc = steps_make_present(state, err);
	if (rc == 0)
		rc = hardware_state_move(state, PHASE_LEAVING, err);
	if (rc == 0 && state->facts.moved)
		rc = steps_set_files(state, true, err);
	if (rc == 0)
		return 0;
	if (state->facts.unit == UNIT_RUNNING &&
		server_do(SYSTEMCTL("start", SERVER_CONFLUENT), &why) < 0)
		output_line(state->call->err, "%s", why.text);
	return err_wrap(err, rc, HARDWARE_NO_PRESENT);
}

static int step_switch(struct hardware_state *state, struct err *err)
{
	int rc = steps_end_following(state, err);

	return rc == 0 ? hardware_folder_switch(&state->confluent, err) : rc;
}

static int step_unguard(struct hardware_state *state UNUSED, struct err *err)
{
	enum hardware_unit unit;
	int rc = server_unit(SERVER_GUARD, &unit, err);

	if (rc < 0 || unit == UNIT_MISSING)
		return rc;
	rc = server_do(SYSTEMCTL("disable", "--now", SERVER_GUARD), err);
	/* The confluent that the deadline was for has ended. A guard that is enabled again before the deadline would end
	 * the next one. */
	return rc == 0 && file_exists(GUARD_DEADLINE) ? file_remove_unsynced(GUARD_DEADLINE, err)
						      : rc;
}

static int step_return_files(struct hardware_state *state, struct err *err)
{
	return steps_set_files(state, hardware_plan_returns(&state->facts), err);
}

static int step_remove_dropin(struct hardware_state *state UNUSED, struct err *err)
{
	int rc = server_retire_dropin(&server_paths, err);

	return rc == 0 ? server_do(SYSTEMCTL("daemon-reload"), err) : rc;
}

static int step_start_alone(struct hardware_state *state, struct err *err)
{
	int rc = server_do(SYSTEMCTL("start", SERVER_CONFLUENT), err);

	return rc == 0 ? steps_wait(SERVER_CONFLUENT, state->call->socket, SERVER_IS_CONFLUENT, err)
		       : rc;
}

/* It waits if confluent has its socket. */
static int step_return_agent(struct hardware_state *state UNUSED, struct err *err)
{
	return server_do(SYSTEMCTL("start", SERVER_AGENT), err);
}

const struct hardware_action hardware_disable_actions[] = {
	{STEP_STOP, "stop", "stop confluent", step_stop},
	{STEP_EXPORT, "export", "make a database of the present nodes, groups, users and secrets",
		step_export},
	{STEP_UNGUARD, "unguard", "disable the guard", step_unguard},
	{STEP_STOP_AGENT, "stop-agent", "stop the agent", step_stop_agent},
	{STEP_FILES, "files", "suspend this server's membership, whose port confluent needs",
		step_return_files},
	{STEP_UNFOLLOW, "unfollow",
		"disable the bridge, and give confluent its former database and service.cfg back",
		step_unfollow},
	{STEP_SWITCH, "switch",
		"give confluent that database and its service.cfg, and keep its former database "
		"as " CONFLUENT_ARCHIVE ".N",
		step_switch},
	{STEP_DROPIN, "drop-in", "remove the drop-in", step_remove_dropin},
	{STEP_START, "start", "start confluent on its own", step_start_alone},
	{STEP_START_AGENT, "start-agent",
		"start the agent, which waits while confluent answers commands", step_return_agent},
	{.name = NULL},
};

int hardware_run_steps(const struct hardware_action *actions, unsigned steps,
	struct hardware_state *state, struct err *err)
{
	int rc = 0;

	for (const struct hardware_action *a = actions; a->name && rc == 0; a++) {
		if (steps & a->step && a->run)
			rc = a->run(state, err);
	}
	return rc;
}
