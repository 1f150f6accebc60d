/*
 * When to send one kind of request, and when to send it again.
 */
#include "config.h"

#include "core/attempt.h"

#include <assert.h>

#include "base/macros.h"

static const usec_t first_pause = 20 * USEC_PER_MSEC;
static const unsigned most_doublings = 5;

void attempt_init(struct attempt *a)
{
	*a = (struct attempt){.due = USEC_NEVER};
}

void attempt_schedule(struct attempt *a, usec_t when)
{
	a->due = usec_min(a->due, when);
}

void attempt_unschedule(struct attempt *a)
{
	a->due = USEC_NEVER;
}

usec_t attempt_wakeup(const struct attempt *a)
{
	return attempt_pending(a) || a->due == USEC_NEVER ? USEC_NEVER
							  : usec_max(a->due, a->not_before);
}

bool attempt_due(const struct attempt *a, usec_t now)
{
	return attempt_wakeup(a) <= now;
}

void attempt_start(struct attempt *a, uint64_t id, usec_t now)
{
	assert(!attempt_pending(a));
	a->id = id;
	a->taken = now;
	a->due = USEC_NEVER;
}

void attempt_succeeded(struct attempt *a)
{
	assert(attempt_pending(a));
	a->id = 0;
	a->failures = 0;
	a->not_before = 0;
}

void attempt_failed(struct attempt *a, struct prng *prng)
{
	assert(attempt_pending(a));
	a->id = 0;
	a->not_before =
		a->taken + prng_jitter(prng, first_pause << MIN(a->failures, most_doublings));
	a->failures++;
}

void attempt_ended(struct attempt *a, bool succeeded, struct prng *prng)
{
	if (succeeded)
		attempt_succeeded(a);
	else
		attempt_failed(a, prng);
}

bool attempt_next(struct attempt *a, usec_t now, uint64_t id, enum action_kind kind, int64_t lease,
	struct action *ret)
{
	if (!attempt_due(a, now))
		return false;
	attempt_start(a, id, now);
	*ret = (struct action){.kind = kind, .id = id, .lease = lease};
	return true;
}
