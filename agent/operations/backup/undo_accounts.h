/*
 * struct undo_accounts: takes back what a restore did to users, user groups and the UUID of the site.
 *
 * The rule is that of plan/undo.h, for a whole account at a time: one that somebody has changed since is kept, and named.
 * A secret that may have been revoked does not come back (record/user_secrets.h).
 */
#ifndef BACKUP_UNDO_ACCOUNTS_H
#define BACKUP_UNDO_ACCOUNTS_H

#include "accounts/accounts.h"
#include "plan/undo.h"

struct undo_accounts;

/* Of the environment it uses unseal and preview, and only until the plan is made. */
struct undo_accounts *undo_accounts_new(
	const struct accounts *accounts, const struct undo_env *env);
void undo_accounts_free(struct undo_accounts *u); /* NULL is fine */
/* As undo_add(), for a key with KEYS_ACCOUNT. */
[[nodiscard]] int undo_accounts_add(struct undo_accounts *u, const struct undo_write *write);
/* Previews one account. False: all are checked. */
bool undo_accounts_check(struct undo_accounts *u);
/* The plan may outlive the caller's undo_accounts_free(). NULL: there is nothing to write. */
struct plan *undo_accounts_plan(struct undo_accounts *u);

/* These tell of the check, or of the plan once that has run. kind: "user", "usergroup" or "UUID". */
size_t undo_accounts_count(
	const struct undo_accounts *u, const char *kind, enum undo_action action);
void undo_accounts_each_kept(const struct undo_accounts *u, undo_report_fn *fn, void *arg);

#endif
