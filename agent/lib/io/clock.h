/*
 * The clocks and the source of randomness. core/, model/ and the other pure folders never read
 * them: their callers pass the values in.
 */
#ifndef IO_CLOCK_H
#define IO_CLOCK_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

/* CLOCK_BOOTTIME: continues during suspend and never steps. Use it for every decision. */
usec_t clock_boot(void);
/* Processor time of this thread: tells work from waiting. */
usec_t clock_thread(void);
/* CLOCK_REALTIME, microseconds since 1970: for people, certificates and invitations. */
usec_t clock_wall(void);
/* From the kernel's generator. Never fails: aborts where the kernel has none. */
void random_bytes(void *dst, size_t len);
uint64_t random_u64(void);

#endif
