#include "config.h"
#include "copy/replica_load.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/macros.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/worker.h"
#include "store/pack.h"

#define LOAD_TIMEOUT (60 * USEC_PER_SEC)

/* What the thread works on. It outlives a struct replica_load that is freed early. */
struct load_job {
	struct replica_load *load; /* for the loop only */
	char *folder, *collective_id;
	atomic_bool stop; /* set by the loop */
	atomic_size_t keys;
	struct replica_loaded loaded;
};

struct replica_load {
	replica_load_fn *done;
	void *arg;
	struct load_job *data;
	struct worker_job *job;
	struct loop_timer *timeout;
	size_t keys; /* when the timeout last began */
};

/* ---- on the disk worker ---- */

static int replica_load_kv(const struct store_kv *kv, void *arg)
{
	struct load_job *job = arg;

	if (atomic_load(&job->stop))
		return -ECANCELED;
	last_change_add(&job->loaded.last, kv);
	atomic_fetch_add(&job->keys, 1);
	if (snapshot_put(job->loaded.snapshot, kv) == -ENOSPC)
		return 0;
	return store_pack_put(&job->loaded.frames, kv);
}

static int replica_load_run(void *data, struct err *err)
{
	struct load_job *job = data;
	int rc;

	job->loaded.snapshot = snapshot_new();
	rc = store_load(
		job->folder, job->collective_id, replica_load_kv, job, &job->loaded.mark, err);
	if (rc < 0) /* freed here, because that would keep the loop busy */
		snapshot_free(TAKE(job->loaded.snapshot));
	return rc;
}

/* ---- on the loop ---- */

static void replica_load_drop(void *data)
{
	struct load_job *job = data;

	snapshot_free(job->loaded.snapshot);
	buf_done(&job->loaded.frames);
	free(job->folder);
	free(job->collective_id);
	free(job);
}

static void replica_load_on_done(int rc, const char *why, void *arg)
{
	struct load_job *job = arg;
	struct replica_load *load = job->load;

	load->job = NULL;
	load->done(rc, why, &job->loaded, load->arg);
}

size_t replica_load_keys(const struct replica_load *load)
{
	return atomic_load(&load->data->keys);
}

static void replica_load_on_timeout(void *arg)
{
	struct replica_load *load = arg;

	if (load->keys == replica_load_keys(load)) {
		load->done(-ETIMEDOUT, "reading it made no progress for a minute", NULL, load->arg);
		return;
	}
	load->keys = replica_load_keys(load);
	loop_timer_after(load->timeout, LOAD_TIMEOUT);
}

struct replica_load *replica_load_new(struct loop *loop, struct worker *disk, const char *folder,
	const char *collective_id, replica_load_fn *done, void *arg)
{
	struct replica_load *load = xcalloc(1, sizeof(*load));
	struct load_job *job = xcalloc(1, sizeof(*job));

	load->done = done;
	load->arg = arg;
	load->timeout = loop_timer_new(loop, "copy", replica_load_on_timeout, load);
	loop_timer_after(load->timeout, LOAD_TIMEOUT);
	job->load = load;
	job->folder = xstrdup(folder);
	job->collective_id = xstrdup(collective_id);
	buf_init(&job->loaded.frames, SIZE_MAX / 2);
	load->data = job;
	load->job = worker_submit(
		disk, replica_load_run, job, replica_load_drop, replica_load_on_done, job);
	return load;
}

void replica_load_free(struct replica_load *load)
{
	if (!load)
		return;
	/* the worker keeps the data until the job has ended on the loop */
	if (load->job)
		atomic_store(&load->data->stop, true);
	worker_forget(load->job);
	loop_timer_free(load->timeout);
	free(load);
}
