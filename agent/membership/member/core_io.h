/*
 * struct core_io: carries out the requests of the coordination core (core/request.h) as calls to
 * etcd, and turns each result into a reply for the core.
 *
 * Every request is answered exactly once, from the loop. Lease calls are single attempts over
 * connections of their own, to the endpoint that the client prefers; the core decides when to
 * retry. A transaction that changes the leadership also writes the history entry about it.
 */
#ifndef MEMBER_CORE_IO_H
#define MEMBER_CORE_IO_H

#include "base/usec.h"
#include "core/request.h"
#include "identity/runtime.h"

struct active_record;
struct core_io;
struct etcd;
struct history;
struct keyring;
struct member;
struct state;

struct core_io_config {
	const struct runtime *rt;
	struct etcd *etcd;
	struct state *state;
	const struct keyring *keyring;
	const struct history *history; /* the previous leader, for new entries */
	/* It has the roster, and the revision up to which the roster and the history are complete. */
	const struct member *member;
	const struct active_record *active; /* for active/<name>; the owner may change it */
	usec_t ttl; /* of the lease; core/request.h derives the timeouts from it */
};

typedef void core_io_reply_fn(const struct reply *reply, void *arg);

/* The objects of config must outlive the core_io. */
struct core_io *core_io_new(const struct core_io_config *config, core_io_reply_fn *fn, void *arg);
/* Drops the requests under way without a reply. NULL is fine. */
void core_io_free(struct core_io *core_io);
/* etcd's message when it last refused a write because its space quota is used up; NULL after the
 * next write that etcd accepts. */
const char *core_io_nospace(const struct core_io *core_io);
/* Takes any action but ACTION_NOTIFY. */
void core_io_execute(struct core_io *core_io, const struct action *action);

#endif
