/*
 * struct history_upkeep: removes the oldest entries of the history, and adds those about members that went offline or
 * returned. Only the leader does either, but any member prunes a folder that the leader neglects.
 *
 * One transaction is open at a time. The next one is built when the cache has its result, or 2 s after a failure.
 */
#ifndef FAILOVER_HISTORY_UPKEEP_H
#define FAILOVER_HISTORY_UPKEEP_H

struct failover_env;
struct failover_view;
struct history_upkeep;
struct loop_timer;
struct roster_member;

/* wake is made due when a transaction has ended, and has to lead to history_upkeep_update(). */
struct history_upkeep *history_upkeep_new(const struct failover_env *env, struct loop_timer *wake);
void history_upkeep_free(struct history_upkeep *u);
/* Call it after each change of the membership or the cache. */
void history_upkeep_update(struct history_upkeep *u, const struct failover_view *view);

/* Returns the reason for the history if an administrator has intended this member's absence, and otherwise NULL. */
const char *history_upkeep_planned(const struct failover_env *env, const struct roster_member *m);

#endif
