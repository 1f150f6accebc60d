/*
 * The members of channel_world.h with their struct peers. All have the bundle of the same collective, which the tests
 * change before peers_begin().
 */
#ifndef TESTS_UNIT_CLUSTER_PEERS_WORLD_H
#define TESTS_UNIT_CLUSTER_PEERS_WORLD_H

#include "peers/peers.h"
#include "identity/identity.h"
#include "tests/unit/membership/channel/channel_world.h"

struct node {
	struct identity identity;
	struct runtime rt;
	struct peers *peers;
	int64_t revision;
	bool knows_nobody;	    /* it has no registry */
	const char *misses;	    /* registered, but not active; NULL: nobody */
	int taken;		    /* later bundles */
	char from[300];		    /* of the last one */
	char deleted[ERR_TEXT_MAX]; /* what it heard of its deletion */
	char *folder;		    /* for snapshots */
};

extern struct node nodes[MEMBERS];
extern struct worker *disk; /* of all members */
extern int reachable;	    /* the port that may be tested */

/* A fixture. */
void peers_set_up(void);
void peers_tear_down(void);
void peers_begin(unsigned member);

/* The end of a call. */
struct ending {
	int ended, rc;
	char why[ERR_TEXT_MAX];
	struct peers_state state;
};
extern struct ending ending;

void on_done(int rc, const char *why, void *arg);
void on_state(int rc, const char *why, const struct peers_state *state, void *arg);
/* Waits for the end of the call. */
void ends_with(int rc, const char *part);

#endif
