/*
 * Listening. At most ACCEPTS_MAX connections are accepted per wake-up. A unix socket is bound to a
 * temporary name, gets its mode and group, listens, and is then renamed to its path, so that no
 * client ever finds a half-configured socket.
 *
 * What can go wrong:
 * - Two agents start at the same time on the same path: a lock file beside the socket, held as long
 *   as the listener lives, lets one of them through. A server that does not know the lock, which is
 *   another program, is found by connecting.
 * - Descriptors run out: accepting pauses, because a connection that could not be accepted keeps
 *   the socket readable.
 * - The user frees the listener in its callback: `busy` postpones the release.
 */
#include "config.h"
#include "io/net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/loop.h"

#define BACKLOG		 128
#define UNIX_BACKLOG	 4096 /* Unlike TCP, a client that finds it full does not try again. */
#define ACCEPTS_MAX	 10
#define ACCEPT_PAUSE	 USEC_PER_SEC
#define PAUSE_LOG_PERIOD (60 * USEC_PER_SEC)

struct net_listener {
	struct loop *loop;
	int fd;
	struct loop_io *io;
	struct loop_timer *pause;
	usec_t pause_logged_at; /* when the pause was last logged; 0: never */
	net_accept_fn *fn;
	void *arg;
	int port;
	char *path;	 /* of a unix socket, once it is at its path; else NULL */
	char *lock_path; /* of a unix socket */
	int lock_fd;
	dev_t device;
	ino_t inode;
	bool busy;
	bool freed;
};

/* Addresses. */

/* The numeric host (v4-mapped as v4) and port of an address; new; NULL: the address has no host. */
static char *address_host(const struct sockaddr_storage *address, int *ret_port)
{
	const struct sockaddr_in6 *sin6 = (const void *)address;
	const struct sockaddr_in *sin = (const void *)address;
	char host[NI_MAXHOST];

	*ret_port = 0;
	if (address->ss_family == AF_INET) {
		*ret_port = ntohs(sin->sin_port);
		return xstrdup(inet_ntop(AF_INET, &sin->sin_addr, host, sizeof(host)));
	}
	if (address->ss_family != AF_INET6)
		return NULL;
	*ret_port = ntohs(sin6->sin6_port);
	if (IN6_IS_ADDR_V4MAPPED(&sin6->sin6_addr))
		return xstrdup(
			inet_ntop(AF_INET, &sin6->sin6_addr.s6_addr[12], host, sizeof(host)));
	/* Includes the scope of a link-local address. */
	if (getnameinfo((const void *)address, sizeof(*sin6), host, sizeof(host), NULL, 0,
		    NI_NUMERICHOST) != 0)
		return NULL;
	return xstrdup(host);
}

static char *net_address_of(int fd, int *ret_port,
	int (*get)(int fd, struct sockaddr *restrict ret, socklen_t *restrict len))
{
	struct sockaddr_storage address = {0};
	socklen_t len = sizeof(address);
	char *host = NULL;

	if (get(fd, (struct sockaddr *)&address, &len) == 0)
		host = address_host(&address, ret_port);
	return host ? host : xstrdup("");
}

char *net_peer_address(int fd)
{
	return net_address_of(fd, &(int){0}, getpeername);
}

char *net_peer_network(int fd)
{
	struct sockaddr_in6 peer = {0};
	char text[INET6_ADDRSTRLEN];

	if (getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)}) < 0 ||
		peer.sin6_family != AF_INET6 || IN6_IS_ADDR_V4MAPPED(&peer.sin6_addr))
		return net_peer_address(fd);
	memset(peer.sin6_addr.s6_addr + 8, 0, 8);
	return xasprintf("%s/64", inet_ntop(AF_INET6, &peer.sin6_addr, text, sizeof(text)));
}

char *net_own_address(int fd)
{
	return net_address_of(fd, &(int){0}, getsockname);
}

int net_peer_port(int fd)
{
	int port = 0;

	free(net_address_of(fd, &port, getpeername));
	return port;
}

int net_own_port(int fd)
{
	int port = 0;

	free(net_address_of(fd, &port, getsockname));
	return port;
}

int net_peer_credentials(int fd, struct net_peer *ret, struct err *err)
{
	struct ucred credentials;
	socklen_t len = sizeof(credentials);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &len) < 0)
		return err_errno(err, -errno, "cannot get the peer's credentials");
	ret->uid = credentials.uid;
	ret->gid = credentials.gid;
	ret->pid = credentials.pid;
	return 0;
}

char *net_peer_text(int fd)
{
	struct sockaddr_storage address = {0};
	socklen_t len = sizeof(address);
	CLEANUP(freep) char *host = NULL;
	struct net_peer peer;
	int port;

	if (getpeername(fd, (struct sockaddr *)&address, &len) < 0)
		return xstrdup("unknown");
	host = address_host(&address, &port);
	if (host)
		return xasprintf(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
	if (address.ss_family == AF_UNIX && net_peer_credentials(fd, &peer, NULL) == 0)
		return xasprintf("uid %u pid %d", (unsigned)peer.uid, (int)peer.pid);
	return xstrdup("unknown");
}

/* Accepting. */

static void listener_on_pause_end(void *arg)
{
	struct net_listener *l = arg;

	loop_io_set(l->io, LOOP_READ);
}

/* True if accept() may succeed for the next connection after this error. */
static bool accept_can_continue(int number)
{
	switch (number) {
	case EINTR:
	case ECONNABORTED:
	case EPERM: /* a packet filter */
	case EPROTO:
	case ENETDOWN:
	case ENETUNREACH:
	case EHOSTDOWN:
	case EHOSTUNREACH:
	case ENONET:
	case ENOPROTOOPT:
	case EOPNOTSUPP:
		return true;
	default:
		return false;
	}
}

/* New connections get no answer during the pause, so the log gives the reason, at most once a
 * minute. */
static void listener_pause(struct net_listener *l, int number)
{
	usec_t now = loop_now(l->loop);
	char port[32];

	loop_io_set(l->io, 0);
	loop_timer_after(l->pause, ACCEPT_PAUSE);
	if (l->pause_logged_at && now - l->pause_logged_at < PAUSE_LOG_PERIOD)
		return;
	l->pause_logged_at = now;
	(void)snprintf(port, sizeof(port), "port %d", l->port);
	log_warning("agent", "cannot accept new connections on %s for now: %s%s",
		l->path ? l->path : port, strerror(number),
		number == EMFILE ? " (raise the service's LimitNOFILE)" : "");
}

static void listener_on_readable(int events UNUSED, void *arg)
{
	struct net_listener *l = arg;

	l->busy = true;
	for (int i = 0; i < ACCEPTS_MAX && !l->freed; i++) {
		int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd >= 0) {
			CLEANUP(freep) char *peer = net_peer_text(fd);

			l->fn(fd, peer, l->arg);
		} else if (errno == EAGAIN) {
			break;
		} else if (!accept_can_continue(errno)) {
			listener_pause(l, errno);
			break;
		}
	}
	l->busy = false;
	if (l->freed)
		free(l);
}

static struct net_listener *listener_new(struct loop *loop, net_accept_fn *fn, void *arg)
{
	struct net_listener *l = xcalloc(1, sizeof(*l));

	l->loop = loop;
	l->fd = -1;
	l->lock_fd = -1;
	l->fn = fn;
	l->arg = arg;
	l->pause = loop_timer_new(loop, "accept pause", listener_on_pause_end, l);
	return l;
}

static struct net_listener *listener_start(struct net_listener *l)
{
	l->io = loop_io_new(l->loop, l->fd, LOOP_READ, listener_on_readable, l);
	return l;
}

int net_listener_port(const struct net_listener *l)
{
	return l->port;
}

int net_listener_set_backlog(struct net_listener *l, int backlog, struct err *err)
{
	return listen(l->fd, backlog) < 0 ? err_errno(err, -errno, "cannot listen") : 0;
}

/* True if the locked file is still the one at that path. */
static bool is_locked_file(int fd, const char *path)
{
	struct stat held, there;

	return fstat(fd, &held) == 0 && stat(path, &there) == 0 && held.st_dev == there.st_dev &&
	       held.st_ino == there.st_ino;
}

void net_listener_free(struct net_listener *l)
{
	struct stat st;

	if (!l)
		return;
	loop_io_free(l->io);
	loop_timer_free(l->pause);
	/* The socket's file stays if another process has replaced it. */
	if (l->path && lstat(l->path, &st) == 0 && st.st_dev == l->device && st.st_ino == l->inode)
		unlink(l->path);
	if (l->fd >= 0)
		close(l->fd);
	if (l->lock_fd >= 0) {
		if (is_locked_file(l->lock_fd, l->lock_path))
			unlink(l->lock_path);
		close(l->lock_fd);
	}
	free(l->path);
	free(l->lock_path);
	l->freed = true;
	if (!l->busy)
		free(l);
}

DEFINE_CLEANUP(struct net_listener *, net_listener_free)

/* TCP. */

int net_tcp_socket(const struct sockaddr_storage *where, socklen_t len)
{
	const int on = 1, off = 0;
	int rc, fd = socket(where->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -errno;
	/* accepted connections inherit TCP_NODELAY */
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
		(where->ss_family != AF_INET6 ||
			setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0) &&
		bind(fd, (const struct sockaddr *)where, len) == 0 && listen(fd, BACKLOG) == 0)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

/* All addresses: the v6 wildcard, which also accepts v4; v4's wildcard where the kernel has no
 * v6. */
static int tcp_bind(
	struct net_listener *l, const char *address, int port, int family, struct err *err)
{
	const struct addrinfo hints = {.ai_family = family,
		.ai_socktype = SOCK_STREAM,
		.ai_flags = AI_PASSIVE | AI_NUMERICHOST | AI_NUMERICSERV};
	struct sockaddr_storage where = {0};
	struct addrinfo *found;
	char service[16];
	int rc;

	snprintf(service, sizeof(service), "%d", port);
	rc = getaddrinfo(address, service, &hints, &found);
	if (rc != 0)
		return err_set(err, -EINVAL,
			"cannot listen on '%s' port %d: not an IP address and port (%s)",
			address ? address : "", port, gai_strerror(rc));
	memcpy(&where, found->ai_addr, found->ai_addrlen);
	rc = net_tcp_socket(&where, found->ai_addrlen);
	freeaddrinfo(found);
	if (rc < 0)
		return rc;
	l->fd = rc;
	l->port = net_own_port(l->fd);
	return 0;
}

int net_listen_tcp(struct net_listener **ret, struct loop *loop, const char *address, int port,
	net_accept_fn *fn, void *arg, struct err *err)
{
	CLEANUP(net_listener_freep) struct net_listener *l = listener_new(loop, fn, arg);
	struct err own = {0};
	int rc;

	if (address && !*address)
		address = NULL;
	rc = tcp_bind(l, address, port, address ? AF_UNSPEC : AF_INET6, &own);
	if (rc < 0 && !address && (rc == -EAFNOSUPPORT || rc == -EADDRNOTAVAIL))
		rc = tcp_bind(l, NULL, port, AF_INET, &own);
	if (rc < 0 && *own.text)
		return err_set(err, rc, "%s", own.text);
	if (rc < 0)
		return err_errno(err, rc, "cannot listen on %s port %d",
			address ? address : "all addresses", port);
	*ret = listener_start(TAKE(l));
	return 0;
}

/* A socket with SO_REUSEADDR that does not listen is in nobody's way. */
int net_try_bind(const char *address, int port)
{
	const struct addrinfo hints = {
		.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
	CLEANUP(freep) char *service = xasprintf("%d", port);
	CLEANUP(closep) int fd = -1;
	struct addrinfo *found;
	int rc = 0;

	if (getaddrinfo(address, service, &hints, &found) != 0)
		return -ENOENT;
	fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) < 0 ||
		bind(fd, found->ai_addr, found->ai_addrlen) < 0)
		rc = -errno;
	freeaddrinfo(found);
	return rc;
}

/* Unix sockets. */

static int unix_address(struct sockaddr_un *ret, const char *path, struct err *err)
{
	*ret = (struct sockaddr_un){.sun_family = AF_UNIX};
	if (!*path || strlen(path) >= sizeof(ret->sun_path))
		return err_set(err, -ENAMETOOLONG,
			"socket path '%s' is empty or longer than %zu characters", path,
			sizeof(ret->sun_path) - 1);
	memcpy(ret->sun_path, path, strlen(path));
	return 0;
}

/* Locks the path. The holder removes the lock file before it unlocks it, so a lock can be on a
 * removed file: then the next attempt finds the new file. */
static int unix_lock(struct net_listener *l, const char *path, struct err *err)
{
	l->lock_path = xasprintf("%s.lock", path);
	for (int tries = 0; tries < 10; tries++) {
		int fd = open(l->lock_path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

		if (fd < 0)
			return err_errno(err, -errno, "cannot open %s", l->lock_path);
		if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
			close(fd);
			return err_set(err, -EADDRINUSE,
				"already running: another process holds %s", l->lock_path);
		}
		if (is_locked_file(fd, l->lock_path)) {
			l->lock_fd = fd;
			return 0;
		}
		close(fd);
	}
	return err_set(err, -EADDRINUSE, "cannot lock %s: other processes keep replacing it",
		l->lock_path);
}

int net_connect_unix(const char *path, struct err *err)
{
	struct sockaddr_un address;
	int rc = unix_address(&address, path, err);
	int fd;

	if (rc < 0)
		return rc;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return err_errno(err, -errno, "cannot create a socket");
	if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	rc = err_errno(err, -errno, "cannot connect to %s", path);
	close(fd);
	return rc;
}

/* 0: no process serves the socket. */
static int unix_probe(const struct sockaddr_un *address, struct err *err)
{
	const char *path = address->sun_path;
	struct net_peer peer;
	CLEANUP(closep) int fd = -1;
	struct stat st;

	if (lstat(path, &st) < 0)
		return errno == ENOENT ? 0 : err_errno(err, -errno, "cannot access %s", path);
	if (!S_ISSOCK(st.st_mode))
		return err_set(err, -EEXIST, "%s is not a socket: move it away", path);
	fd = net_connect_unix(path, err);
	if (fd == -ECONNREFUSED || fd == -ENOENT)
		return 0;
	if (fd < 0 && fd != -EAGAIN)
		return err_wrap(err, fd, "cannot determine whether %s is in use", path);
	if (fd >= 0 && net_peer_credentials(fd, &peer, NULL) == 0)
		return err_set(err, -EBUSY, "another program (process %d) is listening on %s",
			(int)peer.pid, path);
	return err_set(err, -EBUSY, "another program is listening on %s", path);
}

/* As chmod(), but follows no link: the folder may be confluent's, whose user can replace the socket. */
static int unix_set_mode(const char *path, mode_t mode)
{
	CLEANUP(closep) int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	CLEANUP(freep) char *opened = xasprintf("/proc/self/fd/%d", fd);

	return fd < 0 ? -1 : chmod(opened, mode);
}

static int unix_bind(
	struct net_listener *l, const char *path, mode_t mode, gid_t group, struct err *err)
{
	CLEANUP(freep) char *temporary = xasprintf("%s.new", path);
	struct sockaddr_un address;
	struct stat st;
	int rc = unix_address(&address, temporary, err);

	if (rc < 0)
		return rc;
	l->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (l->fd < 0)
		return err_errno(err, -errno, "cannot create a socket");
	if (unlink(temporary) < 0 && errno != ENOENT)
		return err_errno(err, -errno, "cannot remove %s", temporary);
	if (bind(l->fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		return err_errno(err, -errno, "cannot create the socket %s", temporary);
	/* Nobody can connect before listen(). */
	if ((group != (gid_t)-1 && lchown(temporary, (uid_t)-1, group) < 0) ||
		unix_set_mode(temporary, mode) < 0 || lstat(temporary, &st) < 0 ||
		listen(l->fd, UNIX_BACKLOG) < 0 || rename(temporary, path) < 0) {
		rc = err_errno(err, -errno, "cannot set up the socket %s", path);
		unlink(temporary);
		return rc;
	}
	l->path = xstrdup(path);
	l->device = st.st_dev;
	l->inode = st.st_ino;
	return 0;
}

int net_listen_unix(struct net_listener **ret, struct loop *loop, const char *path, mode_t mode,
	gid_t group, net_accept_fn *fn, void *arg, struct err *err)
{
	CLEANUP(net_listener_freep) struct net_listener *l = listener_new(loop, fn, arg);
	CLEANUP(freep) char *copy = xstrdup(path);
	struct sockaddr_un address;
	int rc = unix_address(&address, path, err);

	if (rc == 0)
		rc = file_make_folder(dirname(copy), 0755, err);
	if (rc == 0)
		rc = unix_lock(l, path, err);
	if (rc == 0)
		rc = unix_probe(&address, err);
	if (rc == 0)
		rc = unix_bind(l, path, mode, group, err);
	if (rc < 0)
		return rc;
	*ret = listener_start(TAKE(l));
	return 0;
}

int net_listen_unix_own(struct net_listener **ret, struct loop *loop, const char *path, mode_t mode,
	net_accept_fn *fn, void *arg, struct err *err)
{
	CLEANUP(net_listener_freep) struct net_listener *l = listener_new(loop, fn, arg);
	int rc = unix_bind(l, path, mode, (gid_t)-1, err);

	if (rc < 0)
		return rc;
	*ret = listener_start(TAKE(l));
	return 0;
}

int net_listen_passed(struct net_listener **ret, struct loop *loop, int fd, net_accept_fn *fn,
	void *arg, struct err *err)
{
	CLEANUP(net_listener_freep) struct net_listener *l = listener_new(loop, fn, arg);
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0 ||
		fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
		return err_errno(err, -errno, "cannot use the inherited socket");
	l->fd = fd;
	*ret = listener_start(TAKE(l));
	return 0;
}
