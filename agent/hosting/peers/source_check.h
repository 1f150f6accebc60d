/*
 * Checks a snapshot or a database of etcd before a rescue relies on it: it can be read to its end, it has this collective,
 * and this server is a member in it. Otherwise the new etcd would run, but nobody could use it.
 */
#ifndef PEERS_SOURCE_CHECK_H
#define PEERS_SOURCE_CHECK_H

#include <stdint.h>

#include "base/err.h"

struct identity;
struct source_owner;
struct worker;
struct worker_job;

struct source_facts {
	int64_t revision, size;
	uint64_t cluster_id; /* of the etcd that has written it; 0: unknown */
	bool hashed;	     /* the file ends with a hash, which etcd's program checks */
};

/* facts: only valid if rc is 0. why names the file. Called once, from the loop. */
typedef void source_check_fn(int rc, const char *why, const struct source_facts *facts, void *arg);

struct source_check_config {
	struct worker *worker;
	const struct identity *identity;
	const char *prefix; /* of the collective's keys */
	const char *folder; /* paths.etcd_dir */
	/* In the folder. Unless it is in the data folder, it gets the folder's owner, so that the user of etcd can read it. */
	const char *file;
	int64_t revision; /* that it must have at least */
	source_check_fn *done;
	void *arg;
};

/* Copies the strings and the identity. The job is only for worker_forget(), and is gone after done. */
struct worker_job *source_check(const struct source_check_config *config);

/* Copies the name and the keys that a file has to match, because only the loop may use the identity. */
struct source_owner *source_owner_new(const struct identity *identity, const char *prefix);
/* NULL is fine. */
void source_owner_free(struct source_owner *owner);

/* The same check, which changes nothing. -EXDEV: the file is of another collective. -ENOKEY: it needs another collective key.
 * -EPERM: this server is not a member in it. Reads the whole file, so call it on a worker. */
[[nodiscard]] int source_check_now(const struct source_owner *owner, const char *folder,
	const char *file, struct source_facts *ret, struct err *err);

#endif
