/*
 * Inside guard/: what the agent and the guard send each other, one struct in each datagram. The guard answers every
 * valid message.
 */
#ifndef GUARD_MESSAGE_H
#define GUARD_MESSAGE_H

#include <stdint.h>

#include "base/usec.h"

/* Another format gets another number. */
#define GUARD_FORMAT "collective-guard 1"
/* A deadline beyond this is an error: member.ttl, hardware.grace and the time to close consoles together are shorter. */
#define GUARD_FARTHEST (600 * USEC_PER_SEC)

/* After a kill the guard leaves a file with this suffix beside its socket. It has one of the two bytes. */
#define GUARD_KILLED	     ".killed"
#define GUARD_KILLED_ORDERED "o"
#define GUARD_KILLED_LATE    "l"
#define GUARD_WHY_LATE                                                                             \
	"this member's lease was not renewed in time, "                                            \
	"and it has not given up its nodes"

struct guard_message {
	char format[20]; /* GUARD_FORMAT */
	int32_t rc; /* in an answer: 0, or a negative errno: why the guard could not end the unit */
	int64_t until; /* CLOCK_BOOTTIME, in µs; 0: there is no deadline */
};

#endif
