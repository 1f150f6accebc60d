/*
 * struct download: makes a snapshot of etcd and puts it into this server's folder of snapshots, as BY@NAME. Neither needs
 * quorum. The name has the time and the revision: "20261223-034512-r4711".
 */
#ifndef CLUSTER_DOWNLOAD_H
#define CLUSTER_DOWNLOAD_H

#include "record/etcd_records.h"

struct download;
struct etcd;
struct worker;

struct download_config {
	struct etcd *etcd;
	struct worker *disk;
	const char *folder; /* of snapshots */
	const char *by;	    /* this member */
	const char *url;    /* of the etcd member to ask */
	/* Called once, from the loop. made is NULL if rc < 0. Free the download then. */
	void (*done)(int rc, const char *why, const struct etcd_snapshot_record *made, void *arg);
	void *arg;
};

/* Copies the texts. */
struct download *download_new(const struct download_config *config);
/* Before the client of etcd. What has arrived is removed, unless it is complete. NULL is fine. */
void download_free(struct download *download);

#endif
