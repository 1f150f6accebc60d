/* Confluent can hold any value in an attribute, the collective only strings. Its writes and its dumps get the same ones. */
#ifndef WIRE_PLAIN_H
#define WIRE_PLAIN_H

#include "base/buf.h"
#include "wire/json.h"

/* Appends the value as confluent's nodeattrib shows it, and as JSON where that has no form for it. */
[[nodiscard]] int plain_print(const json *value, struct buf *b);

#endif
