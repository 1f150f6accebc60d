#include "config.h"
#include "cli/enable/hardware_state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/enable/hardware_server.h"
#include "cli/enable/hardware_settings.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"
#include "wire/phase_file.h"

#define DEFAULT_SOCKET RUNDIR "/confluent-hardware/run/api.sock"
#define LEADER_PORT    13001 /* built into confluent */
#define ENABLED_UNITS  "/etc/systemd/system/multi-user.target.wants"
/* Marker files of releases up to 0.9.0, beside PHASE_FILE_FORMER. The second is in the agent's folder. */
#define FORMER_IMPORTING "/etc/systemd/system/confluent.service.d/collective.conf.importing"
#define FORMER_IMPORTED	 "confluent-imported"

void hardware_state_done(struct hardware_state *state)
{
	free(TAKE(state->confluent.path));
	free(TAKE(state->folder));
	free(TAKE(state->command));
	free(TAKE(state->tool));
	free(TAKE(state->socket));
	free(TAKE(state->version));
	free(TAKE(state->member));
}

void hardware_state_ask_agent(struct hardware_state *state)
{
	CLEANUP(json_freep) json *answer = NULL;
	struct hardware_facts *f = &state->facts;
	const char *socket, *member;

	free(TAKE(state->member));
	f->agent = client_ask(state->call->socket, command_request("hardware"),
			   CLIENT_ANSWER_TIMEOUT, &answer, NULL) == 0;
	if (json_str(answer, "socket", &socket, NULL) == 0) {
		free(state->socket);
		state->socket = xstrdup(socket);
	}
	if (json_str(answer, "member", &member, NULL) == 0)
		state->member = xstrdup(member);
	f->leads = text_eq(json_text(json_at(answer, "mode")), "following");
	f->serves = state->member != NULL;
	f->waits = f->agent && !state->member && f->moved && !f->withdrawn;
	state->has_managed = json_i64(answer, "nodes", &state->managed, NULL) == 0;
}

static bool state_has(const struct hardware_state *state, const char *name)
{
	CLEANUP(freep) char *path = file_join(state->folder, name);

	return file_exists(path);
}

static bool state_same_folder(const char *a, const char *b)
{
	struct stat one, other;

	return stat(a, &one) == 0 && stat(b, &other) == 0 && one.st_dev == other.st_dev &&
	       one.st_ino == other.st_ino;
}

/* The agent can't be asked while confluent has its socket. */
static int state_read_setup(struct hardware_state *state, struct err *err)
{
	CLEANUP(json_freep) json *setup = NULL;
	struct hardware_facts *f = &state->facts;
	const char *folder, *confluent, *socket;
	int64_t member_port, port;
	int rc = server_agent("--print-setup", NULL, &setup, err);

	if (rc < 0)
		return rc;
	if (json_str(setup, "folder", &folder, err) < 0 ||
		json_str(setup, "confluent_folder", &confluent, err) < 0 ||
		json_str(setup, "socket", &socket, err) < 0 ||
		json_bool(setup, "moved", &f->moved, err) < 0 ||
		json_i64(setup, "member_port", &member_port, err) < 0 ||
		json_i64(setup, "confluent_port", &port, err) < 0)
		return err_wrap(
			err, -EPROTO, "collectived and this command are from different releases");
	free(state->socket);
	state->socket = xstrdup(socket);
	state->folder = xstrdup(folder);
	state->confluent.path = xstrdup(confluent);
	state->confluent.port = (int)port;
	f->other_port = member_port != LEADER_PORT;
	f->shared = state_same_folder(folder, confluent);
	return 0;
}

static void state_read_files(struct hardware_state *state)
{
	const struct hardware_folder *confluent = &state->confluent;
	struct hardware_facts *f = &state->facts;

	f->withdrawn = state_has(state, HARDWARE_STANDALONE);
	f->member = state_has(state, "cfg/collective");
	f->key = state_has(state, HARDWARE_MASTER_KEY);
	/* nodes, or nodegroups, which confluent makes at its first start */
	f->database = hardware_folder_has(confluent, "node");
	f->archived = hardware_folder_archived(confluent);
	f->edited = hardware_folder_edited(confluent);
	f->prepared = hardware_folder_prepared(confluent);
	f->loaded = f->archived && hardware_folder_has(confluent, "collective");
	f->next = hardware_folder_has_next(confluent);
	f->saved = file_exists(HARDWARE_SAVED "/main.json");
	state->tool = server_find("confluentdbutil", HARDWARE_PROGRAMS);
	f->no_tool = !state->tool;
	f->hidden = hardware_settings_hidden(confluent->path);
}

static int state_read_units(struct hardware_state *state, struct err *err)
{
	struct hardware_facts *f = &state->facts;
	enum hardware_unit guard = UNIT_MISSING, bridge = UNIT_MISSING;
	int rc = server_unit(SERVER_CONFLUENT, &f->unit, err);

	if (rc == 0)
		rc = server_unit(SERVER_GUARD, &guard, err);
	if (rc == 0)
		rc = server_unit(SERVER_BRIDGE, &bridge, err);
	if (rc == 0)
		rc = server_unit_user(SERVER_CONFLUENT, &state->confluent.user, err);
	f->guard = guard == UNIT_RUNNING;
	f->bridge = bridge == UNIT_RUNNING;
	return rc;
}

static int state_read_phase(struct hardware_state *state, struct err *err)
{
	CLEANUP(freep) char *kept = file_join(state->confluent.path, CONFLUENT_ARCHIVE ".1");
	const struct hardware_markers markers = {.enabling = file_exists(PHASE_FILE_FORMER),
		.importing = file_exists(FORMER_IMPORTING),
		.imported =
			state_has(state, FORMER_IMPORTED) || state_has(state, HARDWARE_FORMER_KEY),
		.kept = file_exists(kept)};
	struct phase_file stored;
	int rc = phase_file_read(state->folder, &stored, err);

	if (rc == -ENOENT) {
		err_clear(err);
		state->facts.phase = hardware_plan_former_phase(&state->facts, &markers);
		return 0;
	}
	if (rc < 0)
		return rc;
	state->facts.phase = switchover_find(stored.phase);
	if (state->facts.phase != PHASES)
		return 0;
	return err_set(err, -EINVAL,
		"%s/" PHASE_FILE " has the unknown phase '%s': remove the file, and repeat the "
		"command",
		state->folder, stored.phase);
}

int hardware_state_move(struct hardware_state *state, enum switchover_phase phase, struct err *err)
{
	CLEANUP(freep) char *imported = file_join(state->folder, FORMER_IMPORTED);
	const char *const markers[] = {FORMER_IMPORTING, PHASE_FILE_FORMER, imported};
	struct sm sm;
	/* Systemd does not sync the links that enable a unit. */
	int rc = file_exists(ENABLED_UNITS) ? file_sync_folder(ENABLED_UNITS, err) : 0;

	sm_init(&sm, &switchover_machine, (int)state->facts.phase, 0, NULL, NULL);
	if (phase != state->facts.phase)
		sm_move(&sm, (int)phase, 0, "%s", state->command);
	if (rc == 0)
		rc = phase_file_write(state->folder, sm_name(&sm),
			switchover_is_settled(phase) ? NULL : state->command, err);
	if (rc == 0)
		state->facts.phase = phase;
	for (size_t i = 0; i < ARRAY_SIZE(markers) && rc == 0; i++)
		rc = file_remove(markers[i], err);
	return rc;
}

/* Root pastes the line that repeats the command, so an unusual name of a folder is replaced. */
static void state_read_arguments(struct hardware_state *state)
{
	static const char plain[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._+-/";
	struct call *call = state->call;
	struct hardware_facts *f = &state->facts;
	const char *named = call->count > 1 ? call->args[1] : NULL;
	CLEANUP(freep) char *real = named ? realpath(named, NULL) : NULL;
	const bool is_plain = real && !real[strspn(real, plain)] && strlen(real) < 160;

	if (named && state_same_folder(named, state->confluent.path))
		f->side = SIDE_CONFLUENT;
	else if (named && state_same_folder(named, state->folder))
		f->side = SIDE_COLLECTIVE;
	f->dump = named && f->side == SIDE_NONE;
	state->command = xasprintf("collective hardware %s%s%s%s%s",
		call->count > 0 ? call->args[0] : "", f->feed ? " --feed" : "",
		call_option(call, "without-secrets") ? " --without-secrets" : "", named ? " " : "",
		is_plain ? real
		: named	 ? "DIR"
			 : "");
}

int hardware_state_read(struct call *call, struct hardware_state *ret, struct err *err)
{
	struct hardware_facts *f = &ret->facts;
	CLEANUP(freep) char *home_version = NULL;
	bool home_other = false, behind_other = false;
	int rc = 0;

	*ret = (struct hardware_state){.call = call, .socket = xstrdup(DEFAULT_SOCKET)};
	f->root = geteuid() == 0;
	f->systemd = file_exists(RUNDIR "/systemd/system");
	f->feed = call_option(call, "feed") != NULL;
	f->dropin = server_dropin(&server_paths, &f->ran);
	if (f->root && f->systemd) {
		rc = state_read_units(ret, err);
		if (rc == 0)
			rc = state_read_setup(ret, err);
		if (rc == 0) {
			state_read_files(ret);
			state_read_arguments(ret);
			rc = state_read_phase(ret, err);
		}
	}
	f->at_home = server_ask(call->socket, &home_version, &home_other) == SERVER_IS_CONFLUENT;
	if (!f->at_home)
		hardware_state_ask_agent(ret);
	f->elsewhere = !text_eq(ret->socket, DEFAULT_SOCKET);
	f->behind = server_ask(ret->socket, &ret->version, &behind_other) != SERVER_NOBODY;
	f->other_version = home_other || behind_other;
	f->too_old = hardware_plan_is_too_old(f->at_home ? home_version : ret->version);
	return rc;
}
