/*
 * struct outage_watch: carries out what core/outage.h decides about this member's program. It has the consoles ended, and keeps
 * the key outages/NAME (record/orders.h) equal to the level. The key is on the member's lease: it outlasts a restart of the agent,
 * which goes on with it, but not the member.
 */
#ifndef HARDWARE_OUTAGE_WATCH_H
#define HARDWARE_OUTAGE_WATCH_H

#include "identity/runtime.h"

#include "base/usec.h"

struct guard_client;
struct member;
struct orders;
struct outage_watch;

struct outage_inspection {
	bool set_up;	      /* this server is meant to have a program */
	const char *error;    /* NULL: it works */
	bool starting;	      /* see struct outage_facts */
	bool impaired;	      /* in spite of the error it runs, and its consoles can be used */
	bool consoles_closed; /* it runs, and has confirmed that */
	bool failing;	      /* it works, but nodes are better off with another member */
	usec_t watchdog;      /* see struct supply */
};

struct outage_watch_config {
	const struct runtime *rt;
	struct member *member;
	const struct orders *orders;
	struct guard_client *guard;
	struct outage_inspection (*inspect)(void *arg);
	/* The program must have no consoles, or may have them again. */
	void (*suspend)(bool suspended, void *arg);
	void *arg;
};

struct outage_watch *outage_watch_new(const struct outage_watch_config *config);
/* The key stays. NULL is fine. */
void outage_watch_free(struct outage_watch *watch);
/* Nothing is decided or written any more, and the guard is left as it is. */
void outage_watch_stop(struct outage_watch *watch);
/* Call it after any change of the program, the guard, the member or the orders. The callbacks come later, from the loop. */
void outage_watch_changed(struct outage_watch *watch);

#endif
