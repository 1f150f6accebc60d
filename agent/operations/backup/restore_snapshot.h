/*
 * struct restore_snapshot: takes the place of the client's upload when a snapshot of etcd is restored. A thread of its
 * own reads the file, so that one on a slow server delays nothing else. Its nodes, groups and users are then given to
 * the reader in slices, as the entries of a dump would be. The client gets {"progress":{"bytes":N}} meanwhile.
 *
 * Of a cache that a member of this collective has saved, only the lost changes are merged (backup/restore_lost.h).
 *
 * Secrets and users are decrypted with the reader's keys. If it has none, the present and the former keys of this
 * collective are used (cluster/snapshot_keys.h). A missing key is one error, not a problem of each secret.
 */
#ifndef COMMAND_RESTORE_SNAPSHOT_H
#define COMMAND_RESTORE_SNAPSHOT_H

#include "command/command.h"

struct restore_accounts;
struct restore_reader;
struct restore_snapshot;

/* message: has "file" or "name", and perhaps "prefix". Either `done` is called from the loop when the reader has
 * everything, or the command fails. It must hold the result, which is to be freed with it. */
[[nodiscard]] int restore_snapshot_new(struct restore_snapshot **ret, struct command *cmd,
	const json *message, struct restore_reader *reader, struct restore_accounts *accounts,
	command_step_fn *done, struct err *err);
void restore_snapshot_free(struct restore_snapshot *s); /* NULL is fine */
/* As the request has it, printable; NULL for NULL. */
const char *restore_snapshot_name(const struct restore_snapshot *snapshot);
/* Identifies the contents of the file, whatever its name is. Valid when `done` is called. */
uint64_t restore_snapshot_checksum(const struct restore_snapshot *snapshot);

#endif
