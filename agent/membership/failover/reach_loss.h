/*
 * Sums up a member's record of unreachable BMCs (record/reach_record.h) for findings, history and commands.
 */
#ifndef FAILOVER_REACH_LOSS_H
#define FAILOVER_REACH_LOSS_H

#include <stddef.h>

struct reach_record;

#define REACH_LOSS_TEXT_MAX 200

/* Networks that are only doubted are left out. */
struct reach_loss {
	size_t nodes;	  /* 0: nothing is out of reach */
	const char *node; /* an example; it lives as long as the record */
	char networks
		[REACH_LOSS_TEXT_MAX]; /* "10.1.3.0/24, 10.1.4.0/24"; only the first few, then "and elsewhere" */
};

struct reach_loss reach_loss_of(const struct reach_record *record);
/* Returns a sentence on why the member does not work for some nodes, which the caller frees. NULL: it does, or
 * record is NULL. */
char *reach_loss_describe(const char *member, const struct reach_record *record);

#endif
