/*
 * struct rescue_plan: what a rescue is carrying out, in the file cfg/rescue of the configuration folder. As long as the
 * file exists, an interrupted rescue goes on (rescue/rescue.h).
 */
#ifndef RESCUE_RESCUE_PLAN_H
#define RESCUE_RESCUE_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/name.h"
#include "record/etcd_records.h"

struct bundle;
struct writes;

#define RESCUE_FILE_MAX 256
#define RESCUE_DATABASE "member/snap/db" /* in a data folder of etcd */

struct rescue_plan {
	char collective[NAME_MAX_LEN +
			1]; /* its id: a server may have become a member of another one */
	unsigned from;	    /* the epoch of its bundle when the rescue began */
	unsigned epoch;	    /* of the bundle with the new etcd */
	char address[ETCD_RECORD_URL_MAX]; /* at which the new etcd listens */
	char file[RESCUE_FILE_MAX]; /* what is restored, in paths.etcd_dir; "": there is no plan */
	bool checked;		    /* the file ends with a hash */
	char aside[NAME_MAX_LEN + 1]; /* to which the former data folder is renamed */
	uint64_t cluster_id,
		id; /* the marker that belongs to these data (cluster/local.h); 0: none */
};

/* Without a plan ret->file is "", and if it was made for another collective, or another etcd has taken the place of the one
 * that was to be replaced. */
int rescue_plan_load(struct rescue_plan *ret, const char *config_dir, const struct bundle *bundle,
	struct err *err) MUST_CHECK;
/* Adds it to the files to be written. plan NULL: removes it. */
void rescue_plan_write(
	struct writes *writes, const struct rescue_plan *plan, const char *config_dir);

/* The bundle with the new etcd, which is reached at url. */
int rescue_plan_bundle(struct bundle **ret, const struct rescue_plan *plan,
	const struct bundle *present, const char *url, struct err *err) MUST_CHECK;

/* What can be restored here: the snapshots, and the databases of data that were set aside. */
struct rescue_source {
	char file[RESCUE_FILE_MAX]; /* in paths.etcd_dir */
	long long size, at;	    /* bytes; seconds since 1970 */
};
/* Returns them, the newest first, new. Reads a small folder. */
struct rescue_source *rescue_sources(const char *etcd_dir, size_t *ret_n);
/* Checks a file that rescue_sources() lists, or that somebody has put there, and gives it the owner of the folder: for a
 * worker thread. */
int rescue_source_check(
	const char *etcd_dir, const char *file, bool *ret_checked, struct err *err) MUST_CHECK;

#endif
