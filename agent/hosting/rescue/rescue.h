/*
 * struct rescue: replaces the collective's own etcd, after the majority of its voters was lost for good, by a new one that
 * has only this server. The administrator has decided that; the agent never does.
 *
 * 1. The snapshot, or else the database of this server's etcd, is checked (peers/source_check.h).
 * 2. The plan is written to cfg/rescue. From now on the rescue is carried through, also if the agent is started again.
 * 3. etcd is stopped, and its data folder renamed. The data are restored beside it, as another cluster: the epoch of the
 *    bundle is raised, and is part of the token that etcd makes its cluster id from. The lost members have the former id,
 *    so they are no danger when they return.
 * 4. The restored database is checked like its source, and must not be older.
 * 5. If the data are older (rescue_plan_is_older()), etcd is started at a loopback address that no member knows, and their
 *    deployment state is corrected (copy/recovery.h). So no confluent ever gets a node as it was armed in them.
 * 6. etcd is started at its address. When it takes writes, the bundle with the new epoch is written, and the plan
 *    removed.
 *
 * If the data can't be restored, fail the check, or the lost servers are back before the new etcd takes writes, everything becomes as it
 * was. If etcd can't be started afterwards, or the correction gives up, `waits` reports that. The step is tried again
 * and again, until it works, another snapshot is restored, or another member's rescue has been completed.
 */
#ifndef RESCUE_RESCUE_H
#define RESCUE_RESCUE_H

#include "base/err.h"
#include "identity/runtime.h"
#include "wire/json.h"

struct bundle;
struct local_etcd;
struct member;
struct rescue;

struct rescue_config {
	const struct runtime *rt;
	struct member *member;	  /* its prefix and its cache are used */
	struct local_etcd *local; /* nobody else may use it meanwhile */
	/* At which the new etcd listens, new; that of a plan counts before. */
	char *(*address)(void *arg);
	const char *
		file; /* to restore, in paths.etcd_dir; NULL: what this server's etcd has, or the plan */
	const char *
		actor; /* for the history, unless the plan has one; must outlive the rescue; NULL: unknown */
	int64_t newest; /* see survey_known(); that of a plan counts, too */
	json *notes;	/* see recovery_config */
	/* False: the others may know of a later etcd, which ends the rescue. */
	bool (*may_begin)(void *arg);
	/* Why it must not go on, because there is nothing to rescue any more; NULL: it may. own: where the new etcd runs; NULL: it
	 * does not yet. */
	const char *(*obstacle)(const char *own, void *arg);
	/* rc 0: the new bundle is on disk, and the membership has to be started again with it. rc < 0: everything is as it
	 * was. Called once, from the loop; free the rescue then. */
	void (*done)(int rc, const char *why, void *arg);
	/* A step fails, and is tried again. why says what was done so far. Called once at most. */
	void (*waits)(const char *why, void *arg);
	void *arg;
};

/* Copies the texts. */
struct rescue *rescue_new(const struct rescue_config *config);
/* The plan stays, and so the next rescue goes on. NULL is fine. */
void rescue_free(struct rescue *rescue);
/* What it does or waits for, for the administrator. */
const char *rescue_step(const struct rescue *rescue);
/* A rescue of this collective was interrupted: make another one without `file`. */
bool rescue_is_planned(const struct conf *conf, const struct bundle *bundle);

#endif
