#include "config.h"
#include "io/spawn.h"

#include <signal.h>
#include <spawn.h>
#include <unistd.h>

int spawn_program(pid_t *ret, const struct spawn_options *options)
{
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t all, none;
	int number, last = STDERR_FILENO;

	sigfillset(&all);
	sigemptyset(&none);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, options->input, STDIN_FILENO);
	posix_spawn_file_actions_adddup2(&actions, options->output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, options->output, STDERR_FILENO);
	if (options->more >= 0)
		posix_spawn_file_actions_adddup2(&actions, options->more, ++last);
	posix_spawn_file_actions_addclosefrom_np(&actions, last + 1);
	posix_spawn_file_actions_addchdir_np(&actions, "/");
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setpgroup(&attributes, 0);
	posix_spawnattr_setsigdefault(&attributes, &all);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setflags(
		&attributes, (options->session ? POSIX_SPAWN_SETSID : POSIX_SPAWN_SETPGROUP) |
				     POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
	/* posix_spawn() takes the strings as they are; its prototype is older than const. */
	number = posix_spawn(ret, options->argv[0], &actions, &attributes,
		(char *const *)(void *)options->argv, (char *const *)(void *)options->environment);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attributes);
	return number;
}

void spawn_close(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}
