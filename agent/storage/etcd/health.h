/*
 * struct etcd_health: polls etcd's servers in rounds, and publishes a verdict on each (core/server_verdict.h) when a round
 * ends. Nothing of an unfinished round is visible. Status, --can-stop, shutdown and the controller all read this table.
 *
 * A round begins every 15 s, with or without quorum, and on request. A fault is confirmed by another round after 3 s; a server
 * that is still down then is reported as dead.
 *
 * External etcd. Each round reads the member list from an endpoint, or keeps the last one. Then it probes each endpoint and
 * each listed address (etcd/probe.h). A server stays unknown if no endpoint leads to it and its addresses cannot be judged from
 * here: another host's loopback address, a name that does not resolve, a certificate for another name, a port that is
 * only for gRPC. The connections between the servers are read once a minute, on request, and while one is broken. An endpoint
 * that may be a load balancer is probed repeatedly, to find the servers behind it.
 *
 * Built-in etcd. The list comes from the caller, or from etcd if a request wants that. Members come and go: a learner is never
 * reported as dead, and a member that was added has some minutes to start.
 */
#ifndef ETCD_HEALTH_H
#define ETCD_HEALTH_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/server_verdict.h"
#include "etcd/cluster.h"

struct etcd;
struct etcd_health;
struct etcd_health_request;

/* A row. Instants are of CLOCK_BOOTTIME; core/voters.h explains the last three. */
struct etcd_seen {
	struct etcd_member listed;
	struct server_verdict verdict;
	bool answers;			  /* in the last round */
	struct etcd_member_status status; /* the last answer */
	usec_t answered_at;		  /* 0: never, and status is all 0 */
	usec_t answers_since, well_at, unstarted_at;
};

struct etcd_dead {
	char *name;	 /* as in etcd's member list; "": not known */
	char *url;	 /* "": it has none yet */
	char *why;	 /* names the address */
	usec_t asked_at; /* when the round began that it has failed last */
};

struct etcd_health_config {
	usec_t period; /* 0: 15 s */
	usec_t again;  /* after a failure; 0: 3 s */
	bool own;      /* it is the built-in etcd */
	/* Called from the loop when a round has ended. */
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

/* Valid until control returns to the loop, or the list changes. */
const struct etcd_seen *etcd_health_members(const struct etcd_health *health, size_t *ret_n);
/* True: in the last round, a listed address of an external etcd served only gRPC. Then the endpoints serve none. */
bool etcd_health_has_grpc_ports(const struct etcd_health *health);
/* When the round began that has given the present verdicts. 0: no round has ended. */
usec_t etcd_health_polled_at(const struct etcd_health *health);
/* Returns the row of a member of etcd. One that is not listed has a row with the verdict SERVER_UNKNOWN. */
const struct etcd_seen *etcd_health_find(const struct etcd_health *health, uint64_t id);
/* Returns the voters of an external etcd that this member can't use, as `unreached` of core/stopping.h, or NULL if there are
 * none. The caller frees the string. */
char *etcd_health_unusable(const struct etcd_health *health);

/* Begins a round now, or after the one that is under way. */
void etcd_health_refresh(struct etcd_health *health);

enum etcd_round {
	ETCD_ROUND_PLAIN,
	ETCD_ROUND_BRIEF, /* it need not read the connections, so all members may ask for it at once */
	ETCD_ROUND_LISTED, /* it reads the built-in etcd's own list first, which takes quorum */
	ETCD_ROUND_URGENT, /* it waits for no other round, and 1.5 s for answers */
};

/* why: the list of ETCD_ROUND_LISTED could not be read; otherwise "". Must not free the table. */
typedef void etcd_health_fn(const char *why, void *arg);
/* Requests a round that begins after this call. done is called once, from the loop, when its verdicts are published; the
 * request is freed by then. Simultaneous requests share a round. */
struct etcd_health_request *etcd_health_request(
	struct etcd_health *health, enum etcd_round kind, etcd_health_fn *done, void *arg);
/* done is not called any more. NULL is fine. A request that outlives the table never completes, and has to be cancelled. */
void etcd_health_cancel(struct etcd_health_request *request);

/* ---- the built-in etcd ---- */

/* Replaces the list; a new address is asked at once. No effect while a round asks the members of etcd's own list. */
void etcd_health_take_list(struct etcd_health *health, const struct etcd_member *members, size_t n);
/* Of the last list that was read from etcd. */
uint64_t etcd_health_cluster_id(const struct etcd_health *health);
/* For a new leader, which must not act on what it saw rarely: all members count as first seen now. */
void etcd_health_reset_times(struct etcd_health *health);

#endif
