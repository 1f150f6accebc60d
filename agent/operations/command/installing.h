/*
 * What the stop of a member would do to nodes that boot or install from it. A member that is offline has no such nodes.
 */
#ifndef COMMAND_INSTALLING_H
#define COMMAND_INSTALLING_H

#include <stddef.h>

#include "wire/json.h"

struct command;

/* Returns a sentence that names the nodes that are installing from these members; the caller frees it. NULL: none is.
 * Adds the way to give them up to the array `notes`. */
char *installing_describe(
	const struct command *cmd, const char *const *members, size_t n, json *notes);
/* True: the member deploys, and has been offering a boot to some node. Confluent does not report who has taken an offer. */
bool installing_may_begin(const struct command *cmd, const char *member);

#endif
