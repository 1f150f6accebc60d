/*
 * A request first waits for the addresses of its host, if they have to be looked up (http_hosts.h).
 * Then it becomes an easy handle of libcurl in one of the pools (http_pool.h). libcurl's write
 * callback only appends to the request's body, up to max_body, and puts the request on the `ready`
 * list; a stream that has reached max_body is paused. A deferred call collects the requests that
 * libcurl has finished and calls the users: data of streams first, then the completion. So users
 * are never called from inside libcurl or http_send(), and may cancel, send and free whatever they
 * like.
 *
 * What can go wrong:
 * - A user cancels the request, or frees the whole http, in the request's own callback. `busy` and
 *   `draining` postpone the release until the callback has returned.
 * - libcurl sends a request a second time when a connection that it had kept turns out to be dead.
 *   That is harmless, because every write is conditional on the revision that it is based on
 *   (docs/internals/decisions.md, rule R1).
 */
#include "config.h"
#include "io/http.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "base/usec.h"
#include "io/http_error.h"
#include "io/http_hosts.h"
#include "io/http_pool.h"
#include "io/loop.h"
#include "io/tls.h"

#define DEFAULT_CONNECT_TIMEOUT (10 * USEC_PER_SEC)
/* How long a request waits for a fresh address when an older one is known. */
#define FRESH_ADDRESS_TIMEOUT (250 * USEC_PER_MSEC)

struct http {
	struct loop *loop;
	struct loop_defer *drain;
	struct http_hosts *hosts;
	struct list pools;
	struct list requests; /* all that have not completed */
	struct list ready;    /* those with data or a completion to deliver */
	struct list turn;     /* those of `ready` that are delivered in this round */
	bool draining;
	bool freed;
};

struct http_request {
	struct http *http;
	struct list link;  /* http->requests */
	struct list ready; /* http->ready or http->turn */
	char *endpoint;	   /* "https://host:port", as the URL has it */
	usec_t begun_at, timeout, connect_timeout;

	/* used until libcurl has the request */
	struct http_host *host; /* NULL: the URL has an address */
	struct http_host_waiter waiter;
	struct loop_timer *address_timer; /* NULL: it does not wait for the host's addresses */
	bool address_timed_out;		  /* the addresses did not arrive in time */
	char *pool_name;		  /* NULL once libcurl has the request */

	struct http_pool *pool; /* NULL before, and after request_detach() */
	CURL *easy;
	struct curl_slist *headers;
	struct curl_slist *addresses;
	char error[CURL_ERROR_SIZE];
	char *ca, *certificate, *key;
	struct buf body;
	bool paused;	/* libcurl waits until the body has been delivered */
	bool held;	/* http_hold() */
	bool too_large; /* the body exceeds max_body */
	bool done;	/* libcurl has finished, with `code` */
	CURLcode code;
	bool over;     /* completed or cancelled */
	unsigned busy; /* calls of the user's callbacks that have not returned */
	int (*on_data)(const char *data, size_t len, void *arg);
	void (*on_done)(const struct http_response *response, void *arg);
	void *arg;
};

/* ---- libcurl's options ---- */

/*
 * Sets the options of a libcurl handle from struct http_options.
 *
 * Only options that every libcurl from 7.76 on knows are required. Nothing is taken from the
 * environment, and no proxy is used.
 */

/* Not a folder, so libcurl finds no certificates in it. */
#define NO_FOLDER "/dev/null"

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
			return err_set(err, -EINVAL, "cannot set libcurl option %s", #option);     \
	} while (0)

/* libcurl replaces the minimum of the system's policy by its own. OpenSSL reads the policy once for a process. */
static long min_tls_version(const struct http_tls *tls)
{
	static long policy;

	if (tls && tls->allow_tls12)
		return CURL_SSLVERSION_TLSv1_2;
	if (!policy)
		policy = tls_policy_needs_tls13() ? CURL_SSLVERSION_TLSv1_3
						  : CURL_SSLVERSION_TLSv1_2;
	return policy;
}

static int set_tls(CURL *easy, const struct http_tls *tls, struct err *err)
{
	SET(CURLOPT_SSL_VERIFYPEER, 1L);
	SET(CURLOPT_SSL_VERIFYHOST, 2L);
	SET(CURLOPT_SSLVERSION, min_tls_version(tls));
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
	if (tls && tls->certificate) {
		SET(CURLOPT_SSLCERT, tls->certificate);
		/* libcurl finds a session by the certificate's path. A resumed one would present the
		 * certificate that was there before, which may be revoked or have expired. */
		SET(CURLOPT_SSL_SESSIONID_CACHE, 0L);
	}
	if (tls && tls->key)
		SET(CURLOPT_SSLKEY, tls->key);
	return 0;
}

/* Sets all options except the timeouts, the addresses and the destination of the answer. Copies
 * the options; *ret_headers must outlive the transfer and belongs to the caller, also after a
 * failure. */
[[nodiscard]] static int http_setup(CURL *easy, const struct http_options *options,
	struct curl_slist **ret_headers, struct err *err)
{
	if (set_headers(ret_headers, options->headers) < 0)
		return err_set(err, -ENOMEM, "out of memory for the headers");
	SET(CURLOPT_HTTPHEADER, *ret_headers);
	SET(CURLOPT_URL, options->url);
	SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	SET(CURLOPT_NOSIGNAL, 1L);
	SET(CURLOPT_PROXY, "");
	SET(CURLOPT_FOLLOWLOCATION, 0L);
	SET(CURLOPT_FRESH_CONNECT, options->once ? 1L : 0L);
	if (options->certificates) {
		SET(CURLOPT_CERTINFO, 1L);
		SET(CURLOPT_FRESH_CONNECT, 1L);
		SET(CURLOPT_FORBID_REUSE, 1L);
		SET(CURLOPT_SSL_SESSIONID_CACHE, 0L);
	}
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

/* Sets the timeouts. 0: none, so pass at least 1 when the time is already over. */
[[nodiscard]] static int http_setup_times(
	CURL *easy, usec_t timeout, usec_t connect_timeout, struct err *err)
{
	SET(CURLOPT_TIMEOUT_MS, in_ms(timeout));
	SET(CURLOPT_CONNECTTIMEOUT_MS, in_ms(connect_timeout));
	return 0;
}

#undef SET

/* ---- requests ---- */

static void request_destroy(struct http_request *r)
{
	if (r->easy)
		curl_easy_cleanup(r->easy);
	curl_slist_free_all(r->headers);
	curl_slist_free_all(r->addresses);
	loop_timer_free(r->address_timer);
	buf_done(&r->body);
	free(r->endpoint);
	free(r->pool_name);
	free(r->ca);
	free(r->certificate);
	free(r->key);
	free(r);
}

/* Removes the request from libcurl and from all lists. A retired pool is freed with its last
 * request. */
static void request_detach(struct http_request *r)
{
	struct http_pool *pool = TAKE(r->pool);

	list_del(&r->link);
	list_del(&r->ready);
	list_del(&r->waiter.link);
	loop_timer_free(TAKE(r->address_timer));
	if (!pool)
		return;
	http_pool_remove(pool, r->easy);
	if (pool->retired && !pool->requests)
		http_pool_free(pool);
}

static void request_leave(struct http_request *r)
{
	r->busy--;
	if (r->over && !r->busy)
		request_destroy(r);
}

/* The only place where a request completes, unless it was cancelled. */
static void request_end(struct http_request *r, struct http_response *response)
{
	long status = 0;

	if (curl_easy_getinfo(r->easy, CURLINFO_RESPONSE_CODE, &status) == CURLE_OK)
		response->status = (int)status;
	response->sent = r->pool && http_was_sent(r->easy);
	response->body = r->on_data ? "" : buf_cstr(&r->body);
	response->len = r->on_data ? 0 : r->body.len;
	request_detach(r);
	r->over = true;
	r->busy++;
	r->on_done(response, r->arg);
	request_leave(r);
}

static void request_fail(struct http_request *r, int rc, const char *why)
{
	struct http_response response = {.rc = rc, .why = why};

	request_end(r, &response);
}

/* When the last known address does not answer and the name cannot be looked up, the error text
 * gives both reasons. */
static void explain_old_address(const struct http_request *r, struct err *err)
{
	struct err said = *err;

	if (r->host && *http_host_failure(r->host) && !http_was_sent(r->easy))
		err_set(err, 0, "%s (the last known address; the host name cannot be resolved: %s)",
			said.text, http_host_failure(r->host));
}

/* The strings belong to the handle, which outlives the user's callback. */
static void request_add_certificates(const struct http_request *r, struct http_response *response)
{
	struct curl_certinfo *chain = NULL;

	if (curl_easy_getinfo(r->easy, CURLINFO_CERTINFO, &chain) != CURLE_OK || !chain)
		return;
	for (int i = 0; i < chain->num_of_certs; i++) {
		for (const struct curl_slist *field = chain->certinfo[i]; field;
			field = field->next) {
			const char *pem = text_after(field->data, "Cert:");

			if (pem && response->n_certificates < HTTP_CERTIFICATES_MAX)
				response->certificates[response->n_certificates++] = pem;
		}
	}
}

static void request_finish(struct http_request *r)
{
	const struct http_tls tls = {.ca = r->ca, .certificate = r->certificate, .key = r->key};
	struct http_response response = {0};
	struct err err = {0};

	if (r->too_large)
		response.rc = err_set(&err, -EMSGSIZE,
			"the response from %s is larger than %zu bytes", r->endpoint, r->body.max);
	else if (r->code != CURLE_OK)
		response.rc = http_explain(r->easy, r->code, r->error, r->endpoint, &tls, &err);
	if (response.rc < 0)
		explain_old_address(r, &err);
	else
		request_add_certificates(r, &response);
	response.why = err.text;
	request_end(r, &response);
}

/* Delivers the received part of a stream. False: the request is over. */
static bool request_deliver(struct http_request *r)
{
	struct err err = {0};
	int rc;

	r->busy++;
	rc = r->on_data(buf_cstr(&r->body), r->body.len, r->arg);
	buf_reset(&r->body);
	if (r->over) {
		request_leave(r);
		return false;
	}
	r->busy--;
	if (rc < 0) {
		err_errno(&err, rc, "the stream from %s was aborted", r->endpoint);
		request_fail(r, rc, err.text);
		return false;
	}
	return true;
}

/* Hands the request over to libcurl, with the time that the look-up has left. */
static int request_launch(struct http_request *r, struct err *err)
{
	CLEANUP(freep) char *pool_name = TAKE(r->pool_name);
	struct http *http = r->http;
	usec_t waited = loop_now(http->loop) - r->begun_at;
	struct http_pool *pool;
	int rc;

	r->addresses = r->host ? http_host_addresses(r->host) : NULL;
	if (curl_easy_setopt(r->easy, CURLOPT_RESOLVE, r->addresses) != CURLE_OK)
		return err_set(err, -EIO, "cannot pass the resolved addresses to libcurl");
	rc = http_setup_times(r->easy, r->timeout ? usec_max(r->timeout - waited, 1) : 0,
		usec_max(r->connect_timeout - waited, 1), err);
	if (rc == 0)
		rc = http_pool_get(&pool, &http->pools, http->loop, pool_name, http->drain, err);
	if (rc == 0)
		rc = http_pool_add(pool, r->easy, err);
	if (rc == 0)
		r->pool = pool;
	return rc;
}

/* The wait for addresses is over: the host has a new address, an old one, or none. */
static void request_resolved(struct http_request *r)
{
	struct err err = {0};
	int rc;

	if (http_host_known(r->host))
		rc = request_launch(r, &err);
	else
		rc = http_explain_unknown(r->address_timed_out ? NULL : http_host_failure(r->host),
			loop_now(r->http->loop) - r->begun_at, r->endpoint, &err);
	if (rc < 0)
		request_fail(r, rc, err.text);
}

static void request_proceed(struct http_request *r)
{
	if (r->pool_name) {
		if (!r->address_timer)
			request_resolved(r);
		return;
	}
	if (r->held)
		return;
	if (r->on_data && r->body.len && !request_deliver(r))
		return;
	if (r->done) {
		request_finish(r);
	} else if (r->paused) {
		/* libcurl appends the data that it held back during this call; the next round
		 * delivers it */
		r->paused = false;
		(void)curl_easy_pause(r->easy, CURLPAUSE_CONT);
	}
}

static void request_make_ready(struct http_request *r)
{
	if (!list_linked(&r->ready))
		list_add_tail(&r->http->ready, &r->ready);
	loop_defer_schedule(r->http->drain);
}

static void request_on_addresses(void *arg)
{
	struct http_request *r = arg;

	loop_timer_free(TAKE(r->address_timer));
	request_make_ready(r);
}

static void request_on_address_timeout(void *arg)
{
	struct http_request *r = arg;

	list_del(&r->waiter.link);
	r->address_timed_out = true;
	request_on_addresses(r);
}

static void http_on_host_moved(void *arg)
{
	struct http *http = arg;

	http_pools_retire(&http->pools);
}

static void http_collect(struct http *http)
{
	struct http_request *r;
	struct http_pool *pool;
	CURLcode code;
	CURL *easy;

	list_foreach (pool, &http->pools, link) {
		while ((easy = http_pool_next_done(pool, &code))) {
			if (curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&r) != CURLE_OK)
				abort();
			r->done = true;
			r->code = code;
			request_make_ready(r);
		}
	}
}

static void http_destroy(struct http *http)
{
	free(http);
	curl_global_cleanup();
}

static void http_on_drain(void *arg)
{
	struct http *http = arg;
	struct http_request *r;

	http->draining = true;
	http_collect(http);
	while ((r = list_first(&http->ready, struct http_request, ready))) {
		list_del(&r->ready);
		list_add_tail(&http->turn, &r->ready);
	}
	while (!http->freed && (r = list_first(&http->turn, struct http_request, ready))) {
		list_del(&r->ready);
		request_proceed(r);
	}
	http->draining = false;
	if (http->freed)
		http_destroy(http);
	else if (!list_empty(&http->ready))
		loop_defer_schedule(http->drain);
}

/* libcurl's write callback. */
static size_t http_on_body(char *data, size_t size, size_t count, void *arg)
{
	struct http_request *r = arg;
	size_t len = size * count;

	if (buf_add(&r->body, data, len) == 0) {
		if (r->on_data)
			request_make_ready(r);
		return len;
	}
	if (r->on_data && r->body.len) {
		r->paused = true;
		request_make_ready(r);
		return CURL_WRITEFUNC_PAUSE;
	}
	r->too_large = true;
	return 0;
}

int http_new(struct http **ret, struct loop *loop, struct err *err)
{
	struct http *http;

	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return err_set(err, -EIO, "cannot set up libcurl");
	http = xcalloc(1, sizeof(*http));
	http->loop = loop;
	list_init(&http->pools);
	list_init(&http->requests);
	list_init(&http->ready);
	list_init(&http->turn);
	http->drain = loop_defer_new(loop, http_on_drain, http);
	http->hosts = http_hosts_new(loop, http_on_host_moved, http);
	*ret = http;
	return 0;
}

void http_free(struct http *http)
{
	struct http_request *r;
	struct http_pool *pool;

	if (!http || http->freed)
		return;
	http->freed = true;
	while ((r = list_first(&http->requests, struct http_request, link)))
		request_fail(r, -ECANCELED, "cancelled");
	while ((pool = list_first(&http->pools, struct http_pool, link)))
		http_pool_free(pool);
	http_hosts_free(http->hosts);
	loop_defer_free(http->drain);
	if (!http->draining)
		http_destroy(http);
}

void http_forget_connections(struct http *http)
{
	http_hosts_expire(http->hosts);
	http_pools_retire(&http->pools);
}

static bool is_address(const char *host)
{
	struct in_addr v4;

	return strchr(host, ':') || inet_pton(AF_INET, host, &v4) == 1;
}

/* Starts a look-up if the host is due for one; the request then waits for the addresses. */
static int request_look_up(struct http_request *r, bool fresh, struct err *err)
{
	bool known = http_host_known(r->host);
	usec_t wait = r->connect_timeout;
	int rc;

	if (!http_host_due(r->host, fresh))
		return 0;
	r->waiter.fn = request_on_addresses;
	r->waiter.arg = r;
	rc = http_host_look_up(r->host, &r->waiter, err);
	if (rc < 0)
		return known ? 0 : rc;
	if (r->timeout)
		wait = usec_min(wait, r->timeout);
	if (known)
		wait = usec_min(wait, FRESH_ADDRESS_TIMEOUT);
	r->address_timer =
		loop_timer_new(r->http->loop, "http addresses", request_on_address_timeout, r);
	loop_timer_after(r->address_timer, wait);
	return 0;
}

static int request_setup(
	struct http_request *r, const struct http_options *options, struct err *err)
{
	r->easy = curl_easy_init();
	if (!r->easy || curl_easy_setopt(r->easy, CURLOPT_PRIVATE, r) != CURLE_OK ||
		curl_easy_setopt(r->easy, CURLOPT_ERRORBUFFER, r->error) != CURLE_OK ||
		curl_easy_setopt(r->easy, CURLOPT_WRITEFUNCTION, http_on_body) != CURLE_OK ||
		curl_easy_setopt(r->easy, CURLOPT_WRITEDATA, r) != CURLE_OK)
		return err_set(err, -ENOMEM, "out of memory");
	return http_setup(r->easy, options, &r->headers, err);
}

static int request_start(
	struct http_request *r, const struct http_options *options, struct err *err)
{
	struct http *http = r->http;
	struct url url;
	int rc = url_parse(&url, options->url);

	if (rc < 0)
		return err_set(err, rc,
			"'%s' is not a URL (expected http://host:port/... or https://host:port/... "
			"without a user)",
			options->url);
	r->endpoint = xstrndup(options->url, url.origin_len);
	r->pool_name = xstrdup(options->pool ? options->pool : "main");
	rc = request_setup(r, options, err);
	if (rc == 0 && !is_address(url.host)) {
		r->host = http_host_get(http->hosts, url.host, url.port);
		rc = request_look_up(r, options->fresh, err);
	}
	if (rc == 0 && !r->address_timer)
		rc = request_launch(r, err);
	if (rc < 0)
		return err_wrap(err, rc, "cannot send a request to %s", r->endpoint);
	list_add_tail(&http->requests, &r->link);
	return 0;
}

int http_send(struct http_request **ret, struct http *http, const struct http_options *options,
	struct err *err)
{
	struct http_request *r;
	int rc;

	if (http->freed)
		return err_set(err, -ECANCELED, "the HTTP client is being closed");
	r = xcalloc(1, sizeof(*r));
	r->http = http;
	list_init(&r->link);
	list_init(&r->ready);
	list_init(&r->waiter.link);
	r->begun_at = loop_now(http->loop);
	r->timeout = options->timeout;
	r->connect_timeout =
		options->connect_timeout ? options->connect_timeout : DEFAULT_CONNECT_TIMEOUT;
	r->on_data = options->on_data;
	r->on_done = options->on_done;
	r->arg = options->arg;
	buf_init(&r->body, options->max_body);
	if (r->on_data && r->body.max < CURL_MAX_WRITE_SIZE)
		r->body.max = CURL_MAX_WRITE_SIZE; /* the largest piece that libcurl delivers */
	if (options->tls) {
		r->ca = xstrdup_null(options->tls->ca);
		r->certificate = xstrdup_null(options->tls->certificate);
		r->key = xstrdup_null(options->tls->key);
	}
	rc = request_start(r, options, err);
	if (rc < 0) {
		request_detach(r);
		request_destroy(r);
		return rc;
	}
	*ret = r;
	return 0;
}

void http_hold(struct http_request *r, bool hold)
{
	if (r->held && !hold)
		request_make_ready(r);
	r->held = hold;
}

void http_cancel(struct http_request *r)
{
	if (!r || r->over)
		return;
	r->over = true;
	request_detach(r);
	if (!r->busy)
		request_destroy(r);
}
