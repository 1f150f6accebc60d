#include "config.h"
#include "follow/permit.h"

#include "base/macros.h"

static void awaited_add(struct permit_awaited *a, int64_t revision, usec_t now)
{
	if (!a->since)
		*a = (struct permit_awaited){revision, revision, now, 0};
	if (revision > a->last && !a->last_since)
		a->last_since = now;
	a->last = MAX(a->last, revision);
}

/* Returns how long the wait has taken that ends with this revision; USEC_NEVER: none ends. */
static usec_t awaited_confirm(struct permit_awaited *a, int64_t revision, usec_t now)
{
	usec_t since = a->since;

	if (!since || revision < a->first)
		return USEC_NEVER;
	*a = (struct permit_awaited){a->last, a->last, revision < a->last ? a->last_since : 0, 0};
	return now - since;
}

static usec_t awaited_deadline(const struct permit_awaited *a, usec_t limit)
{
	return a->since ? a->since + limit : USEC_NEVER;
}

void permit_asked(struct permit_facts *f, int64_t revision, bool patient, usec_t now)
{
	awaited_add(&f->awaited, revision, now);
	if (!patient)
		awaited_add(&f->impatient, revision, now);
}

int64_t permit_confirmed(const struct permit_facts *f)
{
	return f->muted ? f->revision : f->applied;
}

/* When confluent has been too slow for PERMIT_SLOW. One that is idle is not the cause of the wait. */
static usec_t permit_slow_deadline(const struct permit_facts *f)
{
	return f->idle ? USEC_NEVER
		       : awaited_deadline(
				 &f->awaited, usec_max(PERMIT_SLOW - f->slow, PERMIT_PROMPT));
}

static void permit_account(struct permit_facts *f)
{
	usec_t took;

	f->muted |= f->refused && f->revision > f->refused && (f->idle || f->switched);
	took = awaited_confirm(&f->awaited, MAX(permit_confirmed(f), f->needed), f->now);
	awaited_confirm(&f->impatient, permit_confirmed(f), f->now);
	if (took != USEC_NEVER)
		f->slow = took <= PERMIT_PROMPT ? 0 : f->slow + took;
	/* Time counts once, although the next wait has begun during this one. */
	if (took != USEC_NEVER && f->awaited.since)
		f->slow -= f->now - f->awaited.since;
	/* The time does not count in which the agent itself is cut off or behind. */
	if (f->lease_end <= f->now || (f->cached < f->awaited.first && f->awaited.since &&
					      f->now > f->awaited.since + f->ttl))
		f->slow = f->awaited.since ? f->awaited.since - f->now : 0;
	if (f->now < f->rest_end || f->now < permit_slow_deadline(f))
		return;
	f->rest_end = f->now + PERMIT_REST;
	f->slow = f->awaited.since - f->now; /* the sum begins again */
}

bool permit_decide(struct permit_facts *f, struct permit *ret, usec_t *ret_again)
{
	bool valid = f->lease_end > f->now && f->was_current && !f->shuts_down;
	bool may_serve;
	usec_t behind = f->stale_since ? f->stale_since + f->ttl / 2 : USEC_NEVER;

	permit_account(f);
	if (f->cached < f->awaited.first)
		behind = usec_min(behind, awaited_deadline(&f->awaited, f->ttl / 2));
	may_serve = valid && f->now < behind && f->now >= f->rest_end;
	if (may_serve && f->refused)
		f->owed = f->cached;
	*ret = (struct permit){.until = f->lease_end,
		.consoles = valid && f->consoles,
		.serving = may_serve && f->applied >= f->owed};
	if (ret->serving)
		f->owed = 0;
	*ret_again = f->now < behind ? behind : USEC_NEVER;
	if (!f->said && !f->absent && !f->shuts_down && !(ret->consoles && ret->serving) &&
		f->now < f->started + PERMIT_START) {
		*ret_again = f->started + PERMIT_START;
		return false;
	}
	/* without a link the order reaches no bridge, and the next one may be another */
	if (may_serve || !f->revision)
		f->refused = f->muted = 0;
	else if (!f->refused)
		f->refused = MAX(f->cached, f->revision);
	return true;
}

bool permit_must_end(struct permit_facts *f, usec_t *again)
{
	usec_t limit = f->ttl - f->ttl / 10, at = USEC_NEVER;

	if (f->awaited.since && f->silent_since)
		at = usec_max(f->silent_since, f->awaited.since) + limit;
	/* Release 0.3.0 goes on after `ttl`, and may have spent half of that on its previous question. */
	f->restarted = f->absent || (f->restarted && !f->applied);
	if (!f->idle && !f->restarted)
		at = usec_min(at, awaited_deadline(&f->impatient, limit / 2));
	if (f->now < f->rest_end)
		at = usec_min(at, permit_slow_deadline(f));
	if (f->now < at) {
		*again = usec_min(*again, at);
		return false;
	}
	/* the next order is due only if this one has had no effect */
	if (f->awaited.since) {
		f->slow = f->now < f->rest_end ? 0 : f->slow + f->now - f->awaited.since;
		f->awaited.since = f->now;
	}
	f->impatient.since = f->impatient.since ? f->now : 0;
	return true;
}
