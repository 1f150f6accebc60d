/*
 * Checks a snapshot or a database of etcd before a rescue relies on it: it can be read to its end, it has this collective,
 * and this server is a member in it. Otherwise the new etcd would run, but nobody could use it.
 */
#ifndef RESCUE_SOURCE_CHECK_H
#define RESCUE_SOURCE_CHECK_H

#include <stdbool.h>
#include <stdint.h>

struct identity;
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
	const struct identity *identity; /* must live until done */
	const char *prefix;		 /* of the collective's keys */
	const char *folder;		 /* paths.etcd_dir */
	/* In the folder. Unless it is in the data folder, it gets the folder's owner, so that the user of etcd can read it. */
	const char *file;
	int64_t revision; /* that it must have at least */
	source_check_fn *done;
	void *arg;
};

/* Copies the strings. The job is only for worker_forget(), and is gone after done. */
struct worker_job *source_check(const struct source_check_config *config);

#endif
