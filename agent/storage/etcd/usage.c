#include "config.h"
#include "etcd/usage.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "etcd/client_private.h"

#define TIMEOUT	    (5 * USEC_PER_SEC)
#define METRICS_MAX ((size_t)1 << 20)
#define BYTES_MAX   1e15

struct etcd_usage {
	struct etcd *etcd;
	struct http_request *request;
	uint64_t size, quota;
};

/* line: from the line break before the metric's name to the blank after it. */
static uint64_t usage_metric(const char *metrics, const char *line)
{
	const char *found = strstr(metrics, line);
	double value = found ? strtod(found + strlen(line), NULL) : 0;

	return value > 0 && value < BYTES_MAX ? (uint64_t)value : 0;
}

static void usage_on_answer(const struct http_response *response, void *arg)
{
	struct etcd_usage *u = arg;
	const char *metrics = response->rc == 0 && response->status == 200 ? response->body : "";

	u->request = NULL;
	u->size = usage_metric(metrics, "\netcd_mvcc_db_total_size_in_bytes ");
	u->quota = usage_metric(metrics, "\netcd_server_quota_backend_bytes ");
}

void etcd_usage_poll(struct etcd_usage *u)
{
	const struct etcd *etcd = u->etcd;
	const struct http_tls tls = {
		.ca = etcd->ca, .certificate = etcd->certificate, .key = etcd->key};
	CLEANUP(freep) char *url = xasprintf("%s/metrics", etcd->endpoints[etcd->current]->url);
	const struct http_options options = {
		.url = url,
		.timeout = TIMEOUT,
		.connect_timeout = TIMEOUT,
		.max_body = METRICS_MAX,
		.pool = ETCD_SESSION_POOL,
		.tls = &tls,
		.on_done = usage_on_answer,
		.arg = u,
	};

	if (!u->request && http_send(&u->request, etcd->http, &options, NULL) < 0)
		u->size = u->quota = 0;
}

void etcd_usage_get(const struct etcd_usage *u, uint64_t *ret_size, uint64_t *ret_quota)
{
	*ret_size = u->size;
	*ret_quota = u->quota;
}

struct etcd_usage *etcd_usage_new(struct etcd *etcd)
{
	struct etcd_usage *u = xcalloc(1, sizeof(*u));

	u->etcd = etcd;
	return u;
}

void etcd_usage_free(struct etcd_usage *u)
{
	if (!u)
		return;
	http_cancel(u->request);
	free(u);
}
