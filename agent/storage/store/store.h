/*
 * The copy of the collective's keys on this member's disk (LMDB), so that a restart asks etcd only for what
 * has changed since.
 *
 * All functions block on the disk and log nothing: call them on the disk worker, never on the loop, and one at
 * a time for a folder.
 *
 * Reading: store_load() at the start, before anything is written. Writing: store_begin() creates a new file
 * beside the published one, and store_apply() fills it piece by piece. The first piece with a mark completes the
 * new file, which then replaces the published one. After that each store_apply() commits changes together with
 * the mark that they lead to. No run writes into a file that it did not create itself, for LMDB trusts what it
 * finds in there.
 *
 * Durability. A file is synced when it is published, and after that with each commit, so a power cut undoes none: members
 * drop former keys by the revision on disk, and after a rescue the file may be the only copy of a change. The mark has the
 * revision from which etcd has to be asked.
 *
 * Errors: when the disk is full or fails, the published file stays at the last commit that succeeded. Close the
 * store; only a new file with all keys can replace the published one.
 */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"

struct store;

#define STORE_FOLDER "copy" /* in the state folder */
#define STORE_ID_MAX 64

/* Which collective, which etcd and which revision the keys belong to. */
struct store_mark {
	char collective_id[STORE_ID_MAX];
	uint64_t cluster_id; /* etcd's */
	uint64_t raft_term;
	int64_t revision; /* the keys are those below the prefix at this revision */
	usec_t wall;	  /* CLOCK_REALTIME: when the copy was known to be current */
};

struct store_kv {
	const char *key; /* relative to the prefix */
	size_t key_len;
	const char *value;
	size_t value_len;
	int64_t create_revision, mod_revision;
	int64_t lease;
};

/* Called with each key; kv is valid during the call. A negative errno ends the reading. */
typedef int store_kv_fn(const struct store_kv *kv, void *arg);

/* Reads the published file. Use nothing that fn was given before the result is 0: only then the whole file is
 * known to be what was written. fn NULL: only the mark is read. After an interrupted load, a child process calls fn first.
 * -ENOENT: there is no copy. -EBADMSG: the copy is damaged or another collective's. A damaged file can end the process, but only once. */
[[nodiscard]] int store_load(const char *folder, const char *collective_id, store_kv_fn *fn,
	void *arg, struct store_mark *ret, struct err *err);

/* True: the file begins like a copy. */
bool store_is_file(int fd);
/* store_load() for a file that store_save() has made, of any collective. Damage does not end the process. */
[[nodiscard]] int store_load_saved(
	int fd, store_kv_fn *fn, void *arg, struct store_mark *ret, struct err *err);

/* Creates the folder if it is missing, and a new file in it. */
[[nodiscard]] int store_begin(struct store **ret, const char *folder, struct err *err);
/* Applies changes (frames, see store/pack.h) in one transaction. mark NULL: more changes will follow before the
 * file can be published. */
[[nodiscard]] int store_apply(struct store *store, const void *changes, size_t len,
	const struct store_mark *mark, struct err *err);
/* Removes the file unless it was published. NULL is fine. */
void store_close(struct store *store);

DEFINE_CLEANUP(struct store *, store_close)

/* Moves the published file, if there is one, to another path in its folder. That needs no free space. */
[[nodiscard]] int store_save(const char *folder, const char *path, struct err *err);
/* How many bytes can still be written to the folder's file system; 0 also if that is unknown. */
uint64_t store_room(const char *folder);

#endif
