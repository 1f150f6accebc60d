#include "config.h"
#include "cli/frame/ask.h"

#include <errno.h>
#include <fcntl.h>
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
#include "base/textfile.h"
#include "cli/frame/client.h"

#define LINE_MAX_BYTES ((size_t)1 << 20)
#define ANSWER_TIMEOUT (60 * USEC_PER_SEC)
/* A program such as tee gets this long to show the earlier output, so that the question is the last line on the screen. */
#define RELAY_MSEC 100
#define UNREADABLE "The terminal cannot be read"

/* ---- the terminal ---- */

bool ask_possible(struct call *call)
{
	int fd = fileno(call->in);

	return fd >= 0 && isatty(fd);
}

/* After su, the user may not open the terminal again. So its name is used only if the descriptor is not for writing. */
static FILE *terminal_open(int in)
{
	const char *name = ttyname(in);
	FILE *terminal;
	int fd = -1;

	if ((fcntl(in, F_GETFL) & O_ACCMODE) == O_RDWR)
		fd = fcntl(in, F_DUPFD_CLOEXEC, 0);
	else if (name)
		fd = open(name, O_WRONLY | O_NOCTTY | O_CLOEXEC);
	if (fd < 0)
		return NULL;
	terminal = fdopen(fd, "w");
	if (!terminal)
		close(fd);
	return terminal;
}

FILE *ask_terminal(struct call *call)
{
	if (!ask_possible(call))
		return NULL;
	if (!call->terminal)
		call->terminal = terminal_open(fileno(call->in));
	return call->terminal ? call->terminal : call->err;
}

static bool terminal_is_in_background(struct call *call)
{
	const pid_t foreground = tcgetpgrp(fileno(call->in));

	return foreground > 0 && foreground != getpgrp();
}

static void terminal_give_up(struct call *call, const char *why, const char *instead)
{
	call->unanswered = true;
	fprintf(call->err, "%s; to run without this question, use %s\n", why, instead);
}

static bool output_is_redirected(const struct call *call)
{
	return !isatty(fileno(call->out)) || !isatty(fileno(call->err));
}

/* Waits for input with the given signals blocked. -ETIMEDOUT: there was none by that time; 0 stands for no limit. The timeout of
 * ppoll() stands still while the process is stopped, so the clock is read each second. */
static int terminal_wait(int fd, usec_t until, const sigset_t *mask)
{
	const struct timespec second = {.tv_sec = 1};
	struct pollfd wait = {.fd = fd, .events = POLLIN};

	while (!until || client_now() < until) {
		int n = ppoll(&wait, 1, until ? &second : NULL, mask);

		if (n != 0)
			return n < 0 ? -errno : 0;
	}
	return -ETIMEDOUT;
}

/* A terminal returns one line at a time, so nothing of the next one is lost. A pager that shares it may have switched off the
 * translation of the Enter key. */
static int terminal_read_line(int fd, usec_t until, const sigset_t *mask, char **ret)
{
	CLEANUP(buf_wipe) struct buf line = BUF_INIT(LINE_MAX_BYTES);

	do {
		char *to = buf_reserve(&line, 4096);
		int rc = to ? terminal_wait(fd, until, mask) : -EMSGSIZE;
		ssize_t n;

		if (rc < 0)
			return rc;
		n = read(fd, to, 4096);
		if (n <= 0)
			return n < 0 ? -errno : -ENODATA;
		line.len += (size_t)n;
		line.data[line.len] = '\0';
	} while (!strpbrk(line.data, "\r\n"));
	*ret = xstrndup(line.data, strcspn(line.data, "\r\n"));
	return 0;
}

/* mask: the signals that are blocked while it waits; NULL: those that are now. A job in the background would be stopped when it
 * reads, and outlast its minute. With SIGTTIN blocked, it gets EIO instead. */
static char *terminal_ask(
	struct call *call, const char *question, const char *instead, const sigset_t *mask)
{
	FILE *terminal = ask_terminal(call);
	const int fd = fileno(call->in);
	sigset_t blocked, before;
	usec_t until = 0;
	char *line = NULL;
	int rc;

	fflush(call->out);
	fflush(call->err);
	sigemptyset(&blocked);
	if (output_is_redirected(call)) {
		poll(NULL, 0, RELAY_MSEC);
		sigaddset(&blocked, SIGTTIN);
		until = client_now() + ANSWER_TIMEOUT;
	}
	fputs(question, terminal);
	fflush(terminal);
	sigprocmask(SIG_BLOCK, &blocked, &before);
	rc = terminal_read_line(fd, until, mask, &line);
	sigprocmask(SIG_SETMASK, &before, NULL);
	if (rc == 0)
		return line;
	/* Half an answer, which may be half a password, must not go to the shell. */
	if (tcgetpgrp(fd) == getpgrp())
		tcflush(fd, TCIFLUSH);
	fputc('\n', terminal);
	fflush(terminal);
	if (rc == -ETIMEDOUT || rc == -EIO)
		terminal_give_up(
			call, rc == -EIO ? UNREADABLE : "No answer within a minute", instead);
	return NULL;
}

/* ---- questions ---- */

/* Returns the next lines of standard input. NULL: it has ended, or an error was printed. */
static char *ask_read_input(struct call *call)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(LINE_MAX_BYTES);
	struct err err = {""};

	if (textfile_read_stream(call->in, TEXTFILE_LINE, "standard input", &text, &err) < 0) {
		call->unanswered = true;
		fprintf(call->err, "%s\n", err.text);
		return NULL;
	}
	return text.len ? buf_take(&text) : NULL;
}

static char *ask_read_line(struct call *call)
{
	CLEANUP(secret_freep) char *text = call->unread ? TAKE(call->unread) : ask_read_input(call);
	size_t len;

	if (!text)
		return NULL;
	len = strcspn(text, "\n");
	if (text[len] && text[len + 1])
		call->unread = xstrdup(text + len + 1);
	return xstrndup(text, len);
}

char *ask_line(struct call *call, FILE *out, const char *question, const char *instead)
{
	if (ask_possible(call))
		return terminal_ask(call, question, instead, NULL);
	fputs(question, out);
	fflush(out);
	return ask_read_line(call);
}

bool ask_yes(struct call *call, FILE *out, const char *question, const char *instead)
{
	CLEANUP(secret_freep) char *line = ask_line(call, out, question, instead);
	char *rest = line;
	const char *word = text_take_word(&rest, " \t");

	return word && !text_take_word(&rest, " \t") &&
	       (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0);
}

bool ask_continue(struct call *call, FILE *out)
{
	if (call_option(call, "yes") || ask_yes(call, out, "Continue (y/n)? ", "--yes"))
		return true;
	if (call->unanswered)
		fputs("Nothing was changed\n", call->err);
	else
		fputs("Aborting at user request: nothing was changed (--yes skips this prompt)\n",
			call->err);
	return false;
}

/* ---- secrets ---- */

/* Switches the terminal's echo off. A signal that ends the program must not leave it off: such signals are blocked,
 * and delivered only while terminal_wait() waits, which then returns, so that the settings can be restored first. */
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

char *ask_hidden(struct call *call, const char *question, const char *instead)
{
	struct hidden_input input;
	char *line;

	/* Switching off the echo would stop such a job, and it would outlast its minute. */
	if (output_is_redirected(call) && terminal_is_in_background(call)) {
		terminal_give_up(call, UNREADABLE, instead);
		return NULL;
	}
	if (!hidden_input_begin(&input, call->in))
		return ask_line(call, call->err, question, instead);
	line = terminal_ask(call, question, instead, &input.mask);
	hidden_input_end(&input);
	if (line)
		fputc('\n', ask_terminal(call));
	return line;
}

char *ask_hidden_twice(struct call *call, const char *question, const char *again,
	const char *differ, const char *instead)
{
	for (;;) {
		CLEANUP(secret_freep) char *first = ask_hidden(call, question, instead);
		CLEANUP(secret_freep)
		char *second = first ? ask_hidden(call, again, instead) : NULL;

		if (!second || strcmp(first, second) == 0)
			return TAKE(second);
		fputs(differ, ask_possible(call) ? ask_terminal(call) : call->err);
	}
}
