/*
 * Inside findings/: declares the function of each row.
 */
#ifndef FINDINGS_DECIDE_H
#define FINDINGS_DECIDE_H

#include "findings/findings.h"

/* several rows have the same function */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wredundant-decls"
finding_fn findings_reported;
#define FINDING(name, id, level, scope, function, ...) finding_fn function;
#include "findings/findings.def"
#undef FINDING
#pragma GCC diagnostic pop

/* Adds a finding about this member, unless detail is NULL. */
void findings_add_own(
	const struct facts *facts, enum finding_id id, struct findings *list, const char *detail);
/* Adds a finding about no member in particular, unless n is 0. */
void findings_add_count(struct findings *list, enum finding_id id, size_t n, const char *detail);
/* Adds the finding `clock` about a member whose clock is so far ahead of that of the other one. */
void findings_add_clock(struct findings *list, const char *member, const char *other, usec_t ahead,
	const char *consequence);
/* Replaces the remedy of the row, where the facts rule out the cause that it is for. */
void finding_set_remedy(struct finding *finding, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Makes it the remedy to run this command on the member. */
void finding_set_command(struct finding *finding, const char *command);

#endif
