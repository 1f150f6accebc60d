#include "config.h"
#include "probe/probe.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/clock.h"

#define TRY_INTERVAL (300 * USEC_PER_MSEC)
/* Answers are collected for so long, because each poll() takes time for all sockets. */
#define GATHER_MSEC  10
#define RESOLVE_TIME USEC_PER_SEC
/* A witness without an address counts against this member. So it gets the time that a second name server needs. */
#define RESOLVE_TIME_WITNESS (6 * USEC_PER_SEC)
/* The probes may take this part of the agent's descriptors. */
#define DESCRIPTOR_SHARE 4

/* IPMI 2.0, sections 13.6 and 22.13. */
static const uint8_t ipmi_request[] = {
	0x06, 0x00, 0xff, 0x07,		    /* RMCP without acknowledgement, class IPMI */
	0, 0, 0, 0, 0, 0, 0, 0, 0, 9,	    /* no authentication, no session, 9 bytes */
	0x20, 0x18, 0xc8, 0x81, 0x00, 0x38, /* to the BMC: application command 0x38 */
	0x8e, 0x04, 0xb5,		    /* this channel, administrator; checksum */
};
enum { RMCP_LEN = 4, IPMI_NETFN = 15, IPMI_COMMAND = 19, IPMI_APP_RESPONSE = 7 };

/* One address of a probe. */
struct target {
	struct probe *probe;
	union host_address address;
};

struct run {
	struct target *targets;
	struct pollfd *fds; /* of the targets; -1: closed */
	size_t n;
};

static void probes_resolve(struct probe *probes, size_t n)
{
	CLEANUP(freep) const char **names = xcalloc(n + 1, sizeof(*names));
	CLEANUP(freep) struct probe **order = xcalloc(n + 1, sizeof(*order));
	CLEANUP(freep) struct host *hosts = xcalloc(n + 1, sizeof(*hosts));
	/* If the time is too short for all names, it must not be the same ones that are late in each round. */
	const size_t first = n ? random_u64() % n : 0;
	size_t front = 0, back = n;

	for (size_t i = 0; i < n; i++) {
		struct probe *probe = &probes[(first + i) % n];
		const bool urgent = probe->is_witness && !probe->addresses.n;
		const size_t place = urgent ? front++ : --back;

		order[place] = probe;
		names[place] = probe->endpoint.host;
	}
	resolver_resolve(
		names, n, clock_boot() + (front ? RESOLVE_TIME_WITNESS : RESOLVE_TIME), hosts);
	for (size_t i = 0; i < n; i++) {
		struct host *known = &order[i]->addresses;

		if (!hosts[i].late)
			*known = hosts[i];
		known->late = hosts[i].late;
		known->starved = hosts[i].starved;
	}
}

static void run_add(struct run *run, struct probe *probe, union host_address address)
{
	if (address.any.sa_family == AF_INET)
		address.v4.sin_port = htons((uint16_t)probe->endpoint.port);
	else
		address.v6.sin6_port = htons((uint16_t)probe->endpoint.port);
	run->targets = xgrow(run->targets, run->n, sizeof(*run->targets));
	run->fds = xgrow(run->fds, run->n, sizeof(*run->fds));
	run->targets[run->n] = (struct target){probe, address};
	run->fds[run->n++] =
		(struct pollfd){.fd = -1, .events = probe->endpoint.ipmi ? POLLIN : POLLOUT};
}

static void socket_close(struct pollfd *fd)
{
	if (fd->fd >= 0)
		close(fd->fd);
	fd->fd = -1;
}

/* Returns 0 or an errno. A datagram socket stays open for late answers; each try on TCP is a new connection. */
static int target_send(const struct target *target, struct pollfd *fd)
{
	const bool ipmi = target->probe->endpoint.ipmi;
	const int type = (ipmi ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC;

	if (!ipmi)
		socket_close(fd);
	if (fd->fd < 0) {
		fd->fd = socket(target->address.any.sa_family, type, 0);
		if (fd->fd < 0)
			return errno;
		if (connect(fd->fd, &target->address.any, sizeof(target->address)) < 0 &&
			errno != EINPROGRESS)
			return errno;
	}
	return ipmi && send(fd->fd, ipmi_request, sizeof(ipmi_request), 0) < 0 ? errno : 0;
}

static void run_send(struct run *run, unsigned try)
{
	for (size_t i = 0; i < run->n; i++) {
		struct probe *probe = run->targets[i].probe;
		int error;

		if (probe->result == PROBE_ANSWERED || try >= probe->tries)
			continue;
		error = target_send(&run->targets[i], &run->fds[i]);
		if (error)
			socket_close(&run->fds[i]);
		if (resolver_is_shortage(error) || error == EAGAIN)
			probe->result = PROBE_UNSENT;
	}
}

/* Any completion code will do. */
static bool socket_has_ipmi_answer(int fd)
{
	uint8_t answer[64];
	const ssize_t len = recv(fd, answer, sizeof(answer), 0);

	return len > IPMI_COMMAND + 1 && answer[0] == ipmi_request[0] &&
	       answer[RMCP_LEN - 1] == ipmi_request[RMCP_LEN - 1] &&
	       answer[IPMI_NETFN] >> 2 == IPMI_APP_RESPONSE &&
	       answer[IPMI_COMMAND] == ipmi_request[IPMI_COMMAND];
}

/* A BMC that resets the connection after it has accepted it has answered, too. */
static bool socket_has_connected(int fd)
{
	int error;
	socklen_t len = sizeof(error);

	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 &&
	       (error == 0 || error == ECONNRESET || error == EPIPE);
}

/* True: an answer may still come, or a further try. */
static bool run_receive(struct run *run, unsigned next_try)
{
	bool waits = false;

	for (size_t i = 0; i < run->n; i++) {
		struct probe *probe = run->targets[i].probe;
		struct pollfd *fd = &run->fds[i];
		const bool ipmi = probe->endpoint.ipmi;

		if (fd->revents &&
			(ipmi ? socket_has_ipmi_answer(fd->fd) : socket_has_connected(fd->fd)))
			probe->result = PROBE_ANSWERED;
		if (probe->result == PROBE_ANSWERED || (fd->revents && !ipmi))
			socket_close(fd);
		fd->revents = 0;
		waits |=
			probe->result != PROBE_ANSWERED && (fd->fd >= 0 || next_try < probe->tries);
	}
	return waits;
}

/* False: nothing is left to wait for. */
static bool run_wait(struct run *run, usec_t time, unsigned next_try)
{
	const usec_t until = clock_boot() + time;

	for (usec_t left = time; left > 0; left = until - clock_boot()) {
		poll(NULL, 0, GATHER_MSEC);
		poll(run->fds, run->n, (int)(left / USEC_PER_MSEC));
		if (!run_receive(run, next_try))
			return false;
	}
	return true;
}

void probe_run(struct probe *probes, size_t n)
{
	struct rlimit descriptors = {};
	struct run run = {};
	unsigned tries = 0;

	getrlimit(RLIMIT_NOFILE, &descriptors);
	probes_resolve(probes, n);
	for (struct probe *probe = probes; probe < probes + n; probe++) {
		const bool fits = run.n < descriptors.rlim_cur / DESCRIPTOR_SHARE;
		const bool starved = probe->addresses.starved && !probe->addresses.n;

		probe->result = fits && !starved ? PROBE_SILENT : PROBE_UNSENT;
		for (unsigned i = 0; fits && i < probe->addresses.n; i++)
			run_add(&run, probe, probe->addresses.at[i]);
		tries = MAX(tries, probe->tries);
	}
	for (unsigned try = 0; try < tries && run.n; try++) {
		const usec_t time =
			try + 1 < tries ? TRY_INTERVAL : PROBE_WINDOW - try * TRY_INTERVAL;

		run_send(&run, try);
		if (!run_wait(&run, time, try + 1))
			break;
	}
	for (size_t i = 0; i < run.n; i++)
		socket_close(&run.fds[i]);
	free(run.targets);
	free(run.fds);
}
