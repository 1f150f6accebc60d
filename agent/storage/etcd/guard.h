/*
 * struct etcd_guard: checks the headers of answers: is it the same cluster, is the answering member
 * up to date, was the store restored. Pure.
 */
#ifndef ETCD_GUARD_H
#define ETCD_GUARD_H

#include <stdint.h>

#include "base/usec.h"
#include "etcd/codec.h"

/* Linearizable answers must have the lower term for so long and so often before it is accepted:
 * longer than answers of a deposed leader can be in transit. */
#define ETCD_GUARD_LOW_TIME  (5 * USEC_PER_SEC)
#define ETCD_GUARD_LOW_COUNT 3

struct etcd_guard {
	uint64_t cluster_id; /* 0: none seen yet */
	uint64_t term;	     /* highest seen */
	int64_t revision;    /* highest seen */
	usec_t low_since;    /* of the first answer with a lower term */
	unsigned low_count;
};

enum etcd_verdict {
	ETCD_GUARD_GOOD,
	ETCD_GUARD_STALE,   /* ignore the answer */
	ETCD_GUARD_FOREIGN, /* another cluster: ignore the answer and stop using the endpoint */
	ETCD_GUARD_REVISION_BACK, /* accept the answer; everything read before is void */
	ETCD_GUARD_TERM_BACK,	  /* the same */
};

/* known: guard->revision when the request was sent, if the answer is linearizable: its revision
 * cannot be lower. -1: the answer comes from the member's own state. */
enum etcd_verdict etcd_guard_judge(
	struct etcd_guard *guard, const struct etcd_header *header, int64_t known, usec_t now);

#endif
