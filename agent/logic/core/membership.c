/*
 * This member's registration.
 *
 * When the first complete view shows this member's record and there is a lease, REGISTER makes the
 * member active.
 *
 * Failures:
 *  - There is no record, or it has another key: "removed", and the lease is revoked.
 *  - Somebody deletes or overwrites the active key by hand: the member registers again.
 *  - The active key belongs to the run before: the member waits until that lease ends.
 *  - The active key belongs to another agent with the same name: "refused".
 *  - The lease is lost: the member registers again under the next lease.
 */
#include "config.h"

#include "core/membership.h"

#include "base/macros.h"
#include "base/text.h"
#include "core/copy.h"

static const struct sm_state states[] = {
	[MEMBERSHIP_WAITING] = {"waiting", "this member has not read all of the registry yet",
		{{"the registry has this member's record", MEMBERSHIP_REGISTERING},
			{"the registry has no record with this member's key", MEMBERSHIP_REMOVED},
			{"the agent is stopping", MEMBERSHIP_STOPPED}}},
	[MEMBERSHIP_REGISTERING] = {"registering",
		"this member writes its active key, or waits until an earlier one expires",
		{{"the active key is this member's", MEMBERSHIP_ACTIVE},
			{"another agent is active under this name", MEMBERSHIP_REFUSED},
			{"the record is gone, or has another key", MEMBERSHIP_REMOVED},
			{"the agent is stopping", MEMBERSHIP_STOPPED}}},
	[MEMBERSHIP_ACTIVE] = {"active", "this member is registered and seen by the others",
		{{"the active key or the lease is gone", MEMBERSHIP_REGISTERING},
			{"another agent has taken over the registration", MEMBERSHIP_REFUSED},
			{"the record is gone, or has another key", MEMBERSHIP_REMOVED},
			{"the agent is stopping", MEMBERSHIP_STOPPED}}},
	[MEMBERSHIP_REFUSED] = {"refused",
		"another agent is active under this name: this one writes nothing and does not "
		"lead",
		{{"the other agent's active key is gone", MEMBERSHIP_REGISTERING},
			{"the record is gone, or has another key", MEMBERSHIP_REMOVED},
			{"the agent is stopping", MEMBERSHIP_STOPPED}}},
	[MEMBERSHIP_REMOVED] = {"removed",
		"this agent is not a member of the collective: it writes nothing and does not lead "
		"until it is invited again",
		{{"the record is back", MEMBERSHIP_REGISTERING},
			{"the agent is stopping", MEMBERSHIP_STOPPED}}},
	[MEMBERSHIP_STOPPED] = {"stopped",
		"the agent is stopping; the active key stays until its lease ends", {{0}}},
};

const struct sm_machine membership_machine = {
	.name = "membership",
	.help = "This member's own place in the collective.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

void membership_init(struct membership *m, const char *name, const char *instance,
	int64_t saved_lease, struct prng *prng, usec_t now, sm_observe_fn *observe, void *arg)
{
	*m = (struct membership){
		.prng = prng, .adopted_lease = saved_lease, .blocked_until = USEC_NEVER};
	copy_text(m->name, sizeof(m->name), name);
	copy_text(m->instance, sizeof(m->instance), instance);
	attempt_init(&m->registration);
	sm_init(&m->sm, &membership_machine, MEMBERSHIP_WAITING, now, observe, arg);
}

bool membership_may_lead(const struct membership *m)
{
	return m->sm.state == MEMBERSHIP_REGISTERING || m->sm.state == MEMBERSHIP_ACTIVE;
}

static const struct roster_key *membership_own_key(const struct roster_member *self)
{
	static const struct roster_key none;

	return self ? &self->active : &none;
}

/* Why this agent is not a member; NULL: it is one. */
static const char *membership_why_removed(const struct roster_member *self)
{
	if (!self || !self->present)
		return "the record of this member is gone from the registry: it was deleted, redo "
		       "invitation process";
	if (!self->valid)
		return "the record of this member failed verification: redo invitation process";
	if (!self->mine)
		return "Invalid certificate, redo invitation process: the registry has another key "
		       "for this name";
	return NULL;
}

/* This run of the agent has written the active key, under its current lease. */
static bool membership_is_own_key(
	const struct membership *m, const struct lease *l, const struct roster_key *key)
{
	return key->present && l->id != 0 && key->lease == l->id &&
	       text_eq(key->instance, m->instance);
}

/* The active key belongs to another agent, dead or alive, and must not be replaced. These may be
 * replaced at once: a key that this run has written under any lease, a key that the run before has
 * written under the lease that this run goes on with or under its predecessor, and a key without a lease. */
static bool membership_is_blocked_by(
	const struct membership *m, const struct lease *l, const struct roster_key *key)
{
	return key->present && key->lease != 0 && !text_eq(key->instance, m->instance) &&
	       key->lease != l->id && (m->registered_lease || key->lease != l->predecessor);
}

/* Another agent has registered under this agent's lease, and it is not the run before, from which
 * this one has the lease. So it runs on a copy of this agent's files. */
static bool membership_was_copied(
	const struct membership *m, const struct lease *l, const struct roster_key *key)
{
	bool earlier_run = l->id == m->adopted_lease && l->id != m->registered_lease;

	return key->present && l->id != 0 && key->lease == l->id &&
	       !text_eq(key->instance, m->instance) && !earlier_run;
}

static void membership_unblock(struct membership *m)
{
	m->blocked = false;
	m->blocked_until = USEC_NEVER;
}

static void membership_refuse(
	struct membership *m, usec_t now, const struct roster_key *key, const char *why)
{
	membership_unblock(m);
	attempt_unschedule(&m->registration);
	sm_move(&m->sm, MEMBERSHIP_REFUSED, now, "another agent named %s is active%s%s: %s",
		m->name, key->value[0] ? " at " : "", key->value, why);
}

static void membership_register(struct membership *m, usec_t now, const struct lease *l)
{
	if (lease_takes_key(l, now))
		attempt_schedule(&m->registration, now);
	else
		attempt_unschedule(&m->registration);
}

static bool membership_step_registering(
	struct membership *m, usec_t now, const struct roster_member *self, struct lease *l)
{
	const struct roster_key *key = membership_own_key(self);

	if (membership_was_copied(m, l, key)) {
		lease_give_up(l, false, now, "another agent uses this lease");
		membership_refuse(m, now, key, "it runs on a copy of this agent's files");
		return true;
	}
	if (membership_is_blocked_by(m, l, key)) {
		attempt_unschedule(&m->registration);
		if (!m->blocked) {
			m->blocked = true;
			m->blocking_lease = key->lease;
			m->blocked_until =
				now + l->ttl * USEC_PER_SEC + lease_margin(l->ttl) + USEC_PER_SEC;
			sm_trouble(&m->sm,
				"waiting for the registration of an earlier run%s%s to expire",
				key->value[0] ? " at " : "", key->value);
		} else if (key->lease != m->blocking_lease) {
			membership_refuse(m, now, key, "it has registered again");
			return true;
		} else if (now >= m->blocked_until && !lease_valid(l, now)) {
			/* Etcd has been out of reach, and no lease ends while it is down. */
			m->blocked_until = now + l->ttl * USEC_PER_SEC;
		} else if (now >= m->blocked_until) {
			membership_refuse(m, now, key, "its registration did not expire");
			return true;
		}
		return false;
	}
	membership_unblock(m);
	if (membership_is_own_key(m, l, key)) {
		attempt_unschedule(&m->registration);
		m->registered_lease = l->id;
		sm_move(&m->sm, MEMBERSHIP_ACTIVE, now, "registered at revision %lld",
			(long long)key->mod_rev);
		return true;
	}
	membership_register(m, now, l);
	return false;
}

static bool membership_step_active(
	struct membership *m, usec_t now, const struct roster_member *self, struct lease *l)
{
	const struct roster_key *key = membership_own_key(self);

	if (membership_is_own_key(m, l, key)) {
		if (m->written_value != m->value)
			membership_register(m, now, l);
		else
			attempt_unschedule(&m->registration);
		m->registered_lease = l->id;
		lease_moved(l, now);
		return false;
	}
	if (l->former && key->lease == l->former && text_eq(key->instance, m->instance)) {
		membership_register(m, now, l);
		return false;
	}
	if (membership_was_copied(m, l, key)) {
		lease_give_up(l, false, now, "another agent uses this lease");
		membership_refuse(m, now, key, "it runs on a copy of this agent's files");
		return true;
	}
	if (l->id != m->registered_lease)
		sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the lease was lost");
	else if (!key->present)
		sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the active key was deleted");
	else
		sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the active key was overwritten");
	return true;
}

static bool membership_step_refused(
	struct membership *m, usec_t now, const struct roster_member *self, struct lease *l)
{
	const struct roster_key *key = membership_own_key(self);

	/* This agent's keepalives would keep the other agent's key alive. */
	if (key->present && l->id != 0 && key->lease == l->id &&
		!text_eq(key->instance, m->instance)) {
		lease_give_up(l, false, now, "another agent uses this lease");
		return true;
	}
	if (key->present && key->lease != 0 && !text_eq(key->instance, m->instance))
		return false;
	sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the other agent's registration is gone");
	return true;
}

/* This agent is not a member under its name, for the reason `why`. It may be one under another
 * name. */
static void membership_leave(
	struct membership *m, usec_t now, const struct roster *r, struct lease *l, const char *why)
{
	const struct roster_member *mine = roster_find_own(r);

	membership_unblock(m);
	attempt_unschedule(&m->registration);
	lease_give_up(l, true, now, "this member was removed");
	/* a member that has run under its name was deleted, even if another one has the same key */
	if (mine && m->sm.state == MEMBERSHIP_WAITING)
		sm_move(&m->sm, MEMBERSHIP_REMOVED, now,
			"this member joined as %s: set member.name in collective.conf to that name "
			"and restart collectived; if %s is another server with the same key, redo "
			"invitation process",
			mine->name, mine->name);
	else
		sm_move(&m->sm, MEMBERSHIP_REMOVED, now, "%s", why);
}

bool membership_step(struct membership *m, usec_t now, const struct roster *r, struct lease *l)
{
	const struct roster_member *self = roster_find(r, m->name);
	const char *why_out = membership_why_removed(self);

	if (m->sm.state == MEMBERSHIP_STOPPED || !roster_complete(r))
		return false;
	if (why_out && m->sm.state != MEMBERSHIP_REMOVED) {
		membership_leave(m, now, r, l, why_out);
		return true;
	}
	lease_want(l, !why_out);
	switch ((enum membership_state)m->sm.state) {
	case MEMBERSHIP_WAITING:
		sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the view is complete");
		return true;
	case MEMBERSHIP_REGISTERING:
		return membership_step_registering(m, now, self, l);
	case MEMBERSHIP_ACTIVE:
		return membership_step_active(m, now, self, l);
	case MEMBERSHIP_REFUSED:
		return membership_step_refused(m, now, self, l);
	case MEMBERSHIP_REMOVED:
		if (why_out)
			return false;
		sm_move(&m->sm, MEMBERSHIP_REGISTERING, now, "the record is back");
		return true;
	case MEMBERSHIP_STOPPED:
		return false;
	}
	return false;
}

void membership_announce(struct membership *m)
{
	m->value++;
}

void membership_stop(struct membership *m, usec_t now)
{
	if (m->sm.state == MEMBERSHIP_STOPPED)
		return;
	membership_unblock(m);
	attempt_unschedule(&m->registration);
	sm_move(&m->sm, MEMBERSHIP_STOPPED, now, "the agent is stopping");
}

bool membership_next(struct membership *m, usec_t now, uint64_t id, const struct roster *r,
	const struct lease *l, struct action *ret)
{
	const struct roster_member *self = roster_find(r, m->name);

	if (!self || !lease_valid(l, now) ||
		!attempt_next(&m->registration, now, id, ACTION_REGISTER, l->id, ret))
		return false;
	m->sent_lease = l->id;
	m->sent_value = m->value;
	m->sent_active_rev = self->active.present ? self->active.mod_rev : 0;
	ret->record_rev = self->mod_rev;
	ret->active_rev = m->sent_active_rev;
	return true;
}

static void membership_on_registered(
	struct membership *m, usec_t now, const struct reply *reply, struct roster *r)
{
	const struct roster_member *self = roster_find(r, m->name);
	struct key_info key = {
		.present = true,
		.create_rev = reply->revision,
		.mod_rev = reply->revision,
		.lease = m->sent_lease,
		.instance = m->instance,
		.value = self ? self->address : NULL,
	};

	if (m->sent_active_rev && self && self->active.mod_rev == m->sent_active_rev)
		key.create_rev = self->active.create_rev;
	(void)roster_update_active(r, now, m->name, &key, reply->revision);
}

bool membership_reply(struct membership *m, usec_t now, const struct reply *reply, struct roster *r,
	struct lease *l)
{
	if (reply->id != m->registration.id)
		return false;
	if (reply->outcome == OUTCOME_OK) {
		attempt_succeeded(&m->registration);
		m->written_value = m->sent_value;
		membership_on_registered(m, now, reply, r);
		return true;
	}
	attempt_failed(&m->registration, m->prng);
	if (reply->outcome == OUTCOME_NOT_FOUND)
		lease_not_found(l, m->sent_lease, now);
	if (m->sm.state == MEMBERSHIP_REGISTERING)
		sm_trouble(&m->sm, "register: %s",
			reply->outcome == OUTCOME_REFUSED ? "the registry changed concurrently"
							  : reply_text(reply));
	return true;
}

usec_t membership_wakeup(const struct membership *m)
{
	return usec_min(m->blocked_until, attempt_wakeup(&m->registration));
}
