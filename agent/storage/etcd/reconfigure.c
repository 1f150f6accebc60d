/*
 * Changes the endpoints of a running client. An endpoint that is left out becomes a former one:
 * requests under way there end by themselves, and everything else leaves it.
 */
#include "config.h"
#include "etcd/client.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client_private.h"
#include "io/loop.h"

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

	changed |= text_replace(&etcd->certificate, config->certificate);
	changed |= text_replace(&etcd->key, config->key);
	if (!changed)
		return;
	etcd->files++;
	http_forget_connections(etcd->http);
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
		etcd_endpoint_notify(endpoint, ETCD_NOTICE_GOOD, "is no longer an endpoint");
	endpoint->index = ENDPOINT_FORMER;
	etcd->slots[endpoint->slot] = false;
	list_add_tail(&etcd->former, &endpoint->link);
	/* watches leave it as they leave one that has failed */
	list_foreach (listener, &etcd->listeners, link)
		listener->fn(ETCD_NOTICE_BAD, endpoint, listener->arg);
}

/* Takes the endpoint with that URL out of the list. NULL: there is none. */
static struct endpoint *take_endpoint(struct endpoint **list, size_t n, const char *url)
{
	for (size_t i = 0; i < n; i++) {
		if (list[i] && etcd_endpoint_is_at(list[i], url))
			return TAKE(list[i]);
	}
	return NULL;
}

static bool is_repeated(const struct etcd *etcd, const char *url)
{
	for (size_t i = 0; i < etcd->n; i++) {
		if (etcd_endpoint_is_at(etcd->endpoints[i], url))
			return true;
	}
	return false;
}

void etcd_take_endpoints(struct etcd *etcd, const struct etcd_config *config)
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

		if (is_repeated(etcd, config->endpoints[i]))
			continue;
		same = take_endpoint(before, n, config->endpoints[i]);
		if (same) {
			same->index = etcd->n;
			etcd->endpoints[etcd->n] = same;
		} else {
			etcd_endpoint_add(etcd, etcd->n, config->endpoints[i]);
		}
		etcd->n++;
	}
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
