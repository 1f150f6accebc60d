/*
 * Decides whether some members may be stopped together: quorum has to hold, and every node that has a manager has to have
 * one afterwards that reaches its BMC. A node that they can deploy needs another server for that. They must have no running jobs or installers, and
 * be able to start again. What is not known counts as no.
 *
 * A voter counts only if its etcd is in sync and the agent on its server is ready: a server that is shutting down stops the
 * agent first. Learners do not count. A drained member may take nodes, as it does in a failover.
 *
 * The voters that are left need a majority in which all reach each other: with less, an election depends on whose log is the
 * longest. A member that stays has to reach one of them. For an external etcd that takes an endpoint, and `unreached` has
 * ids in place of names. A server that does not answer the member at all is named a second time, after STOPPING_SILENT.
 *
 * A member that is absent for another reason is given with `not_ready`, and counts as gone in both decisions. So does
 * one that holds a stop: it was allowed to stop, and may do so at any moment.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_STOPPING_H
#define CORE_STOPPING_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"
#include "base/usec.h"

#define STOPPING_ETCD_MAX 16
#define STOPPING_ID_MAX	  17
#define STOPPING_SILENT	  "!"

enum stopping_state {
	STOPPING_WORKS,
	STOPPING_DOWN,
	STOPPING_BEHIND,
	STOPPING_FOREIGN,
	STOPPING_DIVERGED,
	STOPPING_NO_LEADER,
	STOPPING_RESTARTS,  /* the leader has ordered a restart */
	STOPPING_MISPLACED, /* etcd lists it where it does not listen */
	STOPPING_OFFLINE,   /* the member on its server is */
	STOPPING_NOT_READY,
	STOPPING_HOLDS_STOP,
	STOPPING_UNKNOWN,
};

struct stopping_etcd {
	bool external;
	size_t n; /* 0: etcd's members are not known */
	struct stopping_etcd_member {
		char name[NAME_MAX_LEN + 1]; /* of the member on its server, or else its own */
		bool learner;
		bool stops; /* its server is one of those to be stopped */
		enum stopping_state state;
		uint32_t unreached;	  /* by its server; bits for the indexes in `at` */
		char id[STOPPING_ID_MAX]; /* hexadecimal; only of an external etcd */
	} at[STOPPING_ETCD_MAX];
};

struct stopping_nodes {
	size_t n;
	const char *names;
};

struct stopping_member {
	const char *name;
	bool stops, active, eligible, draining, holds_stop;
	const char *not_ready;	/* why it counts as gone although it is active; NULL: it does not */
	const char *error;	/* why it can't drive hardware; NULL: it can */
	const char *unreached;	/* servers whose etcd it does not reach, with commas; may be NULL */
	const char *no_restart; /* a sentence on why it would not start again; NULL: it would */
	const char *no_service; /* a sentence on why it serves no unserved node; may be NULL */
	size_t gives, gets;	/* nodes that would move because their manager is gone */
	usec_t held;		/* how long a hold-down would keep its nodes from moving */
	/* Nodes that the stop would leave with it, although it is cut off from their BMCs, or has yet to probe them. */
	struct stopping_nodes cut_off, unprobed;
};

struct stopping {
	bool quorum;
	const char *unknown;	/* why the following facts can't be relied on; NULL: they can */
	const char *unwritable; /* why etcd takes no changes; NULL: it does */
	const char *busy;	/* a sentence on the jobs that the stop would break; NULL: none */
	const char *installing; /* the same for installations */
	bool paused;
	bool leaderless; /* nobody leads now */
	bool drains;	 /* the nodes are to be moved by a drain, before the stop */
	bool force;	 /* nodes that it can't move are no reason against it */
	struct stopping_etcd etcd;
	const struct stopping_member *members;
	size_t n_members;
	/* Nodes that would have no working manager; see enum planner_verdict. */
	struct stopping_nodes orphaned, fixed, stranded;
	struct stopping_nodes unserved; /* only the members that stop could deploy them */
	/* For stopping_tolerance(): the node that the fewest members can manage, and their number. NULL: no node has a manager. */
	const char *weakest;
	unsigned holders;
};

/* How many servers may be stopped, whichever they are. */
struct stopping_tolerance {
	unsigned servers; /* so that quorum holds and a member can lead */
	unsigned all;	  /* so that every node has a manager, too */
	struct err link;  /* a broken link that lowers `servers`; "": none */
	struct err nodes; /* why `all` is less than `servers`; "": it is not */
};

/* id: of a reason against stopping; NULL: the text is a note on what would happen. */
typedef void stopping_report_fn(const char *id, const char *text, void *arg);

/* Reports all reasons against it and returns false, or else reports notes and returns true. */
bool stopping_decide(const struct stopping *s, stopping_report_fn *report, void *arg);

/* stopping_decide() agrees to any set of ret->all members that are idle and would start again.
 * No member has `stops`; `gives` are all its nodes. */
void stopping_tolerance(const struct stopping *s, struct stopping_tolerance *ret);

/* True: the member can be counted on after the stop. */
bool stopping_stays(const struct stopping_member *member);
/* names: with commas; may be NULL. */
bool stopping_has_name(const char *names, const char *name);
/* Adds a name to a new string with commas, or to NULL, unless it is there. */
void stopping_add_name(char **names, const char *name);
/* Notes which voters the server of a member does not reach; `unreached` as in struct stopping_member. */
void stopping_set_unreached(struct stopping_etcd *etcd, const char *member, const char *unreached);
/* The same; and the voter on the server of a member that is not ready ceases to count. */
void stopping_set_member(struct stopping_etcd *etcd, const struct stopping_member *member);
/* Corrects the broken links for the voters that do not listen where etcd lists them; bits for the indexes in `at`. */
void stopping_set_misplaced(struct stopping_etcd *etcd, uint32_t misplaced);
/* True: a member with these broken links reaches no voter of the present majority. */
bool stopping_is_cut_off(const struct stopping_etcd *etcd, const char *unreached);
/* The most voters that work, stay and all reach each other; bits for the indexes in `at`. */
uint32_t stopping_connected(const struct stopping_etcd *etcd);
/* -EBUSY: enough voters would be left, but too few of them reach each other. */
[[nodiscard]] int stopping_check_links(const struct stopping_etcd *etcd, struct err *err);
/* -EBUSY: too few voters would be left; the text has the numbers. */
[[nodiscard]] int stopping_check_quorum(const struct stopping_etcd *etcd, struct err *err);
bool stopping_has_voter(const struct stopping_etcd *etcd);

#endif
