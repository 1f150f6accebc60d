/*
 * Decides how the members of the collective's own etcd change. The collective's leader calls
 * voters_decide() with the whole picture, carries out the one step that it returns, and asks again.
 * Nothing is remembered between two calls, so a new leader goes on wherever the former one has
 * stopped.
 *
 *     servers that can run etcd   voters   learners
 *     1                           1
 *     2                           1        1          two voters would both be needed
 *     3 and more                  3
 *     5 and more, by option       5
 *
 * On the way from one voter to three there are two for a moment, and the loss of either stops etcd.
 * So the second is promoted only when the third can follow at once.
 *
 * A voter is misplaced if it does not listen at its URL in etcd's list. It still takes part, because
 * it connects to the others, but two misplaced voters can't reach each other. So one voter moves at a
 * time: its URL is changed, it is restarted there, and only then the next one begins. A voter that has
 * moved by itself is listed there at once. etcd lists no URL twice, so a voter that has left a URL
 * which another one needs is parked: it is listed at an unused port until its own URL is free.
 *
 * etcd may refuse a step for a while: `unhealthy cluster` during the first five seconds of a
 * connection, `in sync` while a learner is copying. Nothing is wrong then: decide again at `again`.
 * After a request without an answer read the list again first, since it may still be carried out.
 */
#ifndef CORE_VOTERS_H
#define CORE_VOTERS_H

#include <stddef.h>
#include <stdint.h>

#include "base/name.h"
#include "base/usec.h"

#define VOTERS_URL_MAX	  256
#define VOTERS_REASON_MAX 256
#define VOTERS_NOWHERE	  ((size_t)-1)

/* So long a connection has to last before etcd accepts changes. */
#define VOTERS_SETTLED (5 * USEC_PER_SEC)
/* A learner without progress is given up after this time if it is in the way; sooner if two voters
 * wait for it, of which both are needed. */
#define VOTERS_LEARNER_LIMIT (180 * USEC_PER_SEC)
#define VOTERS_THIRD_LIMIT   (60 * USEC_PER_SEC)
/* A server whose learner was given up gets another turn after this time. */
#define VOTERS_RETRY (6 * 3600 * USEC_PER_SEC)

/* A member of the collective. */
struct voters_host {
	char name[NAME_MAX_LEN + 1];
	char url[VOTERS_URL_MAX]; /* at which its etcd is reached by others, with its present address */
	bool active;
	/* A voting member, whose server can run etcd: one that can join this cluster, or, where it is
	 * listed already, go on. */
	bool able;
	uint64_t lost; /* the etcd member whose data this server has lost; 0: none */
	bool restart;  /* its etcd is to be restarted */
	bool stops;    /* it holds a stop, so its server may go down at any moment */
	/* When `failed` was set in a step that removed its learner. 0: never, or a learner of it
	 * was in sync since. */
	usec_t failed_at;
	bool newer; /* its etcd member runs a later version than another one */
};

/* A member of etcd, as etcd lists it. Instants are of CLOCK_BOOTTIME, as far as this leader knows. */
struct voters_member {
	uint64_t id;
	char url[VOTERS_URL_MAX];
	size_t host; /* index of the host that runs it; VOTERS_NOWHERE: none does */
	bool learner;
	bool started;	/* it has a name in the list */
	bool leads;	/* etcd's leader */
	bool answers;	/* to a question just now */
	bool in_sync;	/* it has nearly all that etcd's leader has */
	bool misplaced; /* it answers, but does not listen at `url` */
	usec_t answers_since;
	usec_t unstarted_at; /* when this leader last saw that it had not started yet; 0: never */
	/* When it last answered, and had all or more than the time before. At first: when this leader
	 * first saw it in the list. */
	usec_t well_at;
};

struct voters_view {
	usec_t now;
	unsigned wanted;		 /* etcd.voters: 3 or 5 */
	usec_t replace_after;		 /* etcd.replace_after */
	const struct voters_host *hosts; /* sorted: the first of several equal ones is chosen */
	size_t n_hosts;
	const struct voters_member *members;
	size_t n_members;
	/* The key etcd/members differs from this list, also in what has started: so nothing was written
	 * since the last change. */
	bool unwritten;
};

enum voters_kind {
	VOTERS_NOTHING, /* nothing is to be done, or something is waited for */
	VOTERS_WRITE, /* write a key: without a later write a power failure of all would undo the last
			   * change */
	VOTERS_ADD,   /* a learner for `host`, at `url` */
	VOTERS_PROMOTE, /* `member` */
	VOTERS_REMOVE,	/* `member` */
	VOTERS_UPDATE,	/* `member`, to `url` */
	VOTERS_MOVE, /* the same for a voter that serves at its present URL; its restart follows */
	VOTERS_HAND_OVER, /* etcd's leadership, to `member`: the present leader is to go or to be
			   * restarted */
	VOTERS_RESTART,	  /* the etcd of `host`; told again until its `restart` is false */
};

struct voters_step {
	enum voters_kind kind;
	size_t member, host; /* indices in the view; VOTERS_NOWHERE */
	char url[VOTERS_URL_MAX];
	/* Decide again at this time even if nothing has changed. USEC_NEVER: only after a change. */
	usec_t again;
	bool failed; /* with VOTERS_REMOVE: remember the time as failed_at of `host` */
	char why[VOTERS_REASON_MAX]; /* with VOTERS_REMOVE: the cause alone, for the history */
	/* For the log and for `show`: what is done, or what is waited for and would help. */
	char reason[VOTERS_REASON_MAX];
};

void voters_decide(const struct voters_view *view, struct voters_step *ret);

/* ---- the same for one server: what its etcd has to do ---- */

enum voters_own {
	VOTERS_OWN_KEEP,  /* as it is */
	VOTERS_OWN_RUN,	  /* start it on its data */
	VOTERS_OWN_JOIN,  /* note the id of `member`, then start it without data */
	VOTERS_OWN_LEAVE, /* it was removed: stop it, set its data aside, and forget its id */
	VOTERS_OWN_LOST,  /* the data of `member` are gone: tell the leader, which replaces it */
};

struct voters_own_view {
	/* id, url, learner and started, from the key etcd/members: a change that no write has followed
	 * may still be undone. */
	const struct voters_member *members;
	size_t n_members;
	bool current;	 /* the key was read from etcd just now; false: from a copy */
	const char *url; /* of this server's etcd */
	uint64_t id;	 /* of the member whose data this server has, or had; 0: none */
	bool data;	 /* they are there */
	bool running;
};

/* *ret_member: the member of this server; VOTERS_NOWHERE: it has none. */
enum voters_own voters_decide_own(const struct voters_own_view *view, size_t *ret_member);

#endif
