/*
 * collective on MEMBER COMMAND: replaces this process by the command, with CONFLUENT_HOST set to the socket that leads
 * to the member's agent. The agent on this server keeps such a socket for each member, in the folder `members` beside
 * its own one.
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

#define FOLDER "members"
#define SUFFIX ".sock"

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

static int on_unknown(struct call *call, const char *folder)
{
	const char *member = call->args[0];
	char near[NAME_MAX_LEN + 1] = "";
	size_t best = NAME_FAR;
	const struct dirent *entry;
	struct err err = {""};
	DIR *dir = opendir(folder);

	if (!dir) {
		err_set(&err, 0,
			"the agent has no sockets for members (%s): it is not running, or this "
			"server is not in a collective",
			folder);
		return command_failed(call, err.text);
	}
	while ((entry = readdir(dir))) {
		const char *suffix = strstr(entry->d_name, SUFFIX);
		CLEANUP(freep)
		char *name = xstrndup(entry->d_name, suffix ? (size_t)(suffix - entry->d_name) : 0);

		if (suffix && name_nearer(member, name, &best))
			snprintf(near, sizeof(near), "%s", name);
	}
	closedir(dir);
	err_set(&err, 0, "%s is not a recognized collective member%s%s%s", member,
		*near ? ", did you mean '" : " (collective show lists them)", near,
		*near ? "'?" : "");
	return command_failed(call, err.text);
}

int run_on(struct call *call)
{
	CLEANUP(freep) char *folder = on_folder(call->socket);
	CLEANUP(freep) char *socket = on_socket(call->socket, call->args[0]);
	struct err err = {""};

	if (name_check(call->args[0], &err) < 0)
		return command_failed(call, err.text);
	if (!file_exists(socket))
		return on_unknown(call, folder);
	setenv("CONFLUENT_HOST", socket, 1);
	call->args[call->count] = NULL;
	return command_exec(call, call->args + 1);
}
