/*
 * struct accounts: reads confluent's users, its user groups and the UUID of the site from this member's copy of the
 * database, so also without quorum. accounts/accounts_change.h changes them.
 *
 * Each user and user group is one key, whose whole value is sealed: who can write to etcd can neither read a hash nor
 * give anybody a role. A record that can't be opened is listed, and can be deleted or restored, but confluent does not
 * get it.
 */
#ifndef ACCOUNTS_ACCOUNTS_H
#define ACCOUNTS_ACCOUNTS_H

#include <stddef.h>
#include <stdint.h>

#include "accounts/account.h"

struct accounts;
struct identity;
struct replica;

struct accounts *accounts_new(void);
void accounts_free(struct accounts *accounts); /* NULL is fine */
/* Both NULL: this server is no member, and there are no accounts. */
void accounts_attach(
	struct accounts *accounts, const struct replica *replica, const struct identity *identity);

/* {"users":{NAME:{"id":…,"role":…,"cryptpass":"SALT!HASH",…}},"usergroups":{NAME:{"role":…}},"uuid":TEXT|null}, as
 * confluent loads them; new, free it with json_wipe(). ret_unreadable (may be NULL): the records that are left out. */
json *accounts_view(const struct accounts *accounts, size_t *ret_unreadable);
/* A number that grows whenever accounts_view() may have changed. It decrypts nothing. */
uint64_t accounts_version(struct accounts *accounts);

/* The roles of authorization.yaml, as an array, which is taken. NULL: none. */
void accounts_set_site_roles(struct accounts *accounts, json *names);
const json *accounts_site_roles(const struct accounts *accounts);

/* The version of this server's confluent; NULL: it is not known now. */
typedef const char *accounts_confluent_fn(void *arg);
void accounts_set_confluent(struct accounts *accounts, accounts_confluent_fn *confluent, void *arg);
/* True: that confluent hashes a password in Latin-1, as versions before 4.0 do. */
bool accounts_hash_latin1(const struct accounts *accounts);

/* The names as a new JSON array, sorted by their bytes. */
json *accounts_names(const struct accounts *accounts, enum account_kind kind);
/* *ret is new; free it with json_wipe(). -ENOENT: there is none. Other errors: it can't be read. *ret_revision, the
 * mod_revision of the key or 0, is set in any case. */
[[nodiscard]] int accounts_get(const struct accounts *accounts, enum account_kind kind,
	const char *name, json **ret, int64_t *ret_revision, struct err *err);
/* Returns the revision at which a secret of this user was last revoked, also if the user was deleted since. 0: never. */
int64_t accounts_revoked_at(const struct accounts *accounts, const char *user);
/* Removes from a user's record in a backup the secrets that may have been revoked since (record/user_secrets.h), and adds
 * the present ones. */
void accounts_keep_secrets(const struct accounts *accounts, const char *user, json *record);
/* NULL: none, or no valid one. Valid in this turn of the loop. ret_revision (may be NULL): as above. */
const char *accounts_uuid(const struct accounts *accounts, int64_t *ret_revision);
/* The key in etcd, relative to the prefix; new. */
char *accounts_key(enum account_kind kind, const char *name);

#endif
