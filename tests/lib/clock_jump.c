/*
 * Preloaded into an agent (LD_PRELOAD): its clock, CLOCK_BOOTTIME, can jump, as it does while a host is suspended.
 *
 *     CLOCK_JUMP_BY   names a file with two 64-bit numbers: by so many microseconds that clock is later, and the wall clock
 *
 * A timer that was set before a jump ends when it would have without.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* The function that is replaced. */
#define REAL(name) ((typeof(&name))(uintptr_t)dlsym(RTLD_NEXT, #name))

static const volatile int64_t *later;

__attribute__((constructor)) static void find_file(void)
{
	const char *path = getenv("CLOCK_JUMP_BY");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *map;

	if (fd < 0)
		return;
	map = mmap(NULL, 2 * sizeof(*later), PROT_READ, MAP_SHARED, fd, 0);
	if (map != MAP_FAILED)
		later = map;
	close(fd);
}

static void shift(struct timespec *time, clockid_t clock, int sign)
{
	int64_t by = later ? sign * later[clock == CLOCK_REALTIME] : 0;
	int64_t nsec = time->tv_nsec + by % 1000000 * 1000;

	time->tv_sec += (time_t)(by / 1000000 + (nsec < 0 ? -1 : nsec / 1000000000));
	time->tv_nsec = (long)(nsec < 0 ? nsec + 1000000000 : nsec % 1000000000);
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
	static int (*real)(clockid_t, struct timespec *);
	int rc;

	if (!real)
		real = REAL(clock_gettime);
	rc = real(clock, ret);
	if (rc == 0 && (clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME))
		shift(ret, clock, 1);
	return rc;
}

/* All timers of the agent are of that clock. */
int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old)
{
	struct itimerspec at = *value;

	if (flags & TFD_TIMER_ABSTIME && (at.it_value.tv_sec || at.it_value.tv_nsec)) {
		shift(&at.it_value, CLOCK_BOOTTIME, -1);
		if (at.it_value.tv_sec < 0)
			at.it_value = (struct timespec){.tv_nsec = 1};
	}
	return REAL(timerfd_settime)(fd, flags, &at, old);
}
