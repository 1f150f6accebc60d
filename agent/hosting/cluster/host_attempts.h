/*
 * struct host_attempts: counts this server's failed attempts to become a member of the built-in etcd, and pauses between
 * them. Pure.
 *
 * An attempt begins when etcd lists a new member for this server. It has failed if that member is removed, or its data are
 * lost, before its etcd has run for ATTEMPTS_STABLE. The first failure is followed by another attempt at once. From the second
 * on this server reports itself as unable for a while, so that no leader of any release adds it. The pause doubles each time.
 * Another etcd program ends it, and so does a restart of the agent.
 */
#ifndef CLUSTER_HOST_ATTEMPTS_H
#define CLUSTER_HOST_ATTEMPTS_H

#include <stdint.h>

#include "base/usec.h"
#include "supervisor/status.h"

#define ATTEMPTS_STABLE	   (120 * USEC_PER_SEC)
#define ATTEMPTS_PROVEN	   (15 * USEC_PER_SEC)
#define ATTEMPTS_PAUSE_MIN (15 * USEC_PER_SEC)
#define ATTEMPTS_PAUSE_MAX (3600 * USEC_PER_SEC)

/* Begins as {0}. */
struct host_attempts {
	uint64_t id;	 /* of the last attempt */
	bool open;	 /* it has neither failed nor succeeded yet */
	unsigned failed; /* in a row */
	usec_t until;	 /* end of the pause */
	struct etcd_programs programs;
	char why[256];	  /* what etcd has failed with in the last attempt */
	char paused[256]; /* for other members, during the pause; "": there is none */
};

/* Call it again and again. id: of this server's member; 0: it has none, or its data are lost. */
void host_attempts_update(struct host_attempts *attempts, uint64_t id,
	const struct supervisor_status *process, usec_t now);
/* True: etcd has run long enough for its data to be worth keeping: ATTEMPTS_PROVEN, or ATTEMPTS_STABLE after a failure. */
bool host_attempts_proven(
	const struct host_attempts *attempts, const struct supervisor_status *process, usec_t now);

#endif
