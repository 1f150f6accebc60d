/*
 * struct log_flush: prepares this server's etcd 3.6 for an upgrade.
 *
 * At its start etcd replays its log from the last raft snapshot on, and 3.7 panics at entries that 3.5 wrote. etcd makes such a
 * snapshot only after CLUSTER_SNAPSHOT_COUNT entries, which takes an idle collective months, and has no command for it. So
 * while the supervisor finds such entries, this module lists etcd's alarms again and again: each request adds an entry to the
 * log, and changes no data. The leader then also drops the beginning of its log, which it would send to a new member.
 */
#ifndef CLUSTER_LOG_FLUSH_H
#define CLUSTER_LOG_FLUSH_H

#include "record/etcd_records.h"
#include "supervisor/status.h"

struct log_flush;
struct member;

struct log_flush *log_flush_new(struct member *member);
/* Before the member. NULL is fine. */
void log_flush_free(struct log_flush *flush);
/* Call it after each change of the process, and now and then: it goes on after an error. */
void log_flush_update(struct log_flush *flush, const struct supervisor_status *process,
	const struct etcd_members_record *members);

#endif
