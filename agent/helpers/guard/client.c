/*
 * Each message has the whole state, so a lost one is simply sent again. The timer runs while the guard has not confirmed
 * the latest one.
 */
#include "config.h"
#include "guard/client.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "guard/group.h"
#include "guard/message.h"
#include "io/loop.h"
#include "log/report.h"

#define RETRY	   (250 * USEC_PER_MSEC)
#define RETRY_LATE USEC_PER_SEC /* once it is known that there is trouble */

struct guard_client {
	struct guard_client_config config;
	struct report *report;
	struct loop_timer *retry;
	int fd; /* connected to the guard; -1: not */
	struct loop_io *io;
	bool wanted;	 /* between guard_arm() and guard_disarm() */
	bool consoles;	 /* guard_arm() has returned true since */
	bool disarmed;	 /* guard_disarm() was called: the consoles of an earlier run have ended */
	const char *why; /* of the last guard_kill() */
	bool ending, ended; /* see guard_set_ending() */
	usec_t until;	    /* as sent last; 0: no deadline */
	usec_t confirmed;   /* as the guard answered last */
	usec_t since; /* the guard has confirmed nothing that was sent since then; 0: it has confirmed all */
	int rc;		 /* of its last answer; -ETIMEDOUT: there was none to the last message */
	char *trouble;	 /* NULL: none */
	bool no_process; /* that is the trouble */
};

/* ---- the connection ---- */

static void guard_client_disconnect(struct guard_client *client)
{
	loop_io_free(TAKE(client->io));
	if (client->fd >= 0)
		close(client->fd);
	client->fd = -1;
}

/* Takes over the text. NULL: the guard has confirmed everything. */
static void guard_client_set_trouble(struct guard_client *client, char *trouble)
{
	bool same = text_eq(trouble, client->trouble);

	free(client->trouble);
	client->trouble = trouble;
	if (same)
		return;
	report_change(
		client->report, trouble != NULL, trouble ? trouble : "the guard is responding");
	client->config.changed(client->config.arg);
}

/* The guard answers before it kills, so it is asked again until it finds no process. */
static void guard_client_check_end(struct guard_client *client)
{
	client->since = 0;
	if (client->rc != -ENOENT)
		return;
	client->ended = true;
	loop_timer_at(client->retry, USEC_NEVER);
	client->config.changed(client->config.arg);
}

static void guard_client_on_answer(int events UNUSED, void *arg)
{
	struct guard_client *client = arg;
	struct guard_message answer;
	ssize_t n = recv(client->fd, &answer, sizeof(answer), MSG_DONTWAIT | MSG_TRUNC);

	if (n < 0 && errno != EAGAIN && errno != EINTR)
		guard_client_disconnect(client);
	if (n != sizeof(answer) || memcmp(answer.format, GUARD_FORMAT, sizeof(GUARD_FORMAT)) != 0)
		return;
	if (answer.until != client->until)
		return;
	client->rc = answer.rc;
	client->confirmed = answer.rc < 0 ? 0 : answer.until;
	if (client->ending && client->wanted) {
		guard_client_check_end(client);
		return;
	}
	/* A deadline that has passed is not repeated for a program that has ended: it would kill the next one. */
	if (answer.rc < 0 && (answer.rc != -ENOENT || answer.until > loop_now(client->config.loop)))
		return;
	client->since = 0;
	loop_timer_at(client->retry, USEC_NEVER);
	guard_client_set_trouble(client, NULL);
}

/* Once connected, the socket takes messages of the guard only. Its own address, for the answers, is one that the kernel
 * chooses. */
static bool guard_client_connect(struct guard_client *client)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const struct sockaddr *at = (const struct sockaddr *)&address;

	if (client->fd >= 0)
		return true;
	memcpy(address.sun_path, client->config.socket, strlen(client->config.socket));
	client->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (client->fd < 0)
		return false;
	if (connect(client->fd, at, sizeof(address)) < 0 ||
		bind(client->fd, at, sizeof(address.sun_family)) < 0) {
		guard_client_disconnect(client);
		return false;
	}
	client->io = loop_io_new(
		client->config.loop, client->fd, LOOP_READ, guard_client_on_answer, client);
	return true;
}

static void guard_client_send(struct guard_client *client)
{
	const struct guard_message message = {.format = GUARD_FORMAT, .until = client->until};

	if (!client->since)
		client->since = loop_now(client->config.loop);
	client->rc = -ETIMEDOUT;
	loop_timer_after(client->retry, client->trouble && !client->ending ? RETRY_LATE : RETRY);
	/* a guard that was started again has another socket */
	for (int i = 0; i < 2 && guard_client_connect(client); i++) {
		if (send(client->fd, &message, sizeof(message), MSG_NOSIGNAL) >= 0 ||
			errno == EAGAIN)
			return;
		guard_client_disconnect(client);
	}
}

/* ---- trouble ---- */

static char *guard_client_explain(const struct guard_client *client)
{
	const char *unit = client->config.unit;

	if (client->rc == -ETIMEDOUT)
		return xasprintf(
			"nodes have no consoles here, because the guard does not answer at "
			"%s; run: systemctl enable --now collectived-guard.service",
			client->config.socket);
	if (client->rc == -ENOENT)
		return xasprintf(
			"nodes have no consoles here, because the guard finds no process of "
			"%s; start it, or set hardware.unit to the unit of the program at "
			"hardware.socket, and restart collectived and collectived-guard",
			unit);
	return xasprintf(
		"nodes have no consoles here, because the guard cannot kill %s (hardware.unit): %s",
		unit, group_error(client->rc));
}

static void guard_client_on_retry(void *arg)
{
	struct guard_client *client = arg;
	bool late;

	/* If this process has stood still, the answer may be waiting. */
	if (client->fd >= 0 && client->since) {
		guard_client_on_answer(LOOP_READ, client);
		if (!client->since && !client->ending)
			return;
	}
	late = client->since && loop_now(client->config.loop) - client->since >= GUARD_PATIENCE;
	if (late && !client->wanted) {
		/* This server may have no guard at all. */
		client->since = 0;
		return;
	}
	if (late) {
		client->no_process = client->rc == -ENOENT;
		guard_client_set_trouble(client, guard_client_explain(client));
	}
	guard_client_send(client);
}

bool guard_lost(const struct guard_client *client)
{
	return client->consoles && client->trouble;
}

const char *guard_trouble(const struct guard_client *client)
{
	return client->wanted ? client->trouble : NULL;
}

bool guard_finds_no_process(const struct guard_client *client)
{
	return client->trouble && client->no_process;
}

/* ---- the deadline ---- */

bool guard_permits_consoles(struct guard_client *client)
{
	if (client->confirmed <= loop_now(client->config.loop) || client->trouble || client->ending)
		return false;
	client->consoles = true;
	return true;
}

bool guard_arm(struct guard_client *client, usec_t until)
{
	if (until <= loop_now(client->config.loop) || client->ending)
		return false;
	client->wanted = true;
	guard_extend(client, until);
	return guard_permits_consoles(client);
}

void guard_set_deadline(struct guard_client *client, usec_t until)
{
	if (until <= loop_now(client->config.loop) || client->ending)
		return;
	client->wanted = true;
	client->until = until;
	guard_client_send(client);
}

void guard_extend(struct guard_client *client, usec_t until)
{
	if (!client->wanted || client->ending || until <= client->until)
		return;
	client->until = until;
	guard_client_send(client);
}

void guard_kill(struct guard_client *client, const char *why)
{
	client->wanted = true;
	client->why = why;
	client->until = loop_now(client->config.loop);
	guard_client_send(client);
}

const char *guard_take_kill(struct guard_client *client, usec_t *ret_at)
{
	CLEANUP(freep) char *path = xasprintf("%s" GUARD_KILLED, client->config.socket);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct stat st;
	char cause;
	bool taken;

	if (fd < 0)
		return NULL;
	taken = read(fd, &cause, 1) == 1 && fstat(fd, &st) == 0 && unlink(path) == 0;
	close(fd);
	if (!taken)
		return NULL;
	*ret_at = usec_from_timespec(st.st_mtim);
	/* An order of an earlier run is that of its shutdown, which has an entry of its own. */
	return cause == *GUARD_KILLED_ORDERED ? client->why : GUARD_WHY_LATE;
}

int guard_send_deadline(const char *path, usec_t until)
{
	const struct guard_message message = {.format = GUARD_FORMAT, .until = until};
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), rc = 0;

	if (fd < 0)
		return -errno;
	memcpy(address.sun_path, path, strlen(path)); /* conf/ limits its length */
	if (sendto(fd, &message, sizeof(message), MSG_NOSIGNAL, (const struct sockaddr *)&address,
		    sizeof(address)) < 0)
		rc = -errno;
	close(fd);
	return rc;
}

void guard_disarm(struct guard_client *client)
{
	/* The first call also cancels the deadline that an earlier run of the agent has left. */
	if (!client->wanted && client->disarmed)
		return;
	client->disarmed = true;
	client->wanted = client->consoles = false;
	client->until = client->confirmed = 0;
	guard_client_send(client);
}

void guard_set_ending(struct guard_client *client, bool ending)
{
	if (client->ending == ending)
		return;
	client->ending = ending;
	client->ended = false;
	client->wanted |= ending && !client->disarmed;
	if (!client->wanted)
		return;
	if (!ending) {
		/* the next guard_extend() sends a deadline again */
		loop_timer_at(client->retry, USEC_NEVER);
		client->since = 0;
		return;
	}
	guard_kill(client, "it was out of service for hardware.delay");
}

void guard_forget_end(struct guard_client *client)
{
	guard_set_ending(client, false);
	client->disarmed = false;
}

bool guard_end_is_confirmed(const struct guard_client *client)
{
	return (!client->wanted && client->disarmed) || client->ended;
}

bool guard_has_ended(const struct guard_client *client)
{
	return guard_end_is_confirmed(client) || (!client->consoles && client->trouble);
}

/* ---- life ---- */

struct guard_client *guard_client_new(const struct guard_client_config *config)
{
	struct guard_client *client = xcalloc(1, sizeof(*client));

	client->config = *config;
	client->fd = -1;
	client->report = report_new(config->loop, "guard", 0);
	client->retry = loop_timer_new(config->loop, "guard", guard_client_on_retry, client);
	return client;
}

void guard_client_free(struct guard_client *client)
{
	if (!client)
		return;
	guard_client_disconnect(client);
	loop_timer_free(client->retry);
	report_free(client->report);
	free(client->trouble);
	free(client);
}
