/*
 * struct cluster_host: what this server does for the collective's own etcd. It reads in etcd/members whether its server
 * is (still, or newly) a member of etcd, and starts, replaces or stops its etcd accordingly (core/voters.h). The leader is
 * told by cluster/host_record.h.
 */
#ifndef CLUSTER_HOST_H
#define CLUSTER_HOST_H

#include "identity/runtime.h"
#include "record/etcd_records.h"

struct cluster_host;
struct etcd_health;
struct host_address;
struct local_etcd;
struct member;
struct peers;

struct cluster_host_config {
	const struct runtime *rt;
	struct member *member;
	struct local_etcd *local;
	struct etcd_health *health;
	struct peers *peers;	    /* NULL: there are none to ask */
	void (*changed)(void *arg); /* call cluster_host_update() */
	void *arg;
};

struct cluster_host *cluster_host_new(const struct cluster_host_config *config);
/* etcd goes on. NULL is fine. */
void cluster_host_free(struct cluster_host *host);
/* Call it after any change of the membership, the database or this server's etcd, and now and then. */
void cluster_host_update(struct cluster_host *host, const struct etcd_members_record *members);
/* The error, with its remedy, if this server is the only voter and its data folder is empty; else "". */
const char *cluster_host_no_data(const struct cluster_host *host);
/* True: the member is on hold, and etcd's data on this server are to be archived, or that is not decided yet. */
bool cluster_host_is_archiving(const struct cluster_host *host);
/* True: this server's voter does not work, and a majority works without it. */
bool cluster_host_is_outvoted(const struct cluster_host *host);
/* cut_off: this server does not reach the ports of the others' etcd, so its own is not to blame for that. */
void cluster_host_set_cut_off(struct cluster_host *host, bool cut_off);
/* True: the member has not read from etcd yet, and a majority may work without this server. The start of etcd waits for that
 * read. Update again soon. */
bool cluster_host_is_starting(const struct cluster_host *host);
const struct host_address *cluster_host_address(const struct cluster_host *host);
/* Restarts etcd at own_address_for_joiner(). done is called once, from the loop; -ETIMEDOUT: it does not answer yet. */
void cluster_host_open(struct cluster_host *host, const char *reached,
	void (*done)(int rc, const char *why, void *arg), void *arg);
/* That done is not called any more. */
void cluster_host_forget(struct cluster_host *host);
/* What is wrong with this server's etcd, with the remedy; "": nothing. */
const char *cluster_host_trouble(const struct cluster_host *host);

#endif
