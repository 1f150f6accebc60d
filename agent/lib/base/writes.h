/*
 * struct writes: a list of changes to small files, to be carried out later in the order in which
 * they were added (base/file.h does each of them).
 *
 * It holds copies of everything, so another thread may carry it out. The first change that fails
 * ends the list; the changes before it are on disk.
 */
#ifndef BASE_WRITES_H
#define BASE_WRITES_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/macros.h"

struct writes;

struct writes *writes_new(void);
/* A list that could not be prepared: writes_carry_out() fails with rc and why. */
struct writes *writes_failed(int rc, const char *why);
/* Wipes the contents of the files. */
void writes_free(struct writes *writes);

void writes_folder(struct writes *writes, const char *path, mode_t mode);
void writes_replace(
	struct writes *writes, const char *path, const void *data, size_t len, mode_t mode);
/* See file_replace_for_folder(). */
void writes_replace_for_folder(
	struct writes *writes, const char *path, const void *data, size_t len, mode_t mode);
/* Copies the file into the folder, before another change replaces it. Its name there ends with a hash of its contents, so no
 * copy replaces another. Does nothing if the file is missing, or has the contents `except`, which may be NULL. */
void writes_archive(
	struct writes *writes, const char *path, const char *folder, const char *except);
void writes_rename(struct writes *writes, const char *from, const char *to);
void writes_remove(struct writes *writes, const char *path);

/* Blocks on the disk: call it on a worker thread, or before the loop runs. */
[[nodiscard]] int writes_carry_out(const struct writes *writes, struct err *err);

DEFINE_CLEANUP(struct writes *, writes_free)

#endif
