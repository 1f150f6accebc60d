/*
 * struct etcd_health: the table of etcd's members, with the last answer of each and its time. Nothing else polls them regularly.
 *
 * Every 15 s all addresses are asked, with or without quorum. One that does not answer is asked again after 3 s, and counts as
 * dead after two failures in a row.
 *
 * External etcd. Each round reads the member list from an endpoint that works, or keeps the last one. Then it asks each
 * endpoint and each listed address for its version only: that needs no log-in, no leader and no disk. An address that cannot be
 * judged from this host (another host's loopback address, a name that does not resolve here, a certificate for another name)
 * makes no member dead.
 *
 * Built-in etcd. The list comes from the caller, or from etcd in a round that the leader begins. Each member is asked for its
 * status. Members come and go: a learner is never dead, and a member that was added has some minutes to start. A member is not
 * in sync if it lacks many entries of etcd's log, or any that another one has had for 5 s.
 */
#ifndef ETCD_HEALTH_H
#define ETCD_HEALTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/cluster.h"

struct etcd;
struct etcd_health;

/* A row. Instants are of CLOCK_BOOTTIME; core/voters.h explains the last three. Answers are those of the built-in etcd. */
struct etcd_seen {
	struct etcd_member listed;
	bool answers, in_sync;		  /* in the last round */
	struct etcd_member_status status; /* the last answer */
	usec_t answered_at;		  /* 0: never, and status is all 0 */
	usec_t answers_since, well_at, unstarted_at;
	uint64_t
		awaited; /* the newest entry of any member at awaited_at; it stays until this one has it */
	usec_t awaited_at; /* 0: no round has ended since its first answer, so in_sync is not known */
	bool caught_up;	   /* it has had an awaited entry at least once */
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

/* ---- the built-in etcd ---- */

/* Valid until control returns to the loop, or the list changes. */
const struct etcd_seen *etcd_health_members(const struct etcd_health *health, size_t *ret_n);
/* Replaces the list; a new address is asked at once. No effect while etcd_health_poll() asks the members of its own list. */
void etcd_health_take_list(struct etcd_health *health, const struct etcd_member *members, size_t n);

/* A server has gone or returned: asks all members now, unless that is under way. */
void etcd_health_refresh(struct etcd_health *health);

/* Reads etcd's own list, then asks each member. done is called once, from the loop; why "": all rows are newer than this call,
 * else the list could not be read. One caller at a time. */
typedef void etcd_health_fn(const char *why, void *arg);
void etcd_health_poll(struct etcd_health *health, etcd_health_fn *done, void *arg);
/* done is not called any more. */
void etcd_health_cancel(struct etcd_health *health);
bool etcd_health_busy(const struct etcd_health *health);
/* Of the last list that etcd_health_poll() has read. */
uint64_t etcd_health_cluster_id(const struct etcd_health *health);
/* For a new leader, which must not act on what it saw rarely: all members count as first seen now. */
void etcd_health_reset_times(struct etcd_health *health);

#endif
