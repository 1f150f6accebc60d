/*
 * Names of members, nodes and groups.
 *
 * A member has its host's name: 1 to 63 letters, digits, '.', '-' and '_', the first and last one a
 * letter or digit. Such a name is safe in an etcd key, a file name, a certificate, a noderange and
 * a token, where '@' ends it.
 *
 * Nodes and groups: up to 255 letters, digits, '-', '_' and '.', the first one neither '-' nor '.'.
 */
#ifndef BASE_NAME_H
#define BASE_NAME_H

#include <stddef.h>

#include "base/err.h"

#define NAME_MAX_LEN	63
#define NAME_OBJECT_MAX 255

bool name_valid(const char *name);
/* -EINVAL: the text quotes the name, control characters replaced, and states the rule. */
int name_check(const char *name, struct err *err);

bool name_object_valid(const char *name);
/* The same for a node or a group; kind is "node" or "group". */
[[nodiscard]] int name_object_check(const char *name, const char *kind, struct err *err);

/* Finds the known name that is most similar to a mistyped one. Set *best to NAME_FAR, then call the
 * function for each known name. True: this name is more similar than all before it; *best is then
 * the number of letters to change, add or remove. */
#define NAME_FAR 3
bool name_nearer(const char *typed, const char *name, size_t *best);

#endif
