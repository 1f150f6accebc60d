#include "config.h"
#include "consolelog/log_feed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/mem.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/worker.h"

#define JOBS_MAX 64

struct job {
	struct log_folder folder;
	struct log_query query;
	int out;
};

struct log_feed {
	struct worker *worker;
	struct loop_io *io;
	int fd;
	log_feed_fn *fn;
	void *arg;
};

struct served {
	struct list link;
	struct log_feed *feed;
	struct link_stream *stream;
};

/* A job that hangs on the disk outlives its feed and the member, so the process counts them. */
static atomic_uint jobs;

static int job_run(void *data, struct err *err UNUSED)
{
	struct job *job = data;

	log_read(&job->folder, &job->query, job->out);
	return 0;
}

static void job_free(void *data)
{
	struct job *job = data;

	close(job->out);
	log_folder_done(&job->folder);
	free(job);
	jobs--;
}

static void feed_on_readable(int events UNUSED, void *arg)
{
	struct log_feed *feed = arg;
	char data[LINK_WINDOW];
	ssize_t n = read(feed->fd, data, sizeof(data));

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	loop_io_set(feed->io, 0);
	feed->fn(data, (size_t)MAX(n, 0), feed->arg);
}

int log_feed_new(struct log_feed **ret, const struct runtime *rt, const struct log_query *query,
	log_feed_fn *fn, void *arg, struct err *err)
{
	struct worker *worker = NULL;
	struct log_feed *feed;
	struct job *job;
	int ends[2], rc;

	if (jobs >= JOBS_MAX)
		return err_set(err, -EBUSY,
			"%d console logs are already being read there; try again later", JOBS_MAX);
	if (pipe2(ends, O_CLOEXEC) < 0)
		return err_errno(err, -errno, "cannot create a pipe");
	if (fcntl(ends[0], F_SETFL, O_NONBLOCK) < 0)
		rc = err_errno(err, -errno, "cannot set up a pipe");
	else
		rc = worker_new(&worker, rt->loop, err);
	if (rc < 0) {
		close(ends[0]);
		close(ends[1]);
		return rc;
	}
	job = xmalloc(sizeof(*job));
	*job = (struct job){.folder = log_folder_of(rt->conf), .query = *query, .out = ends[1]};
	jobs++;
	worker_submit_last(worker, job_run, job, job_free);
	feed = xmalloc(sizeof(*feed));
	*feed = (struct log_feed){.worker = worker, .fd = ends[0], .fn = fn, .arg = arg};
	feed->io = loop_io_new(rt->loop, feed->fd, LOOP_READ, feed_on_readable, feed);
	*ret = feed;
	return 0;
}

void log_feed_resume(struct log_feed *feed)
{
	loop_io_set(feed->io, LOOP_READ);
}

void log_feed_free(struct log_feed *feed)
{
	if (!feed)
		return;
	loop_io_free(feed->io);
	close(feed->fd);
	worker_abandon(feed->worker);
	free(feed);
}

/* ---- for other members ---- */

static void served_free(struct served *s)
{
	list_del(&s->link);
	log_feed_free(s->feed);
	free(s);
}

static void served_on_data(const char *data, size_t len, void *arg)
{
	struct served *s = arg;

	if (len && link_stream_send(s->stream, data, len) == 0)
		return;
	link_stream_finish(s->stream, NULL);
	served_free(s);
}

static void served_on_drained(void *arg)
{
	const struct served *s = arg;

	log_feed_resume(s->feed);
}

static void served_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	served_free(arg);
}

int log_feed_accept(struct list *served, const struct runtime *rt, struct link_stream *stream,
	const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {
		.drained = served_on_drained, .closed = served_on_closed};
	struct served *s = xcalloc(1, sizeof(*s));
	struct log_query query;
	int rc = log_query_parse(subject, &query, err);

	if (rc == 0)
		rc = log_feed_new(&s->feed, rt, &query, served_on_data, s, err);
	if (rc < 0) {
		free(s);
		return rc;
	}
	s->stream = stream;
	list_add_tail(served, &s->link);
	link_stream_take(stream, &ops, s);
	return 0;
}

void log_feed_end_all(struct list *served)
{
	struct served *s, *next;

	list_foreach_safe (s, next, served, link) {
		link_stream_free(s->stream, "its collectived is stopping");
		served_free(s);
	}
}
