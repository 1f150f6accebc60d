#include "config.h"
#include "plan/lost_change.h"

enum lost_verdict lost_change_decide(const struct lost_fork *fork, const struct lost_key *key)
{
	if (!key->cached) {
		const bool deleted = key->present && key->present <= fork->settled;

		return deleted && fork->is_newer ? LOST_RETURNS : LOST_NOTHING;
	}
	if (key->same || key->cached <= fork->shared)
		return LOST_NOTHING;
	if (key->present)
		return key->present <= fork->settled ? LOST_RETURNS : LOST_YIELDS;
	/* If the older data had the key, somebody has removed it since. */
	return key->created <= fork->shared || key->touched ? LOST_YIELDS : LOST_RETURNS;
}
