/*
 * The binary format of the copy on disk: keys, changes and the mark as bytes.
 *
 * Changes travel to the disk worker as frames. A frame is a tag, the length (four bytes) and that many
 * bytes: 'P' puts a key with its value, 'D' deletes a key. All numbers are little-endian.
 *
 * A sum over a set of keys does not depend on their order, and changes when a key is lost, duplicated or
 * altered. The mark holds the sum of the whole file and is hashed itself.
 */
#ifndef STORE_PACK_H
#define STORE_PACK_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "store/store.h"

/*
 * The layout of the file: one LMDB table. The key of a record is 'k' and the etcd key, so that a sorted
 * listing can be appended; for a key longer than STORE_KEY_MAX it is 'l' and two hashes of the etcd key. The
 * value of a record is a hash and, hashed by it, the contents of a 'P' frame. The mark is under
 * STORE_MARK_KEY, which no record can have.
 */
#define STORE_FILE	   "db"
#define STORE_FILE_NEW	   "db.new"	/* until it is published */
#define STORE_FILE_LOADING "db.loading" /* the published file while it is read */
#define STORE_KEY_MAX	   480		/* LMDB's own limit is 511 */
#define STORE_HASH_SIZE	   8
#define STORE_MARK_KEY	   "m"

/* More than any sensible --max-request-bytes of etcd, which bounds a key with its value. */
#define STORE_FRAME_MAX ((size_t)64 << 20)

/* ---- sums: bytes are the contents of a 'P' frame ---- */

struct store_sum {
	uint64_t n, a, b; /* number of keys; two sums over differently keyed hashes */
};

/* Both return the hash that the record of these bytes begins with. */
uint64_t store_sum_add(struct store_sum *sum, const void *bytes, size_t len);
uint64_t store_sum_remove(struct store_sum *sum, const void *bytes, size_t len);
bool store_sum_equal(const struct store_sum *x, const struct store_sum *y);

/* ---- packing: appends a frame to b; -EMSGSIZE past b's ceiling or STORE_FRAME_MAX ---- */

[[nodiscard]] int store_pack_put(struct buf *b, const struct store_kv *kv);
[[nodiscard]] int store_pack_delete(struct buf *b, const char *key, size_t key_len);

#define STORE_MARK_BYTES 136
void store_pack_mark(
	char ret[STORE_MARK_BYTES], const struct store_mark *mark, const struct store_sum *sum);

/* ---- unpacking ---- */

/* -EBADMSG: the mark is damaged, or of an unknown format. */
[[nodiscard]] int store_unpack_mark(struct store_mark *mark, struct store_sum *sum,
	const void *bytes, size_t len, struct err *err);
/* Unpacks the contents of a 'P' frame; ret points into bytes. -EBADMSG: too short. */
[[nodiscard]] int store_unpack_kv(struct store_kv *ret, const void *bytes, size_t len);

struct store_frame {
	char tag;
	const char *bytes;
	size_t len;
};

/* Takes the first frame off; false: no complete frame is left. */
bool store_next_frame(const char **at, size_t *left, struct store_frame *ret);
/* The length of the complete frames at the beginning that fit into max bytes together; the first one
 * counts even where it does not fit. */
size_t store_whole_frames(const char *at, size_t len, size_t max);

#endif
