/*
 * The record of a user or user group of confluent: a JSON object as in confluent's database, such as
 * {"id":"100000","role":"Operator","cryptpass":"SALT!HASH"}. A backup and confluent may add any other member. A command
 * may only set those that are known here. The record has `secret.*` in clear, so it is stored only sealed.
 *
 * One name or value that confluent can't load makes it refuse its whole database, so these checks refuse it first.
 */
#ifndef ACCOUNTS_ACCOUNT_H
#define ACCOUNTS_ACCOUNT_H

#include "base/err.h"
#include "wire/json.h"

#define ACCOUNT_NAME_MAX     255
#define ACCOUNT_BYTES_MAX    4096 /* of a record as JSON, without the id, which a restore may change */
#define ACCOUNT_TEXT_MAX     (ACCOUNT_BYTES_MAX + 64) /* with it */
#define ACCOUNT_PASSWORD_MAX 1024
#define ACCOUNT_HASH	     "cryptpass"
#define ACCOUNT_REDACTED     "*REDACTED*"

enum account_kind { ACCOUNT_USER, ACCOUNT_GROUP };

/* "user" or "usergroup", and their plurals, which name the parts of confluent's database. */
const char *account_noun(enum account_kind kind);
const char *account_area(enum account_kind kind);
[[nodiscard]] int account_check_name(enum account_kind kind, const char *name, struct err *err);
/* The same for a name that is typed. It must also be a part of a path, which an imported one may not be. */
[[nodiscard]] int account_check_new_name(enum account_kind kind, const char *name, struct err *err);
/* -EINVAL: the changes set an attribute that confluent does not use, such as a mistyped "password". They may remove any. */
[[nodiscard]] int account_check_attributes(
	enum account_kind kind, const json *changes, struct err *err);
/* Returns a copy of the record in which each value that is not known to be harmless is ACCOUNT_REDACTED. */
json *account_redact(const json *record);
/* Makes a new record of `base` (may be NULL) and `changes`, in which null removes an attribute. Completes an
 * abbreviated role in the changes. That of `base` stays as it is: any text, or null, which allows nothing.
 * Ignores "name" and "id" of the changes; id is that of the new record, NULL for none. */
[[nodiscard]] int account_merge(
	json **ret, const json *base, const json *changes, const char *id, struct err *err);
/* The same, but the changes may also name one of the array site_roles, which may be NULL. */
[[nodiscard]] int account_merge_at_site(json **ret, const json *base, const json *changes,
	const json *site_roles, const char *id, struct err *err);
/* True: `whole` has all attributes of `part`, except for the id. */
bool account_is_part_of(const json *part, const json *whole);
/* True: both have the same attributes, whatever their order and their ids. */
bool account_same(const json *a, const json *b);
/* Returns true for the text of "password" or `crypted.*`, of which only a hash is stored. */
bool account_needs_hash(const json *change);
/* Replaces "password" by "cryptpass", and the text of `crypted.*` by {"hashvalue":HASH}. latin1: the password is hashed in
 * Latin-1 if that has all its characters. Each hash takes milliseconds, so call it on a worker thread. */
[[nodiscard]] int account_hash_changes(json *changes, bool latin1, struct err *err);
/* Returns the associated data for a sealed secret in a dump. No key in etcd equals it. The caller frees it. */
char *account_secret_label(enum account_kind kind, const char *name, const char *attribute);
bool account_uuid_valid(const char *text);

#endif
