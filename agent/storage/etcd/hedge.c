/*
 * Each attempt is a call of its own (call.c) to one endpoint, without retries; a timer starts the
 * next one. hedge_finish() is the only exit.
 */
#include "config.h"
#include "etcd/hedge.h"

#include <stdlib.h>

#include "base/mem.h"
#include "etcd/client_private.h"
#include "io/loop.h"

struct attempt {
	struct etcd_hedge *hedge;
	struct etcd_call *call; /* NULL: the attempt has ended */
};

struct etcd_hedge {
	struct etcd *etcd;
	int64_t lease;
	usec_t deadline;
	usec_t pause;
	char *pool;
	struct loop_timer *timer;
	struct attempt attempts[ETCD_HEDGE_MAX];
	size_t begun;
	size_t open;
	bool unknown; /* an attempt that has ended may have been applied */
	etcd_done_fn *done;
	void *arg;
};

void etcd_hedge_cancel(struct etcd_hedge *hedge)
{
	if (!hedge)
		return;
	for (size_t i = 0; i < hedge->begun; i++)
		etcd_cancel(hedge->attempts[i].call);
	loop_timer_free(hedge->timer);
	free(hedge->pool);
	free(hedge);
}

/* Returns the bit set of the endpoints at which one of the first n attempts is under way. */
static unsigned hedge_endpoints(const struct etcd_hedge *hedge, size_t n)
{
	unsigned bits = 0;

	for (size_t i = 0; i < n; i++) {
		if (hedge->attempts[i].call)
			bits |= etcd_call_endpoint(hedge->attempts[i].call);
	}
	return bits;
}

/* Checks the endpoints that were silent for a pause while another one answered. A cancelled attempt
 * cannot show any more that its endpoint has failed, and others, such as a watch, need to know. */
static void hedge_check_silent(const struct etcd_hedge *hedge)
{
	struct etcd *etcd = hedge->etcd;
	unsigned silent = hedge_endpoints(hedge, hedge->begun - 1) & ~(1U << etcd->current);

	for (size_t i = 0; i < etcd->n; i++) {
		if (silent & 1U << i)
			etcd_session_check(etcd->endpoints[i]);
	}
}

static void hedge_finish(struct etcd_hedge *hedge, const struct etcd_result *result)
{
	struct etcd_result whole = *result;
	etcd_done_fn *done = hedge->done;
	void *arg = hedge->arg;

	if (whole.outcome == ETCD_REFUSED && hedge->unknown)
		whole.outcome = ETCD_UNKNOWN;
	if (whole.outcome == ETCD_OK)
		hedge_check_silent(hedge);
	etcd_hedge_cancel(hedge);
	done(&whole, arg);
}

static void hedge_on_attempt(const struct etcd_result *result, void *arg)
{
	struct attempt *attempt = arg;
	struct etcd_hedge *hedge = attempt->hedge;

	attempt->call = NULL;
	hedge->open--;
	hedge->unknown |= result->outcome == ETCD_UNKNOWN;
	if (result->outcome == ETCD_OK || result->outcome == ETCD_NOT_FOUND || !hedge->open)
		hedge_finish(hedge, result);
}

static void hedge_begin(void *arg)
{
	struct etcd_hedge *hedge = arg;
	usec_t now = loop_now(hedge->etcd->loop);
	struct attempt *attempt = &hedge->attempts[hedge->begun];
	unsigned taken = hedge_endpoints(hedge, hedge->begun);
	struct etcd_call_options options = {
		.timeout = hedge->deadline - now,
		.attempt = hedge->deadline - now,
		.retry = ETCD_RETRY_NEVER,
		.pool = hedge->pool,
		.hedged = true,
		/* if all endpoints are taken, any of them may be chosen */
		.avoid = taken == (1U << hedge->etcd->n) - 1 ? 0 : taken,
	};

	if (now >= hedge->deadline)
		return;
	attempt->hedge = hedge;
	attempt->call =
		etcd_keepalive(hedge->etcd, hedge->lease, &options, hedge_on_attempt, attempt);
	hedge->open++;
	if (++hedge->begun < ETCD_HEDGE_MAX)
		loop_timer_after(hedge->timer, hedge->pause);
}

struct etcd_hedge *etcd_hedge_keepalive(struct etcd *etcd, int64_t lease,
	const struct etcd_hedge_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_hedge *hedge = xcalloc(1, sizeof(*hedge));

	hedge->etcd = etcd;
	hedge->lease = lease;
	hedge->deadline = usec_add(loop_now(etcd->loop), options->timeout);
	hedge->pause = options->pause;
	hedge->pool = xstrdup_null(options->pool);
	hedge->done = done;
	hedge->arg = arg;
	hedge->timer = loop_timer_new(etcd->loop, "etcd hedge", hedge_begin, hedge);
	hedge_begin(hedge);
	return hedge;
}
