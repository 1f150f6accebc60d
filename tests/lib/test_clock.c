/*
 * The clock of unit tests. Time passes only when a wait times out: it is then the instant for which
 * the timer was set. While a test works or receives data, each reading of the clock advances it by
 * a microsecond. So deadlines and slices of work depend on what a test does, not on how busy the
 * machine is.
 *
 * These functions replace those of the C library in the whole program, including libevent and
 * libcurl. The time of day is unchanged.
 */
#include "tests/lib/test_clock.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define NSEC_PER_SEC 1000000000LL
#define TICK	     1000 /* ns */
#define FDS_MAX	     1024
#define PUT_OFF_MAX  100

static struct timer {
	int64_t at; /* by this clock; 0: not set, or delivered */
} timers[FDS_MAX];
static _Atomic int64_t now; /* 0: not read yet */

bool test_clock_leaps;
void (*test_clock_before_wait)(void);

static int64_t to_nsec(const struct timespec *t)
{
	return t->tv_sec * NSEC_PER_SEC + t->tv_nsec;
}

static struct timespec from_nsec(int64_t at)
{
	return (struct timespec){.tv_sec = at / NSEC_PER_SEC, .tv_nsec = at % NSEC_PER_SEC};
}

static int64_t real_now(void)
{
	struct timespec t = {0};

	syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &t);
	return to_nsec(&t);
}

static int64_t look(void)
{
	int64_t unset = 0;

	atomic_compare_exchange_strong(&now, &unset, real_now());
	return atomic_fetch_add(&now, TICK) + TICK;
}

int clock_gettime(clockid_t id, struct timespec *ret)
{
	if (id != CLOCK_BOOTTIME && id != CLOCK_MONOTONIC)
		return (int)syscall(SYS_clock_gettime, id, ret);
	*ret = from_nsec(look());
	return 0;
}

int timerfd_settime(int fd, int flags, const struct itimerspec *new, struct itimerspec *old)
{
	struct itimerspec spec = *new;
	int64_t at = to_nsec(&new->it_value), left = 0;

	if (at) {
		left = flags & TFD_TIMER_ABSTIME ? at - look() : at;
		left = left > 0 ? left : 1;
		spec.it_value = from_nsec(test_clock_leaps ? 1 : left);
	}
	if (fd >= 0 && fd < FDS_MAX)
		timers[fd].at = at ? look() + left : 0;
	return (int)syscall(SYS_timerfd_settime, fd, 0, &spec, old);
}

/* Sends a packet to this process itself: when it has arrived, so have all packets sent before it.
 * On a busy machine they may take longer than a short deadline lasts. */
static void wait_for_packets(void)
{
	struct sockaddr_in self = {
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(self);
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	char c = 0;

	if (fd < 0)
		return;
	if (bind(fd, (struct sockaddr *)&self, len) == 0 &&
		getsockname(fd, (struct sockaddr *)&self, &len) == 0 &&
		sendto(fd, &c, 1, 0, (struct sockaddr *)&self, len) == 1)
		(void)recv(fd, &c, 1, 0);
	close(fd);
}

/* It runs, waits for a processor, or waits for a disk. */
static bool thread_works(long id)
{
	char path[64], line[256];
	const char *end_of_name;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/self/task/%ld/stat", id);
	f = fopen(path, "re");
	if (!f)
		return false;
	end_of_name = fgets(line, sizeof(line), f) ? strrchr(line, ')') : NULL;
	fclose(f);
	return end_of_name && (end_of_name[2] == 'R' || end_of_name[2] == 'D');
}

static bool another_thread_works(void)
{
	DIR *threads = opendir("/proc/self/task");
	const struct dirent *entry;
	bool works = false;

	if (!threads)
		return false;
	while (!works && (entry = readdir(threads))) {
		long id = strtol(entry->d_name, NULL, 10);

		works = id > 0 && id != syscall(SYS_gettid) && thread_works(id);
	}
	closedir(threads);
	return works;
}

/* libevent adds its timers to epoll by descriptor. */
static struct timer *timer_of(const struct epoll_event *event)
{
	int fd = event->data.fd;

	return fd >= 0 && fd < FDS_MAX && timers[fd].at ? &timers[fd] : NULL;
}

/* The kernel's timer may be late when a test works until some time has passed. */
static void fire_what_is_due(void)
{
	const struct itimerspec at_once = {.it_value.tv_nsec = 1};

	for (int fd = 0; fd < FDS_MAX; fd++) {
		if (timers[fd].at && timers[fd].at <= atomic_load(&now))
			(void)syscall(SYS_timerfd_settime, fd, 0, &at_once, NULL);
	}
}

/* Removes timers that the kernel has fired but this clock has not reached; returns the number of
 * remaining events. */
static int without_early(struct epoll_event *events, int n)
{
	int left = 0;

	for (int i = 0; i < n; i++) {
		const struct timer *timer = timer_of(&events[i]);

		if (!timer || timer->at <= atomic_load(&now))
			events[left++] = events[i];
	}
	return left;
}

static int hand_over(const struct epoll_event *events, int n)
{
	for (int i = 0; i < n; i++) {
		struct timer *timer = timer_of(&events[i]);

		if (timer && timer->at > atomic_load(&now))
			atomic_store(&now, timer->at);
		if (timer)
			timer->at = 0;
	}
	return n;
}

/* Delivers what has arrived before time passes, as on an idle machine, but not without end. */
int epoll_wait(int epfd, struct epoll_event *events, int max, int timeout)
{
	static unsigned put_off;
	int n, left;

	if (test_clock_before_wait)
		test_clock_before_wait();
	fire_what_is_due();
	n = (int)syscall(SYS_epoll_pwait, epfd, events, max, timeout, NULL, 0);
	left = n > 0 ? without_early(events, n) : n;
	if (n > 0 && left == 0) {
		/* a name is looked up in a thread, and a leap would end the wait for it */
		while (test_clock_leaps && another_thread_works())
			sched_yield();
		wait_for_packets();
		n = (int)syscall(SYS_epoll_pwait, epfd, events, max, 0, NULL, 0);
		left = n > 0 ? without_early(events, n) : n;
	}
	if (left == n || (left > 0 && put_off++ < PUT_OFF_MAX))
		return hand_over(events, left);
	put_off = 0;
	return hand_over(events, (int)syscall(SYS_epoll_pwait, epfd, events, max, 0, NULL, 0));
}

int poll(struct pollfd *fds, nfds_t n, int timeout)
{
	int64_t wait = timeout * (NSEC_PER_SEC / 1000);
	struct timespec left = from_nsec(wait); /* the kernel counts it down */
	int ready = (int)syscall(SYS_ppoll, fds, n, timeout < 0 ? NULL : &left, NULL, 0);

	if (ready == 0)
		atomic_fetch_add(&now, wait);
	return ready;
}
