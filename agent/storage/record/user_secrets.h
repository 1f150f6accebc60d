/*
 * The secrets in the record of a user, such as `secret.apikey`, which signs the user's tokens.
 *
 * A user revokes a secret by removing or replacing it, and no way back may undo that. Restore, undo and the recovery after a
 * rescue therefore write a former record with the present secrets. A deleted user has no present secrets, so each
 * revocation also writes the key revoked/NAME, which outlasts the user.
 */
#ifndef RECORD_USER_SECRETS_H
#define RECORD_USER_SECRETS_H

#include "wire/json.h"

struct bundle;

/* Returns the key that a revocation writes, relative to the prefix. The caller frees it. */
char *user_secrets_revoked_key(const char *user);
/* Returns the names of the secrets of `former` that `present` lacks, or has with another value. Either record may be NULL.
 * The caller frees the array. */
json *user_secrets_revoked(const json *former, const json *present);
/* Gives the record the secrets of `present`, and no others. NULL has none. */
void user_secrets_keep(json *record, const json *present);
/* The same for two sealed values of this key in etcd; `present` may be NULL. Returns the new sealed value, which the caller frees.
 * NULL: the secrets are the same, or a value can't be decrypted. *ret_revoked: a secret was removed or replaced. */
char *user_secrets_keep_sealed(const struct bundle *bundle, const char *key, const char *former,
	const char *present, bool *ret_revoked);

#endif
