/*
 * struct quorum: whether this member can reach a majority of etcd.
 *
 * It has quorum if etcd answered a linearizable request that was sent no longer ago than a lease is
 * valid. Such a request needs a majority of etcd's members, so a member that is cut off with a
 * minority loses quorum by its local clock, without any message.
 *
 * Quorum also ends when this member's lease runs out: the last read may have been answered later
 * than the last keepalive, and other members may take over this member's work as soon as its lease
 * has ended. A later read restores quorum.
 */
#ifndef CORE_QUORUM_H
#define CORE_QUORUM_H

#include "base/usec.h"
#include "core/sm.h"

enum quorum_state { QUORUM_NO, QUORUM_YES };

extern const struct sm_machine quorum_machine;

struct quorum {
	struct sm sm;
	usec_t until;
	usec_t last; /* when the last answered request was sent; 0: never */
};

void quorum_init(struct quorum *q, usec_t now, sm_observe_fn *observe, void *arg);
bool quorum_has(const struct quorum *q, usec_t now);
/* Etcd answered a linearizable request that was sent at `taken`: there is quorum until taken +
 * validity. */
void quorum_answered(struct quorum *q, usec_t now, usec_t taken, usec_t validity);
/* Returns true when the state changed. */
bool quorum_step(struct quorum *q, usec_t now);
/* Ends quorum: answers so far do not count any more. */
void quorum_end(struct quorum *q, usec_t now, const char *why);
usec_t quorum_wakeup(const struct quorum *q);

#endif
