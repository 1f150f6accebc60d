/*
 * struct httpd: a read-only HTTP server on libevent's evhttp. It answers GET, HEAD, and OPTIONS like GET; one request
 * for each connection.
 *
 * Clients can't hold up the agent or each other:
 *  - Answers are made at the loop's low priority.
 *  - A connection is closed after HTTPD_TIMEOUT, however slowly its client sends or reads.
 *  - A connection beyond HTTPD_CONNECTIONS_MAX replaces the oldest one, so idle ones don't lock out a health check.
 *  - A request with a longer header or body than allowed gets 400 or 413.
 */
#ifndef IO_HTTPD_H
#define IO_HTTPD_H

#include "base/buf.h"
#include "base/err.h"
#include "base/usec.h"

#define HTTPD_CONNECTIONS_MAX 64
#define HTTPD_TIMEOUT	      (10 * USEC_PER_SEC)
#define HTTPD_HEADER_MAX      16384 /* bytes; a proxy may pass on large cookies */
#define HTTPD_BODY_MAX	      1024  /* bytes of a request; they are ignored */
#define HTTPD_ANSWER_MAX      ((size_t)4 << 20)

struct httpd;
struct loop;

/* The strings are not copied, and must outlive the server. */
struct httpd_answer {
	int status;	    /* preset: 200 */
	const char *type;   /* preset: plain text */
	const char *policy; /* Content-Security-Policy; preset: nothing is allowed */
	struct buf body;
};

/* path is without the query, and not decoded. An error becomes the status 500. */
typedef int httpd_answer_fn(const char *path, struct httpd_answer *answer, void *arg);

/* where: "192.0.2.1:80" or "[2001:db8::1]:80". After an error the text says why, but not where. */
[[nodiscard]] int httpd_new(struct httpd **ret, struct loop *loop, const char *where,
	httpd_answer_fn *fn, void *arg, struct err *err);
/* Closes all connections. Not from fn. NULL is fine. */
void httpd_free(struct httpd *httpd);

#endif
