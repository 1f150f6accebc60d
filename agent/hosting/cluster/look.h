/*
 * struct cluster_look: what the leader sees of etcd's members: etcd's own list, the status of each, and for how long it has
 * been like that.
 */
#ifndef CLUSTER_LOOK_H
#define CLUSTER_LOOK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/cluster.h"

struct cluster_look;
struct loop;
struct member;

/* Instants are of CLOCK_BOOTTIME; core/voters.h explains them. */
struct cluster_seen {
	struct etcd_member listed;
	bool answers;
	bool in_sync;
	usec_t answers_since, well_at, unstarted_at;
	struct etcd_member_status status; /* the last one; all 0: it has never answered */
};

struct cluster_look *cluster_look_new(struct loop *loop, struct member *member);
/* NULL is fine. */
void cluster_look_free(struct cluster_look *look);

/* Asks etcd for its list, then each member for its status. done is called once, from the loop; why "": all is known now,
 * else the list could not be read. */
typedef void cluster_look_fn(const char *why, void *arg);
void cluster_look_begin(struct cluster_look *look, cluster_look_fn *done, void *arg);
/* done is not called any more. */
void cluster_look_stop(struct cluster_look *look);
bool cluster_look_busy(const struct cluster_look *look);
/* Takes over the list that etcd has answered a change with. */
void cluster_look_take_list(struct cluster_look *look, const struct etcd_cluster_result *result);
/* The next look knows nothing of earlier ones. */
void cluster_look_forget(struct cluster_look *look);

/* As in the last look. */
const struct cluster_seen *cluster_look_members(const struct cluster_look *look, size_t *ret_n);
uint64_t cluster_look_id(const struct cluster_look *look); /* of the etcd cluster */

#endif
