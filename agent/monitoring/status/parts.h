/*
 * struct member_parts: the modules that run only on a member. app/ owns it, the operations call the modules, and this wing
 * reports on all of them. Lower wings are given the modules that they use.
 */
#ifndef STATUS_PARTS_H
#define STATUS_PARTS_H

/* All are NULL while the server is standalone. */
struct member_parts {
	struct member *member;
	struct keyring *keyring;
	struct rekeyer *rekeyer;
	struct orders *orders;
	struct history *history;
	struct failover_executor *executor;
	struct health *health;
	struct channel *channel;
	struct barrier *barrier;
	struct recorder *recorder;
	struct prober *prober;
	struct hardware *hardware;
	struct guard_client *guard;
	struct join_listener *join_listener;
	struct peers *peers;	 /* usually NULL with an external etcd */
	struct cluster *cluster; /* NULL with an external etcd, and during a rescue */
};

#endif
