/*
 * struct installers: the nodes that install from one member, and the value of its key installers/MEMBER. Pure.
 *
 * A node's scripts keep one server until they report `complete`. Confluent does not record which, so a member counts each node
 * that has asked it for the key. That includes a node that has then got its key elsewhere, because apiclient returns to its
 * first server for the configuration.
 *
 * An entry names one installation (model/deployment.h). Whether that is still running follows from the database, so the
 * record of a dead member stays true.
 *
 * A request that confluent has not answered when it ends is lost, and the agent never sees it. So nobody knows which nodes the
 * end of a confluent has harmed. All are marked with the step at which they are, and a node's next report clears it.
 */
#ifndef INSTALLERS_INSTALLERS_H
#define INSTALLERS_INSTALLERS_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/usec.h"
#include "wire/json.h"

/* A node that has not finished so long after it asked for its key counts as dead. */
#define INSTALLERS_LIMIT (3600 * USEC_PER_SEC)
/* For so long after its request, a key that the node gets is taken for the result. */
#define INSTALLERS_KEY_TIME (120 * USEC_PER_SEC)
#define INSTALLERS_MAX	    10000
#define INSTALLERS_BOOT_LEN 36

struct db;

enum installer_step { STEP_NONE, STEP_PENDING, STEP_STAGED };

struct installer {
	char *node;
	int64_t identity; /* as in struct deployment; 0: the node has no new key yet */
	usec_t at;	  /* of its last request, on the wall clock */
	bool lost;	  /* the member's server was lost meanwhile, and is back */
	int64_t asked_at; /* the revision of that request while its key may still change, else 0; not stored */
	enum installer_step interrupted; /* where the node was when the member's confluent failed */
};

/* Begins zeroed. */
struct installers {
	char boot[INSTALLERS_BOOT_LEN + 1]; /* the kernel's boot id */
	int64_t init; /* the start of process 1: a container or a soft reboot keeps the boot id */
	bool floats;  /* keepalived moves the server's address */
	usec_t confluent;     /* as installers_facts.confluent, when that was last known */
	struct installer *at; /* ordered by strcmp() */
	size_t n;
};

void installers_done(struct installers *list);

/* ---- on the member itself ---- */

/* The node asks for its key, which will be stored after this revision. Nodes beyond INSTALLERS_MAX are ignored. */
void installers_add(struct installers *list, const char *node, int64_t revision, usec_t wall);

struct installers_facts {
	const struct db *db;
	const json *diskless; /* an object with the profiles that install nothing; may be NULL */
	const char *boot;     /* begins with the boot id */
	int64_t init;
	usec_t wall;
	usec_t offline_at; /* when the member last went offline; 0: never */
	usec_t confluent;  /* when its confluent started, on the wall clock; 0: not known */
	bool outage;	   /* that is out of service */
};

/* Takes note of new keys, a reboot and the end of confluent, and drops the installations that have ended. */
void installers_update(struct installers *list, const struct installers_facts *facts);
/* Returns the value, which the caller frees. NULL: there is nothing to store. */
char *installers_encode(const struct installers *list);

/* ---- on any member ---- */

/* Adds the stored entries of the nodes that the list does not have. Invalid entries are skipped. */
void installers_decode(struct installers *list, const char *value, size_t len);
/* Adds the nodes that a stop of the member has to wait for. Returns how long that takes at most. */
usec_t installers_find_running(
	const struct installers *list, const struct db *db, usec_t wall, struct bitset *nodes);

/* Returns a noderange that fits into a remedy, for the first *n names or fewer; *n becomes their number. The caller frees it. */
char *installers_fold(const char *const *names, size_t *n);
/* Adds sentences to the array, whose commands together make a stop no longer wait for these nodes. */
void installers_advise_giving_up(json *notes, const char *const *names, size_t n);

/* Nodes that have not finished since their server, or only its confluent, was lost. */
struct casualties {
	struct bitset cut_off;
	struct bitset moved; /* they may yet finish at the server that has taken the address */
	struct bitset interrupted; /* only confluent was lost, so they may yet finish */
	struct bitset overdue;	   /* the same, but their time is over */
};

void casualties_done(struct casualties *casualties);
/* boot: as in struct installers_facts; NULL: the member is offline or deleted. */
void installers_find_casualties(const struct installers *list, const struct db *db,
	const char *boot, usec_t wall, struct casualties *ret);

#endif
