/*
 * The one owner of the address of this server's etcd. host_address_decide() and host_address_endpoints() are pure;
 * cluster/host.h, cluster/endpoints.h and cluster/cluster.c obey them.
 *
 * A change has one order: the address is wanted, the leader enters it in etcd's list, etcd is restarted there, and only
 * then it becomes an endpoint. Without quorum etcd is restarted first.
 *
 * It stays where others know it as long as this server has the address. So a collective that nobody has joined yet stays
 * private, and the order of network interfaces makes no difference. An address that is missing may return, as an interface
 * does that is slow to start; another one takes its place only after a while, and etcd can't run until then.
 *
 * Once etcd has a member on another server, a loopback address is never taken from the list or the configuration.
 *
 * etcd listens only at numeric addresses: of a name in member.address it takes one that this server has. A
 * loopback address does not count, because /etc/hosts often has one for the host name.
 */
#ifndef CLUSTER_HOST_ADDRESS_H
#define CLUSTER_HOST_ADDRESS_H

#include <stdbool.h>

#include "base/usec.h"
#include "identity/address.h"
#include "record/etcd_records.h"

struct addrinfo;
struct conf;
struct identity;
struct lookup;
struct loop;

#define HOST_ADDRESS_PATIENCE (20 * USEC_PER_SEC)

struct host_address_facts {
	const struct conf *conf;
	const struct identity *identity;
	const struct etcd_members_record *members; /* as the leader has listed them last */
	const char *configured; /* member.address, if this server has it; else NULL */
	struct address_list own;
	const char *successor; /* of host_address.text, if that expires; else the same address */
	const char *stored;    /* the setup in the files of etcd's data; "": there are none */
	const char *running;   /* that of its process; "": none runs; NULL: not known yet */
	bool failing;	       /* etcd can't be started */
	bool quorum, current;  /* current: the list is */
	bool registered, refused, starting, removed; /* this member */
	usec_t now, quorum_at;
};

struct host_address {
	char text[ETCD_RECORD_URL_MAX]; /* where etcd is to listen */
	char next[ETCD_RECORD_URL_MAX]; /* the same, or what replaces it if it does not return */
	char serving
		[ETCD_RECORD_URL_MAX]; /* where clients find it; "": the endpoints stay as they are */
	bool here;		       /* this server has `text` */
	bool guessed; /* it took the place of one that is missing, and the way to the others was not there */
	bool inherited; /* `text` is still that of host_address_init() */
	bool moved;	/* etcd's list has another address than `next` */
	bool held;	/* etcd must not run: this server may be a copy of one that still does */
	bool published; /* the leader corrects the list by `text`, which so must not follow the list */
	bool missed;	/* etcd runs here, and may be the one that this member does not find */
	const struct addrinfo *named; /* of the name in member.address; NULL: none */
	struct lookup *lookup;	      /* has `named` */
	bool resolving;
	void (*resolved)(void *arg);
	void *arg;
	usec_t missing_since; /* 0: this server has the one that others know */
};

/* setup: with which etcd ran here last, as local_etcd_setup_text(); "": none did. Until etcd has answered once, nothing else
 * tells where others know this server. */
void host_address_init(struct host_address *address, const char *setup);
/* Looks member.address up if it is a name, and calls `resolved` afterwards. Needs host_address_done(). */
void host_address_resolve(struct host_address *address, struct loop *loop, const struct conf *conf,
	void (*resolved)(void *arg), void *arg);
void host_address_done(struct host_address *address);

/* The address in the configuration; NULL: there is none, or a name. */
const char *host_address_configured(const struct conf *conf);
/* Moves a private etcd for the first joiner, which has reached this server at that address. */
void host_address_open(struct host_address *address, const struct conf *conf, const char *reached);
void host_address_decide(struct host_address *address, const struct host_address_facts *facts);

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
