/*
 * HTTP/1.1 client requests over libcurl's multi interface, driven by the loop. No other module
 * knows libcurl.
 *
 * A request completes exactly once, from the loop, never inside a call: with the status and the
 * body, or with a negative errno and a text. After http_cancel() its callbacks are not called any
 * more. A streamed request (on_data is set) receives its body in pieces and completes when the body
 * ends.
 *
 * Sockets are close-on-exec and have TCP_NODELAY, TCP_USER_TIMEOUT 6 s and keepalive 3 s/1 s.
 * Requests that name the same `pool` share connections; different pools never do, so that a lease
 * keepalive does not wait behind a large answer.
 *
 * response.sent tells whether the server may have seen the request. It is false when the address
 * could not be resolved, the connection failed, or TLS failed before anything was sent: the request
 * was certainly not carried out. It is true otherwise: the outcome is unknown.
 *
 * A host name is looked up before the first request to it, never on the loop, and again for a
 * request that is `fresh`, unless that was done within the last second. If the look-up fails or is
 * slow, the addresses known from before are used. No request uses a connection to an address that
 * its host has left.
 */
#ifndef IO_HTTP_H
#define IO_HTTP_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"

struct loop;
struct http;
struct http_request;

#define HTTP_CERTIFICATES_MAX 8

struct http_tls {
	const char *ca;		 /* file; NULL: the system's */
	const char *certificate; /* file; NULL: none */
	const char *key;	 /* file; NULL: none */
	bool allow_tls12;	 /* even if the system's policy forbids it */
};

struct http_response {
	/* 0: the server answered; else negative errno: -ECONNREFUSED, -ETIMEDOUT, -EHOSTUNREACH,
	 * -ENOENT (unknown host name), -EPROTO (TLS; the text says whose certificate or file is
	 * wrong), -ECONNRESET, -EMSGSIZE (body above max_body), -ECANCELED, -EIO */
	int rc;
	bool sent;	  /* the server may have seen the request */
	const char *why;  /* text for rc != 0, names the endpoint */
	int status;	  /* HTTP status; 0: no response */
	const char *body; /* NUL-terminated; empty for a streamed request */
	size_t len;
	/* If the options ask for them: what the server has presented, in PEM, its own certificate first. */
	const char *certificates[HTTP_CERTIFICATES_MAX];
	size_t n_certificates;
};

struct http_options {
	const char *url;  /* http:// or https:// */
	const char *body; /* POST when not NULL, else GET; copied */
	size_t body_len;
	const char *const *headers; /* "Name: value", NULL-terminated; copied */
	usec_t timeout;		    /* for the whole request; 0: none (streams) */
	usec_t connect_timeout;	    /* resolving, connecting, TLS; 0: 10 s */
	size_t max_body;  /* limit of the body; of a stream: of the part not yet delivered */
	const char *pool; /* connection pool, a constant name; NULL: "main" */
	bool fresh;	  /* look the host name up again, because its address may have changed */
	/* Use a new connection. If an open one ends before the answer begins, libcurl sends the
	 * request again, though the server may have carried it out. */
	bool once;
	/* Return the certificates of the server, from a full handshake on a connection that is not kept. */
	bool certificates;
	const struct http_tls *tls; /* for https; NULL: system CA */
	/* Makes the request a stream. Consumes the whole piece; returns 0, or a negative errno to
	 * end the request with it. A stream that is faster than its consumer is paused. Called from
	 * the loop. */
	int (*on_data)(const char *data, size_t len, void *arg);
	void (*on_done)(const struct http_response *response, void *arg);
	void *arg;
};

[[nodiscard]] int http_new(struct http **ret, struct loop *loop, struct err *err);
/* Completes the requests under way with -ECANCELED first. */
void http_free(struct http *http);
[[nodiscard]] int http_send(struct http_request **ret, struct http *http,
	const struct http_options *options, struct err *err);
/* May be called inside the request's own callbacks, but not after on_done has returned: the request
 * is freed then. NULL is fine. */
void http_cancel(struct http_request *request);
/* Holds a stream: neither data nor the end is delivered until hold is false again. Meanwhile up to
 * max_body bytes wait here and the rest at the server. */
void http_hold(struct http_request *request, bool hold);
/* Closes idle connections and looks host names up again, so that changed certificate files and
 * addresses take effect. Requests under way keep their connection. */
void http_forget_connections(struct http *http);

#endif
