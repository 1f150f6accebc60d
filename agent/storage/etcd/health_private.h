/*
 * Inside etcd/health: the table, for health.c, which polls, and health_judge.c.
 */
#ifndef ETCD_HEALTH_PRIVATE_H
#define ETCD_HEALTH_PRIVATE_H

#include "etcd/client_private.h"
#include "etcd/health.h"

#define URLS_MAX 4 /* of one member */
/* The former and the present endpoints, and the addresses of the last list and of the next one. */
#define ADDRESSES_MAX (2 * ETCD_ENDPOINTS_MAX + 2 * ETCD_MEMBERS_MAX * URLS_MAX)
#define FAILURES_MIN  2 /* in a row */

/* An address that is polled. Endpoints come first, in their order. */
struct address {
	struct etcd_health *health;
	struct endpoint *endpoint; /* NULL: it is none */
	char *url;
	struct http_request *request;	/* for the version */
	struct etcd_cluster_call *call; /* for the status */
	unsigned failures;		/* in a row, and at least `again` apart */
	usec_t failed_at;		/* of the last one that was counted */
	char *why;			/* of the last one */
};

/* A member of etcd's list. */
struct listed {
	struct etcd_seen *seen;
	struct address *at[URLS_MAX];
	size_t n;
	bool unknown; /* it has addresses that cannot be asked from here */
	usec_t since; /* when it was listed first */
};

struct etcd_health {
	struct etcd *etcd;
	struct etcd_health_config config;
	struct loop_timer *timer;
	bool asking; /* a round is under way */
	struct http_request *listing;
	struct address *addresses[ADDRESSES_MAX];
	size_t n;
	size_t n_endpoints;
	unsigned changes; /* etcd->changes when the endpoints were taken */
	struct listed members[ETCD_MEMBERS_MAX];
	struct etcd_seen seen[ETCD_MEMBERS_MAX];
	size_t n_members;
	/* etcd_health_poll() */
	struct etcd_cluster_call *list;
	uint64_t cluster_id;
	etcd_health_fn *done;
	void *arg;
	struct etcd_dead dead[ETCD_ENDPOINTS_MAX + ETCD_MEMBERS_MAX];
	size_t n_dead;
};

bool etcd_health_has_address(const struct listed *m, const struct address *a);
/* Fills `dead`. */
void etcd_health_judge(struct etcd_health *h);
void etcd_health_forget_dead(struct etcd_health *h);

#endif
