/*
 * struct survivor: what status needs on a member without quorum, such as the first server after a power failure.
 *
 * An agent that starts without quorum has an empty roster, no orders and no history, because nothing may act on old ones.
 * This module reads them from the cache, for display only. It also indexes the nodes by manager, which is otherwise a part of
 * the scans for failover. And since no lease shows who is alive, it probes the other agents, a few at a time.
 *
 * With quorum it has no timer and holds no data.
 */
#ifndef STATUS_SURVIVOR_H
#define STATUS_SURVIVOR_H

struct history;
struct member_parts;
struct orders;
struct roster;
struct runtime;
struct survivor;

enum survivor_probe { SURVIVOR_NOT_PROBED, SURVIVOR_ANSWERS, SURVIVOR_NO_ANSWER };

struct survivor *survivor_new(const struct runtime *rt, const struct member_parts *parts);
/* Before the channel. NULL is fine. */
void survivor_free(struct survivor *survivor);
/* Call it every few seconds, and before the functions below. */
void survivor_update(struct survivor *survivor);

/* These return the member's own, or until it has any, those of the cache. They are valid in this turn of the loop. */
const struct roster *survivor_roster(struct survivor *survivor);
const struct orders *survivor_orders(struct survivor *survivor);
const struct history *survivor_history(struct survivor *survivor);

/* The result of the last probe of this member's agent since quorum was lost. */
enum survivor_probe survivor_probed(const struct survivor *survivor, const char *member);

#endif
