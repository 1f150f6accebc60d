/*
 * The folder of the collective's own etcd, paths.etcd_dir. It belongs to the user FOLDER_USER where there is that user,
 * else to root. The supervisor runs as its owner, and so does etcd.
 *
 * All functions may wait for a disk or a name service: call them on a worker thread, or when no loop runs.
 */
#ifndef SUPERVISOR_FOLDER_H
#define SUPERVISOR_FOLDER_H

#include <sys/stat.h>

#include "base/err.h"

#define FOLDER_USER "collective-etcd"

/* Makes the folder, with mode 0700, if it is missing. */
[[nodiscard]] int folder_make(const char *path, struct err *err);
/* Returns a descriptor that locks the folder as long as it is open. -EALREADY: another process has locked it. */
[[nodiscard]] int folder_lock(const char *path, struct err *err);
/* True: the disk of this file or folder has less room than etcd needs for its next log file. False if it is missing. */
bool folder_is_full(const char *path);
/* True: etcd's member/wal exists, and has no file of the log. etcd would found a new cluster on top of its old database. */
bool folder_log_is_lost(const char *wal);
/* Fails if this process can't open one of the files that etcd needs for a start. Missing ones are no error. */
[[nodiscard]] int folder_check_data(const char *path, struct err *err);
/* Returns the command that lets the folder's owner write to a file in it. The caller frees it. */
char *folder_repair_command(const char *path, const struct stat *file);
/* True: this process runs neither as root nor as the folder's owner. */
bool folder_has_other_owner(const char *path);
/* This process gives up the rights of root for those of the folder's owner. No effect if it belongs to root. */
[[nodiscard]] int folder_become_owner(const char *path, struct err *err);

#endif
