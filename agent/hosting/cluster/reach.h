/*
 * struct cluster_reach: finds out whether this server and those that keep the database reach each other's etcd, before
 * this server's etcd becomes one of them. A port that a firewall closes would otherwise show only when the next server is
 * lost.
 *
 * Each voter is asked to try this server, and tried from here. One whose agent does not answer, or whose etcd does not run,
 * is left out: a server that is off must not keep others from taking its place.
 */
#ifndef CLUSTER_REACH_H
#define CLUSTER_REACH_H

#include "record/etcd_records.h"

/* cluster_reach_why() of the first test, while it runs */
#define CLUSTER_REACH_TESTING "its ports are being tested"

struct cluster_reach;
struct conf;
struct loop;
struct peers;

struct cluster_reach_config {
	struct loop *loop;
	const struct conf *conf;
	struct peers *peers;
	const char *name;	    /* of this member */
	void (*changed)(void *arg); /* cluster_reach_why() returns another text */
	void *arg;
};

struct cluster_reach *cluster_reach_new(const struct cluster_reach_config *config);
/* NULL is fine. */
void cluster_reach_free(struct cluster_reach *reach);
/* Tests now and then, while it is called. address and port: of this server's etcd for others of its kind. */
void cluster_reach_test(struct cluster_reach *reach, const struct etcd_members_record *members,
	const char *address, int port);
/* A test was completed. */
bool cluster_reach_is_known(const struct cluster_reach *reach);
/* Ends a test, which may use the port of this server's etcd. */
void cluster_reach_stop(struct cluster_reach *reach);
/* "": they reach each other. Else the port, the direction and the remedy. */
const char *cluster_reach_why(const struct cluster_reach *reach);

#endif
