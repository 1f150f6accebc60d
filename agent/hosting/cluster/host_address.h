/*
 * Where this server's etcd listens, and where clients find it. The functions are pure; cluster/host.h,
 * cluster/endpoints.h and cluster/cluster.c obey them.
 *
 * etcd takes the server's address (core/home.h), with one exception: until the first server joins, it is private and
 * listens on loopback.
 *
 * A change has one order: the address is wanted, the leader enters it in etcd's list, etcd is restarted there, and only
 * then it becomes an endpoint. Without quorum etcd is restarted first.
 */
#ifndef CLUSTER_HOST_ADDRESS_H
#define CLUSTER_HOST_ADDRESS_H

#include "base/usec.h"
#include "core/home.h"
#include "record/etcd_records.h"

struct conf;
struct identity;
struct own_address_evidence;

struct host_address_facts {
	const struct conf *conf;
	const struct identity *identity;
	const struct etcd_members_record *members; /* as the leader has listed them last */
	const char *stored;   /* the setup in the files of etcd's data; "": there are none */
	const char *running;  /* that of its process; "": none runs; NULL: not known yet */
	bool failing;	      /* etcd can't be started */
	bool quorum, current; /* current: the list is */
	bool registered, refused, starting, removed; /* this member */
	usec_t now, quorum_at;
};

/* An address is "" if there is none. */
struct host_address {
	char text[ETCD_RECORD_URL_MAX];	   /* where etcd is to listen */
	char next[ETCD_RECORD_URL_MAX];	   /* the same, or what replaces it if it does not return */
	char serving[ETCD_RECORD_URL_MAX]; /* where clients find it; "": the endpoints stay */
	bool here;			   /* this server has `text` */
	bool moved;			   /* etcd's list has another address than `next` */
	bool held;   /* etcd must not run: this server may be a copy of one that still does */
	bool missed; /* etcd runs here, and may be the one that this member does not find */

	/* The strings of struct own_address_evidence. */
	char listed[ETCD_RECORD_URL_MAX], former[ETCD_RECORD_URL_MAX], stored[ETCD_RECORD_URL_MAX];
	char last[ETCD_RECORD_URL_MAX]; /* where etcd ran before this agent, or was opened */
	bool private;
};

/* setup: with which etcd ran here last, as local_etcd_setup_text(); "": none did. */
void host_address_init(struct host_address *address, const char *setup);
/* Moves a private etcd to that address, for the first joiner. */
void host_address_open(struct host_address *address, const char *to);
/* The first step of a decision: adds what etcd's list and files say to the evidence. */
void host_address_evidence(struct host_address *address, const struct host_address_facts *facts,
	struct own_address_evidence *ret);
/* The second step, with the server's address that has followed from that. */
void host_address_decide(struct host_address *address, const struct host_address_facts *facts,
	const struct home_choice *own);

enum host_list_age {
	HOST_LIST_OUTDATED, /* the bundle is later; it may have come from another member */
	HOST_LIST_CACHED,
	HOST_LIST_LIVE, /* an endpoint of the bundle answers */
};
/* Appends a copy, unless the URL is there already, or ETCD_RECORD_MEMBERS_MAX are. */
void host_address_add_url(char **urls, size_t *n, const char *url);
/* Fills ret with the endpoints that the bundle should have, which the caller frees. 0: it keeps its own. */
size_t host_address_endpoints(const struct host_address *address, const struct conf *conf,
	const struct identity *identity, const struct etcd_members_record *members,
	enum host_list_age age, char *ret[ETCD_RECORD_MEMBERS_MAX]);

#endif
