/*
 * Reads a node or group from the main.json of a backup (backup/dump_entry.h) into a struct backup. Errors become
 * problems of the backup.
 *
 * Secrets are decrypted with the keys of the backup, or with those of this collective if the backup has none, and are
 * sealed for this collective at once. A secret that can't be decrypted, or that was redacted, is a problem, unless
 * without_secrets is set. Confluent keeps secrets of a former master key, which it can't decrypt itself: these get a note.
 *
 * Backups of confluentdbutil are accepted, too. They differ in three points: a redacted attribute is a text instead
 * of an object; a hash may have a second form, for GRUB; `_expressionkeys` is an index, which is ignored.
 */
#ifndef COMMAND_RESTORE_ENTRY_H
#define COMMAND_RESTORE_ENTRY_H

#include <stddef.h>

#include "wire/json.h"

/* Begins the note about a failed check that is not strict. */
#define RESTORE_UNCHECKED "Warning: accepted, although a command would refuse it: "

struct backup;
struct bundle;
struct db;
struct keyset;
struct restore_keys;
struct restore_summary;

struct restore_reader {
	struct backup *backup;
	const struct restore_keys *keys; /* NULL: the backup has none */
	const struct bundle *bundle;	 /* of this collective */
	const struct keyset *former;	 /* its kept keys, for a dump that has none; may be NULL */
	/* A secret that the object has here already is taken as it is here, so that it counts as the same.
	 * NULL: all secrets are sealed anew. */
	const struct db *db;
	bool without_secrets; /* leaves out secrets and hashes that can't be restored */
	size_t left_out;      /* their number */
	bool only_nodes;      /* users, user groups and the UUID are ignored */
	bool config;	      /* edits are checked, and users keep what the backup lacks */
	bool strict;	      /* an edit that fails its check is a problem, not a note */
	bool keeps_users, keeps_usergroups; /* the configuration lacks that section */
	bool exact;			    /* the backup has all accounts, even if it has none */
	struct restore_summary *summary;    /* gets the roles of new accounts; may be NULL */
	struct restore_summary *kept;	    /* gets what yields to a later change */
	bool merges, replaces;	 /* for a saved cache: the mode, unless nodes are selected */
	size_t opened, unopened; /* secrets that confluent's keys have decrypted, and not */
};

/* node: true for a node, false for a group. The `nodes` of a group are ignored, because the nodes have `groups`.
 * continued: the entry has further attributes of the object before it. */
void restore_entry_read(struct restore_reader *reader, bool node, const char *name,
	const json *entry, bool continued);
/* Decrypts a "cryptvalue" that was sealed for this key. The caller wipes and frees *ret. */
[[nodiscard]] int restore_entry_open(const struct restore_reader *reader, const char *key,
	const char *text, char **ret, size_t *ret_len, struct err *err);
/* Call it after the last entry. Keys that decrypt none of the secrets are those of another backup: that is a problem. */
void restore_entry_check_keys(const struct restore_reader *reader);

#endif
