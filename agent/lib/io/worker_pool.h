/*
 * struct worker_pool: a worker (io/worker.h) for each key, such as a user. A job that hangs delays only later jobs of the
 * same key, and one key costs at most one thread.
 */
#ifndef IO_WORKER_POOL_H
#define IO_WORKER_POOL_H

#include "io/worker.h"

struct worker_pool;

struct worker_pool *worker_pool_new(struct loop *loop);
/* Abandons all workers. */
void worker_pool_free(struct worker_pool *pool);
/* Submit the job at once, because the next call ends the workers that are idle. -EBUSY: too many keys have jobs. */
[[nodiscard]] int worker_pool_get(
	struct worker_pool *pool, const char *key, struct worker **ret, struct err *err);

#endif
