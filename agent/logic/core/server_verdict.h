/*
 * The verdict on each server of etcd, built-in or external, from the samples of a completed round of polls. etcd/health.h
 * takes the samples and publishes the verdicts. A server works if all of this holds:
 *
 *     same cluster   it answers with the id of the cluster, and with its own id from the member list
 *     has a leader   it knows one
 *     same history   its log is not longer than the leader's, and the same log has brought it to the same revision
 *     keeps up       it serves a linearizable read. Where none is tried, it lacks at most 1,000 entries of the log, and
 *                    none that another server has had for 5 s
 *
 * The samples of a round are not simultaneous, so a history differs only after two contradictions in a row. It then differs
 * until a comparison agrees. Data that differ at the same revision are not noticed.
 *
 * Two servers that work may still lack a connection to each other, which they need when the leader is lost.
 *
 * Between two rounds members come and go, and orders are given. server_verdict_assess() combines that with a verdict, for each
 * kind of reader. Readers gather the circumstances, and add no rule of their own.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_SERVER_VERDICT_H
#define CORE_SERVER_VERDICT_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/stopping.h"

#define SERVER_PEERS_MAX 16
#define SERVER_LAG_MAX	 (5 * USEC_PER_SEC)

enum server_state {
	SERVER_UNKNOWN, /* no round has included it yet, or it can't be asked from here */
	SERVER_DOWN,
	SERVER_FOREIGN,	  /* another cluster or another member answers at its address */
	SERVER_DIVERGED,  /* its history differs */
	SERVER_CUT_OFF,	  /* it has no leader, but another server has one */
	SERVER_NO_LEADER, /* no server has one */
	SERVER_BEHIND,
	SERVER_WORKS,
};

enum server_reply { SERVER_NOT_ASKED, SERVER_SILENT, SERVER_ANSWERED };
enum server_read { SERVER_READ_UNTRIED, SERVER_READ_FAILED, SERVER_READ_SERVED };

struct server_sample {
	uint64_t listed_id;
	bool learner;
	bool usable; /* one of this member's endpoints leads to it */
	enum server_reply reply;
	enum server_read read;
	bool has_leader, leads;
	/* Each is 0 if the server has not shown it. */
	uint64_t cluster_id, id, term, committed, applied;
	int64_t revision;
	uint64_t peers[SERVER_PEERS_MAX]; /* the ids of those to which it is connected */
	size_t n_peers;
};

/* All zero before the first round. */
struct server_verdict {
	enum server_state state;
	bool usable;	   /* by this member */
	bool lasting;	   /* a later round has confirmed the state */
	usec_t since;	   /* the end of the first round with this state */
	usec_t current_at; /* it has all that was committed before this instant */
	uint32_t
		unreached; /* working servers to which it has no connection; bits for their indexes */
	/* The rest is for the next round. */
	struct server_sample last;
	unsigned contradictions;
	struct {
		uint64_t index; /* the newest entry of a round; it stays until the server has it */
		usec_t began, ended;
	} awaited;
};

struct server_round {
	usec_t began, ended;
	usec_t confirm_after; /* a state is lasting after this time */
	uint64_t cluster_id;  /* 0: not known */
	const struct server_sample *samples;
	size_t n;
};

/* What is known of a server besides its polls. */
struct server_circumstances {
	usec_t answered_at; /* 0: never */
	bool learner;
	bool built_in;
	unsigned voters; /* of the whole cluster; 0: not known */
	bool quorum;	 /* this member has it */
	/* The member on the same host. */
	enum { SERVER_HOST_NONE, SERVER_HOST_ACTIVE, SERVER_HOST_OFFLINE } host;
	usec_t host_since;
	bool host_is_up; /* known without etcd; for this server: its etcd runs without an error */
	bool holds_stop; /* and it is not among those whose stop is being decided */
	bool restarts;	 /* the leader has ordered that of its etcd */
	bool misplaced; /* etcd lists it where it does not listen, so the others can't connect to it */
};

/* How status shows a server. */
enum etcd_state {
	ETCD_STATE_NONE,
	ETCD_STATE_UNKNOWN,
	ETCD_STATE_DOWN,
	ETCD_STATE_BEHIND,
	ETCD_STATE_IN_SYNC
};

struct server_assessment {
	/* For status. */
	enum server_state state;
	enum etcd_state counted; /* among the voters that work */
	enum etcd_state shown;	 /* beside its member */
	/* For core/stopping.h. */
	enum stopping_state for_promise; /* a doubt counts against the server */
	enum stopping_state for_warning; /* only what is known does */
	/* For a member that leaves for good. A broken link may be the reason for a verdict, which would then hide that link. */
	enum stopping_state by_membership;
	enum stopping_state by_membership_and_verdict;
};

/* Updates the verdicts of the former round, which are in the order of the samples. */
void server_verdicts_update(const struct server_round *round, struct server_verdict *verdicts);
/* True: the server counts as working, but has yet to show that it has what was committed before `since`, or that a
 * contradiction was chance. Further rounds will decide. */
bool server_verdict_is_pending(const struct server_verdict *verdict, usec_t since);
struct server_assessment server_verdict_assess(
	const struct server_verdict *verdict, const struct server_circumstances *c);
/* Returns the word for a column: "no leader". */
const char *server_state_word(enum server_state state);
/* Returns words that follow the server's name: "has no leader". */
const char *server_state_text(enum server_state state);

#endif
