/*
 * The relay: a process of the agent that has a runner run the hook, and ends with the hook's
 * status. See hookrun/hooks_runner.h.
 */
#include "config.h"
#include "hookrun/hooks_runner.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "io/child.h"

static int connection = -1;

/* The runner notices that nothing more can come, ends the hook, and then answers. */
static void hooks_relay_on_terminate(int signo UNUSED)
{
	(void)shutdown(connection, SHUT_WR);
}

static int hooks_relay_connect(const char *path, struct err *err)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd;

	if (strlen(path) >= sizeof(address.sun_path))
		return err_set(err, -ENAMETOOLONG, "%s: the path is too long", path);
	memcpy(address.sun_path, path, strlen(path) + 1);
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return err_errno(err, -errno, "%s", path);
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
		int rc = err_errno(err, -errno, "%s", path);

		close(fd);
		return rc;
	}
	return fd;
}

/* The runner in a process of its own, which stays while the hook has left processes in the
 * background. */
static void hooks_relay_become_runner(int fd)
{
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);

	for (int i = STDIN_FILENO; i <= STDERR_FILENO; i++)
		(void)dup2(nothing, i);
	close(CHILD_ERRNO_FD);
	(void)setsid();
	_exit(hooks_runner(fd));
}

static int hooks_relay_start_runner(struct err *err)
{
	int ends[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return err_errno(err, -errno, "socketpair");
	pid = fork();
	if (pid == 0) {
		close(ends[0]);
		hooks_relay_become_runner(ends[1]);
	}
	close(ends[1]);
	if (pid < 0) {
		close(ends[0]);
		return err_errno(err, -errno, "fork");
	}
	return ends[0];
}

static int hooks_relay_send_request(const char *program, struct err *err)
{
	static const int descriptors[HOOKS_DESCRIPTORS] = {
		STDIN_FILENO, STDOUT_FILENO, CHILD_ERRNO_FD};
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof(descriptors))];
	} control = {0};
	CLEANUP(buf_done) struct buf request = BUF_INIT(HOOKS_REQUEST_MAX);
	struct iovec text;
	struct msghdr message = {.msg_iov = &text,
		.msg_iovlen = 1,
		.msg_control = control.space,
		.msg_controllen = sizeof(control.space)};
	struct cmsghdr *header = CMSG_FIRSTHDR(&message);
	int rc = buf_add(&request, HOOKS_FORMAT, sizeof(HOOKS_FORMAT));

	if (rc == 0)
		rc = buf_add(&request, program, strlen(program) + 1);
	for (char **one = environ; rc == 0 && *one; one++)
		rc = buf_add(&request, *one, strlen(*one) + 1);
	if (rc < 0)
		return err_set(err, rc, "its environment is too large");
	text = (struct iovec){.iov_base = request.data, .iov_len = request.len};
	header->cmsg_level = SOL_SOCKET;
	header->cmsg_type = SCM_RIGHTS;
	header->cmsg_len = CMSG_LEN(sizeof(descriptors));
	memcpy(CMSG_DATA(header), descriptors, sizeof(descriptors));
	if (sendmsg(connection, &message, MSG_NOSIGNAL) < 0)
		return err_errno(err, -errno, "sendmsg");
	return 0;
}

static bool hooks_relay_receive(struct hooks_end *ret)
{
	ssize_t n;

	do {
		n = recv(connection, ret, sizeof(*ret), 0);
	} while (n < 0 && errno == EINTR);
	return n == sizeof(*ret);
}

/* Waits until the runner has accepted the hook. fd: the connection to it, or the error of making one. */
static int hooks_relay_ask(int fd, const char *program, struct err *err)
{
	struct hooks_end taken = {0};
	int rc;

	connection = fd;
	if (fd < 0)
		return fd;
	rc = hooks_relay_send_request(program, err);
	if (rc == 0 && !(hooks_relay_receive(&taken) && taken.status == HOOKS_TAKEN))
		rc = err_set(err, -EPIPE, "the hook runner exited immediately");
	if (rc < 0) {
		close(connection);
		connection = -1;
	}
	return rc;
}

static int hooks_relay_end_as(const struct hooks_end *end)
{
	if (!end->signal)
		return end->status;
	/* the hook has crashed, not this program, so no core of this one is dumped */
	(void)prctl(PR_SET_DUMPABLE, 0);
	(void)signal(end->signal, SIG_DFL);
	(void)raise(end->signal);
	return HOOKS_FAILED;
}

int hooks_relay(const char *program)
{
	CLEANUP(freep) char *unit = xstrdup_null(getenv(HOOKS_SOCKET));
	struct sigaction terminate = {.sa_handler = hooks_relay_on_terminate};
	struct err limited = {""}, err = {""};
	struct hooks_end end;
	int rc = -ENOENT;

	/* if the agent is killed, it can not end this process itself */
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)sigaction(SIGTERM, &terminate, NULL);
	(void)unsetenv(HOOKS_SOCKET);
	/* the runner of systemd's socket has no limits of the agent */
	if (unit)
		rc = hooks_relay_ask(hooks_relay_connect(unit, &limited), program, &limited);
	if (rc < 0)
		rc = hooks_relay_ask(hooks_relay_start_runner(&err), program, &err);
	if (rc < 0) {
		dprintf(STDERR_FILENO, "%s\n", err.text);
		return HOOKS_FAILED;
	}
	if (!hooks_relay_receive(&end)) {
		dprintf(STDERR_FILENO, "the hook runner was killed, so the result is unknown\n");
		return HOOKS_FAILED;
	}
	if (*limited.text && (end.signal || end.status))
		dprintf(STDERR_FILENO, "(it ran with the limits of the agent's service: %s)\n",
			limited.text);
	return hooks_relay_end_as(&end);
}
