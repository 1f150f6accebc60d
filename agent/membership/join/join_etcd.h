/*
 * struct join_etcd: what has to hold before a server joins a collective that runs its own etcd:
 *
 *     1. this server's etcd can be reached at the address that the joiner has reached; until the first joiner comes it
 *        listens on a loopback address
 *     2. this server reaches the joiner's ports
 *     3. the joiner reaches the ports of this server's etcd, or else the majority of the others; it tries that itself, and
 *        asks again (enroll/message.h)
 * A failure changes nothing in the collective.
 */
#ifndef JOIN_JOIN_ETCD_H
#define JOIN_JOIN_ETCD_H

#include "enroll/message.h"

struct enroll_redeem;
struct join_etcd;
struct own_etcd;
struct runtime;

struct join_etcd_config {
	const struct runtime *rt;
	const struct own_etcd *etcd;
};

/* ENROLL_REACH: steps 1 and 2 are done, and text is what the joiner has to try. Any other code: text has the reason. The
 * join_etcd must be freed, also within the call. */
typedef void join_etcd_done_fn(enum enroll_code code, const char *text, void *arg);

/* address: at which the other members will reach the joiner. The redeem must outlive it. */
struct join_etcd *join_etcd_new(const struct join_etcd_config *config,
	const struct enroll_redeem *redeem, const char *address, join_etcd_done_fn *done,
	void *arg);
/* NULL is fine. */
void join_etcd_free(struct join_etcd *j);

/* -EADDRNOTAVAIL: the etcd of the joiner could not listen at the address. */
int join_etcd_check_address(
	const struct enroll_redeem *redeem, const char *address, struct err *err) MUST_CHECK;
/* The joiner can't take part in an etcd of the collective's own: says why, and what to do. */
void join_etcd_explain(const struct enroll_request *request, struct err *ret);

#endif
