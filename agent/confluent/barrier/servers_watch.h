/*
 * struct servers_watch: keeps a struct servers (barrier/servers.h) up to date. It reads the cache in slices, and asks each former
 * candidate until it has confirmed. No node waits for these questions, so no confluent rests or is killed for them.
 *
 * A member that has lost no candidacy lately knows that from its own cache, and confirms even while its confluent hangs.
 */
#ifndef BARRIER_SERVERS_WATCH_H
#define BARRIER_SERVERS_WATCH_H

#include <stdint.h>

#include "wire/json.h"

struct api_database;
struct barrier;
struct loop;
struct member;
struct servers_watch;

/* All must outlive the watch. */
struct servers_watch_config {
	struct loop *loop;
	struct member *member;
	const struct api_database *database;
	struct barrier *barrier; /* of the kind BARRIER_POLL */
};

struct servers_watch *servers_watch_new(const struct servers_watch_config *config);
void servers_watch_free(struct servers_watch *watch); /* NULL is fine */
/* Call it after each change of the member. */
void servers_watch_changed(struct servers_watch *watch);
/* For barrier_config.servers and .confirmed. */
const char **servers_watch_list(struct servers_watch *watch, const json *needs);
void servers_watch_confirm(struct servers_watch *watch, const char *member, int64_t revision);
/* The revision that this member may confirm to a poll, if its confluent has `applied`. */
int64_t servers_watch_settled(struct servers_watch *watch, int64_t applied);
/* True: this member is a candidate of a node that is pending or armed. */
bool servers_watch_is_deploying(struct servers_watch *watch);

#endif
