/*
 * Noderanges: texts that name sets of nodes (noderange(5)).
 *
 * noderange_evaluate() selects nodes from a source, such as the database: names must exist, and groups, regular
 * expressions and attribute filters can be used. noderange_expand() lists the names in a text without a source, for nodes
 * that are to be created.
 *
 * Errors quote the wrong part and the position of its first character. Depth, the number of names and the length of the
 * text have limits, and going beyond one is an error.
 */
#ifndef NODERANGE_NODERANGE_H
#define NODERANGE_NODERANGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/buf.h"
#include "base/err.h"

#define NODERANGE_DEPTH_MAX 64
#define NODERANGE_NAMES_MAX ((size_t)1 << 20)
#define NODERANGE_TEXT_MAX  ((size_t)4 << 20)

struct noderange_progress;

/* Where nodes and groups come from. */
struct noderange_source {
	/* Returns false if there is no such node. */
	bool (*node)(const void *arg, const char *name, uint32_t *ret);
	/* Adds the static members. *noderange is the text of a dynamic group, "" for a static one. Returns
	 * false if there is no such group. */
	bool (*group)(
		const void *arg, const char *name, struct bitset *members, const char **noderange);
	const struct bitset *all; /* every node */
	const char *(*name)(const void *arg, uint32_t node);
	/* The place of each node in natural order, by node number. */
	const uint32_t *(*ranks)(const void *arg);
	/* Fails with upstream's text if attributes of this name, which may hold '*', can't be filtered by. */
	int (*may_filter)(const void *arg, const char *name, struct err *err);
	/* Calls fn with the value of each attribute of the node that matches the name (expressions
	 * evaluated, "" if unset) until fn returns true; returns whether it did. Adds expensive work to
	 * *spent, in units of one or two nanoseconds. */
	bool (*some_value)(const void *arg, uint32_t node, const char *name,
		bool (*fn)(const char *value, void *fn_arg), void *fn_arg, uint64_t *spent);
	/* Called with a name that is neither node nor group. Returns true if the name is to be ignored; false is an
	 * error, as is a name if this is NULL. */
	bool (*missing)(const void *arg, const char *name);
	/* A missing operand is an error. Set it if the selected nodes will be changed. */
	bool complete;
	/* Limits for one text: expanded names, and work in the unit of *spent. 0: the default. */
	size_t names_max;
	uint64_t work_max;
	/* For evaluation in pieces (noderange_progress.h); NULL: all at once. */
	struct noderange_progress *progress;
	uint64_t epoch; /* changes when all nodes may have got other numbers */
	uint64_t
		removals; /* counts the nodes that were removed; their numbers may be given to new ones */
	/* What `removals` was when the node got its number. Not needed while `removals` stays the same. */
	uint64_t (*numbered)(const void *arg, uint32_t node);
	const void *arg;
};

/* Replaces ret by the selected nodes; leaves it as it is on failure. -EINVAL: err has the text that follows "Invalid
 * Noderange: ". -EAGAIN, only with a progress: call again with the same text. */
[[nodiscard]] int noderange_evaluate(const struct noderange_source *source, const char *text,
	struct bitset *ret, struct err *err);

/* Does the text lack an operand, for example because a variable of a shell was empty ("compute@", "~",
 * "location.rack=")? It would then select other nodes than were meant; err says where. Other errors in the text are not
 * reported here. */
[[nodiscard]] bool noderange_lacks_operand(const char *text, struct err *err);

/* Calls fn with each name that the evaluation of the text would look up among nodes and groups, at most max. Groups are
 * not followed. False: names may be missing, because there are more or the text is invalid. */
typedef void noderange_name_fn(const char *name, void *arg);
bool noderange_each_name(const char *text, size_t max, noderange_name_fn *fn, void *arg);
/* The same in pieces. Returns true if it has to be called again. */
bool noderange_each_name_piece(struct noderange_progress *progress, const char *text, size_t max,
	noderange_name_fn *fn, void *arg);

/* Names; free them with noderange_names_done(). */
struct noderange_names {
	char **at;
	size_t n;
	char *pool; /* private */
};
void noderange_names_done(struct noderange_names *names);
/* Lists the names in a text, without duplicates, in the order of the text; in natural order if the text has a page (< or
 * >). A missing operand is an error. */
[[nodiscard]] int noderange_expand(const char *text, struct noderange_names *ret, struct err *err);
/* The same in pieces, unless progress is NULL. -EAGAIN: call again. */
[[nodiscard]] int noderange_expand_piece(struct noderange_progress *progress, const char *text,
	struct noderange_names *ret, struct err *err);

/* A group that may replace its members in an abbreviated list. */
struct noderange_group {
	const char *name;
	const struct bitset *members;
	int64_t created; /* of groups of the same size, the newest is used first */
};

/* A short noderange for a set of names, with products of brackets and with steps: r[1:2]u[01:41:2]. Returns new text, ""
 * for no names. The names need not be nodes. noderange_evaluate() gives the same set again if they are; so does noderange_expand(), unless a
 * name looks like a range (n1-n3). */
char *noderange_fold(const char *const *names, size_t n);
/* The noderange for a set of names exactly as upstream writes it: groups replace their members, and there are no products
 * of brackets: r1u[01:10],r2u01,r2u[02:10]. The names need not be nodes. Returns new text. */
char *noderange_abbreviate(const struct noderange_source *source, const char *const *names,
	size_t n, const struct noderange_group *groups, size_t n_groups);

struct db;
/* The source that a database is. */
struct noderange_source db_noderange_source(const struct db *db);
/* Every static group of it as a candidate to stand in; *ret is new. */
size_t db_noderange_groups(const struct db *db, struct noderange_group **ret);

#endif
