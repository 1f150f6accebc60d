/*
 * struct etcd_health: finds members of etcd that do not answer.
 *
 * Every 15 s it reads etcd's member list from an endpoint that works, then asks each endpoint and
 * each listed address for its version. That needs no log-in, no leader and no disk, and no
 * connection of other calls.
 *
 * A member that does not answer is asked again after 3 s and counts as dead after two failures in a
 * row. If the member list cannot be read, the last one is used. An address that cannot be judged
 * from this host (another host's loopback address, a name that does not resolve here, a certificate
 * for another name) makes no member dead.
 *
 * If the collective runs this etcd itself, its members come and go: a learner is never dead, and a
 * member that was added has some minutes to start.
 */
#ifndef ETCD_HEALTH_H
#define ETCD_HEALTH_H

#include <stdbool.h>
#include <stddef.h>

#include "base/usec.h"

struct etcd;
struct etcd_health;

struct etcd_dead {
	char *name; /* as in etcd's member list; "": not known */
	char *url;  /* "": it has none yet */
	char *why;  /* names the address */
};

struct etcd_health_config {
	usec_t period; /* 0: 15 s */
	usec_t again;  /* after a failure; 0: 3 s */
	bool own;      /* the collective runs it itself */
	/* Called from the loop when all addresses have been asked. */
	void (*judged)(void *arg);
	void *arg;
};

struct etcd_health *etcd_health_new(struct etcd *etcd, const struct etcd_health_config *config);
/* Before the client; NULL is fine. */
void etcd_health_free(struct etcd_health *health);
/* Returns the number of dead members; *ret lives until the current callback of the loop returns. */
size_t etcd_health_dead(const struct etcd_health *health, const struct etcd_dead **ret);
/* True if an address of the member list should be asked. A loopback address counts only if an
 * endpoint is one too (`local`): otherwise it would lead to this host. A link-local address and one
 * with a user in it are never asked, whoever wrote them there. */
bool etcd_health_may_ask(const char *url, bool local);

#endif
