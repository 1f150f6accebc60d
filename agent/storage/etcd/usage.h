/*
 * struct etcd_usage: how much of its quota the database of an etcd takes. Before version 3.6 only /metrics has the quota. An
 * endpoint that does not offer it counts as unknown.
 */
#ifndef ETCD_USAGE_H
#define ETCD_USAGE_H

#include <stdint.h>

struct etcd;
struct etcd_usage;

struct etcd_usage *etcd_usage_new(struct etcd *etcd);
/* Before the client; NULL is fine. */
void etcd_usage_free(struct etcd_usage *usage);
/* Asks the current endpoint, unless a request is under way. */
void etcd_usage_poll(struct etcd_usage *usage);
/* Bytes, by the last answer; 0: unknown. */
void etcd_usage_get(const struct etcd_usage *usage, uint64_t *ret_size, uint64_t *ret_quota);

#endif
