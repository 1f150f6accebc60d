/*
 * struct keyset: the keys that open the sealed values of a collective (trust/seal.h). A backup of
 * the database contains them, so that it can be restored in another collective.
 *
 * The keyset has the seal keys, not the collective keys that they are derived from. Therefore a
 * backup with its password reveals the secrets, but does not allow anybody to admit members or to
 * act as one.
 *
 * Its text has one of these forms:
 *     *unencrypted:BASE64          readable by anybody
 *     SALT!NONCE!SEALED!ROUNDS     protected by a password; ROUNDS is a number
 * PBKDF2-HMAC-SHA256 (RFC 8018) with a random salt derives the key for AES-256-GCM from the
 * password. A fixed label, the collective id, the salt and the number of rounds are authenticated
 * as well. The contents are, for each key, four bytes of its id and 32 bytes of the key.
 */
#ifndef TRUST_KEYSET_H
#define TRUST_KEYSET_H

#include <stddef.h>

#include "base/err.h"
#include "trust/bundle.h"
#include "trust/seal.h"

#define KEYSET_KEYS_MAX	    16
#define KEYSET_TEXT_MAX	    1024
#define KEYSET_PASSWORD_MAX 1024
/* Rounds of PBKDF2 that are written (0.2 s of computing) and that are accepted (at most some
 * seconds). */
#define KEYSET_ROUNDS	  600000
#define KEYSET_ROUNDS_MIN 200000
#define KEYSET_ROUNDS_MAX 10000000

struct keyset;

/* The seal keys of all collective keys in the bundle, held ones included. */
[[nodiscard]] int keyset_of_bundle(
	const struct bundle *bundle, struct keyset **ret, struct err *err);
/* Appends the keys of `more` that the set lacks, as far as there is room, if both are of one collective. */
void keyset_add(struct keyset *set, const struct keyset *more);
/* id: as seal_key_id() gives it. */
bool keyset_has(const struct keyset *set, const char *id);
/* Wipes and frees; NULL is fine. */
void keyset_free(struct keyset *set);

/* Returns the text of the keyset, which the caller wipes and frees. password NULL: unencrypted.
 * Call it on a worker thread, because PBKDF2 takes long. */
[[nodiscard]] int keyset_lock(
	const struct keyset *set, const char *password, char **ret_text, struct err *err);
/* Reads the text of a keyset; call it on a worker thread, too. An unneeded password is ignored.
 * -EACCES: the password is wrong or missing, or the keys are those of another collective. -EINVAL:
 * the text is in neither form. */
[[nodiscard]] int keyset_unlock(const char *collective, const char *text, const char *password,
	struct keyset **ret, struct err *err);

/* As seal_open(), but with these keys. */
[[nodiscard]] int keyset_open(const struct keyset *set, const char *etcd_key, const char *text,
	size_t len, char **ret, size_t *ret_len, struct err *err);

DEFINE_CLEANUP(struct keyset *, keyset_free)

#endif
