/*
 * Translates libcurl's errors for the callers of http.h. For http.c only.
 */
#ifndef IO_HTTP_ERROR_H
#define IO_HTTP_ERROR_H

#include <curl/curl.h>

#include "base/err.h"
#include "base/usec.h"

struct http_tls;

/* Returns the negative errno for a transfer that ended with `code` (not CURLE_OK) and sets a text
 * that names the endpoint. detail: the contents of libcurl's error buffer. */
int http_explain(CURL *easy, CURLcode code, const char *detail, const char *endpoint,
	const struct http_tls *tls, struct err *err);
/* The same for a host without an address. why: the reason of the failed look-up; NULL: the look-up
 * has not answered. */
int http_explain_unknown(const char *why, usec_t waited, const char *endpoint, struct err *err);
/* True once a byte of the request has been handed to the network. */
bool http_was_sent(CURL *easy);

#endif
