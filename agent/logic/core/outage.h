/*
 * struct outage: decides when this member's program for hardware counts as out of service, and when its nodes may leave.
 *
 *     OUTAGE_NONE -> OUTAGE_DOWN     after the grace time: other candidates are preferred to this member
 *                 -> OUTAGE_FAILED   after the delay, when the consoles have ended: its nodes move
 *
 * The first level comes early, so that nodes stay where they are when the programs of all members fail at about the same
 * time. An outage ends when the program has worked for the grace time, so one that crashes after each start fails, too.
 * An outage that was nothing but a start, as at a boot, ends as soon as the program works.
 *
 * The delay begins again when a program is no longer spared. Otherwise the restart that repairs it would be killed.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_OUTAGE_H
#define CORE_OUTAGE_H

#include "base/usec.h"

/* The grace time is half of the delay, and this at most. */
#define OUTAGE_GRACE_MAX (10 * USEC_PER_SEC)

enum outage_level { OUTAGE_NONE, OUTAGE_DOWN, OUTAGE_FAILED };

struct outage_facts {
	bool set_up; /* this server is meant to have a program */
	bool works;
	bool starting; /* it does not work yet, and nothing is known to be wrong with it */
	bool answers; /* it closes its consoles when asked, and a kill would end its jobs for nothing */
	bool consoles_ended;
	bool paused; /* automatic moves are */
	bool spared; /* its consoles can still be used, and no other member could take them */
	usec_t delay;
};

/* Zeroed: there is no outage. The first five members are the verdict. */
struct outage {
	enum outage_level level;
	bool suspended; /* the program must have no consoles */
	bool kill;	/* it may have some and does not work, so the guard has to end it */
	bool starting;	/* the program starts, or works again: nobody has to do anything */
	usec_t wakeup;	/* when to decide again at the latest */
	bool begun, recovering, spared;
	bool faulty;   /* the outage is more than a start */
	bool relapsed; /* the program has worked during the outage, and failed again */
	/* An earlier run of the agent has found a fault, and this one has no finding yet. To a new agent each program seems to
	 * start, which must neither hide that fault nor lead to a kill. */
	bool inherited;
	usec_t since, works_since;
	usec_t delay_since;
};

/* Goes on with an outage that an earlier run of the agent has published, and that began `age` ago. */
void outage_resume(
	struct outage *outage, enum outage_level level, bool starting, usec_t age, usec_t now);
/* Call it whenever a fact may have changed. */
void outage_decide(struct outage *outage, const struct outage_facts *facts, usec_t now);

#endif
