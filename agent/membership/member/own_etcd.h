/*
 * struct own_etcd: the requests that founding and joining make of this server's built-in etcd. Its owner is
 * local/builtin_etcd.h, which membership/ may not include.
 *
 * Requests are carried out one at a time, in their order. Each completes exactly once: from the loop, or within the call
 * that cancels it or stops the member. A requester, named by arg, has one request at a time, whose arguments must stay
 * valid until it completes.
 */
#ifndef MEMBER_OWN_ETCD_H
#define MEMBER_OWN_ETCD_H

struct builtin_etcd;
struct bundle;

/* rc 0: it is done. -ECANCELED: the requester has cancelled it. -ESHUTDOWN: the member stops or restarts. -EBUSY: the
 * owner's state does not allow it. With any error, why is a sentence for the administrator. */
typedef void own_etcd_done_fn(int rc, const char *why, void *arg);

/* Starts the first etcd of a new cluster: at the bundle's endpoint, with certificates of the bundle's key. Done when it
 * takes writes. Goes on with the data of an interrupted founding of the same collective (bundle->id), and archives other
 * data. -EADDRINUSE: one of its ports is in use. */
typedef void own_etcd_start_fn(
	struct builtin_etcd *owner, const struct bundle *bundle, own_etcd_done_fn *done, void *arg);
/* Another server is about to join, and has reached this one at `address`, which is numeric. Makes this server's etcd
 * reachable there, unless it can be reached by others already, or is on other servers only. */
typedef void own_etcd_open_fn(
	struct builtin_etcd *owner, const char *address, own_etcd_done_fn *done, void *arg);
/* Completes the request of arg, if there is one, with -ECANCELED. An etcd that runs goes on. */
typedef void own_etcd_cancel_fn(struct builtin_etcd *owner, const void *arg);

struct own_etcd {
	own_etcd_start_fn *start;
	own_etcd_open_fn *open;
	own_etcd_cancel_fn *cancel;
	struct builtin_etcd *owner;
};

#endif
