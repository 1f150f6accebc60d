/*
 * Gathers the facts about etcd's members for core/stopping.h. A member of an external etcd counts as running on the server of
 * a member if it has that member's name or address.
 */
#ifndef COMMAND_STOP_VOTERS_H
#define COMMAND_STOP_VOTERS_H

#include <stddef.h>

#include "core/stopping.h"

struct command_env;
struct etcd_health;

/* From a table that was polled just now. names: the members that are to be stopped. */
void stop_voters_gather(const struct command_env *env, const struct etcd_health *table,
	const char *const *names, size_t n, struct stopping_etcd *ret);
/* From the agent's own table, at once. -EBUSY: it is known that quorum would be lost without these members. */
int stop_voters_check(const struct command_env *env, const char *const *names, size_t n,
	struct err *err) MUST_CHECK;

#endif
