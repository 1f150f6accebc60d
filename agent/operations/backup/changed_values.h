/*
 * struct changed_values: the former and new values of what one command has written to some nodes and their groups, for
 * `collective history --changes NODERANGE`. They are read as for an undo (backup/undo_reader.h), and so for as long.
 */
#ifndef BACKUP_CHANGED_VALUES_H
#define BACKUP_CHANGED_VALUES_H

#include "backup/undo_reader.h"
#include "wire/json.h"

struct change_filter;
struct changed_values;

/* The arguments must outlive it. */
struct changed_values *changed_values_new(
	struct etcd *etcd, const char *prefix, struct change_filter *filter);
/* `done` is called once, perhaps within this call. */
void changed_values_read(
	struct changed_values *values, struct history_entry *entry, undo_read_fn *done, void *arg);
/* Adds "values" to the entry's object, unless there are none: [{"kind":"node","name":"n1","attribute":"location.u","from":"1",
 * "to":"2"},…], and "more_values":true if some are left out. No secret or hash is in it. */
void changed_values_answer(const struct changed_values *values, json *object);
void changed_values_free(struct changed_values *values); /* NULL is fine */

#endif
