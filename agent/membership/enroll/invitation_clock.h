/*
 * When an invitation expires, on a server whose clock may be wrong after it was started. A
 * permanent change of an invitation therefore waits until the clock has agreed with it for an hour:
 * by then a wrong clock has been corrected. Pure functions.
 */
#ifndef ENROLL_INVITATION_CLOCK_H
#define ENROLL_INVITATION_CLOCK_H

#include <stdbool.h>

#include "base/usec.h"
#include "enroll/invitation_file.h"

/* Corrects an invitation that was made while the clock was ahead: its whole time to live then
 * counts from now. Returns true when the entry was changed. */
bool invitation_clock_set_back(struct invitation_entry *e, usec_t now);
/* True when the invitation has expired for good. Notes in e->lapsed when it was first seen
 * expired. */
bool invitation_clock_is_over(struct invitation_entry *e, usec_t now);

#endif
