/*
 * The agent's first message to the bridge, with the two secrets that it reads from the agent's folder: confluent's master
 * key (bridge/enabled.h), and the certificate and key of confluent's leader. The latter are made when they are missing, and
 * never renewed: confluent knows its leader by the hash of the whole certificate.
 */
#ifndef FOLLOW_HELLO_H
#define FOLLOW_HELLO_H

#include "base/err.h"
#include "wire/json.h"

/* Reads a file with a master key. secret_free() *ret. */
[[nodiscard]] int hello_read_key(char **ret, const char *folder, const char *name, struct err *err);
/* Wipe *ret. */
[[nodiscard]] int hello_read(json **ret, const char *folder, const char *member, struct err *err);

#endif
