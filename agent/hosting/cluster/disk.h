/*
 * struct disk_test: measures how long the disk takes until data are safe on it. Each write of etcd waits for that, and an
 * etcd on a slow disk keeps losing its leader.
 */
#ifndef CLUSTER_DISK_H
#define CLUSTER_DISK_H

#include "base/usec.h"

/* etcd warns above 10 ms; with a second its members take each other for dead. */
#define DISK_SLOW (100 * USEC_PER_MSEC)

struct disk_test;
struct worker;

/* Called once, from the loop. time: of a typical write; 0: it could not be measured. Free the test then. */
typedef void disk_test_fn(usec_t time, void *arg);
struct disk_test *disk_test_new(
	struct worker *worker, const char *folder, disk_test_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void disk_test_free(struct disk_test *test);

#endif
