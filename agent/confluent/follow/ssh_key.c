#include "config.h"
#include "follow/ssh_key.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/spawn.h"

/* Without a terminal, ssh-keygen reads the passphrase from standard input. */
int ssh_key_open(const char *path, const char *passphrase)
{
	const char *argv[] = {SSH_KEYGEN, "-y", "-f", path, NULL}, *environment[] = {NULL};
	struct spawn_options options = {
		.argv = argv, .environment = environment, .more = -1, .session = true};
	int input[2], status = 0, rc = 0;
	pid_t pid = 0;

	if (pipe2(input, O_CLOEXEC | O_NONBLOCK) < 0)
		return -errno;
	options.input = input[0];
	options.output = open("/dev/null", O_WRONLY | O_CLOEXEC);
	if (options.output < 0 || write(input[1], passphrase, strlen(passphrase)) < 0)
		rc = -errno;
	close(input[1]);
	if (rc == 0)
		rc = -spawn_program(&pid, &options);
	spawn_close(&options.input);
	spawn_close(&options.output);
	if (rc == 0 && waitpid(pid, &status, 0) < 0)
		rc = -errno;
	return rc == 0 && status != 0 ? -EKEYREJECTED : rc;
}
