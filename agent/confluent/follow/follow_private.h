/*
 * The inside of struct follow: follow.c talks to the bridge, follow_hold.c holds requests back until confluent has their
 * nodes, and follow_status.c explains the state to people.
 */
#ifndef FOLLOW_FOLLOW_PRIVATE_H
#define FOLLOW_FOLLOW_PRIVATE_H

#include "base/list.h"
#include "bridge/bridge.h"
#include "follow/follow.h"
#include "follow/permit.h"
#include "wire/json.h"

#define TICK USEC_PER_SEC

struct api_age;

struct follow {
	struct follow_config config;
	struct supply_config supply;
	json *hello;
	struct master_key *master_key;
	struct stream *link; /* NULL: not connected */
	json *status;	     /* of the bridge on this link; NULL: none yet */
	struct view *view;
	bool sent; /* the view is, or the bridge has a newer one */
	struct list syncs, demands;
	int64_t satisfied; /* the highest revision of a demand that confluent has met */
	struct loop_defer *work;
	struct loop_timer *timer;
	usec_t retry_at, unlinked_at, ticked_at, since;
	usec_t stale_at; /* when the view was last seen not to be current */
	int64_t sample;	 /* a revision whose way to confluent is timed */
	usec_t sampled_at;
	bool behind;
	bool followed;	 /* confluent has, since this agent runs */
	bool starting;	 /* see struct supply */
	unsigned silent; /* ticks since the last status */
	struct program_conn *shutdown;
	bool shut_down; /* since the link was lost */

	bool consoles, armed, dropped;
	struct permit_facts facts;
	struct permit permit; /* as sent last */
	int64_t serial;	      /* of that; it changes with `consoles`, and at a shutdown */
	bool allowed;	      /* it was sent on this link */
	int64_t promised; /* the highest revision that was confirmed because confluent was shut down */

	struct err unlinked, trouble, warning;
	struct report *report, *warnings;
};

/* True: the bridge has reported this state. */
bool follow_is(const struct follow *f, enum bridge_state state);
const struct db *follow_read(const struct follow *f, struct api_age *age);
/* Logs what has changed, and tells struct hardware. */
void follow_report(struct follow *f, usec_t now);

/* For struct supply. */
usec_t follow_wait(void *self, const char *path);
void follow_info(void *self, struct sm_info *ret);
const char *follow_trouble(void *self);
bool follow_starting(void *self);
const char *follow_warning(void *self);

#endif
