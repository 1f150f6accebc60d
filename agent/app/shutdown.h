/*
 * struct shutdown: carries out the steps of core/handover.h when the server shuts down. It takes the place of
 * member_stop().
 */
#ifndef APP_SHUTDOWN_H
#define APP_SHUTDOWN_H

struct database;
struct loop;
struct member_parts;
struct shutdown;

/* The member must be allowed to write. done is called once, from the loop, after HANDOVER_MAX at the latest. */
struct shutdown *shutdown_new(struct loop *loop, const struct member_parts *parts,
	struct database *database, void (*done)(void *arg), void *arg);
/* Before the parts, and before control returns to the loop. NULL is fine. */
void shutdown_free(struct shutdown *shutdown);

#endif
