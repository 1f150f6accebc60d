/*
 * struct enroll_server: accepts joiners that redeem an invitation, on the inviter (port 13001).
 *
 * The server accepts TLS 1.3 connections that prove the invitation's pre-shared key. It reads one
 * request, checks that the name is the invitation's, and binds the invitation to the joiner's
 * public key on disk. It then calls `redeem`, so that the user of this module registers the member
 * and answers with enroll_redeem_done() or enroll_redeem_fail(). The joiner gets the certificate
 * and the bundle, or the reason.
 *
 * A joiner whose token is unknown, used, revoked or expired gets an ordinary handshake with the
 * server's certificate, and then the reason; the server reads no request from it.
 *
 * Limits: 64 connections (a new one replaces the oldest one in its handshake), 8 unproved ones per
 * remote address (loopback is exempt), 5 s for the handshake, 10 s until the request is complete,
 * 25 s for the registration, 64 KiB for a request. Strangers can neither exhaust the memory nor
 * keep a joiner out.
 */
#ifndef ENROLL_SERVER_H
#define ENROLL_SERVER_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"
#include "enroll/message.h"
#include "enroll/sort.h"

#define ENROLL_PORT 13001

struct enroll_server;
struct invitations;
struct loop;
struct stream;

/* A member to be registered; valid until it is answered. Register it even if the joiner has
 * disconnected: it may return for the answer. */
struct enroll_redeem {
	const char *name; /* in the invitation and in the request */
	bool voting;
	const struct enroll_request *request;
	const char *key;     /* "sha256:…" of the joiner's public key */
	const char *peer;    /* address of the joiner, without port */
	const char *reached; /* address of this server that the joiner has reached */
	/* This key redeemed the invitation before, so the member should have a record. Without a
	 * record the member was deleted since, and must not return with the old invitation: answer
	 * ENROLL_REFUSED. */
	bool used_before;
	void *owner; /* for the user of this module */
};

struct enroll_server_ops {
	/* Register the member, and answer exactly once, within this call or later. */
	void (*redeem)(struct enroll_redeem *redeem, void *arg);
	/* The server is being freed: the redeem must not be used or answered any more. */
	void (*cancel)(struct enroll_redeem *redeem, void *arg);
	/* The outcome of enroll_redeem_done(), for the log; called once, perhaps within that call.
	 * 0: the invitation is marked as used and the joiner gets the bundle; else the joiner gets
	 * the error only. */
	void (*answered)(const struct enroll_redeem *redeem, int rc, const char *why, void *arg);
	/* A joiner was refused; for the log. name: NULL if the token is unknown. Strangers can
	 * cause any number of these calls, so limit the rate of the log lines. */
	void (*refused)(const char *peer, const char *name, const char *why, void *arg);
	/* Another member has connected with enroll_server_options.protocol: takes over the connection, whose handshake
	 * is complete. */
	void (*member)(struct stream *stream, void *arg);
	/* Takes over the connection of a node, of confluent or of one of its tools; nothing was read from it. NULL: the
	 * port is not shared, and all connections are taken for those of agents. */
	void (*other)(int fd, enum sort_client client, void *arg);
};

struct enroll_server_options {
	const char *address; /* to listen on; NULL: all */
	int port;
	const char *certificate; /* PEM; used with joiners that have no valid token */
	const char *key;	 /* PEM */
	const char *version;	 /* of this agent */
	const char *protocol; /* of connections between members (io/tls.h); NULL: none are taken */
};

struct enroll_server_stats {
	uint64_t accepted;
	uint64_t dropped;  /* closed for want of room, at once or in favour of a newer connection */
	uint64_t timeouts; /* of handshakes and requests */
	uint64_t garbage;  /* failed handshakes and malformed requests */
	uint64_t refused;  /* invalid tokens and refused requests */
	uint64_t redeemed; /* joiners that got a bundle */
	unsigned connections;
	unsigned waiting;   /* connections that wait for a registration */
	unsigned under_way; /* redeems that are not answered yet */
};

/* Copies the options and ops. The invitations still belong to the caller and must outlive the
 * server. */
[[nodiscard]] int enroll_server_new(struct enroll_server **ret, struct loop *loop,
	struct invitations *invitations, const struct enroll_server_options *options,
	const struct enroll_server_ops *ops, void *arg, struct err *err);
void enroll_server_free(struct enroll_server *server);
/* Uses a renewed certificate for new connections; existing ones keep the old one. */
[[nodiscard]] int enroll_server_set_certificate(
	struct enroll_server *server, const char *certificate, const char *key, struct err *err);
void enroll_server_stats(const struct enroll_server *server, struct enroll_server_stats *ret);

/* The member is registered: marks the invitation as used and, when that is on disk, sends the
 * joiner the certificate and the bundle. If the disk can't be written, or the invitation was
 * revoked in the meantime, the joiner gets an error instead. The redeem must not be used after the
 * call. */
void enroll_redeem_done(struct enroll_redeem *redeem, const char *certificate, const char *bundle);
/* The registration failed. applied_never: it certainly did not take place, so that another key may
 * redeem the invitation later. False: the outcome is unknown, and only the same key may try again.
 * The redeem must not be used after the call. */
void enroll_redeem_fail(
	struct enroll_redeem *redeem, enum enroll_code code, bool applied_never, const char *text);

#endif
