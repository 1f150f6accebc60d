/*
 * Confluent stores each membership twice, in "groups" of the node and in "nodes" of the group, and the two can disagree.
 * Its noderanges use the group's list, whereas the collective stores only the node's.
 */
#ifndef CLI_RESTORE_GROUPS_H
#define CLI_RESTORE_GROUPS_H

#include "wire/json.h"

/* An optional member of a node, with all that it inherits in confluent: for each attribute the name of the group that has
 * the item, or the item itself. With it the node keeps exactly these values. */
#define RESTORE_INHERITED "_inherited"

/* Changes the contents of a main.json so that each group keeps the nodes that it lists. A group without a list has the
 * nodes that list it. The groups lose their lists. Appends notes to the array. */
void restore_groups_reconcile(json *dump, json *notes);

#endif
