/*
 * struct watch_session: keeps this member's snapshot of etcd current. The snapshot is the copy of
 * the database (copy/replica.h) and, for the coordination core, the registry
 * (member/watch_dispatch.h).
 *
 * Normally the session loads the copy from disk and asks etcd only for the changes since
 * (etcd/sync.h). Once etcd has confirmed that nothing is missing, the core gets the whole registry
 * as one view, and from then on each change. The database can therefore be read long before etcd
 * answers, while the core never sees what the copy on disk says about members, leases and the
 * leader, which may be a day old.
 *
 * Failures:
 * - No copy: everything is listed from etcd.
 * - The copy is of another etcd cluster, or etcd has compacted its revision: everything is listed,
 *   and the copy stays readable until then.
 * - Older data can't be corrected (copy/recovery.h): the session does not follow etcd, and tries again.
 * - etcd was rolled back: member/cluster_identity.h puts the member on hold. The session follows
 *   etcd no longer, and the snapshot stays readable.
 * - This member's record is deleted: the copy stays as it was at the deletion until the record is
 *   back.
 */
#ifndef MEMBER_WATCH_SESSION_H
#define MEMBER_WATCH_SESSION_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/sync.h"
#include "identity/runtime.h"
#include "member/watch_dispatch.h"
#include "wire/json.h"

struct cluster_identity;
struct etcd;
struct watch_session;
struct recovery_profiles;
struct replica;

struct watch_session_config {
	const struct runtime *rt;
	struct etcd *etcd;
	struct cluster_identity *cluster;
	const struct coord *coord;
	struct watch_dispatch_config dispatch;
	const struct recovery_profiles *profiles;
	bool adopt; /* accept etcd as it is now, even if the copy contradicts it */
	watch_dispatch_event_fn *input; /* takes each event for the core */
	void (*moved)(void *arg);	/* the events of a view or a revision are complete */
	void (*lost)(void *arg);	/* the snapshot may be out of date */
	void *arg;
};

/* Starts at once. What config points to must outlive the session. */
struct watch_session *watch_session_new(const struct watch_session_config *config);
/* Call before the etcd client and the cluster_identity are freed. NULL is fine. */
void watch_session_free(struct watch_session *session);

struct replica *watch_session_replica(struct watch_session *session);
/* Returns the array of recovery_config.notes; NULL: the recovery has not ended yet. */
const json *watch_session_recovered(const struct watch_session *session);
/* Returns why the recovery has missed its deadline, with the remedy; NULL: it has not, or has succeeded since. */
const char *watch_session_trouble(const struct watch_session *session);
/* As etcd_sync_status(), but revision and current_at are 0 until the core has got its first
 * view. */
void watch_session_status(const struct watch_session *session, struct etcd_sync_status *ret);
/* How old the snapshot may be: 0 while it is current, USEC_NEVER before etcd has confirmed it. */
usec_t watch_session_age(const struct watch_session *session);
/* etcd has no record of any member. */
bool watch_session_erased(const struct watch_session *session);
/* As etcd_sync_expect(). */
void watch_session_expect(struct watch_session *session, int64_t revision);
const struct watch_dispatch *watch_session_dispatch(const struct watch_session *session);

#endif
