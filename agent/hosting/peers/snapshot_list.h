/*
 * The folder of snapshots: which files it has, and which of them are kept.
 *
 * A file is named BY@NAME, after the member that made it. NAME has the time in UTC and the revision, and a suffix if an
 * administrator asked for the snapshot: "20261223-034512-r4711-manual". Only that time is the snapshot's age, because a
 * copy of the file has another one.
 *
 * A name with a time in the future is of a clock that was ahead, or this server's clock is behind. Such a snapshot is as old
 * as its file. The time of each file is set back when a later one arrives, so it ages and is pruned like any other, and
 * `ls -t` begins with the snapshot that arrived last. The nightly scripts of sites rely on that.
 */
#ifndef PEERS_SNAPSHOT_LIST_H
#define PEERS_SNAPSHOT_LIST_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "trust/bundle.h"
#include "wire/json.h"

#define SNAPSHOT_MANUAL "-manual"
/* No manual snapshot is removed before this age while there is room, however many follow it. */
#define SNAPSHOT_MANUAL_AGE (7 * 86400 * USEC_PER_SEC)
#define SNAPSHOT_LIST_MAX   500
/* A complete snapshot consists of pages, whose size is a multiple of this one, and a checksum. */
#define SNAPSHOT_PAGE	  512
#define SNAPSHOT_CHECKSUM 32

struct etcd_kv;
struct worker;
struct worker_job;

struct snapshot_name {
	usec_t at; /* since 1970 */
	int64_t revision;
	bool manual;
};

/* The time since 1970 with which the text begins, as "20261223-034512"; -1: none. */
usec_t snapshot_stamp_parse(const char *text);
/* False: the file has another kind of name. */
bool snapshot_name_parse(const char *file, struct snapshot_name *ret);

/* Orders a list of all members' snapshots, the newest first. Those that are dated in the future follow the others. */
int snapshot_name_compare(const struct snapshot_name *a, const struct snapshot_name *b, usec_t now);

/* True: this key of a snapshot is the record of a collective, whose id is put into `ret`. */
bool snapshot_collective_id(const struct etcd_kv *kv, char ret[BUNDLE_ID_MAX + 1]);

/* Gives each file whose own time is not before `now` an earlier one, and keeps the order of the snapshots among them. Blocks
 * on the disk. */
void snapshot_list_set_back(int folder, usec_t now);

/* Removes the old snapshots of the member that has made the file `made`, which stays. The newest SNAPSHOT_KEPT daily ones
 * are kept, and as many of the manual ones that are older than SNAPSHOT_MANUAL_AGE. Blocks on the disk. */
void snapshot_list_prune(int folder, const char *made, usec_t now);

/* Removes the oldest snapshots of any member, daily ones first, until all together have at most `bytes`. `made` stays, and so do
 * the newest two of each kind, and files with other names. Adds the names of the removed files to the array `removed`. Blocks on
 * the disk. */
void snapshot_list_limit(int folder, const char *made, uint64_t bytes, usec_t now, json *removed);

/* Reads the whole file, and compares the SHA-256 at its end. The error is a sentence about "it". progress may be NULL; it
 * returns false to cancel. Blocks on the disk. */
[[nodiscard]] int snapshot_verify(
	int fd, bool (*progress)(size_t bytes, void *arg), void *arg, struct err *err);

/* files: [{"name":FILE,"size":BYTES,"nodes":N,"collective":ID},…], the newest SNAPSHOT_LIST_MAX; valid during the call,
 * and NULL if rc < 0. "nodes" and "collective" are missing if the file is damaged, or there was no time to read it.
 * "damaged":true: its checksum is wrong. */
typedef void snapshot_list_fn(int rc, const char *why, const json *files, void *arg);
/* Reads the folder on the worker. A missing one has no files. The result is for worker_forget(). */
struct worker_job *snapshot_list_read(
	struct worker *worker, const char *folder, snapshot_list_fn *done, void *arg);

#endif
