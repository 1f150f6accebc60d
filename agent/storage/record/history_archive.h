/*
 * struct history_archive: reads the commands that were pruned from edits/ out of etcd's former revisions.
 *
 * The folder always has its newest HISTORY_MAX entries. So a listing at the revision of the oldest of these has the HISTORY_MAX
 * before it, and so on, as far as etcd keeps revisions. Only one such window is in memory, and nothing is stored for it.
 */
#ifndef RECORD_HISTORY_ARCHIVE_H
#define RECORD_HISTORY_ARCHIVE_H

#include <stdint.h>

#include "base/err.h"

struct etcd;
struct history;
struct history_archive;
struct history_entry;

struct history_archive_config {
	struct etcd *etcd;
	const char *prefix;
	int64_t first, last; /* revisions of the entries that are wanted */
	void (*ready)(void *arg);
	void *arg;
};

/* It returns the entries that `history` lacks at the time of this call. */
struct history_archive *history_archive_new(
	const struct history *history, const struct history_archive_config *config);
void history_archive_free(struct history_archive *archive); /* NULL is fine */
/* 1: *ret is the next older entry, which is valid until the next call unless it is held. 0: there are no more. -EAGAIN: call
 * again after `ready`. -ESTALE: etcd has compacted the rest. */
[[nodiscard]] int history_archive_next(
	struct history_archive *archive, struct history_entry **ret, struct err *err);

#endif
