/*
 * struct overlap: the members that have dropped out, and may still have consoles that this one has taken over. When such a member
 * closes them, the BMC may end this member's session without a word, so they are opened again afterwards. Pure.
 */
#ifndef FOLLOW_OVERLAP_H
#define FOLLOW_OVERLAP_H

#include <stdint.h>

#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"

struct history;
struct roster;

struct overlap {
	struct list departures;
	usec_t noted; /* members that have dropped out until then are known */
	uint64_t roster_changes;
};

struct overlap_departure {
	struct list link;
	char member[NAME_MAX_LEN + 1];
	usec_t at;
	usec_t closes_at; /* at the end of its grace, or when it has returned */
};

void overlap_init(struct overlap *o);
void overlap_done(struct overlap *o);
/* Call it whenever the roster may have changed. A member that was shut down has closed its consoles before. */
void overlap_update(struct overlap *o, const struct roster *roster, const struct history *history,
	usec_t grace);
/* Returns a departure whose member began to close its consoles by this time, or NULL. The caller frees it. */
struct overlap_departure *overlap_take(struct overlap *o, usec_t closed_by);

#endif
