/*
 * struct restore_upload: sends the nodes, groups, users and UUID of a backup to the agent, which checks all of them before it writes
 * anything (the operation `restore`).
 */
#ifndef CLI_RESTORE_UPLOAD_H
#define CLI_RESTORE_UPLOAD_H

#include <stddef.h>
#include <stdint.h>

#include "cli/frame/verb.h"
#include "wire/json.h"

struct restore_files;

struct restore_upload {
	struct call *call;
	const struct restore_files *files;
	const char *mode; /* "empty", "merge", "replace", "present" or "add" */
	bool without_secrets;
	bool dry_run;
	bool offers_copy; /* the agent answers "needs_copy" instead of overwriting or deleting */
	bool offline;	  /* a dry run without the agent, as if the collective had no nodes */
	bool may_refuse;  /* an answer with "problems" is returned, not printed */
	/* For the nodes that have none in the backup, unless their candidates exclude it. NULL: they get none. */
	const char *manager;
	const json *managed_elsewhere; /* an object with the nodes that do not get it */
	bool preview, keep_managers;
	const char *only;
	const json *deletes; /* the number of deletions that was confirmed; NULL: any */
	int64_t revision;    /* if the database is newer, the agent answers "outdated"; 0: any */
	/* Set by restore_upload(). */
	json *changes;	  /* of a preview */
	json *answer;	  /* while it is read */
	size_t unmanaged; /* nodes that did not get the manager because of their candidates */
	json *requests;	  /* offline: so far */
	char *password;	  /* is asked for once */
	char *session;
	json *objects; /* of the next request */
	size_t bytes;
	size_t sent; /* objects */
};

/* Prints what is wrong with the files, and what is left out. CLI_FAILED: they can't be restored. */
int restore_check_files(struct call *call, const struct restore_files *files);
/* CLI_OK: *ret_answer is what the agent says about the whole backup, new. CLI_FAILED: the error was printed. May be
 * called again, with another mode. */
int restore_upload(struct restore_upload *u, json **ret_answer);
/* The same for a snapshot of etcd, which the agent reads itself; the files have only keys. fd: the open file; -1: it is
 * in the agent's folder of snapshots. */
int restore_upload_snapshot(struct restore_upload *u, const char *name, int fd, json **ret_answer);
void restore_upload_done(struct restore_upload *u);
/* Prints a list of texts in the answer, which has at most the first ones, and the number of others in "more". */
void restore_print_list(struct call *call, const json *answer, const char *name);

#endif
