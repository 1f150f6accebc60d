/*
 * struct feed_nodes: which nodes the program on this server should have, which it has, and what is left to do about each.
 * It should have those that this member manages, those that these refer to, and those that it has borrowed.
 *
 * Each node is at one stage, on the list of that stage:
 *
 *     FEED_LEAVING   the program has the node, and should not
 *     FEED_COMING    another member managed it until now, and may still have its console: it is created a moment later
 *     FEED_MISSING   the program should have it, and has not
 *     FEED_UNREAD    the program has it, with attributes that are not known
 *     FEED_UNEQUAL   its attributes have to be compared with the database
 *     FEED_UNPROVED  it was changed: what the program made of that is still to be read
 *     FEED_EQUAL     nothing is to be done; the node that was not read for the longest time is the first
 *     FEED_NOWHERE   on no list: the program neither has nor needs it, or is being asked about it
 *
 * feed_nodes_look() takes over changes of the database. hardware/feed_exchange.h takes the nodes from the lists.
 */
#ifndef HARDWARE_FEED_NODES_H
#define HARDWARE_FEED_NODES_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/list.h"
#include "base/usec.h"
#include "hardware/feed_values.h"
#include "model/db.h"

/* A member that loses a node needs less than this to delete it. */
#define FEED_HANDOVER  (300 * USEC_PER_MSEC)
#define FEED_NO_NUMBER UINT32_MAX

enum feed_stage {
	FEED_NOWHERE,
	FEED_LEAVING,
	FEED_COMING,
	FEED_MISSING,
	FEED_UNREAD,
	FEED_UNEQUAL,
	FEED_UNPROVED,
	FEED_EQUAL,
	FEED_STAGES
};

struct feed_node {
	struct table_link by_name;
	struct list link; /* on the list of its stage */
	enum feed_stage stage;
	uint32_t number; /* in the database; FEED_NO_NUMBER: it does not exist */
	bool mine;	 /* this member manages it */
	struct feed_node **refers;
	size_t n_refers;
	bool unreadable;    /* one of its secrets can't be opened */
	size_t referred;    /* nodes of this member that refer to it, and clients that borrow it */
	bool only_borrowed; /* so what the program finds out about it is not stored */
	usec_t due;	    /* FEED_COMING: when it is created */

	/* About the program: */
	bool there;	  /* it has the node */
	bool unread;	  /* with attributes that are not known */
	bool foreign;	  /* it was not created by a member, so it is left alone */
	bool fed;	  /* it has all attributes, so that requests can be sent there */
	bool created;	  /* it was created since its attributes were last read */
	bool unproved;	  /* it was changed since then */
	bool apart;	  /* it has refused several attributes at once: they are sent one by one */
	bool reading;	  /* it is being asked */
	unsigned busy;	  /* requests under way that point to this node */
	uint64_t written; /* the last request that changes it */
	uint64_t listed;  /* the last list of nodes that has it */
	struct feed_values has; /* without texts */
	char name[];
};

struct feed_nodes {
	struct feed_names names;
	char *member; /* the name of this one */
	struct table by_name;
	struct list stages[FEED_STAGES];
	size_t unreadable; /* nodes */
	bool listed;	   /* it is known which nodes the program has */
	bool consoles;	   /* the program may open consoles */
	bool alone;	   /* all nodes are this member's */

	struct db_cursor cursor;
	struct bitset touched; /* numbers of nodes to look at */
	struct bitset others;  /* numbers of nodes that other members manage */
	struct feed_node **at; /* by number */
	size_t n_at;
	struct feed_node **borrowed;
	size_t n_borrowed;
};

void feed_nodes_init(struct feed_nodes *nodes, const char *member, const struct hash_key *key);
void feed_nodes_done(struct feed_nodes *nodes);
/* Takes over changes of the database, of at most max nodes. True: nothing is left. */
bool feed_nodes_look(struct feed_nodes *nodes, const struct db *db, usec_t now, size_t max);
/* See supply.borrow. */
void feed_nodes_borrow(struct feed_nodes *nodes, const struct db *db, const json *names);
/* No node is this member's from now on. */
void feed_nodes_drop(struct feed_nodes *nodes);
/* alone: see api_database.alone. */
void feed_nodes_set_alone(struct feed_nodes *nodes, bool alone);
void feed_nodes_set_consoles(struct feed_nodes *nodes, bool consoles);
/* The connection to the program has ended: what it has is not known any more. */
void feed_nodes_lost(struct feed_nodes *nodes);

struct feed_node *feed_nodes_find(
	const struct feed_nodes *nodes, const char *name);		      /* NULL: not known */
struct feed_node *feed_nodes_get(struct feed_nodes *nodes, const char *name); /* made if missing */
#define feed_nodes_first(nodes, stage) list_first(&(nodes)->stages[stage], struct feed_node, link)
#define feed_nodes_any(nodes, stage)   (!list_empty(&(nodes)->stages[stage]))
void feed_node_move(struct feed_nodes *nodes, struct feed_node *node, enum feed_stage stage);
bool feed_node_wanted(const struct feed_node *node);
/* The program does not have the node, or may have another one of this name. */
void feed_node_gone(struct feed_nodes *nodes, struct feed_node *node);
/* Puts the node at the stage that follows from what is known about it. It is freed if it is of no interest any more. */
void feed_node_judge(struct feed_nodes *nodes, struct feed_node *node);

struct feed_count {
	size_t wanted, fed;
	size_t foreign;	 /* nodes in the program that were not created by a member */
	size_t consoles; /* nodes of which the program may open the console, or may have done so */
};
void feed_nodes_count(const struct feed_nodes *nodes, struct feed_count *ret);

#endif
