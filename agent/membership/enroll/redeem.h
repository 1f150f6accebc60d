/*
 * struct redeems: the requests to redeem an invitation that the user of enroll/server.h has not
 * answered yet. There is one redeem per invitation at a time, but any number of connections may
 * wait for its answer: a joiner that lost its connection and returns with the same key waits for
 * the same answer.
 *
 * Internal to enroll/server.c. This module also implements enroll_redeem_done() and
 * enroll_redeem_fail() of enroll/server.h.
 */
#ifndef ENROLL_REDEEM_H
#define ENROLL_REDEEM_H

#include "base/err.h"
#include "base/list.h"
#include "base/macros.h"
#include "enroll/invitations.h"
#include "enroll/server.h"

struct redeem;

struct redeems {
	struct invitations *invitations;
	struct enroll_server_ops ops;
	void *arg;
	struct list all; /* struct redeem */
	unsigned count;
	uint64_t answered; /* number of joiners that got a bundle */
};

struct redeem_waiter {
	struct list link;
	/* Called once, unless redeem_leave() is called before. The waiter is already off the list
	 * then. */
	void (*answer)(struct redeem_waiter *waiter, const struct enroll_answer *answer);
};

void redeems_init(struct redeems *all, struct invitations *invitations,
	const struct enroll_server_ops *ops, void *arg);
/* Cancels all redeems without answering their waiters. */
void redeems_done(struct redeems *all);

/*
 * Starts the redeem of a connection that has proved the invitation's pre-shared key: checks the
 * name and the certificate request, binds the invitation to the joiner's public key and, when that
 * is on disk, calls ops.redeem. Takes over the contents of the request. 0: the waiter will be
 * answered, perhaps within this call. -EACCES: the token is not valid for this request. -EBADMSG:
 * the request is invalid.
 */
[[nodiscard]] int redeem_ask(struct redeems *all,
	const unsigned char identity[INVITATION_IDENTITY_LEN], struct enroll_request *request,
	const char *peer, const char *reached, struct redeem_waiter *waiter, struct err *err);
/* The waiter does not want an answer any more; the redeem goes on. */
void redeem_leave(struct redeem_waiter *waiter);

#endif
