/*
 * Snapshots of etcd on their way from one member to another: struct snapshot_reader reads the file here, and struct
 * snapshot_writer puts it into the folder of snapshots there, whole or not at all, as FROM@NAME.
 *
 * A file may have hundreds of MB. One piece at a time is in memory, and all work with the disk is done by the worker.
 * The checksum goes over the bytes as they were read and as they were written.
 *
 * All calls come from the loop, and the object may be freed in each.
 */
#ifndef PEERS_SNAPSHOT_FILE_H
#define PEERS_SNAPSHOT_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "trust/kdf.h"

#define SNAPSHOT_PIECE ((size_t)256 << 10)
#define SNAPSHOT_MAX   ((uint64_t)16 << 30)
#define SNAPSHOT_KEPT  3 /* of each sender; see snapshot_list_prune() */

/* Follows the path. The user of etcd owns the folder above, so its links are not trusted. */
#define SNAPSHOT_NO_FOLDER                                                                         \
	" must be a folder, not a symbolic link or a file: use a mount for another disk"

struct snapshot_reader;
struct snapshot_writer;
struct worker;

struct snapshot_reader_ops {
	/* The next bytes, at most SNAPSHOT_PIECE. Call snapshot_reader_next() for more. */
	void (*piece)(const void *data, size_t len, void *arg);
	/* Called once. rc 0: all bytes were read, and have this SHA-256. */
	void (*end)(int rc, const char *why, const char *digest, void *arg);
};

/* Reads the first `size` bytes of fd, which is closed at the end. Nothing is read before snapshot_reader_next(). */
struct snapshot_reader *snapshot_reader_new(struct worker *worker, int fd, uint64_t size,
	const struct snapshot_reader_ops *ops, void *arg);
void snapshot_reader_next(struct snapshot_reader *reader);
void snapshot_reader_free(struct snapshot_reader *reader); /* NULL is fine */

struct snapshot_writer_config {
	struct worker *worker;
	const char *folder; /* created if it is missing; new files get its owner */
	const char *from;   /* name of the sender */
	const char *name;   /* both must be valid as the name of a member (base/name.h) */
	uint64_t size;	    /* a twentieth of the file system has to be left free */
	bool estimate;	    /* the size is not exact */
	/* Everything is on disk so far: add the next piece. Called first when the file was made. */
	void (*ready)(void *arg);
	/* Called once: the file is there under its name, or it is not. */
	void (*end)(int rc, const char *why, void *arg);
	void *arg;
};

/* Copies the texts. */
struct snapshot_writer *snapshot_writer_new(const struct snapshot_writer_config *config);
/* Copies the bytes. Call it once after each `ready`. */
void snapshot_writer_add(struct snapshot_writer *writer, const void *data, size_t len);
/* The same when nothing more comes. digest: of the whole file; NULL: not known. */
void snapshot_writer_finish(struct snapshot_writer *writer, const char *digest);
/* Removes an incomplete file. NULL is fine. */
void snapshot_writer_free(struct snapshot_writer *writer);

#endif
