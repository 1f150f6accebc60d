/*
 * struct floating_watch: the facts about keepalived's addresses (identity/floating.h).
 *
 * A member expects the addresses of a keepalived that uses this package's health script, and those that its web server names.
 * It shares them in status/MEMBER, with those that it holds, and every member compares these records (findings/holders.h).
 *
 * While keepalived is set up, a file in the agent's folder says so. A server that is restored from a backup thus knows that nodes
 * use floating addresses, even if no server has them any more. The file is removed when the agent sees the setup being removed.
 */
#ifndef STATUS_FLOATING_WATCH_H
#define STATUS_FLOATING_WATCH_H

#include "wire/json.h"

struct gather;

struct floating_watch *floating_watch_new(void);
/* NULL is fine. */
void floating_watch_free(struct floating_watch *watch);
/* Copies the array of addresses that the web server names (check/web_config.h). NULL: none. */
void floating_watch_set_named(struct floating_watch *watch, const json *named);
/* Adds the facts about this server. */
void floating_watch_gather_own(struct floating_watch *watch, struct gather *g);
/* Compares the records of all members. Call it every few seconds. */
void floating_watch_update(struct floating_watch *watch, struct gather *g);
/* Adds the faults that have lasted. */
void floating_watch_gather(const struct floating_watch *watch, struct gather *g);

#endif
