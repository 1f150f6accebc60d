/*
 * collective.managercandidates: the members that may manage a node.
 *
 * The value is a noderange (noderange(5)) in which the collective's members are names, too, whether
 * or not there are nodes of these names: "mgt1,mgt2", "mgt[1:3]", "service", "mgt1-mgt3,-mgt2". The
 * candidates are the members in it. A node that has a member's name counts as that member, and
 * other nodes do not count. Regular expressions, filters and pages apply to members only. A name
 * that is no node, group or member, like that of a deleted member, is left out and reported as
 * unknown. Where a value can't be parsed for another reason, there are no candidates, and the error
 * says why.
 */
#ifndef MODEL_CANDIDATES_H
#define MODEL_CANDIDATES_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/buf.h"
#include "base/err.h"
#include "model/db.h"

/* The attribute that names the candidate to choose first. */
#define CANDIDATES_PREFERRED "collective.preferredmanager"

/* A longer text is refused: a group can name many members. */
#define CANDIDATES_TEXT_MAX 8192
/* How many unknown names one text may have. */
#define CANDIDATES_UNKNOWN_MAX 256
/* Limits for one text, so that the leader can evaluate as many texts as there are nodes: the names
 * that it spells out (mgt[1:512]), and the work of regular expressions and filters (some dozens
 * over 512 members). */
#define CANDIDATES_NAMES_MAX 4096
#define CANDIDATES_WORK_MAX  ((uint64_t)1 << 20)

/* members: the names of the collective's members, each once. *ret becomes the set of candidates, as
 * indexes into members; it is empty after an error. unknown (may be NULL) becomes the
 * comma-separated list of unknown names, each once, or stays empty where they do not fit. 0, or
 * -EINVAL with a text that quotes the candidates and gives the position of the error. */
[[nodiscard]] int candidates_evaluate(const struct db *db, const char *const *members, size_t n,
	const char *text, struct bitset *ret, struct buf *unknown, struct err *err);

/* ---- following the database ---- */

/* What a text's candidates depend on, beside the names of the members. It begins as zeros. */
struct candidates_basis {
	struct bitset member_nodes;
	uint64_t group_changes;
};

/* touched: the nodes that have changed since the last call. True: a text may have other candidates than at that call. */
bool candidates_basis_update(struct candidates_basis *basis, const struct db *db,
	const char *const *members, size_t n, const struct bitset *touched);
void candidates_basis_done(struct candidates_basis *basis);

/* ---- a cache for many nodes ---- */

/* Equal texts are evaluated once. Use one cache for one revision of one database: a text that is in
 * the cache is not evaluated again when the database changes, unless by candidates_refresh(). */

/* The ceiling of one cache. Nodes whose text does not fit have no candidates, and candidates_of()
 * says why. */
#define CANDIDATES_CACHE_MAX ((size_t)64 << 20)

struct candidates;

struct candidates *candidates_new(
	const struct db *db, const char *const *members, size_t n); /* members must outlive it */
void candidates_free(struct candidates *c);
DEFINE_CLEANUP(struct candidates *, candidates_free)
/* The set of the node's candidates, which may be empty. NULL: the node has no text, or one that
 * can't be used; only then *why is not NULL, and says why. *ret_text is the text, "" for none, with
 * the same pointer for equal texts. Both texts live as long as the cache; ret_text and why may be
 * NULL. */
const struct bitset *candidates_of(
	struct candidates *c, uint32_t node, const char **ret_text, const char **why);
/* Evaluates all texts again, which ends the life of each `why`. True: one of them has other candidates now. */
bool candidates_refresh(struct candidates *c);
/* True: the cache is full, or has many more texts than there are nodes. */
bool candidates_is_crowded(const struct candidates *c);
/* True: the member with this index is a candidate of the node, or candidates_of() has no text for it. */
bool candidates_admit(struct candidates *c, uint32_t node, uint32_t member);
/* The unknown names, with commas, in the text of the last candidates_of(); NULL: there are none. */
const char *candidates_last_unknown(const struct candidates *c);

#endif
