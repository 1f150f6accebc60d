#include "config.h"
#include "follow/permit.h"

bool permit_decide(const struct permit_facts *f, struct permit *ret, usec_t *ret_again)
{
	/* Others wait member.ttl for this member; it has to be silent before they go on without it. */
	usec_t behind = usec_add(usec_min(f->stale_since ? f->stale_since : USEC_NEVER,
					 f->asked_since ? f->asked_since : USEC_NEVER),
		f->ttl / 2);
	bool valid = f->lease_end > f->now && f->was_current && !f->shuts_down;

	*ret = (struct permit){.until = f->lease_end,
		.consoles = valid && f->consoles,
		.serving = valid && f->now < behind};
	*ret_again = f->now < behind ? behind : USEC_NEVER;
	if (f->said || f->absent || f->shuts_down || (ret->consoles && ret->serving) ||
		f->now >= f->started + PERMIT_START)
		return true;
	*ret_again = f->started + PERMIT_START;
	return false;
}

usec_t permit_hang_deadline(usec_t silent_since, usec_t asked_at, usec_t ttl)
{
	return silent_since && asked_at ? usec_max(silent_since, asked_at) + ttl - ttl / 10
					: USEC_NEVER;
}
