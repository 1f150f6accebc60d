/*
 * struct etcd_hedge: a lease keepalive for networks that lose packets.
 *
 * It sends one keepalive. If no answer arrives within the pause, it sends another one over another
 * connection, to another endpoint if there is one, and so on after each further pause, while it
 * still waits for the earlier ones, whose packets TCP may yet deliver. The first answer wins, and
 * the other attempts are cancelled. So a lost packet costs one pause, not the time until TCP
 * notices (1 s for the first packet of a connection). An endpoint that was silent for a pause while
 * another one answered is checked at once, because a watch at an etcd that hangs must leave it and
 * perhaps no other call would notice.
 *
 * Failures. A failed attempt does not affect the others; the hedge fails with the last of them, at
 * the latest after its timeout. It is UNKNOWN if any attempt was. If the first attempt fails at
 * once (refused), the hedge fails too: further attempts would not help against a cluster that is
 * down.
 *
 * Only keepalives are sent this way, because they may arrive twice or late without harm. The
 * result's sent_at is that of the attempt which was answered.
 */
#ifndef ETCD_HEDGE_H
#define ETCD_HEDGE_H

#include <stdint.h>

#include "base/usec.h"
#include "etcd/client.h"

struct etcd_hedge;

#define ETCD_HEDGE_MAX 8 /* attempts of one hedge */

struct etcd_hedge_options {
	usec_t timeout; /* for all attempts together */
	usec_t pause;	/* above 0; between the starts of two attempts */
	const char *pool;
};

/* Never fails itself. done is called once, from the loop or from etcd_free(), unless the hedge is
 * cancelled before. Do not start one within etcd_free(). */
struct etcd_hedge *etcd_hedge_keepalive(struct etcd *etcd, int64_t lease,
	const struct etcd_hedge_options *options, etcd_done_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void etcd_hedge_cancel(struct etcd_hedge *hedge);

#endif
