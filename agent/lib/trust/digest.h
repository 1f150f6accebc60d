/*
 * struct digest: the SHA-256 of data that come piece by piece, such as a file.
 */
#ifndef TRUST_DIGEST_H
#define TRUST_DIGEST_H

#include <stddef.h>

#include "trust/kdf.h"

struct digest;

struct digest *digest_new(void);
void digest_add(struct digest *digest, const void *data, size_t len);
/* In lower-case hexadecimal; nothing can be added afterwards. An empty text if libcrypto has failed. */
void digest_end(struct digest *digest, char ret[KDF_SHA256_LEN + 1]);
/* NULL is fine. */
void digest_free(struct digest *digest);

#endif
