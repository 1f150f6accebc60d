/*
 * Files on their way from one member to another. Confluent's commands pass an open file over the socket, such as
 * firmware. A program on the same server gets that descriptor itself. For a program on another member, struct
 * file_reader reads the contents here, and struct file_writer collects them there in a file without a name, which
 * vanishes with its last descriptor.
 *
 * Each of them uses a thread of its own, so that a file on a server that does not answer delays nothing else. A read
 * that takes longer than FILE_PATIENCE is given up.
 *
 * All calls come from the loop, and the object may be freed in each.
 */
#ifndef HARDWARE_FILES_H
#define HARDWARE_FILES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"

#define FILE_PIECE    ((size_t)256 << 10)
#define FILE_MAX      ((uint64_t)64 << 30)
#define FILE_PATIENCE (60 * USEC_PER_SEC)

struct file_reader;
struct file_writer;
struct loop;

struct file_reader_ops {
	/* The next bytes, at most FILE_PIECE. Call file_reader_next() for more. */
	void (*piece)(const void *data, size_t len, void *arg);
	/* Called once. rc 0: the whole file was read, which has this size. */
	void (*end)(int rc, const char *why, uint64_t size, void *arg);
};

/* Reads a regular file from its beginning, whatever the position of fd, which stays the caller's. name: for errors.
 * Nothing is read before file_reader_next(). */
[[nodiscard]] int file_reader_new(struct file_reader **ret, struct loop *loop, int fd,
	const char *name, const struct file_reader_ops *ops, void *arg, struct err *err);
void file_reader_next(struct file_reader *reader);
void file_reader_free(struct file_reader *reader); /* NULL is fine */

struct file_writer_ops {
	/* All bytes are in the file so far; more may come. */
	void (*drained)(void *arg);
	/* Called once. fd: the complete file, positioned at its beginning, which the receiver closes; or a negative errno
	 * with a text. */
	void (*end)(int fd, const char *why, void *arg);
};

/* The file is made on the file system of this folder, a twentieth of which is left free. */
[[nodiscard]] int file_writer_new(struct file_writer **ret, struct loop *loop, const char *folder,
	const struct file_writer_ops *ops, void *arg, struct err *err);
/* Copies the bytes. */
void file_writer_add(struct file_writer *writer, const void *data, size_t len);
/* Bytes that are not in the file yet. */
size_t file_writer_queued(const struct file_writer *writer);
/* Nothing more comes. size: of the whole file, to be compared. */
void file_writer_finish(struct file_writer *writer, uint64_t size);
void file_writer_free(struct file_writer *writer); /* NULL is fine */

#endif
