/*
 * Whether another member could take this member's nodes. If none could, closing their consoles or killing confluent gains nothing.
 */
#ifndef FAILOVER_SUCCESSOR_H
#define FAILOVER_SUCCESSOR_H

struct member;
struct orders;

/* True: another member is active, has no outage, and is a candidate of one of this member's nodes. If such candidates lack
 * some of this member's BMCs (failover/bmc_reach.h), one of them must reach the BMC of its node.
 * or_failing: a member counts although it lacks its guard or its port, because the planner still gives it nodes. */
bool successor_exists(struct member *member, const struct orders *orders, bool or_failing);

#endif
