/*
 * Decides whether some members may be stopped together: quorum has to hold, and every node that has a manager has to have
 * one afterwards. What is not known counts as no.
 *
 * A voter counts only if its etcd is in sync and the agent on its server is ready: a server that is shutting down stops the
 * agent first. Learners do not count. A drained member may take nodes, as it does in a failover.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_STOPPING_H
#define CORE_STOPPING_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"
#include "base/usec.h"

#define STOPPING_ETCD_MAX 16

enum stopping_state {
	STOPPING_WORKS,
	STOPPING_DOWN,
	STOPPING_BEHIND,
	STOPPING_RESTARTS, /* the leader has ordered a restart */
	STOPPING_OFFLINE,  /* the member on its server is */
	STOPPING_NOT_READY,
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
	} at[STOPPING_ETCD_MAX];
};

struct stopping_member {
	const char *name;
	bool stops, active, eligible, draining;
	const char *not_ready; /* why it counts as gone although it is active; NULL: it does not */
	const char *error;     /* why it can't drive hardware; NULL: it can */
	size_t gives, gets;    /* nodes that would move because their manager is gone */
	usec_t held;	       /* how long a hold-down would keep its nodes from moving */
};

struct stopping_nodes {
	size_t n;
	const char *names;
};

struct stopping {
	bool quorum;
	const char *unknown;	/* why the following facts can't be relied on; NULL: they can */
	const char *unwritable; /* why etcd takes no changes; NULL: it does */
	bool paused;
	bool leaderless; /* nobody leads now */
	struct stopping_etcd etcd;
	const struct stopping_member *members;
	size_t n_members;
	/* Nodes that would have no working manager; see enum planner_verdict. */
	struct stopping_nodes orphaned, fixed, stranded;
};

/* id: of a reason against stopping; NULL: the text is a note on what would happen. */
typedef void stopping_report_fn(const char *id, const char *text, void *arg);

/* Reports all reasons against it and returns false, or else reports notes and returns true. */
bool stopping_decide(const struct stopping *s, stopping_report_fn *report, void *arg);

/* -EBUSY: too few voters would be left; the text has the numbers. */
int stopping_check_quorum(const struct stopping_etcd *etcd, struct err *err) MUST_CHECK;
bool stopping_has_voter(const struct stopping_etcd *etcd);

#endif
