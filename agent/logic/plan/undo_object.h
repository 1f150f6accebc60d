/*
 * Inside an undo (plan/undo.h): undo.c collects the objects, undo_decide.c decides about each, and plan_undo.c writes that.
 */
#ifndef PLAN_UNDO_OBJECT_H
#define PLAN_UNDO_OBJECT_H

#include "noderange/noderange_list.h"
#include "plan/plan_private.h"
#include "plan/undo.h"

#define UNDO_INDEX "id.index"

struct undo_key {
	char *name;
	char *before, *after; /* NULL: it did not exist */
	bool unreadable;      /* `before` is a secret that can't be opened */
	bool interrupted;     /* `before` is what others wrote between two of the writes */
	bool created;	      /* it did not exist before the first write */
	int64_t revision;     /* of `after` */
};

struct undo_edit {
	const char *name;
	char *from, *to; /* NULL: unset */
};

struct undo_edits {
	struct undo_edit *at;
	size_t n;
};

/* Nodes can only join groups that exist, and a group can only go, or get a noderange, when its nodes have left. */
enum undo_stage { UNDO_STATIC_GROUPS = 1, UNDO_NODES, UNDO_OTHER_GROUPS, UNDO_RENAMES };

struct undo_object {
	char *name;
	bool node;
	struct undo_key *keys;
	size_t n_keys;
	char *successor;    /* of a group: the name to which the command began to rename it */
	const char *former; /* its name before the command; NULL: the same */
	bool number_taken;  /* of a removed node: another one has its id.index now */
	bool came_or_went;
	bool armed_by_group; /* the check has found that the edits of a group would arm the node */
	bool restored;	     /* see undo_write.restores */
	/* The last decision. */
	enum undo_action action;
	bool renames;
	char *groups;  /* that a node has afterwards; NULL: they do not change */
	char *profile; /* that is not restored; NULL: none */
	char *armed;   /* the same for deployment.apiarmed */
	struct plan_names kept;
	struct undo_edits edits; /* of a group that is written before the nodes */
	size_t space;		 /* that its edits need in etcd */
	bool begun;		 /* it takes several units, and one was applied */
};

struct undo {
	struct undo_env env; /* zeroed by undo_free() */
	unsigned users;
	struct noderange_list prefixes; /* gives the objects their numbers */
	struct undo_object *objects;
	struct noderange_list numbers; /* the id.index of the nodes that were removed */
	uint32_t *numbered;	       /* their objects */
	unsigned pass;		       /* of undo_check() */
	size_t at;
	int64_t reused_at; /* see undo_tangled_at() */
	bool has_profiles;
	bool state_expressions; /* a former value of some deployment state may be an expression */
	bool writing;		/* the database has the effect of the earlier stages */
};

void undo_release(struct undo *undo);
/* Both return NULL if the command has not written it. */
struct undo_object *undo_find(struct undo *undo, bool node, const char *name);
struct undo_key *undo_find_key(const struct undo_object *object, const char *name);
/* The key by which the object exists. */
struct undo_key *undo_main_key(const struct undo_object *object);
enum undo_stage undo_stage(const struct undo_object *object);
/* True: the node was removed, and another one has got its name. */
bool undo_is_replaced(const struct undo_object *object);
bool undo_is_secret(const char *attribute);

/* Sets the object's `renames`, `groups`, `kept` and `space`. *ret begins zeroed. A new object's main key and number are its first edits. */
enum undo_action undo_decide(
	struct undo *undo, const struct db *db, struct undo_object *object, struct undo_edits *ret);
void undo_edits_done(struct undo_edits *edits);

#endif
