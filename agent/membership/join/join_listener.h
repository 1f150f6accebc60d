/*
 * struct join_listener: accepts servers that join the collective. It owns the invitation store and the enrolment
 * server (enroll/server.h). When an invitation is redeemed, it registers the new member in etcd (member/registry.h)
 * and answers with the member's certificate and the bundle. Connections of other members come to the same port, and are
 * handed over to the channel (channel/channel.h).
 */
#ifndef JOIN_JOIN_LISTENER_H
#define JOIN_JOIN_LISTENER_H

#include "base/err.h"
#include "enroll/server.h"

struct channel;
struct conf;
struct invitations;
struct history;
struct join_listener;
struct member;
struct own_etcd;
struct runtime;

/* Everything must outlive the listener. */
struct join_listener_config {
	const struct runtime *rt;
	struct member *member;
	const struct history *history; /* has the users who made the invitations */
	const struct own_etcd *etcd;   /* used if the collective runs its own */
	struct channel *channel;       /* takes connections of other members */
	/* Confluent follows the agent: the port is always open, on all addresses, and its connections are sorted
	 * (enroll/sort.h). The callbacks take over a descriptor from which nothing was read, and with it the limits on
	 * time and number; if one is NULL, the connection is closed. */
	bool shared;
	/* True: this server has a confluent that runs without the agent, and needs the port. */
	bool (*has_standalone)(const struct conf *conf);
	/* remote: one of confluent's tools; else whoever has connected to 127.13.0.0/16. */
	void (*confluent)(int fd, bool remote, void *arg);
	void (*node)(int fd, void *arg);
	void *arg;
};

/* Loads the invitation store; fails if it can't be read. Does not listen yet: call join_listener_start(). Copies
 * config. */
[[nodiscard]] int join_listener_new(
	struct join_listener **ret, const struct join_listener_config *config, struct err *err);
void join_listener_free(struct join_listener *listener);
/* Listens, and logs a failure. A server that is alone (bundle.alone) leaves the port to a standalone confluent until its first
 * invitation. Without such a confluent it listens, too: if it was put back from an image, only a call from its members tells it so. */
void join_listener_start(struct join_listener *listener);
/* Listens on member.port, if it does not yet. After an error it is tried again now and then. */
[[nodiscard]] int join_listener_open(struct join_listener *listener, struct err *err);
struct invitations *join_listener_invitations(struct join_listener *listener);
/* hold true: call it before the file of the invitation store is moved away; nothing is written to it then. false: the
 * file stays after all. NULL is fine. */
void join_listener_hold(struct join_listener *listener, bool hold);
/* Call it after this server's certificate was replaced. */
void join_listener_certificate_changed(struct join_listener *listener);
/* Why it does not listen although it should; NULL: there is no error. */
const char *join_listener_error(const struct join_listener *listener);
/* False, with all counters 0: it does not listen. */
bool join_listener_stats(const struct join_listener *listener, struct enroll_server_stats *ret);

#endif
