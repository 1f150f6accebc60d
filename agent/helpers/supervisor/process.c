/*
 * fork() instead of io/spawn.h, because only the new process itself can ask the kernel for its end with this one
 * (PR_SET_PDEATHSIG). Between fork() and execve() it may only call what is safe in a signal handler.
 */
#include "config.h"
#include "supervisor/process.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/exec_error.h"
#include "io/loop.h"
#include "io/spawn.h"
#include "supervisor/environment.h"
#include "supervisor/etcdlog.h"

#define PIECE ((size_t)16 << 10)
#define TURN  (4 * PIECE) /* read per wake-up */

enum { FAILURE = 3 }; /* descriptor of the new process: the errno of a failed start */

struct process {
	struct process_config config;
	pid_t pid; /* 0 once it was waited for */
	int pid_fd, output_fd;
	struct loop_io *pid_io, *output_io;
	struct loop_timer *kill;
	bool stopping;
};

/* ---- start ---- */

static NORETURN void process_fail(int number)
{
	(void)!write(FAILURE, &number, sizeof(number));
	_exit(127);
}

/* In the new process. The descriptors have numbers above FAILURE. */
static NORETURN void process_exec(
	const char *const *argv, pid_t parent, int null, int output, int failure)
{
	const struct sigaction dflt = {.sa_handler = SIG_DFL};
	sigset_t none;

	if (dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
		dup2(output, STDERR_FILENO) < 0 || dup3(failure, FAILURE, O_CLOEXEC) < 0)
		_exit(127);
	closefrom(FAILURE + 1);
	for (int signo = 1; signo < NSIG; signo++)
		(void)sigaction(signo, &dflt, NULL);
	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)setpgid(0, 0);
	umask(077);
	if (chdir("/") < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
		process_fail(errno);
	/* it may have ended before the kernel was asked */
	if (getppid() != parent)
		_exit(127);
	/* execve() takes the texts as they are; its prototype is older than const */
	(void)execve(
		argv[0], (char *const *)(void *)argv, (char *const *)(void *)environment_of_etcd);
	process_fail(errno);
}

/* A descriptor above FAILURE in place of fd, which is closed. */
static int process_lift(int fd)
{
	int lifted = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, FAILURE + 1);

	spawn_close(&fd);
	return lifted;
}

/* Returns 0 or the errno of the failed start. */
static int process_fork(struct process *p, int null, int output, int failure[2])
{
	pid_t parent = getpid();
	int number = 0;

	p->pid = fork();
	if (p->pid == 0)
		process_exec(p->config.argv, parent, null, output, failure[1]);
	number = p->pid < 0 ? errno : 0;
	spawn_close(&failure[1]);
	/* the end of the file, because execve() has closed the other side */
	if (!number && read(failure[0], &number, sizeof(number)) != sizeof(number))
		return 0;
	if (p->pid > 0)
		(void)waitpid(p->pid, NULL, 0);
	p->pid = 0;
	return number;
}

static int process_start(struct process *p, struct err *err)
{
	int output[2] = {-1, -1}, failure[2] = {-1, -1};
	int null = process_lift(open("/dev/null", O_RDONLY | O_CLOEXEC));
	const char *program = p->config.argv[0];
	char text[EXEC_ERROR_MAX];
	int number = 0;

	if (pipe2(output, O_CLOEXEC) < 0 || pipe2(failure, O_CLOEXEC) < 0)
		number = errno;
	output[1] = process_lift(output[1]);
	failure[1] = process_lift(failure[1]);
	if (!number && (null < 0 || output[1] < 0 || failure[1] < 0))
		number = EMFILE;
	if (!number)
		number = process_fork(p, null, output[1], failure);
	p->output_fd = output[0];
	spawn_close(&null);
	spawn_close(&output[1]);
	spawn_close(&failure[0]);
	spawn_close(&failure[1]);
	if (number)
		return err_set(err, -number, "cannot run %s: %s", program,
			exec_error(program, number, text));
	p->pid_fd = (int)syscall(SYS_pidfd_open, p->pid, 0);
	return p->pid_fd < 0 ? err_errno(err, -errno, "cannot watch %s", program) : 0;
}

/* ---- output and end ---- */

/* False: the output has ended. */
static bool process_read(struct process *p, size_t most)
{
	char piece[PIECE];
	size_t done = 0;

	while (done < most) {
		ssize_t n = read(p->output_fd, piece, sizeof(piece));

		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return true;
		if (n <= 0)
			return false;
		done += (size_t)n;
		etcdlog_add(p->config.log, piece, (size_t)n);
	}
	return true;
}

static void process_on_output(int events UNUSED, void *arg)
{
	struct process *p = arg;

	if (!process_read(p, TURN))
		loop_io_set(p->output_io, 0);
}

static void process_on_exit(int events UNUSED, void *arg)
{
	struct process *p = arg;
	siginfo_t info = {0};
	int size = fcntl(p->output_fd, F_GETPIPE_SZ);

	if (waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG) == 0 && !info.si_pid)
		return;
	p->pid = 0;
	/* all that it wrote is in the pipe */
	(void)process_read(p, size > 0 ? (size_t)size : TURN);
	etcdlog_end(p->config.log);
	loop_io_set(p->pid_io, 0);
	p->config.ended(&info, p->config.arg);
}

static void process_on_kill(void *arg)
{
	struct process *p = arg;

	log_warning("supervisor", "etcd (process %d) has not ended in time and is killed", p->pid);
	(void)kill(p->pid, SIGKILL);
}

void process_stop(struct process *p)
{
	if (p->stopping || !p->pid)
		return;
	p->stopping = true;
	(void)kill(p->pid, SIGTERM);
	loop_timer_after(p->kill, PROCESS_GRACE);
}

bool process_stopping(const struct process *p)
{
	return p->stopping;
}

pid_t process_pid(const struct process *p)
{
	return p->pid;
}

/* ---- life ---- */

int process_new(struct process **ret, const struct process_config *config, struct err *err)
{
	CLEANUP(process_freep) struct process *p = xcalloc(1, sizeof(*p));
	int rc;

	p->config = *config;
	p->pid_fd = p->output_fd = -1;
	etcdlog_begin(config->log);
	rc = process_start(p, err);
	if (rc < 0)
		return rc;
	(void)fcntl(p->output_fd, F_SETFL, O_NONBLOCK);
	p->kill = loop_timer_new(config->loop, "kill", process_on_kill, p);
	p->pid_io = loop_io_new(config->loop, p->pid_fd, LOOP_READ, process_on_exit, p);
	p->output_io = loop_io_new(config->loop, p->output_fd, LOOP_READ, process_on_output, p);
	*ret = TAKE(p);
	return 0;
}

void process_free(struct process *p)
{
	if (!p)
		return;
	if (p->pid > 0) {
		(void)kill(p->pid, SIGKILL);
		(void)waitpid(p->pid, NULL, 0);
	}
	loop_io_free(p->pid_io);
	loop_io_free(p->output_io);
	loop_timer_free(p->kill);
	spawn_close(&p->pid_fd);
	spawn_close(&p->output_fd);
	free(p);
}
