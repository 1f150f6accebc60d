/*
 * struct verdict: whether all is well, and how many servers may fail.
 *
 * Pure: no I/O, no clock.
 */
#ifndef FINDINGS_VERDICT_H
#define FINDINGS_VERDICT_H

#include "findings/findings.h"

#define TOLERATED_UNKNOWN (-1)

struct verdict {
	const char *name;   /* "ok", "degraded" or "critical" */
	const char *health; /* the worst level, or "ok" */
	char summary[FINDING_TEXT_MAX];
	bool quotes; /* the summary repeats a finding that has a public text */
	char public_summary[FINDING_TEXT_MAX]; /* that text; valid only then */
};

/* How many servers may fail, whichever they are, so that etcd keeps its majority and a member can lead, when all work. */
int verdict_allowed(const struct facts *facts);
/* How many may fail now, so that the nodes have managers, too. */
int verdict_tolerated(const struct facts *facts);
/* list: after findings_finish(). Silenced findings do not count. */
void verdict_decide(const struct facts *facts, const struct findings *list, struct verdict *ret);

#endif
