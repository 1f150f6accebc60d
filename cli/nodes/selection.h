/*
 * struct selection: the attributes that the user has asked for, as words on the command line. It selects attributes
 * of an answer, and finds words that matched nothing.
 *
 * Words are matched as in upstream's tools: they are shell patterns (*, ?, [seq], [!seq]), case does not matter,
 * and a word also matches the names below it (location matches location.u). "hm" at the beginning of a word stands
 * for "hardwaremanagement", and bmc, bmcuser, bmcpass, switchuser and switchpass are short for longer names.
 */
#ifndef CLI_SELECTION_H
#define CLI_SELECTION_H

#include <stdio.h>

#include "base/macros.h"
#include "wire/json.h"

struct selection;

/* Copies the words. Without words, every attribute is selected. */
struct selection *selection_new(char *const *words, int count);
/* NULL is fine. */
void selection_free(struct selection *selection);

/* Call it for each node or group in the answer: selection_complete() will report it if a word matches none of its
 * attributes. */
void selection_expect(struct selection *selection, const char *object);
/* True: the attribute is selected. Remembers for selection_complete() which words have matched. */
bool selection_wanted(struct selection *selection, const char *object, const char *attribute);
/* Call it after the answer: prints which words matched nothing, as upstream does. True: there were none. */
bool selection_complete(struct selection *selection, FILE *err);
/* Parameters that make the agent send fewer attributes: {"attributes":[…]}, see docs/reference/protocol.md. The agent's
 * matching is slightly different, so the answer must still be filtered with selection_wanted(). id.index is always
 * included: every node has it, so nodes without a selected attribute appear in the answer, too. NULL: the words
 * can't be sent, and the agent sends everything. */
json *selection_parameters(const struct selection *selection);

#endif
