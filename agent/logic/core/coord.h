/*
 * struct coord: the coordination core. It combines one member's lease, registration, leadership and
 * quorum.
 *
 * It does no I/O. The owner reports what happened (coord_input()), carries out what is to be done
 * until there is nothing left (coord_next()), and reports a tick at coord_wakeup() at the latest:
 *
 *     coord_input(c, now, &event);
 *     while (coord_next(c, now, &action))
 *             carry_out(&action);
 *     timer_set(coord_wakeup(c));
 *
 * `now` is CLOCK_BOOTTIME and never goes backwards. The `now` of the coord_next() that returns a
 * request counts as the time of its sending, so send the request at once or answer it with ERROR.
 * Requests and replies are described in core/request.h.
 *
 * Guarantees, whatever the network and the processes do:
 *  - coord_acting() is true only while this member's lease is valid by its own clock: never after
 *    "sent + TTL returned - margin", where margin = max(TTL / 10, 500 ms);
 *  - a lease is lost only if etcd says so, never because of a transport error;
 *  - a leader whose lease runs out by its own clock keeps its lease id and its key. It goes on
 *    leading if a later keepalive finds the lease alive and a read finds the key with the same
 *    create_revision;
 *  - an unknown outcome is never guessed: a read settles it;
 *  - replies with a raft_term below the highest one seen count as no reply. An etcd that was
 *    restored from a snapshot starts with a lower term. If the owner notices a restore (the
 *    revision went back, or the cluster id changed), it stops using this object, and makes a new
 *    one when the administrator has agreed.
 *
 * Two members never act as leader at the same time, as long as keys and leases end by themselves.
 * If an administrator deletes the leader key or revokes the leader's lease by hand, another member
 * may lead before the first one has heard of it. Until then only fencing stops the first one: its
 * writes compare the values of coord_fence().
 */
#ifndef CORE_COORD_H
#define CORE_COORD_H

#include <stdint.h>

#include "base/usec.h"
#include "core/request.h"
#include "core/roster.h"
#include "core/sm.h"

struct coord;

struct coord_config {
	const char *name;     /* of this member */
	const char *instance; /* unique to this run of the agent; "boot" of the active key */
	int64_t ttl;	      /* seconds, at least 2 */
	int64_t saved_lease;  /* from ACTION_SAVE_LEASE of the run before; 0: none */
	int64_t saved_ttl;    /* of that lease; 0: the same as ttl */
	/* Other processes may still rely on a coord_lease_end() of the run before. A shorter lease then
	 * replaces the saved one only when it would end after that instant. */
	bool promised;
	uint64_t seed; /* random, for lease ids and jitter */
	usec_t pulse;  /* how often the leader writes its pulse; 0: every 15 s */
	/* See coord_has_old_leases(). The raft term that the run before has saved; 0: none. */
	uint64_t saved_term;
};

enum coord_event_kind {
	COORD_TICK,
	/* A complete listing of members/, active/ and leader at one revision: BEGIN, one event for
	 * each key that exists, and END with the revision. Then the events of the watch follow;
	 * their order does not matter, and they may be repeated. A new listing may begin at any
	 * time. */
	COORD_VIEW_BEGIN,
	COORD_VIEW_END,
	COORD_MEMBER, /* name, record */
	COORD_ACTIVE, /* name, key */
	COORD_LEADER, /* key */
	COORD_REPLY,
	/* Hand leadership over: resign, and do not campaign for one TTL unless no other voting
	 * member is active. Without effect if this member does not lead, or if no other member
	 * could. */
	COORD_RESIGN,
	/* The server shuts down: do not campaign any more. A leader goes on leading. */
	COORD_ABSTAIN,
	/* The value of the active key has changed: write it again, under the same lease. */
	COORD_ANNOUNCE,
	/* The agent ends: resign, but leave the lease and the active key to the next run. Go on
	 * until coord_done(). */
	COORD_STOP,
};

struct coord_event {
	enum coord_event_kind kind;
	int64_t revision; /* VIEW_END */
	const char *name;
	struct record_info record;
	struct key_info key;
	const struct reply *reply;
};

struct coord *coord_new(const struct coord_config *config, usec_t now);
/* c may be NULL. Outstanding requests need no answer any more. */
void coord_free(struct coord *c);

void coord_input(struct coord *c, usec_t now, const struct coord_event *event);
bool coord_next(struct coord *c, usec_t now, struct action *ret);
/* When the next tick is due; USEC_NEVER if only replies are awaited, and after coord_done(). */
usec_t coord_wakeup(const struct coord *c);

/* This member leads, and its lease is valid at `now`. */
bool coord_acting(const struct coord *c, usec_t now);
/* When this member's lease ends by its own clock, which is before etcd ends it; 0: it has no valid lease, or is not
 * registered with it. */
usec_t coord_lease_end(const struct coord *c, usec_t now);
/* This member has quorum (core/quorum.h). */
bool coord_quorum(const struct coord *c, usec_t now);
/* After COORD_STOP: nothing is left to wait for. */
bool coord_done(const struct coord *c);

/* What writes to etcd have to compare. Every write of a member: members/<me> mod_revision ==
 * record_rev. Every write that only the leader may make, in addition: leader create_revision ==
 * leader_rev and lease == lease, active/<me> mod_revision == active_rev. */
struct coord_fence {
	bool may_write; /* quorum, and this member is registered */
	bool acting;	/* may_write, and coord_acting() */
	int64_t record_rev;
	int64_t leader_rev;
	int64_t lease; /* also if it does not lead: for keys that end with this member */
	int64_t active_rev;
	const char
		*why_not; /* if not may_write: the reason, for people; valid until the next input */
	bool no_quorum;	  /* that is the reason */
	/* Not set by the core: may_write is false only because the collective moves to another etcd. */
	bool moving;
};
void coord_fence(const struct coord *c, usec_t now, struct coord_fence *ret);

const struct roster *coord_roster(const struct coord *c);
/* Its state is an enum membership_state. */
const struct sm *coord_membership(const struct coord *c);
/* Another agent runs under this name; this member has been removed. See core/membership.h. */
bool coord_refused(const struct coord *c);
bool coord_removed(const struct coord *c);
/* When the last answered linearizable read was sent; 0: there was none yet. */
usec_t coord_last_read(const struct coord *c);
/* Leases of members that have died may still exist: etcd renews all leases when it elects a leader, also after a power
 * failure. This holds for a little more than a TTL after this member's start, and after the end of a long loss of
 * quorum, if the raft term has changed meanwhile. The roster is told: see roster_awaited_since(). */
bool coord_has_old_leases(const struct coord *c, usec_t now);

/* The state machines by index, for `show -v` and for the generated documents; NULL and false beyond
 * the last. */
const struct sm_machine *coord_machine(unsigned i);
bool coord_info(const struct coord *c, unsigned i, struct sm_info *ret);

#endif
