/*
 * The event loop. It uses libevent for readiness and signals; no other module but io/httpd.h knows
 * that library.
 *
 * One loop per process, one thread. Callbacks must return within about 10 ms; loop_stall() reports
 * the longest one. Timers are absolute instants of CLOCK_BOOTTIME, kept by one timerfd, so that a
 * timer is due as soon as a suspended machine wakes up; their names appear in `show -v`. A timer
 * that is due at once still fires from the loop, never inside the call that set it.
 *
 * Objects may be freed in any callback, including their own.
 *
 * loop_new() makes the process ignore SIGPIPE: a write to a closed connection then fails with an
 * error. OpenSSL offers no other way.
 */
#ifndef IO_LOOP_H
#define IO_LOOP_H

#include "base/err.h"
#include "base/usec.h"

struct event_base;
struct loop;
struct loop_io;
struct loop_timer;
struct loop_defer;
struct loop_signal;

[[nodiscard]] int loop_new(struct loop **ret, struct err *err);
/* Call it after everything created on the loop has been freed. */
void loop_free(struct loop *loop);
/* Runs until loop_stop(). 0; negative errno: the loop itself failed. */
[[nodiscard]] int loop_run(struct loop *loop, struct err *err);
/* Makes loop_run() return after the callbacks of this round; called before loop_run(), at once. */
void loop_stop(struct loop *loop);
/* CLOCK_BOOTTIME, read now. */
usec_t loop_now(const struct loop *loop);
/* For io/httpd.c. */
struct event_base *loop_base(const struct loop *loop);

struct loop_stall {
	usec_t longest;	  /* duration of the longest callback so far */
	usec_t working;	  /* processor time in it; the rest went to other processes */
	const char *what; /* loop_doing()'s; else the timer's name, or "io", "defer", "signal" */
	usec_t at;	  /* end of that callback, CLOCK_BOOTTIME */
};
struct loop_stall loop_stall(const struct loop *loop);
/* Names the work of the current callback for loop_stall(). `what` is not copied and must be
 * static. */
void loop_doing(struct loop *loop, const char *what);

enum { LOOP_READ = 1, LOOP_WRITE = 2 };
typedef void loop_io_fn(int events, void *arg);
/* Level-triggered. The caller keeps the descriptor and must free the loop_io before closing it. */
struct loop_io *loop_io_new(struct loop *loop, int fd, int events, loop_io_fn *fn, void *arg);
void loop_io_set(struct loop_io *io, int events); /* 0 pauses */
void loop_io_free(struct loop_io *io);

typedef void loop_fn(void *arg);
/* name is not copied and must be static. */
struct loop_timer *loop_timer_new(struct loop *loop, const char *name, loop_fn *fn, void *arg);
/* USEC_NEVER disarms; fires once. */
void loop_timer_at(struct loop_timer *timer, usec_t at);
void loop_timer_after(struct loop_timer *timer, usec_t delay);
usec_t loop_timer_due(const struct loop_timer *timer);
void loop_timer_free(struct loop_timer *timer);

/* Calls fn once from the loop, after the current callback, however often it was scheduled. */
struct loop_defer *loop_defer_new(struct loop *loop, loop_fn *fn, void *arg);
/* The same at low priority, for work on behalf of others: all of these calls together get about 10
 * ms of each round, in the order in which they were scheduled, so that timers and descriptors have
 * their turn however many clients ask for something. */
struct loop_defer *loop_low_priority_new(struct loop *loop, loop_fn *fn, void *arg);
void loop_defer_schedule(struct loop_defer *defer);
void loop_defer_free(struct loop_defer *defer);

/* These enclose an exchange that needs several rounds and must not wait for a long callback in each,
 * such as the renewal of a lease. After a round of 20 ms or more, low-priority calls pause until no
 * such exchange is open, but no longer than that round took, and 250 ms at most. */
void loop_urgent_begin(struct loop *loop);
void loop_urgent_end(struct loop *loop);

typedef void loop_signal_fn(int signo, void *arg);
struct loop_signal *loop_signal_new(struct loop *loop, int signo, loop_signal_fn *fn, void *arg);
void loop_signal_free(struct loop_signal *signal);

DEFINE_CLEANUP(struct loop *, loop_free)

#endif
