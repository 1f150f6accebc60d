/*
 * At which address this server's etcd listens, and others reach it.
 *
 * It stays where others know it as long as this server has the address. So a collective that nobody has joined yet stays
 * private, and the order of network interfaces makes no difference. An address that is missing may return, as an interface
 * does that is slow to start; another one takes its place only after a while, and etcd can't run until then.
 *
 * etcd listens only at numeric addresses: of a name in member.address it takes one that this server has. A
 * loopback address does not count, because /etc/hosts often has one for the host name.
 */
#ifndef CLUSTER_HOST_ADDRESS_H
#define CLUSTER_HOST_ADDRESS_H

#include <stdbool.h>

#include "base/usec.h"
#include "record/etcd_records.h"

struct addrinfo;
struct conf;
struct identity;
struct lookup;
struct loop;

#define HOST_ADDRESS_PATIENCE (20 * USEC_PER_SEC)

struct host_address {
	char text[ETCD_RECORD_URL_MAX];
	bool here; /* this server has it */
	bool guessed; /* it took the place of one that is missing, and the way to the others was not there */
	char next
		[ETCD_RECORD_URL_MAX]; /* the present one, which takes its place; the same text without any network */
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
/* Where a private etcd is to listen for the first joiner, which has reached this server at that address; new. */
char *host_address_to_open(
	const struct host_address *address, const struct conf *conf, const char *reached);
/* members: as the leader has listed them last. */
void host_address_update(struct host_address *address, const struct conf *conf,
	const struct identity *identity, const struct etcd_members_record *members, usec_t now);

#endif
