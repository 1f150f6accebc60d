/*
 * The client's endpoints: which one is next, their states, and the notices about them.
 */
#include "config.h"
#include "etcd/client.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "etcd/client_private.h"
#include "io/loop.h"

#define NOTICE_MAX		2048
#define DEFAULT_CONNECT_TIMEOUT USEC_PER_SEC
/* How often endpoints that do not work are checked when no call does. */
#define RECHECK_PERIOD (30 * USEC_PER_SEC)
/* An endpoint that answers within this time is as good as before. */
#define FAST	(250 * USEC_PER_MSEC)
#define URL_MAX 512
/* The compares that a batch has besides those of its items. */
#define FENCE_ENTRIES 6
static_assert(FENCE_ENTRIES < ETCD_LIMIT_ENTRIES_MIN, "a batch has to hold an item");

/* Calls the notice function with the text, prefixed with the endpoint's URL. */
static void PRINTF_LIKE(5, 6) client_notify(struct endpoint *endpoint, enum etcd_notice_kind kind,
	int64_t from, int64_t to, const char *fmt, ...)
{
	struct etcd *etcd = endpoint->etcd;
	struct etcd_notice notice = {.kind = kind, .from = from, .to = to};
	CLEANUP(freep) char *text = NULL;
	char whole[NOTICE_MAX];
	struct etcd_listener *listener;
	va_list ap;

	list_foreach (listener, &etcd->listeners, link)
		listener->fn(kind, endpoint, listener->arg);
	/* a former endpoint is nobody's concern, but what it shows of the store is */
	if (!etcd->notice ||
		(!etcd_endpoint_listed(endpoint) && kind != ETCD_NOTICE_REVISION_BACK &&
			kind != ETCD_NOTICE_TERM_BACK))
		return;
	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	etcd_endpoint_text(whole, sizeof(whole), endpoint, NULL, text);
	notice.endpoint = endpoint->slot;
	notice.text = whole;
	etcd->notice(&notice, etcd->arg);
}

void etcd_endpoint_text(
	char *ret, size_t size, const struct endpoint *at, const char *what, const char *why)
{
	const char *url = at && !strstr(why, at->url) ? at->url : "";

	snprintf(ret, size, "%s%s%s%s%s", url, *url ? ": " : "", what ? what : "", what ? ": " : "",
		why);
}

void etcd_error_set(struct etcd_error *error, enum etcd_error_kind kind, const char *fmt, ...)
{
	va_list ap;

	error->kind = kind;
	va_start(ap, fmt);
	vsnprintf(error->text, sizeof(error->text), fmt, ap);
	va_end(ap);
	text_drop_partial_char(error->text);
}

struct endpoint *etcd_pick(struct etcd *etcd, unsigned tried)
{
	struct endpoint *worst = NULL;

	for (size_t i = 0; i < etcd->n; i++) {
		size_t index = (etcd->current + i) % etcd->n;
		struct endpoint *endpoint = etcd->endpoints[index];

		if (tried & 1U << index || endpoint->state == ENDPOINT_FOREIGN)
			continue;
		if (endpoint->state != ENDPOINT_BAD) {
			etcd->current = index;
			return endpoint;
		}
		if (!worst || endpoint->failed_at < worst->failed_at)
			worst = endpoint;
	}
	if (worst)
		etcd->current = worst->index;
	return worst;
}

void etcd_endpoint_failed(struct endpoint *endpoint, const struct etcd_error *error)
{
	struct etcd *etcd = endpoint->etcd;
	bool first = endpoint->state == ENDPOINT_GOOD || endpoint->state == ENDPOINT_NEW;

	endpoint->failures++;
	endpoint->error = *error;
	endpoint->failed_at = loop_now(etcd->loop);
	if (endpoint->state != ENDPOINT_FOREIGN)
		endpoint->state = ENDPOINT_BAD;
	if (loop_timer_due(etcd->recheck) == USEC_NEVER)
		loop_timer_after(etcd->recheck, RECHECK_PERIOD);
	if (first)
		client_notify(endpoint, ETCD_NOTICE_BAD, 0, 0, "%s", error->text);
}

void etcd_endpoint_answered_first(struct endpoint *endpoint)
{
	struct etcd *etcd = endpoint->etcd;

	if (!etcd_endpoint_listed(endpoint))
		return;
	etcd->current = endpoint->index;
	if (etcd->current > 0 && loop_timer_due(etcd->recheck) == USEC_NEVER)
		loop_timer_after(etcd->recheck, RECHECK_PERIOD);
}

void etcd_endpoint_worked(struct endpoint *endpoint, const struct etcd_header *header)
{
	bool again = endpoint->state == ENDPOINT_BAD || endpoint->state == ENDPOINT_FOREIGN;
	struct etcd *etcd = endpoint->etcd;
	usec_t now = loop_now(etcd->loop);
	bool fast = endpoint->asked_at && now - endpoint->asked_at < FAST;

	endpoint->header = *header;
	endpoint->confirmed_at = now;
	endpoint->breaks = 0;
	endpoint->asked_at = 0;
	endpoint->state = ENDPOINT_GOOD;
	/* This endpoint comes before the one that replaced it. */
	if (again || fast)
		etcd->current = MIN(etcd->current, endpoint->index);
	if (again)
		client_notify(endpoint, ETCD_NOTICE_GOOD, 0, 0, "is working again");
}

static void client_reject_foreign(
	struct endpoint *endpoint, const struct etcd_header *header, struct etcd_error *error)
{
	struct etcd *etcd = endpoint->etcd;
	bool first = endpoint->state != ENDPOINT_FOREIGN;

	etcd_error_set(error, ETCD_ERROR_FOREIGN,
		"belongs to the etcd cluster %" PRIx64 ", not to %" PRIx64
		": etcd.endpoints is wrong, or etcd was recreated",
		header->cluster_id, etcd->guard.cluster_id);
	endpoint->header = *header;
	endpoint->identified = false;
	endpoint->state = ENDPOINT_FOREIGN;
	if (first)
		client_notify(endpoint, ETCD_NOTICE_FOREIGN, 0, 0, "%s", error->text);
}

bool etcd_endpoint_judge(struct endpoint *endpoint, const struct etcd_header *header, int64_t known,
	struct etcd_error *ret_error)
{
	struct etcd_guard *guard = &endpoint->etcd->guard;
	int64_t before = guard->revision;
	uint64_t term = guard->term;

	switch (etcd_guard_judge(guard, header, known, loop_now(endpoint->etcd->loop))) {
	case ETCD_GUARD_GOOD:
		return true;
	case ETCD_GUARD_STALE:
		etcd_error_set(ret_error, ETCD_ERROR_STALE,
			"answered with raft term %" PRIu64 " after %" PRIu64
			" was seen: this endpoint lags behind",
			header->raft_term, term);
		return false;
	case ETCD_GUARD_FOREIGN:
		client_reject_foreign(endpoint, header, ret_error);
		return false;
	case ETCD_GUARD_REVISION_BACK:
		client_notify(endpoint, ETCD_NOTICE_REVISION_BACK, before, header->revision,
			"etcd's revision went back from %" PRId64 " to %" PRId64
			": it was restored from a backup",
			before, header->revision);
		return true;
	case ETCD_GUARD_TERM_BACK:
		client_notify(endpoint, ETCD_NOTICE_TERM_BACK, before, header->revision,
			"etcd's raft term went back from %" PRIu64 " to %" PRIu64
			": it was restored from a backup",
			term, header->raft_term);
		return true;
	}
	return true;
}

int etcd_http_send(struct http_request **ret, struct endpoint *endpoint,
	const struct etcd_http *what, struct err *err)
{
	struct etcd *etcd = endpoint->etcd;
	const struct http_tls tls = {.ca = etcd->ca,
		.certificate = etcd->certificate,
		.key = etcd->key,
		.allow_tls12 = etcd->builtin};
	CLEANUP(freep) char *url = NULL;
	CLEANUP(secret_freep) char *authorization = NULL;
	const char *headers[4] = {NULL};
	size_t n = 0;
	bool bare = text_starts(what->path, "//");
	struct http_options options = {
		.body = what->body,
		.body_len = what->body_len,
		.headers = headers,
		.timeout = what->timeout,
		.connect_timeout =
			what->connect_timeout ? what->connect_timeout : etcd->connect_timeout,
		.max_body = what->max_body,
		.pool = what->pool,
		.fresh = endpoint->state == ENDPOINT_BAD || endpoint->state == ENDPOINT_FOREIGN,
		.once = what->once,
		.certificates = what->certificates,
		.tls = &tls,
		.on_data = what->on_data,
		.on_done = what->on_done,
		.arg = what->arg,
	};

	if (bare)
		url = xasprintf("%s%s", endpoint->url, what->path + 1);
	else
		url = xasprintf("%s/v3%s", endpoint->url, what->path);
	options.url = url;
	if (what->body)
		headers[n++] = "Content-Type: application/json";
	if (!what->alone)
		headers[n++] = "Grpc-Metadata-hasleader: true";
	if (endpoint->token && !bare) {
		authorization = xasprintf("Authorization: %s", endpoint->token);
		headers[n++] = authorization;
	}
	endpoint->requests++;
	return http_send(ret, etcd->http, &options, err);
}

bool etcd_http_outdated(
	const struct etcd *etcd, const struct http_response *response, unsigned files)
{
	return response->rc < 0 && !response->sent && files != etcd->files;
}

bool etcd_http_met_grpc(const struct endpoint *endpoint, const struct http_response *response)
{
	/* gRPC begins with a frame of HTTP/2, or closes the connection after a TLS handshake that has not chosen HTTP/2. Without
	 * TLS, a closed connection may as well be that of a proxy before a dead server. */
	if (response->rc == -ECONNRESET)
		return response->sent && text_starts(endpoint->url, "https://");
	return response->rc == -EIO && response->sent;
}

bool etcd_http_failed(const struct http_response *response, struct etcd_error *ret)
{
	if (response->rc == -EMSGSIZE)
		etcd_error_set(ret, ETCD_ERROR_ANSWER_TOO_LARGE, "%s", response->why);
	else if (response->rc < 0)
		etcd_error_set(ret, ETCD_ERROR_TRANSPORT, "%s", response->why);
	else if (response->status != 200)
		etcd_decode_error(ret, response->status, response->body, response->len);
	else
		return false;
	return true;
}

/* Checks the endpoints that do not work, and those before the current one, which were slow: no call
 * goes to them. */
static void client_on_recheck(void *arg)
{
	struct etcd *etcd = arg;
	bool again = false;

	for (size_t i = 0; i < etcd->n; i++) {
		struct endpoint *endpoint = etcd->endpoints[i];

		if (i >= etcd->current && endpoint->state != ENDPOINT_BAD &&
			endpoint->state != ENDPOINT_FOREIGN)
			continue;
		again = true;
		endpoint->asked_at = loop_now(etcd->loop);
		etcd_session_check(endpoint);
	}
	if (again)
		loop_timer_after(etcd->recheck, RECHECK_PERIOD);
}

static struct endpoint *find_former_in_use(const struct etcd *etcd)
{
	struct endpoint *endpoint;

	list_foreach (endpoint, &etcd->former, link) {
		if (endpoint->request || !list_empty(&endpoint->waiters))
			return endpoint;
	}
	return NULL;
}

static void client_on_left(void *arg)
{
	struct etcd *etcd = arg;
	struct endpoint *endpoint;

	while ((endpoint = find_former_in_use(etcd)))
		etcd_session_leave(endpoint);
}

static int client_check_url(const char *url, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct url parsed;

	if (strlen(url) < URL_MAX && url_parse(&parsed, url) == 0 &&
		(!url[parsed.origin_len] || text_eq(url + parsed.origin_len, "/")))
		return 0;
	return err_set(err, -EINVAL,
		"'%s' is not an etcd endpoint (expected http://host:port or https://host:port)",
		text_printable(url, strlen(url), shown));
}

/* -EINVAL: the text names the endpoint that is not a URL. */
static int etcd_check_endpoints(const struct etcd_config *config, struct err *err)
{
	int rc = 0;

	if (!config->n_endpoints || config->n_endpoints > ETCD_ENDPOINTS_MAX)
		return err_set(err, -EINVAL, "expected 1 to %d etcd endpoints, got %zu",
			ETCD_ENDPOINTS_MAX, config->n_endpoints);
	for (size_t i = 0; i < config->n_endpoints && rc == 0; i++)
		rc = client_check_url(config->endpoints[i], err);
	return rc;
}

static bool etcd_endpoint_is_at(const struct endpoint *endpoint, const char *url)
{
	const char *rest = text_after(url, endpoint->url);

	return rest && (!*rest || text_eq(rest, "/"));
}

struct endpoint *etcd_endpoint_new(struct etcd *etcd, const char *url)
{
	struct endpoint *endpoint = xcalloc(1, sizeof(*endpoint));
	size_t len = strlen(url);

	if (url[len - 1] == '/')
		len--;
	endpoint->etcd = etcd;
	endpoint->index = ENDPOINT_FORMER;
	endpoint->url = xstrndup(url, len);
	list_init(&endpoint->waiters);
	return endpoint;
}

void etcd_endpoint_free(struct endpoint *endpoint)
{
	if (!endpoint)
		return;
	http_cancel(endpoint->request);
	http_cancel(endpoint->certificate.request);
	secret_free(endpoint->token);
	free(endpoint->url);
	free(endpoint);
}

/* A former endpoint may be another member or version by now. */
static struct endpoint *endpoint_return(struct etcd *etcd, const char *url)
{
	struct endpoint *endpoint;

	list_foreach (endpoint, &etcd->former, link) {
		if (!etcd_endpoint_is_at(endpoint, url))
			continue;
		list_del(&endpoint->link);
		etcd_session_broken(endpoint);
		endpoint->state = ENDPOINT_NEW;
		endpoint->was_ready = false;
		endpoint->header = (struct etcd_header){0};
		endpoint->error = (struct etcd_error){.kind = ETCD_ERROR_NONE};
		return endpoint;
	}
	return NULL;
}

/* Makes the URL the endpoint number `index`: a new one, or a former one that returns. */
static void etcd_endpoint_add(struct etcd *etcd, size_t index, const char *url)
{
	struct endpoint *endpoint = endpoint_return(etcd, url);

	if (!endpoint)
		endpoint = etcd_endpoint_new(etcd, url);
	endpoint->index = index;
	endpoint->slot = 0;
	while (etcd->slots[endpoint->slot])
		endpoint->slot++;
	etcd->slots[endpoint->slot] = true;
	etcd->endpoints[index] = endpoint;
}

static bool is_listed(const struct etcd_config *config, const struct endpoint *endpoint)
{
	for (size_t i = 0; i < config->n_endpoints; i++) {
		if (etcd_endpoint_is_at(endpoint, config->endpoints[i]))
			return true;
	}
	return false;
}

static void endpoint_leave(struct endpoint *endpoint)
{
	struct etcd *etcd = endpoint->etcd;
	struct etcd_listener *listener;

	if (endpoint->state == ENDPOINT_BAD || endpoint->state == ENDPOINT_FOREIGN)
		client_notify(endpoint, ETCD_NOTICE_GOOD, 0, 0, "is no longer an endpoint");
	endpoint->index = ENDPOINT_FORMER;
	etcd->slots[endpoint->slot] = false;
	list_add_tail(&etcd->former, &endpoint->link);
	/* watches leave it as they leave one that has failed */
	list_foreach (listener, &etcd->listeners, link)
		listener->fn(ETCD_NOTICE_BAD, endpoint, listener->arg);
}

/* Returns the endpoint with that URL, or NULL. The list may have gaps. */
static struct endpoint *find_endpoint(struct endpoint *const *list, size_t n, const char *url)
{
	for (size_t i = 0; i < n; i++) {
		if (list[i] && etcd_endpoint_is_at(list[i], url))
			return list[i];
	}
	return NULL;
}

/* The endpoints that config names, each once. Those that are in use already keep their state. */
static void etcd_take_endpoints(struct etcd *etcd, const struct etcd_config *config)
{
	struct endpoint *before[ETCD_ENDPOINTS_MAX] = {NULL};
	size_t n = etcd->n;

	memcpy(before, etcd->endpoints, n * sizeof(*before));
	for (size_t i = 0; i < n; i++) {
		if (!is_listed(config, before[i]))
			endpoint_leave(TAKE(before[i]));
	}
	etcd->n = 0;
	for (size_t i = 0; i < config->n_endpoints; i++) {
		struct endpoint *same;

		if (find_endpoint(etcd->endpoints, etcd->n, config->endpoints[i]))
			continue;
		same = find_endpoint(before, n, config->endpoints[i]);
		if (same) {
			same->index = etcd->n;
			etcd->endpoints[etcd->n] = same;
		} else {
			etcd_endpoint_add(etcd, etcd->n, config->endpoints[i]);
		}
		etcd->n++;
	}
}

int etcd_new(struct etcd **ret, struct loop *loop, struct http *http,
	const struct etcd_config *config, struct err *err)
{
	struct etcd *etcd;
	int rc = etcd_check_endpoints(config, err);

	if (rc < 0)
		return rc;
	etcd = xcalloc(1, sizeof(*etcd));
	etcd->loop = loop;
	etcd->http = http;
	etcd->limit = (struct etcd_txn_size){ETCD_TXN_OPS_MAX, ETCD_TXN_BYTES_MAX};
	list_init(&etcd->calls);
	list_init(&etcd->listeners);
	list_init(&etcd->former);
	etcd->guard.cluster_id = config->cluster_id;
	etcd->guard.term = config->raft_term;
	etcd->user = xstrdup_null(config->user);
	etcd->password = xstrdup(config->password ? config->password : "");
	etcd->builtin = config->builtin;
	etcd->ca = xstrdup_null(config->ca);
	etcd->certificate = xstrdup_null(config->certificate);
	etcd->key = xstrdup_null(config->key);
	etcd->identity_key = xstrdup(config->identity_key ? config->identity_key : "/");
	etcd->connect_timeout =
		config->connect_timeout ? config->connect_timeout : DEFAULT_CONNECT_TIMEOUT;
	etcd->notice = config->notice;
	etcd->arg = config->arg;
	etcd->recheck = loop_timer_new(loop, "etcd recheck", client_on_recheck, etcd);
	etcd->left = loop_defer_new(loop, client_on_left, etcd);
	etcd_take_endpoints(etcd, config);
	*ret = etcd;
	return 0;
}

void etcd_free(struct etcd *etcd)
{
	struct endpoint *endpoint;

	if (!etcd)
		return;
	etcd_calls_abort(etcd);
	loop_timer_free(etcd->recheck);
	loop_defer_free(etcd->left);
	for (size_t i = 0; i < etcd->n; i++)
		etcd_endpoint_free(etcd->endpoints[i]);
	while ((endpoint = list_first(&etcd->former, struct endpoint, link))) {
		list_del(&endpoint->link);
		etcd_endpoint_free(endpoint);
	}
	secret_free(etcd->user);
	secret_free(etcd->password);
	free(etcd->ca);
	free(etcd->certificate);
	free(etcd->key);
	free(etcd->identity_key);
	free(etcd);
}

void etcd_status(const struct etcd *etcd, struct etcd_status *ret)
{
	static const char *const states[] = {
		[ENDPOINT_NEW] = "not used yet",
		[ENDPOINT_GOOD] = "works",
		[ENDPOINT_BAD] = "fails",
		[ENDPOINT_FOREIGN] = "another cluster",
	};

	*ret = (struct etcd_status){
		.n = etcd->n,
		.cluster_id = etcd->guard.cluster_id,
		.raft_term = etcd->guard.term,
		.revision = etcd->guard.revision,
		.calls = etcd->n_calls,
	};
	for (size_t i = 0; i < etcd->n; i++) {
		const struct endpoint *endpoint = etcd->endpoints[i];

		ret->endpoints[i] = (struct etcd_endpoint_status){
			.url = endpoint->url,
			.state = endpoint->state,
			.state_name = states[endpoint->state],
			.current = i == etcd->current,
			.version = endpoint->version,
			.error = endpoint->error.text,
			.error_at = endpoint->failed_at,
			.raft_term = endpoint->header.raft_term,
			.revision = endpoint->header.revision,
			.requests = endpoint->requests,
			.failures = endpoint->failures,
			.not_before = endpoint->certificate.not_before,
			.not_after = endpoint->certificate.not_after,
		};
	}
}

const char *etcd_write_error(const struct etcd *etcd)
{
	return *etcd->write_error.text ? etcd->write_error.text : NULL;
}

const char *etcd_repeated_refusal(const struct etcd *etcd)
{
	return etcd_refusals_text(&etcd->refusals, loop_now(etcd->loop));
}

const char *etcd_watch_error(const struct etcd *etcd)
{
	return *etcd->watch_error.text ? etcd->watch_error.text : NULL;
}

/* ---- batches ---- */

struct etcd_txn *etcd_new_batch(const struct etcd *etcd)
{
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_limit(txn, etcd->limit);
	return txn;
}

size_t etcd_items_max(const struct etcd *etcd, size_t wanted)
{
	return MIN(wanted, etcd->limit.entries - FENCE_ENTRIES);
}

/* ---- other endpoints and credentials ---- */

/*
 * Changes the endpoints of a running client. An endpoint that is left out becomes a former one:
 * requests under way there end by themselves, and everything else leaves it.
 */

static bool text_replace(char **text, const char *with)
{
	if (text_eq(*text, with))
		return false;
	free(*text);
	*text = xstrdup_null(with);
	return true;
}

/* Open connections stay with the requests that use them. */
static void reconfigure_files(struct etcd *etcd, const struct etcd_config *config)
{
	bool changed = text_replace(&etcd->ca, config->ca);

	etcd->builtin = config->builtin;
	changed |= text_replace(&etcd->certificate, config->certificate);
	changed |= text_replace(&etcd->key, config->key);
	if (!changed)
		return;
	etcd->files++;
	http_forget_connections(etcd->http);
}

/* The endpoint for the next calls: the present one if it stays, else one that works. */
static size_t choose_current(const struct etcd *etcd, const struct endpoint *present)
{
	if (etcd_endpoint_listed(present) && present->state != ENDPOINT_BAD)
		return present->index;
	for (size_t i = 0; i < etcd->n; i++) {
		if (etcd->endpoints[i]->state == ENDPOINT_GOOD)
			return i;
	}
	return 0;
}

bool etcd_set_password(struct etcd *etcd, const char *password)
{
	if (!etcd->user || text_eq(etcd->password, password))
		return false;
	secret_free(etcd->password);
	etcd->password = xstrdup(password);
	etcd->passwords++;
	/* endpoints may have refused the former one */
	loop_timer_after(etcd->recheck, 0);
	return true;
}

void etcd_copy_token(struct etcd *etcd, const struct etcd *from)
{
	const struct endpoint *source = from->endpoints[from->current];
	struct endpoint *same = find_endpoint(etcd->endpoints, etcd->n, source->url);

	if (!same || source->login_password != from->passwords ||
		!text_eq(etcd->user, from->user) || !text_eq(etcd->password, from->password))
		return;
	assert(!same->token);
	same->token = xstrdup_null(source->token);
}

int etcd_reconfigure(struct etcd *etcd, const struct etcd_config *config, struct err *err)
{
	const struct endpoint *present = etcd->endpoints[etcd->current];
	int rc = etcd_check_endpoints(config, err);

	if (rc < 0)
		return rc;
	reconfigure_files(etcd, config);
	etcd_take_endpoints(etcd, config);
	etcd->changes++;
	etcd->current = choose_current(etcd, present);
	etcd_calls_restart(etcd);
	loop_defer_schedule(etcd->left);
	/* earlier endpoints come first, once they have answered */
	loop_timer_after(etcd->recheck, 0);
	return 0;
}
