/*
 * struct migration_target: the etcd that a collective moves to, until the move is decided.
 *
 * It must have no keys below the prefix. The key etcd/origin says which migration fills it: so what an interrupted one has left
 * there is taken over by the next one, and nothing else is ever changed.
 */
#ifndef MIGRATION_MIGRATION_TARGET_H
#define MIGRATION_MIGRATION_TARGET_H

#include "base/err.h"
#include "base/usec.h"
#include "identity/runtime.h"
#include "migration/transfer.h"

struct bundle;
struct history_entry;
struct migration_target;

struct migration_target_config {
	const struct runtime *rt;
	const struct conf *conf;     /* with the options for this etcd, as far as they count */
	const struct bundle *bundle; /* for this etcd; must outlive the target, like conf */
	const char *id;		     /* random, of this migration */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

[[nodiscard]] int migration_target_new(struct migration_target **ret,
	const struct migration_target_config *config, struct err *err);
/* What was written stays. NULL is fine. */
void migration_target_free(struct migration_target *target);

/* Each ends with `done`, from the loop. */
void migration_target_prepare(struct migration_target *target);
/* Adds the entry, which must outlive the target. A later transfer removes it again. */
void migration_target_record(struct migration_target *target, const struct history_entry *entry);
/* Removes what this migration has written. An operation under way is given up. allowance: the time that etcd may
 * need for all keys. */
void migration_target_clear(struct migration_target *target, usec_t allowance);

struct etcd *migration_target_etcd(struct migration_target *target);
/* Holds from the preparation until the keys are removed or taken over. */
struct transfer_guard migration_target_guard(const struct migration_target *target);
const char *migration_target_prefix(const struct migration_target *target);

#endif
