#include "config.h"
#include "enroll/invitation_clock.h"

#define DOUBT	 (3600 * USEC_PER_SEC)
#define SLIGHTLY (300 * USEC_PER_SEC) /* ordinary corrections of a clock are smaller */

/* True when a condition has held for long enough. *since: when it was first seen to hold; 0:
 * never. */
static bool is_certain(usec_t *since, usec_t now)
{
	if (!*since || now < *since)
		*since = now;
	return now - *since >= DOUBT;
}

bool invitation_clock_set_back(struct invitation_entry *e, usec_t now)
{
	if (e->created <= usec_add(now, SLIGHTLY)) {
		e->early = 0;
		return false;
	}
	if (!is_certain(&e->early, now))
		return false;
	e->early = 0;
	e->expires = usec_add(now, e->expires - e->created);
	e->created = now;
	return true;
}

bool invitation_clock_is_over(struct invitation_entry *e, usec_t now)
{
	if (now < e->expires) {
		e->lapsed = 0;
		return false;
	}
	return is_certain(&e->lapsed, now);
}
