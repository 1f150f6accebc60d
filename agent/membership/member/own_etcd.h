/*
 * struct own_etcd: what founding and joining need of the collective's own etcd on this server. agent/hosting/cluster/
 * implements it, which member/ may not include.
 */
#ifndef MEMBER_OWN_ETCD_H
#define MEMBER_OWN_ETCD_H

struct bundle;

/* rc 0: it is done. Otherwise why is a sentence for the administrator, which names the remedy. */
typedef void own_etcd_done_fn(int rc, const char *why, void *done_arg);

/* Both operations take one caller at a time, and call done once, from the loop. */
struct own_etcd {
	/* Starts etcd for a collective that this server is about to found: at the bundle's endpoint, with certificates of
	 * the bundle's key. Done when it takes writes. Goes on with the data of an interrupted founding of the same
	 * collective (bundle->id), and sets other data aside. -EADDRINUSE: one of its ports is in use. */
	void (*start)(
		const struct bundle *bundle, own_etcd_done_fn *done, void *done_arg, void *arg);
	/* Another server is about to join, and has reached this one at `address`, which is numeric. Makes this server's etcd
	 * reachable there, unless it can be reached by others already, or is on other servers only. */
	void (*open)(const char *address, own_etcd_done_fn *done, void *done_arg, void *arg);
	/* done is not called any more; etcd goes on. Without effect if nothing is under way for done_arg. */
	void (*forget)(void *done_arg, void *arg);
	void *arg;
};

#endif
