/*
 * Decides the address of this server. The agent announces it, and the built-in etcd listens there.
 *
 * A server's home is the address at which it was last confirmed. It uses its home whenever it has that address, so it
 * returns there after a switch has booted late. While the home is missing it uses a substitute. A substitute becomes the
 * home only if the server was evidently renumbered; the campus address of a head node never does.
 *
 * home_decide() takes the first rule of the table in home.c that applies.
 */
#ifndef CORE_HOME_H
#define CORE_HOME_H

#include <stdint.h>

#include "base/usec.h"

#define HOME_ADDRESS_MAX 46 /* INET6_ADDRSTRLEN */
/* An interface may be gone for a moment, so a substitute is used only after this time. */
#define HOME_TIMEOUT (20 * USEC_PER_SEC)

/* All addresses are numeric. NULL: there is none. */
struct home_facts {
	usec_t now;
	const char *configured; /* member.address */
	const char *home;	/* as stored; without that, where etcd was last */
	bool has_configured, has_home;
	bool home_is_named; /* member.address is a name, which has the home among its addresses */
	bool resolving;	    /* member.address is a name, and its lookup is under way */

	/* The server has each of these addresses. */
	const char *successor; /* a lasting one, if the home is temporary or deprecated */
	const char *in_use;    /* the one in the files of its etcd */
	const char *named;     /* one that the name in member.address has */
	const char *near;      /* a lasting one on the home's interface, or in its network */
	const char *routed;    /* the source of its route to etcd on another server */
	const char *first;     /* the one that can be expected to last, without such a route */
	uint64_t kernel;       /* changes when its addresses do, or when it gets that route */

	/* What the other members have confirmed. */
	bool registered;     /* this member is active, and its cache is current */
	const char *listed;  /* where etcd's list has this server */
	const char *reached; /* another member has connected to this server there */
};

/* It begins as all 0, and is passed to each decision. An address is "" if there is none. */
struct home_choice {
	const char *rule; /* its name, for the log */
	char address[HOME_ADDRESS_MAX];
	/* The same, or the substitute that follows if `address` does not return. */
	char next[HOME_ADDRESS_MAX];
	char missing[HOME_ADDRESS_MAX]; /* the server should have this one, and does not */
	char home[HOME_ADDRESS_MAX];	/* to be stored; "": the stored one stays */
	bool here;			/* the server has `address` */
	bool at_home;			/* `next` is the home */
	bool online;			/* `next` can be expected to lead to the other servers */
	bool renumbered;		/* `next` becomes the home when another member reaches it */
	usec_t missing_since;
	uint64_t kernel;
};

void home_decide(struct home_choice *choice, const struct home_facts *facts);

#endif
