/*
 * The messages between confluent and its leader: eight bytes of length, big endian, then a msgpack map. Length 0 is a
 * receipt or a keepalive. The rest of the bridge sees them as JSON.
 */
#ifndef BRIDGE_PACK_H
#define BRIDGE_PACK_H

#include <stddef.h>

#include "base/buf.h"
#include "wire/json.h"

#define PACK_HEADER 8
/* Of a message from confluent. */
#define PACK_MAX ((size_t)32 << 20)
/* Takes the place of a NUL, and of a byte that is not part of a UTF-8 character. It is a control character, so no name or
 * secret that has it is accepted. */
#define PACK_SUBSTITUTE '\x1a'

struct confluent_keys;

/* Appends the message with its header. A member `cryptpass`, "SALT!HASH" in base64, becomes two byte strings.
 * With `keys`, the nodes' `secret.*` are encrypted as every confluent does it. For version 3 that takes longer than all the rest
 * of a new node, and each node has a copy of its groups' secrets. */
[[nodiscard]] int pack_put(struct buf *b, const json *message, const struct confluent_keys *keys);
/* Consumes a message. 1: *ret is the message, or NULL for length 0; 0: more bytes are needed; else an error, which is final
 * for the connection. A member of the map that JSON can't hold is null, and a call that is nested too deeply has only its
 * `xid`: it can still be answered. */
[[nodiscard]] int pack_take(struct buf *received, json **ret, struct err *err);

#endif
