/*
 * The records of a change of the collective key (core/rekey.h), as JSON below rekey/ in etcd:
 *
 *     rekey/state              the change: {"key","from","stage","by","at"}
 *     rekey/wrapped/ID/NAME    the key ID for the member NAME: {"key","for","wrapped"}
 *     rekey/held/NAME          the member NAME has the key on its disk: {"key","for"}
 * `key`, `from` and ID are ids of collective keys (trust/seal.h). `for` is the hash of the member's
 * public key: a server that returns under an old name with another key does not match.
 *
 * All records are authenticated (record/signing.h). rekey/state is signed with the current
 * collective key. A wrapped key is signed with its predecessor, which the receiver has. A "held"
 * record is signed with the key that it names, which proves that the member has the key.
 */
#ifndef RECORD_REKEY_RECORDS_H
#define RECORD_REKEY_RECORDS_H

#include <stddef.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"
#include "core/rekey.h"
#include "trust/bundle.h"
#include "trust/privkey.h"
#include "trust/seal.h"
#include "trust/wrap.h"

struct rekey_change {
	char key[SEAL_KEY_ID_LEN + 1];
	char from[SEAL_KEY_ID_LEN + 1];
	enum rekey_stage stage; /* never REKEY_NONE */
	char by[NAME_MAX_LEN + 1];
	usec_t at; /* wall time at which the change began, whole seconds */
	char under[SEAL_KEY_ID_LEN + 1];
};

/* A wrapped key, or what a member holds. */
struct rekey_item {
	char key[SEAL_KEY_ID_LEN + 1];
	char receiver[PRIVKEY_HASH_LEN + 1];
	char wrapped[WRAP_TEXT_MAX + 1]; /* only of a wrapped key */
	char under[SEAL_KEY_ID_LEN + 1]; /* of a "held" record: set by decoding only */
};

/* Each signs the record with the key `under`. -ENOKEY: that is not in the bundle. path is relative
 * to the prefix. The caller frees *ret_json. */
[[nodiscard]] int rekey_change_encode(const struct rekey_change *record,
	const struct bundle *bundle, char **ret_json, struct err *err);
/* path tells the kind of record. */
[[nodiscard]] int rekey_item_encode(const struct rekey_item *record, const char *path,
	const struct bundle *bundle, char **ret_json, struct err *err);
/* -EINVAL: the record is invalid. -EBADMSG: it was not written by a member, or is signed with the
 * wrong collective key. -ENOKEY: it is signed with a key that is not in the bundle. */
[[nodiscard]] int rekey_change_decode(struct rekey_change *ret, const char *value, size_t len,
	const struct bundle *bundle, struct err *err);
[[nodiscard]] int rekey_item_decode(struct rekey_item *ret, const char *path, const char *value,
	size_t len, const struct bundle *bundle, struct err *err);

/* The context for wrapping a key (trust/wrap.h); the caller frees it. */
char *rekey_context(const struct bundle *bundle, const char *key, const char *name);

#endif
