/*
 * struct etcd_usage: follows how much of its quota etcd's database takes, and compacts it as care.h decides. Each member does
 * that, because a compaction needs neither a lease nor a leader, and does no harm if it is repeated.
 *
 * Before version 3.6 only /metrics has the quota. It is read every 15 s, and whenever this member has written a 64th of the
 * quota; a second after such a reading, too; and every second while writes are refused or etcd is down. If the endpoint
 * does not offer it, nothing is compacted or refused.
 */
#ifndef ETCD_USAGE_H
#define ETCD_USAGE_H

#include <stddef.h>

#include "base/err.h"
#include "etcd/care.h"

struct etcd;
struct etcd_usage;

/* compacts: the collective may discard the history of the whole etcd. */
struct etcd_usage *etcd_usage_new(struct etcd *etcd, bool compacts);
/* Before the client. */
void etcd_usage_free(struct etcd_usage *usage);
/* The last report; the pointer is valid as long as usage. */
const struct etcd_space *etcd_usage_space(const struct etcd_usage *usage);
/* Counts an ordinary write, or refuses it with -ENOSPC and a remedy. */
[[nodiscard]] int etcd_usage_admit(struct etcd_usage *usage, size_t bytes, struct err *err);
/* Call it before the first write of a change of this size. promised: what other changes are still going to write. -ENOSPC, with a
 * remedy: it would be stopped halfway. */
[[nodiscard]] int etcd_usage_fits(
	struct etcd_usage *usage, size_t bytes, size_t promised, struct err *err);
/* Keys are being deleted, so a compaction of a full database is worth it again. */
void etcd_usage_deleting(struct etcd_usage *usage);

#endif
