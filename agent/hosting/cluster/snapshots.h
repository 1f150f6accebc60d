/*
 * struct snapshots: a daily snapshot of the collective's own etcd, on two servers.
 *
 * The leader sees that there is one of the last SNAPSHOTS_PERIOD. The member that has made it sends it to another one. What
 * the last one is and where it lies is in the key etcd/snapshot, so a new leader neither repeats nor forgets it. What fails
 * is tried again, with growing pauses, at another etcd member or with another server.
 *
 * A collective is founded before its nodes are defined. So a snapshot is also due when there are more than twice as many
 * nodes as any daily one has had. Nodes that are defined again after a loss do not count as growth: those snapshots would
 * displace the ones from before the loss.
 */
#ifndef CLUSTER_SNAPSHOTS_H
#define CLUSTER_SNAPSHOTS_H

#include "base/usec.h"
#include "identity/runtime.h"
#include "record/etcd_records.h"

#define SNAPSHOTS_PERIOD  (86400 * USEC_PER_SEC)
#define SNAPSHOTS_OVERDUE (2 * SNAPSHOTS_PERIOD)
#define SNAPSHOTS_FOLDER  "snapshots" /* in paths.etcd_dir */

struct member;
struct peers;
struct snapshots;

struct snapshots *snapshots_new(
	const struct runtime *rt, struct member *member, struct peers *peers);
/* Before the peers and the member. NULL is fine. */
void snapshots_free(struct snapshots *snapshots);
/* The members of etcd, and which of them is on this server, which is asked first; call it now and then. */
void snapshots_update(struct snapshots *snapshots, const struct etcd_members_record *members);

/* The URLs at which a snapshot can be made, that of the server `first` first. Returns their number. */
size_t snapshots_voters(const struct etcd_members_record *members, const char *first,
	const char *urls[ETCD_RECORD_MEMBERS_MAX]);

/* The last one, by this member's copy of the database; name "": none. */
const struct etcd_snapshot_record *snapshots_last(const struct snapshots *snapshots);
/* Why this member could not make or send one; "": it could, or had no reason to. */
const char *snapshots_trouble(const struct snapshots *snapshots);
/* That has happened twice in a row. A single failure is usual while servers come and go. */
bool snapshots_failing(const struct snapshots *snapshots);
/* There was none for SNAPSHOTS_OVERDUE. */
bool snapshots_overdue(const struct snapshots *snapshots);

#endif
