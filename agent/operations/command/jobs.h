/*
 * struct jobs: asks the confluents of some members for their running jobs: firmware updates, media uploads, downloads of
 * support data, and imports of operating systems. A job lives in the memory of one confluent. It ends with that process, and
 * its client loses it when the node gets another manager.
 *
 * The requests are those of a client who may only read (hardware/backend.h), so members of former releases answer them, too.
 * None of them reaches a BMC.
 *
 * A member that is offline, or has no confluent in service, counts as idle: it must be possible to drain a broken server.
 */
#ifndef COMMAND_JOBS_H
#define COMMAND_JOBS_H

#include <stddef.h>

struct command;
struct jobs;

enum jobs_scope {
	JOBS_OF_NODES, /* those that a move would disturb */
	JOBS_ALL,
};

/* busy: a sentence that names the jobs, or says why they are not known; NULL: there are none. Called once, from the loop. It
 * may free the jobs, and `busy` with them. */
typedef void jobs_fn(const char *busy, void *arg);

/* Copies the names. The command must have `ends_with_member`, and free the result when it ends. */
struct jobs *jobs_new(const struct command *cmd, const char *const *members, size_t n,
	enum jobs_scope scope, jobs_fn *done, void *arg);
/* NULL is fine. */
void jobs_free(struct jobs *jobs);

#endif
