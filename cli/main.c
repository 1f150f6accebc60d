/*
 * The administrator's commands: collective, nodeattrib and others are one program with several names (cli/frame/verb.h). A
 * command sends requests to the agent on this host, through its socket, and prints the answers.
 */
#include "config.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/num.h"
#include "cli/frame/progress.h"
#include "cli/frame/verb.h"

/* Long answers are printed line by line, so a large buffer saves system calls. */
#define OUTPUT_BUFFER ((size_t)64 << 10)

/* At a prompt the commands are functions (etc/profile), so `kill $!` reaches only the subshell that waits for this process. */
static void end_with_subshell(void)
{
	const char *subshell = getenv("COLLECTIVE_SUBSHELL");
	int64_t pid;

	if (subshell && num_i64(subshell, &pid) == 0 && pid == getppid())
		prctl(PR_SET_PDEATHSIG, SIGTERM);
}

int main(int argc, char **argv)
{
	static const struct rlimit none;
	int status;

	/* A core file could have passwords and invitations. If the kernel pipes core files to a program, the limit
	 * has no effect, but the second setting has. */
	setrlimit(RLIMIT_CORE, &none);
	prctl(PR_SET_DUMPABLE, 0);
	/* "nodeattrib compute | head" must end without a message, also if the parent process ignores the signal */
	signal(SIGPIPE, SIG_DFL);
	end_with_subshell();
	setvbuf(stdout, NULL, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, OUTPUT_BUFFER);
	progress_init(stderr);
	status = cli_run(argc, argv, getenv("CONFLUENT_HOST"), stdin, stdout, stderr);
	if (fflush(stdout) != 0 || ferror(stdout)) {
		if (errno != EPIPE)
			perror("collective: cannot write");
		status = status ? status : CLI_FAILED;
	}
	return status;
}
