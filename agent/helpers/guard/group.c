/*
 * systemd has one folder for each slice and each unit below /sys/fs/cgroup. The unit is searched in all slices each
 * time, because it gets a new folder when it is started again.
 *
 * `cgroup.kill` ends a group at once (Linux 5.14). Where it is missing, the group is frozen if possible, so that no
 * process starts another one meanwhile, and each process is killed.
 */
#include "config.h"
#include "guard/group.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"

#define DEPTH_MAX 8
#define PIECE	  2048
/* Greater than any process number. */
#define NUMBER_MAX 100000000

/* The last two: where systemd uses version 1 of control groups, alone or beside version 2. */
static const char *const hierarchies[] = {
	"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"};

/* ---- folders ---- */

struct folders {
	int fd;
	ssize_t len, at;
	alignas(8) char piece[PIECE];
};

static int group_open_folder(int parent, const char *name)
{
	return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* The name of the next folder in f->fd; NULL: there are no more. */
static const char *group_next_folder(struct folders *f)
{
	for (;;) {
		const struct dirent64 *entry;

		if (f->at >= f->len) {
			f->at = 0;
			f->len = syscall(SYS_getdents64, f->fd, f->piece, sizeof(f->piece));
			if (f->len <= 0)
				return NULL;
		}
		entry = (const void *)(f->piece + f->at);
		f->at += entry->d_reclen;
		if (entry->d_type == DT_DIR && entry->d_name[0] != '.')
			return entry->d_name;
	}
}

static bool group_is_slice(const char *name)
{
	size_t len = strlen(name), end = strlen(".slice");

	return len > end && text_eq(name + len - end, ".slice");
}

/* The unit's folder in this slice or one below it; a descriptor, or -ENOENT. */
static int group_search(int slice, const char *unit, unsigned depth)
{
	struct folders f = {.fd = slice};
	const char *name;
	int fd = group_open_folder(slice, unit);

	if (fd >= 0 || depth == DEPTH_MAX)
		return fd >= 0 ? fd : -ENOENT;
	while (fd < 0 && (name = group_next_folder(&f))) {
		CLEANUP(closep)
		int below = group_is_slice(name) ? group_open_folder(slice, name) : -1;

		if (below >= 0)
			fd = group_search(below, unit, depth + 1);
	}
	return fd >= 0 ? fd : -ENOENT;
}

static int group_open(const char *unit)
{
	int fd = -ENOENT;

	if (unit[0] == '/') {
		fd = group_open_folder(AT_FDCWD, unit);
		return fd < 0 ? -errno : fd;
	}
	for (size_t i = 0; fd < 0 && i < ARRAY_SIZE(hierarchies); i++) {
		CLEANUP(closep) int top = group_open_folder(AT_FDCWD, hierarchies[i]);

		if (top >= 0)
			fd = group_search(top, unit, 0);
	}
	return fd;
}

/* ---- processes ---- */

/* A zombie does not live, unless only its first thread has ended. If the state can't be read, the process lives. */
static bool group_process_lives(pid_t pid)
{
	char path[32], status[2 * PIECE];
	CLEANUP(closep) int fd = -1;
	ssize_t len;

	snprintf(path, sizeof(path), "/proc/%d/status", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	len = fd < 0 ? -1 : read(fd, status, sizeof(status) - 1);
	if (len <= 0)
		return kill(pid, 0) == 0 || errno != ESRCH;
	status[len] = '\0';
	return !strstr(status, "\nState:\tZ") || !strstr(status, "\nThreads:\t1\n");
}

/* Returns 1 if the process lives, else 0. Process 0 is one of another PID namespace: it lives, and kill() must not get
 * this number. */
static int group_visit_process(pid_t pid, int signo)
{
	if (pid == 1 || pid == getpid())
		return -EPERM;
	if (pid == 0)
		return 1;
	if (signo)
		(void)kill(pid, signo);
	return group_process_lives(pid);
}

/* Visits the process with this number, if there is one, and forgets the number. */
static int group_visit_number(pid_t *number, int signo)
{
	int rc = *number < 0 ? 0 : group_visit_process(*number, signo);

	*number = -1;
	return rc;
}

/* Sends the signal, if it is not 0, to each process that is listed in the folder. Returns how many live. */
static int group_visit_list(int folder, int signo)
{
	CLEANUP(closep) int fd = openat(folder, "cgroup.procs", O_RDONLY | O_CLOEXEC);
	char piece[PIECE];
	int lives = 0, rc = 0;
	pid_t number = -1;
	ssize_t n;

	if (fd < 0)
		return -ENOENT;
	while (rc >= 0 && (n = read(fd, piece, sizeof(piece))) > 0) {
		for (ssize_t i = 0; rc >= 0 && i < n; i++) {
			if (piece[i] == '\n')
				rc = group_visit_number(&number, signo);
			else if (!text_is_digit(piece[i]))
				rc = -EINVAL;
			else if (number < NUMBER_MAX)
				number = MAX(number, 0) * 10 + (piece[i] - '0');
			lives += piece[i] == '\n' && rc > 0;
		}
	}
	if (rc >= 0)
		rc = group_visit_number(&number, signo);
	return rc < 0 ? rc : lives + rc;
}

/* The same for the folder and those below it. */
static int group_visit(int folder, int signo, unsigned depth)
{
	struct folders f = {.fd = folder};
	int lives = group_visit_list(folder, signo);
	const char *name;

	(void)lseek(folder, 0, SEEK_SET);
	while (lives >= 0 && depth < DEPTH_MAX && (name = group_next_folder(&f))) {
		int below = group_open_folder(folder, name), more;

		if (below < 0)
			continue;
		more = group_visit(below, signo, depth + 1);
		/* it may have been removed just now */
		lives = more == -ENOENT ? lives : more < 0 ? more : lives + more;
		close(below);
	}
	return lives;
}

static bool group_write(int folder, const char *name, char value)
{
	CLEANUP(closep) int fd = openat(folder, name, O_WRONLY | O_CLOEXEC);

	return fd >= 0 && write(fd, &value, 1) == 1;
}

int group_count(const char *unit)
{
	CLEANUP(closep) int folder = group_open(unit);

	return folder < 0 ? folder : group_visit(folder, 0, 0);
}

int group_kill(const char *unit)
{
	CLEANUP(closep) int folder = group_open(unit);
	int n = folder < 0 ? folder : group_visit(folder, 0, 0);

	if (n > 0 && !group_write(folder, "cgroup.kill", '1')) {
		(void)group_write(folder, "cgroup.freeze", '1');
		(void)group_visit(folder, SIGKILL, 0);
		(void)group_write(folder, "cgroup.freeze", '0');
	}
	return n > 0 ? group_visit(folder, 0, 0) : n;
}

const char *group_error(int rc)
{
	if (rc == -EPERM)
		return "it contains the guard itself or process 1; set hardware.unit to the unit "
		       "of the program alone";
	if (rc == -EINVAL)
		return "its cgroup.procs is not a list of processes; set hardware.unit to a unit "
		       "or a control group";
	return strerror(-rc);
}
