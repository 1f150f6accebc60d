/*
 * struct dump_confluent: turns the entries of a backup into those that `confluentdbutil restore` reads.
 *
 * That command replaces confluent's master key with the one of the backup. The master key is the passphrase of the
 * SSH CA, so the secrets are encrypted with that of this server's confluent if the agent has it, else with a new one.
 */
#ifndef COMMAND_DUMP_CONFLUENT_H
#define COMMAND_DUMP_CONFLUENT_H

#include <stdbool.h>

#include "base/err.h"
#include "wire/json.h"

struct dump_confluent;
struct runtime;

/* rt must outlive it. */
int dump_confluent_new(
	struct dump_confluent **ret, const struct runtime *rt, struct err *err) MUST_CHECK;
void dump_confluent_free(struct dump_confluent *d); /* NULL is fine */
/* The "cryptkey" of keys.json; secret. */
const char *dump_confluent_key(const struct dump_confluent *d);
/* Replaces *entry, which is that of a node or group (backup/dump_entry.h). On an error it stays. */
int dump_confluent_convert(const struct dump_confluent *d, bool node, const char *name,
	json **entry, struct err *err) MUST_CHECK;

#endif
