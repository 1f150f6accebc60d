/*
 * Writes a node or group as JSON, as in the main.json of a backup: with its own values, without inherited ones.
 *
 *     {"groups": ["rack1", "everything"], "id.index": {"value": 1}, "location.u": {"value": "3"},
 *      "info.note": {"expression": "N-{node}"}, "secret.x": {"cryptvalue": "sealed:1:…"},
 *      "crypted.y": {"hashvalue": "$6$…"}}
 *     {"location.rack": {"value": "7"}}
 *     {"noderange": {"value": "n1-n4"}}
 *
 * Backups of confluentdbutil have the same form, except that a cryptvalue is encrypted in another way.
 */
#ifndef COMMAND_DUMP_ENTRY_H
#define COMMAND_DUMP_ENTRY_H

#include <stdint.h>

#include "wire/json.h"

struct bundle;
struct db;
struct replica;

/* Replaces secrets and hashes in a redacted backup. */
#define DUMP_REDACTED "*REDACTED*"

/* The results are new. *ret_bytes: the length of all texts in it. redact: leaves secrets and hashes out. */
json *dump_entry_node(const struct db *db, uint32_t node, bool redact, size_t *ret_bytes);
json *dump_entry_group(const struct db *db, uint32_t group, bool redact, size_t *ret_bytes);

/* A hash that changes when the object changes, except for collisions. A node's includes its groups, because
 * creating or deleting a group changes the entries of its nodes. */
uint64_t dump_entry_fingerprint(const struct db *db, bool node, const char *name, uint32_t number);

/* All members: {"mgt1": {"name", "address", "port", "role", "fingerprint"}}, new. */
json *dump_entry_members(const struct replica *replica, const struct bundle *bundle);

#endif
