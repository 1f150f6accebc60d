/*
 * struct migration_reach: asks the active members whether they reach the etcd that this server has started, before the
 * collective moves there. A firewall that nobody has changed yet would cut them off.
 */
#ifndef LOCAL_MIGRATION_REACH_H
#define LOCAL_MIGRATION_REACH_H

struct local_env;
struct migration_reach;
struct peering;

/* done is called once, from the loop; free it then. -EHOSTUNREACH: a member does not reach it, or can't be asked. */
struct migration_reach *migration_reach_new(const struct local_env *env, struct peering *peering,
	void (*done)(int rc, const char *why, void *arg), void *arg);
/* NULL is fine. */
void migration_reach_free(struct migration_reach *reach);

#endif
