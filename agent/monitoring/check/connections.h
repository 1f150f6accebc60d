/*
 * struct connections: tries a new connection from this member to each other one.
 *
 * A member accepts few connections from one other member, and few handshakes at a time. So there is one run for all who
 * ask, it tries some members at a time, and each member begins with those that follow it.
 */
#ifndef CHECK_CONNECTIONS_H
#define CHECK_CONNECTIONS_H

#include "base/usec.h"
#include "status/parts.h"
#include "wire/json.h"

struct connections;
struct loop;

/* unreached: {MEMBER:WHY}, valid during the call, which may free the run. */
typedef void connections_done_fn(const json *unreached, void *arg);

/* done is called once, from the loop. A member that is not tried within the time counts as not reached. */
struct connections *connections_new(struct loop *loop, const struct member_parts *parts,
	usec_t time, connections_done_fn *done, void *arg);
/* Before the channel. NULL is fine. */
void connections_free(struct connections *c);

#endif
