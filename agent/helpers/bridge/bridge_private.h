/*
 * struct bridge: the parts of the process. bridge.c serves the agent; invite.c orders confluent to join; greeting.c takes its
 * connections; follower.c is its leader; commit.c carries out its writes; splice.c passes connections on; console.c
 * reconnects the consoles of other members' nodes.
 */
#ifndef BRIDGE_BRIDGE_PRIVATE_H
#define BRIDGE_BRIDGE_PRIVATE_H

#include "base/list.h"
#include "base/log.h"
#include "bridge/allow.h"
#include "bridge/bridge.h"
#include "bridge/mirror.h"
#include "core/sm.h"

#define TOKEN_LEN 32
/* After so many failed loads the next one has no nodes, which follow by calls. */
#define FAILED_LOADS_MAX 2

struct stream;

struct bridge {
	const struct conf *conf;
	struct loop *loop;
	struct sm sm;
	struct list callers;	 /* connections of the agent that have not said what they are for */
	struct stream *agent;	 /* the control link; NULL: there is none */
	struct loop_defer *work; /* schedule it after any change */
	struct loop_timer *timer;
	char *status; /* as last sent */
	/* From the agent's hello; all are NULL before the first one. */
	char *member, *master_key, *identity, *fingerprint;
	struct mirror *mirror;
	struct mirror_progress progress; /* of the mirror, as of this turn of `work` */
	char *uuid;
	int64_t borrow_serial; /* of the last `borrow` on this link */
	struct allow allow;
	usec_t former_lease_end; /* as the agent reported it on earlier links */
	struct compliance compliance;
	bool guard_owed; /* the guard has yet to get compliance.deadline */
	usec_t exit_by;	 /* it was told to stop, and silences confluent first; 0: it was not */

	unsigned char token[TOKEN_LEN]; /* of the order to join */
	struct dialog *invite;		/* NULL: no order is under way */
	struct loop_timer *invite_timer;
	bool surveyed; /* it is known which nodes confluent has from a former bridge */
	struct list greetings;
	struct follower *follower; /* NULL: confluent is not connected */
	unsigned failed_loads;	   /* in a row */
	bool refuses; /* the last load has failed, and confluent has not stopped since */
	struct list commits;
	struct list held; /* reports that wait for the lease, or for their turn */
	json *lost;	  /* reports that the agent has yet to record: the nodes for each reason */
	usec_t lost_at;	  /* when it last got some */
	json *answers;	  /* to confluent's writes, by xid, until they are sent */
	usec_t answered_at; /* when the last of them was ready */
	unsigned n_commits, n_held, n_lost, n_writing;
	int64_t syncs;
	struct list splices;
	struct log_limit refusals;
};

/* Logs a change of the state. */
void bridge_move(struct bridge *b, enum bridge_state to, const char *reason);
void bridge_log_refusal(struct bridge *b, const char *why);

/* The timer's callback: orders confluent to join unless it follows, and sets the timer again. */
void invite_on_timer(void *arg);

/* Takes a connection that confluent has made, and the agent's connection with which it came. */
void greeting_begin(struct bridge *b, int fd, struct stream *agent);
void greetings_free(struct bridge *b);

/* Takes a connection on which confluent has asked to follow, and sends the database. */
void follower_begin(struct bridge *b, struct stream *stream);
void follower_end(struct bridge *b, const char *why);
/* Sends what is to be sent. */
void follower_work(struct follower *f);
/* Since when confluent, which has loaded, owes a receipt or an answer and has said nothing; USEC_NEVER: it does not. */
usec_t follower_silent_since(const struct follower *f);
/* True: the answers to all writes have left this process. */
bool follower_has_answered(const struct follower *f);
/* True: confluent follows, and is of a version that systemd would restart after a hang. */
bool follower_needs_watchdog(const struct follower *f);

void commits_init(struct bridge *b);
void commit_begin(struct bridge *b, const json *call);
/* Returns when to call it again. */
usec_t commits_work(struct bridge *b);
void commits_synced(struct bridge *b, const json *synced);
/* The control link is a new one. */
void commits_relinked(struct bridge *b);
/* Confluent's connection has ended: its writes are completed, but not answered. */
void commits_orphan(struct bridge *b);
void commits_free(struct bridge *b);

/* Joins two streams; unread bytes are passed on, too. */
void splice_streams(struct bridge *b, struct stream *one, struct stream *other);
/* Joins a member's stream with a new connection to confluent's own port, as its leader and without its greeting. */
void splice_member(struct bridge *b, struct stream *stream);
/* Takes the connection of a remote command, before its TLS handshake. docs/reference/protocol.md has the limits. */
void splice_remote(struct bridge *b, int fd);
void splices_free(struct bridge *b);

#endif
