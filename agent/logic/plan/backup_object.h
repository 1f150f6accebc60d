/*
 * The nodes and groups of a backup that has been checked, for the plan that restores them.
 */
#ifndef PLAN_BACKUP_OBJECT_H
#define PLAN_BACKUP_OBJECT_H

#include "plan/backup.h"
#include "plan/plan_private.h"

#define BACKUP_INDEX "id.index"

struct backup_value {
	const struct attribute *attribute;
	char *name; /* the attribute's own, or new */
	char *text; /* for etcd, before it is sealed or hashed */
	size_t len;
	enum plan_protection protection;
	bool keep;	/* an existing value stays; see BACKUP_KEEP */
	bool held;	/* it is kept because it would change the deployment state of a node */
	bool lacking;	/* it is held, and the backup would have deleted it */
	bool respelled; /* the backup has another spelling of the name */
};

struct backup_object {
	char *name;
	struct backup_value *values; /* sorted by name when the next object begins */
	size_t n;
	struct backup_value *state; /* the deployment state of the backup, once it is set apart */
	size_t n_state;
	bool apart;
	char *checked_profile, *checked_arming; /* in effect at the check; NULL: it is a group */
	bool state_expressions; /* this group, or one before it, gets an expression as deployment state */
	struct plan_names groups; /* of a node */
	int64_t index;		  /* id.index; 0: none */
	int64_t fresh;		  /* index of its new number, if it needs one */
	bool renumber;		  /* another node has its number in the database */
	bool dynamic;		  /* a group with a noderange */
	bool existing;		  /* the database has it, and it stays as it is */
	bool partial;  /* BACKUP_FILL: the database has the node, and it gets what it lacks */
	bool selected; /* by backup_select() */
	bool differs;  /* the plan has made a unit for it */
	uint64_t pin;  /* see backup_pin(); 0: none */
	bool pins_state;
	bool pin_matters;
	/* If it needs several units: */
	bool begun;	   /* one was applied */
	size_t done, next; /* values that are written, and that will be after the present unit */
};

struct backup_objects {
	struct backup_object *at;
	size_t n, n_existing;
};

enum backup_mode backup_mode(const struct backup *backup);
const struct backup_options *backup_options(const struct backup *backup);
const struct backup_objects *backup_objects(const struct backup *backup, bool node);
/* Both return NULL if the backup lacks it. */
struct backup_object *backup_find(const struct backup_objects *objects, const char *name);
const struct backup_value *backup_find_value(const struct backup_object *object, const char *name);
/* Returns NULL if the restore does not write this node or group. */
const struct backup_object *backup_find_written(
	const struct backup *backup, bool node, const char *name);
/* Takes the deployment state out of the values of a complete object. The first call keeps it in `state`. */
void backup_set_state_apart(struct backup_object *object);
/* Gives a complete object a copy of the value. */
void backup_set_value(struct backup_object *object, const struct backup_value *value);
/* Gives a complete object this text for the attribute, whatever the backup had. A secret can only be emptied. */
void backup_override(struct backup_object *object, const char *name, const char *text);
/* True: the sealed text under this key of the database is that of an empty secret. */
bool backup_is_empty_secret(const struct backup *backup, const char *key, const char *sealed);
/* Returns how many new node numbers the restore needs. They must be greater than *ret_above. */
size_t backup_numbers(const struct backup *backup, int64_t *ret_above);
/* True: the database no longer has the object as it was at backup_pin(). */
bool backup_is_stale(const struct db *db, const struct backup_object *object, bool node);
/* True: a restore deletes this attribute of the existing object. */
bool backup_deletes(const struct backup *backup, const struct backup_object *object, bool node,
	const char *name);
/* True: the node or group has exactly this text under the name in etcd. */
bool backup_has_text(const struct db *db, bool node, uint32_t number, const char *name,
	const char *text, size_t len);
/* True: the existing node does not get its number from the backup, and needs no new one. */
bool backup_keeps_number(const struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t node);

#endif
