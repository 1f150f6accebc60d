/*
 * A program with a pipe for the input, one for the output, and a descriptor that is readable when
 * the program has ended. The loop never waits for the end of a program.
 *
 * What can go wrong:
 * - The program ends without reading its input: the write fails with EPIPE, which is no error.
 * - The program leaves processes behind that keep the output open: the end of the program counts,
 *   not the end of the output. The group is killed before the program is reaped, because the
 *   group's number can be given to another group afterwards.
 */
#include "config.h"
#include "io/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "io/exec_error.h"
#include "io/loop.h"
#include "io/spawn.h"

#define TERM_GRACE   (2 * USEC_PER_SEC)
#define OUTPUT_CHUNK ((size_t)64 << 10)
#define OUTPUT_TURN  ((size_t)256 << 10) /* read per wake-up */
#define PIPE_MAX     ((size_t)1 << 20) /* assumed size of a pipe when the kernel does not tell it */

enum { INPUT, OUTPUT, ERRNO, PIPES };

struct child {
	char *program;
	pid_t pid;	 /* 0 once it was waited for */
	int start_error; /* errno of spawn_program(); 0: the program was started */
	int pid_fd, input_fd, output_fd;
	int errno_fd; /* read end of CHILD_ERRNO_FD; -1: argv[0] is the program */
	struct loop_io *pid_io, *input_io, *output_io;
	struct loop_timer *timer;
	struct buf input;
	struct buf output;
	usec_t timeout;
	bool timed_out;
	void (*done)(const struct child_result *result, void *arg);
	void *arg;
};

static int take_fd(int *fd)
{
	int taken = *fd;

	*fd = -1;
	return taken;
}

static void child_kill_group(struct child *c, int signo)
{
	if (c->pid > 0 && kill(-c->pid, signo) < 0)
		(void)kill(c->pid, signo);
}

static void child_keep_output(struct child *c, const char *piece, size_t len)
{
	size_t max = c->output.max;

	if (len >= max) {
		piece += len - max;
		len = max;
		buf_reset(&c->output);
	} else if (c->output.len + len > max) {
		buf_consume(&c->output, c->output.len + len - max);
	}
	if (buf_add(&c->output, piece, len) < 0)
		abort();
}

/* Reads what the pipe holds, at most `most` bytes. False: the output has ended. */
static bool child_read_output(struct child *c, size_t most)
{
	char piece[OUTPUT_CHUNK];
	size_t done = 0;

	while (done < most) {
		ssize_t n = read(c->output_fd, piece, MIN(sizeof(piece), most - done));

		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return true;
		if (n <= 0)
			return false;
		done += (size_t)n;
		child_keep_output(c, piece, (size_t)n);
	}
	return true;
}

static void child_on_output(int events UNUSED, void *arg)
{
	struct child *c = arg;

	if (child_read_output(c, OUTPUT_TURN))
		return;
	loop_io_free(TAKE(c->output_io));
	spawn_close(&c->output_fd);
}

static void child_on_input(int events UNUSED, void *arg)
{
	struct child *c = arg;
	ssize_t n = write(c->input_fd, c->input.data, c->input.len);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n > 0)
		buf_consume(&c->input, (size_t)n);
	if (n > 0 && c->input.len)
		return;
	loop_io_free(TAKE(c->input_io));
	spawn_close(&c->input_fd);
}

/* The errno of a failed start; 0: the program was started. */
static int child_start_errno(const struct child *c)
{
	int number = c->start_error;

	if (c->errno_fd >= 0 && read(c->errno_fd, &number, sizeof(number)) != sizeof(number))
		return 0;
	return number;
}

static void child_explain_end(
	struct child *c, const siginfo_t *info, struct child_result *result, struct err *err)
{
	char duration[NUM_DURATION_MAX], text[EXEC_ERROR_MAX];
	int number = child_start_errno(c);

	result->status = info->si_code == CLD_EXITED ? info->si_status : -1;
	if (number) {
		result->status = -1;
		result->rc = err_set(err, -ENOEXEC, "cannot run %s: %s", c->program,
			exec_error(c->program, number, text));
	} else if (c->timed_out) {
		result->rc = err_set(err, -ETIMEDOUT, "%s timed out after %s and was stopped",
			c->program, num_format_duration(c->timeout, duration));
	} else if (info->si_code != CLD_EXITED) {
		result->rc = err_set(err, -ECHILD, "%s was killed by signal %d (%s)", c->program,
			info->si_status, strsignal(info->si_status));
	} else if (info->si_status) {
		result->rc = err_set(
			err, -ECHILD, "%s exited with status %d", c->program, info->si_status);
	}
}

/* The one call of done, which may free c. info is all zeros where the program was not started. */
static void child_finish(struct child *c, const siginfo_t *info)
{
	struct child_result result = {0};
	struct err err = {0};

	loop_timer_at(c->timer, USEC_NEVER);
	loop_io_free(TAKE(c->pid_io));
	loop_io_free(TAKE(c->input_io));
	loop_io_free(TAKE(c->output_io));
	child_explain_end(c, info, &result, &err);
	result.why = err.text;
	result.output = buf_cstr(&c->output);
	result.output_len = c->output.len;
	c->done(&result, c->arg);
}

static void child_on_timer(void *arg)
{
	struct child *c = arg;

	if (c->start_error) {
		child_finish(c, &(siginfo_t){0});
		return;
	}
	child_kill_group(c, c->timed_out ? SIGKILL : SIGTERM);
	c->timed_out = true;
	loop_timer_after(c->timer, TERM_GRACE);
}

static void child_on_exit(int events UNUSED, void *arg)
{
	struct child *c = arg;
	siginfo_t info = {0};

	/* All that the program wrote is in the pipe, whose size the program may have raised. What
	 * arrives later is from processes that it left behind. */
	if (c->output_fd >= 0) {
		int size = fcntl(c->output_fd, F_GETPIPE_SZ);

		(void)child_read_output(c, size > 0 ? (size_t)size : PIPE_MAX);
	}
	child_kill_group(c, SIGKILL);
	if (waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG) == 0 && !info.si_pid)
		return;
	c->pid = 0;
	child_finish(c, &info);
}

/* Returns the errno of a failed start, else 0. */
static int child_spawn(struct child *c, const struct child_options *options, int pipes[PIPES][2])
{
	static const char *const plain[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL};
	const struct spawn_options spawn = {
		.argv = options->argv,
		.environment = options->environment ? options->environment : plain,
		.input = pipes[INPUT][0],
		.output = pipes[OUTPUT][1],
		.more = pipes[ERRNO][1],
	};

	return spawn_program(&c->pid, &spawn);
}

static int child_start(
	struct child *c, const struct child_options *options, int pipes[PIPES][2], struct err *err)
{
	for (int i = 0; i < (options->program ? PIPES : ERRNO); i++) {
		if (pipe2(pipes[i], O_CLOEXEC) < 0)
			return err_errno(err, -errno, "cannot run %s", c->program);
	}
	c->start_error = child_spawn(c, options, pipes);
	if (c->start_error)
		return 0;
	c->input_fd = take_fd(&pipes[INPUT][1]);
	c->output_fd = take_fd(&pipes[OUTPUT][0]);
	c->errno_fd = take_fd(&pipes[ERRNO][0]);
	c->pid_fd = spawn_watch(c->pid);
	if (c->pid_fd < 0)
		return err_errno(err, c->pid_fd, "cannot watch %s", c->program);
	(void)fcntl(c->input_fd, F_SETFL, O_NONBLOCK);
	(void)fcntl(c->output_fd, F_SETFL, O_NONBLOCK);
	if (c->errno_fd >= 0)
		(void)fcntl(c->errno_fd, F_SETFL, O_NONBLOCK);
	return 0;
}

int child_new(
	struct child **ret, struct loop *loop, const struct child_options *options, struct err *err)
{
	int pipes[PIPES][2] = {{-1, -1}, {-1, -1}, {-1, -1}};
	CLEANUP(child_freep) struct child *c = xcalloc(1, sizeof(*c));
	int rc;

	c->program = xstrdup(options->program ? options->program : options->argv[0]);
	c->pid_fd = c->input_fd = c->output_fd = c->errno_fd = -1;
	c->done = options->done;
	c->arg = options->arg;
	c->timeout = options->timeout;
	buf_init(&c->output, options->max_output);
	buf_init(&c->input, options->input_len);
	if (buf_add(&c->input, options->input, options->input_len) < 0)
		abort();
	rc = child_start(c, options, pipes, err);
	for (int i = 0; i < PIPES; i++) {
		spawn_close(&pipes[i][0]);
		spawn_close(&pipes[i][1]);
	}
	if (rc < 0)
		return rc;
	c->timer = loop_timer_new(loop, "child", child_on_timer, c);
	if (c->start_error) {
		loop_timer_after(c->timer, 0);
		*ret = TAKE(c);
		return 0;
	}
	loop_timer_after(c->timer, c->timeout);
	c->pid_io = loop_io_new(loop, c->pid_fd, LOOP_READ, child_on_exit, c);
	c->output_io = loop_io_new(loop, c->output_fd, LOOP_READ, child_on_output, c);
	if (c->input.len)
		c->input_io = loop_io_new(loop, c->input_fd, LOOP_WRITE, child_on_input, c);
	else
		spawn_close(&c->input_fd);
	*ret = TAKE(c);
	return 0;
}

void child_expire(struct child *c)
{
	loop_timer_after(c->timer, 0);
}

void child_free(struct child *c)
{
	if (!c)
		return;
	child_kill_group(c, SIGKILL);
	if (c->pid > 0)
		spawn_reap(c->pid);
	loop_io_free(c->pid_io);
	loop_io_free(c->input_io);
	loop_io_free(c->output_io);
	loop_timer_free(c->timer);
	spawn_close(&c->pid_fd);
	spawn_close(&c->input_fd);
	spawn_close(&c->output_fd);
	spawn_close(&c->errno_fd);
	buf_wipe(&c->input);
	buf_done(&c->output);
	free(c->program);
	free(c);
}
