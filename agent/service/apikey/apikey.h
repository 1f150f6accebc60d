/*
 * struct apikey_server: serves nodes that register their API key at member.port (apikey/handshake.h), in confluent's place.
 *
 * If the node may have a key (apikey/rules.h), one transaction stores its hash and disarms the node. The answer follows
 * when the confluents of all active members have it (barrier/barrier.h). A member without quorum, or whose copy is not
 * current, refuses.
 *
 * The installer waits only one second for each answer, then drops the key and asks again, for ever. So if the answer does
 * not reach the node, the transaction is rolled back. And once the barrier has been too slow for nodes during member.ttl,
 * they are answered without it, until it works again. If the agent dies between commit and answer, the node has to be
 * armed again.
 *
 * Limits: 1024 connections, 64 per address; a new one replaces the oldest that has not sent its key. 10 s until it has.
 * Refusals are logged once a minute, and all of them at the level debug.
 */
#ifndef APIKEY_APIKEY_H
#define APIKEY_APIKEY_H

#include "base/usec.h"

struct api_database;
struct apikey_server;
struct barrier;
struct identity;
struct loop;

/* Everything must outlive the server. */
struct apikey_config {
	struct loop *loop;
	const struct api_database *database;
	const struct identity *identity;
	struct barrier *barrier;
	usec_t ttl; /* member.ttl */
	/* Why this member may not write now; NULL: it may. */
	const char *(*obstacle)(void *arg);
	void *arg;
};

/* Copies config. */
struct apikey_server *apikey_server_new(const struct apikey_config *config);
/* Nodes whose key is stored are answered at once. NULL is fine. */
void apikey_server_free(struct apikey_server *server);
/* Takes over the connection of a node. */
void apikey_server_accept(struct apikey_server *server, int fd);

#endif
