#include "config.h"
#include "cli/frame/ask.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"

#define LINE_MAX_BYTES ((size_t)1 << 20)

static char *ask_read_line(FILE *in)
{
	char *line = NULL;
	size_t cap = 0;
	ssize_t len = getline(&line, &cap, in);

	if (len < 0) {
		free(line);
		return NULL;
	}
	while (len && (line[len - 1] == '\n' || line[len - 1] == '\r'))
		line[--len] = '\0';
	return line;
}

/* Switches the terminal's echo off. A signal that ends the program must not leave it off: such signals are blocked,
 * and delivered only while read_hidden() waits, which then returns, so that the settings can be restored first. */
struct hidden_input {
	int fd;
	struct termios before;
	sigset_t mask;
	struct sigaction actions[4]; /* by index in end_signals */
};

static const int end_signals[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP};

static void on_signal(int number UNUSED)
{
}

/* False: in is no terminal. */
static bool hidden_input_begin(struct hidden_input *q, FILE *in)
{
	const struct sigaction interrupt = {.sa_handler = on_signal};
	struct termios now;
	sigset_t held;

	q->fd = fileno(in);
	if (q->fd < 0 || !isatty(q->fd) || tcgetattr(q->fd, &q->before) < 0)
		return false;
	sigemptyset(&held);
	for (size_t i = 0; i < ARRAY_SIZE(end_signals); i++)
		sigaddset(&held, end_signals[i]);
	sigprocmask(SIG_BLOCK, &held, &q->mask);
	for (size_t i = 0; i < ARRAY_SIZE(end_signals); i++)
		sigaction(end_signals[i], &interrupt, &q->actions[i]);
	now = q->before;
	now.c_lflag &= ~(tcflag_t)ECHO;
	tcsetattr(q->fd, TCSAFLUSH, &now);
	return true;
}

static void hidden_input_end(struct hidden_input *q)
{
	tcsetattr(q->fd, TCSADRAIN, &q->before);
	/* a signal that came after the line was complete is delivered here, while it is still ignored */
	sigprocmask(SIG_SETMASK, &q->mask, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(end_signals); i++)
		sigaction(end_signals[i], &q->actions[i], NULL);
}

/* Reads one line. A terminal returns one line at a time, so nothing of the next one is lost. NULL: the input has
 * ended, or a signal has come. */
static char *read_hidden(const struct hidden_input *q)
{
	CLEANUP(buf_wipe) struct buf line = BUF_INIT(LINE_MAX_BYTES);

	do {
		struct pollfd wait = {.fd = q->fd, .events = POLLIN};
		char *to = buf_reserve(&line, 4096);
		ssize_t n;

		if (!to || ppoll(&wait, 1, NULL, &q->mask) < 0)
			return NULL;
		n = read(q->fd, to, 4096);
		if (n <= 0)
			return NULL;
		line.len += (size_t)n;
		line.data[line.len] = '\0';
	} while (line.data[line.len - 1] != '\n');
	return xstrndup(line.data, strcspn(line.data, "\r\n"));
}

char *ask_hidden(struct call *call, const char *question)
{
	struct hidden_input input;
	bool hidden = hidden_input_begin(&input, call->in);
	char *line;

	fputs(question, call->err);
	fflush(call->err);
	if (!hidden)
		return ask_read_line(call->in);
	line = read_hidden(&input);
	hidden_input_end(&input);
	fputc('\n', call->err);
	return line;
}

char *ask_hidden_twice(
	struct call *call, const char *question, const char *again, const char *differ)
{
	for (;;) {
		CLEANUP(secret_freep) char *first = ask_hidden(call, question);
		CLEANUP(secret_freep) char *second = first ? ask_hidden(call, again) : NULL;

		if (!second || strcmp(first, second) == 0)
			return TAKE(second);
		fputs(differ, call->err);
	}
}

bool ask_is_yes(struct call *call, FILE *out)
{
	CLEANUP(freep) char *line = NULL;
	const char *word;
	char *rest;

	fflush(out);
	rest = line = ask_read_line(call->in);
	word = text_take_word(&rest, " \t\r\n");
	return word && !text_take_word(&rest, " \t\r\n") &&
	       (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0);
}

bool ask_continue(struct call *call, FILE *out)
{
	if (call_option(call, "yes"))
		return true;
	fputs("Continue (y/n)? ", out);
	if (ask_is_yes(call, out))
		return true;
	fputs("Aborting at user request: nothing was changed (--yes skips this prompt)\n",
		call->err);
	return false;
}

bool ask_possible(struct call *call)
{
	int fd = fileno(call->in);

	return fd >= 0 && isatty(fd);
}
