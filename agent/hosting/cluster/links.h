/*
 * Which servers of the built-in etcd a member reaches. A server that runs etcd connects to the ports of the others; a thorough
 * test also asks each voter for its status, which takes more than one frame. For an external etcd the verdicts of a new
 * round say which servers the member can use.
 *
 * A voter that moves is probed where it listens, not where it is going to.
 */
#ifndef CLUSTER_LINKS_H
#define CLUSTER_LINKS_H

#include "core/stopping.h"

struct cluster;
struct etcd_health;
struct etcd_members_record;
struct health;
struct links;
struct loop;
struct member;

struct links_failure {
	char member[NAME_MAX_LEN + 1];
	int port;
	int rc; /* of a plain connection; 0: another test has failed */
	struct err error;
};

/* Tests the active servers. done is called once, from the loop, within REACH_TIMEOUT, and may free the test. cluster may be
 * NULL. Free it before the member. */
struct links *links_new(struct loop *loop, struct member *member, const struct cluster *cluster,
	bool thorough, void (*done)(void *arg), void *arg);
/* The thorough test for either kind of etcd. An external one has no links_failure(). */
struct links *links_ask(struct loop *loop, struct member *member, const struct cluster *cluster,
	const struct health *health, void (*done)(void *arg), void *arg);
void links_free(struct links *links);
/* In the order of etcd's members. NULL: there are no more. */
const struct links_failure *links_failure(const struct links *links, size_t index);
/* The servers with a failure, with commas; new. NULL: there are none. */
char *links_unreached(const struct links *links);

/* Adds the broken links that the servers of these members of etcd have shared (status/share.h). */
void links_read(struct member *member, struct stopping_etcd *etcd);
/* -EBUSY: without this server, the voters on active servers, or those of them that work, would lack a majority
 * because of such links. */
[[nodiscard]] int links_check(struct member *member, const struct etcd_health *health,
	const struct etcd_members_record *members, const char *server, struct err *err);

#endif
