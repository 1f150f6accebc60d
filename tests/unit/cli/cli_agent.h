/*
 * A fake agent for the tests of the commands: a child process that listens on a socket, sends a greeting, and answers
 * requests as its script says.
 */
#ifndef TESTS_UNIT_CLI_CLI_AGENT_H
#define TESTS_UNIT_CLI_CLI_AGENT_H

#include "tests/lib/suite.h"

#define GOOD	   "Confluent -- v4 --"
#define PASSED	   "{\"authpassed\":1}"
#define DONE	   "{\"_requestdone\":1}"
#define SCRIPT_MAX 4

/* What the agent sends. NULL: it sends nothing more and waits. */
struct script {
	const char *banner;
	const char *authpassed;
	const char *answer;
	const char *more[SCRIPT_MAX]; /* answers to further requests; one line for each frame */
	bool byte_by_byte;
	bool raw; /* the answer is sent as it is, not as a frame */
};

struct cli_test {
	char folder[32];
	char path[64]; /* the socket */
	int pid;
	int requests;	 /* the read end of a pipe with the requests that the agent has received */
	char *out, *err; /* the output of the last command */
	int rc;		 /* its exit status */
};

extern struct cli_test fake_agent;

void fake_agent_start(const struct script *s);
void fake_agent_stop(void);
/* Runs "collective -s SOCKET" with the words of line. input: its standard input. */
void run_command(const char *line, const char *input);
/* Runs a program such as nodeattrib with the socket of the fake agent. */
void run_program(const char *line, const char *input);
/* Checks the requests that the agent has received, one after another. */
void fake_agent_expect(const char *expected);

#endif
