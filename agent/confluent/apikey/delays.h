/*
 * struct delays: which members make nodes miss their keys. Pure: attempts and the time in, names out.
 *
 * An installer waits a second for its key, and asks again ten seconds later. A member that is late only now and then neither
 * rests nor drops out, so nothing else shows it. Attempts are counted in slots of DELAYS_SLOT, of which the last few are kept.
 */
#ifndef APIKEY_DELAYS_H
#define APIKEY_DELAYS_H

#include "base/name.h"
#include "base/usec.h"

#define DELAYS_SLOT  (10 * USEC_PER_SEC)
#define DELAYS_SLOTS 4
/* A member is named if it has delayed so many of the attempts, and at least a tenth of them. */
#define DELAYS_MIN 3

struct delays_member {
	char name[NAME_MAX_LEN + 1];
	unsigned late[DELAYS_SLOTS];
};

/* Begins zeroed. */
struct delays {
	int64_t slot; /* the present one, counted from time 0 */
	unsigned attempts[DELAYS_SLOTS];
	struct delays_member *members;
	size_t n_members;
};

void delays_done(struct delays *d);
/* late: the member for which the attempt took too long or failed; NULL: it did not. */
void delays_add(struct delays *d, const char *late, usec_t now);
/* Returns the members that delay keys, with commas; the caller frees it. NULL: none does. */
char *delays_members(struct delays *d, usec_t now);

#endif
