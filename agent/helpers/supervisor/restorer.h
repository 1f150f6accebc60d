/*
 * struct restorer: makes etcd's data folder from a snapshot, with etcd's own program. That works in a temporary folder,
 * which becomes the data folder when it is complete: an etcd that is started from half of one takes no writes.
 */
#ifndef SUPERVISOR_RESTORER_H
#define SUPERVISOR_RESTORER_H

#include "base/err.h"

struct installed;
struct loop;
struct restorer;
struct worker;

struct restorer_config {
	struct loop *loop;
	struct worker *worker;
	const struct installed *installed;
	const char *folder; /* paths.etcd_dir */
	/* Called once, from the loop; it may call restorer_free(). */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

struct restorer *restorer_new(const struct restorer_config *config, const char *file, bool checked);
/* What was begun is removed by the next restorer. NULL is fine. */
void restorer_free(struct restorer *restorer);

#endif
