/*
 * The option cipher_list in the section [security] of confluent's service.cfg. The bridge ends the TLS of remote commands
 * in confluent's place, so it has to apply the option, too.
 */
#ifndef BRIDGE_CIPHERS_H
#define BRIDGE_CIPHERS_H

#include "base/err.h"

struct tls;

/* Restricts a server's session to the list in confluent's folder, or to confluent's default. The file is read for each
 * connection, as confluent does. Fails if the file is unreadable or the list is invalid. */
[[nodiscard]] int ciphers_apply(struct tls *tls, const char *folder, struct err *err);

#endif
