/*
 * struct recorder: keeps this member's installers (installers/installers.h) in etcd, where they outlast its server.
 *
 * No node waits for the record. It is written when a key has been stored, and at longer intervals the more nodes it has. A write
 * that fails is repeated. The leader deletes the records of deleted members once their nodes have been dealt with.
 */
#ifndef INSTALLERS_RECORDER_H
#define INSTALLERS_RECORDER_H

#include <stdint.h>

#include "installers/installers.h"

struct history;
struct loop;
struct member;
struct orders;
struct recorder;

/* socket: confluent's. All must outlive the recorder. */
struct recorder *recorder_new(struct loop *loop, struct member *member,
	const struct history *history, const struct orders *orders, const char *socket);
void recorder_free(struct recorder *recorder); /* NULL is fine */
/* As installers_add(). */
void recorder_add(struct recorder *recorder, const char *node, int64_t revision);
/* Copies installers_facts.diskless. */
void recorder_set_diskless(struct recorder *recorder, const json *profiles);
/* The web server sends nodes to an address that keepalived moves. */
void recorder_set_floats(struct recorder *recorder, bool floats);
bool recorder_is_diskless(const struct recorder *recorder, const char *profile);

/* Decodes the record of the member with this name, if the cache has one. */
void recorder_read(struct member *member, const char *name, struct installers *ret);
/* Returns installers_facts.boot of the member with this name; the caller frees it. NULL: it is not active. */
char *recorder_read_boot(struct member *member, const char *name);

#endif
