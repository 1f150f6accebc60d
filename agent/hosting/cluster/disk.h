/*
 * Measures how long the disk takes until data are safe on it. Each write of etcd waits for that, and an
 * etcd on a slow disk keeps losing its leader.
 */
#ifndef CLUSTER_DISK_H
#define CLUSTER_DISK_H

#include "base/usec.h"

/* etcd warns above 10 ms; with a second its members take each other for dead. */
#define DISK_SLOW (100 * USEC_PER_MSEC)

struct worker;
struct worker_job;

/* Called once, from the loop. time: of a typical write; 0: it could not be measured. */
typedef void disk_test_fn(usec_t time, void *arg);
/* The job is for worker_forget(). */
struct worker_job *disk_test_submit(
	struct worker *worker, const char *folder, disk_test_fn *done, void *arg);

#endif
