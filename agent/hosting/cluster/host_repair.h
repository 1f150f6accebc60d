/*
 * struct host_repair: decides whether this server's voter has to be restarted, or has to give up its data. Pure.
 *
 * The leader replaces a silent voter only by another server, and can do nothing while etcd takes no writes. So each server
 * judges its own voter, from its polls of all voters (etcd/health.h):
 *
 *     this server's voter              a majority of the voters   step
 *     has diverged                     works                      replace
 *     works, as etcd's leader          has a longer log           replace
 *     runs, but makes no progress      works                      restart; replace if the next process stalls, too
 *
 * A majority with a longer log was restored from backups and has gone on without this server, which has then won an election
 * with its higher term. Raft takes back no committed entry, so etcd commits nothing more until this voter has left.
 *
 * An etcd that exits is left alone: the cause is reported, and would end a new member, too. Damaged data are the exception,
 * which the supervisor recognizes.
 */
#ifndef CLUSTER_HOST_REPAIR_H
#define CLUSTER_HOST_REPAIR_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

struct etcd_seen;
struct supervisor_status;

enum host_repair_step {
	HOST_REPAIR_NONE,
	HOST_REPAIR_RESTART,
	HOST_REPAIR_REPLACE, /* archive the data; the leader then gives this server a new member */
};

struct host_repair_view {
	const struct etcd_seen *members;
	size_t n;
	uint64_t id; /* of this server's member; 0: it has none */
	const struct supervisor_status *process;
	bool connected; /* this server has its address, reaches the other voters, and its agent has quorum */
	usec_t timeout; /* for one process that makes no progress */
	usec_t now;
};

/* Begins as {0}. */
struct host_repair {
	usec_t excused_at; /* when something else could last explain a lack of progress */
	usec_t restarted; /* `since` of the process that was restarted for it; 0: none. The caller sets it. */
};

/* Call it again and again. */
enum host_repair_step host_repair_decide(
	struct host_repair *repair, const struct host_repair_view *view);
bool host_repair_majority_works(const struct host_repair_view *view);
/* True: this server's voter does not work, and a majority works without it. */
bool host_repair_is_outvoted(const struct host_repair_view *view);

#endif
