/*
 * struct enroll_client: redeems an invitation, on the server that joins.
 *
 * The client connects to the inviter; both sides prove that they know the pre-shared key, which is
 * derived from the token. The client then sends its name and a certificate request, and checks the
 * answer: the certificate must be for the client's own key and the token's name, and be issued by
 * the CA in the bundle. The client writes nothing to disk; its caller decides what to do with the
 * answer.
 *
 * A server that does not prove the key gets no request, and nothing that it sends is trusted. Its
 * explanation is only shown to the administrator, as "Invalid token: …".
 */
#ifndef ENROLL_CLIENT_H
#define ENROLL_CLIENT_H

#include <stddef.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"
#include "enroll/message.h"

struct enroll_client;
struct loop;
struct privkey;

struct enroll_client_options {
	const char *server; /* "host", "host:port" or "[v6]:port", as typed */
	const char *token;
	const struct privkey *key;    /* of this member; must outlive the client */
	const char *version;	      /* of this agent */
	const char *const *addresses; /* of this server, the preferred one first; may be none */
	size_t address_count;
	int port;			/* on which this member will listen for joiners */
	usec_t timeout;			/* until done is called; 0: 30 s */
	const struct enroll_etcd *etcd; /* see enroll/message.h; NULL: nothing is said about etcd */
	bool active;			/* see enroll/message.h */
	/* Called with the connection before the request is made. Returns an address to be put before the others, or NULL.
	 * May be NULL. */
	const char *(*connected)(int fd, void *arg);
};

/* The texts are valid during the callback only. */
struct enroll_result {
	/* 0: success. -EACCES: invalid token. -EPROTONOSUPPORT: version mismatch. -EHOSTDOWN: the
	 * collective has no quorum. -EAGAIN: the server can't take a member now. -EPERM: the server
	 * refused. -ENOTUNIQ: it refused the key. -EBADMSG: the answer is invalid. -ETIMEDOUT, -ECONNREFUSED and others: the connection failed. */
	int rc;
	const char *why; /* if rc != 0: the complete message for the administrator */
	bool unreached;	 /* if rc != 0: no connection was made */
	bool ports;	 /* if rc != 0: the inviter does not reach a port of this server */
	enum enroll_code
		code; /* if rc == 0: ENROLL_OK, or ENROLL_REACH while nothing is registered yet */
	/* ENROLL_REACH: the addresses that this server has to reach before it asks again, as "firewalld 10.0.0.1:13002
	 * 10.0.0.1:13003". The first word says which firewall the inviter has (member/firewall.h). */
	const char *reach;
	const char *reached; /* ENROLL_REACH: the inviter's address as it sees it; NULL: unknown */
	/* ENROLL_OK: */
	const char *certificate; /* PEM */
	const char *bundle;	 /* contents of the file cfg/collective */
};

typedef void enroll_client_fn(const struct enroll_result *result, void *arg);

/* Copies the options, except the key. Returns -EINVAL at once for a malformed token ("Invalid token
 * format: …") or server. Otherwise `done` is called exactly once, from the loop, unless the client
 * is freed before. The caller must free the client, and may do so within `done`. */
[[nodiscard]] int enroll_client_new(struct enroll_client **ret, struct loop *loop,
	const struct enroll_client_options *options, enroll_client_fn *done, void *arg,
	struct err *err);
void enroll_client_free(struct enroll_client *client);

#endif
