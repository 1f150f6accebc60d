/*
 * Notifies systemd (sd_notify protocol, without its library). The agent sends READY=1 once its
 * socket answers, without waiting for quorum; STATUS= with a text; WATCHDOG=1 from the loop that
 * also renews the lease.
 */
#ifndef LOG_NOTIFY_H
#define LOG_NOTIFY_H

#include "base/macros.h"
#include "base/usec.h"

/* One assignment per line. Does nothing if NOTIFY_SOCKET is not set. */
void notify_send(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* How often to send WATCHDOG=1: half of systemd's limit; USEC_NEVER: there is no watchdog. */
usec_t notify_watchdog_period(void);

#endif
