/*
 * What dump and restore share.
 */
#ifndef CLI_BACKUP_H
#define CLI_BACKUP_H

#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

/* Reads the password from the first line of the file that --password-file names ("-": standard input), or asks for
 * it. twice: asks two times, until both answers are the same. *ret is new; free it with secret_free(). */
[[nodiscard]] int backup_password(struct call *call, bool twice, char **ret, struct err *err);
/* Writes a dump without keys that is marked with DUMP_EXACT. Prints only errors, and returns the exit status.
 * nodes: the names of the only nodes in it; NULL: all. */
int dump_before_restore(struct call *call, const char *folder, const json *nodes);
/* The same of the whole database. It needs no quorum, and prints nothing. ret_revision may be NULL. */
[[nodiscard]] int dump_exact(
	struct call *call, const char *folder, int64_t *ret_revision, struct err *err);

struct dump_standalone {
	/* From confluent's own database; each may be NULL. */
	const char *own_key;	  /* the "cryptkey" of its keys.json */
	const json *own_globals;  /* its globals.json */
	const json *own_accounts; /* its main.json, if its users may never have been imported */
	/* The results. */
	json *notes; /* lines about what differs from the collective's database */
	json *roles; /* by the path of an account, the role that has become Stub */
};

/* Writes the dump from which `hardware disable` makes confluent's database. It needs no quorum, and prints nothing. */
[[nodiscard]] int dump_for_standalone(
	struct call *call, const char *folder, struct dump_standalone *standalone, struct err *err);
void dump_standalone_done(struct dump_standalone *standalone);

#endif
