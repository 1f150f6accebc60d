/*
 * Sockets: listening, accepting, connecting. Every descriptor is non-blocking and close-on-exec.
 */
#ifndef IO_NET_H
#define IO_NET_H

#include <sys/socket.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/usec.h"

/* A connection to member.port from a lower port is a node's, so net_connect_new() never uses one. */
#define NET_SOURCE_PORT_MIN 1000

struct loop;
struct net_listener;
struct net_connect;

/* Called for each connection, at most 10 per wake-up; takes over fd. peer is "192.0.2.1:4711" or,
 * on a unix socket, "uid 0 pid 12". */
typedef void net_accept_fn(int fd, const char *peer, void *arg);

/* address: an IP address; NULL or "": all addresses, v6 and v4. Port 0: any free port, see
 * net_listener_port(). Fails with -EADDRINUSE and the like and a text that has the address. While
 * no descriptors are left (EMFILE, ENFILE) accepting pauses for a second at a time instead of
 * spinning. */
[[nodiscard]] int net_listen_tcp(struct net_listener **ret, struct loop *loop, const char *address,
	int port, net_accept_fn *fn, void *arg, struct err *err);
/* Returns a listening socket, or a negative errno. :: includes IPv4, whatever net.ipv6.bindv6only says. */
[[nodiscard]] int net_tcp_socket(const struct sockaddr_storage *where, socklen_t len);
/* Tests whether a listener could bind this address and port, without keeping anybody from them. Returns the error of bind();
 * -ENOENT: it is no IP address. Any thread may call it. */
[[nodiscard]] int net_try_bind(const char *address, int port);
/* Replaces a stale socket file. -EADDRINUSE ("already running"): another agent serves the path.
 * -EBUSY: another program does, which a connection attempt finds out. The socket gets its final mode and group (gid
 * -1: unchanged) before anybody can connect; a missing folder is created with mode 0755.
 * net_listener_free() removes the file only if it is still the listener's own. PATH.lock beside the
 * socket is locked as long as the listener lives, so that of two agents that start at the same time
 * one is refused. */
[[nodiscard]] int net_listen_unix(struct net_listener **ret, struct loop *loop, const char *path,
	mode_t mode, gid_t group, net_accept_fn *fn, void *arg, struct err *err);
/* The same in a folder that no other process uses: replaces whatever socket is there, and needs no lock. */
[[nodiscard]] int net_listen_unix_own(struct net_listener **ret, struct loop *loop,
	const char *path, mode_t mode, net_accept_fn *fn, void *arg, struct err *err);
/* A socket that listens already and was passed to this process, as systemd does. Takes over fd. */
[[nodiscard]] int net_listen_passed(struct net_listener **ret, struct loop *loop, int fd,
	net_accept_fn *fn, void *arg, struct err *err);
void net_listener_free(struct net_listener *l);
int net_listener_port(const struct net_listener *l);
/* How many connections may wait to be accepted; at first 128. */
[[nodiscard]] int net_listener_set_backlog(struct net_listener *l, int backlog, struct err *err);

/* Returns a descriptor that is connected to a unix socket. -EAGAIN: its queue is full; -ECONNREFUSED: nobody listens;
 * -ENOENT: there is no such file. */
[[nodiscard]] int net_connect_unix(const char *path, struct err *err);

struct net_peer {
	uid_t uid;
	gid_t gid;
	pid_t pid;
};
/* The peer's credentials at the time of connect() (SO_PEERCRED). */
[[nodiscard]] int net_peer_credentials(int fd, struct net_peer *ret, struct err *err);

/* Looks the host up (io/lookup.h) and tries each address in turn until the deadline. done gets a
 * connected descriptor, or a negative errno and a text: -ENOENT: unknown name, or no answer from the name
 * server; -ETIMEDOUT; else why the last address failed. done is called once, always from the loop. Call net_connect_free() in
 * any case; if called earlier, done is not called any more. */
typedef void net_connect_fn(int fd, const char *why, void *arg);
[[nodiscard]] int net_connect_new(struct net_connect **ret, struct loop *loop, const char *host,
	int port, usec_t timeout, net_connect_fn *done, void *arg, struct err *err);
/* The IPv4 addresses of a name are tried first. Call it right after net_connect_new(). */
void net_connect_prefer_ipv4(struct net_connect *c);
void net_connect_free(struct net_connect *c);

/* The peer as people write it: "192.0.2.1:4711", "[2001:db8::1]:4711" or, on a unix socket, "uid 0
 * pid 12"; "unknown": the peer has disconnected already. New. */
char *net_peer_text(int fd);
/* The peer's address, without the port; v4-mapped v6 as v4; new. */
char *net_peer_address(int fd);
/* The same, but of an IPv6 address its /64, in which one host can choose any address. */
char *net_peer_network(int fd);
/* The address of this host that the peer has reached, in the same form. */
char *net_own_address(int fd);
/* The ports of both ends; 0: unknown. */
int net_peer_port(int fd);
int net_own_port(int fd);

#endif
