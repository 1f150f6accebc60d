/*
 * struct servers: which members a node may talk to, and so which confluents need its key. Pure: it reads the database.
 *
 * Confluent makes boot offers and answers a node's search only on the node's candidates, so these are its servers, together
 * with its manager. A node without usable candidates has all members. A confluent acts on the candidates that it knows, so a
 * former candidate counts until it has confirmed the revision of the change:
 *
 *     revision                800            812
 *     candidates of n1        sn1,mgt1       sn2,mgt1
 *     sn1's confluent has     800 ........................ 812
 *     servers of n1           sn1 mgt1       sn1 sn2 mgt1  sn2 mgt1
 *
 * What happened before a database was loaded is not known, so at first every member is a former candidate of every node.
 * servers_owed() says whom to ask, so that this is settled before any node waits.
 */
#ifndef BARRIER_SERVERS_H
#define BARRIER_SERVERS_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/hash.h"

struct db;
struct servers;

/* key: random. */
struct servers *servers_new(const struct hash_key *key);
void servers_free(struct servers *s); /* NULL is fine */

/* Returns the member's number, and adds the member if it is new. Numbers count from 0; they and the names stay valid. */
uint32_t servers_member(struct servers *s, const char *name);
const char *servers_member_name(const struct servers *s, uint32_t member);
/* The numbers of those that are members now. The others stay candidates, but no longer fill a page such as "heads>2". */
void servers_set_present(struct servers *s, const struct bitset *present);

/* Notes what has changed, and reads at most so many of the changed nodes. True: none is left. */
bool servers_update(struct servers *s, const struct db *db, size_t nodes);
/* Adds the numbers of the node's servers to the set. False: all members are. */
bool servers_of(struct servers *s, const struct db *db, const char *node, struct bitset *set);

/* The revision with which the member's confluent would cease to be a former candidate; 0: it is none. */
int64_t servers_owed(const struct servers *s, uint32_t member);
/* The member's confluent knows of each candidacy that it has lost up to this revision, or serves no node before it does. */
void servers_confirm(struct servers *s, uint32_t member, int64_t revision);

/* True: by the nodes that were read, the member is a candidate of one that is pending or armed. */
bool servers_is_deploying(const struct servers *s, uint32_t member);

#endif
