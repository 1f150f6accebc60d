/*
 * Reads from etcd's own files which versions can start on them (core/etcd_version.h). A record of the supervisor would be
 * missing for data of earlier releases, for snapshots, and for a folder that was copied.
 *
 * The files are only read, without a lock, so etcd may run. A file that is missing or damaged gives "not known".
 */
#ifndef SUPERVISOR_DATA_VERSION_H
#define SUPERVISOR_DATA_VERSION_H

#include "core/etcd_version.h"

/* The cluster's version, as "3.5.0", in a snapshot or in member/snap/db. Reads a few pages. False: ret is unchanged. */
bool data_version_read(const char *database, char ret[ETCD_VERSION_MAX]);
/* Sets *ret to whether the members in member/snap/db have visibly missed a change: one of raft's voters is a learner there, or
 * the founder has its private address beside other servers. Reads a few pages. False: *ret is unchanged. */
bool data_version_read_stale(const char *database, bool *ret);
/* True: after its last snapshot, the log in member/wal has a request of etcd's API v2. Versions before 3.6 write one at each
 * start and at each change of the cluster's version. Reads the log back to that snapshot. */
bool data_version_has_old_log(const char *wal);

#endif
