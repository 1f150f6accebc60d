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
	usec_t closes_at; /* at the end of its grace, and again when it has returned */
	bool returned;
};

void overlap_init(struct overlap *o);
void overlap_done(struct overlap *o);
/* Call it whenever the roster may have changed. A member that was shut down has closed its consoles before. */
void overlap_update(struct overlap *o, const struct roster *roster, const struct history *history,
	usec_t grace);
/* True: the member in *ret began to close its consoles by this time. One that stays offline is reported again when it
 * returns, because its grace does not run out if it takes moves for paused. */
bool overlap_take(struct overlap *o, usec_t closed_by, struct overlap_departure *ret);

#endif
