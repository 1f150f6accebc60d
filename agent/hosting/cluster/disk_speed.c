#include "config.h"
#include "cluster/disk_speed.h"

#include <stddef.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/macros.h"
#include "base/mem.h"
#include "cluster/disk.h"
#include "io/loop.h"
#include "io/worker.h"

struct disk_speed {
	struct disk_speed_config config;
	struct worker_job *test; /* NULL: it does not run */
	struct loop_timer *again;
	usec_t last[DISK_SPEED_RESULTS];
	size_t n; /* how many there were */
	int64_t ms;
	bool slow; /* it was logged */
};

static usec_t disk_speed_best(const struct disk_speed *s)
{
	usec_t best = USEC_NEVER;

	for (size_t i = 0; i < MIN(s->n, ARRAY_SIZE(s->last)); i++)
		best = usec_min(best, s->last[i]);
	return best;
}

static void disk_speed_tell(struct disk_speed *s, usec_t best)
{
	int64_t ms = MAX(1, best / USEC_PER_MSEC);
	bool slow = best > DISK_SLOW;

	if (s->ms && slow == s->slow)
		return;
	if (slow)
		log_warning("etcd",
			"writes to %s take %lld ms: a slow disk makes etcd lose its leader "
			"repeatedly; move paths.etcd_dir to a faster disk",
			s->config.folder, (long long)ms);
	else if (s->slow)
		log_info("etcd", "writes to %s now take only %lld ms", s->config.folder,
			(long long)ms);
	s->slow = slow;
	s->ms = ms;
	s->config.changed(s->config.arg);
}

static void disk_speed_on_result(usec_t time, void *arg)
{
	struct disk_speed *s = arg;
	usec_t best;

	s->test = NULL;
	loop_timer_after(s->again, DISK_SPEED_LATER);
	if (!time)
		return;
	s->last[s->n++ % ARRAY_SIZE(s->last)] = time;
	best = disk_speed_best(s);
	if (best <= DISK_SLOW || s->n >= ARRAY_SIZE(s->last))
		disk_speed_tell(s, best);
	if (time > DISK_SLOW && !s->slow)
		loop_timer_after(s->again, DISK_SPEED_SOON);
}

static void disk_speed_measure(void *arg)
{
	struct disk_speed *s = arg;

	s->test = disk_test_submit(s->config.worker, s->config.folder, disk_speed_on_result, s);
}

int64_t disk_speed_ms(const struct disk_speed *s)
{
	return s ? s->ms : 0;
}

struct disk_speed *disk_speed_new(const struct disk_speed_config *config)
{
	struct disk_speed *s = xcalloc(1, sizeof(*s));

	s->config = *config;
	s->again = loop_timer_new(config->loop, "disk speed", disk_speed_measure, s);
	disk_speed_measure(s);
	return s;
}

void disk_speed_free(struct disk_speed *s)
{
	if (!s)
		return;
	worker_forget(s->test);
	loop_timer_free(s->again);
	free(s);
}
