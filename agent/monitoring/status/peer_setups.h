/*
 * struct peer_setups: what the other members have set up by hand, and this one should have, too: hooks, the rules of roles, and
 * keepalived. It is collected from their records (status/share.h).
 *
 * Members share only what they have, and each one reports what it lacks. So a member that has just started, or whose release
 * shares none of this, is never taken for one that lacks something.
 *
 * Service nodes may differ from the members that are eligible to lead, except in the hooks for nodes that move between them.
 * Members without confluent may have other hooks than those with it.
 */
#ifndef STATUS_PEER_SETUPS_H
#define STATUS_PEER_SETUPS_H

struct gather;

struct peer_setups *peer_setups_new(void);
/* NULL is fine. */
void peer_setups_free(struct peer_setups *setups);
/* Reads the records of the other members. Call it every few seconds. */
void peer_setups_update(struct peer_setups *setups, const struct gather *g);
/* Adds what this member lacks. Call it after the facts about this server were gathered. */
void peer_setups_gather(const struct peer_setups *setups, struct gather *g);

#endif
