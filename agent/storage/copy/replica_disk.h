/*
 * struct replica_disk: writes the copy on disk (store/store.h), one job at a time on the disk worker.
 *
 * replica_disk_begin(), replica_disk_add() for all keys, and replica_disk_complete() write a new file, which then
 * replaces the old one. After that replica_disk_change() passes on each change; changes are committed together,
 * one second after the first of them. Changes that arrive while the new file is being written wait.
 *
 * Errors: when a write fails (full disk), or more than REPLICA_DISK_WAITING_MAX bytes of changes are waiting, the
 * published file stays as it is, and changes are ignored. The disk is checked for room every minute, and then
 * list_again() asks for all keys. After each further failure the interval doubles, up to an hour.
 */
#ifndef COPY_REPLICA_DISK_H
#define COPY_REPLICA_DISK_H

#include <stddef.h>
#include <stdint.h>

#include "store/store.h"

struct buf;
struct replica_config;
struct replica_disk;
struct replica_status;

#define REPLICA_DISK_WAITING_MAX ((size_t)64 << 20)

struct replica_disk *replica_disk_new(const struct replica_config *config);
/* Waiting changes are still committed, in the background. NULL is fine. */
void replica_disk_free(struct replica_disk *disk);

/* Moves the published file to this path (copy/saved_cache.h). No new file is begun until that has worked. */
void replica_disk_save(struct replica_disk *disk, const char *path);
/* Removes the saved file again. */
void replica_disk_unsave(struct replica_disk *disk, const char *path);

/* Begins a new file. frames: the first keys as 'P' frames (store/pack.h), taken out of the buffer; or NULL. */
void replica_disk_begin(struct replica_disk *disk, struct buf *frames);
void replica_disk_add(struct replica_disk *disk, const struct store_kv *kv);
void replica_disk_complete(struct replica_disk *disk, const struct store_mark *mark);
/* Copies frames. mark describes the state after these changes. */
void replica_disk_change(
	struct replica_disk *disk, const void *frames, size_t len, const struct store_mark *mark);

/* Sets what concerns the copy on disk. */
void replica_disk_status(const struct replica_disk *disk, struct replica_status *ret);

#endif
