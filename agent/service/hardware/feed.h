/*
 * struct feed: gives the program on this server the nodes that this member manages, and takes them away when another member
 * manages them. It connects to the program, sends what hardware/feed_exchange.h says, and calls that again after each answer
 * and each change of the database.
 *
 * Consoles: two programs that have the same console take it from each other for ever. So the program may open consoles only
 * while this member's lease is valid. When it ends, the program is shut down, which ends all consoles at once. The service
 * manager starts it again, empty, and it gets the last known nodes without their consoles, so that power and sensors still
 * work. struct feed_guard ends the program if this agent can't do that.
 */
#ifndef HARDWARE_FEED_H
#define HARDWARE_FEED_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"

#define FEED_WAIT_KNOWN (10 * USEC_PER_SEC)
/* For a node that this member does not manage: who has sent the request may know more than this member's copy. */
#define FEED_WAIT_UNKNOWN (3 * USEC_PER_SEC)

struct api_database;
struct feed;
struct loop;
struct program;
struct sm_info;

/* Ends the program, from outside this agent, when the lease has ended. */
struct feed_guard {
	/* Consoles are about to be opened. False: they must not be. It is called again within a second. */
	bool (*arm)(void *arg);
	/* The program has no console that could be in the way of another member. */
	void (*disarm)(void *arg);
	void *arg;
};

struct feed_config {
	struct loop *loop;
	struct program *program;
	const char *member; /* the name of this one */
	const struct api_database *database;
	const struct feed_guard *guard; /* NULL: none is needed */
	/* Opens a sealed value; see struct feed_source. */
	int (*open)(const char *key, const char *text, size_t len, char **ret, struct err *err,
		void *arg);
	/* The program has more nodes than before. */
	void (*fed)(void *arg);
	void *arg;
};

struct feed *feed_new(const struct feed_config *config);
/* The program keeps what it has. NULL is fine. */
void feed_free(struct feed *feed);
/* Call it after each change of the database, or of its age. */
void feed_changed(struct feed *feed);
/* Before the first call the program keeps what it has, since the lease of an agent that was restarted may still be valid. */
void feed_set_consoles(struct feed *feed, bool consoles);
/* This server is no member any more: the program loses its nodes. */
void feed_drop_nodes(struct feed *feed);
/* How long a request with this path should wait because the program does not have all nodes in it yet, which may have another
 * member until now, or be new. 0: it has them, or there is no use in waiting. These nodes are then fed first. */
usec_t feed_wait(struct feed *feed, const char *path);
/* The texts are valid until the next call. */
void feed_info(struct feed *feed, struct sm_info *ret);

#endif
