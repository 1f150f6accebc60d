/*
 * struct feed_exchange: what has to be said to the program on this server so that it has the nodes that it should have, and
 * what its answers mean. No I/O: the user sends each request in the order in which feed_exchange_next() gives them, and passes
 * the answers, which come in the same order.
 *
 * Everything is derived from a comparison (rule R5). After a connection was made, the program is asked for its nodes and for
 * their attributes; later on only differences are sent, since many attributes make the program connect again to the node's
 * console. What was sent is read again at once. That shows in which form the program keeps it, so that a later difference is
 * a change that somebody has made by hand. All nodes are read again from time to time, and such changes are undone.
 *
 * The program finds out some attributes by itself, above all the keys of devices that it has met for the first time. They are
 * handed over for the database (feed_exchange_found()); the next manager of the node needs them.
 *
 * Nodes in the program that no member has created are left alone.
 */
#ifndef HARDWARE_FEED_EXCHANGE_H
#define HARDWARE_FEED_EXCHANGE_H

#include "hardware/feed_nodes.h"
#include "wire/json.h"

#define FEED_CHECK_PERIOD                                                                          \
	(5 * USEC_PER_SEC) /* the program is asked what it has found, and for some nodes */
#define FEED_LIST_PERIOD (60 * USEC_PER_SEC) /* and for the names of all nodes */
#define FEED_CREATE_MAX	 250 /* nodes in a request: the program answers nothing else meanwhile */
#define FEED_READ_MAX	 100
#define FEED_REFUSED_MAX 32
/* An empty program starts its helper for consoles with its first node. Older versions start one for each node that comes
 * before that one runs, and never get rid of them. So the first node comes alone, and the others after this time. */
#define FEED_FIRST_PAUSE USEC_PER_SEC

enum feed_kind { FEED_LIST, FEED_FIND, FEED_READ, FEED_CREATE, FEED_SET, FEED_CLEAR, FEED_DELETE };

struct feed_request {
	struct list link; /* for the user */
	enum feed_kind kind;
	uint64_t number;
	json *message;	  /* to be sent; may have secrets */
	json *parameters; /* within it */
	struct feed_node **nodes;
	size_t n;
	struct feed_values *read; /* FEED_READ: parallel to nodes */
	size_t at;		  /* FEED_READ: the node that the last frame was about */
	size_t attributes;	  /* FEED_SET: how many */
	char *name;		  /* FEED_SET: the last one */
	bool failed;
	struct err why;
};

/* An attribute that the program has found. */
struct feed_found {
	struct list link;
	char *node, *name, *text;
};

struct feed_exchange {
	struct feed_nodes nodes;
	uint64_t last;	  /* number of the last request */
	size_t under_way; /* requests */
	size_t creating;  /* FEED_CREATE under way */
	size_t reading;	  /* FEED_READ under way */
	bool listing;	  /* FEED_LIST under way */
	bool empty; /* the program had no node when the connection was made, and has none yet */
	usec_t create_at; /* not before */
	usec_t check_at, list_at;
	size_t check; /* the next step of a check */
	struct feed_values
		refused; /* names of attributes that the program has refused: each is sent alone */
	struct list found;
	size_t n_found;
	bool news; /* more nodes are fed; for the user, who resets it */
	/* Set by the user: something to be logged. There may be one for each node. */
	void (*note)(bool bad, const char *text, void *arg);
	void *arg;
	struct err trouble; /* the last one; "": none */
	struct err
		unreadable; /* the last error of a secret; it counts while nodes.unreadable is not 0 */
};

void feed_exchange_init(struct feed_exchange *x, const char *member, const struct hash_key *key);
/* Free all requests first. */
void feed_exchange_done(struct feed_exchange *x);

enum feed_step {
	FEED_SEND, /* *ret is the next request */
	FEED_MORE, /* some work was done: call again */
	FEED_WAIT, /* there is nothing to do before an answer comes, the database changes, or feed_exchange_wakeup() */
};
/* Call it only while feed_nodes_look() has nothing left. */
enum feed_step feed_exchange_next(struct feed_exchange *x, const struct feed_source *source,
	usec_t now, struct feed_request **ret);
usec_t feed_exchange_wakeup(const struct feed_exchange *x);
/* Sends what this node needs before the others. */
void feed_exchange_hurry(struct feed_exchange *x, const char *node);

/* A frame of the answer, but not its end. */
void feed_exchange_frame(struct feed_exchange *x, struct feed_request *request, const json *frame);
/* The end of the answer. Frees the request. */
void feed_exchange_end(struct feed_exchange *x, struct feed_request *request, usec_t now);
/* The connection has ended. Free all requests with feed_request_free() before. */
void feed_exchange_lost(struct feed_exchange *x);
void feed_request_free(struct feed_exchange *x, struct feed_request *request);

/* The next attribute that the program has found; NULL: no more. Free it with feed_found_free(). */
struct feed_found *feed_exchange_found(struct feed_exchange *x);
void feed_found_free(struct feed_found *found); /* NULL is fine */

#endif
