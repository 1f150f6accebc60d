/*
 * Small files that are read and replaced as a whole.
 *
 * file_replace() writes a temporary file beside the target, syncs it, renames it, and syncs the
 * folder: a reader sees the old contents or the new, also after a power cut. The mode is set on the
 * open descriptor, so the umask has no effect.
 *
 * The functions that sync block on the disk: call them on the worker thread, or when no loop runs.
 * The *_unsynced() ones are quick: a reader still sees the old contents or the new, but a power cut
 * may undo the change.
 */
#ifndef BASE_FILE_H
#define BASE_FILE_H

#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/usec.h"

/* A name that is dated more than this after the present time is "in the future": one of the two clocks is wrong. */
#define FILE_DATED_AHEAD (60 * USEC_PER_SEC)

struct dirent;

/* For CLEANUP(); keeps errno. A negative descriptor is fine. */
void closep(int *fd);

/* Appends the whole file to b. -EMSGSIZE: above b's limit; else the errno of open() or read(). The
 * text names the path. */
[[nodiscard]] int file_read(const char *path, struct buf *b, struct err *err);
/* The same for a file that is open; path is for the text. */
[[nodiscard]] int file_read_fd(int fd, const char *path, struct buf *b, struct err *err);
/* Writes all bytes, also if a signal interrupts it. Returns 0 or the errno of write(). */
int file_write_all(int fd, const char *data, size_t len);
[[nodiscard]] int file_replace(
	const char *path, const void *data, size_t len, mode_t mode, struct err *err);
/* The same, but the file gets the owner of its folder, so that a service that runs as that user can read it. */
[[nodiscard]] int file_replace_for_folder(
	const char *path, const void *data, size_t len, mode_t mode, struct err *err);
/* Renames a file or a folder beside itself, and syncs the folder that it is in. A missing one is fine. */
[[nodiscard]] int file_rename(const char *from, const char *to, struct err *err);
/* Makes the changes of the entries of a folder durable. */
[[nodiscard]] int file_sync_folder(const char *path, struct err *err);
/* Removes the file and syncs the folder. A missing file is fine. */
[[nodiscard]] int file_remove(const char *path, struct err *err);
/* Removes the folder with all that is in it. A missing one is fine. */
[[nodiscard]] int file_remove_folder(const char *path, struct err *err);
/* The same for an entry of an open folder. It follows no link, even if another user changes the tree meanwhile. */
[[nodiscard]] int file_remove_at(int folder, const char *name);
[[nodiscard]] int file_replace_unsynced(
	const char *path, const void *data, size_t len, mode_t mode, struct err *err);
[[nodiscard]] int file_remove_unsynced(const char *path, struct err *err);
/* Creates the folder and its missing parents with exactly that mode, whatever the umask. Existing
 * ones are left unchanged. */
[[nodiscard]] int file_make_folder(const char *path, mode_t mode, struct err *err);
/* -EACCES: other users than the owner may read or write the file, and the text names the remedy;
 * -ENOENT: there is no file. */
[[nodiscard]] int file_check_secret(const char *path, struct err *err);
/* As scandir(), for names that have a time of num_format_stamp() after `prefix`: the oldest come first. Names that are dated in
 * the future count as the oldest. Whether their clock was wrong or this one is, they were made before what is made now. */
int file_scan_dated(const char *folder, const char *prefix, int (*select)(const struct dirent *),
	usec_t now, struct dirent ***ret);
bool file_exists(const char *path);
/* True only if the path is known not to exist. After an error such as EACCES or EIO both functions return false, so this
 * one has to decide whether something is created, replaced or given up. */
bool file_is_missing(const char *path);
/* folder + "/" + name, new. */
char *file_join(const char *folder, const char *name);

#endif
