/*
 * The part of `collective show -v` about hooks.
 */
#ifndef CLI_SHOW_HOOKS_H
#define CLI_SHOW_HOOKS_H

#include "cli/frame/output.h"
#include "wire/json.h"

/* hooks: the answer's "hooks"; if it is no object, nothing is written. */
void show_hooks(struct output *w, const json *hooks);

#endif
