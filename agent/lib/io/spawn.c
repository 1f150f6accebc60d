/*
 * posix_spawn() can't tie a child to its parent, and before glibc 2.34 it can't close the other descriptors. fork() would
 * copy the page tables of the whole cache. So this uses vfork(): until execve() the child runs in the parent's memory, with
 * all signals blocked, and neither allocates nor locks.
 *
 * A thread waits for the end of a child, because pidfd_open() needs Linux 5.3, and a handler for SIGCHLD would interrupt
 * every other thread.
 */
#include "config.h"
#include "io/spawn.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"

#define EXEC_WAIT_MS 500

enum { GIVEN_MAX = 4 }; /* the program gets descriptors below this number only */

/* ---- the child, before execve(); each function returns 0 or an errno ---- */

static int spawn_close_all_on_exec(void)
{
	alignas(8) char piece[2048];
	int folder = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	long len = -1;

	while (folder >= 0 && (len = syscall(SYS_getdents64, folder, piece, sizeof(piece))) > 0) {
		for (long at = 0; at < len;) {
			const struct dirent64 *entry = (const void *)(piece + at);
			int64_t fd;

			if (num_i64_range(entry->d_name, 0, INT32_MAX, &fd) == 0)
				(void)fcntl((int)fd, F_SETFD, FD_CLOEXEC);
			at += entry->d_reclen;
		}
	}
	return len < 0 ? errno : 0;
}

static int spawn_give_descriptors(const struct spawn_options *options)
{
	int given[GIVEN_MAX] = {options->input, options->output, options->output, options->more};
	int n = options->more < 0 ? GIVEN_MAX - 1 : GIVEN_MAX;

	/* A descriptor may have the number that another one is to get, so all are copied first. */
	for (int i = 0; i < n; i++) {
		given[i] = fcntl(given[i], F_DUPFD_CLOEXEC, GIVEN_MAX);
		if (given[i] < 0)
			return errno;
	}
	for (int i = 0; i < n; i++) {
		if (dup2(given[i], i) < 0)
			return errno;
	}
	return 0;
}

static int spawn_exec(const struct spawn_options *options, pid_t parent)
{
	const struct sigaction dflt = {.sa_handler = SIG_DFL};
	int number = spawn_close_all_on_exec();
	sigset_t none;

	if (!number)
		number = spawn_give_descriptors(options);
	if (number)
		return number;
	if ((options->session ? setsid() : setpgid(0, 0)) < 0 || chdir("/") < 0 ||
		(options->tied && prctl(PR_SET_PDEATHSIG, SIGKILL) < 0))
		return errno;
	/* The parent may have been killed before the tie was made. */
	if (options->tied && getppid() != parent)
		return ESRCH;
	if (options->umask)
		umask(options->umask);
	for (int signo = 1; signo < NSIG; signo++)
		(void)sigaction(signo, &dflt, NULL);
	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	/* execve() does not change the strings; its prototype is older than const. */
	(void)execve(options->argv[0], (char *const *)(void *)options->argv,
		(char *const *)(void *)options->environment);
	return errno;
}

/* ---- the parent ---- */

/* The child writes its errno to `failure`, not to memory: qemu and valgrind turn vfork() into fork(). */
static pid_t spawn_vfork(const struct spawn_options *options, int failure)
{
	pid_t parent = getpid(), pid = vfork();

	if (pid == 0) {
		int number = spawn_exec(options, parent);

		(void)!write(failure, &number, sizeof(number));
		_exit(127);
	}
	return pid;
}

int spawn_program(pid_t *ret, const struct spawn_options *options)
{
	int ends[2], failure, number;
	sigset_t all, before;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return errno;
	sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	failure = fcntl(ends[1], F_DUPFD_CLOEXEC, GIVEN_MAX);
	pid = failure < 0 ? -1 : spawn_vfork(options, failure);
	number = pid < 0 ? errno : 0;
	spawn_close(&failure);
	close(ends[1]);
	/* A successful execve() closes the pipe, but a fork() on another thread may have copied its end. */
	if (pid > 0 &&
		poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, EXEC_WAIT_MS) > 0 &&
		read(ends[0], &number, sizeof(number)) > 0)
		(void)waitpid(pid, NULL, 0);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	close(ends[0]);
	if (!number)
		*ret = pid;
	return number;
}

int spawn_thread(pthread_t *ret, void *(*run)(void *arg), void *arg)
{
	sigset_t all, before;
	int number;

	sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	number = pthread_create(ret, NULL, run, arg);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	return number;
}

struct waiter {
	pid_t pid;
	int event; /* signalled at the child's end; -1: the waiter reaps the child instead */
};

static void *spawn_wait(void *arg)
{
	struct waiter *waiter = arg;
	siginfo_t info;

	while (waitid(P_PID, (id_t)waiter->pid, &info,
		       WEXITED | (waiter->event < 0 ? 0 : WNOWAIT)) < 0 &&
		errno == EINTR)
		;
	if (waiter->event >= 0)
		(void)eventfd_write(waiter->event, 1);
	spawn_close(&waiter->event);
	free(waiter);
	return NULL;
}

/* Takes the descriptor. */
static int spawn_start_waiter(pid_t pid, int event)
{
	struct waiter *waiter = xmemdup(&(struct waiter){pid, event}, sizeof(*waiter));
	pthread_t thread;
	int number = spawn_thread(&thread, spawn_wait, waiter);

	if (!number)
		return -pthread_detach(thread);
	spawn_close(&event);
	free(waiter);
	return -number;
}

int spawn_watch(pid_t pid)
{
	int event = eventfd(0, EFD_CLOEXEC);
	/* The waiter has a copy, because the caller may close its descriptor first. */
	int copy = event < 0 ? -1 : fcntl(event, F_DUPFD_CLOEXEC, 0);
	int rc = copy < 0 ? -errno : spawn_start_waiter(pid, copy);

	if (rc < 0)
		spawn_close(&event);
	return rc < 0 ? rc : event;
}

void spawn_reap(pid_t pid)
{
	/* If no thread can be started, the child remains a zombie until this process ends. */
	if (waitpid(pid, NULL, WNOHANG) == 0)
		(void)spawn_start_waiter(pid, -1);
}

void spawn_close(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}
