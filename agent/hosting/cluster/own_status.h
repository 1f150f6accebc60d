/*
 * struct own_status: what the etcd on this server says of itself, which it does without quorum, too. For `collective
 * rescue`, which compares what the survivors have.
 */
#ifndef CLUSTER_OWN_STATUS_H
#define CLUSTER_OWN_STATUS_H

#include "etcd/cluster.h"

struct member;
struct own_status;

struct own_status *own_status_new(struct member *member);
/* Before the member. NULL is fine. */
void own_status_free(struct own_status *status);
/* Asks the etcd at this client URL, unless a question is under way. */
void own_status_ask(struct own_status *status, const char *url);
/* The last answer; NULL: none yet. */
const struct etcd_member_status *own_status_last(const struct own_status *status);

#endif
