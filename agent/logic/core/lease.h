/*
 * struct lease: this member's lease in etcd, on which its keys hang.
 *
 * This member chooses the id. The lease is valid until "sending of the grant or keepalive + TTL
 * that etcd returned - margin" by the local clock. Afterwards it is suspended: nothing may rely on
 * it, although it may still exist in etcd, and the next keepalive that returns a TTL makes it valid
 * again. Only an answer of etcd ends a lease, never a transport error.
 *
 * The TTL of a lease is fixed. A saved lease with another TTL than the wanted one is used until its
 * successor has been granted and the active key has moved there, so that key is never missing. Until
 * then the shorter of the two TTLs counts. The id of the successor is the sum of the former id and
 * the new TTL, so a run that was ended in between leaves nothing that the next one can't recognize.
 *
 * Requests: GRANT, KEEPALIVE, REVOKE, SAVE_LEASE. The owner calls lease_step() until it returns
 * false, sends what lease_next() returns, and passes each reply to lease_reply().
 */
#ifndef CORE_LEASE_H
#define CORE_LEASE_H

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
	usec_t renewal_due; /* follows from the last renewal, also of a lost lease; 0: there was none */
	bool wanted;
	usec_t replace_at;   /* when the successor may be requested; USEC_NEVER: none is needed */
	int64_t former;	     /* has the active key until that moves to `id`; 0: no move */
	usec_t next_until;   /* during a move: the validity of `id`; valid_until is the former's */
	int64_t predecessor; /* of the saved lease, if that is a successor */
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
/* Call it after lease_init() with the TTL of the saved lease. promised: see coord_config. */
void lease_inherit(struct lease *l, int64_t ttl, bool promised, usec_t now);
/* The lease is about to be replaced, so this member must not lead. */
bool lease_is_changing(const struct lease *l, usec_t now);
/* Requests the successor when that is due. ready: the member is registered, and has no leader key. */
void lease_replace(struct lease *l, bool ready, usec_t now);
/* The active key is on the present lease. */
void lease_moved(struct lease *l, usec_t now);
bool lease_valid(const struct lease *l, usec_t now);
/* The active key may be put on this lease: it is valid, outlasts what was promised under the former
 * one, and its id is on disk, or saving that has taken longer than the TTL. */
bool lease_takes_key(const struct lease *l, usec_t now);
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
