/*
 * Turns the verdicts of this member's networks into its record (record/reach_record.h), and back after a restart.
 */
#ifndef PROBE_PUBLISH_H
#define PROBE_PUBLISH_H

#include "base/usec.h"

struct networks;
struct reach_record;

enum publish_scope {
	PUBLISH_VERDICTS,
	PUBLISH_LAST_ROUND, /* for `collective check`: one round is enough for a network to be lost */
};

/* Returns the value, which the caller frees. epoch: the wall clock at the time 0 of the verdicts. */
char *publish_encode(const struct networks *networks, enum publish_scope scope, usec_t epoch);
/* Gives the networks the verdicts that the record has. */
void publish_resume(
	struct networks *networks, const struct reach_record *record, usec_t epoch, usec_t now);

#endif
