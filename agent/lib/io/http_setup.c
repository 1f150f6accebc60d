/*
 * Only options that every libcurl from 7.76 on knows are required. Nothing is taken from the
 * environment, and no proxy is used.
 */
#include "config.h"
#include "io/http_setup.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/http.h"

/* Not a folder, so libcurl finds no certificates in it. */
#define NO_FOLDER "/dev/null"

int http_url_read(struct http_url *ret, const char *url, struct err *err)
{
	const char *rest = text_after(url, "http://");
	CLEANUP(freep) char *address = NULL;
	bool tls = !rest;

	if (tls)
		rest = text_after(url, "https://");
	if (rest) {
		address = xstrndup(rest, strcspn(rest, "/?#"));
		ret->port = tls ? 443 : 80;
		if (!strchr(address, '@') && text_host_port(address, &ret->host, &ret->port) == 0) {
			ret->endpoint = xstrndup(url, (size_t)(rest - url) + strlen(address));
			return 0;
		}
	}
	return err_set(err, -EINVAL,
		"'%s' is not a URL (expected http://host:port/... or https://host:port/... "
		"without a user)",
		url);
}

void http_url_done(struct http_url *url)
{
	free(url->endpoint);
	free(url->host);
}

static int set_headers(struct curl_slist **ret, const char *const *headers)
{
	/* Without this header libcurl waits for "100 Continue" before it sends a large body. */
	static const char no_expect[] = "Expect:";

	*ret = curl_slist_append(NULL, no_expect);
	for (; *ret && headers && *headers; headers++) {
		struct curl_slist *longer = curl_slist_append(*ret, *headers);

		if (!longer)
			return -ENOMEM;
		*ret = longer;
	}
	return *ret ? 0 : -ENOMEM;
}

#define SET(option, value)                                                                         \
	do {                                                                                       \
		if (curl_easy_setopt(easy, option, value) != CURLE_OK)                             \
			return err_set(err, -EINVAL, "libcurl does not take %s", #option);         \
	} while (0)

static int set_tls(CURL *easy, const struct http_tls *tls, struct err *err)
{
	SET(CURLOPT_SSL_VERIFYPEER, 1L);
	SET(CURLOPT_SSL_VERIFYHOST, 2L);
	SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	if (tls && tls->ca) {
		/* libcurl trusts the certificates in its built-in folder besides those in the file.
		 * NULL stands for no folder in most versions, but for the built-in one from 8.21
		 * on. */
		SET(CURLOPT_CAINFO, tls->ca);
		SET(CURLOPT_CAPATH, NO_FOLDER);
#if LIBCURL_VERSION_NUM >= 0x075700
		/* A private CA is read again for each connection, so that a changed file takes
		 * effect; the system's long list is kept for a day. Older versions do not know the
		 * option and keep nothing. */
		(void)curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
#endif
	}
	if (tls && tls->certificate)
		SET(CURLOPT_SSLCERT, tls->certificate);
	if (tls && tls->key)
		SET(CURLOPT_SSLKEY, tls->key);
	return 0;
}

int http_setup(CURL *easy, const struct http_options *options, struct curl_slist **ret_headers,
	struct err *err)
{
	if (set_headers(ret_headers, options->headers) < 0)
		return err_set(err, -ENOMEM, "no memory for the headers");
	SET(CURLOPT_HTTPHEADER, *ret_headers);
	SET(CURLOPT_URL, options->url);
	SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	SET(CURLOPT_NOSIGNAL, 1L);
	SET(CURLOPT_PROXY, "");
	SET(CURLOPT_FOLLOWLOCATION, 0L);
	SET(CURLOPT_FRESH_CONNECT, options->once ? 1L : 0L);
	if (options->body) {
		SET(CURLOPT_POST, 1L);
		SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)options->body_len);
		SET(CURLOPT_COPYPOSTFIELDS, options->body);
	}
	return set_tls(easy, options->tls, err);
}

/* Rounded up, because 0 would mean "no timeout". */
static long in_ms(usec_t time)
{
	usec_t ms = usec_add(time, USEC_PER_MSEC - 1) / USEC_PER_MSEC;

	return (long)usec_min(ms, INT32_MAX);
}

int http_setup_times(CURL *easy, usec_t timeout, usec_t connect_timeout, struct err *err)
{
	SET(CURLOPT_TIMEOUT_MS, in_ms(timeout));
	SET(CURLOPT_CONNECTTIMEOUT_MS, in_ms(connect_timeout));
	return 0;
}

#undef SET
