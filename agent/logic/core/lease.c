/*
 * This member's lease.
 *
 * Normally GRANT creates a lease with an id chosen here, and a KEEPALIVE every third of the TTL
 * extends it.
 *
 * Failures:
 *  - No keepalive is answered while the lease is valid: it is suspended, and keepalives go on.
 *  - Etcd answers without a TTL, or "lease not found": the lease is lost, and a new one is
 *    requested.
 *  - The reply to the grant is lost: "already exists" then means that the lease is this member's.
 *  - An answer takes longer than the lease is valid: the lease is suspended until a faster answer.
 */
#include "config.h"

#include "core/lease.h"

#include <assert.h>
#include <inttypes.h>

#include "base/macros.h"

/* The time in which the owners of this member's other keys move them to a successor. */
#define MOVE_GRACE (2 * USEC_PER_SEC)

static const struct sm_state states[] = {
	[LEASE_NONE] = {"none", "there is no lease, and none is requested",
		{{"this member may register", LEASE_GRANTING}}},
	[LEASE_GRANTING] = {"granting", "this member requests a lease from etcd",
		{{"etcd granted it", LEASE_HELD},
			{"it was granted, but the answer came too late or was lost",
				LEASE_SUSPENDED},
			{"the lease is no longer wanted", LEASE_NONE}}},
	[LEASE_HELD] = {"held", "the lease is valid by the local clock",
		{{"no keepalive was answered while the lease was valid", LEASE_SUSPENDED},
			{"etcd says that the lease is gone, or it was given up", LEASE_LOST}}},
	[LEASE_SUSPENDED] = {"suspended",
		"the lease is not valid by the local clock, but may still exist in etcd; this "
		"member does nothing that needs it",
		{{"a keepalive returned a TTL", LEASE_HELD},
			{"etcd says that the lease is gone, or it was given up", LEASE_LOST}}},
	[LEASE_LOST] = {"lost", "the lease has ended, and its keys with it",
		{{"a new one is requested", LEASE_GRANTING}, {"none is wanted", LEASE_NONE}}},
};

const struct sm_machine lease_machine = {
	.name = "lease",
	.help = "The lease in etcd to which this member's keys are attached.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

/* These hold between any two calls. */
static void lease_assert_invariants(const struct lease *l)
{
	const bool has_lease = l->sm.state != LEASE_NONE && l->sm.state != LEASE_LOST;

	/* The id is chosen before the grant is sent, and forgotten with the lease, so a lost one is never renewed. */
	assert(has_lease == (l->id != 0));
	/* Only an answer of etcd about this very lease gives it a validity. */
	assert(l->valid_until == 0 || (has_lease && l->sm.state != LEASE_GRANTING));
	assert(l->valid_until != 0 || l->sm.state != LEASE_HELD);
	/* The active key moves to a successor only while the former lease is held. */
	assert(!l->former || l->sm.state == LEASE_HELD);
}

usec_t lease_margin(int64_t ttl)
{
	return usec_max(ttl * USEC_PER_SEC / 10, 500 * USEC_PER_MSEC);
}

usec_t lease_validity(int64_t ttl)
{
	return ttl * USEC_PER_SEC - lease_margin(ttl);
}

static usec_t lease_renewal_interval(struct lease *l)
{
	return prng_jitter(l->prng, l->ttl * USEC_PER_SEC / 3);
}

void lease_init(struct lease *l, int64_t ttl, int64_t saved, struct prng *prng, usec_t now,
	sm_observe_fn *observe, void *arg)
{
	*l = (struct lease){
		.prng = prng,
		.ttl_wanted = ttl,
		.ttl = ttl,
		.id = saved,
		.to_save = saved,
		.saved = saved,
		.replace_at = USEC_NEVER,
	};
	sm_init(&l->sm, &lease_machine, saved ? LEASE_SUSPENDED : LEASE_NONE, now, observe, arg);
	attempt_init(&l->grant);
	attempt_init(&l->keepalive);
	attempt_init(&l->save);
	attempt_init(&l->revoke);
	if (saved)
		attempt_schedule(&l->keepalive, now);
}

static int64_t lease_id_plus(int64_t id, int64_t n)
{
	return (int64_t)(((uint64_t)id + (uint64_t)n) & INT64_MAX);
}

void lease_inherit(struct lease *l, int64_t ttl, bool promised, usec_t now)
{
	l->predecessor = lease_id_plus(l->id, -ttl);
	l->ttl = MIN(ttl, l->ttl_wanted);
	if (ttl != l->ttl_wanted)
		l->replace_at = now + (promised ? (ttl - l->ttl) * USEC_PER_SEC : 0);
}

bool lease_is_changing(const struct lease *l, usec_t now)
{
	return now >= l->replace_at || l->former;
}

void lease_replace(struct lease *l, bool ready, usec_t now)
{
	if (ready && now >= l->replace_at && lease_valid(l, now))
		attempt_schedule(&l->grant, now);
	else if (l->sm.state != LEASE_GRANTING)
		attempt_unschedule(&l->grant);
}

static void lease_revoke(struct lease *l, int64_t id, usec_t at)
{
	l->to_revoke = id;
	l->revoke_deadline = at + 2 * l->ttl * USEC_PER_SEC;
	attempt_schedule(&l->revoke, at);
}

void lease_moved(struct lease *l, usec_t now)
{
	if (l->former)
		lease_revoke(l, l->former, now + MOVE_GRACE);
	l->former = 0;
	l->valid_until = usec_max(l->valid_until, l->next_until);
}

bool lease_valid(const struct lease *l, usec_t now)
{
	return l->sm.state == LEASE_HELD && now < l->valid_until;
}

static bool lease_saved(const struct lease *l)
{
	return l->saved == l->to_save || l->save_waived;
}

bool lease_takes_key(const struct lease *l, usec_t now)
{
	return lease_valid(l, now) && lease_saved(l) &&
	       (!l->former || l->next_until >= l->valid_until);
}

void lease_want(struct lease *l, bool wanted)
{
	l->wanted = wanted;
}

static void lease_save(struct lease *l, int64_t id, usec_t now)
{
	if (l->to_save == id)
		return;
	l->to_save = id;
	l->save_waived = false;
	l->save_deadline = now + l->ttl * USEC_PER_SEC;
	attempt_schedule(&l->save, now);
}

static void lease_lose(struct lease *l, usec_t now, const char *reason)
{
	l->id = l->former = 0;
	l->valid_until = l->next_until = 0;
	l->replace_at = USEC_NEVER;
	attempt_unschedule(&l->keepalive);
	sm_move(&l->sm, LEASE_LOST, now, "%s", reason);
}

void lease_not_found(struct lease *l, int64_t id, usec_t now)
{
	if (id != l->id || (l->sm.state != LEASE_HELD && l->sm.state != LEASE_SUSPENDED))
		return;
	lease_lose(l, now, "etcd answered a transaction with: lease not found");
}

void lease_give_up(struct lease *l, bool revoke, usec_t now, const char *reason)
{
	l->wanted = false;
	lease_save(l, 0, now);
	if (l->id == 0)
		return;
	if (revoke)
		lease_revoke(l, l->id, now);
	if (l->sm.state == LEASE_GRANTING) {
		l->id = 0;
		attempt_unschedule(&l->grant);
		sm_move(&l->sm, LEASE_NONE, now, "%s", reason);
	} else {
		lease_lose(l, now, reason);
	}
}

void lease_stop(struct lease *l)
{
	l->wanted = false;
	attempt_unschedule(&l->keepalive);
	attempt_unschedule(&l->grant);
}

static void lease_request(struct lease *l, usec_t now)
{
	l->id = prng_id(l->prng);
	l->ttl = l->ttl_wanted;
	attempt_schedule(&l->grant, now);
	sm_move(&l->sm, LEASE_GRANTING, now, "asking for %" PRId64 " s", l->ttl);
}

bool lease_step(struct lease *l, usec_t now)
{
	lease_assert_invariants(l);
	if (!lease_saved(l) && now >= l->save_deadline) {
		l->save_waived = true;
		return true;
	}
	switch ((enum lease_state)l->sm.state) {
	case LEASE_NONE:
	case LEASE_LOST:
		if (l->wanted) {
			lease_request(l, now);
			return true;
		}
		if (l->sm.state == LEASE_LOST) {
			sm_move(&l->sm, LEASE_NONE, now, "no lease is wanted");
			return true;
		}
		return false;
	case LEASE_GRANTING:
		if (l->wanted)
			return false;
		l->id = 0;
		attempt_unschedule(&l->grant);
		sm_move(&l->sm, LEASE_NONE, now, "no longer wanted");
		return true;
	case LEASE_HELD:
		if (now < l->valid_until)
			return false;
		l->former = 0;
		l->next_until = 0;
		sm_move(&l->sm, LEASE_SUSPENDED, now,
			"no keepalive was answered before the lease ran out%s%s",
			*l->sm.trouble ? "; " : "", l->sm.trouble);
		return true;
	case LEASE_SUSPENDED:
		return false;
	}
	return false;
}

bool lease_next(struct lease *l, usec_t now, uint64_t id, struct action *ret)
{
	if (attempt_next(&l->keepalive, now, id, ACTION_KEEPALIVE, l->id, ret)) {
		assert(l->id != 0);
		l->sent_keepalive = l->id;
		ret->ttl = l->ttl;
	} else if (attempt_next(&l->grant, now, id, ACTION_GRANT, l->id, ret)) {
		if (l->sm.state != LEASE_GRANTING)
			ret->lease = lease_id_plus(l->id, l->ttl_wanted);
		l->sent_grant = ret->lease;
		ret->ttl = l->ttl_wanted;
	} else if (attempt_next(&l->save, now, id, ACTION_SAVE_LEASE, l->to_save, ret)) {
		l->sent_save = l->to_save;
	} else {
		return attempt_next(&l->revoke, now, id, ACTION_REVOKE, l->to_revoke, ret);
	}
	return true;
}

/* Etcd returned a TTL for this lease, in reply to a request that was sent at `sent`. */
static void lease_renewed(struct lease *l, usec_t sent, int64_t ttl, usec_t now, const char *reason)
{
	usec_t *until = l->former ? &l->next_until : &l->valid_until;

	l->ttl = l->replace_at == USEC_NEVER ? ttl : MIN(ttl, l->ttl_wanted);
	*until = usec_max(*until, sent + lease_validity(l->ttl));
	l->renewal_due = usec_max(now, sent + lease_renewal_interval(l));
	attempt_schedule(&l->keepalive, l->renewal_due);
	if (now < l->valid_until) {
		if (l->sm.state != LEASE_HELD)
			sm_move(&l->sm, LEASE_HELD, now, "%s", reason);
		return;
	}
	if (l->sm.state == LEASE_GRANTING)
		sm_move(&l->sm, LEASE_SUSPENDED, now, "granted, but answered too late");
	sm_trouble(&l->sm, "the answer took longer than the TTL");
}

static void lease_on_grant(struct lease *l, usec_t now, const struct reply *reply)
{
	bool ours = l->sm.state == LEASE_GRANTING && l->sent_grant == l->id;
	bool granted =
		reply->outcome == OUTCOME_OK && reply->lease == l->sent_grant && reply->ttl > 0;

	if ((granted || reply->outcome == OUTCOME_EXISTS) && now >= l->replace_at && l->wanted &&
		lease_valid(l, now)) {
		l->former = l->id;
		l->id = l->sent_grant;
		l->replace_at = USEC_NEVER;
		attempt_schedule(&l->keepalive, now);
		lease_save(l, l->id, now);
	}
	if (granted) {
		attempt_succeeded(&l->grant);
		if (!ours)
			return;
		lease_renewed(l, l->grant.taken, reply->ttl, now, "etcd granted it");
		lease_save(l, l->id, now);
		return;
	}
	attempt_failed(&l->grant, l->prng);
	if (!ours)
		return;
	if (reply->outcome == OUTCOME_EXISTS) {
		/* The id has 63 random bits, so an earlier GRANT of this member has created the
		 * lease. */
		attempt_schedule(&l->keepalive, now);
		sm_move(&l->sm, LEASE_SUSPENDED, now,
			"it was granted before, but the answer was lost");
		lease_save(l, l->id, now);
		return;
	}
	attempt_schedule(&l->grant, now);
	sm_trouble(&l->sm, "grant: %s", reply_text(reply));
}

static void lease_on_keepalive(struct lease *l, usec_t now, const struct reply *reply)
{
	bool ours = l->sent_keepalive == l->id && l->id != 0;
	bool answered = reply->outcome == OUTCOME_OK && reply->lease == l->sent_keepalive;

	attempt_ended(&l->keepalive, answered || reply->outcome == OUTCOME_NOT_FOUND, l->prng);
	if (!ours)
		return;
	if (answered && reply->ttl > 0) {
		sm_trouble(&l->sm, "%s", "");
		lease_renewed(l, usec_max(l->keepalive.taken, usec_min(reply->sent_at, now)),
			reply->ttl, now, "a keepalive was answered");
	} else if (answered || reply->outcome == OUTCOME_NOT_FOUND) {
		lease_lose(l, now, "etcd answered a keepalive with: no such lease");
	} else {
		attempt_schedule(&l->keepalive, now);
		sm_trouble(&l->sm, "keepalive: %s", reply_text(reply));
	}
}

static void lease_on_revoke(struct lease *l, usec_t now, const struct reply *reply)
{
	if (reply->outcome == OUTCOME_OK || reply->outcome == OUTCOME_NOT_FOUND) {
		attempt_succeeded(&l->revoke);
		l->to_revoke = 0;
		return;
	}
	attempt_failed(&l->revoke, l->prng);
	if (now < l->revoke_deadline)
		attempt_schedule(&l->revoke, now);
}

bool lease_reply(struct lease *l, usec_t now, const struct reply *reply)
{
	if (reply->id == l->keepalive.id) {
		lease_on_keepalive(l, now, reply);
	} else if (reply->id == l->grant.id) {
		lease_on_grant(l, now, reply);
	} else if (reply->id == l->revoke.id) {
		lease_on_revoke(l, now, reply);
	} else if (reply->id == l->save.id) {
		/* If saving has failed, the next run only has to ask for a new lease. */
		attempt_succeeded(&l->save);
		l->saved = l->sent_save;
		if (l->saved != l->to_save)
			attempt_schedule(&l->save, now);
	} else {
		return false;
	}
	return true;
}

usec_t lease_wakeup(const struct lease *l)
{
	usec_t t = l->sm.state == LEASE_HELD ? l->valid_until : USEC_NEVER;

	if (!lease_saved(l))
		t = usec_min(t, l->save_deadline);
	t = usec_min(t, attempt_wakeup(&l->keepalive));
	t = usec_min(t, attempt_wakeup(&l->grant));
	t = usec_min(t, attempt_wakeup(&l->revoke));
	return usec_min(t, attempt_wakeup(&l->save));
}
