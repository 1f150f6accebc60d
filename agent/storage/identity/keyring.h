/*
 * struct keyring: keeps the collective keys in this member's bundle in line with the records in
 * etcd (core/rekey.h), and knows which keys the other members have.
 *
 * member/watch_dispatch.h passes the keys of etcd to it. A collective key that is wrapped for this
 * member, by a record under a key that it has, is added to the bundle at once. Values under the new
 * key can therefore be read from the same revision on. The user of the module writes the bundle to
 * disk (keyring_unsaved()). The stage of the change determines which key is the current one, and
 * identity->key_revision. A transaction with keyring_guard() therefore fails if its values were
 * sealed with an outdated key.
 *
 * An invalid record, or one that was not written by a member, is reported to the caller and has no
 * effect. If the record of the change is under a key that this member does not have, the member is
 * `behind`, and writes no sealed values.
 */
#ifndef IDENTITY_KEYRING_H
#define IDENTITY_KEYRING_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/list.h"
#include "etcd/codec.h"
#include "record/keyitem.h"
#include "record/records.h"
#include "record/rekey_records.h"

struct etcd_txn;
struct identity;
struct keyring;
struct view_member;

/* The identity must have a bundle and outlive the keyring, which alone changes the bundle's
 * keys. */
struct keyring *keyring_new(struct identity *identity);
void keyring_free(struct keyring *keyring);

/* Every transaction that writes a value sealed or authenticated with the bundle's current key needs
 * this condition. Build the transaction in the same round of the loop as the value. */
void keyring_guard(const struct identity *identity, const char *prefix, struct etcd_txn *txn);

/* ---- input from etcd ---- */

/* A complete listing begins. */
void keyring_begin(struct keyring *keyring);
/* Takes a key below rekey/; path is relative to the prefix. An error means that the key can't be
 * used. The change takes effect with keyring_settle(). During a listing, call that at the end with
 * listed = true, before keyring_member(); else call it after each key. */
[[nodiscard]] int keyring_key(struct keyring *keyring, const char *path, const struct etcd_kv *kv,
	bool deleted, struct err *err);
void keyring_settle(struct keyring *keyring, bool listed);
/* Takes the record of a member; view NULL: it was deleted. */
void keyring_member(struct keyring *keyring, const char *name, const struct view_member *view);
/* Takes the public key that the member's active key names, "" for none. */
void keyring_active(struct keyring *keyring, const char *name, const char *public_key);
/* The listing is complete; revision: that of the listing. */
void keyring_end(struct keyring *keyring, int64_t revision);
/* The watch has delivered a change with this revision. */
void keyring_seen(struct keyring *keyring, int64_t revision);
/* Takes a key from the copy on disk, before etcd has answered, if it is a collective key wrapped
 * for this member. Call keyring_settle() afterwards. */
void keyring_preload(struct keyring *keyring, const char *path, const char *value, size_t len);

/* ---- queries ---- */

/* The revision up to which the keyring is complete. */
int64_t keyring_revision(const struct keyring *keyring);
/* The latest change of the collective key; NULL: there was none, or its record can't be read.
 * *ret_rev (may be NULL): the record's mod_revision; 0: there is no record. */
const struct rekey_change *keyring_change(const struct keyring *keyring, int64_t *ret_rev);
/* True when the record of the change is under a key that this member does not have. */
bool keyring_behind(const struct keyring *keyring);
/* The change as it could last be read; NULL: never. */
const struct rekey_change *keyring_remembered(const struct keyring *keyring);
/* True when the bundle has the collective key with this id. */
bool keyring_has(const struct keyring *keyring, const char *id);

struct keyring_member {
	struct list link;
	struct member_record record;
	int64_t rev;
	char active_key[PRIVKEY_PUBLIC_MAX + 1]; /* public key in the member's active key */
	bool listed;
};

/* The members with a valid record, in no particular order. */
const struct list *keyring_members(const struct keyring *keyring);
const struct keyring_member *keyring_find(const struct keyring *keyring, const char *name);
/* The records below rekey/wrapped/ and rekey/held/ (record/keyitem.h). */
const struct keyitems *keyring_wrapped_items(const struct keyring *keyring);
const struct keyitems *keyring_held_items(const struct keyring *keyring);
/* True when the collective key `key` is wrapped for this member, or when the member has confirmed
 * that it holds the key. Records for another public key than the one in the member's record do not
 * count. */
bool keyring_is_wrapped(
	const struct keyring *keyring, const struct keyring_member *m, const char *key);
bool keyring_is_held(
	const struct keyring *keyring, const struct keyring_member *m, const char *key);
/* The public key of a member, checked against the hash in its record; NULL: unknown. */
const char *keyring_public(const struct keyring_member *m);

/* ---- the disk ---- */

/* True when the bundle's keys have changed since the last keyring_saved(). */
bool keyring_unsaved(const struct keyring *keyring);
/* To save the bundle, read the serial number of its keys, write the bundle, and pass the number to
 * keyring_saved(). */
uint64_t keyring_keys_serial(const struct keyring *keyring);
void keyring_saved(struct keyring *keyring, uint64_t keys_serial);
/* Removes all keys but the current one from the bundle. */
void keyring_drop(struct keyring *keyring);

#endif
