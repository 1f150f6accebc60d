/*
 * struct startup: the part of the agent's start that the files on this server can make fail. The agent runs it before it creates
 * its modules, and a member rehearses it while it runs (status/next_start.h). A file without which a module can't start
 * is loaded here first, so that both fail for the same reasons.
 *
 * A rehearsal creates and locks nothing, and does not log: it may run on any thread. Both block on the disk.
 */
#ifndef STATUS_STARTUP_H
#define STATUS_STARTUP_H

#include "base/err.h"

/* What has to be repaired after a failure. */
enum startup_subject { STARTUP_CONF, STARTUP_IDENTITY, STARTUP_FILE };

struct startup {
	struct conf *conf;
	bool rehearsal;
	/* Completes interrupted changes of the files, once the state folder is locked. NULL in a rehearsal. */
	int (*recover)(struct conf *conf, struct err *err);

	/* The results, which the caller may take. */
	struct state *state; /* NULL in a rehearsal */
	/* If the caller sets it, paths.config_dir is not read again. */
	struct identity *identity;
	char *warning;	       /* about its certificate; NULL: none */
	struct etcdconf *etcd; /* NULL unless it is a member with an external etcd */
	enum startup_subject subject;
};

[[nodiscard]] int startup_run(struct startup *s, struct err *err);
/* Frees the results. */
void startup_done(struct startup *s);

#endif
