#include "config.h"
#include "cli/frame/progress.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"

#define DELAY	   (2 * USEC_PER_SEC)
#define ASK_PERIOD (500 * USEC_PER_MSEC)
/* A longer time between two requests is a question to the user, or the pause of a command that repeats itself. */
#define GAP	    (400 * USEC_PER_MSEC)
#define TEXT_MAX    128
#define COLUMNS	    80 /* of a terminal that does not know its size */
#define ERASE_RIGHT "\033[K"

static struct {
	FILE *terminal; /* NULL: there is no line */
	usec_t began, ended, drawn_at, asked_at, reported_at;
	char reported[TEXT_MAX]; /* by the answer or the command */
	char working[TEXT_MAX];	 /* by the agent as a whole */
	bool visible;
	bool stays;   /* see progress_report() */
	bool ordered; /* SIGINT is caught */
} line;

static usec_t progress_now(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return usec_from_timespec(ts);
}

void progress_init(FILE *err)
{
	if (isatty(fileno(err)) && !text_eq(getenv("TERM"), "dumb"))
		line.terminal = err;
}

bool progress_enabled(void)
{
	return line.terminal != NULL;
}

/* ---- drawing ---- */

static bool progress_in_background(void)
{
	pid_t group = tcgetpgrp(fileno(line.terminal));

	return group > 0 && group != getpgrp();
}

/* A line that wraps can't be erased. */
static int progress_width(void)
{
	struct winsize size = {0};

	if (ioctl(fileno(line.terminal), TIOCGWINSZ, &size) < 0 || size.ws_col == 0)
		return COLUMNS - 1;
	return size.ws_col - 1;
}

static const char *progress_text(usec_t now)
{
	if (*line.working && (!*line.reported || now - line.reported_at >= DELAY))
		return line.working;
	return *line.reported ? line.reported : "Waiting for the answer";
}

static bool progress_is_due(usec_t now)
{
	return line.terminal && line.began && now - line.began >= DELAY;
}

static void progress_draw(usec_t now)
{
	char text[2 * TEXT_MAX];

	if (!progress_is_due(now) || (line.visible && now - line.drawn_at < PROGRESS_PERIOD / 2) ||
		progress_in_background())
		return;
	snprintf(text, sizeof(text), "%s (%" PRId64 " s)", progress_text(now),
		(int64_t)((now - line.began) / USEC_PER_SEC));
	/* a part of the text comes from the agent; and a byte has to be a column */
	for (char *c = text; *c; c++) {
		if ((unsigned char)*c < ' ' || (unsigned char)*c > '~')
			*c = '?';
	}
	fprintf(line.terminal, "\r%.*s" ERASE_RIGHT, progress_width(), text);
	fflush(line.terminal);
	line.visible = true;
	line.drawn_at = now;
}

static void progress_erase(void)
{
	if (line.visible && !progress_in_background()) {
		fputs("\r" ERASE_RIGHT, line.terminal);
		fflush(line.terminal);
	}
	line.visible = false;
}

/* ---- requests ---- */

void progress_begin(void)
{
	usec_t now = progress_now();

	if (!line.began || now - line.ended > GAP)
		line.began = now;
}

bool progress_tick(void)
{
	usec_t now = progress_now();

	if (progress_is_due(now) && now - line.asked_at >= ASK_PERIOD)
		return true;
	progress_draw(now);
	return false;
}

void progress_working(const json *answer, bool writes)
{
	bool loading = false;
	int64_t done, all;

	line.asked_at = progress_now();
	*line.working = '\0';
	if (answer && writes && json_i64(answer, "done", &done, NULL) == 0 &&
		json_i64(answer, "all", &all, NULL) == 0 && all > 0)
		snprintf(line.working, TEXT_MAX,
			"collectived has written %" PRId64 " of %" PRId64 " changes", done, all);
	else if (answer && json_bool(answer, "loading", &loading, NULL) == 0 && loading)
		snprintf(line.working, TEXT_MAX, "collectived is updating its cache");
	progress_draw(line.asked_at);
}

void progress_report(const char *fmt, ...)
{
	va_list ap;

	if (!line.terminal)
		return;
	va_start(ap, fmt);
	vsnprintf(line.reported, TEXT_MAX, fmt, ap);
	va_end(ap);
	line.stays = true;
	line.reported_at = progress_now();
	progress_draw(line.reported_at);
}

void progress_before_frame(void)
{
	if (!line.stays)
		progress_erase();
}

void progress_after_frame(const json *frame)
{
	const json *progress = line.terminal ? json_at(frame, "progress") : NULL;
	const char *doing;
	int64_t n, all;

	if (!progress)
		return;
	if (json_i64(progress, "left", &n, NULL) == 0 && json_i64(progress, "all", &all, NULL) == 0)
		progress_report("%" PRId64 " of %" PRId64 " nodes left", n, all);
	else if (json_i64(progress, "bytes", &n, NULL) == 0)
		progress_report("%" PRId64 " KiB of the snapshot", n / 1024);
	else if (json_str(progress, "doing", &doing, NULL) < 0)
		return;
	else if (json_i64(progress, "keys", &n, NULL) == 0)
		progress_report("%s: %" PRId64 " keys", doing, n);
	else
		progress_report("%s", doing);
	line.stays = false;
}

void progress_end(void)
{
	progress_erase();
	line.stays = false;
	line.ended = progress_now();
	*line.reported = *line.working = '\0';
}

/* ---- orders ---- */

/* Calls only functions that are allowed in a signal handler. */
static void on_interrupt(int number)
{
	static const char text[] =
		"\ninterrupted: the moves continue\nto see them: collective history\nto stop them: "
		"collective undrain, or collective pause\n";

	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
	raise(number);
}

int progress_order_on_frame(const json *frame, void *out)
{
	const struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND};

	if (line.ordered || !json_at(frame, "progress"))
		return 0;
	line.ordered = true;
	fflush(out);
	sigaction(SIGINT, &action, NULL);
	return 0;
}

void progress_order_end(void)
{
	if (line.ordered)
		signal(SIGINT, SIG_DFL);
	line.ordered = false;
}
