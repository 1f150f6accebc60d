/*
 * Shared by the client's files: client.c (endpoints and their state), session.c (making an endpoint
 * ready), call.c (calls), watch.c (streams), certificate.c. Not for other modules.
 */
#ifndef ETCD_CLIENT_PRIVATE_H
#define ETCD_CLIENT_PRIVATE_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "etcd/client.h"
#include "etcd/guard.h"
#include "etcd/refusals.h"
#include "io/http.h"

struct loop_timer;

#define ETCD_SMALL_ANSWER ((size_t)65536)
#define ETCD_SESSION_POOL "session" /* connections for short requests about endpoints */

#define ENDPOINT_FORMER ((size_t)-1)
enum endpoint_step { STEP_VERSION, STEP_LOGIN, STEP_IDENTITY, STEP_READY };

struct endpoint {
	struct etcd *etcd;
	struct list link; /* in etcd->former */
	size_t index;	  /* in etcd->endpoints; ENDPOINT_FORMER: it is no endpoint any more */
	size_t slot;	  /* in etcd->slots: the same as long as it is an endpoint */
	char *url;	  /* no '/' at the end */
	enum endpoint_state state;
	usec_t failed_at;
	usec_t asked_at;	 /* start of a recheck that is not answered yet; 0: none */
	struct etcd_error error; /* the last one */

	enum endpoint_step step;      /* the next or current step towards being ready */
	struct http_request *request; /* of the current step; NULL: none */
	unsigned files;		      /* etcd->files when that request was sent */
	struct list waiters;
	char version[ETCD_VERSION_MAX];
	char *token;	     /* NULL: none */
	bool auth_off;	     /* the endpoint said that authentication is not enabled */
	bool identified;     /* it has shown its cluster id since its last failure */
	usec_t confirmed_at; /* when an answer showed the cluster id last */
	unsigned breaks;     /* broken connections in a row */
	unsigned repeats;    /* repeated steps since it was last ready */
	bool was_ready;	     /* it was ready once, so its prefix is known */
	int64_t known;	     /* guard.revision when the request for the identity was sent */

	/* the last log-in */
	usec_t login_sent_at;
	usec_t login_took;	 /* until its answer or its failure */
	unsigned login_password; /* etcd->passwords when it was sent */

	struct etcd_header header; /* of the last good answer */
	uint64_t requests, failures;

	struct {
		struct http_request *request;
		usec_t asked_at;   /* 0: never */
		uint64_t failures; /* of the endpoint when the certificate was last fetched */
		usec_t not_before, not_after;
	} certificate;
};

/* Embedded in an object of etcd/ that receives notices. Must not free the client or cancel
 * calls. */
struct etcd_listener {
	struct list link;
	void (*fn)(enum etcd_notice_kind kind, const struct endpoint *endpoint, void *arg);
	void *arg;
};

struct etcd {
	struct loop *loop;
	struct http *http;
	struct endpoint *endpoints[ETCD_ENDPOINTS_MAX];
	size_t n;
	size_t current;
	/* Calls, watches and others refer to endpoints, so none is freed before the client. There
	 * are only as many as the collective has had addresses, and one that returns is used
	 * again. */
	struct list former;
	bool slots[ETCD_ENDPOINTS_MAX]; /* used ones */
	unsigned files;			/* counts the changes of certificate files */
	unsigned changes;		/* counts the changes of the endpoints */
	struct loop_defer *left;	/* to end the waits at former endpoints */
	struct etcd_guard guard;
	struct list calls;
	struct list listeners;
	size_t n_calls;
	struct loop_timer *recheck;
	char *user, *password;
	unsigned passwords; /* counts the changes of the password */
	char *ca, *certificate, *key;
	bool builtin;
	char *identity_key;
	usec_t connect_timeout;
	struct err write_error; /* see etcd_write_error() */
	struct err watch_error; /* see etcd_watch_error() */
	struct etcd_refusals refusals;
	struct etcd_txn_size limit;
	etcd_notice_fn *notice;
	void *arg;
};

/* Embedded in an object that waits for an endpoint to become ready. list_del() ends the wait. */
struct etcd_waiter {
	struct list link;
	/* Called from the loop. rc 0, or a negative errno with the reason in endpoint->error. Must
	 * not free the client. */
	void (*ready)(int rc, void *arg);
	void *arg;
};

/* ---- client.c ---- */

/* One that is not in the list, such as any member's client URL. */
struct endpoint *etcd_endpoint_new(struct etcd *etcd, const char *url);
void etcd_endpoint_free(struct endpoint *endpoint);
/* False: calls must leave it. */
static inline bool etcd_endpoint_listed(const struct endpoint *endpoint)
{
	return endpoint->index != ENDPOINT_FORMER;
}

/* The endpoint for the next attempt, except those in the bit set `tried`: a working one, the
 * current one first; else the one whose failure is oldest. NULL: none is left. */
struct endpoint *etcd_pick(struct etcd *etcd, unsigned tried);
/* Reports the failure, and prefers others. */
void etcd_endpoint_failed(struct endpoint *endpoint, const struct etcd_error *error);
/* Call it when this endpoint was the first of several to answer. */
void etcd_endpoint_answered_first(struct endpoint *endpoint);
void etcd_endpoint_worked(struct endpoint *endpoint, const struct etcd_header *header);
/* Checks an answer's header. False: the answer must be ignored, and *ret_error has the reason. */
bool etcd_endpoint_judge(struct endpoint *endpoint, const struct etcd_header *header, int64_t known,
	struct etcd_error *ret_error);
/* Writes "URL: WHAT: WHY". `at` and `what` may be NULL. The URL is left out if `why` has it, as the texts of the transport do. */
void etcd_endpoint_text(
	char *ret, size_t size, const struct endpoint *at, const char *what, const char *why);
void etcd_error_set(struct etcd_error *error, enum etcd_error_kind kind, const char *fmt, ...)
	PRINTF_LIKE(3, 4);

struct etcd_http {
	const char *path; /* below /v3; with "//" first: outside of it, without the token */
	const char *body; /* NULL: GET */
	size_t body_len;
	usec_t timeout;
	usec_t connect_timeout; /* 0: the client's */
	size_t max_body;
	const char *pool;
	bool alone;	   /* the member may answer without a leader */
	bool once;	   /* never send it twice */
	bool certificates; /* as in struct http_options */
	int (*on_data)(const char *data, size_t len, void *arg);
	void (*on_done)(const struct http_response *response, void *arg);
	void *arg;
};
[[nodiscard]] int etcd_http_send(struct http_request **ret, struct endpoint *endpoint,
	const struct etcd_http *what, struct err *err);
/* True: the request failed before it was sent, and with certificate files that the client does not
 * use any more. `files`: etcd->files when it was sent. Send it again. */
bool etcd_http_outdated(
	const struct etcd *etcd, const struct http_response *response, unsigned files);
/* Returns false for a response with status 200; otherwise sets the error. */
bool etcd_http_failed(const struct http_response *response, struct etcd_error *ret);
/* True: the server is up, but speaks no HTTP/1.1 there, like a port of etcd that --listen-client-http-urls leaves to gRPC. */
bool etcd_http_met_grpc(const struct endpoint *endpoint, const struct http_response *response);

/* ---- session.c ---- */

void etcd_session_wait(struct endpoint *endpoint, struct etcd_waiter *waiter);
/* Call it for an endpoint that is silent while others answer: the endpoint is asked at once, and
 * fails if it does not answer. */
void etcd_session_check(struct endpoint *endpoint);
bool etcd_session_ready(const struct endpoint *endpoint);
/* True if a request may be sent without another check, provided that its answer shows which cluster
 * gave it. */
bool etcd_session_was_ready(const struct endpoint *endpoint);
/* The endpoint refused the token, or wants one after all. */
void etcd_session_token_refused(struct endpoint *endpoint);
/* The connection broke, so another process may answer next: the endpoint must show its identity
 * again. */
void etcd_session_broken(struct endpoint *endpoint);
/* Ends the waits at a former endpoint. */
void etcd_session_leave(struct endpoint *endpoint);

/* ---- call.c ---- */

/* The endpoint of the current attempt, as a bit; 0: none. */
unsigned etcd_call_endpoint(const struct etcd_call *call);
void etcd_calls_abort(struct etcd *etcd);
/* The endpoints are others now: calls that wait for their next attempt begin again. */
void etcd_calls_restart(struct etcd *etcd);

#endif
