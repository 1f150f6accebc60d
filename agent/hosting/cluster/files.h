/*
 * The files of this server's etcd, see cluster/local.h: etcd's configuration, certificates, and the marker.
 */
#ifndef CLUSTER_FILES_H
#define CLUSTER_FILES_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "cluster/local.h"

struct buf;
struct writes;

#define CLUSTER_CA	       "ca.pem"
#define CLUSTER_PAIR	       "server.pem"
#define CLUSTER_REVOKED	       "revoked.crl"
#define CLUSTER_CONFIG	       "etcd.json"
#define CLUSTER_DATA	       "data"
#define CLUSTER_SNAPSHOT_COUNT 10000	  /* log entries between two snapshots of raft */
#define CLUSTER_MARKER	       "cfg/etcd" /* in the configuration folder */

/* All files that etcd reads. now: wall time. */
[[nodiscard]] int cluster_files(struct writes **ret, const struct conf *conf,
	const struct local_etcd_setup *setup, bool joins, usec_t now, struct err *err);

/* etcd's election timeout. The loss of its leader delays a failover by more than twice that: the election, and an
 * extension of every lease. A site that needs tolerance for slow disks more than a quick failover has a longer
 * member.ttl. */
int cluster_files_election_ms(const struct conf *conf);

/* Names the etcd cluster that a bundle belongs to, as "ID-EPOCH"; new. */
char *cluster_files_owner(const struct bundle *bundle);
/* The epoch in `owner`; 0: it is another collective's. */
unsigned cluster_files_epoch(const char *owner, const struct bundle *bundle);
/* True: `owner` is this collective's, but with an etcd that came after the bundle. */
bool cluster_files_are_later(const char *owner, const struct bundle *bundle);

/* What the files in paths.etcd_dir were made from; the texts are "" if that is not known. */
struct cluster_files_facts {
	char *owner; /* as cluster_files_owner() */
	char *from;  /* as local_etcd_setup.from */
	char *setup; /* as local_etcd_setup_text() */
	usec_t made; /* wall time */
	bool trial;  /* as local_etcd_setup.trial */
};
void cluster_files_read(struct cluster_files_facts *ret, const struct conf *conf);
void cluster_files_facts_done(struct cluster_files_facts *facts);
/* A certificate that was made then has to be replaced. Both are wall time. */
bool cluster_certificate_is_old(usec_t made, usec_t now);

struct cluster_marker {
	uint64_t cluster_id, id;
};
#define CLUSTER_MARKER_MAX 512
/* The part of cluster_marker_load() that can fail. It does not log. Returns 1, or 0 if there is no marker. */
[[nodiscard]] int cluster_marker_read(const char *config_dir, struct buf *ret, struct err *err);
/* A marker that is missing or damaged has the ids 0. */
[[nodiscard]] int cluster_marker_load(
	struct cluster_marker *ret, const char *config_dir, struct err *err);
/* Adds it to the files to be written. id 0: removes it. */
void cluster_marker_write(
	struct writes *writes, const struct cluster_marker *marker, const char *config_dir);

#endif
