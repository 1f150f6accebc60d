/*
 * struct restore_accounts: the users, user groups and UUID of a backup that is being restored. Errors become problems
 * of the backup, so that nothing is written.
 */
#ifndef COMMAND_RESTORE_ACCOUNTS_H
#define COMMAND_RESTORE_ACCOUNTS_H

#include "accounts/accounts.h"
#include "backup/restore_entry.h"
#include "plan/backup.h"

struct plan;
struct restore_accounts;

/* accounts and reader must outlive it. */
struct restore_accounts *restore_accounts_new(
	const struct accounts *accounts, struct restore_reader *reader, enum backup_mode mode);
void restore_accounts_free(struct restore_accounts *r); /* NULL is fine */
void restore_accounts_read(
	struct restore_accounts *r, enum account_kind kind, const char *name, const json *entry);
/* The same for the text that etcd has, which the reader's keys decrypt. */
void restore_accounts_read_sealed(
	struct restore_accounts *r, enum account_kind kind, const char *name, const char *text);
/* Nodes and boot images know the UUID, so only BACKUP_INTO_EMPTY and BACKUP_REPLACE change an existing one. */
void restore_accounts_uuid(struct restore_accounts *r, const char *uuid);
/* Call it once, after all were read. NULL: there is nothing to write. BACKUP_REPLACE deletes the other accounts only
 * if the backup has any: one of release 0.2.0 has none, whatever the collective had.
 * A section of a configuration always has all, and so has the copy that undoes a restore. */
struct plan *restore_accounts_plan(struct restore_accounts *r);
/* The number of users and user groups that this plan deletes. */
size_t restore_accounts_deleted(const struct restore_accounts *r);
/* Adds "users", "usergroups" and "other_uuid" to the answer. existing, differences: its parts in mode "add", else NULL. */
void restore_accounts_answer(
	const struct restore_accounts *r, json *answer, json *existing, json *differences);
/* Returns an array of texts about the differences between two records. Any attribute but the role may be a credential, so no
 * other value is shown. */
json *restore_accounts_changes(const json *from, const json *to, bool keeps_password);
/* "; restored 2 users and 1 user group", or ""; new. */
char *restore_accounts_describe(const struct restore_accounts *r, bool dry_run);

#endif
