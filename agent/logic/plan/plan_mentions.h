/*
 * struct plan_mentions: finds noderanges and candidates that mention one of some given nodes and
 * groups, for the notes of a plan. It remembers the last texts, because most of the texts that it
 * is asked about are equal.
 */
#ifndef PLAN_PLAN_MENTIONS_H
#define PLAN_PLAN_MENTIONS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/bitset.h"
#include "model/db.h"

#define PLAN_MENTIONS_TEXTS 32 /* remembered texts */

/* The caller sets the first four members, and calls bitset_done() for the sets. */
struct plan_mentions {
	const struct db *db;
	const char *group; /* also look for this name, even if no such group exists; NULL: none */
	struct bitset nodes, groups;
	/* private */
	bool named;
	struct {
		const char *text;
		bool named;
	} seen[PLAN_MENTIONS_TEXTS];
	size_t n_seen;
};

/* True when the noderange `text` mentions one of them. The text must outlive the struct. */
bool plan_mentions_in_text(struct plan_mentions *mentions, const char *text);
/* The same for the own collective.managercandidates of a node or group. */
bool plan_mentions_by_node(struct plan_mentions *mentions, uint32_t node);
bool plan_mentions_by_group(struct plan_mentions *mentions, uint32_t group);

#endif
