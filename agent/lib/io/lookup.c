/*
 * A numeric address is answered without a thread. Any other look-up has a worker of its own, which
 * lookup_free() abandons. The question belongs to the worker's job, because getaddrinfo() may still
 * use it then.
 */
#include "config.h"
#include "io/lookup.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "io/loop.h"
#include "io/worker.h"

struct question {
	char *host;
	char service[16];
	struct addrinfo *found;
	struct lookup *lookup; /* not for the worker's thread */
};

struct lookup {
	struct worker *worker;	    /* NULL: the address is numeric */
	struct loop_defer *numeric; /* reports it */
	struct addrinfo *found;
	lookup_fn *done;
	void *arg;
};

static void question_free(void *data)
{
	struct question *q = data;

	if (q->found)
		freeaddrinfo(q->found);
	free(q->host);
	free(q);
}

/* Without AI_ADDRCONFIG, which drops 127.0.0.1 on a host without another interface. */
static int question_resolve(struct question *q, int flags)
{
	const struct addrinfo hints = {
		.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};

	return getaddrinfo(q->host, q->service, &hints, &q->found);
}

static int question_ask(void *data, struct err *err)
{
	int rc = question_resolve(data, 0);

	if (rc == 0)
		return 0;
	if (rc == EAI_SYSTEM)
		return err_set(err, -ENOENT, "%s", strerror(errno));
	return err_set(
		err, -ENOENT, "%s", rc == EAI_NONAME ? "unknown host name" : gai_strerror(rc));
}

static void lookup_on_answer(int rc UNUSED, const char *why, void *arg)
{
	struct question *q = arg;
	struct lookup *lookup = q->lookup;

	lookup->found = TAKE(q->found);
	lookup->done(lookup->found, why, lookup->arg);
}

static void lookup_on_numeric(void *arg)
{
	struct lookup *lookup = arg;

	lookup->done(lookup->found, "", lookup->arg);
}

int lookup_new(struct lookup **ret, struct loop *loop, const char *host, int port, lookup_fn *done,
	void *arg, struct err *err)
{
	struct lookup *lookup = xcalloc(1, sizeof(*lookup));
	struct question *q = xcalloc(1, sizeof(*q));
	int rc;

	lookup->done = done;
	lookup->arg = arg;
	q->host = xstrdup(host);
	snprintf(q->service, sizeof(q->service), "%d", port);
	q->lookup = lookup;
	if (question_resolve(q, AI_NUMERICHOST) == 0) {
		lookup->found = TAKE(q->found);
		question_free(q);
		lookup->numeric = loop_defer_new(loop, lookup_on_numeric, lookup);
		loop_defer_schedule(lookup->numeric);
		*ret = lookup;
		return 0;
	}
	rc = worker_new(&lookup->worker, loop, NULL);
	if (rc < 0) {
		question_free(q);
		lookup_free(lookup);
		return err_errno(err, rc, "cannot resolve the host name %s", host);
	}
	worker_submit(lookup->worker, question_ask, q, question_free, lookup_on_answer, q);
	*ret = lookup;
	return 0;
}

void lookup_free(struct lookup *lookup)
{
	if (!lookup)
		return;
	worker_abandon(lookup->worker);
	loop_defer_free(lookup->numeric);
	if (lookup->found)
		freeaddrinfo(lookup->found);
	free(lookup);
}
