/*
 * Counts the nodes that would be left without a manager if theirs failed, while there is time to do
 * something about it, and finds out whether a rebalancing is due.
 *
 * That takes a scan of every node. So it is made only after changes of nodes, members or their versions of
 * confluent, gives way to all other work, and takes about a thirtieth of the time while they last.
 */
#ifndef FAILOVER_OUTLOOK_H
#define FAILOVER_OUTLOOK_H

#include "failover/executor.h"

/* scanned is called from the loop after each scan. */
struct outlook *outlook_new(const struct failover_env *env, void (*scanned)(void *arg), void *arg);
void outlook_free(struct outlook *outlook);
/* Starts a scan if one is due. serial changes with the members and the orders. Returns when to call it again. */
usec_t outlook_update(struct outlook *outlook, uint64_t serial);
const struct failover_executor_outlook *outlook_result(const struct outlook *outlook);

#endif
