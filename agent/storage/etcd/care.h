/*
 * Decides about the maintenance of etcd's database: when it is compacted, when ordinary writes are refused, when a member of
 * the built-in etcd is defragmented, and when an alarm is disarmed. Pure; usage.h and caretaker.h carry it out.
 *
 * A compaction makes the pages of old values reusable, so the file stops growing. Only a defragmentation shrinks the file, and
 * etcd raises the alarm NOSPACE by the size of the file.
 *
 * A member that is being defragmented copies its whole database and answers nothing meanwhile. That is harmless for one
 * that does not lead, as long as all others answer. etcd's leader renews the leases: it hands its leadership over first,
 * or, as the only voter, is defragmented only if that takes much less than the time to live of a lease. When the database is
 * full, nothing can be changed until it was defragmented, so nothing of this counts.
 *
 * The copy needs room on the member's disk, also under an alarm: etcd may panic if the disk fills up meanwhile.
 */
#ifndef ETCD_CARE_H
#define ETCD_CARE_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/cluster.h"

/* Less unused space is left alone, and so is less than half of the database. */
#define ETCD_CARE_UNUSED_MIN ((uint64_t)64 << 20)
/* Between two defragmentations; under an alarm the shorter one. The longer one also follows futile compactions. */
#define ETCD_CARE_PAUSE	       (10 * 60 * USEC_PER_SEC)
#define ETCD_CARE_PAUSE_URGENT (2 * USEC_PER_SEC)

/* What one etcd member reports; all 0: unknown. */
struct etcd_space {
	uint64_t size, used, quota; /* bytes */
	int64_t revision, compacted;
};

/* The state of etcd_care_compact(); all 0 at first. */
struct etcd_compactor {
	uint64_t least;	   /* the lowest use since the mark was set */
	uint64_t size;	   /* of the file, at most as at the last compaction of all history */
	int64_t mark;	   /* the revision for the next compaction */
	int64_t compacted; /* as last reported */
	usec_t last;	   /* the last compaction, by whomever */
	unsigned futile;   /* compactions in a row that left it full; 0 after a deletion */
	uint64_t used;	   /* before the first of them */
	uint64_t wanted;   /* bytes of a small change that was refused; 0: none */
};

/* The bytes that ordinary writes may still add. written: as below. */
uint64_t etcd_care_room(const struct etcd_space *space, uint64_t written);
/* True: if a change of this size does not fit, the database counts as full, and is compacted. A larger one is not worth the
 * old values, which an undo needs. */
bool etcd_care_is_small(const struct etcd_space *space, uint64_t bytes);
/* True: ordinary writes must be refused, so that a fifth of the quota remains for leases, failovers and deletions. written:
 * bytes that the report does not include yet. */
bool etcd_care_is_reserved(const struct etcd_space *space, uint64_t written);
/* Call it with each report. Returns the revision to compact to; 0: none. */
int64_t etcd_care_compact(struct etcd_compactor *c, const struct etcd_space *space, usec_t now);

struct etcd_care_member {
	const struct etcd_member *listed;
	const struct etcd_member_status *status; /* NULL: it does not answer */
	/* etcd was compacted since the member's last defragmentation. Under an alarm `used` does not show that, because only
	 * later writes update it. */
	bool compacted;
	int64_t room; /* free bytes on its disk, or ETCD_ROOM_*; see etcd_care_is_candidate() */
};

#define ETCD_ROOM_PENDING (-1) /* the server is being asked */
#define ETCD_ROOM_UNKNOWN (-2) /* its agent does not answer */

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
	ETCD_CARE_REMOVE, /* member, a learner: etcd can't defragment one. The leader adds it again. */
	ETCD_CARE_DISARM, /* the alarm NOSPACE: there is space again */
};

struct etcd_care_step {
	enum etcd_care_kind kind;
	size_t member;
	bool alarm;
	bool no_room;	  /* NOTHING: the administrator has to free space */
	usec_t takes;	  /* DEFRAGMENT: estimated, rather too long */
	char reason[256]; /* "": there is nothing to do */
};

/* True: the member is worth a defragmentation, so the decision needs its `room`. */
bool etcd_care_is_candidate(const struct etcd_care_view *view, size_t member);
void etcd_care_decide(const struct etcd_care_view *view, struct etcd_care_step *ret);

/* etcd refuses changes, because this member's or another one's database is full. */
bool etcd_care_is_full(const struct etcd_member_status *status);

/* What to do about the alarms in etcd_member_status.errors; NULL: there is none. */
const char *etcd_care_remedy(const char *errors);

#endif
