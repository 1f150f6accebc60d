/*
 * Hooks do the work of administrators: they set addresses, restart services, write below /var. So
 * they run outside the limits of the agent's service:
 *
 *     agent -> relay -> connection -> runner -> hook
 *
 * The agent starts the relay in place of the hook (io/child.h). The relay sends the hook's name and
 * environment to the runner, with its own standard input and output, and ends with the hook's
 * status. The runner is started by systemd for the socket in HOOKS_SOCKET. Where there is no such
 * socket, or it does not answer, the relay starts a runner itself, which has the agent's limits.
 *
 * When the relay gets SIGTERM, the hook's process group gets it, too. The group is killed when the
 * relay gets the signal again, or after 2 s. The same happens when the relay or the agent is gone,
 * and when the runner gets SIGTERM. Processes that a hook has left in the background when it ended
 * by itself continue. The runner reads their output as long as they write, so that they do not end
 * from SIGPIPE.
 *
 * Everything that a hook writes also goes to the runner's standard error, which is the journal.
 *
 * systemd-run is no alternative: it does not end a hook with the agent, does not report the signal
 * that ended it, and does not keep programs alive that the hook has left behind.
 */
#ifndef HOOKRUN_HOOKS_RUNNER_H
#define HOOKRUN_HOOKS_RUNNER_H

/* The environment variable with the socket's path, set by the agent's unit. Hooks do not get it. */
#define HOOKS_SOCKET "COLLECTIVED_HOOKS_SOCKET"

/* A connection carries one request: HOOKS_FORMAT, the program and its environment, each followed by
 * a NUL, with three descriptors: the hook's standard input, its output, and the one that reports a
 * failed start (io/child.h). The runner answers with a struct hooks_end of status HOOKS_TAKEN at
 * once, and with another one when the hook has ended. */
#define HOOKS_FORMAT	  "collective-hook 1"
#define HOOKS_REQUEST_MAX (64 << 10)
#define HOOKS_DESCRIPTORS 3

/* The exit status where the hook could not be run; the output says why. */
#define HOOKS_FAILED 125

struct hooks_end {
	int signal; /* the signal that ended the hook, or 0 */
	int status;
};
#define HOOKS_TAKEN (-1) /* as a status: the request was accepted */

/* Each runs for the whole life of a process, and returns its exit status. */
int hooks_relay(const char *program);
int hooks_runner(int connection);

#endif
