/*
 * struct rounds: the decisions of the barrier (barrier/barrier.h). Pure: report events, then call rounds_next() until it
 * returns ROUNDS_IDLE.
 *
 * Each member has one open question at most, for the highest revision that was awaited when it was asked. Waits that
 * begin meanwhile share the next one. A question that fails is repeated with exponential backoff.
 *
 * A wait is complete only when each of its servers that is active has confirmed: time alone proves nothing about a confluent. A
 * member is asked until it confirms, even if nobody waits any more. Once that has taken ROUNDS_DETOUR, it is also asked through etcd.
 *
 * Nobody is asked before this server's confluent has the revision. A question can cost the other member its confluent
 * (follow/permit.h), which helps no node while this one hangs, too. The change itself reaches all members without a question.
 */
#ifndef BARRIER_ROUNDS_H
#define BARRIER_ROUNDS_H

#include <stdint.h>

#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"

#define ROUNDS_BACKOFF_MIN (50 * USEC_PER_MSEC)
#define ROUNDS_BACKOFF_MAX (500 * USEC_PER_MSEC)
/* The rest of the second for which an installer waits is enough for a question and its answer through etcd. */
#define ROUNDS_DETOUR (400 * USEC_PER_MSEC)

/* Belongs to the caller, who ends it early with list_del(). */
struct rounds_wait {
	struct list link;
	int64_t revision;
	usec_t begun;
	const char **servers; /* the members that it waits for, ended by NULL; NULL: all */
	bool local;	      /* for this server's confluent only */
	bool narrow;	      /* it needs only some entries of the revision */
	bool has_here;	      /* set by rounds_next(): this server's confluent has it */
};

struct rounds_member {
	struct list link;
	char name[NAME_MAX_LEN + 1];
	bool active;
	int64_t confirmed; /* the caller raises it for an answer through etcd */
	int64_t whole;	   /* and this one, since such an answer is about all entries */
	int64_t asked;	   /* revision of the open question; 0: none */
	int64_t owed;	   /* revision of the last question, until one is confirmed; 0: none */
	usec_t owed_since;
	int64_t wanted; /* the highest revision that a wait needs from it now; 0: none */
	int64_t detour; /* revision of the last question through etcd; 0: none */
	usec_t retry_at, backoff;
	void *question; /* for the caller, like the next */
	int64_t report; /* the last `detour` for which a report has waited */
};

struct rounds {
	struct list waits, members;
	usec_t timeout;
	int64_t narrow; /* set by the caller: this server's confluent satisfies narrow waits up to this revision */
};

enum rounds_step {
	ROUNDS_IDLE,	 /* until the next event, or `wake` */
	ROUNDS_ASK,	 /* `member` for member->asked; report the result with rounds_answered() */
	ROUNDS_CANCEL,	 /* the open question of `member` */
	ROUNDS_COMPLETE, /* `wait` has ended */
	ROUNDS_TIMEOUT,	 /* likewise; `member` is late, or if that is NULL, this server */
};

struct rounds_action {
	struct rounds_member *member; /* valid until its question has ended */
	struct rounds_wait *wait;
	usec_t wake;
};

void rounds_init(struct rounds *r, usec_t timeout);
void rounds_done(struct rounds *r);
void rounds_add(struct rounds *r, struct rounds_wait *wait);
/* Call it for a wait that is not local: questions that were asked before it began did not name its entries. */
void rounds_reopen(struct rounds *r, const struct rounds_wait *wait);
/* True: the wait needs an answer of this member that has not come. */
bool rounds_awaits(const struct rounds_wait *wait, const struct rounds_member *member);
/* Returns a member that keeps the wait from ending; NULL: this server does. */
struct rounds_member *rounds_late(struct rounds *r, const struct rounds_wait *wait);
/* The active members, without this one. */
void rounds_set_members(struct rounds *r, const char *const *names, unsigned n);
void rounds_answered(struct rounds_member *member, bool confirmed, usec_t now);
/* applied: the revision that this server's confluent has. */
enum rounds_step rounds_next(
	struct rounds *r, int64_t applied, usec_t now, struct rounds_action *ret);

#endif
