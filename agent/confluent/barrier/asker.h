/*
 * Who waits for this server's confluent. That decides what a delay may cost it (follow/permit.h).
 */
#ifndef BARRIER_ASKER_H
#define BARRIER_ASKER_H

enum asker {
	ASKER_SELF,
	ASKER_PATIENT, /* another member, whose own confluent works */
	ASKER_REPORT, /* the same for a node's report, which is answered after REPORT_ANSWER in any case */
};

#endif
