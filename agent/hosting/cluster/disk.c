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

struct disk_test {
	char *path;
	usec_t time;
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
	struct disk_test *test = data;
	int fd = open(test->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	int rc;

	if (fd < 0)
		return err_errno(err, -errno, "cannot create %s", test->path);
	rc = disk_measure(fd, &test->time);
	close(fd);
	unlink(test->path);
	return rc < 0 ? err_errno(err, rc, "cannot write %s", test->path) : 0;
}

static void disk_drop(void *data)
{
	struct disk_test *test = data;

	free(test->path);
	free(test);
}

static void disk_on_done(int rc, const char *why UNUSED, void *arg)
{
	struct disk_test *test = arg;

	test->done(rc < 0 ? 0 : test->time, test->arg);
}

struct worker_job *disk_test_submit(
	struct worker *worker, const char *folder, disk_test_fn *done, void *arg)
{
	struct disk_test *test = xmalloc(sizeof(*test));

	*test = (struct disk_test){
		.path = file_join(folder, "disk-test"), .done = done, .arg = arg};
	return worker_submit(worker, disk_run, test, disk_drop, disk_on_done, test);
}
