/*
 * struct barrier: waits until confluents have a revision of etcd. The next step of a node may go to any of its servers
 * (barrier/servers.h), so a write that this step depends on is answered only when their confluents have it.
 *
 * Why etcd's answer is not enough. A node that has got its key from mgt1 may use it at mgt2 a moment later. If the confluent
 * there still has the former key, it answers 401, and the node discards its key although it is no longer armed.
 *
 *     node              mgt1                            mgt2
 *     sends its key --> etcd stores it: revision 812
 *                       its confluent has 812           its cache has 812
 *                       asks for 812 -----------------> puts the node ahead of other changes
 *                       the wait is complete <--------- its confluent has the node
 *     gets the key <--- disarms the node
 *     uses it ----------------------------------------> 200
 *
 * Why time is not enough. A confluent that hangs answers the waiting requests from its old data when it goes on. So a wait that
 * times out has failed. A member is left out only when it has been offline for so long that its guard has acted.
 *
 * A question is a stream of the channel, which the other member finishes when its confluent has the revision:
 *
 *     {"service":"barrier","revision":"812","needs":["n1","n7"]}
 *
 * With `needs` (bridge/message.h) it may do so as soon as confluent has these entries as of the revision. "report":true stands
 * for ASKER_REPORT, and "poll":true for BARRIER_POLL.
 *
 * The only bytes of the stream are the result of barrier_config.withheld, in decimal.
 *
 * A member that can't be reached is asked again while it is active, and answers through etcd (barrier/MEMBER). One whose
 * release lacks the service has no confluent that follows it, and counts as done. A member whose confluent is slow or hangs
 * takes it out of service, and confirms then (follow/permit.h).
 */
#ifndef BARRIER_BARRIER_H
#define BARRIER_BARRIER_H

#include <stdint.h>

#include "barrier/asker.h"
#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

struct barrier;
struct barrier_wait;
struct channel;
struct link_stream;
struct loop;
struct member;

enum barrier_kind {
	BARRIER_NODES, /* nodes wait for it, so its timeouts are logged */
	BARRIER_POLL,  /* it asks whether a former candidate knows that it is one */
	BARRIER_PACE,  /* it slows writers down, by another service */
};

struct barrier_config {
	struct loop *loop;
	struct channel *channel; /* must outlive the barrier */
	struct member *member;	 /* likewise; NULL: nothing goes through etcd */
	enum barrier_kind kind;
	usec_t timeout; /* member.ttl */
	/* Stores the names of the other members that may be serving nodes, at most max, and returns their number. */
	unsigned (*members)(const char **ret, unsigned max, void *arg);
	/* Returns those of them that need these entries, as rounds_wait.servers; the barrier frees the array. May be NULL. */
	const char **(*servers)(const json *needs, void *arg);
	/* A member has confirmed a whole revision through etcd. Needed with `member`. */
	void (*confirmed)(const char *member, int64_t revision, void *arg);
	/* The revision that this server's confluent has. NULL, or INT64_MAX: there is nothing to wait for. */
	int64_t (*applied)(void *arg);
	/* The revision up to which it has what `asked` has named. May be NULL. */
	int64_t (*needed)(void *arg);
	/* A key up to this revision may be withheld from confluent until its node is disarmed. May be NULL. */
	int64_t (*withheld)(void *arg);
	/* Somebody begins to wait for this revision. May be NULL. */
	void (*asked)(int64_t revision, const json *needs, enum asker asker, void *arg);
	void *arg;
};

/* complete false: the time is up, which the barrier has logged, or the barrier is being freed. Some confluent may
 * then still serve nodes without the revision. */
typedef void barrier_done_fn(bool complete, void *arg);

/* Copies config. */
struct barrier *barrier_new(const struct barrier_config *config);
/* Open waits end within the call. NULL is fine. */
void barrier_free(struct barrier *barrier);

/* done is called once, from the loop; the wait is gone then. done may begin and forget waits, but must not free the
 * barrier. Copies needs; NULL: everything. */
struct barrier_wait *barrier_wait(struct barrier *barrier, int64_t revision, const json *needs,
	barrier_done_fn *done, void *arg);
struct barrier_wait *barrier_wait_for_node(struct barrier *barrier, int64_t revision,
	const char *node, barrier_done_fn *done, void *arg);
/* Waits for this member alone, whose name must outlive the wait. */
struct barrier_wait *barrier_wait_for_member(struct barrier *barrier, int64_t revision,
	const char *member, barrier_done_fn *done, void *arg);
/* The wait is for a node's report. Call it at once. */
void barrier_mark_report(struct barrier_wait *wait);
/* True: a server that was still catching up may have confirmed the key of this revision. It would fail the node's first
 * request (MIRROR_ANSWERS), so the node has to wait for its disarming, too. */
bool barrier_withholds(const struct barrier *barrier, int64_t revision);
/* The name of a member that keeps the wait from ending, valid in this turn of the loop; NULL: this one does. */
const char *barrier_late_member(struct barrier *barrier, const struct barrier_wait *wait);
/* done is not called any more. NULL is fine. */
void barrier_forget(struct barrier_wait *wait);
/* Call it when the result of `applied` or `members` may have changed. NULL is fine. */
void barrier_changed(struct barrier *barrier);
/* Takes the question of another member; as channel_ops.open. */
[[nodiscard]] int barrier_accept(
	struct barrier *barrier, struct link_stream *stream, const json *subject, struct err *err);

#endif
