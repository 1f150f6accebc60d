/*
 * struct next_access: whether an external etcd would admit this member after a restart. The running agent has open
 * connections and a token, so it does not notice a wrong endpoint, password or certificate. This reads one key as a new client.
 */
#ifndef STATUS_NEXT_ACCESS_H
#define STATUS_NEXT_ACCESS_H

struct etcdconf;
struct loop;
struct member;
struct next_access;

/* Called once, from the loop; it may free the test. -EAGAIN: not known, because etcd does not serve the running agent either. */
typedef void next_access_fn(int rc, const char *why, void *arg);

/* Takes over the settings. */
struct next_access *next_access_new(struct loop *loop, struct member *member,
	struct etcdconf *settings, next_access_fn *done, void *arg);
/* Before the member. NULL is fine. */
void next_access_free(struct next_access *access);

#endif
