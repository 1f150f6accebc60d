/*
 * struct supply: gives the program on this server its nodes, and sees to it that it has consoles only while this member may
 * have them. Either the program is fed through its socket (hardware/feed.h), or it is a confluent that follows this agent.
 */
#ifndef HARDWARE_SUPPLY_H
#define HARDWARE_SUPPLY_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

struct api_database;
struct loop;
struct program;
struct sm_info;

/* Ends a program that is fed, from outside this agent, when the lease has ended. */
struct feed_guard {
	/* Consoles are about to be opened. False: they must not be. It is called again within a second. */
	bool (*arm)(void *arg);
	/* The program has no console that could be in the way of another member. */
	void (*disarm)(void *arg);
	void *arg;
};

/* Call its functions from the loop, not from those of struct supply. */
struct supply_config {
	struct loop *loop;
	struct program *program;
	const char *member; /* the name of this one */
	const struct api_database *database;
	const struct feed_guard *guard; /* NULL: none is needed */
	/* Opens the sealed value of an etcd key. The caller wipes and frees *ret. */
	int (*open)(const char *key, const char *text, size_t len, char **ret, struct err *err,
		void *arg);
	/* The program has more nodes than before: `wait` is asked again for the requests that are held back. */
	void (*fed)(void *arg);
	/* The result of `trouble` may have changed. This one can be called from anywhere. */
	void (*troubled)(void *arg);
	/* Whether consoles are closed because the lease has run out; only a supply that decides this itself calls it. */
	void (*closed)(bool closed, void *arg);
	void *arg;
};

/* Each function gets `self`. */
struct supply {
	/* The database has changed, or its age. */
	void (*changed)(void *self);
	/* Whether the program may have consoles; called often with the same value. Before the first call the program keeps
	 * what it has, since the lease of an agent that was restarted may still be valid. For a confluent that follows,
	 * the supply watches the lease itself, and this only says whether confluent is in service. */
	void (*set_consoles)(void *self, bool consoles);
	/* For good. The guard is disarmed once more when that is done and the consoles are closed. NULL: the program serves no
	 * nodes that boot. */
	void (*stop_serving)(void *self);
	/* This server is no member any more: the program loses its nodes. */
	void (*drop_nodes)(void *self);
	/* How long a request with this path should wait because the program does not have all nodes in it yet. 0: it has
	 * them, or there is no use in waiting. */
	usec_t (*wait)(void *self, const char *path);
	/* Has the program drive these nodes itself, whoever manages them, but open no console for them. The array of names
	 * replaces that of the last call. It needs no quorum, and writes nothing. */
	void (*borrow)(void *self, const json *nodes);
	/* As `wait`, for all borrowed nodes. */
	usec_t (*wait_borrowed)(void *self);
	/* For `show -v`. The texts are valid until the next call. */
	void (*info)(void *self, struct sm_info *ret);
	/* NULL while the program works; else why not, valid until the next call. Lack of quorum, or of consoles, is no reason. */
	const char *(*trouble)(void *self);
	/* True: the program is within the time that its start may take. `troubled` is called when that changes. NULL: a start
	 * can't be told from a failure. */
	bool (*starting)(void *self);
	/* True: the program has closed its consoles, though it may serve installers. NULL: only the guard can tell. */
	bool (*consoles_closed)(void *self);
	/* How long the running program may stall by its own unit. 0, or NULL: hardware.delay alone decides. */
	usec_t (*watchdog)(void *self);
	/* What the program lacks although it works; NULL: nothing. Unlike `info` it walks no nodes. */
	const char *(*warning)(void *self);
	/* The program keeps what it has. */
	void (*free)(void *self);
	void *self;
};

/* Copies config. */
typedef struct supply supply_new_fn(const struct supply_config *config, void *arg);

#endif
