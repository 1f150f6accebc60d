/*
 * struct view: tells the bridge what confluent is to have, as the messages `begin`, `put`, `end` and `complete`
 * (bridge/message.h). Each node has evaluated values and its list of groups, and groups have no attributes: confluent
 * computes inheritance and expressions differently. In the place of its candidates, a node has this member's verdict
 * (follow/verdict.h). A new view lists everything, and afterwards only what changes.
 *
 * Nodes are sent in passes. A pass has the nodes that had changed when it began, and ends with `complete` for that revision,
 * however much is written meanwhile. Nodes that are awaited or urgent do not wait for their pass.
 */
#ifndef FOLLOW_VIEW_H
#define FOLLOW_VIEW_H

#include <stdint.h>

#include "base/err.h"
#include "wire/json.h"

struct accounts;
struct bitset;
struct bridge_status;
struct db;
struct supply_config;
struct view;

struct view_source {
	const struct db *db;
	const struct supply_config *supply; /* opens secrets */
	struct accounts *accounts;
	const json *members; /* an empty object for each name, this member's among them */
	/* While this member holds a stop, the others that can take its boots, by their positions in `members`. May be NULL. */
	const struct bitset *substitutes;
	const char *alone; /* the manager of all nodes; NULL: their attribute counts */
	bool dropped; /* this server is no member any more: the view has no nodes and no users */
};

/* send takes the message. */
struct view *view_new(void (*send)(json *message, void *arg), void *arg);
void view_free(struct view *view); /* NULL is fine */
/* Takes note of what has changed in the source. It is the only user of db_touched_urgently() and db_touched_groups(). */
void view_update(struct view *view, const struct view_source *source);
/* Sends some nodes. True: all was sent, and `complete`. Call view_update() first in each turn of the loop. */
bool view_send(struct view *view, const struct view_source *source);
/* The next update includes the nodes with a secret that could not be opened. */
void view_retry(struct view *view);
/* Why a secret is missing in the view; NULL: none is. */
const char *view_trouble(const struct view *view);
/* The next view_send() reports to the bridge that somebody waits for these entries (bridge/message.h). Returns the ticket. */
int64_t view_await(struct view *view, const json *needs);
/* True: a ticket has yet to be sent. */
bool view_awaits(const struct view *view);
/* True: by this status of the bridge, confluent has the last change of the node, or of anything if node is NULL. Otherwise
 * the node is awaited from now on. */
bool view_has_arrived(struct view *view, const struct db *db, const char *node,
	const struct bridge_status *status);

#endif
