/*
 * The runner: accepts one request, starts the hook in a session of its own, forwards its output to
 * the relay and to the journal, and answers with its status. See hookrun/hooks_runner.h.
 */
#include "config.h"
#include "hookrun/hooks_runner.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/net.h"
#include "io/spawn.h"

#define PIECE	   ((size_t)64 << 10)
#define TERM_GRACE (2 * USEC_PER_SEC)
#define PIPE_MAX   (1 << 20) /* assumed where the size of a pipe can't be read */

enum { INPUT, OUTPUT, FAILURE }; /* the descriptors that the relay sends */

struct run {
	int connection;
	int passed[HOOKS_DESCRIPTORS];
	char request[HOOKS_REQUEST_MAX];
	const char *program;
	char **environment; /* pointers into the request */
	char home[512];	    /* "HOME=…" */
	int output_fd;	    /* the hook's output */
	pid_t pid;
	int pid_fd;
	usec_t kill_at;	 /* 0: the hook was not told to end */
	bool in_journal; /* the journal has the hook's name already */
};

/* SIGTERM has arrived, for example from systemd. */
static volatile sig_atomic_t terminated;

static void hooks_runner_on_terminate(int signo UNUSED)
{
	terminated = 1;
}

/* ---- the request ---- */

static int hooks_runner_receive(struct run *r, size_t *len, struct err *err)
{
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof(r->passed))];
	} control = {0};
	struct iovec text = {.iov_base = r->request, .iov_len = sizeof(r->request)};
	struct msghdr message = {.msg_iov = &text,
		.msg_iovlen = 1,
		.msg_control = control.space,
		.msg_controllen = sizeof(control.space)};
	const struct cmsghdr *header;
	ssize_t n = recvmsg(r->connection, &message, MSG_CMSG_CLOEXEC);

	if (n < 0)
		return err_errno(err, -errno, "recvmsg");
	header = CMSG_FIRSTHDR(&message);
	if ((message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) || !header ||
		header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS ||
		header->cmsg_len != CMSG_LEN(sizeof(r->passed)))
		return err_set(
			err, -EBADMSG, "the request lacks its %d descriptors", HOOKS_DESCRIPTORS);
	memcpy(r->passed, CMSG_DATA(header), sizeof(r->passed));
	*len = (size_t)n;
	return 0;
}

/* Programs such as ssh and git need HOME. */
static bool home_of_user(struct run *r)
{
	const struct passwd *user = getpwuid(geteuid());
	int len = user ? snprintf(r->home, sizeof(r->home), "HOME=%s", user->pw_dir) : -1;

	return len > 0 && (size_t)len < sizeof(r->home);
}

static int parse_request(struct run *r, size_t len, struct err *err)
{
	size_t n = 0;

	if (len <= sizeof(HOOKS_FORMAT) || r->request[len - 1] != '\0' ||
		memcmp(r->request, HOOKS_FORMAT, sizeof(HOOKS_FORMAT)) != 0)
		return err_set(err, -EBADMSG,
			"the request does not begin with '%s': the agent is a different version",
			HOOKS_FORMAT);
	r->program = r->request + sizeof(HOOKS_FORMAT);
	if (*r->program != '/')
		return err_set(err, -EBADMSG, "'%s' is not the path of a program", r->program);
	for (char *at = r->request; at < r->request + len; at += strlen(at) + 1)
		n++;
	r->environment = xcalloc(n + 1, sizeof(*r->environment));
	n = 0;
	if (home_of_user(r))
		r->environment[n++] = r->home;
	for (char *at = r->request + sizeof(HOOKS_FORMAT) + strlen(r->program) + 1;
		at < r->request + len; at += strlen(at) + 1)
		r->environment[n++] = at;
	return 0;
}

/* A request is accepted only from users who could run the program themselves: root, and the user of
 * this process. */
static int check_peer(const struct run *r, struct err *err)
{
	struct net_peer peer;
	int rc = net_peer_credentials(r->connection, &peer, err);

	if (rc < 0)
		return rc;
	if (peer.uid != 0 && peer.uid != geteuid())
		return err_set(
			err, -EPERM, "user %lu asked to run a program", (unsigned long)peer.uid);
	return 0;
}

/* ---- the hook ---- */

static int hooks_runner_start(struct run *r, struct err *err)
{
	const char *const argv[] = {r->program, NULL};
	struct spawn_options options = {
		.argv = argv,
		.environment = (const char *const *)r->environment,
		.input = r->passed[INPUT],
		.more = -1,
		.session = true,
	};
	int fds[2], number;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return err_errno(err, -errno, "pipe");
	r->output_fd = fds[0];
	(void)fcntl(r->output_fd, F_SETFL, O_NONBLOCK);
	options.output = fds[1];
	number = spawn_program(&r->pid, &options);
	close(fds[1]);
	spawn_close(&r->passed[INPUT]);
	if (number) {
		/* the agent turns the number into a message */
		(void)!write(r->passed[FAILURE], &number, sizeof(number));
		return -number;
	}
	spawn_close(&r->passed[FAILURE]);
	r->pid_fd = spawn_watch(r->pid);
	if (r->pid_fd < 0)
		return err_errno(err, r->pid_fd, "cannot watch %s", r->program);
	return 0;
}

/* SIGTERM at first, SIGKILL when called again. */
static void hooks_runner_signal_group(struct run *r)
{
	(void)kill(-r->pid, r->kill_at ? SIGKILL : SIGTERM);
	r->kill_at = clock_boot() + TERM_GRACE;
}

/* Returns how many bytes it has forwarded; 0: the end of the output; negative: nothing to read
 * now. */
static ssize_t hooks_runner_forward_output(struct run *r)
{
	char piece[PIECE];
	ssize_t n = read(r->output_fd, piece, sizeof(piece));

	if (n <= 0)
		return n;
	/* Errors are ignored: the reader may be gone, but the hook must not notice, or SIGPIPE would end it. */
	if (r->passed[OUTPUT] >= 0)
		(void)file_write_all(r->passed[OUTPUT], piece, (size_t)n);
	if (!r->in_journal)
		dprintf(STDERR_FILENO, "%s:\n", r->program);
	r->in_journal = true;
	(void)file_write_all(STDERR_FILENO, piece, (size_t)n);
	return n;
}

static int hooks_runner_time_left(const struct run *r)
{
	usec_t now = clock_boot();

	if (!r->kill_at)
		return -1;
	return now >= r->kill_at ? 0 : (int)((r->kill_at - now) / USEC_PER_MSEC) + 1;
}

/* Forwards output until the hook has ended. */
static void hooks_runner_wait(struct run *r)
{
	struct pollfd fds[] = {
		{.fd = r->connection, .events = POLLIN},
		{.fd = r->output_fd, .events = POLLIN},
		{.fd = r->pid_fd, .events = POLLIN},
	};
	sigset_t none;

	sigemptyset(&none);
	while (!fds[2].revents) {
		int left = hooks_runner_time_left(r);
		struct timespec wait = {left / 1000, left % 1000 * 1000000L};
		int n = ppoll(fds, ARRAY_SIZE(fds), left < 0 ? NULL : &wait, &none);

		if (terminated || left == 0)
			hooks_runner_signal_group(r);
		terminated = 0;
		if (n <= 0)
			continue;
		if (fds[0].revents)
			hooks_runner_signal_group(r);
		if (fds[0].revents & (POLLHUP | POLLERR))
			fds[0].fd = -1;
		else if (fds[0].revents)
			fds[0].events = 0;
		if (fds[1].revents && hooks_runner_forward_output(r) == 0)
			fds[1].fd = -1;
	}
}

/* The last output of the hook is in the pipe by now. Processes that it has left in the background
 * may write more later. */
static void hooks_runner_finish(struct run *r, struct hooks_end *end)
{
	int left = fcntl(r->output_fd, F_GETPIPE_SZ);
	siginfo_t info = {0};
	ssize_t n;

	for (left = left > 0 ? left : PIPE_MAX; left > 0; left -= (int)n) {
		n = hooks_runner_forward_output(r);
		if (n <= 0)
			break;
	}
	if (r->kill_at)
		hooks_runner_signal_group(r);
	while (waitid(P_PID, (id_t)r->pid, &info, WEXITED) < 0 && errno == EINTR)
		;
	*end = (struct hooks_end){0};
	if (info.si_code == CLD_EXITED)
		end->status = info.si_status;
	else
		end->signal = info.si_status;
	spawn_close(&r->passed[OUTPUT]);
}

static void hooks_runner_answer(const struct run *r, int signal, int status)
{
	struct hooks_end end = {signal, status};

	(void)send(r->connection, &end, sizeof(end), MSG_NOSIGNAL);
}

static int hooks_runner_run(struct run *r, struct hooks_end *end, struct err *err)
{
	size_t len = 0;
	int rc = check_peer(r, err);

	if (rc == 0)
		rc = hooks_runner_receive(r, &len, err);
	if (rc == 0)
		rc = parse_request(r, len, err);
	if (rc < 0)
		return rc;
	hooks_runner_answer(r, 0, HOOKS_TAKEN);
	rc = hooks_runner_start(r, err);
	if (rc < 0)
		return rc;
	hooks_runner_wait(r);
	hooks_runner_finish(r, end);
	return 0;
}

int hooks_runner(int connection)
{
	struct run *r = xcalloc(1, sizeof(*r));
	struct sigaction terminate = {.sa_handler = hooks_runner_on_terminate};
	struct hooks_end end = {.status = HOOKS_FAILED};
	struct err err = {""};
	sigset_t blocked;

	/* SIGTERM is unblocked only while ppoll() waits */
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGTERM);
	(void)sigprocmask(SIG_BLOCK, &blocked, NULL);
	(void)sigaction(SIGTERM, &terminate, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	r->connection = connection;
	r->output_fd = r->pid_fd = r->passed[INPUT] = r->passed[OUTPUT] = r->passed[FAILURE] = -1;
	if (hooks_runner_run(r, &end, &err) < 0 && *err.text)
		dprintf(r->passed[OUTPUT] < 0 ? STDERR_FILENO : r->passed[OUTPUT], "%s\n",
			err.text);
	hooks_runner_answer(r, end.signal, end.status);
	close(connection);
	spawn_close(&r->passed[OUTPUT]);
	/* the hook has ended, so from now on SIGTERM simply ends this process */
	(void)signal(SIGTERM, SIG_DFL);
	(void)sigprocmask(SIG_UNBLOCK, &blocked, NULL);
	if (r->output_fd >= 0 && !r->kill_at) {
		(void)fcntl(r->output_fd, F_SETFL, 0);
		while (hooks_runner_forward_output(r) > 0)
			;
	}
	free(r->environment);
	free(r);
	return 0;
}
