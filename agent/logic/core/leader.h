/*
 * struct leader: this member's part in the election of a leader.
 *
 * A transaction creates the leader key under this member's lease, if no leader key exists. Its
 * create_revision is the fence: every write of the leader compares it. The key is this member's if
 * it names this member and hangs on its lease, which no other member has.
 *
 * The roster may be out of date, so a change in it only makes this machine ask. It leads only after
 * a reply to a request of its own: a campaign that was applied, or a read that was sent afterwards
 * (state "confirming").
 *
 * Requests: CAMPAIGN, RESIGN, REPAIR, CLEAR, PULSE. The owner calls leader_step() until it returns
 * false, sends what leader_next() returns, and passes each reply to leader_reply().
 */
#ifndef CORE_LEADER_H
#define CORE_LEADER_H

#include <stdint.h>

#include "base/usec.h"
#include "core/attempt.h"
#include "core/lease.h"
#include "core/roster.h"

enum leader_state {
	LEADER_FOLLOWER,
	LEADER_WAITING,
	LEADER_CAMPAIGNING,
	LEADER_LEADER,
	LEADER_SUSPENDED,
	LEADER_CONFIRMING,
	LEADER_RESIGNING,
};

extern const struct sm_machine leader_machine;

/* What the machine decides on: the leader key and the members as the roster has them, and this
 * member's lease. It only borrows these; make it anew for each call. */
struct leader_view {
	const char *name; /* this member's */
	struct roster *roster;
	struct lease *lease;
	bool membership_known; /* the state of membership is not "waiting" */
	bool may_lead;	       /* membership_may_lead() */
	bool registered;       /* the state of membership is "active" */
	bool abstains;	       /* see COORD_ABSTAIN */
};

/* The key names this member and hangs on its lease. */
bool leader_view_is_ours(const struct leader_view *v);

struct leader {
	struct sm sm;
	struct prng *prng;
	int64_t fence;	     /* create_revision of this member's key; 0: none, or not certain */
	int64_t fence_lease; /* the lease on which that key hangs */
	usec_t hold_until; /* after a requested resignation: other members go first until then; or 0 */
	usec_t confirm_since; /* confirming: only a read that is sent from then on counts */
	bool confirmed; /* confirming: that read was answered; only the repair of the key is left */
	bool stopping;
	usec_t pulse_every;
	int64_t orphan_rev; /* mod_revision of a leader key that belongs to nobody; 0: none */
	usec_t clear_at;    /* when to delete that key */
	struct attempt clear;
	struct attempt campaign;
	struct attempt resign;
	struct attempt repair;
	struct attempt pulse;
	int64_t campaign_lease; /* values in the outstanding requests */
	int64_t repair_lease;
	int64_t repair_rev;
};

void leader_init(struct leader *l, usec_t pulse_every, struct prng *prng, usec_t now,
	sm_observe_fn *observe, void *arg);
/* This member leads, and its lease is valid. */
bool leader_acting(const struct leader *l, const struct lease *lease, usec_t now);
/* Returns true when the state changed. */
bool leader_step(struct leader *l, usec_t now, const struct leader_view *v);
/* Hands leadership over. Without effect if this member neither leads nor is about to, or if no
 * other voting member is active. */
void leader_resign(struct leader *l, usec_t now, const struct leader_view *v);
/* The agent ends: resigns, and does not campaign again. */
void leader_stop(struct leader *l);
/* The machine waits for a linearizable read that is sent at this time or later; USEC_NEVER: for
 * none. */
usec_t leader_wants_read(const struct leader *l);
/* The result of a linearizable read that was sent at `taken` is in the roster. */
void leader_read(struct leader *l, usec_t now, usec_t taken, const struct leader_view *v);
bool leader_next(
	struct leader *l, usec_t now, uint64_t id, const struct leader_view *v, struct action *ret);
/* False if the reply is not to a request of this machine. Put the reply's `own` into the roster
 * first. */
bool leader_reply(
	struct leader *l, usec_t now, const struct reply *reply, const struct leader_view *v);
/* After leader_stop(): this member has resigned, and no campaign is outstanding. */
bool leader_idle(const struct leader *l);
usec_t leader_wakeup(const struct leader *l);

#endif
