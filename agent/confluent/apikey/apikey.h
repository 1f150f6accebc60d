/*
 * struct apikey_server: serves nodes that register their API key at member.port (apikey/handshake.h), in confluent's place.
 *
 * If the node may have a key (apikey/rules.h), a transaction stores its hash. When the confluents of its servers
 * have it (barrier/barrier.h), and the node still waits and may still have a key, a second one disarms the node, unless
 * the hash was replaced; the answer follows. So of several requests at a time, the last one that has stored its
 * hash wins.
 *
 * Nodes have two clients. `clortho` waits 10 s for each field, and many profiles run it only once. So a request that can't be
 * granted now waits for hardware.grace (apikey/grant.h), and gets an empty field every 4 s.
 *
 * `apiclient` waits only one second for each answer, then drops the key and asks again, for ever. So if the answer does
 * not reach the node, the second transaction is rolled back. An agent that stops disarms no further node, and waits
 * for those that it has disarmed. Only if it is killed or lacks etcd then does a node have to be armed again.
 *
 * Limits: 4096 connections or half of the descriptors, 64 per address; a new one replaces the oldest that has not sent an
 * acceptable key. The node has 10 s for each of its turns.
 * Refusals are logged once a minute, and all of them at the level debug.
 */
#ifndef APIKEY_APIKEY_H
#define APIKEY_APIKEY_H

#include "identity/runtime.h"

struct api_database;
struct apikey_server;
struct barrier;
struct recorder;

/* Everything must outlive the server. */
struct apikey_config {
	const struct runtime *rt;
	const struct api_database *database;
	struct barrier *barrier;
	struct recorder *recorder;
	/* 0: this member may write now. -EAGAIN: it may later. */
	int (*may_write)(struct err *why, void *arg);
	/* Called each second after attempts, with the result of delays_members() (apikey/delays.h). */
	void (*delayed)(const char *members, void *arg);
	void *arg;
};

/* Copies config. */
struct apikey_server *apikey_server_new(const struct apikey_config *config);
/* NULL is fine. */
void apikey_server_free(struct apikey_server *server);
/* Takes over the connection of a node. */
void apikey_server_accept(struct apikey_server *server, int fd);
/* True: a node may be disarmed, and is not known to have its key. */
bool apikey_server_owes_keys(const struct apikey_server *server);
/* Call it when the agent begins to stop: such nodes then wait for no confluent. */
void apikey_server_hurry(struct apikey_server *server);

#endif
