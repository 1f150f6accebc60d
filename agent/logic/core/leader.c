/*
 * This member's part in the election of a leader.
 *
 * If there is no leader key, a member sends CAMPAIGN after a small random delay. As leader it sends
 * a PULSE every 15 s, and RESIGN when it is asked to.
 *
 * Failures:
 *  - The outcome of the campaign is unknown: "confirming", until a read has settled it.
 *  - The lease is not valid any more by the local clock: "suspended", and "confirming" when it is
 *    valid again.
 *  - The leader key is gone, or another member has created it anew: "follower".
 *  - Somebody has overwritten the leader key by hand: "confirming", then REPAIR.
 *  - The leader key belongs to nobody: CLEAR. If somebody puts it by hand, without a lease or under
 *    the lease of a member that it does not name, it stays for ever (that member keeps the lease
 *    alive), and no member can lead. A key under a lease that the administrator has made ends with
 *    that lease. No other key counts as an orphan: the key of a leader at work must not be deleted
 *    because, for example, somebody has deleted its active key.
 */
#include "config.h"
#include "core/leader.h"

#include <assert.h>

#include "base/macros.h"
#include "base/text.h"

#define DELAY_MAX (100 * USEC_PER_MSEC)

/* ---- the states ---- */

static const struct sm_state states[] = {
	[LEADER_FOLLOWER] = {"follower",
		"another member leads, or this member is not eligible to lead",
		{{"there is no leader key, and this member is eligible to lead", LEADER_WAITING},
			{"the leader key is this member's", LEADER_CONFIRMING},
			{"the leader key is this member's, but it has to resign",
				LEADER_RESIGNING}}},
	[LEADER_WAITING] = {"waiting",
		"this member waits for up to 100 ms, so that not all campaign at once",
		{{"the delay has passed", LEADER_CAMPAIGNING},
			{"another member leads, or this member is no longer eligible to lead",
				LEADER_FOLLOWER},
			{"the leader key is this member's", LEADER_CONFIRMING},
			{"the leader key is this member's, but it has to resign",
				LEADER_RESIGNING}}},
	[LEADER_CAMPAIGNING] = {"campaigning", "this member creates the leader key",
		{{"the key was created, or is already this member's", LEADER_LEADER},
			{"another member leads, or the lease is gone", LEADER_FOLLOWER},
			{"the outcome is unknown", LEADER_CONFIRMING},
			{"the key was created, but the lease is no longer valid", LEADER_SUSPENDED},
			{"the key was created, but this member has to resign", LEADER_RESIGNING}}},
	[LEADER_LEADER] = {"leader", "this member leads, as long as its lease is valid",
		{{"the lease is no longer valid", LEADER_SUSPENDED},
			{"the leader key or the lease is gone", LEADER_FOLLOWER},
			{"the leader key was overwritten", LEADER_CONFIRMING},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_SUSPENDED] = {"suspended",
		"the lease is not valid by the local clock: this member keeps the leader key, but "
		"does nothing as leader",
		{{"the lease is valid again", LEADER_CONFIRMING},
			{"the leader key or the lease is gone", LEADER_FOLLOWER},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_CONFIRMING] = {"confirming",
		"this member reads from etcd whether the leader key is its own",
		{{"the key is this member's", LEADER_LEADER},
			{"the key is not this member's, or the lease is gone", LEADER_FOLLOWER},
			{"the lease is no longer valid", LEADER_SUSPENDED},
			{"it was asked to resign, or is no longer eligible to lead",
				LEADER_RESIGNING}}},
	[LEADER_RESIGNING] = {"resigning", "this member deletes the leader key",
		{{"the key is gone", LEADER_FOLLOWER}}},
};

const struct sm_machine leader_machine = {
	.name = "leader",
	.help = "This member's part in leadership.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

/* ---- the view ---- */

/* The leader key as last seen. Never NULL. */
static const struct roster_key *leader_view_key(const struct leader_view *v)
{
	return roster_leader_key(v->roster);
}

/* This member; NULL while the roster does not know it. */
static const struct roster_member *leader_view_self(const struct leader_view *v)
{
	return roster_find(v->roster, v->name);
}

bool leader_view_is_ours(const struct leader_view *v)
{
	const struct roster_key *key = leader_view_key(v);

	return key->present && v->lease->id != 0 && key->lease == v->lease->id &&
	       text_eq(key->value, v->name);
}

/* The key that was created at this revision still exists, whatever its value is now. */
static bool leader_view_was_created_at(const struct leader_view *v, int64_t create_rev)
{
	const struct roster_key *key = leader_view_key(v);

	return key->present && key->create_rev == create_rev;
}

/* The key hangs on no lease, or on the lease of a member that it does not name. */
static bool leader_view_is_orphan(const struct leader_view *v)
{
	const struct roster_key *key = leader_view_key(v);
	const struct roster_member *holder = roster_lease_owner(v->roster, key->lease, key->value);

	return key->present && (key->lease == 0 || (holder && !text_eq(holder->name, key->value)));
}

/* Other voting members are active. */
static bool leader_view_has_others(const struct leader_view *v)
{
	const struct roster_member *self = leader_view_self(v);
	unsigned n = roster_list(v->roster, ROSTER_ACTIVE | ROSTER_VOTING, NULL, NULL, 0);

	return n > (self && self->is_active && self->voting);
}

/* Notes in the roster that an applied transaction of this member has put the key. */
static void leader_view_key_put(
	const struct leader_view *v, int64_t create_rev, int64_t mod_rev, int64_t lease)
{
	struct key_info key = {
		.present = true,
		.create_rev = create_rev,
		.mod_rev = mod_rev,
		.lease = lease,
		.value = v->name,
	};

	(void)roster_update_leader(v->roster, &key, mod_rev);
}

/* ---- the machine ---- */

/* These hold between any two calls. */
static void leader_assert_invariants(const struct leader *l)
{
	switch ((enum leader_state)l->sm.state) {
	case LEADER_FOLLOWER:
	case LEADER_WAITING:
	case LEADER_CAMPAIGNING:
		/* No write can be fenced with the key of a former term. */
		assert(!l->fence && !l->fence_lease);
		break;
	case LEADER_LEADER:
	case LEADER_SUSPENDED:
	case LEADER_RESIGNING:
		/* A term belongs to one lease, and ends with it. */
		assert(l->fence_lease);
		break;
	case LEADER_CONFIRMING:
		/* It is reached both with a term and after a campaign whose outcome is unknown. */
		break;
	}
}

void leader_init(struct leader *l, usec_t pulse_every, struct prng *prng, usec_t now,
	sm_observe_fn *observe, void *arg)
{
	*l = (struct leader){.prng = prng, .pulse_every = pulse_every};
	attempt_init(&l->campaign);
	attempt_init(&l->resign);
	attempt_init(&l->repair);
	attempt_init(&l->clear);
	attempt_init(&l->pulse);
	sm_init(&l->sm, &leader_machine, LEADER_FOLLOWER, now, observe, arg);
}

bool leader_acting(const struct leader *l, const struct lease *lease, usec_t now)
{
	return l->sm.state == LEADER_LEADER && l->fence_lease == lease->id &&
	       lease_valid(lease, now);
}

static bool leader_is_on_hold(const struct leader *l, usec_t now, const struct leader_view *v)
{
	return now < l->hold_until && leader_view_has_others(v);
}

/* This member should lead if it can. */
static bool leader_is_wanted(const struct leader *l, usec_t now, const struct leader_view *v)
{
	const struct roster_member *self = leader_view_self(v);

	return v->may_lead && !l->stopping && self && self->voting && !leader_is_on_hold(l, now, v);
}

static bool leader_may_campaign(const struct leader *l, usec_t now, const struct leader_view *v)
{
	return leader_is_wanted(l, now, v) && v->registered && !v->abstains &&
	       lease_valid(v->lease, now);
}

static void leader_to_follower(
	struct leader *l, usec_t now, const struct leader_view *v, const char *why)
{
	const struct roster_key *key = leader_view_key(v);
	bool other = key->present && !text_eq(key->value, v->name);

	l->fence = 0;
	l->fence_lease = 0;
	attempt_unschedule(&l->campaign);
	attempt_unschedule(&l->resign);
	attempt_unschedule(&l->repair);
	attempt_unschedule(&l->pulse);
	sm_move(&l->sm, LEADER_FOLLOWER, now, "%s%s%s", why, other ? "; the leader is " : "",
		other ? key->value : "");
}

static void leader_to_confirming(struct leader *l, usec_t now, const char *why)
{
	attempt_unschedule(&l->pulse);
	l->confirm_since = now;
	l->confirmed = false;
	sm_move(&l->sm, LEADER_CONFIRMING, now, "%s", why);
}

static void leader_to_suspended(struct leader *l, usec_t now)
{
	attempt_unschedule(&l->pulse);
	attempt_unschedule(&l->repair);
	sm_move(&l->sm, LEADER_SUSPENDED, now, "the lease is no longer valid");
}

static const char *leader_why_resign(
	const struct leader *l, usec_t now, const struct leader_view *v)
{
	if (l->stopping)
		return "the agent is stopping";
	if (leader_is_on_hold(l, now, v))
		return "it was asked to resign";
	if (lease_is_changing(v->lease, now))
		return "member.ttl has changed";
	return v->may_lead ? "this member is not eligible to lead"
			   : "this member is no longer registered";
}

static void leader_to_resigning(struct leader *l, usec_t now, const struct leader_view *v)
{
	attempt_unschedule(&l->pulse);
	attempt_unschedule(&l->repair);
	attempt_schedule(&l->resign, now);
	sm_move(&l->sm, LEADER_RESIGNING, now, "%s", leader_why_resign(l, now, v));
}

/* A reply to this member's own request shows that the leader key is its own. */
static void leader_won(struct leader *l, usec_t now, const struct leader_view *v, const char *why)
{
	l->fence = leader_view_key(v)->create_rev;
	l->fence_lease = v->lease->id;
	if (!lease_valid(v->lease, now)) {
		leader_to_suspended(l, now);
	} else if (!leader_is_wanted(l, now, v)) {
		leader_to_resigning(l, now, v);
	} else {
		attempt_schedule(&l->pulse, now);
		sm_move(&l->sm, LEADER_LEADER, now, "%s at revision %lld", why,
			(long long)l->fence);
	}
}

/* If the leader key turns out to be this member's, confirms or resigns. The key may come from a
 * campaign that was given up, or from the run before, whose lease this one goes on with. */
static bool leader_found_own_key(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (!leader_view_is_ours(v) || !lease_valid(v->lease, now) || !v->membership_known)
		return false;
	if (leader_is_wanted(l, now, v)) {
		if (!v->registered)
			return false;
		attempt_unschedule(&l->campaign);
		leader_to_confirming(l, now, "the leader key is this member's");
	} else {
		attempt_unschedule(&l->campaign);
		l->fence = leader_view_key(v)->create_rev;
		l->fence_lease = v->lease->id;
		leader_to_resigning(l, now, v);
	}
	return true;
}

static bool leader_step_follower(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (leader_found_own_key(l, now, v))
		return true;
	if (leader_view_key(v)->present || !leader_may_campaign(l, now, v))
		return false;
	attempt_schedule(&l->campaign,
		now + (leader_view_has_others(v) ? (usec_t)prng_below(l->prng, DELAY_MAX) : 0));
	sm_move(&l->sm, LEADER_WAITING, now, "there is no leader");
	return true;
}

static bool leader_step_waiting(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (leader_found_own_key(l, now, v))
		return true;
	if (leader_view_key(v)->present || !leader_may_campaign(l, now, v)) {
		leader_to_follower(l, now, v,
			leader_view_key(v)->present ? "another member leads"
						    : "currently not eligible to lead");
		return true;
	}
	if (!attempt_due(&l->campaign, now))
		return false;
	sm_move(&l->sm, LEADER_CAMPAIGNING, now, "there is no leader");
	return true;
}

static bool leader_step_campaigning(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (attempt_pending(&l->campaign))
		return false;
	if (leader_found_own_key(l, now, v))
		return true;
	if (!leader_view_key(v)->present && leader_may_campaign(l, now, v))
		return false;
	leader_to_follower(l, now, v,
		leader_view_key(v)->present ? "another member leads"
					    : "currently not eligible to lead");
	return true;
}

static bool leader_step_leader(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (l->fence_lease != v->lease->id) {
		leader_to_follower(l, now, v, "the lease was lost");
	} else if (!leader_view_was_created_at(v, l->fence)) {
		leader_to_follower(l, now, v,
			leader_view_key(v)->present ? "the leader key was recreated"
						    : "the leader key was deleted");
	} else if (!lease_valid(v->lease, now)) {
		leader_to_suspended(l, now);
	} else if (!leader_is_wanted(l, now, v)) {
		leader_to_resigning(l, now, v);
	} else if (!leader_view_is_ours(v)) {
		leader_to_confirming(l, now, "the leader key was overwritten by hand");
	} else {
		return false;
	}
	return true;
}

static bool leader_step_suspended(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (l->fence_lease != v->lease->id)
		leader_to_follower(l, now, v, "the lease was lost");
	else if (!leader_view_was_created_at(v, l->fence))
		leader_to_follower(l, now, v, "the leader key is gone");
	else if (!leader_is_wanted(l, now, v))
		leader_to_resigning(l, now, v);
	else if (lease_valid(v->lease, now))
		leader_to_confirming(l, now, "the lease is valid again");
	else
		return false;
	return true;
}

static bool leader_step_confirming(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (v->lease->id == 0 || (l->fence && l->fence_lease != v->lease->id)) {
		leader_to_follower(l, now, v, "the lease was lost");
	} else if (l->fence && !leader_view_was_created_at(v, l->fence) &&
		   !leader_view_is_ours(v)) {
		leader_to_follower(l, now, v, "the leader key is gone");
	} else if (l->fence && !leader_is_wanted(l, now, v)) {
		leader_to_resigning(l, now, v);
	} else if (!lease_valid(v->lease, now)) {
		if (l->fence)
			leader_to_suspended(l, now);
		else
			leader_to_follower(l, now, v, "the lease is no longer valid");
	} else {
		if (l->confirmed && leader_view_was_created_at(v, l->fence) &&
			!leader_view_is_ours(v))
			attempt_schedule(&l->repair, now);
		return false;
	}
	return true;
}

static bool leader_step_resigning(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (l->fence_lease != v->lease->id)
		leader_to_follower(l, now, v, "the lease was lost");
	else if (!leader_view_was_created_at(v, l->fence))
		leader_to_follower(l, now, v, "resigned");
	else
		return false;
	return true;
}

/* The member whose leader key was overwritten repairs it. Every other member waits for a third of
 * the TTL and a random time, and deletes the key if it is still the same. */
static void leader_step_orphan(struct leader *l, usec_t now, const struct leader_view *v)
{
	usec_t grace = v->lease->ttl * USEC_PER_SEC / 3;
	int64_t rev = leader_view_key(v)->mod_rev;

	if (!leader_view_is_orphan(v) || !v->registered || l->stopping ||
		!lease_valid(v->lease, now)) {
		l->orphan_rev = 0;
		attempt_unschedule(&l->clear);
		return;
	}
	if (rev != l->orphan_rev) {
		attempt_unschedule(&l->clear);
		l->orphan_rev = rev;
		l->clear_at = now + grace + (usec_t)prng_below(l->prng, (uint64_t)grace / 2);
	}
	attempt_schedule(&l->clear, l->clear_at);
}

bool leader_step(struct leader *l, usec_t now, const struct leader_view *v)
{
	leader_assert_invariants(l);
	if (now >= l->hold_until)
		l->hold_until = 0;
	leader_step_orphan(l, now, v);
	switch ((enum leader_state)l->sm.state) {
	case LEADER_FOLLOWER:
		return leader_step_follower(l, now, v);
	case LEADER_WAITING:
		return leader_step_waiting(l, now, v);
	case LEADER_CAMPAIGNING:
		return leader_step_campaigning(l, now, v);
	case LEADER_LEADER:
		return leader_step_leader(l, now, v);
	case LEADER_SUSPENDED:
		return leader_step_suspended(l, now, v);
	case LEADER_CONFIRMING:
		return leader_step_confirming(l, now, v);
	case LEADER_RESIGNING:
		return leader_step_resigning(l, now, v);
	}
	return false;
}

void leader_resign(struct leader *l, usec_t now, const struct leader_view *v)
{
	if (l->sm.state == LEADER_FOLLOWER || !leader_view_has_others(v))
		return;
	l->hold_until = now + v->lease->ttl * USEC_PER_SEC;
}

void leader_stop(struct leader *l)
{
	l->stopping = true;
}

usec_t leader_wants_read(const struct leader *l)
{
	return l->sm.state == LEADER_CONFIRMING && !l->confirmed ? l->confirm_since : USEC_NEVER;
}

void leader_read(struct leader *l, usec_t now, usec_t taken, const struct leader_view *v)
{
	if (l->sm.state != LEADER_CONFIRMING || taken < l->confirm_since)
		return;
	if (v->lease->id == 0 || (l->fence && l->fence_lease != v->lease->id))
		return;
	if (leader_view_is_ours(v))
		leader_won(l, now, v, "confirmed: elected");
	else if (l->fence && leader_view_was_created_at(v, l->fence))
		l->confirmed = true;
	else
		leader_to_follower(l, now, v, "a read shows that this member is not the leader");
}

static bool leader_next_attempt(struct leader *l, usec_t now, uint64_t id, struct action *ret)
{
	return attempt_next(&l->resign, now, id, ACTION_RESIGN, 0, ret) ||
	       (l->sm.state == LEADER_CAMPAIGNING &&
		       attempt_next(&l->campaign, now, id, ACTION_CAMPAIGN, 0, ret)) ||
	       attempt_next(&l->repair, now, id, ACTION_REPAIR, 0, ret) ||
	       attempt_next(&l->clear, now, id, ACTION_CLEAR, 0, ret) ||
	       attempt_next(&l->pulse, now, id, ACTION_PULSE, 0, ret);
}

bool leader_next(
	struct leader *l, usec_t now, uint64_t id, const struct leader_view *v, struct action *ret)
{
	const struct roster_member *self = leader_view_self(v);

	if (!leader_next_attempt(l, now, id, ret))
		return false;
	if (self && ret->kind != ACTION_RESIGN)
		ret->record_rev = self->mod_rev;
	if (self && ret->kind != ACTION_CLEAR)
		ret->active_rev = self->active.mod_rev;
	ret->leader_rev = l->fence;
	switch (ret->kind) {
	case ACTION_RESIGN:
		assert(l->sm.state == LEADER_RESIGNING);
		break;
	case ACTION_CAMPAIGN:
		assert(!l->fence);
		ret->lease = l->campaign_lease = v->lease->id;
		ret->leader_rev = 0;
		break;
	case ACTION_REPAIR:
		ret->lease = l->repair_lease = v->lease->id;
		l->repair_rev = l->fence;
		break;
	case ACTION_CLEAR:
		ret->leader_rev = l->orphan_rev;
		break;
	case ACTION_PULSE:
		assert(l->sm.state == LEADER_LEADER);
		ret->lease = v->lease->id;
		break;
	default:
		break;
	}
	return true;
}

static const char *leader_reply_text(const struct reply *reply)
{
	return reply->outcome == OUTCOME_REFUSED ? "the keys changed concurrently"
						 : reply_text(reply);
}

static void leader_on_campaign(
	struct leader *l, usec_t now, const struct reply *reply, const struct leader_view *v)
{
	attempt_ended(&l->campaign, reply->outcome == OUTCOME_OK, l->prng);
	if (reply->outcome == OUTCOME_OK)
		leader_view_key_put(v, reply->revision, reply->revision, l->campaign_lease);
	if (reply->outcome == OUTCOME_NOT_FOUND)
		lease_not_found(v->lease, l->campaign_lease, now);
	if (l->sm.state != LEADER_CAMPAIGNING)
		return;
	if (leader_view_is_ours(v)) {
		leader_won(l, now, v, "elected");
	} else if (reply->outcome == OUTCOME_UNKNOWN) {
		leader_to_confirming(l, now, "the outcome of the campaign is not known");
	} else if (leader_view_key(v)->present || !leader_may_campaign(l, now, v)) {
		leader_to_follower(l, now, v,
			leader_view_key(v)->present ? "another member won"
						    : "currently not eligible to lead");
	} else {
		attempt_schedule(&l->campaign, now);
		sm_trouble(&l->sm, "campaign: %s", leader_reply_text(reply));
	}
}

static void leader_on_repair(
	struct leader *l, usec_t now, const struct reply *reply, const struct leader_view *v)
{
	attempt_ended(&l->repair, reply->outcome == OUTCOME_OK, l->prng);
	if (reply->outcome == OUTCOME_OK)
		leader_view_key_put(v, l->repair_rev, reply->revision, l->repair_lease);
	if (reply->outcome == OUTCOME_NOT_FOUND)
		lease_not_found(v->lease, l->repair_lease, now);
	if (l->sm.state != LEADER_CONFIRMING)
		return;
	if (reply->outcome == OUTCOME_OK && leader_view_is_ours(v) &&
		l->fence_lease == v->lease->id) {
		leader_won(l, now, v, "repaired: elected");
		return;
	}
	l->confirmed = false;
	l->confirm_since = now;
	sm_trouble(&l->sm, "repair: %s", leader_reply_text(reply));
}

/* The reply to a request to delete the leader key. */
static void leader_on_deleted(
	struct leader *l, struct attempt *a, const struct reply *reply, const struct leader_view *v)
{
	static const struct key_info none;

	attempt_ended(a, reply->outcome == OUTCOME_OK, l->prng);
	if (reply->outcome == OUTCOME_OK)
		(void)roster_update_leader(v->roster, &none, reply->revision);
}

static void leader_on_resign(
	struct leader *l, const struct reply *reply, const struct leader_view *v)
{
	leader_on_deleted(l, &l->resign, reply, v);
	if (reply->outcome == OUTCOME_OK || l->sm.state != LEADER_RESIGNING)
		return;
	attempt_schedule(&l->resign, 0);
	sm_trouble(&l->sm, "resign: %s", leader_reply_text(reply));
}

static void leader_on_pulse(struct leader *l, usec_t now, const struct reply *reply)
{
	bool again = reply->outcome == OUTCOME_UNKNOWN || reply->outcome == OUTCOME_REFUSED;
	usec_t next = l->pulse.taken + l->pulse_every;

	attempt_ended(&l->pulse, reply->outcome == OUTCOME_OK, l->prng);
	if (l->sm.state != LEADER_LEADER)
		return;
	attempt_schedule(&l->pulse, again ? now : next);
	sm_trouble(&l->sm, "%s%s", reply->outcome == OUTCOME_OK ? "" : "pulse: ",
		reply->outcome == OUTCOME_OK ? "" : leader_reply_text(reply));
}

bool leader_reply(
	struct leader *l, usec_t now, const struct reply *reply, const struct leader_view *v)
{
	if (reply->id == l->campaign.id) {
		leader_on_campaign(l, now, reply, v);
	} else if (reply->id == l->repair.id) {
		leader_on_repair(l, now, reply, v);
	} else if (reply->id == l->resign.id) {
		leader_on_resign(l, reply, v);
	} else if (reply->id == l->pulse.id) {
		leader_on_pulse(l, now, reply);
	} else if (reply->id == l->clear.id) {
		leader_on_deleted(l, &l->clear, reply, v);
	} else {
		return false;
	}
	return true;
}

bool leader_idle(const struct leader *l)
{
	return l->sm.state == LEADER_FOLLOWER && !attempt_pending(&l->campaign);
}

usec_t leader_wakeup(const struct leader *l)
{
	usec_t t = l->hold_until ? l->hold_until : USEC_NEVER;

	t = usec_min(t, attempt_wakeup(&l->campaign));
	t = usec_min(t, attempt_wakeup(&l->resign));
	t = usec_min(t, attempt_wakeup(&l->repair));
	t = usec_min(t, attempt_wakeup(&l->clear));
	return usec_min(t, attempt_wakeup(&l->pulse));
}
