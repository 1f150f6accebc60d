/*
 * struct noderange_eval: the state of one evaluation; private to this folder.
 *
 * noderange.c evaluates operators and groups, noderange_atom.c brackets and ranges, noderange_filter.c regular
 * expressions and attribute filters. Sets hold node numbers; without a source, they hold numbers of names in `list`, to
 * which every name is added.
 */
#ifndef NODERANGE_NODERANGE_EVAL_H
#define NODERANGE_NODERANGE_EVAL_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/err.h"
#include "noderange/noderange.h"
#include "noderange/noderange_lex.h"
#include "noderange/noderange_list.h"

/* The error for regular expressions, filters and pages where names of new nodes are expanded. */
#define NODERANGE_NO_NODES                                                                         \
	"Verification configmanager required: new nodes must be given by name, not selected "      \
	"by a pattern or filter"

/* Appended to the errors about a missing operand. */
#define NODERANGE_EMPTY_VARIABLE " (is a variable empty?)"

/* What one request may still cost, dynamic groups and brackets included. */
struct noderange_budget {
	size_t names;	  /* names that may be expanded */
	size_t bracketed; /* the same for names within brackets */
	size_t names_max; /* the initial value of both */
	uint64_t work;	  /* of tests, in the unit of struct noderange_source.some_value */
	unsigned depth;
};

struct noderange_groups;

struct noderange_eval {
	const struct noderange_source *source; /* NULL: names are only expanded */
	struct noderange_list *list;	       /* without a source: the names */
	struct noderange_list prefixes;	       /* the text before the first digit of each name */
	bool other_prefixes;		       /* some names have prefixes that are not listed */
	bool numeric;			       /* the content of a bracket is evaluated */
	bool complete;			       /* a missing operand is an error */
	struct noderange_budget *budget;
	size_t *names; /* the one of budget->names and budget->bracketed to charge */
	struct noderange_groups *groups;     /* results of dynamic groups; NULL without a source */
	struct noderange_progress *progress; /* NULL: all is evaluated at once */
};

/* The work of looking up or listing a name, without that for its bytes. */
#define NODERANGE_WORK_OF_A_NAME 128

/* Counts work towards the end of the piece. It is not limited in total: the limits of text and names do that. */
static inline void noderange_charge(struct noderange_eval *eval, uint64_t work)
{
	if (eval->progress)
		eval->budget->work -= MIN(work, eval->budget->work);
}

/* Combining sets takes time in proportion to their size. */
static inline void noderange_charge_set(struct noderange_eval *eval)
{
	noderange_charge(eval, eval->source ? 8 * eval->source->all->n : eval->list->n / 8);
}

static inline bool noderange_piece_is_over(const struct noderange_eval *eval)
{
	return eval->progress && eval->budget->work == 0;
}

/* Adds the nodes of one operand to ret. `within`: the caller ignores all other nodes, so they need not be tested; NULL:
 * all matter. */
int noderange_eval_atom(struct noderange_eval *eval, const struct noderange_text *in,
	const struct noderange_token *token, const struct bitset *within, struct bitset *ret,
	struct err *err);
int noderange_eval_filter(struct noderange_eval *eval, const struct noderange_text *in,
	const struct noderange_token *token, const struct bitset *within, struct bitset *ret,
	struct err *err);
/* Is the atom a regular expression or an attribute filter? */
bool noderange_is_filter(const struct noderange_text *in, const struct noderange_token *token);
/* Fails if the filter has no value to compare with. */
int noderange_check_filter(
	const struct noderange_text *in, const struct noderange_token *token, struct err *err);

/* Adds the members of a group to ret. Returns 1, or 0 if there is no such group. */
int noderange_eval_group(struct noderange_eval *eval, const struct noderange_text *in, size_t at,
	const char *name, struct bitset *ret, struct err *err);
/* Evaluates the content of a bracket; adds its names to ret, in order. */
int noderange_eval_list(struct noderange_eval *eval, const struct noderange_text *in, size_t from,
	size_t end, struct noderange_list *ret, struct err *err);

/* Returns the nodes of the set in natural order, new. */
uint32_t *noderange_sorted_nodes(const struct noderange_source *source, const struct bitset *set);

int noderange_not_recognized(
	const struct noderange_text *in, size_t at, const char *what, size_t len, struct err *err);
int noderange_too_deep(const struct noderange_text *in, size_t at, struct err *err);
int noderange_too_many(const struct noderange_eval *eval, const struct noderange_text *in,
	size_t at, struct err *err);

#endif
