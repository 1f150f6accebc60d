/*
 * Asks members whether they could take over right now. A lease does not show that: it outlasts a stopped server by up to
 * member.ttl, and exists before a server that has just started can drive hardware.
 *
 * A question is a stream of the channel, {"service":"ready"}. A member that is not ready refuses it with the reason. Any other
 * sends the error of its program for hardware, if there is one, and tests its links to etcd (cluster/links.h). If some
 * are broken, it sends a zero byte and the names of those servers. Then it finishes the stream. A member whose release lacks the
 * service has shown that it runs, and counts as ready.
 */
#ifndef COMMAND_READINESS_H
#define COMMAND_READINESS_H

#include <stdbool.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"

struct link_stream;
struct links;
struct member_parts;
struct runtime;
struct status;

struct readiness {
	char name[NAME_MAX_LEN + 1];
	struct err not_ready; /* "": it is ready */
	struct err error;     /* of its program for hardware; "": none */
	char *unreached;      /* as in struct stopping_member; the caller frees it */
	/* Both NULL: the answer is complete. */
	struct link_stream *stream;
	struct links *links;
	void (*done)(void *arg);
	void *arg;
};

/* -EAGAIN: this member is not ready. */
int readiness_check(
	const struct runtime *rt, const struct member_parts *parts, struct err *err) MUST_CHECK;
/* Takes the question of another member; as channel_ops.open. */
int readiness_accept(const struct runtime *rt, const struct member_parts *parts,
	struct status *status, struct link_stream *stream, struct err *err) MUST_CHECK;

/* Fills r, which is zeroed but for name, done and arg. Unless the answer is complete, done is called once, from the loop. */
void readiness_ask(struct readiness *r, const struct runtime *rt, const struct member_parts *parts);
/* A member that has not answered yet counts as not ready; done is not called any more. */
void readiness_cancel(struct readiness *r);

#endif
