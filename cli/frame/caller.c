#include "config.h"
#include "cli/frame/caller.h"

#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/macros.h"

/* The descriptors that lead to the caller; poll() ignores -1. */
static int caller_out = -1, caller_err = -1;

static mode_t mode_of(FILE *stream)
{
	struct stat st;

	return fstat(fileno(stream), &st) == 0 ? st.st_mode : 0;
}

/* A terminal does not count: whoever has escaped its SIGHUP, as with disown or setsid, wants the command to go on. */
static int pipe_of(FILE *stream)
{
	const mode_t mode = mode_of(stream);

	return S_ISFIFO(mode) || S_ISSOCK(mode) ? fileno(stream) : -1;
}

static bool ignores_hangup(void)
{
	struct sigaction action;

	return sigaction(SIGHUP, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

void caller_watch(FILE *out, FILE *err)
{
	const bool outlasts = ignores_hangup() || S_ISREG(mode_of(out));

	caller_out = outlasts ? -1 : pipe_of(out);
	caller_err = outlasts ? -1 : pipe_of(err);
}

int caller_poll(int fd, short events, usec_t timeout)
{
	/* Without events, only the loss of the other end is reported. */
	struct pollfd fds[] = {
		{.fd = fd, .events = events}, {.fd = caller_out}, {.fd = caller_err}};
	const int msec = (int)((timeout + USEC_PER_MSEC - 1) / USEC_PER_MSEC);
	const int rc = poll(fds, ARRAY_SIZE(fds), msec);

	if (fds[1].revents || fds[2].revents) {
		raise(SIGPIPE);
		/* The signal was blocked by the parent. */
		_exit(128 + SIGPIPE);
	}
	return rc;
}

void caller_sleep(usec_t time)
{
	caller_poll(-1, 0, time);
}
