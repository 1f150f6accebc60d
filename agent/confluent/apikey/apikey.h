/*
 * struct apikey_server: serves nodes that register their API key at member.port (apikey/handshake.h), in confluent's place.
 *
 * If the node may have a key (apikey/rules.h), a transaction stores its hash. When the confluents of its servers
 * have it (barrier/barrier.h), and the node still waits and may still have a key, a second one disarms the node, unless
 * the hash was replaced; the answer follows. So of several requests at a time, the last one that has stored its
 * hash wins. A member without quorum, or whose copy is not current, refuses.
 *
 * The installer waits only one second for each answer, then drops the key and asks again, for ever. So if the answer does
 * not reach the node, the second transaction is rolled back. Only if the agent ends between that transaction and the
 * answer does the node have to be armed again.
 *
 * Limits: 1024 connections, 64 per address; a new one replaces the oldest that has not sent its key. 10 s until it has.
 * Refusals are logged once a minute, and all of them at the level debug.
 */
#ifndef APIKEY_APIKEY_H
#define APIKEY_APIKEY_H

#include "identity/runtime.h"

struct api_database;
struct apikey_server;
struct barrier;

/* Everything must outlive the server. */
struct apikey_config {
	const struct runtime *rt;
	const struct api_database *database;
	struct barrier *barrier;
	/* Why this member may not write now; NULL: it may. */
	const char *(*obstacle)(void *arg);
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

#endif
