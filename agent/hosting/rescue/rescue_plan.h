/*
 * struct rescue_plan: what a rescue is carrying out, in the file cfg/rescue of the configuration folder. As long as the
 * file exists, an interrupted rescue goes on (rescue/rescue.h).
 */
#ifndef RESCUE_RESCUE_PLAN_H
#define RESCUE_RESCUE_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/name.h"
#include "peers/peers.h"
#include "record/etcd_records.h"

struct bundle;
struct writes;

struct rescue_plan {
	char collective[NAME_MAX_LEN +
			1]; /* its id: a server may have become a member of another one */
	unsigned from;	    /* the epoch of its bundle when the rescue began */
	unsigned epoch;	    /* of the bundle with the new etcd */
	char address[ETCD_RECORD_URL_MAX]; /* at which the new etcd listens */
	char file[PEERS_FILE_MAX]; /* what is restored, in paths.etcd_dir; "": there is no plan */
	bool checked;		   /* the file ends with a hash */
	int64_t revision; /* that the restored data must have; 0 in a plan of release 0.2.0 */
	int64_t newest;	  /* the highest revision of the former etcd that any member had */
	bool recovered; /* the deployment state in the restored data may be used (copy/recovery.h) */
	char aside[NAME_MAX_LEN + 1];  /* to which the former data folder is renamed */
	char actor[HISTORY_ACTOR_MAX]; /* who has ordered it; "" in a plan of release 0.2.0 */
	uint64_t cluster_id,
		id; /* the marker that belongs to these data (cluster/local.h); 0: none */
};

/* Without a plan ret->file is "", and if it was made for another collective, or another etcd has taken the place of the one
 * that was to be replaced. */
[[nodiscard]] int rescue_plan_load(struct rescue_plan *ret, const char *config_dir,
	const struct bundle *bundle, struct err *err);
/* Adds it to the files to be written. plan NULL: removes it. */
void rescue_plan_write(
	struct writes *writes, const struct rescue_plan *plan, const char *config_dir);

/* Sets collective and address, and chooses an epoch above that of the bundle, of the plan so far, and of `owner`
 * (cluster/files.h). */
void rescue_plan_begin(struct rescue_plan *plan, const struct bundle *bundle, const char *owner,
	const char *address);
/* True: the source is a snapshot or an archive, or a member has had newer data. */
bool rescue_plan_is_older(const struct rescue_plan *plan);
/* The writes that install the bundle with the new etcd, and remove the plan; new. */
struct writes *rescue_plan_commit(const struct bundle *bundle, const char *config_dir);
/* What etcd/rescued is to say once the plan is carried out. source_id: the cluster that has written the data. */
struct etcd_rescued_record rescue_plan_outcome(const struct rescue_plan *plan, uint64_t source_id);
/* For a write that has failed, perhaps at its last step: the plan, or the bundle with its epoch, is on disk. */
bool rescue_plan_is_written(
	const struct rescue_plan *plan, const char *config_dir, const struct bundle *bundle);
bool rescue_plan_is_committed(const struct rescue_plan *plan, const char *config_dir);

/* The bundle with the new etcd, which is reached at url. */
[[nodiscard]] int rescue_plan_bundle(struct bundle **ret, const struct rescue_plan *plan,
	const struct bundle *present, const char *url, struct err *err);

#endif
