/*
 * Findings for people: those that several members have in common are one line, such as "8 members are offline: …".
 *
 * Pure: no I/O, no clock.
 */
#ifndef FINDINGS_MERGE_H
#define FINDINGS_MERGE_H

#include "findings/findings.h"

/* Adds the lines to an empty list, in the order of the findings. A merged line is about no member, and its public text
 * has the names. Findings without parts are merged only if there are many, as "similar findings". Returns the index of
 * the first merged line; SIZE_MAX: none. */
size_t findings_merge(const struct findings *list, struct findings *lines);

#endif
