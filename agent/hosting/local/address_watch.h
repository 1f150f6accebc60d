/*
 * struct address_watch: notices that this server has lost the address that other members were told, and has another one.
 * That also happens when the network comes up after the agent.
 *
 * With an etcd that somebody has configured the address is the one at the agent's start.
 */
#ifndef LOCAL_ADDRESS_WATCH_H
#define LOCAL_ADDRESS_WATCH_H

struct address_watch;
struct local_env;
struct builtin_etcd;
struct peering;

struct address_watch *address_watch_new(const struct local_env *env,
	const struct builtin_etcd *etcd, const struct peering *peering);
/* NULL is fine. */
void address_watch_free(struct address_watch *watch);

#endif
