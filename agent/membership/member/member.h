/*
 * struct member: the running membership of this server. It owns the etcd client, keeps its snapshot
 * of etcd current (member/watch_session.h), runs the coordination core on it (core/coord.h) and
 * carries out the core's requests (member/core_io.h).
 *
 * `changed` is called from the loop after a state machine changed state, the snapshot changed, or a
 * call to etcd was answered.
 *
 * Hold: when etcd was rolled back (member/cluster_identity.h), the member neither writes to etcd
 * nor follows it any more. What it knew stays readable. The hold ends when the administrator runs
 * `collective adopt`.
 */
#ifndef MEMBER_MEMBER_H
#define MEMBER_MEMBER_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "copy/recovery.h"
#include "core/coord.h"
#include "etcd/client.h"
#include "etcd/sync.h"
#include "identity/runtime.h"

struct history;
struct keyring;
struct member;
struct moving;
struct orders;
struct replica;
struct state;

struct member_config {
	const struct runtime *rt; /* its identity must have a bundle */
	struct keyring *keyring;  /* must outlive the member, like orders, history and state */
	struct orders *orders;
	struct history *history;
	struct state *state;
	bool adopt;	  /* accept etcd as it is now, and end a hold */
	bool has_helpers; /* a guard or a bridge may have the end of an earlier run's lease */
	struct recovery_profiles profiles;
	void (*changed)(void *arg);
	void *arg;
};

[[nodiscard]] int member_new(
	struct member **ret, const struct member_config *config, struct err *err);
/* This server has just founded the collective, so etcd is known to work. For some seconds a failed call does not end
 * member_starting(), and the command that has founded it goes on waiting. */
void member_founded(struct member *m);
/* Stops at once, without a call to etcd. The lease stays, so that a restart within its TTL can go
 * on with it. NULL is fine. */
void member_free(struct member *m);
/* Resigns leadership, then calls done from the loop, after 1.5 s at the latest. */
void member_stop(struct member *m, void (*done)(void *arg), void *arg);
/* From now on this member does not try to become the leader. */
void member_abstain(struct member *m);

/* Tells the other members to reach this one at that address. False: they were told so before. */
bool member_announce(struct member *m, const char *address);
/* Uses the endpoints and keys that the identity's bundle has now. Calls under way go on; later ones open new connections,
 * with a new certificate. */
[[nodiscard]] int member_reconfigure(struct member *m, const struct conf *conf, struct err *err);
/* Uses the endpoints that the identity's bundle has now, and keeps the certificate and the connections. */
[[nodiscard]] int member_update_endpoints(
	struct member *m, const struct conf *conf, struct err *err);

const char *member_name(const struct member *m);
const char *member_prefix(const struct member *m);
struct etcd *member_etcd(struct member *m);
const struct roster *member_roster(const struct member *m);
bool member_quorum(const struct member *m);
bool member_leads(const struct member *m);
/* When this member's lease ends by its own clock (core/coord.h); 0: it has none. */
usec_t member_lease_end(const struct member *m);
/* What a write to etcd has to compare, and whether this member may write now. */
void member_fence(const struct member *m, struct coord_fence *ret);
/* Whether the collective moves to another etcd; belongs to the member. */
const struct moving *member_moving(const struct member *m);
/* When it last knew that it had quorum; 0: not since its start. */
usec_t member_quorum_at(const struct member *m);
/* True until the first call to etcd has been answered or has failed; but see member_founded(). */
bool member_starting(const struct member *m);
/* True when the outcome of this member's registration is known: active, refused or removed. */
bool member_settled(const struct member *m);
/* This member is registered, and not held. */
bool member_active(const struct member *m);
/* Another agent is active under this member's name. */
bool member_refused(const struct member *m);
/* etcd is not the one that this member knew: it stays passive until `collective adopt`. */
bool member_held(const struct member *m);
/* For display: state of the membership machine ("active", "removed", "refused", …), or "held". */
const char *member_state(const struct member *m);
/* The reason when this server was deleted from the collective; NULL while it is a member. */
const char *member_removed(const struct member *m);
/* It is removed because etcd has no record of any member, which no command brings about. Only the caches have the data. */
bool member_erased(const struct member *m);
/* Another member has said that this server was deleted. etcd may refuse it, and then the registry can't show that. */
void member_leave(struct member *m);
/* member_leave() was called, and nothing has shown the opposite. */
bool member_has_left(const struct member *m);
/* The current problem, for the administrator; NULL when there is none. The text is valid until
 * control returns to the loop. */
const char *member_trouble(struct member *m);
/* True when an endpoint belongs to another cluster than the one that this member follows. */
bool member_foreign(const struct member *m);
/* Resigns leadership, so that another member takes it. -EPERM when this member does not lead. */
[[nodiscard]] int member_resign(struct member *m, struct err *err);

/* How long ago the snapshot was last known to be current: 0 while it is, USEC_NEVER before the
 * first answer of etcd. */
usec_t member_view_age(const struct member *m);
/* The copy of the database; belongs to the member. */
struct replica *member_replica(struct member *m);
/* Returns what the recovery at its start has to say (copy/recovery.h), as an array; NULL: that has not ended yet. */
const json *member_recovered(const struct member *m);
const struct recovery_profiles *member_profiles(const struct member *m);
/* etcd applied a write of this agent below the prefix at this revision. A watch that does not
 * deliver it soon is taken for dead. */
void member_expect(struct member *m, int64_t revision);
void member_sync_status(const struct member *m, struct etcd_sync_status *ret);
bool member_info(const struct member *m, unsigned machine, struct sm_info *ret);
/* The number of keys below the prefix that can't be used: malformed, or not written by a member. */
size_t member_invalid_keys(const struct member *m);

#endif
