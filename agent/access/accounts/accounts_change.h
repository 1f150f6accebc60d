/*
 * struct accounts_change: collects changes of users, user groups and the UUID, and becomes a plan for the writer.
 *
 * Each change is checked when it is added, and computed again from the copy when it is written, with a compare of its
 * key: of two changes of one user at the same time, neither is lost.
 *
 * Only ACCOUNT_UPDATE and ACCOUNT_REPLACE_WITH_SECRETS change the secrets of an existing user, and they record a revocation
 * (record/user_secrets.h).
 *
 * A user keeps its id. A new one gets that of its attributes if no other user has it, else a random one, because
 * confluent refuses an id that it has seen before.
 */
#ifndef ACCOUNTS_ACCOUNTS_CHANGE_H
#define ACCOUNTS_ACCOUNTS_CHANGE_H

#include "accounts/accounts.h"

#define ACCOUNTS_MAX 4096 /* users and user groups together */

struct accounts_change;
struct plan;

enum account_action {
	ACCOUNT_CREATE,	 /* an error if it exists */
	ACCOUNT_UPDATE,	 /* changes some attributes; an error if it does not exist */
	ACCOUNT_DELETE,	 /* an error if it does not exist */
	ACCOUNT_ADD,	 /* creates it unless it exists */
	ACCOUNT_REPLACE, /* creates it, or replaces all attributes but the secrets */
	ACCOUNT_REPLACE_BUT_PASSWORD,
	ACCOUNT_REPLACE_WITH_SECRETS,
};

/* accounts must outlive the change and its plan. */
struct accounts_change *accounts_change_new(const struct accounts *accounts);
void accounts_change_free(struct accounts_change *change); /* NULL is fine */
DEFINE_CLEANUP(struct accounts_change *, accounts_change_free)

/* The caller is going to delete all accounts that it does not add, so they take no room. */
void accounts_change_replaces_all(struct accounts_change *change);
/* Copies its arguments; attributes: see account_merge(). 1: it would change something now, 0: nothing. -EINVAL and
 * -ENOENT: the request is wrong, and was not added. */
[[nodiscard]] int accounts_change_add(struct accounts_change *change, enum account_kind kind,
	const char *name, enum account_action action, const json *attributes, struct err *err);
/* The same for the UUID; NULL: a random one. Without `replace` an existing one stays. */
[[nodiscard]] int accounts_change_uuid(
	struct accounts_change *change, const char *uuid, bool replace, struct err *err);
/* True: a change of this account was added. */
bool accounts_change_has(
	const struct accounts_change *change, enum account_kind kind, const char *name);
/* Takes the change. */
struct plan *accounts_change_plan(struct accounts_change *change);

#endif
