/*
 * struct cluster_room: the free space on the disks of etcd's servers, for the decision to defragment one (etcd/care.h).
 *
 * The agents are asked directly. A record in etcd could not be updated under the alarm NOSPACE, when it matters most.
 */
#ifndef CLUSTER_ROOM_H
#define CLUSTER_ROOM_H

#include <stdint.h>

struct cluster_room;
struct peers;
struct runtime;

struct cluster_room *cluster_room_new(const struct runtime *rt, struct peers *peers);
/* Call it before the peers are freed. NULL is fine. */
void cluster_room_free(struct cluster_room *room);
/* An etcd_room_fn whose arg is the cluster_room. Returns the member's answer of the last seconds, and asks it again. */
int64_t cluster_room_poll(const char *member, void *arg);

#endif
