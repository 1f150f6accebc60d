/*
 * Turns a write that confluent asks its leader for into requests for the agent's socket, where it is checked like any other
 * change. Confluent can change nodes, groups, users and user groups, and nothing else.
 */
#ifndef BRIDGE_TRANSLATE_H
#define BRIDGE_TRANSLATE_H

#include "base/err.h"
#include "wire/json.h"

struct mirror;

struct translation {
	json *requests; /* an array; wipe it */
	json *needs; /* what it changes, as in bridge/message.h; NULL: a group, or many nodes. Free it */
	bool everywhere; /* the next request that depends on this write may go to another member */
};

/* member: the name of this one. -EINVAL with a text for confluent's client. */
[[nodiscard]] int translate(const json *call, const char *member, const struct mirror *mirror,
	struct translation *ret, struct err *err);

#endif
