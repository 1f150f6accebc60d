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

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"

struct fanout;
struct link_stream;
struct member_parts;
struct runtime;
struct status;

struct readiness {
	char name[NAME_MAX_LEN + 1];
	struct err not_ready; /* "": it is ready */
	struct err error;     /* of its program for hardware; "": none */
	char *unreached;      /* as in struct stopping_member; the caller frees it */
};

/* -EAGAIN: this member is not ready. */
[[nodiscard]] int readiness_check(
	const struct runtime *rt, const struct member_parts *parts, struct err *err);
/* Takes the question of another member; as channel_ops.open. */
[[nodiscard]] int readiness_accept(const struct runtime *rt, const struct member_parts *parts,
	struct status *status, struct link_stream *stream, struct err *err);

/* Fills each of the n rows that has only its name. done is called once, from the loop, when all have answered. If the
 * fanout is freed before, those that have not answered count as not ready. */
struct fanout *readiness_ask(struct readiness *rows, size_t n, const struct runtime *rt,
	const struct member_parts *parts, void (*done)(void *arg), void *arg);

#endif
