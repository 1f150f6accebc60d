#include "config.h"
#include "log/logsink.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/spawn.h"

#define LINE_MAX_LEN   4000 /* below PIPE_BUF, so a pipe that is writable takes a whole line */
#define PIPE_SIZE      (1 << 20)
#define LAST_LINES_SEC 2

/* The sink must outlive every caller of log_line(), as the log itself does. */
static struct {
	int fd;
	bool journal;
	unsigned dropped;
	bool has_thread; /* fd is a pipe to this thread */
	pthread_t thread;
} sink = {.fd = -1};

static void logsink_write_line(enum log_level level, const char *module, const char *text)
{
	static const int priority[] = {3, 4, 6, 7};
	struct pollfd ready = {.fd = sink.fd, .events = POLLOUT};
	char line[LINE_MAX_LEN];
	char when[40] = "";
	int len;

	if (poll(&ready, 1, 0) != 1 || !(ready.revents & POLLOUT)) {
		sink.dropped++;
		return;
	}
	if (sink.journal) {
		snprintf(when, sizeof(when), "<%d>", priority[level]);
	} else {
		struct timespec now;
		struct tm tm;
		size_t n;

		clock_gettime(CLOCK_REALTIME, &now);
		n = localtime_r(&now.tv_sec, &tm) ? strftime(when, sizeof(when), "%F %T", &tm) : 0;
		snprintf(when + n, sizeof(when) - n, ".%03ld ", now.tv_nsec / 1000000);
	}
	len = snprintf(
		line, sizeof(line) - 1, "%s%s: %s: %s", when, log_level_name(level), module, text);
	if (len >= (int)sizeof(line) - 1)
		len = (int)sizeof(line) - 2;
	line[len] = '\n';
	if (write(sink.fd, line, (size_t)len + 1) < 0)
		sink.dropped++;
}

static void logsink_on_line(
	enum log_level level, const char *module, const char *text, void *arg UNUSED)
{
	if (sink.dropped) {
		char lost[80];
		unsigned dropped = sink.dropped;

		sink.dropped = 0;
		snprintf(lost, sizeof(lost), "%u lines were dropped: the reader did not keep up",
			dropped);
		logsink_write_line(LOG_LEVEL_WARNING, "log", lost);
		if (sink.dropped)
			sink.dropped = dropped + 1;
	}
	logsink_write_line(level, module, text);
}

/* ---- a file, behind a pipe ---- */

struct file_writer {
	int pipe_fd, file_fd;
};

static void *file_writer_main(void *arg)
{
	struct file_writer *writer = arg;
	char piece[LINE_MAX_LEN];
	ssize_t n;

	while ((n = read(writer->pipe_fd, piece, sizeof(piece))) > 0 || (n < 0 && errno == EINTR)) {
		/* a full disk loses lines: there is no place to report that */
		for (ssize_t done = 0, more; done < n; done += more) {
			more = write(writer->file_fd, piece + done, (size_t)(n - done));
			if (more < 0)
				break;
		}
	}
	close(writer->pipe_fd);
	close(writer->file_fd);
	free(writer);
	return NULL;
}

/* Starts a thread that writes to the file and returns the pipe to it; if that fails, returns
 * file_fd. */
static int logsink_start_writer(int file_fd)
{
	struct file_writer *writer;
	int fds[2];

	if (pipe2(fds, O_CLOEXEC) < 0)
		return file_fd;
	(void)fcntl(fds[1], F_SETPIPE_SZ, PIPE_SIZE);
	writer = xcalloc(1, sizeof(*writer));
	writer->pipe_fd = fds[0];
	writer->file_fd = file_fd;
	sink.has_thread = spawn_thread(&sink.thread, file_writer_main, writer) == 0;
	if (sink.has_thread)
		return fds[1];
	close(fds[0]);
	close(fds[1]);
	free(writer);
	return file_fd;
}

/* ---- the target ---- */

int logsink_open(const char *target, struct err *err)
{
	int fd = STDERR_FILENO;

	if (!text_eq(target, "stderr")) {
		fd = open(target, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0640);
		if (fd < 0)
			return err_errno(err, -errno, "cannot open the log file %s", target);
	}
	return fd;
}

void logsink_discard(int fd)
{
	if (fd > STDERR_FILENO)
		close(fd);
}

void logsink_use(int fd)
{
	log_set_sink(NULL, NULL);
	logsink_discard(sink.fd);
	if (sink.has_thread)
		pthread_detach(sink.thread);
	sink.has_thread = false;
	sink.journal = fd == STDERR_FILENO && getenv("JOURNAL_STREAM") != NULL;
	sink.fd = fd == STDERR_FILENO ? fd : logsink_start_writer(fd);
	log_set_sink(logsink_on_line, NULL);
}

void logsink_close(void)
{
	struct timespec until;

	log_set_sink(NULL, NULL);
	logsink_discard(sink.fd);
	sink.fd = -1;
	if (!sink.has_thread)
		return;
	sink.has_thread = false;
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += LAST_LINES_SEC;
	if (pthread_timedjoin_np(sink.thread, NULL, &until) != 0)
		pthread_detach(sink.thread);
}
