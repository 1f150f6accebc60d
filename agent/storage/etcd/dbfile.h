/*
 * Reads a database file of etcd 3.4 or later without etcd: a snapshot, or member/snap/db of a data folder.
 *
 * The functions block on the disk, so call them on a worker. They only read, and take no lock: the file of a running etcd
 * can be read as long as that etcd writes little. The hash at the end of a snapshot is not checked.
 *
 * Errors: -EBADMSG if the file is no such database or is damaged; the text does not name the file.
 */
#ifndef ETCD_DBFILE_H
#define ETCD_DBFILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "etcd/codec.h"

#define ETCD_DBFILE_MEMBERS_MAX 64

struct etcd_dbfile_info {
	int64_t revision; /* of the last change; 0: no key was ever written */
	/* etcd's members when the file was written. A restored cluster has other ids. */
	uint64_t members[ETCD_DBFILE_MEMBERS_MAX];
	size_t n_members;
};

/* Reads a few pages, whatever the size of the file. */
[[nodiscard]] int etcd_dbfile_info(int fd, struct etcd_dbfile_info *ret, struct err *err);

/* Key and value are valid during the call, and are followed by a NUL. A negative errno ends the reading. */
typedef int etcd_dbfile_fn(const struct etcd_event *event, void *arg, struct err *err);
/* Calls fn for each change that was not compacted, the oldest first. Applying them all gives the keys at the last revision. */
[[nodiscard]] int etcd_dbfile_each(int fd, etcd_dbfile_fn *fn, void *arg, struct err *err);

#endif
