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

#define URLS_MAX 4 /* of one member */
/* The former and the present endpoints, and the addresses of the last list and of the next one. */
#define ADDRESSES_MAX (2 * ETCD_ENDPOINTS_MAX + 2 * ETCD_MEMBERS_MAX * URLS_MAX)
#define FAILURES_MIN  2 /* in a row */

/* An address that is polled. Endpoints come first, in their order. */
struct address {
	struct etcd_health *health;
	struct endpoint *endpoint; /* NULL: it is none */
	char *url;
	struct http_request *request;	/* for the version */
	struct etcd_cluster_call *call; /* for the status */
	unsigned failures;		/* in a row, and at least `again` apart */
	usec_t failed_at;		/* of the last one that was counted */
	char *why;			/* of the last one */
};

/* A member of etcd's list. */
struct listed {
	struct etcd_seen *seen;
	struct address *at[URLS_MAX];
	size_t n;
	bool unknown; /* it has addresses that cannot be asked from here */
	usec_t since; /* when it was listed first */
};

struct etcd_health {
	struct etcd *etcd;
	struct etcd_health_config config;
	struct loop_timer *timer;
	bool asking;	 /* a round is under way */
	usec_t asked_at; /* when the last one began */
	struct http_request *listing;
	struct address *addresses[ADDRESSES_MAX];
	size_t n;
	size_t n_endpoints;
	unsigned changes; /* etcd->changes when the endpoints were taken */
	struct listed members[ETCD_MEMBERS_MAX];
	struct etcd_seen seen[ETCD_MEMBERS_MAX];
	size_t n_members;
	/* etcd_health_poll() */
	struct etcd_cluster_call *list;
	uint64_t cluster_id;
	etcd_health_fn *done;
	void *arg;
	struct etcd_dead dead[ETCD_ENDPOINTS_MAX + ETCD_MEMBERS_MAX];
	size_t n_dead;
};

#define PERIOD	     (15 * USEC_PER_SEC)
#define AGAIN	     (3 * USEC_PER_SEC)
#define TIMEOUT	     (3 * USEC_PER_SEC)
#define POLL_TIMEOUT (2 * USEC_PER_SEC) /* the leader waits for it */
#define URL_MAX	     256
#define NEAR	     1000		/* entries of etcd's log that a member in sync may lack */
#define LAG_MAX	     (5 * USEC_PER_SEC) /* for how long it may lack one */

/* ---- judging ---- */

/*
 * Which rows of the table count as dead. A member of an external etcd may be an endpoint under an address that its list does
 * not have.
 */

#define START_MAX (3 * 60 * USEC_PER_SEC) /* of a new member of the built-in etcd */

static bool etcd_health_has_address(const struct listed *m, const struct address *a)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->at[i] == a)
			return true;
	}
	return false;
}

static bool address_answers(const struct address *a)
{
	return a->failures < FAILURES_MIN;
}

/* True if the endpoint is that member: its address is listed there, or its answers have that id. */
static bool endpoint_is_member(const struct etcd_health *h, size_t endpoint, const struct listed *m)
{
	return etcd_health_has_address(m, h->addresses[endpoint]) ||
	       (m->seen->listed.id &&
		       h->addresses[endpoint]->endpoint->header.member_id == m->seen->listed.id);
}

/* True if the endpoint may be any member: no list has its address, and no answer has shown its
 * id. */
static bool endpoint_may_be_any(const struct etcd_health *h, size_t endpoint)
{
	if (h->addresses[endpoint]->endpoint->header.member_id)
		return false;
	for (size_t i = 0; i < h->n_members; i++) {
		if (etcd_health_has_address(&h->members[i], h->addresses[endpoint]))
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

/* True: this is how members of the built-in etcd begin. */
static bool member_is_new(const struct etcd_health *h, const struct listed *m)
{
	bool starts = !m->n && !m->unknown && loop_now(h->etcd->loop) - m->since < START_MAX;

	return h->config.own && (m->seen->listed.learner || starts);
}

static void etcd_health_forget_dead(struct etcd_health *h)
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
	h->dead[h->n_dead++] =
		(struct etcd_dead){xstrdup(name), xstrdup(url), xstrdup(why), h->asked_at};
}

/* Reports a dead member. True: it is one of the endpoints. */
static bool health_report_member(struct etcd_health *h, const struct listed *m, bool reported[])
{
	bool found = false;

	health_add_dead(h, m->seen->listed.name, m->n ? m->at[0]->url : "",
		m->n ? m->at[0]->why : "it was added and has not started yet");
	for (size_t i = 0; i < h->n_endpoints; i++) {
		found |= endpoint_is_member(h, i, m);
		reported[i] |= endpoint_is_member(h, i, m);
	}
	return found;
}

/* Fills `dead`. */
static void etcd_health_judge(struct etcd_health *h)
{
	bool reported[ETCD_ENDPOINTS_MAX] = {false};
	size_t elsewhere = 0; /* dead members that may be endpoints under other addresses */

	etcd_health_forget_dead(h);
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
}

/* ---- answers ---- */

/* True: a member that answers lacks entries. */
static bool health_note_sync(struct etcd_health *h)
{
	usec_t now = loop_now(h->etcd->loop);
	uint64_t newest = 0;
	bool lacking = false;

	for (size_t i = 0; i < h->n_members; i++)
		newest = MAX(newest, h->seen[i].answers ? h->seen[i].status.raft_index : 0);
	for (size_t i = 0; i < h->n_members; i++) {
		struct etcd_seen *seen = &h->seen[i];
		uint64_t applied = seen->status.raft_applied;
		bool arrived = applied >= (seen->awaited_at ? MIN(seen->awaited, newest) : newest);

		if (seen->answers && (arrived || !seen->awaited_at)) {
			seen->caught_up |= arrived;
			seen->awaited = newest;
			seen->awaited_at = now;
		}
		lacking |= seen->answers && applied < newest;
		seen->in_sync = seen->answers && applied + NEAR >= newest &&
				now - seen->awaited_at < LAG_MAX;
		if (seen->in_sync)
			seen->well_at = now;
	}
	return lacking;
}

/* Ends the round if all addresses have answered or failed. */
static void health_end_round(struct etcd_health *h)
{
	usec_t pause = h->config.period;
	bool soon = false;

	for (size_t i = 0; i < h->n; i++) {
		if (h->addresses[i]->request || h->addresses[i]->call)
			return;
	}
	h->asking = false;
	if (!h->config.own && h->changes != h->etcd->changes) {
		loop_timer_after(h->timer, 0);
		return;
	}
	/* addresses that failed for the first time are soon asked again, and so are endpoints whose
	 * id was requested */
	for (size_t i = 0; i < h->n; i++)
		soon |= h->addresses[i]->failures > 0 && h->addresses[i]->failures <= FAILURES_MIN;
	if (health_note_sync(h))
		pause = usec_min(pause, LAG_MAX);
	loop_timer_after(h->timer, soon ? h->config.again : pause);
	etcd_health_judge(h);
	h->config.judged(h->config.arg);
	if (h->done && !h->list)
		TAKE(h->done)("", h->arg);
}

/* why NULL: it has answered. The leader's rounds may follow each other within milliseconds. */
static void address_count(struct address *a, const char *why)
{
	usec_t now = loop_now(a->health->etcd->loop);

	free(a->why);
	a->why = why ? xstrdup(why) : NULL;
	if (!why) {
		a->failures = 0;
	} else if (!a->failures || now - a->failed_at >= a->health->config.again) {
		a->failures++;
		a->failed_at = now;
	}
}

/* status NULL: it has not answered. */
static void seen_update(struct etcd_seen *seen, const struct etcd_member_status *status, usec_t now)
{
	if (status && !seen->answers)
		seen->answers_since = now;
	seen->answers = status;
	if (!status)
		return;
	if (status->raft_applied > seen->status.raft_applied)
		seen->well_at = now;
	seen->status = *status;
	seen->answered_at = now;
}

static void health_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct address *a = arg;
	struct etcd_health *h = a->health;
	const struct etcd_member_status *status = result->status;
	usec_t now = loop_now(h->etcd->loop);

	a->call = NULL;
	address_count(a, result->outcome == ETCD_OK ? NULL : result->text);
	for (size_t i = 0; i < h->n_members; i++) {
		/* another member may have taken over the address of one that is gone */
		bool same = status && status->id == h->seen[i].listed.id;

		if (etcd_health_has_address(&h->members[i], a))
			seen_update(&h->seen[i], same ? status : NULL, now);
	}
	health_end_round(h);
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
	address_count(a, health_is_good(a, response) ? NULL : response->why);
	health_end_round(a->health);
}

/* ---- asking ---- */

static void health_ask_version(struct address *a)
{
	const struct etcd *etcd = a->health->etcd;
	const struct http_tls tls = {.ca = etcd->ca,
		.certificate = etcd->certificate,
		.key = etcd->key,
		.allow_tls12 = etcd->builtin};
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

	if (http_send(&a->request, etcd->http, &options, &err) < 0)
		address_count(a, err.text);
}

/* Answers that are still expected would be older than the round. */
static void health_ask_all(struct etcd_health *h, usec_t timeout)
{
	h->asking = true;
	h->asked_at = loop_now(h->etcd->loop);
	for (size_t i = 0; i < h->n; i++) {
		struct address *a = h->addresses[i];
		const struct etcd_cluster_request request = {
			.kind = ETCD_CLUSTER_STATUS, .at = a->url, .timeout = timeout};

		http_cancel(TAKE(a->request));
		etcd_cluster_cancel(TAKE(a->call));
		if (h->config.own)
			a->call = etcd_cluster_ask(h->etcd, &request, health_on_status, a);
		else
			health_ask_version(a);
	}
	health_end_round(h);
}

/* ---- the rows ---- */

/* Adds the address if it is new. */
static struct address *health_find_address(struct etcd_health *h, const char *url)
{
	struct address *a;

	for (size_t i = 0; i < h->n; i++) {
		if (text_eq(h->addresses[i]->url, url))
			return h->addresses[i];
	}
	a = xcalloc(1, sizeof(*a));
	a->health = h;
	a->url = xstrdup(url);
	h->addresses[h->n++] = a;
	return a;
}

static void address_free(struct address *a)
{
	http_cancel(a->request);
	etcd_cluster_cancel(a->call);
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

/* Removes the addresses that are neither endpoints nor listed any more. */
static void health_remove_unused(struct etcd_health *h)
{
	size_t n = h->n_endpoints;

	for (size_t i = n; i < h->n; i++) {
		bool named = false;

		for (size_t k = 0; k < h->n_members; k++)
			named |= etcd_health_has_address(&h->members[k], h->addresses[i]);
		if (named)
			h->addresses[n++] = h->addresses[i];
		else
			address_free(h->addresses[i]);
	}
	h->n = n;
}

/* What is known of the members that were listed before stays. The rows have no addresses afterwards. */
static void health_take_members(struct etcd_health *h, const struct etcd_member *members, size_t n)
{
	struct etcd_seen before[ETCD_MEMBERS_MAX];
	usec_t since[ETCD_MEMBERS_MAX], now = loop_now(h->etcd->loop);

	for (size_t k = 0; k < h->n_members; k++) {
		before[k] = h->seen[k];
		since[k] = h->members[k].since;
	}
	for (size_t i = 0; i < n; i++) {
		size_t k = 0;

		while (k < h->n_members && before[k].listed.id != members[i].id)
			k++;
		h->members[i] = (struct listed){
			.seen = &h->seen[i], .since = k < h->n_members ? since[k] : now};
		h->seen[i] = k < h->n_members ? before[k] : (struct etcd_seen){.well_at = now};
		h->seen[i].listed = members[i];
		if (!*members[i].name)
			h->seen[i].unstarted_at = now;
	}
	h->n_members = n;
}

static void health_add_url(struct etcd_health *h, struct listed *m, const char *listed)
{
	size_t len = strlen(listed);
	CLEANUP(freep) char *url = xstrndup(listed, len - (len && listed[len - 1] == '/'));

	if (m->n < URLS_MAX && etcd_health_may_ask(url, h->config.own || has_local_endpoint(h)))
		m->at[m->n++] = health_find_address(h, url);
	else
		m->unknown = true;
}

/* ---- the list of the built-in etcd ---- */

void etcd_health_take_list(struct etcd_health *h, const struct etcd_member *members, size_t n)
{
	size_t n_before = h->n;
	bool added;

	if (h->done && !h->list)
		return;
	health_take_members(h, members, n);
	for (size_t i = 0; i < n; i++) {
		if (*members[i].client)
			health_add_url(h, &h->members[i], members[i].client);
	}
	added = h->n > n_before;
	health_remove_unused(h);
	/* the round may have waited only for an address that is gone */
	if (h->asking)
		health_end_round(h);
	if (added)
		loop_timer_after(h->timer, 0);
}

void etcd_health_refresh(struct etcd_health *h)
{
	loop_timer_after(h->timer, 0);
}

static void health_on_listed(const struct etcd_cluster_result *result, void *arg)
{
	struct etcd_health *h = arg;
	etcd_health_fn *done = TAKE(h->done);

	h->list = NULL;
	if (result->outcome != ETCD_OK) {
		done(result->text, h->arg);
		return;
	}
	h->cluster_id = result->cluster_id;
	etcd_health_take_list(h, result->members, result->n);
	h->done = done;
	health_ask_all(h, POLL_TIMEOUT);
}

void etcd_health_poll(struct etcd_health *h, etcd_health_fn *done, void *arg)
{
	static const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_LIST};

	etcd_health_cancel(h);
	h->done = done;
	h->arg = arg;
	h->list = etcd_cluster_ask(h->etcd, &request, health_on_listed, h);
}

void etcd_health_cancel(struct etcd_health *h)
{
	etcd_cluster_cancel(TAKE(h->list));
	h->done = NULL;
}

bool etcd_health_busy(const struct etcd_health *h)
{
	return h->done;
}

void etcd_health_reset_times(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_members; i++) {
		h->seen[i].answers_since = h->seen[i].well_at = loop_now(h->etcd->loop);
		h->seen[i].unstarted_at = 0;
	}
}

/* ---- the list of an external etcd ---- */

/* More lenient than etcd_decode_members(): a member may have several URLs, of any scheme. */
static void health_read_list(struct etcd_health *h, const json *list)
{
	struct etcd_member members[ETCD_MEMBERS_MAX] = {0};
	const json *rows[ETCD_MEMBERS_MAX], *it;
	size_t n = 0;

	json_foreach (it, list) {
		const char *name = json_text(json_at(it, "name"));
		const char *url = json_text(json_first(json_at(it, "clientURLs")));
		char shown[TEXT_PRINTABLE_MAX];

		if (n == ETCD_MEMBERS_MAX || json_u64(it, "ID", &members[n].id, NULL) < 0)
			continue;
		snprintf(members[n].name, sizeof(members[n].name), "%.63s",
			name ? text_printable(name, strlen(name), shown) : "");
		text_drop_partial_char(members[n].name);
		(void)!json_bool(it, "isLearner", &members[n].learner, NULL);
		snprintf(members[n].client, sizeof(members[n].client), "%s",
			url ? text_printable(url, strlen(url), shown) : "");
		rows[n++] = it;
	}
	health_take_members(h, members, n);
	for (size_t i = 0; i < n; i++) {
		json_foreach (it, json_at(rows[i], "clientURLs"))
			health_add_url(h, &h->members[i], json_text(it) ? json_text(it) : "");
	}
	health_remove_unused(h);
}

static void health_on_list(const struct http_response *response, void *arg)
{
	struct etcd_health *h = arg;
	CLEANUP(json_freep) json *answer = NULL;

	h->listing = NULL;
	if (response->rc == 0 && response->status == 200 &&
		json_parse(response->body, response->len, &answer, NULL) == 0 &&
		json_count(json_at(answer, "members")) > 0)
		health_read_list(h, json_at(answer, "members"));
	health_ask_all(h, TIMEOUT);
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

	/* the end of the round sets the timer again */
	if (h->listing || h->asking)
		return;
	if (!h->config.own && h->changes != h->etcd->changes)
		health_take_endpoints(h);
	if (h->config.own || !health_list(h))
		health_ask_all(h, TIMEOUT);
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
	if (!config->own)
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
	etcd_health_cancel(h);
	etcd_health_forget_dead(h);
	for (size_t i = 0; i < h->n; i++)
		address_free(h->addresses[i]);
	loop_timer_free(h->timer);
	free(h);
}

const struct etcd_seen *etcd_health_members(const struct etcd_health *h, size_t *ret_n)
{
	*ret_n = h->n_members;
	return h->seen;
}

uint64_t etcd_health_cluster_id(const struct etcd_health *h)
{
	return h->cluster_id;
}

size_t etcd_health_dead(const struct etcd_health *h, const struct etcd_dead **ret)
{
	*ret = h->dead;
	return h->n_dead;
}
