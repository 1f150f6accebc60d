/*
 * Whether another member could take this member's nodes. If none could, closing their consoles or killing confluent gains nothing.
 */
#ifndef FAILOVER_SUCCESSOR_H
#define FAILOVER_SUCCESSOR_H

struct member;
struct orders;

/* True: another member is active and has no outage. If such members lack some of this member's BMCs (failover/bmc_reach.h),
 * one of them must be a candidate of one of its nodes, and reach that BMC.
 * or_failing: a member counts although it lacks its guard or its port, because the planner still gives it nodes. */
bool successor_exists(struct member *member, const struct orders *orders, bool or_failing);

#endif
