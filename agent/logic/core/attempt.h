/*
 * struct attempt: when to send one kind of request, and when to send it again.
 *
 * At most one request of the kind is outstanding. After a failure the next one may be sent 20 ms
 * after the failed one was sent, then after 40 ms and so on up to 640 ms, with jitter. So a request
 * that timed out is repeated at once, and a connection that is refused causes no storm. (Each
 * attempt goes to the next endpoint; the caller sees to that.)
 *
 *     attempt_schedule(a, when);             the caller wants a request
 *     if (attempt_due(a, now))
 *             attempt_start(a, id, now);     and sends it
 *     attempt_succeeded(a);                  or attempt_failed(), when the reply comes
 */
#ifndef CORE_ATTEMPT_H
#define CORE_ATTEMPT_H

#include <stdint.h>

#include "base/usec.h"
#include "core/prng.h"
#include "core/request.h"

struct attempt {
	uint64_t id;	   /* of the outstanding request; 0: there is none */
	usec_t taken;	   /* when it was sent */
	usec_t due;	   /* when the next one is wanted; USEC_NEVER: none is */
	usec_t not_before; /* end of the pause after a failure */
	unsigned failures; /* since the last success */
};

void attempt_init(struct attempt *a);
/* Whether a request is outstanding. */
static inline bool attempt_pending(const struct attempt *a)
{
	return a->id != 0;
}
/* Wants a request at `when`, or as soon afterwards as the pause allows. The earliest `when`
 * counts. */
void attempt_schedule(struct attempt *a, usec_t when);
/* Wants no further request. An outstanding one will still be answered. */
void attempt_unschedule(struct attempt *a);
bool attempt_due(const struct attempt *a, usec_t now);
/* The caller sends the request now. Wants no further one. */
void attempt_start(struct attempt *a, uint64_t id, usec_t now);
/* If a request is due, starts it, and makes the action: with this kind, id and lease. */
bool attempt_next(struct attempt *a, usec_t now, uint64_t id, enum action_kind kind, int64_t lease,
	struct action *ret);
/* The outstanding request was answered: there is no pause before the next one. */
void attempt_succeeded(struct attempt *a);
/* The outstanding request failed: a pause begins. Call attempt_schedule() to repeat the request. */
void attempt_failed(struct attempt *a, struct prng *prng);
/* One of these two. */
void attempt_ended(struct attempt *a, bool succeeded, struct prng *prng);
/* When attempt_due() becomes true; USEC_NEVER while a request is outstanding. */
usec_t attempt_wakeup(const struct attempt *a);

#endif
