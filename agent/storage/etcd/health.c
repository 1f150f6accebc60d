#include "config.h"
#include "etcd/health.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client_private.h"
#include "io/loop.h"
#include "wire/json.h"

#define PERIOD	    (15 * USEC_PER_SEC)
#define AGAIN	    (3 * USEC_PER_SEC)
#define TIMEOUT	    (3 * USEC_PER_SEC)
#define MEMBERS_MAX 16
#define URLS_MAX    4 /* of one member */
/* The addresses of the last list and of the next one. */
/* (and the former endpoints) */
#define ADDRESSES_MAX (2 * ETCD_ENDPOINTS_MAX + 2 * MEMBERS_MAX * URLS_MAX)
#define DEAD_MAX      (ETCD_ENDPOINTS_MAX + MEMBERS_MAX)
#define URL_MAX	      256
#define FAILURES_MIN  2			      /* in a row */
#define START_MAX     (3 * 60 * USEC_PER_SEC) /* of a new member of an own etcd */

/* An address that is asked. Endpoints come first, in their order. */
struct address {
	struct etcd_health *health;
	struct endpoint *endpoint; /* NULL: it is none */
	char *url;
	struct http_request *request;
	unsigned failures; /* in a row */
	char *why;	   /* of the last one */
};

/* A member of etcd's list. */
struct listed {
	uint64_t id;
	char *name;
	struct address *at[URLS_MAX];
	size_t n;
	bool unknown; /* it has addresses that cannot be asked from here */
	bool learner;
	usec_t since; /* when it was listed first */
};

struct etcd_health {
	struct etcd *etcd;
	struct etcd_health_config config;
	struct loop_timer *timer;
	struct http_request *listing;
	struct address *addresses[ADDRESSES_MAX];
	size_t n;
	size_t n_endpoints;
	unsigned changes; /* etcd->changes when the endpoints were taken */
	struct listed members[MEMBERS_MAX];
	size_t n_members;
	struct etcd_dead dead[DEAD_MAX];
	size_t n_dead;
};

/* ---- judging members ---- */

static bool address_answers(const struct address *a)
{
	return a->failures < FAILURES_MIN;
}

static bool health_has_address(const struct listed *m, const struct address *a)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->at[i] == a)
			return true;
	}
	return false;
}

/* True if the endpoint is that member: its address is listed there, or its answers have that id. */
static bool endpoint_is_member(const struct etcd_health *h, size_t endpoint, const struct listed *m)
{
	return health_has_address(m, h->addresses[endpoint]) ||
	       (m->id && h->addresses[endpoint]->endpoint->header.member_id == m->id);
}

/* True if the endpoint may be any member: no list has its address, and no answer has shown its
 * id. */
static bool endpoint_may_be_any(const struct etcd_health *h, size_t endpoint)
{
	if (h->addresses[endpoint]->endpoint->header.member_id)
		return false;
	for (size_t i = 0; i < h->n_members; i++) {
		if (health_has_address(&h->members[i], h->addresses[endpoint]))
			return false;
	}
	return true;
}

static bool member_is_silent(const struct listed *m)
{
	for (size_t i = 0; i < m->n; i++) {
		if (address_answers(m->at[i]))
			return false;
	}
	return !m->unknown;
}

/* If that depends on which member an endpoint is, the endpoint is asked, and the next round
 * decides. */
static bool member_is_dead(const struct etcd_health *h, const struct listed *m)
{
	bool dead = member_is_silent(m);

	for (size_t i = 0; i < h->n_endpoints && dead; i++) {
		if (!address_answers(h->addresses[i]))
			continue;
		if (endpoint_may_be_any(h, i))
			etcd_session_wait(h->addresses[i]->endpoint, NULL);
		dead = !endpoint_may_be_any(h, i) && !endpoint_is_member(h, i, m);
	}
	return dead;
}

/* True: this is how members of an own etcd begin. */
static bool member_is_new(const struct etcd_health *h, const struct listed *m)
{
	bool starts = !m->n && !m->unknown && loop_now(h->etcd->loop) - m->since < START_MAX;

	return h->config.own && (m->learner || starts);
}

static void health_forget_dead(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_dead; i++) {
		free(h->dead[i].name);
		free(h->dead[i].url);
		free(h->dead[i].why);
	}
	h->n_dead = 0;
}

static void health_add_dead(
	struct etcd_health *h, const char *name, const char *url, const char *why)
{
	h->dead[h->n_dead++] = (struct etcd_dead){xstrdup(name), xstrdup(url), xstrdup(why)};
}

/* Reports a dead member. True: it is one of the endpoints. */
static bool health_report_member(struct etcd_health *h, const struct listed *m, bool reported[])
{
	bool found = false;

	health_add_dead(h, m->name, m->n ? m->at[0]->url : "",
		m->n ? m->at[0]->why : "it was added and has not started yet");
	for (size_t i = 0; i < h->n_endpoints; i++) {
		found |= endpoint_is_member(h, i, m);
		reported[i] |= endpoint_is_member(h, i, m);
	}
	return found;
}

static void health_judge(struct etcd_health *h)
{
	bool reported[ETCD_ENDPOINTS_MAX] = {false};
	size_t elsewhere = 0; /* dead members that may be endpoints under other addresses */

	health_forget_dead(h);
	for (size_t i = 0; i < h->n_members; i++) {
		if (!member_is_new(h, &h->members[i]) && member_is_dead(h, &h->members[i]))
			elsewhere += !health_report_member(h, &h->members[i], reported);
	}
	for (size_t i = 0; i < h->n_endpoints; i++) {
		const struct address *a = h->addresses[i];

		if (address_answers(a) || reported[i])
			continue;
		if (endpoint_may_be_any(h, i) && elsewhere > 0)
			elsewhere--;
		else
			health_add_dead(h, "", a->url, a->why);
	}
	h->config.judged(h->config.arg);
}

/* ---- asking ---- */

static bool health_is_asking(const struct etcd_health *h)
{
	for (size_t i = 0; i < h->n; i++) {
		if (h->addresses[i]->request)
			return true;
	}
	return h->listing;
}

/* All addresses have answered or failed. */
static void health_end_round(struct etcd_health *h)
{
	bool recheck_soon = false;

	if (health_is_asking(h))
		return;
	if (h->changes != h->etcd->changes) {
		loop_timer_after(h->timer, 0);
		return;
	}
	/* addresses that failed for the first time are soon asked again, and so are endpoints whose
	 * id was requested */
	for (size_t i = 0; i < h->n; i++)
		recheck_soon |=
			h->addresses[i]->failures > 0 && h->addresses[i]->failures <= FAILURES_MIN;
	health_judge(h);
	loop_timer_at(h->timer,
		loop_now(h->etcd->loop) + (recheck_soon ? h->config.again : h->config.period));
}

/* True if a server answers, or if that cannot be judged from here. An endpoint must be usable from
 * this host. */
static bool health_is_good(const struct address *a, const struct http_response *response)
{
	return response->rc == 0 ||
	       (!a->endpoint && (response->rc == -EPROTO || response->rc == -ENOENT));
}

static void health_on_answer(const struct http_response *response, void *arg)
{
	struct address *a = arg;

	a->request = NULL;
	free(TAKE(a->why));
	if (health_is_good(a, response)) {
		a->failures = 0;
	} else {
		a->failures++;
		a->why = xstrdup(response->why);
	}
	health_end_round(a->health);
}

static void health_ask(struct address *a)
{
	const struct etcd *etcd = a->health->etcd;
	const struct http_tls tls = {
		.ca = etcd->ca, .certificate = etcd->certificate, .key = etcd->key};
	CLEANUP(freep) char *url = xasprintf("%s/version", a->url);
	const struct http_options options = {
		.url = url,
		.timeout = TIMEOUT,
		.connect_timeout = TIMEOUT,
		.max_body = ETCD_SMALL_ANSWER,
		.pool = ETCD_SESSION_POOL,
		.tls = &tls,
		.on_done = health_on_answer,
		.arg = a,
	};
	struct err err = {""};

	if (http_send(&a->request, etcd->http, &options, &err) == 0)
		return;
	a->failures++;
	free(a->why);
	a->why = xstrdup(err.text);
}

static void health_ask_all(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n; i++)
		health_ask(h->addresses[i]);
	health_end_round(h);
}

/* ---- the member list ---- */

static struct address *health_add_address(struct etcd_health *h, const char *url)
{
	struct address *a = xcalloc(1, sizeof(*a));

	a->health = h;
	a->url = xstrdup(url);
	h->addresses[h->n++] = a;
	return a;
}

static struct address *health_find_address(struct etcd_health *h, const char *url)
{
	for (size_t i = 0; i < h->n; i++) {
		if (text_eq(h->addresses[i]->url, url))
			return h->addresses[i];
	}
	return health_add_address(h, url);
}

static void address_free(struct address *a)
{
	http_cancel(a->request);
	free(a->url);
	free(a->why);
	free(a);
}

static bool health_is_loopback(const char *url)
{
	const char *host = strstr(url, "://");

	host = host ? host + strlen("://") : url;
	return text_starts(host, "127.") || text_starts(host, "localhost") ||
	       text_starts(host, "[::1]") || text_starts(host, "0.0.0.0") ||
	       text_starts(host, "[::]");
}

bool etcd_health_may_ask(const char *url, bool local)
{
	return (text_starts(url, "http://") || text_starts(url, "https://")) &&
	       strlen(url) < URL_MAX && !strstr(url, "://169.254.") && !strstr(url, "://[fe80:") &&
	       !strchr(url, '@') && (local || !health_is_loopback(url));
}

static bool has_local_endpoint(const struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_endpoints; i++) {
		if (health_is_loopback(h->addresses[i]->url))
			return true;
	}
	return false;
}

static void health_take_member(struct etcd_health *h, const json *row)
{
	struct listed *m = &h->members[h->n_members];
	const char *name = json_text(json_at(row, "name"));
	char shown[TEXT_PRINTABLE_MAX];
	const json *it;

	*m = (struct listed){.since = loop_now(h->etcd->loop)};
	if (json_u64(row, "ID", &m->id, NULL) < 0 ||
		json_bool_or(row, "isLearner", false, &m->learner, NULL) < 0)
		return;
	h->n_members++;
	m->name = xstrdup(name ? text_printable(name, strlen(name), shown) : "");
	json_foreach(it, json_at(row, "clientURLs"))
	{
		CLEANUP(freep) char *url = xstrdup(json_text(it) ? json_text(it) : "");
		size_t len = strlen(url);

		if (len && url[len - 1] == '/')
			url[len - 1] = '\0';
		if (m->n < URLS_MAX && etcd_health_may_ask(url, has_local_endpoint(h)))
			m->at[m->n++] = health_find_address(h, url);
		else
			m->unknown = true;
	}
}

static void health_forget_members(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_members; i++)
		free(TAKE(h->members[i].name));
	h->n_members = 0;
}

/* Removes the addresses that are neither endpoints nor listed any more. */
static void health_remove_unused(struct etcd_health *h)
{
	size_t n = h->n_endpoints;

	for (size_t i = n; i < h->n; i++) {
		bool named = false;

		for (size_t k = 0; k < h->n_members; k++)
			named |= health_has_address(&h->members[k], h->addresses[i]);
		if (named)
			h->addresses[n++] = h->addresses[i];
		else
			address_free(h->addresses[i]);
	}
	h->n = n;
}

static void health_keep_times(struct etcd_health *h, const struct listed *before, size_t n)
{
	for (size_t i = 0; i < h->n_members; i++) {
		for (size_t k = 0; k < n; k++) {
			if (before[k].id == h->members[i].id)
				h->members[i].since = before[k].since;
		}
	}
}

static void health_on_list(const struct http_response *response, void *arg)
{
	struct etcd_health *h = arg;
	CLEANUP(json_freep) json *answer = NULL;
	struct listed before[MEMBERS_MAX];
	size_t n_before = h->n_members;
	const json *it;

	h->listing = NULL;
	if (response->rc == 0 && response->status == 200 &&
		json_parse(response->body, response->len, &answer, NULL) == 0 &&
		json_count(json_at(answer, "members")) > 0) {
		memcpy(before, h->members, sizeof(before));
		health_forget_members(h);
		json_foreach(it, json_at(answer, "members"))
		{
			if (h->n_members < MEMBERS_MAX)
				health_take_member(h, it);
		}
		health_keep_times(h, before, n_before);
		health_remove_unused(h);
	}
	health_ask_all(h);
}

static bool health_list(struct etcd_health *h)
{
	struct endpoint *endpoint = h->etcd->endpoints[h->etcd->current];
	const struct etcd_http what = {
		.path = "/cluster/member/list",
		.body = "{}",
		.body_len = strlen("{}"),
		.timeout = TIMEOUT,
		.max_body = ETCD_SMALL_ANSWER,
		.pool = ETCD_SESSION_POOL,
		.on_done = health_on_list,
		.arg = h,
	};

	return etcd_session_ready(endpoint) &&
	       etcd_http_send(&h->listing, endpoint, &what, NULL) == 0;
}

/* The endpoints' addresses come first, in their order. */
static void health_take_endpoints(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n; i++)
		h->addresses[i]->endpoint = NULL;
	h->n_endpoints = h->etcd->n;
	h->changes = h->etcd->changes;
	for (size_t i = 0; i < h->n_endpoints; i++) {
		struct address *a = health_find_address(h, h->etcd->endpoints[i]->url);
		size_t at = i;

		while (h->addresses[at] != a)
			at++;
		h->addresses[at] = h->addresses[i];
		h->addresses[i] = a;
		a->endpoint = h->etcd->endpoints[i];
	}
	health_remove_unused(h);
}

static void health_on_timer(void *arg)
{
	struct etcd_health *h = arg;

	if (h->changes != h->etcd->changes)
		health_take_endpoints(h);
	if (!health_list(h))
		health_ask_all(h);
}

/* ---- life ---- */

struct etcd_health *etcd_health_new(struct etcd *etcd, const struct etcd_health_config *config)
{
	struct etcd_health *h = xcalloc(1, sizeof(*h));

	h->etcd = etcd;
	h->config = *config;
	if (!h->config.period)
		h->config.period = PERIOD;
	if (!h->config.again)
		h->config.again = AGAIN;
	health_take_endpoints(h);
	h->timer = loop_timer_new(etcd->loop, "etcd health", health_on_timer, h);
	loop_timer_at(h->timer, loop_now(etcd->loop) + h->config.again);
	return h;
}

void etcd_health_free(struct etcd_health *h)
{
	if (!h)
		return;
	http_cancel(h->listing);
	health_forget_dead(h);
	health_forget_members(h);
	for (size_t i = 0; i < h->n; i++)
		address_free(h->addresses[i]);
	loop_timer_free(h->timer);
	free(h);
}

size_t etcd_health_dead(const struct etcd_health *h, const struct etcd_dead **ret)
{
	*ret = h->dead;
	return h->n_dead;
}
