/*
 * struct preview: what a node would have after some edits, with inheritance and expressions. Pure.
 *
 * The lock and every way back (plan/comeback.h) ask here. Nothing is copied: for each key that the answer depends on, the
 * preview first asks the caller's `edit`, and then the database. So a question costs about as much as a read.
 */
#ifndef MODEL_PREVIEW_H
#define MODEL_PREVIEW_H

#include <stddef.h>

struct db;

/* False: this attribute of the node or group stays as the database has it. Otherwise *ret is its text as etcd will hold it, or
 * NULL if it will have none. A secret may be in clear. The text must stay valid until the question is answered. */
typedef bool preview_edit_fn(
	bool node, const char *object, const char *attribute, const char **ret, void *arg);

struct preview {
	const struct db *db;
	const char *name; /* the database need not have it */
	/* The name is that of a group. Only its own values count, and they are evaluated as for a new node in it. */
	bool group;
	const char *new_name;  /* NULL: the node is not renamed */
	preview_edit_fn *edit; /* NULL: there are no edits */
	void *arg;
	/* The node gets these groups, in order of priority. `everything` follows, unless it is among them. */
	bool regroups;
	const char *const *groups;
	size_t n_groups;
};

/* Where a value in effect comes from. The texts are valid as long as the database and the edits. */
struct preview_origin {
	bool set;		/* the node or a group has a value, which may be empty */
	const char *group;	/* NULL: it is the node's own */
	bool edited;		/* it is from `edit` */
	const char *expression; /* NULL: it is none */
	bool broken;		/* the expression has no result */
};

/* Returns the value in effect, for secret_free(); "": it is unset or broken. A secret or hash is returned as it is stored, or as
 * `edit` has it. ret_origin may be NULL. */
[[nodiscard]] char *preview_text(
	const struct preview *p, const char *attribute, struct preview_origin *ret_origin);
/* Returns what etcd has to hold so that exactly this text is in effect, for secret_free(). */
[[nodiscard]] char *preview_literal(const char *attribute, const char *text);

#endif
