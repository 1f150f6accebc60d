/*
 * What can go wrong:
 *  - The guard was paused, and messages have been waiting: it reads them before it looks at the deadline, for they may
 *    extend it.
 *  - A client floods the guard: after MESSAGES_MAX messages it looks at the deadline in any case.
 *  - A process does not end, because it waits for a device in the kernel: the guard goes on killing, and does not answer
 *    meanwhile, so the agent feeds no consoles.
 */
#include "config.h"
#include "guard/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "guard/deadline.h"
#include "guard/group.h"
#include "guard/message.h"
#include "io/clock.h"
#include "log/logsink.h"
#include "log/notify.h"

#define MESSAGES_MAX 64
#define KILL_PERIOD  (10 * USEC_PER_MSEC)
/* The agent repeats its message each second while the guard is away. */
#define START_DELAY (1500 * USEC_PER_MSEC)

struct guard {
	const char *unit;
	const char *killed; /* the path of GUARD_KILLED */
	int socket, timer;
	struct deadline deadline;
	usec_t until; /* 0: no deadline */
	bool ordered; /* the deadline is an order to end the unit, not the end of a lease */
	struct log_limit refused, stuck;
};

/* ---- the deadline ---- */

static void guard_keep_deadline(struct guard *guard, usec_t until)
{
	const struct itimerspec due = {.it_value = {.tv_sec = until / USEC_PER_SEC,
					       .tv_nsec = until % USEC_PER_SEC * 1000}};

	guard->until = until;
	(void)timerfd_settime(guard->timer, TFD_TIMER_ABSTIME, &due, NULL);
	if (deadline_save(&guard->deadline, until) < 0)
		log_warning("guard", "cannot store the deadline, so a restart would lose it");
}

/* The agent may be dead or hang now, and writes the entry of history later. */
static void guard_note_kill(const struct guard *guard)
{
	int fd = open(guard->killed, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd < 0 || write(fd, guard->ordered ? GUARD_KILLED_ORDERED : GUARD_KILLED_LATE, 1) < 0)
		log_warning("guard", "cannot write %s: %s", guard->killed, strerror(errno));
	if (fd >= 0)
		close(fd);
}

/* Returns when no process of the unit is left. */
static void guard_end_unit(struct guard *guard)
{
	const struct timespec pause = {.tv_nsec = KILL_PERIOD * 1000};
	int count = group_count(guard->unit), left = count;
	unsigned left_out;

	while (left > 0 && (left = group_kill(guard->unit)) > 0) {
		(void)nanosleep(&pause, NULL);
		if (clock_boot() > guard->until + USEC_PER_SEC &&
			log_limit_pass(&guard->stuck, clock_boot(), &left_out))
			log_error("guard", "%s: %d processes were killed and have not exited yet",
				guard->unit, left);
	}
	guard_keep_deadline(guard, 0);
	if (count > 0)
		guard_note_kill(guard);
	if (count > 0)
		log_warning("guard", "%s: killed %d processes because %s", guard->unit, count,
			guard->ordered ? "the agent found it out of service, or the server is "
					 "shutting down"
				       : GUARD_WHY_LATE);
	else if (count < 0 && count != -ENOENT)
		log_error("guard", "cannot kill %s: %s", guard->unit, group_error(count));
}

/* ---- messages ---- */

static bool guard_is_valid(const struct guard_message *message)
{
	return memcmp(message->format, GUARD_FORMAT, sizeof(GUARD_FORMAT)) == 0 &&
	       message->until >= 0 && message->until <= clock_boot() + GUARD_FARTHEST;
}

static bool guard_may_send(struct msghdr *header)
{
	const struct cmsghdr *c = CMSG_FIRSTHDR(header);
	struct ucred peer;

	if (!c || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_CREDENTIALS)
		return false;
	memcpy(&peer, CMSG_DATA(c), sizeof(peer));
	return peer.uid == 0 || peer.uid == geteuid();
}

static void guard_obey(struct guard *guard, struct guard_message *message)
{
	int count = message->until ? group_count(guard->unit) : 0;

	/* a renewal of the lease may arrive late, but never shortens the deadline */
	if (message->until != guard->until)
		guard->ordered = message->until <= clock_boot() &&
				 (!guard->until || message->until < guard->until);
	guard_keep_deadline(guard, message->until);
	message->rc = count < 0 ? count : 0;
	if (message->until && count == 0)
		message->rc = -ENOENT;
}

/* False: there is no further message. */
static bool guard_receive(struct guard *guard)
{
	union {
		char space[CMSG_SPACE(sizeof(struct ucred))];
		struct cmsghdr aligned;
	} credentials;
	struct sockaddr_un sender;
	struct guard_message message;
	struct iovec piece = {&message, sizeof(message)};
	struct msghdr header = {.msg_name = &sender,
		.msg_namelen = sizeof(sender),
		.msg_iov = &piece,
		.msg_iovlen = 1,
		.msg_control = credentials.space,
		.msg_controllen = sizeof(credentials.space)};
	ssize_t n = recvmsg(guard->socket, &header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	unsigned left_out;

	if (n < 0)
		return errno == EINTR;
	if (n != sizeof(message) || header.msg_flags & MSG_TRUNC || !guard_may_send(&header) ||
		!guard_is_valid(&message)) {
		if (log_limit_pass(&guard->refused, clock_boot(), &left_out))
			log_warning("guard", "refused a message that is not from the agent");
		return true;
	}
	guard_obey(guard, &message);
	(void)sendto(guard->socket, &message, sizeof(message), MSG_DONTWAIT | MSG_NOSIGNAL,
		(const struct sockaddr *)&sender, header.msg_namelen);
	return true;
}

[[noreturn]] static void guard_wait(struct guard *guard)
{
	struct pollfd fds[] = {
		{.fd = guard->socket, .events = POLLIN}, {.fd = guard->timer, .events = POLLIN}};

	for (;;) {
		(void)poll(fds, ARRAY_SIZE(fds), -1);
		for (int i = 0; i < MESSAGES_MAX && guard_receive(guard); i++)
			;
		if (guard->until && clock_boot() >= guard->until)
			guard_end_unit(guard);
	}
}

/* ---- start ---- */

/* The deadline's lock keeps a second guard away, so a socket that is there is a former one. */
static int guard_listen(struct guard *guard, const char *path, struct err *err)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const int on = 1;
	mode_t umask_before;
	int rc;

	memcpy(address.sun_path, path, strlen(path)); /* conf/ limits its length */
	guard->socket = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (guard->socket < 0 ||
		setsockopt(guard->socket, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0)
		return err_errno(err, -errno, "cannot create a socket");
	if (unlink(path) < 0 && errno != ENOENT)
		return err_errno(err, -errno, "cannot replace %s", path);
	umask_before = umask(0177);
	rc = bind(guard->socket, (const struct sockaddr *)&address, sizeof(address)) < 0 ? -errno
											 : 0;
	umask(umask_before);
	return rc < 0 ? err_errno(err, rc, "cannot listen on %s", path) : 0;
}

static int guard_open(struct guard *guard, const char *path, usec_t *ret_until, struct err *err)
{
	CLEANUP(freep) char *copy = xstrdup(path);
	CLEANUP(freep) char *file = xasprintf("%s.deadline", path);
	int rc = file_make_folder(dirname(copy), 0755, err);

	if (rc == 0)
		rc = deadline_open(&guard->deadline, file, clock_boot(), ret_until, err);
	if (rc == 0)
		rc = guard_listen(guard, path, err);
	if (rc < 0)
		return rc;
	guard->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	return guard->timer < 0 ? err_errno(err, -errno, "cannot create a timer") : 0;
}

/* The guard has to run however busy the machine is, and whatever has been written to swap space. */
static void guard_take_precedence(void)
{
	const struct sched_param first = {.sched_priority = sched_get_priority_max(SCHED_FIFO)};

	if (mlockall(MCL_CURRENT | MCL_FUTURE) < 0)
		log_warning("guard", "cannot lock the guard's memory: %s", strerror(errno));
	if (sched_setscheduler(0, SCHED_FIFO, &first) < 0 && setpriority(PRIO_PROCESS, 0, -20) < 0)
		log_warning("guard", "cannot raise the guard's priority: %s", strerror(errno));
}

int guard_run(const struct conf *conf)
{
	CLEANUP(freep) char *killed = xasprintf("%s" GUARD_KILLED, conf->hardware.guard);
	struct guard guard = {
		.unit = conf->hardware.unit, .killed = killed, .socket = -1, .timer = -1};
	struct err err = {""};
	usec_t until = 0;

	(void)signal(SIGPIPE, SIG_IGN);
	logsink_use(STDERR_FILENO);
	if (guard_open(&guard, conf->hardware.guard, &until, &err) < 0) {
		log_error("guard", "%s", err.text);
		return EXIT_FAILURE;
	}
	guard_take_precedence();
	/* A deadline that has passed without a guard has probably been extended meanwhile. */
	if (until && until <= clock_boot())
		until = clock_boot() + START_DELAY;
	guard_keep_deadline(&guard, until);
	notify_send("READY=1");
	log_info("guard", "ready to end %s", guard.unit);
	guard_wait(&guard);
}
