/*
 * Reads a bbolt file, the format of etcd's database and of its snapshots. The functions block on the disk, and take no lock.
 *
 * Errors: -EBADMSG if the file is no such database or is damaged; the text does not name the file.
 */
#ifndef IO_BOLT_H
#define IO_BOLT_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define BOLT_DONE 1

struct bolt_meta {
	uint32_t magic, version, page_size, flags;
	uint64_t root, sequence, freelist, pages, txid, checksum;
};

struct bolt_bytes {
	const unsigned char *at;
	size_t len;
};

/* The caller sets fd and err, and the rest to 0. */
struct bolt {
	int fd;
	struct bolt_meta meta;
	uint64_t budget; /* pages that may still be read */
	struct err *err;
};

struct bolt_walk {
	struct bolt *file;
	bool backwards;
	/* 0: go on; BOLT_DONE or a negative errno ends the walk. */
	int (*entry)(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value);
	void *arg;
};

/* Finds the last transaction. */
[[nodiscard]] int bolt_open(struct bolt *file);
/* Calls inner->entry for each entry of the bucket. A missing bucket has none. */
[[nodiscard]] int bolt_walk_bucket(struct bolt_walk *inner, const char *name);
/* Sets the error, and returns -EBADMSG. */
int bolt_damaged(const struct bolt *file, const char *what);
/* Takes a number off the front of a protobuf message, in which etcd stores values. False: it is cut off or too long. */
bool bolt_take_varint(struct bolt_bytes *from, uint64_t *ret);

#endif
