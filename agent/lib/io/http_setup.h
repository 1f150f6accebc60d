/*
 * Sets the options of a libcurl handle from struct http_options. For http.c only.
 */
#ifndef IO_HTTP_SETUP_H
#define IO_HTTP_SETUP_H

#include <curl/curl.h>

#include "base/err.h"
#include "base/usec.h"

struct http_options;

struct http_url {
	char *endpoint; /* "https://host:port", as the URL has it */
	char *host;
	int port;
};
/* -EINVAL: not an http:// or https:// URL, or one with a user in it. */
int http_url_read(struct http_url *ret, const char *url, struct err *err) MUST_CHECK;
void http_url_done(struct http_url *url);

/* Sets all options except the timeouts, the addresses and the destination of the answer. Copies
 * the options; *ret_headers must outlive the transfer and belongs to the caller, also after a
 * failure. */
int http_setup(CURL *easy, const struct http_options *options, struct curl_slist **ret_headers,
	struct err *err) MUST_CHECK;
/* Sets the timeouts. 0: none, so pass at least 1 when the time is already over. */
int http_setup_times(
	CURL *easy, usec_t timeout, usec_t connect_timeout, struct err *err) MUST_CHECK;

#endif
