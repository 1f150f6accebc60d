#include "config.h"
#include "cli/enable/hardware_state.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/enable/hardware_server.h"
#include "cli/enable/hardware_settings.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"

#define DEFAULT_SOCKET RUNDIR "/confluent-hardware/run/api.sock"
#define LEADER_PORT    13001 /* built into confluent */

void hardware_state_done(struct hardware_state *state)
{
	free(TAKE(state->confluent.path));
	free(TAKE(state->folder));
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
	f->imported = state_has(state, HARDWARE_IMPORTED) || state_has(state, HARDWARE_FORMER_KEY);
	/* nodes, or nodegroups, which confluent makes at its first start */
	f->database = hardware_folder_has(confluent, "node");
	f->archived = hardware_folder_archived(confluent);
	f->edited = hardware_folder_edited(confluent);
	f->prepared = hardware_folder_prepared(confluent);
	f->loaded = f->archived && hardware_folder_has(confluent, "collective");
	f->next = hardware_folder_has_next(confluent);
	f->next_is_recent = hardware_folder_next_is_recent(confluent);
	f->pending = server_has_note(&server_paths, SERVER_IMPORTING);
	f->enabling = server_has_note(&server_paths, SERVER_ENABLING);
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

int hardware_state_read(
	struct call *call, const char *dump, struct hardware_state *ret, struct err *err)
{
	struct hardware_facts *f = &ret->facts;
	CLEANUP(freep) char *home_version = NULL;
	bool home_other = false, behind_other = false;
	int rc = 0;

	*ret = (struct hardware_state){.call = call, .socket = xstrdup(DEFAULT_SOCKET)};
	f->root = geteuid() == 0;
	f->systemd = file_exists(RUNDIR "/systemd/system");
	f->dump = dump != NULL;
	f->feed = call_option(call, "feed") != NULL;
	if (f->root && f->systemd) {
		rc = state_read_units(ret, err);
		if (rc == 0)
			rc = state_read_setup(ret, err);
		if (rc == 0)
			state_read_files(ret);
	}
	f->dropin = server_dropin(&server_paths, &f->ran);
	f->at_home = server_ask(call->socket, &home_version, &home_other) == SERVER_IS_CONFLUENT;
	if (!f->at_home)
		hardware_state_ask_agent(ret);
	f->elsewhere = !text_eq(ret->socket, DEFAULT_SOCKET);
	f->behind = server_ask(ret->socket, &ret->version, &behind_other) != SERVER_NOBODY;
	f->other_version = home_other || behind_other;
	f->too_old = hardware_plan_is_too_old(f->at_home ? home_version : ret->version);
	return rc;
}
