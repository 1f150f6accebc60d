/*
 * struct deletion_notes: what the deletion of a member leaves in the database, as sentences with their remedies: the
 * nodes that it manages, and the nodes and groups that have it as a candidate.
 *
 * Nodes and groups are checked in slices, while the member is still one. A new listing of the database makes the check
 * start again.
 */
#ifndef COMMAND_DELETION_NOTES_H
#define COMMAND_DELETION_NOTES_H

#include <stddef.h>

#include "wire/json.h"

struct db;
struct deletion_notes;

/* members: the names of all members; they are copied. member must outlive the result. */
struct deletion_notes *deletion_notes_new(const char *member, const char *const *members, size_t n);
void deletion_notes_free(struct deletion_notes *notes); /* NULL is fine */
/* Checks some nodes or groups. True: all were checked, and the sentences were added to the list. */
bool deletion_notes_step(struct deletion_notes *notes, const struct db *db, json *list);

#endif
