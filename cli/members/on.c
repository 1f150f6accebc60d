/*
 * collective on MEMBER COMMAND: replaces this process by the command, with CONFLUENT_HOST set to the socket that leads
 * to the member's agent. The agent on this server keeps such a socket for each member, in the folder `members` beside
 * its own one, and one for --here. For --all see all.h.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/members/all.h"

#define FOLDER "members"
#define SUFFIX ".sock"
#define HERE   ".here" /* as in remote/sockets.h */

static char *on_folder(const char *socket)
{
	CLEANUP(freep) char *copy = xstrdup(socket);
	const char *folder = dirname(copy);
	const char *slash = strrchr(folder, '/');

	/* a command that was itself run by `collective on` has one of these sockets */
	return text_eq(slash ? slash + 1 : folder, FOLDER) ? xstrdup(folder)
							   : file_join(folder, FOLDER);
}

char *on_socket(const char *socket, const char *member)
{
	CLEANUP(freep) char *folder = on_folder(socket);

	return xasprintf("%s/%s" SUFFIX, folder, member);
}

/* Returns the names of the members that have a socket, or NULL if there is no such folder. */
static json *on_members(const char *folder)
{
	const struct dirent *entry;
	DIR *dir = opendir(folder);
	json *members;

	if (!dir)
		return NULL;
	members = json_new_array();
	while ((entry = readdir(dir))) {
		const char *suffix = strrchr(entry->d_name, '.');
		CLEANUP(freep)
		char *name = xstrndup(entry->d_name, suffix ? (size_t)(suffix - entry->d_name) : 0);

		if (text_eq(suffix, SUFFIX) && name_valid(name))
			json_add_str(members, name);
	}
	closedir(dir);
	return members;
}

static int on_no_sockets(struct call *call, const char *folder)
{
	struct err err = {""};

	err_set(&err, 0,
		"the agent has no sockets for members (%s): it is not running, or this server is "
		"not in a collective",
		folder);
	return command_failed(call, err.text);
}

static int on_unknown(struct call *call, const char *folder)
{
	CLEANUP(json_freep) json *members = on_members(folder);
	const char *member = call->args[0], *near = "";
	size_t best = NAME_FAR;
	struct err err = {""};
	const json *it;

	if (!members)
		return on_no_sockets(call, folder);
	json_foreach (it, members) {
		if (name_nearer(member, json_text(it), &best))
			near = json_text(it);
	}
	err_set(&err, 0, "%s is not a recognized collective member%s%s%s", member,
		*near ? ", did you mean '" : " (collective show lists them)", near,
		*near ? "'?" : "");
	return command_failed(call, err.text);
}

static int on_member(struct call *call, const char *folder)
{
	CLEANUP(freep) char *socket = on_socket(call->socket, call->args[0]);
	struct err err = {""};

	if (name_check(call->args[0], &err) < 0)
		return command_failed(call, err.text);
	if (!file_exists(socket))
		return on_unknown(call, folder);
	setenv("CONFLUENT_HOST", socket, 1);
	return command_exec(call, call->args + 1);
}

static int on_here(struct call *call, const char *folder)
{
	CLEANUP(freep) char *socket = on_socket(call->socket, HERE);

	if (!file_exists(folder))
		return on_no_sockets(call, folder);
	setenv("CONFLUENT_HOST", socket, 1);
	return command_exec(call, call->args);
}

static int on_all(struct call *call, const char *folder)
{
	CLEANUP(json_freep) json *members = on_members(folder);

	return members ? all_run(call, folder, members) : on_no_sockets(call, folder);
}

int run_on(struct call *call)
{
	CLEANUP(freep) char *folder = on_folder(call->socket);

	call->args[call->count] = NULL;
	if (call_option(call, "all") && call_option(call, "here"))
		return command_usage(call, "--all and --here cannot be used together");
	if (call_option(call, "all"))
		return on_all(call, folder);
	if (call_option(call, "here"))
		return on_here(call, folder);
	return on_member(call, folder);
}
