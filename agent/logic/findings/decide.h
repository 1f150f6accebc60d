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

#endif
