/*
 * struct lease: this member's lease in etcd, on which its keys hang.
 *
 * This member chooses the id. The lease is valid until "sending of the grant or keepalive + TTL
 * that etcd returned - margin" by the local clock. Afterwards it is suspended: nothing may rely on
 * it, although it may still exist in etcd, and the next keepalive that returns a TTL makes it valid
 * again. Only an answer of etcd ends a lease, never a transport error.
 *
 * Requests: GRANT, KEEPALIVE, REVOKE, SAVE_LEASE. The owner calls lease_step() until it returns
 * false, sends what lease_next() returns, and passes each reply to lease_reply().
 */
#ifndef CORE_LEASE_H
#define CORE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/attempt.h"
#include "core/prng.h"
#include "core/request.h"
#include "core/sm.h"

enum lease_state { LEASE_NONE, LEASE_GRANTING, LEASE_HELD, LEASE_SUSPENDED, LEASE_LOST };

extern const struct sm_machine lease_machine;

struct lease {
	struct sm sm;
	struct prng *prng;
	int64_t id;	    /* 0 in the states none and lost */
	int64_t ttl_wanted; /* seconds, for the next grant */
	int64_t ttl; /* seconds, as etcd last returned it; ttl_wanted before the first reply */
	usec_t valid_until; /* 0: it was never valid */
	bool wanted;
	struct attempt grant;
	struct attempt keepalive;
	struct attempt save;
	struct attempt revoke;
	int64_t sent_grant; /* lease ids in the outstanding requests */
	int64_t sent_keepalive;
	int64_t sent_save;
	int64_t to_save;
	int64_t saved;
	usec_t save_deadline; /* the registration waits for the disk until then */
	bool save_waived;     /* that time has passed */
	int64_t to_revoke;
	usec_t revoke_deadline; /* that lease has ended by itself by then */
};

/* The part of a TTL (in seconds) that is not used: a tenth, at least 500 ms. */
usec_t lease_margin(int64_t ttl);
/* How long a lease with this TTL is valid, counted from when the answered request was sent. */
usec_t lease_validity(int64_t ttl);

/* saved: the lease of the run before, or 0. It starts suspended, and a keepalive asks etcd about
 * it. */
void lease_init(struct lease *l, int64_t ttl, int64_t saved, struct prng *prng, usec_t now,
	sm_observe_fn *observe, void *arg);
/* Revokes a lease that this member does not use any more, so that its keys disappear at once. */
void lease_revoke(struct lease *l, int64_t id, usec_t now);
bool lease_valid(const struct lease *l, usec_t now);
/* The id is on disk, or saving it has taken longer than the TTL. */
bool lease_saved(const struct lease *l);
/* true: a lease is requested as soon as there is none. false: an outstanding grant is given up, but
 * a granted lease is kept. */
void lease_want(struct lease *l, bool wanted);
/* Etcd answered a transaction with "lease not found": this lease is lost if it still has that
 * id. */
void lease_not_found(struct lease *l, int64_t id, usec_t now);
/* Gives the lease up and clears the saved id. revoke false: another agent uses the lease, so it
 * stays. */
void lease_give_up(struct lease *l, bool revoke, usec_t now, const char *reason);
/* Sends no more keepalives: the lease ends by itself, or the next run of the agent takes it
 * over. */
void lease_stop(struct lease *l);

/* Returns true when the state changed. */
bool lease_step(struct lease *l, usec_t now);
bool lease_next(struct lease *l, usec_t now, uint64_t id, struct action *ret);
/* False if the reply is not to a request of the lease. */
bool lease_reply(struct lease *l, usec_t now, const struct reply *reply);
usec_t lease_wakeup(const struct lease *l);

#endif
