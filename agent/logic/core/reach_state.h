/*
 * What is known about a member's way to the BMC of a node. core/reach_verdict.h decides it, record/reach_record.h publishes it, and
 * failover/bmc_reach.h reads it.
 */
#ifndef CORE_REACH_STATE_H
#define CORE_REACH_STATE_H

enum reach_state {
	REACH_UNKNOWN, /* the member does not probe */
	REACH_PROBING, /* it has just started, and has no result yet */
	REACH_OK,      /* the network answers it, or answers no candidate */
	REACH_HELD, /* the same, but it has given up its nodes there lately, and they are not to return yet */
	REACH_DOUBTED, /* the network has answered only others, but not for long enough to be sure */
	REACH_LOST,    /* the network is out of its reach */
	REACH_DUE,     /* the same, and its nodes there are to move now */
};

#endif
