/*
 * struct backup: nodes and groups that are to be restored into the database.
 *
 * Fill it object by object, check it against the database, and make a plan of it
 * (plan_new_restore()). An error is noted as a problem that names the object, and does not end the
 * filling, so that all problems can be reported at once. A backup with problems can't be restored.
 *
 * The checks cover the names, the attributes and their values, and duplicate node numbers (id.index).
 * The groups of a node must be in the backup or, with BACKUP_MERGE, in the database. There is no limit
 * that commands do not have: whatever they have written can be restored.
 *
 * With BACKUP_ADD an object that the database has already stays as it is. It is the same if it has all
 * values and groups of the backup; it may have more. Its manager and its number do not count, because
 * the collective gives them.
 *
 * BACKUP_FILL is for a backup that has only the effective values of nodes. An existing node gets the attributes for
 * which it has no value, except its state, and joins the groups that are missing or empty. No node gets a value that
 * it would inherit anyway. Existing groups stay as they are.
 *
 * Except with BACKUP_ADD and BACKUP_PRESENT, the deployment state of nodes and groups follows plan/backup_deployment.h.
 *
 * A node gets its number from the backup, unless another node that stays in the database has that
 * number. Then it keeps its present number if that is free in the backup, or else gets a new one,
 * higher than all in the backup.
 *
 * Pure functions. Secrets are wiped with the backup.
 */
#ifndef PLAN_BACKUP_H
#define PLAN_BACKUP_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "plan/comeback.h"

struct backup;
struct db;

#define BACKUP_BYTES_MAX    (UINT64_C(8) << 30) /* of all names and values; etcd holds no more */
#define BACKUP_PROBLEMS_MAX 100			/* that are kept; more are only counted */
#define BACKUP_NOTES_MAX    10000

enum backup_mode {
	BACKUP_INTO_EMPTY, /* refused if the database has nodes or groups */
	BACKUP_MERGE,	   /* replace objects that are in the backup, and keep all others */
	BACKUP_REPLACE,	   /* replace objects that are in the backup, and delete all others */
	BACKUP_ADD,	   /* add objects that the database does not have, and change no others */
	BACKUP_FILL,	   /* the same, and add what existing nodes lack */
	BACKUP_PRESENT, /* BACKUP_REPLACE with newer data: deployment state and users' secrets, too */
};

/* The changes of a whole object; any other is "ATTRIBUTE: OLD -> NEW". */
#define BACKUP_CREATED "created"
#define BACKUP_DELETED "deleted"
/* Returns such a text, without a hidden value; the caller frees it. NULL: the attribute is unset. */
char *backup_describe_change(const char *attribute, const char *from, const char *to);

/* With BACKUP_ADD only for an empty database. */
struct backup_options {
	bool keep_managers; /* existing objects keep their manager, whatever the backup has */
	bool config;	    /* only attributes for which attribute_is_config() holds are deleted */

	/* Only backup_check() uses these; each may be NULL. */
	/* Gets each change that a restore would make, never with a hidden value. */
	void (*preview)(const char *kind, const char *name, const char *change, void *arg);
	/* Gets each attribute of the deployment state that differs, and does not come back. */
	void (*held)(const char *kind, const char *name, const char *attribute, void *arg);
	struct comeback_held *deployments; /* gets those nodes; it is needed with `held` */
	void *arg;

	/* The plan calls these, too, so `site` has to outlive it. */
	/* For BACKUP_FILL, lost secrets and tokens. True: the sealed text under this key of the database is that secret. */
	bool (*same_secret)(
		const char *key, const char *sealed, const char *clear, const void *site);
	comeback_diskless_fn *is_diskless; /* NULL: no profile is */
	const void *site;
};

struct backup *backup_new(enum backup_mode mode);
/* True: it was made with BACKUP_PRESENT. In all else its mode is BACKUP_REPLACE. */
bool backup_is_present(const struct backup *backup);
/* only: a noderange, or NULL. The backup is reduced to the nodes that it selects there, and to those of their groups
 * that the database lacks. */
void backup_set_options(
	struct backup *backup, const struct backup_options *options, const char *only);
/* Calls backup_options.preview, if there is one. */
void backup_report(
	const struct backup *backup, const char *kind, const char *name, const char *text);
void backup_free(struct backup *backup); /* NULL is fine */
DEFINE_CLEANUP(struct backup *, backup_free)

/* ---- filling: first all groups, then all nodes, each sorted by the bytes of their names ---- */

/* The backup is a snapshot of etcd or a database of confluent, which have what commands would refuse. Such a value is
 * restored with a note. A node whose number is invalid or another's gets a new one, and it leaves a group that it can't
 * be in. */
void backup_take_verbatim(struct backup *backup);
bool backup_is_verbatim(const struct backup *backup);

/* Begins an object. False: it has a problem; calls for its values are then ignored. */
bool backup_group(struct backup *backup, const char *name);
bool backup_node(struct backup *backup, const char *name);
/* Adds the node to a group; call it in the order of priority. */
void backup_join(struct backup *backup, const char *group);

enum backup_form {
	BACKUP_VALUE,	   /* literal text; a secret is in clear */
	BACKUP_EXPRESSION, /* an expression as typed, even if it is invalid */
	BACKUP_SEALED,	   /* sealed for the key that it will have */
	BACKUP_HASH,	   /* the hash of a password */
	BACKUP_KEEP,	   /* unknown: an existing value stays as it is; text is "" */
};
/* Adds an attribute of the object; the name may be an alias. */
void backup_value(struct backup *backup, const char *attribute, enum backup_form form,
	const char *text, size_t len);
/* The object was computed from what this database has of it. If that is no longer so when it is to be written, it is left
 * alone, which is an error if it was to change. */
void backup_pin(struct backup *backup, const struct db *db, bool changes);

/* Where in the backup a problem is. Each member is NULL if the problem has none. */
struct backup_place {
	const char *kind, *name; /* "node", "group", "user" or "usergroup"; its name */
	const char *attribute;
};

/* Problems of the present object are about this attribute from now on. */
void backup_at_attribute(struct backup *backup, const char *attribute);
/* Notes a problem of that object, whose kind and name it puts before the text. */
void backup_problem_at(struct backup *backup, struct backup_place place, const char *fmt, ...)
	PRINTF_LIKE(3, 4);
/* Notes a problem, of the present object if there is one. */
void backup_problem(struct backup *backup, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Notes a problem that belongs to no object; takes the text. */
void backup_add_problem(struct backup *backup, char *text);

/* Notes something unusual that does not prevent the restore; the same text only once. */
void backup_note(struct backup *backup, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- checking ---- */

/* True: the backup makes a profile pending or arms a node, so the check will ask which profiles are diskless. */
bool backup_has_deployments(const struct backup *backup);
/* -EEXIST: this database needs another mode; the error names the remedy. */
[[nodiscard]] int backup_check_mode(enum backup_mode mode, const struct db *db, struct err *err);
/* Checks some hundred objects. False: all are checked. The next call may be with another
 * database. */
bool backup_check(struct backup *backup, const struct db *db);

/* After backup_check(): adds the space in etcd that restoring one node or group needs to *space. Begin with *at = 0. False: there are no
 * more. */
bool backup_measure(const struct backup *backup, const struct db *db, size_t *at, size_t *space);

/* Why `only` selects nothing; "": it does, or there is none. */
const char *backup_refusal(const struct backup *backup);
size_t backup_problem_count(const struct backup *backup);
typedef void backup_problem_fn(const char *text, struct backup_place place, void *arg);
void backup_each_problem(const struct backup *backup, backup_problem_fn *fn, void *arg);
/* Notes about unusual values that are restored all the same. After BACKUP_NOTES_MAX the last one says so. */
size_t backup_notes(const struct backup *backup, const char *const **ret);
/* With BACKUP_ADD: the number of nodes or groups that the database has already. */
size_t backup_existing_count(const struct backup *backup, bool node);
/* Calls fn for each of them that differs from the backup, up to BACKUP_PROBLEMS_MAX times. Returns the
 * number of all. */
size_t backup_each_difference(
	const struct backup *backup, void (*fn)(const char *text, void *arg), void *arg);
size_t backup_node_count(const struct backup *backup);
size_t backup_group_count(const struct backup *backup);
/* The objects that BACKUP_REPLACE deletes at the end; call these after backup_check(). */
size_t backup_gone_nodes(const struct backup *backup, const char *const **ret);
size_t backup_gone_groups(const struct backup *backup, const char *const **ret);

#endif
