/*
 * struct disk_speed: how long the disk of this server's etcd takes for a write (cluster/disk.h).
 *
 * A slow result may come from a busy moment. So the best of the last three counts. The value is shared through etcd, so it
 * changes only when the disk becomes slow or fast.
 */
#ifndef CLUSTER_DISK_SPEED_H
#define CLUSTER_DISK_SPEED_H

#include <stdint.h>

#include "base/usec.h"

#define DISK_SPEED_RESULTS 3
#define DISK_SPEED_SOON	   (3 * USEC_PER_SEC)  /* after a slow result, until there are so many */
#define DISK_SPEED_LATER   (15 * USEC_PER_SEC) /* otherwise */

struct disk_speed;
struct loop;
struct worker;

struct disk_speed_config {
	struct loop *loop;
	struct worker *worker;
	const char *folder;
	void (*changed)(void *arg); /* disk_speed_ms() has another value */
	void *arg;
};

/* Begins at once. The folder's name must outlive it. */
struct disk_speed *disk_speed_new(const struct disk_speed_config *config);
/* NULL is fine. */
void disk_speed_free(struct disk_speed *speed);
/* 0: not known yet. NULL is fine. */
int64_t disk_speed_ms(const struct disk_speed *speed);

#endif
