/*
 * Finds the floating addresses that no member holds, or that several hold. Pure.
 *
 * Members report a move one after the other, and a dead member's report lasts as long as its lease. So a fault counts only
 * after it has lasted for a while.
 */
#ifndef FINDINGS_HOLDERS_H
#define FINDINGS_HOLDERS_H

#include <stddef.h>

#include "base/usec.h"

/* One floating address that one active member knows. */
struct holding {
	const char *member, *address;
	bool holds;
};

/* Begins zeroed. Of several faults of a kind it has the first. */
struct holders {
	struct holders_fault {
		char *address; /* NULL: there is no such fault */
		char *members; /* those that hold it, with commas; if none does, one that expects it */
		usec_t since;
	} unheld, shared;
};

void holders_done(struct holders *holders);
/* complete: every active member has reported, so an address that is not listed as held is not held. */
void holders_update(
	struct holders *holders, const struct holding *all, size_t n, bool complete, usec_t now);

#endif
