/*
 * Internals of struct backup, shared by backup.c (filling), backup_check.c (checks) and
 * plan_restore.c (the plan).
 */
#ifndef PLAN_BACKUP_PRIVATE_H
#define PLAN_BACKUP_PRIVATE_H

#include <stdint.h>

#include "expression/attribute.h"
#include "plan/backup.h"
#include "plan/plan_private.h"

#define BACKUP_SLICE 256 /* objects in one call of backup_check() */

struct backup_value {
	const struct attribute *attribute;
	char *name; /* the attribute's own, or new */
	char *text; /* for etcd, before it is sealed or hashed */
	size_t len;
	enum plan_protection protection;
	bool keep;	/* an existing value stays; see BACKUP_KEEP */
	bool respelled; /* the backup has another spelling of the name */
};

struct backup_object {
	char *name;
	struct backup_value *values; /* sorted by name when the next object begins */
	size_t n, cap;
	struct plan_names groups; /* of a node */
	int64_t index;		  /* id.index; 0: none */
	int64_t fresh;		  /* index of its new number, if it needs one */
	bool renumber;		  /* another node has its number in the database */
	bool dynamic;		  /* a group with a noderange */
	bool existing;		  /* BACKUP_ADD: the database has it, and it stays as it is */
	bool selected;		  /* by backup_select() */
	/* If it needs several units: */
	bool begun;	   /* one was applied */
	size_t done, next; /* values that are written, and that will be after the present unit */
};

struct backup_objects {
	struct backup_object *at;
	size_t n, cap;
};

enum backup_phase {
	BACKUP_FILLING,
	BACKUP_SELECTING,
	BACKUP_GROUPS,
	BACKUP_NODES,
	BACKUP_NUMBERS,
	BACKUP_OTHERS,
	BACKUP_PREVIEW,
	BACKUP_CHECKED,
};

struct backup_number {
	int64_t number;
	size_t node;
};

struct backup {
	enum backup_mode mode;
	struct backup_options options;
	struct backup_objects groups, nodes;
	struct backup_object *present; /* is being filled; NULL: none, or it has a problem */
	bool of_node, verbatim;
	size_t list_len; /* of the present node's groups, with commas */
	char *about;	 /* "node n1", for problems */
	uint64_t bytes;
	char *problems[BACKUP_PROBLEMS_MAX];
	size_t n_problems;
	struct plan_names notes;
	/* checking */
	enum backup_phase phase;
	size_t at;
	const void *seen; /* database to which `at` applies; only compared, never read */
	struct backup_number *numbers;
	size_t n_numbers;
	struct plan_names gone_nodes, gone_groups;
	size_t n_fresh;
	/* backup_select(): */
	char *only;
	struct db *loaded;
	struct noderange_progress *progress;
	struct err refusal;
	/* BACKUP_ADD: */
	size_t n_existing_nodes, n_existing_groups;
	struct plan_names differences;
	size_t n_differences;
};

/* NULL: not in the backup. */
struct backup_object *backup_find(const struct backup_objects *objects, const char *name);
const struct backup_value *backup_find_value(const struct backup_object *object, const char *name);
/* True: the node or group has exactly this text under the name in etcd. */
bool backup_has_text(const struct db *db, bool node, uint32_t number, const char *name,
	const char *text, size_t len);
/* True: the mode is BACKUP_ADD, and the database has the object already. Marks it, and notes how it
 * differs. */
bool backup_look_up(
	struct backup *backup, const struct db *db, struct backup_object *object, bool node);
/* Steps of backup_check(). False: the step is complete. */
bool backup_select(struct backup *backup, const struct db *db);
bool backup_preview(struct backup *backup, const struct db *db);
/* True: a restore deletes this attribute of the existing object. */
bool backup_deletes(const struct backup *backup, const struct backup_object *object, bool node,
	const char *name);
/* True: the existing node does not get its number from the backup, and needs no new one. */
bool backup_keeps_number(const struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t node);
/* The groups of a node as etcd has them, new; "" for a group. */
char *backup_group_list(const struct backup_object *object);
void backup_object_done(struct backup_object *object);
/* The present object is complete. */
void backup_end_object(struct backup *backup);
/* Notes a problem of the object with this name. */
void backup_blame(struct backup *backup, bool node, const char *name, const char *fmt, ...)
	PRINTF_LIKE(4, 5);

#endif
