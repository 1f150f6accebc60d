/*
 * Confluent stores each membership twice, in "groups" of the node and in "nodes" of the group, and the two can disagree.
 * Its noderanges use the group's list, whereas the collective stores only the node's.
 */
#ifndef CLI_RESTORE_GROUPS_H
#define CLI_RESTORE_GROUPS_H

#include "wire/json.h"

/* Changes the contents of a main.json so that each group keeps the nodes that it lists. A group without a list has the
 * nodes that list it. Appends notes to the array. */
void restore_groups_reconcile(json *dump, json *notes);

#endif
