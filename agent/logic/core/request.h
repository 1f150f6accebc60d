/*
 * The requests that the coordination core makes of etcd, and the replies it expects.
 *
 * A request is an action with an id. The caller sends it and answers it exactly once (COORD_REPLY),
 * with one of these outcomes:
 *
 *     OK         applied: the compares of the transaction held, or the lease request was answered
 *     REFUSED    a compare of the transaction did not hold, and nothing was written
 *     EXISTS     etcd answered a grant with "lease already exists"
 *     NOT_FOUND  etcd answered "requested lease not found", and nothing was applied
 *     ERROR      not applied: etcd said so (permission denied), or the request was never sent. Also "out
 *                of space", although etcd may have applied the one request that used up the space: the
 *                core repeats such a request and never takes it for undone
 *     UNKNOWN    everything else (timeouts, cut connections, 503, 504): etcd may have applied the
 *                request, or may apply it a minute from now
 *
 * When in doubt, answer UNKNOWN. A keepalive that etcd answers without a TTL is OK with ttl 0.
 *
 * Timeouts. Keepalives have connections of their own, so that no other request delays them. If a
 * keepalive is not answered within a twelfth of the TTL, the caller sends it again, over another
 * connection to another endpoint, and still waits for the earlier ones; it repeats this until one
 * is answered or half the TTL has passed. Every other request has a timeout of a sixth of the TTL
 * and goes to another endpoint than the failed one before it.
 *
 * In transactions all compares are for equality. Revision 0 means that the key does not exist,
 * which is how etcd compares a missing key. The failure branch of each transaction and the success
 * branch of CONFIRM read `leader`, `active/<me>` and `members/<me>` linearizably; the result is the
 * reply's `own`.
 */
#ifndef CORE_REQUEST_H
#define CORE_REQUEST_H

#include <stdint.h>

#include "base/name.h"
#include "base/usec.h"
#include "core/sm.h"

#define REQUEST_TEXT_MAX 64

enum action_kind {
	/* Lease requests: `lease` is the id; GRANT and KEEPALIVE also have `ttl`, in seconds. */
	ACTION_GRANT,
	ACTION_KEEPALIVE,
	ACTION_REVOKE,
	/* Write this lease id to disk, for the next start; 0 is "none". Answer OK or ERROR when
	 * that is done. The registration waits for the answer, but not longer than the TTL. */
	ACTION_SAVE_LEASE,
	/* Compare members/<me> mod_revision == record_rev, active/<me> mod_revision == active_rev.
	 * Put active/<me> with the lease, and with the configured instance as "boot". */
	ACTION_REGISTER,
	/* Compare leader create_revision == 0, members/<me> mod_revision == record_rev, active/<me>
	 * mod_revision == active_rev and lease == lease. Put leader = <me> with the lease. */
	ACTION_CAMPAIGN,
	/* No compare. Reads `own`. */
	ACTION_CONFIRM,
	/* Compare leader create_revision == leader_rev, active/<me> mod_revision == active_rev (so
	 * that a late copy of this request cannot affect a later run of the agent, which has
	 * registered again). Delete leader. */
	ACTION_RESIGN,
	/* Compare leader create_revision == leader_rev, members/<me> mod_revision == record_rev,
	 * active/<me> mod_revision == active_rev. Put leader = <me> with the lease: somebody
	 * has overwritten the key by hand. */
	ACTION_REPAIR,
	/* Compare leader mod_revision == leader_rev, members/<me> mod_revision == record_rev.
	 * Delete leader: somebody has put the key by hand without a lease, so it would stay for
	 * ever. */
	ACTION_CLEAR,
	/* Compare leader create_revision == leader_rev and lease == lease, members/<me>
	 * mod_revision == record_rev, active/<me> mod_revision == active_rev. Put pulse. */
	ACTION_PULSE,
	/* Not a request, and not answered: something happened that the log, hooks and watchers
	 * report. */
	ACTION_NOTIFY,
};
#define ACTION_COUNT (ACTION_NOTIFY + 1)

struct action {
	enum action_kind kind;
	uint64_t id; /* 0: NOTIFY */
	int64_t lease;
	int64_t ttl; /* seconds */
	int64_t leader_rev;
	int64_t record_rev;
	int64_t active_rev;
	/* NOTIFY: a state machine and its transition. from and to are NULL if only the reason
	 * counts. */
	const char *machine;
	const char *from;
	const char *to;
	char reason[SM_REASON_MAX];
};

enum outcome {
	OUTCOME_OK,
	OUTCOME_REFUSED,
	OUTCOME_EXISTS,
	OUTCOME_NOT_FOUND,
	OUTCOME_ERROR,
	OUTCOME_UNKNOWN,
};

/* The key `leader` or `active/<name>`; all zero if it does not exist. The texts need to be valid
 * during the call only. NULL counts as "". */
struct key_info {
	bool present;
	int64_t create_rev;
	int64_t mod_rev; /* deleted, as a watch reports it: revision of the deletion */
	int64_t lease;
	const char *value;    /* leader: the member's name; active: its address */
	int port;	      /* active: of that address; 0: that in the record */
	const char *instance; /* active: its "boot"; "" if the value cannot be read */
	const char *version;  /* active: the agent's version */
};

/* The key `members/<name>`. */
struct record_info {
	bool present;
	int64_t mod_rev; /* deleted, as a watch reports it: revision of the deletion */
	bool valid;	 /* it can be read and its MAC is right */
	bool voting;
	bool mine;	 /* it has this member's public key */
	const char *key; /* hash of the member's public key */
	const char *address;
	int port;
	const char *version;
};

struct own_keys {
	struct key_info leader;
	struct key_info active;
	struct record_info record;
};

struct reply {
	uint64_t id;
	enum outcome outcome;
	int64_t revision;   /* of the header; 0: there is no header */
	uint64_t raft_term; /* likewise */
	int64_t lease;	    /* lease requests: id and TTL as etcd answered them */
	int64_t ttl;
	usec_t sent_at; /* keepalive: when the copy that was answered was sent; 0: with the action */
	bool has_own;
	struct own_keys own;
	const char *text; /* the error, for people; NULL counts as "" */
};

/* Why the request failed, for people. */
const char *reply_text(const struct reply *reply);

#endif
