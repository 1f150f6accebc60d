/*
 * The sentence of an entry of history, for the command and for the agent's page. It is made from the entry as the
 * operation `history` sends it, which may come from an agent of another release.
 */
#ifndef WIRE_HISTORY_SENTENCE_H
#define WIRE_HISTORY_SENTENCE_H

#include "wire/json.h"

/* What `collective history` prints after the kind, such as "mgt3 was deleted by root on mgt1". New. It quotes what
 * users have typed: escape it for the medium. */
char *history_sentence(const json *entry);

#endif
