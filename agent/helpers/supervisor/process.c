#include "config.h"
#include "supervisor/process.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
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

struct process {
	struct process_config config;
	pid_t pid; /* 0 once it was waited for */
	int pid_fd, output_fd;
	struct loop_io *pid_io, *output_io;
	struct loop_timer *kill;
	bool stopping;
};

/* ---- start ---- */

static int process_start(struct process *p, struct err *err)
{
	struct spawn_options options = {.argv = p->config.argv,
		.environment = environment_of_etcd,
		.input = open("/dev/null", O_RDONLY | O_CLOEXEC),
		.more = -1,
		.tied = true,
		.umask = 077};
	const char *program = p->config.argv[0];
	char text[EXEC_ERROR_MAX];
	int output[2] = {-1, -1};
	int number = options.input < 0 || pipe2(output, O_CLOEXEC) < 0 ? errno : 0;

	p->output_fd = output[0];
	options.output = output[1];
	if (!number)
		number = spawn_program(&p->pid, &options);
	spawn_close(&options.input);
	spawn_close(&options.output);
	if (number)
		return err_set(err, -number, "cannot run %s: %s", program,
			exec_error(program, number, text));
	p->pid_fd = spawn_watch(p->pid);
	return p->pid_fd < 0 ? err_errno(err, p->pid_fd, "cannot watch %s", program) : 0;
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
	etcdlog_end_line(p->config.log);
	loop_io_set(p->pid_io, 0);
	p->config.ended(&info, p->config.arg);
}

static void process_on_kill(void *arg)
{
	struct process *p = arg;

	log_warning("supervisor", "etcd (process %d) did not exit in time; killing it", p->pid);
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
