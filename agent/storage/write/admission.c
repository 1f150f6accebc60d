#include "config.h"
#include "write/admission.h"

#include <assert.h>
#include <errno.h>
#include <malloc.h>

#include "base/mem.h"
#include "io/loop.h"
#include "plan/plan.h"
#include "write/writer.h"

/* The job of a node in the plan, and its name in the history and in the answer. */
#define NODE_BYTES 192
/* The part of an answer that is queued for the client. */
#define ANSWER_BYTES ((size_t)256 << 10)
/* A value is in the request, and in three forms in the plan. */
#define REQUEST_COPIES 4
/* Clients close their connections meanwhile, and a loop of commands does not pay for a trim each time. */
#define TRIM_DELAY (2 * USEC_PER_SEC)

struct admission {
	struct loop *loop;
	struct list queue;
	size_t n_queued, queued, held;
	struct loop_timer *trim;
};

static void admission_on_trim(void *arg UNUSED)
{
	malloc_trim(0);
}

struct admission *admission_new(struct loop *loop)
{
	struct admission *a = xcalloc(1, sizeof(*a));

	a->loop = loop;
	list_init(&a->queue);
	a->trim = loop_timer_new(loop, "trim memory", admission_on_trim, NULL);
	return a;
}

void admission_free(struct admission *a)
{
	assert(a->held == 0 && a->n_queued == 0);
	loop_timer_free(a->trim);
	free(a);
}

static void admission_grant(struct admission *a, struct admission_ticket *t)
{
	a->held += t->wanted - t->held;
	t->held = t->wanted;
	loop_timer_at(a->trim, USEC_NEVER);
}

bool admission_ask(struct admission *a, struct admission_ticket *t, size_t nodes)
{
	size_t bytes = ANSWER_BYTES + REQUEST_COPIES * t->request_bytes +
		       nodes * (NODE_BYTES + t->node_bytes);

	assert(!list_linked(&t->link));
	/* Nobody waits while there is room, so a new change overtakes none. */
	assert(a->held >= ADMISSION_HELD_MAX || list_empty(&a->queue));
	if (nodes <= PLAN_BULK && t->request_bytes <= ADMISSION_SMALL_REQUEST)
		return true;
	t->admission = a;
	t->wanted = MAX(t->wanted, MIN(bytes, ADMISSION_HELD_MAX / 2));
	if (!t->held && a->held >= ADMISSION_HELD_MAX)
		return false;
	admission_grant(a, t);
	return true;
}

int admission_wait(struct admission_ticket *t, struct err *err)
{
	struct admission *a = t->admission;

	if (a->queued + t->request_bytes > ADMISSION_QUEUED_MAX)
		return err_set(err, -ENOBUFS, WRITER_TOO_MANY);
	list_add_tail(&a->queue, &t->link);
	a->n_queued++;
	a->queued += t->request_bytes;
	return 0;
}

static void admission_dequeue(struct admission *a, struct admission_ticket *t)
{
	list_del(&t->link);
	a->n_queued--;
	a->queued -= t->request_bytes;
}

void admission_leave(struct admission_ticket *t)
{
	struct admission *a = TAKE(t->admission);
	struct admission_ticket *next;

	if (!a)
		return;
	loop_timer_free(TAKE(t->expiry));
	if (list_linked(&t->link))
		admission_dequeue(a, t);
	a->held -= t->held;
	t->held = 0;
	while (a->held < ADMISSION_HELD_MAX &&
		(next = list_first(&a->queue, struct admission_ticket, link))) {
		admission_dequeue(a, next);
		admission_grant(a, next);
		next->admitted(next->arg);
	}
	if (!a->held)
		loop_timer_after(a->trim, TRIM_DELAY);
}

static void admission_on_expired(void *arg)
{
	admission_leave(arg);
}

void admission_answering(struct admission_ticket *t)
{
	if (!t->held)
		return;
	t->expiry = loop_timer_new(t->admission->loop, "slow client", admission_on_expired, t);
	loop_timer_after(t->expiry, ADMISSION_ANSWER_TIME);
}

void admission_refuse(struct admission *a, const char *why)
{
	struct admission_ticket *t;

	while ((t = list_first(&a->queue, struct admission_ticket, link))) {
		admission_dequeue(a, t);
		t->refused(why, t->arg);
	}
}

size_t admission_waiting(const struct admission *a)
{
	return a->n_queued;
}
