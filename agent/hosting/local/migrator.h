/*
 * struct migrator: the agent's part in a migration to another etcd (migration/migration.h).
 *
 * On the server that carries it out: starts etcd there, or reads collective.conf anew, then migrates.
 *
 * On every member: reads in etcd/moved that the collective has left this etcd, and starts the membership again with the bundle
 * that is there. What an interrupted migration of this server has left is removed: its key, and an etcd that is not that of the collective. The
 * members' own etcd is ended only when all of them have left it, or after a while.
 */
#ifndef LOCAL_MIGRATOR_H
#define LOCAL_MIGRATOR_H

#include <stddef.h>

#include "base/err.h"

struct local_env;
struct builtin_etcd;
struct migrator;
struct peering;

struct migrator_ops {
	void (*progress)(const char *doing, size_t keys, void *arg);
	/* Called once, from the loop. 0: this member works with the new etcd. -EINPROGRESS: the collective has
	 * moved, or may have. After other errors it goes on with the present etcd. */
	void (*done)(int rc, const char *why, void *arg);
};

struct migrator *migrator_new(
	const struct local_env *env, struct builtin_etcd *etcd, struct peering *peering);
/* NULL is fine. */
void migrator_free(struct migrator *m);

/* Call these when the membership has begun, after any change of its state, and before it ends. */
void migrator_attach(struct migrator *m);
void migrator_changed(struct migrator *m);
void migrator_detach(struct migrator *m);

/* own: to an etcd of the collective's own, which begins on this server; otherwise to the one in etcd.* of collective.conf.
 * actor: for the history. The member must have quorum. ops must outlive the migration. An error: nothing has begun. */
[[nodiscard]] int migrator_begin(struct migrator *m, bool own, const char *actor,
	const struct migrator_ops *ops, void *arg, struct err *err);
/* Stops the migration that this server carries out. True: there was one, and it will not move the collective. */
bool migrator_stop(struct migrator *m, const char *why);
/* Nothing is called for arg any more. The migration is given up, unless it is too late. */
void migrator_give_up(struct migrator *m, const void *arg);

#endif
