/*
 * The other side of a TLS connection of the bridge. Any local user can connect to the bridge's addresses, or listen at
 * confluent's port, so only its certificate shows that it is this server's confluent.
 */
#ifndef BRIDGE_PEER_H
#define BRIDGE_PEER_H

#include "base/buf.h"
#include "base/err.h"

#define PEER_CERTIFICATE_MAX ((size_t)64 << 10)

struct stream;

/* Appends it in DER. */
[[nodiscard]] int peer_add_certificate(struct stream *stream, struct buf *der, struct err *err);
/* 0: it has the certificate in confluent's folder. */
[[nodiscard]] int peer_check(const char *folder, struct stream *stream, struct err *err);

#endif
