/*
 * struct change_filter: selects the entries of the history that concern the nodes of a noderange.
 */
#ifndef RECORD_CHANGE_FILTER_H
#define RECORD_CHANGE_FILTER_H

#include "base/err.h"
#include "base/macros.h"
#include "noderange/noderange.h"
#include "noderange/noderange_list.h"

struct db;
struct history_entry;

enum change_filter_step {
	CHANGE_FILTER_EVALUATE, /* selects among the nodes that exist */
	CHANGE_FILTER_EXPAND,	/* lists the names in the noderange */
	CHANGE_FILTER_COPY,	/* takes those that are no nodes */
	CHANGE_FILTER_MENTION,	/* the same for a noderange that cannot be expanded */
};

struct change_filter {
	struct noderange_list names;  /* of nodes and groups, also of those that exist no longer */
	size_t nodes;		      /* those of them that exist */
	struct noderange_list groups; /* of these nodes */
	/* None of the nodes was there before this revision, so earlier entries count only if they name one. 0: unknown. */
	int64_t since;
	struct noderange_progress *progress;
	enum change_filter_step step;
	struct noderange_names expanded;
	size_t copied;	    /* of these */
	const char *member; /* only changes that were asked for there; NULL: all */
	/* False: all changes of the database. True: what may have changed the nodes' managers, which are moves, also by commands, assignments,
	 * changes of collective.* attributes, undos, restores and removals. */
	bool managers;
	bool by_name;
	const struct db *db; /* valid during change_filter_select() only */
};

/* Begin with a zeroed filter. -EAGAIN: call again. -EINVAL: the noderange is invalid. */
[[nodiscard]] int change_filter_select(
	struct change_filter *filter, const struct db *db, const char *noderange, struct err *err);
/* An entry whose list of nodes was cut is accepted for any that existed. A move that names no nodes is not accepted. */
bool change_filter_accepts(struct change_filter *filter, const struct history_entry *entry);
bool change_filter_has(struct change_filter *filter, const char *name);
/* True: one of the nodes is in this group now. */
bool change_filter_has_group(struct change_filter *filter, const char *name);
void change_filter_done(struct change_filter *filter);

/* The item of a list that stands for those that did not fit. */
#define CHANGE_LIST_REST "..."

/* Calls fn with each name in a list of an entry, until it returns true. Returns whether it did. list may be NULL. */
typedef bool change_name_fn(const char *name, void *arg);
bool change_list_any(const char *list, change_name_fn *fn, void *arg);

#endif
