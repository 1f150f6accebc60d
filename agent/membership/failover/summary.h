/*
 * What the last scan has shown, for `show`: how many nodes can't be managed, for each manager and in total, and some of
 * their names. The functions carry out those of failover/executor.h that have the same ending.
 */
#ifndef FAILOVER_SUMMARY_H
#define FAILOVER_SUMMARY_H

#include "failover/executor.h"

struct summary {
	const struct failover_env *env;
	const struct node_scan *scan; /* NULL: none has finished yet */
	size_t done, all;	      /* moves of the present plan */
	size_t moved;		      /* nodes that this member has moved since it started */
};

void summary_counts(const struct summary *summary, struct failover_executor_counts *ret);
void summary_to_json(const struct summary *summary, json *answer);

#endif
