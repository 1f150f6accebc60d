/*
 * Repairs what confluent can have stored and the collective can't: names, attributes that are unknown or not allowed in
 * their place, values that are not text, and lists of members that disagree. Each repair has a note. The agent repairs what
 * needs the keys or the database: secrets, users, memberships and numbers.
 *
 * Pure. A part that confluent can't have written is copied, and refused by the agent.
 */
#ifndef CLI_RESTORE_REPAIR_H
#define CLI_RESTORE_REPAIR_H

#include "wire/json.h"

/* Returns the repaired copy of a main.json of confluentdbutil, which may be changed itself. Appends the notes to the array. */
json *restore_repair(json *dump, json *notes);

#endif
