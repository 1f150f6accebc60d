/*
 * The data of etcd on this server that a rescue could restore, and how new they are: the database in the data folder, the
 * snapshots, and the databases in archived data folders.
 *
 * Each revision is read from the file itself, so it does not matter whether etcd runs, and no answer can be outdated.
 * Revisions can only be compared within one etcd cluster, because a rescue or a migration starts another history. A file
 * belongs to the present cluster if it lists one of that cluster's members.
 *
 * The folder may have files of another collective, such as the one that a newly installed server has founded before it got
 * its bundle back. So a file only counts if a rescue on this server would accept it (peers/source_check.h).
 */
#ifndef PEERS_SOURCES_H
#define PEERS_SOURCES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "peers/peers.h"

#define SOURCE_DATABASE "member/snap/db" /* in a data folder of etcd */
#define SOURCE_OWN	"data/" SOURCE_DATABASE

struct identity;
struct worker;
struct worker_job;

struct source {
	char file[PEERS_FILE_MAX]; /* in paths.etcd_dir */
	int64_t size;
	int64_t at;	  /* seconds since 1970, from its name; 0: the name has no time */
	int64_t revision; /* 0: it is empty or damaged */
	bool former;	  /* it is from another etcd cluster */
	int refusal;	  /* the error of source_check_now(); 0: none, or it was not checked */
};

struct sources_config {
	struct worker *worker;
	const char *etcd_dir;
	const struct identity *identity; /* NULL: snapshots and archived data are left out */
	/* A check reads the whole file. Without this flag, files that could not be recommended anyway are not checked. */
	bool check_all;
};

/* at: the snapshots and archived data, the newest first. The arguments are valid during the call. */
typedef void sources_fn(int rc, const char *why, const struct peers_state *state,
	const struct source *at, size_t n, void *arg);
/* Completes a copy of `state` with what is on the disk. The result is for worker_forget(). */
struct worker_job *sources_read(const struct sources_config *config,
	const struct peers_state *state, sources_fn *done, void *arg);

/* Opens a file in etcd_dir for reading, and returns the descriptor. It follows no link: the folder belongs to the user of
 * etcd, who must not get at the files of others. Blocks on the disk. */
[[nodiscard]] int source_open(const char *etcd_dir, const char *file, struct err *err);

#endif
