/*
 * Decides about the care for the database of the collective's own etcd: when a member is defragmented, and when an alarm
 * is ended. Pure. The collective's leader asks for one step, carries it out (caretaker.h), and looks at etcd again.
 *
 * A member that is being defragmented copies its whole database and answers nothing meanwhile. That is harmless for one
 * that does not lead, as long as all others answer. etcd's leader renews the leases: it hands its leadership over first,
 * or, as the only voter, is defragmented only if that takes much less than the time to live of a lease. When the database is
 * full, nothing can be changed until it was defragmented, so nothing of this counts.
 */
#ifndef ETCD_CARE_H
#define ETCD_CARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/cluster.h"

/* Less unused space is left alone, and so is less than half of the database. */
#define ETCD_CARE_UNUSED_MIN ((uint64_t)64 << 20)
/* Between two defragmentations; under an alarm the shorter one. */
#define ETCD_CARE_PAUSE	       (10 * 60 * USEC_PER_SEC)
#define ETCD_CARE_PAUSE_URGENT (60 * USEC_PER_SEC)

struct etcd_care_member {
	const struct etcd_member *listed;
	const struct etcd_member_status *status; /* NULL: it does not answer */
};

struct etcd_care_view {
	const struct etcd_care_member *members;
	size_t n;
	usec_t now;
	usec_t last;	/* the last defragmentation; 0: none */
	usec_t ttl;	/* of the collective's leases */
	uint64_t quota; /* of the database, in bytes */
};

enum etcd_care_kind {
	ETCD_CARE_NOTHING,
	ETCD_CARE_DEFRAGMENT, /* member */
	ETCD_CARE_HAND_OVER,  /* etcd's leadership, to member */
	ETCD_CARE_DISARM,     /* the alarm NOSPACE: there is space again */
};

struct etcd_care_step {
	enum etcd_care_kind kind;
	size_t member;
	usec_t takes;	  /* DEFRAGMENT: estimated, rather too long */
	char reason[160]; /* "": there is nothing to do */
};

void etcd_care_decide(const struct etcd_care_view *view, struct etcd_care_step *ret);

/* etcd refuses changes, because this member's or another one's database is full. */
bool etcd_care_is_full(const struct etcd_member_status *status);

/* What to do about the alarms in etcd_member_status.errors; NULL: there is none. */
const char *etcd_care_remedy(const char *errors);

#endif
