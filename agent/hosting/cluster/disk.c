#include "config.h"
#include "cluster/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/worker.h"

#define WRITES 9

/* The worker's. */
struct disk_writes {
	char *path;
	usec_t time;
};

struct disk_test {
	struct disk_writes *writes;
	struct worker_job *job;
	disk_test_fn *done;
	void *arg;
};

static int disk_compare(const void *a, const void *b)
{
	const usec_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static int disk_measure(int fd, usec_t *ret)
{
	static const char block[4096];
	usec_t took[WRITES];

	for (size_t i = 0; i < WRITES; i++) {
		usec_t began = clock_boot();

		if (write(fd, block, sizeof(block)) != (ssize_t)sizeof(block) || fdatasync(fd) < 0)
			return -errno;
		*ret = took[i] = usec_max(clock_boot() - began, 1);
		/* it is measured often, and a slow disk has no fast writes */
		if (i == 0 && *ret <= DISK_SLOW)
			return 0;
	}
	qsort(took, WRITES, sizeof(*took), disk_compare);
	*ret = took[WRITES / 2];
	return 0;
}

static int disk_run(void *data, struct err *err)
{
	struct disk_writes *writes = data;
	int fd = open(writes->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	int rc;

	if (fd < 0)
		return err_errno(err, -errno, "cannot create %s", writes->path);
	rc = disk_measure(fd, &writes->time);
	close(fd);
	unlink(writes->path);
	return rc < 0 ? err_errno(err, rc, "cannot write %s", writes->path) : 0;
}

static void disk_drop(void *data)
{
	struct disk_writes *writes = data;

	free(writes->path);
	free(writes);
}

static void disk_on_done(int rc, const char *why, void *arg)
{
	struct disk_test *test = arg;

	(void)why;
	test->job = NULL;
	test->done(rc < 0 ? 0 : test->writes->time, test->arg);
}

struct disk_test *disk_test_new(
	struct worker *worker, const char *folder, disk_test_fn *done, void *arg)
{
	struct disk_test *test = xcalloc(1, sizeof(*test));

	test->writes = xcalloc(1, sizeof(*test->writes));
	test->writes->path = file_join(folder, "disk-test");
	test->done = done;
	test->arg = arg;
	test->job = worker_submit(worker, disk_run, test->writes, disk_drop, disk_on_done, test);
	return test;
}

void disk_test_free(struct disk_test *test)
{
	if (!test)
		return;
	worker_forget(test->job);
	free(test);
}
