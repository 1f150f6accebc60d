/*
 * struct dependency_watch: gathers struct dependencies. Most of them are known to other modules; it remembers for how long an
 * error has lasted, and owns the polls for the rest (status/neighbours.h, status/local_files.h, etcd/usage.h).
 */
#ifndef STATUS_DEPENDENCY_WATCH_H
#define STATUS_DEPENDENCY_WATCH_H

struct dependency_watch;
struct gather;
struct status_env;

/* There must be a member. env must outlive it. */
struct dependency_watch *dependency_watch_new(const struct status_env *env);
/* Before the parts of the member. NULL is fine. */
void dependency_watch_free(struct dependency_watch *watch);
/* Call it every few seconds, after gather_own(). */
void dependency_watch_gather(struct dependency_watch *watch, struct gather *g);
/* The polls belong to the watch. */
struct local_files *dependency_watch_files(const struct dependency_watch *watch);
struct neighbours *dependency_watch_neighbours(const struct dependency_watch *watch);

#endif
