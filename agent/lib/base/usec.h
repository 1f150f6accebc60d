/*
 * Time. Intervals and instants are microseconds in a usec_t. An instant belongs to one of two
 * clocks, which are never mixed: CLOCK_BOOTTIME for all decisions (it continues during suspend, as
 * etcd's clock does), and CLOCK_REALTIME for what people read and for certificates and invitations.
 * io/clock.h reads the clocks.
 */
#ifndef BASE_USEC_H
#define BASE_USEC_H

#include <stdint.h>
#include <time.h>

typedef int64_t usec_t;

#define USEC_PER_MSEC ((usec_t)1000)
#define USEC_PER_SEC  ((usec_t)1000000)
/* Later than any instant. */
#define USEC_NEVER INT64_MAX

static inline usec_t usec_add(usec_t t, usec_t d)
{
	return t > USEC_NEVER - d ? USEC_NEVER : t + d;
}

static inline usec_t usec_min(usec_t a, usec_t b)
{
	return a < b ? a : b;
}

static inline usec_t usec_max(usec_t a, usec_t b)
{
	return a > b ? a : b;
}

static inline usec_t usec_from_timespec(struct timespec ts)
{
	return (usec_t)ts.tv_sec * USEC_PER_SEC + ts.tv_nsec / 1000;
}

#endif
