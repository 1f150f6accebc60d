/*
 * What the client learns from refused requests: lower limits for transactions, and whether a refusal repeats. Pure.
 *
 * Small requests such as the pulse may succeed while large ones are refused for ever. So a series of refusals ends only
 * when a comparable request succeeds, or when none was refused for a while.
 */
#ifndef ETCD_REFUSALS_H
#define ETCD_REFUSALS_H

#include "base/usec.h"
#include "etcd/codec.h"
#include "etcd/txn.h"

#define ETCD_LIMIT_ENTRIES_MIN 8

/* Lowers the limit if a transaction of this size was refused for it. False: it stays. */
bool etcd_limit_lower(
	struct etcd_txn_size *limit, enum etcd_error_kind error, struct etcd_txn_size refused);

struct etcd_request_shape {
	char name[48]; /* requests with the same name have the same purpose */
	size_t len;
};

/* All zero: nothing was refused. */
struct etcd_refusals {
	unsigned count;
	usec_t first_at, last_at;
	struct etcd_request_shape request; /* the last one */
	enum etcd_error_kind kind;
	struct err error;
};

/* Takes the result of a call; ETCD_ERROR_NONE: it has succeeded. */
void etcd_refusals_note(struct etcd_refusals *refusals, usec_t now,
	const struct etcd_request_shape *request, enum etcd_error_kind kind, const char *text);
/* NULL: no refusal repeats. */
const char *etcd_refusals_text(const struct etcd_refusals *refusals, usec_t now);

#endif
