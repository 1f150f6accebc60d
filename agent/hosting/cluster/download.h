/*
 * struct download: makes a snapshot of etcd and puts it into this server's folder of snapshots, as BY@NAME. Neither needs
 * quorum. peers/snapshot_list.h describes the name.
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
	bool manual;	    /* an administrator has asked for it */
	int64_t revision;   /* it fails if that etcd member is behind this one */
	/* Called once, from the loop. made is NULL if rc < 0. Free the download then. */
	void (*done)(int rc, const char *why, const struct etcd_snapshot_record *made, void *arg);
	void *arg;
};

/* Copies the texts. */
struct download *download_new(const struct download_config *config);
/* How much has arrived. */
uint64_t download_bytes(const struct download *download);
/* Before the client of etcd. What has arrived is removed, unless it is complete. NULL is fine. */
void download_free(struct download *download);

#endif
