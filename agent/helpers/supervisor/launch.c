#include "config.h"
#include "supervisor/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "io/spawn.h"
#include "supervisor/environment.h"
#include "supervisor/folder.h"

#define SELF "/proc/self/exe"

bool launch_is_unit(void)
{
	return getenv("NOTIFY_SOCKET") && file_exists("/run/systemd/system");
}

static int launch_open_log(const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, LAUNCH_LOG);
	int fd = open(
		path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);

	return fd < 0 ? err_errno(err, -errno, "cannot open %s", path) : fd;
}

void launch_limit_log(const char *folder)
{
	CLEANUP(freep) char *path = file_join(folder, LAUNCH_LOG);
	CLEANUP(freep) char *old = xasprintf("%s.old", path);
	struct stat log, here;
	int fd;

	if (fstat(STDERR_FILENO, &log) < 0 || log.st_size < LAUNCH_LOG_MAX ||
		stat(path, &here) < 0 || log.st_dev != here.st_dev || log.st_ino != here.st_ino ||
		rename(path, old) < 0)
		return;
	fd = launch_open_log(folder, NULL);
	if (fd < 0)
		return;
	(void)dup2(fd, STDERR_FILENO);
	close(fd);
}

pid_t launch_supervisor(
	const char *program, const char *config, const char *folder, struct err *err)
{
	const char *argv[] = {program, "--etcd", config ? "-c" : NULL, config, NULL};
	CLEANUP(freep) const char **environment = environment_new();
	struct spawn_options options = {.argv = argv, .more = -1, .session = true};
	char self[PATH_MAX];
	int number, rc = folder_make(folder, err);
	pid_t pid = 0;

	if (rc < 0)
		return rc;
	options.input = open("/dev/null", O_RDONLY | O_CLOEXEC);
	options.output = launch_open_log(folder, err);
	/* the path is for those who list processes; an upgrade may have removed the file */
	if (!program) {
		ssize_t len = readlink(SELF, self, sizeof(self) - 1);

		self[len > 0 ? len : 0] = '\0';
		argv[0] = access(self, X_OK) == 0 ? self : SELF;
	}
	options.environment = environment;
	rc = options.output;
	if (rc >= 0) {
		number = spawn_program(&pid, &options);
		rc = number ? err_errno(err, -number, "cannot run %s", argv[0]) : 0;
	}
	spawn_close(&options.input);
	spawn_close(&options.output);
	return rc < 0 ? rc : pid;
}
