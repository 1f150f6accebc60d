#include "config.h"
#include "barrier/rounds.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"

void rounds_init(struct rounds *r, usec_t timeout)
{
	r->timeout = timeout;
	r->narrow = 0;
	list_init(&r->waits);
	list_init(&r->members);
}

void rounds_done(struct rounds *r)
{
	struct rounds_member *m, *next;

	list_foreach_safe (m, next, &r->members, link)
		free(m);
	list_init(&r->members);
}

void rounds_add(struct rounds *r, struct rounds_wait *wait)
{
	assert(!list_linked(&wait->link));
	list_add_tail(&r->waits, &wait->link);
}

static bool wait_has_server(const struct rounds_wait *wait, const struct rounds_member *member)
{
	const char *const *name = wait->servers;

	while (name && *name && !text_eq(*name, member->name))
		name++;
	return !name || *name;
}

bool rounds_awaits(const struct rounds_wait *wait, const struct rounds_member *member)
{
	return !wait->local && member->active && member->confirmed < wait->revision &&
	       wait_has_server(wait, member);
}

void rounds_reopen(struct rounds *r, const struct rounds_wait *wait)
{
	struct rounds_member *m;

	list_foreach (m, &r->members, link) {
		if (wait->revision <= MAX(m->whole, 1) || !wait_has_server(wait, m))
			continue;
		m->confirmed = MIN(m->confirmed, wait->revision - 1);
		m->asked = MIN(m->asked, wait->revision - 1);
	}
}

static struct rounds_member *rounds_member(struct rounds *r, const char *name)
{
	struct rounds_member *m;

	list_foreach (m, &r->members, link) {
		if (text_eq(m->name, name))
			return m;
	}
	m = xcalloc(1, sizeof(*m));
	snprintf(m->name, sizeof(m->name), "%s", name);
	list_add_tail(&r->members, &m->link);
	return m;
}

void rounds_set_members(struct rounds *r, const char *const *names, unsigned n)
{
	struct rounds_member *m, *next;

	list_foreach (m, &r->members, link)
		m->active = false;
	for (unsigned i = 0; i < n; i++)
		rounds_member(r, names[i])->active = true;
	list_foreach_safe (m, next, &r->members, link) {
		if (m->active || m->asked)
			continue;
		assert(!m->question);
		list_del(&m->link);
		free(m);
	}
}

void rounds_answered(struct rounds_member *member, bool confirmed, usec_t now)
{
	if (confirmed) {
		member->confirmed = MAX(member->confirmed, member->asked);
		member->owed = 0;
		member->backoff = 0;
	} else {
		member->backoff = usec_min(
			usec_max(2 * member->backoff, ROUNDS_BACKOFF_MIN), ROUNDS_BACKOFF_MAX);
	}
	member->retry_at = now + member->backoff;
	member->asked = 0;
}

struct rounds_member *rounds_late(struct rounds *r, const struct rounds_wait *wait)
{
	struct rounds_member *m;

	list_foreach (m, &r->members, link) {
		if (wait->has_here && rounds_awaits(wait, m))
			return m;
	}
	return NULL;
}

/* Raises `wanted` of the members that the wait needs. False: it needs none. */
static bool rounds_want(struct rounds *r, const struct rounds_wait *wait)
{
	struct rounds_member *m;
	bool any = false;

	list_foreach (m, &r->members, link) {
		if (!rounds_awaits(wait, m))
			continue;
		m->wanted = MAX(m->wanted, wait->revision);
		any = true;
	}
	return any;
}

static enum rounds_step rounds_next_question(
	struct rounds *r, usec_t now, struct rounds_action *ret)
{
	struct rounds_member *m;

	list_foreach (m, &r->members, link) {
		bool needed = m->active && (m->owed || m->wanted);

		if (m->owed && now < m->owed_since + ROUNDS_DETOUR)
			ret->wake = usec_min(ret->wake, m->owed_since + ROUNDS_DETOUR);
		else if (m->owed && m->wanted)
			m->detour = m->wanted;
		if (needed == (m->asked != 0))
			continue;
		if (needed && now < m->retry_at) {
			ret->wake = usec_min(ret->wake, m->retry_at);
			continue;
		}
		ret->member = m;
		if (!m->owed)
			m->owed_since = now;
		m->asked = m->owed = needed ? MAX(m->wanted, m->owed) : 0;
		return needed ? ROUNDS_ASK : ROUNDS_CANCEL;
	}
	return ROUNDS_IDLE;
}

enum rounds_step rounds_next(
	struct rounds *r, int64_t applied, usec_t now, struct rounds_action *ret)
{
	struct rounds_wait *wait;
	struct rounds_member *m;

	*ret = (struct rounds_action){.wake = USEC_NEVER};
	list_foreach (m, &r->members, link)
		m->wanted = 0;
	list_foreach (wait, &r->waits, link) {
		const usec_t until = usec_add(wait->begun, r->timeout);
		bool complete;

		wait->has_here = MAX(applied, wait->narrow ? r->narrow : 0) >= wait->revision;
		complete = wait->has_here && !rounds_want(r, wait);
		if (complete || now >= until) {
			list_del(&wait->link);
			ret->wait = wait;
			ret->member = rounds_late(r, wait);
			/* Only the answers of all its servers complete a wait. */
			assert(!complete || !ret->member);
			return complete ? ROUNDS_COMPLETE : ROUNDS_TIMEOUT;
		}
		ret->wake = usec_min(ret->wake, until);
	}
	return rounds_next_question(r, now, ret);
}
