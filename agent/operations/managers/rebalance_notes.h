/*
 * What a rebalancing leaves undone, as sentences with their remedies: members that stay without nodes, and nodes that
 * stay without a manager.
 */
#ifndef COMMAND_REBALANCE_NOTES_H
#define COMMAND_REBALANCE_NOTES_H

#include <stdbool.h>
#include <stddef.h>

#include "wire/json.h"

struct node_scan;

/* A new list of strings. scan: is complete, and has the option `named`, and `assign` or else `balance`. max: the
 * most moves that are made. */
json *rebalance_notes(const struct node_scan *scan, bool assign, size_t max);

#endif
