/*
 * struct verdicts: whether this member's confluent serves a node, that is, offers it a boot, answers its search, and looks for
 * it on switches.
 *
 * Confluent reads collective.managercandidates only to learn this, and evaluates it by other rules than the agent: it fails for
 * a name that is no node, be it a member's. So it never gets the attribute's value. A node that it serves has no candidates
 * there, and any other node has a placeholder that selects nobody (model/placeholders.h).
 */
#ifndef FOLLOW_VERDICT_H
#define FOLLOW_VERDICT_H

#include <stdint.h>

struct bitset;
struct db;
struct verdicts;
struct view_source;

enum verdict {
	VERDICT_SERVED,	      /* this member is a candidate, or the node has none */
	VERDICT_NO_CANDIDATE, /* also if its candidates are no valid noderange, or name no member */
	VERDICT_SUBSTITUTED,  /* this member is about to stop, and another one offers the boot */
};

/* For one database. */
struct verdicts *verdicts_new(void);
void verdicts_free(struct verdicts *v); /* NULL is fine */
/* Call it first, and whenever the source may have changed. touched: the nodes that have changed since the last call. True: the
 * verdicts of other nodes may have changed, too. */
bool verdicts_update(
	struct verdicts *v, const struct view_source *source, const struct bitset *touched);
enum verdict verdicts_of(struct verdicts *v, const struct db *db, uint32_t node);

#endif
