/*
 * The conditions for an automatic change of a node's manager. They cover every key that determines
 * the node's present manager and candidates, so that a simultaneous change by an administrator
 * wins:
 *
 * - the node's own collective.manager; revision 0 if it has none. If the node has the key, it also
 *   proves that the node exists.
 * - if the manager is inherited: the node's `groups`, and collective.manager of each of its groups
 *   up to the one that provides the value; if none does, of all groups. For groups that have the
 *   key also their `noderange`, which tells whether the group exists and passes on its attributes.
 * - the same keys for collective.managercandidates.
 *
 * A transaction has room for some hundred conditions. So for a node in more than MOVE_GROUPS_MAX groups, only the groups that
 * provide a value are compared by themselves. One more condition says that nothing was written to any group.
 *
 * Attributes that an expression refers to, and groups that a noderange names, are not covered: a
 * change of those at the same moment has the same effect as one a moment later.
 */
#ifndef PLAN_MOVE_H
#define PLAN_MOVE_H

#include <stddef.h>
#include <stdint.h>

#include "model/db.h"

struct plan_compare;

#define MOVE_GROUPS_MAX	  16
#define MOVE_COMPARES_MAX (3 + 3 * MOVE_GROUPS_MAX)

/* Calls fn with each condition (PLAN_MOD or PLAN_UNCHANGED of plan/plan.h); the keys are relative to the prefix and
 * valid during the call only. The conditions on the node's own keys come first, and no key comes
 * twice. Several nodes may share conditions on groups, so a transaction with several moves should
 * leave out repeated ones. */
void move_compares(const struct db *db, uint32_t node,
	void (*fn)(const struct plan_compare *compare, void *arg), void *arg);

#endif
