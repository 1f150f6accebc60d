/*
 * struct cluster_controller: on the collective's leader, changes the members of the collective's own etcd.
 *
 * It reads etcd's own list of members and asks each of them for its status, lets core/voters.h decide about one step,
 * carries that out, and begins again. So nothing depends on what a former leader has seen or begun. What etcd's list says
 * is written to etcd/members, for all members of the collective.
 */
#ifndef CLUSTER_CONTROLLER_H
#define CLUSTER_CONTROLLER_H

#include "base/usec.h"
#include "identity/runtime.h"

struct cluster_controller;
struct etcd_health;
struct etcd_space;
struct member;
struct orders;
struct peers;

struct cluster_controller_config {
	const struct runtime *rt;
	struct member *member;
	const struct orders *orders;
	struct etcd_health *health;
	const struct etcd_space *space;
	struct peers *peers;
};

struct cluster_controller *cluster_controller_new(const struct cluster_controller_config *config);
/* NULL is fine. */
void cluster_controller_free(struct cluster_controller *controller);
/* Call it after any change of the membership or the database. */
void cluster_controller_changed(struct cluster_controller *controller);
/* What the leader does or waits for; "": nothing yet. Only of use while this member leads. */
const char *cluster_controller_reason(const struct cluster_controller *controller);
/* Why that makes no progress; "": it does. */
const char *cluster_controller_trouble(const struct cluster_controller *controller);

#endif
