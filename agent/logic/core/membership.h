/*
 * struct membership: whether this agent is registered as a member of the collective.
 *
 * Two keys decide. members/<name>, the record, says that the name is a member: the record must
 * exist, verify, and have this member's public key. active/<name> says that an agent runs under the
 * name. If it hangs on this agent's lease and has its instance, the agent is registered. Otherwise
 * the key belongs to an earlier run whose lease has yet to end, or to a second agent with the same
 * name. To tell the two apart the agent waits for the time in which a lease ends. If the key is
 * still there, this agent is refused, and writes nothing until the key is gone.
 *
 * After a restart the agent goes on with the saved lease of the run before and takes over its key.
 * An agent whose own registration is taken over in this way has been copied, files and all: it
 * gives way.
 *
 * Request: REGISTER. The owner calls membership_step() until it returns false, sends what
 * membership_next() returns, and passes each reply to membership_reply().
 */
#ifndef CORE_MEMBERSHIP_H
#define CORE_MEMBERSHIP_H

#include <stdint.h>

#include "base/usec.h"
#include "core/attempt.h"
#include "core/lease.h"
#include "core/roster.h"

enum membership_state {
	MEMBERSHIP_WAITING,
	MEMBERSHIP_REGISTERING,
	MEMBERSHIP_ACTIVE,
	MEMBERSHIP_REFUSED,
	MEMBERSHIP_REMOVED,
	MEMBERSHIP_STOPPED,
};

extern const struct sm_machine membership_machine;

struct membership {
	struct sm sm;
	struct prng *prng;
	char name[NAME_MAX_LEN + 1];
	char instance[REQUEST_TEXT_MAX];
	struct attempt registration;
	int64_t sent_lease; /* values in the outstanding REGISTER */
	int64_t sent_active_rev;
	/* The values of the active key are numbered: the present one, that of the last REGISTER, and that in etcd. */
	unsigned value, sent_value, written_value;
	int64_t adopted_lease;	  /* saved by the run before, and used by this one; 0: none */
	int64_t registered_lease; /* under which this run was registered; 0: never */
	bool blocked;		  /* the active key belongs to another run or agent */
	int64_t blocking_lease;	  /* on which that key hangs */
	usec_t blocked_until;	  /* if the key still exists then, it is a second agent's */
};

void membership_init(struct membership *m, const char *name, const char *instance,
	int64_t saved_lease, struct prng *prng, usec_t now, sm_observe_fn *observe, void *arg);
/* This member is registered or registers, so it may lead. */
bool membership_may_lead(const struct membership *m);
/* Returns true when the state changed. */
bool membership_step(struct membership *m, usec_t now, const struct roster *r, struct lease *l);
/* The value of the active key has changed. An active member writes it again, and stays active meanwhile. */
void membership_announce(struct membership *m);
/* The agent ends. The active key stays until its lease ends or the next run takes it over. */
void membership_stop(struct membership *m, usec_t now);
bool membership_next(struct membership *m, usec_t now, uint64_t id, const struct roster *r,
	const struct lease *l, struct action *ret);
/* False if the reply is not to a request of this machine. Put the reply's `own` into the roster
 * first. */
bool membership_reply(struct membership *m, usec_t now, const struct reply *reply, struct roster *r,
	struct lease *l);
usec_t membership_wakeup(const struct membership *m);

#endif
