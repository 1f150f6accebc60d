#include "config.h"
#include "etcd/health.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "conf/conf.h"
#include "core/stopping.h"
#include "etcd/client_private.h"
#include "etcd/probe.h"
#include "io/loop.h"
#include "wire/json.h"

#define URLS_MAX 4 /* of one member */
/* The former and the present endpoints, and the addresses of the last list and of the next one. */
#define ADDRESSES_MAX	   (2 * ETCD_ENDPOINTS_MAX + 2 * ETCD_MEMBERS_MAX * URLS_MAX)
#define REPEATS_PER_SERVER 3
#define FAILURES_MIN	   2 /* in a row */

/* An address that is polled. Endpoints come first, in their order. */
struct address {
	struct etcd_health *health;
	char *url;
	struct etcd_probe *probe;
	bool pending;
	struct etcd_probe_result result;
	usec_t result_at;
	unsigned failures; /* in a row, and at least `again` apart */
	usec_t failed_at;  /* of the last one that was counted */
	/* The servers of this cluster that have answered here. A load balancer leads to several. */
	uint64_t ids[ETCD_MEMBERS_MAX];
	size_t n_ids;
	/* This round's answers of other servers than the one in `result`. */
	struct etcd_probe_result *others;
	size_t n_others, repeats;
};

/* A member of etcd's list. */
struct listed {
	struct etcd_seen *seen;
	struct address *at[URLS_MAX];
	size_t n;
	bool unknown; /* it has addresses that cannot be asked from here */
	usec_t since; /* when it was listed first */
};

struct etcd_health_request {
	struct list link;
	enum etcd_round kind;
	etcd_health_fn *done;
	void *arg;
};

enum phase { PHASE_IDLE, PHASE_LISTING, PHASE_PROBING };

struct etcd_health {
	struct etcd *etcd;
	struct etcd_health_config config;
	struct loop_timer *timer;
	enum phase phase;
	usec_t asked_at;  /* when the last round began to probe */
	usec_t timeout;	  /* of its probes */
	usec_t polled_at; /* `asked_at` of the last round that has ended */
	usec_t peers_due; /* when the connections of an external etcd are read next */
	bool reads_peers;
	bool requested;		      /* this round is no regular one */
	bool repeat;		      /* the next round follows this one at once */
	struct list queued, served;   /* requests for the next round, and for this one */
	struct http_request *listing; /* of an external etcd */
	struct address *addresses[ADDRESSES_MAX];
	size_t n;
	size_t n_endpoints;
	unsigned changes; /* etcd->changes when the endpoints were taken */
	struct listed members[ETCD_MEMBERS_MAX];
	struct etcd_seen seen[ETCD_MEMBERS_MAX];
	size_t n_members;
	struct etcd_cluster_call *list; /* of the built-in etcd */
	struct err list_error;
	uint64_t cluster_id;
	struct etcd_dead dead[ETCD_ENDPOINTS_MAX + ETCD_MEMBERS_MAX];
	size_t n_dead;
};

#define PERIOD		(15 * USEC_PER_SEC)
#define PEERS_PERIOD	(60 * USEC_PER_SEC)
#define AGAIN		(3 * USEC_PER_SEC)
#define TIMEOUT		(3 * USEC_PER_SEC)
#define REQUEST_TIMEOUT (2 * USEC_PER_SEC)
#define URGENT_TIMEOUT	(1500 * USEC_PER_MSEC)
#define START_MAX	(3 * 60 * USEC_PER_SEC) /* of a new member of the built-in etcd */
#define URL_MAX		256

/* ---- from addresses to servers ---- */

static bool etcd_health_has_address(const struct listed *m, const struct address *a)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->at[i] == a)
			return true;
	}
	return false;
}

static bool address_has_led_to(const struct address *a, uint64_t id)
{
	for (size_t i = 0; i < a->n_ids; i++) {
		if (a->ids[i] == id)
			return true;
	}
	return false;
}

/* A server of an external etcd may be an endpoint under an address that the list does not have. */
static bool address_is_of(const struct address *a, const struct listed *m)
{
	return etcd_health_has_address(m, a) ||
	       (!a->health->config.own && a->n_ids == 1 && a->ids[0] == m->seen->listed.id);
}

static bool address_shows_cluster(const struct address *a)
{
	return a->result.sample.id &&
	       a->result.sample.cluster_id == a->health->etcd->guard.cluster_id;
}

/* Returns this round's answer of that server, or else the first result. */
static const struct etcd_probe_result *address_result(const struct address *a, uint64_t id)
{
	for (size_t i = 0; i < a->n_others; i++) {
		if (a->others[i].sample.id == id)
			return &a->others[i];
	}
	return &a->result;
}

/* How much the result of an address says about a server. */
enum evidence { EVIDENCE_NONE, EVIDENCE_SILENCE, EVIDENCE_ANSWER, EVIDENCE_ID, EVIDENCE_READ };

static enum evidence address_evidence(const struct address *a, const struct listed *m)
{
	const struct server_sample *s = &address_result(a, m->seen->listed.id)->sample;

	if (!a->health->config.own && address_shows_cluster(a)) {
		if (s->id != m->seen->listed.id)
			return EVIDENCE_NONE;
		return s->read == SERVER_READ_SERVED ? EVIDENCE_READ : EVIDENCE_ID;
	}
	if (s->reply == SERVER_NOT_ASKED || !address_is_of(a, m))
		return EVIDENCE_NONE;
	return s->reply == SERVER_SILENT ? EVIDENCE_SILENCE : EVIDENCE_ANSWER;
}

/* Returns the address that says most about the server, or NULL. */
static const struct address *member_source(const struct etcd_health *h, const struct listed *m)
{
	const struct address *best = NULL;
	enum evidence most = EVIDENCE_NONE;

	for (size_t i = 0; i < h->n; i++) {
		enum evidence evidence = address_evidence(h->addresses[i], m);

		/* A load balancer may pass the requests of one probe to different servers. */
		if (evidence > most || (best && evidence == most && best->n_ids > 1)) {
			most = evidence;
			best = h->addresses[i];
		}
	}
	return best;
}

static struct server_sample member_sample(const struct etcd_health *h, const struct listed *m)
{
	const struct address *source = member_source(h, m);
	struct server_sample sample = {0};

	if (source)
		sample = address_result(source, m->seen->listed.id)->sample;
	else if (!m->n && !m->unknown)
		sample.reply = SERVER_SILENT;
	sample.listed_id = m->seen->listed.id;
	sample.learner = m->seen->listed.learner;
	for (size_t i = 0; i < h->n_endpoints; i++) {
		const struct address *a = h->addresses[i];

		if (address_shows_cluster(a) && address_has_led_to(a, sample.listed_id))
			sample.usable |= a->result.sample.usable;
	}
	return sample;
}

/* ---- the report of the dead ---- */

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
	const struct address *source = member_source(h, m);
	bool found = false;

	health_add_dead(h, m->seen->listed.name, source ? source->url : "",
		source ? source->result.error.text : "added, but not started yet");
	for (size_t i = 0; i < h->n_endpoints; i++) {
		if (address_is_of(h->addresses[i], m))
			found = reported[i] = true;
	}
	return found;
}

static void health_report_dead(struct etcd_health *h)
{
	bool reported[ETCD_ENDPOINTS_MAX] = {false};
	size_t elsewhere = 0; /* dead members that may be endpoints under other addresses */

	etcd_health_forget_dead(h);
	for (size_t i = 0; i < h->n_members; i++) {
		const struct server_verdict *v = &h->seen[i].verdict;

		if (v->state == SERVER_DOWN && v->lasting && !member_is_new(h, &h->members[i]))
			elsewhere += !health_report_member(h, &h->members[i], reported);
	}
	for (size_t i = 0; i < h->n_endpoints; i++) {
		const struct address *a = h->addresses[i];

		if (a->failures < FAILURES_MIN || reported[i])
			continue;
		if (!a->n_ids && elsewhere > 0)
			elsewhere--;
		else
			health_add_dead(h, "", a->url, a->result.error.text);
	}
}

/* ---- the end of a round ---- */

static void seen_update(struct etcd_seen *seen, const struct address *source, usec_t now)
{
	enum server_state state = seen->verdict.state;
	bool answered = seen->answers, well;
	const struct etcd_member_status *status;

	seen->answers = source && state != SERVER_DOWN && state != SERVER_FOREIGN;
	if (!seen->answers)
		return;
	status = &address_result(source, seen->listed.id)->status;
	if (!answered)
		seen->answers_since = source->result_at;
	/* Time alone must not replace a voter with other data, because its data may be the right ones. */
	if (state == SERVER_DIVERGED)
		well = !seen->listed.learner;
	else
		well = state == SERVER_WORKS || state == SERVER_NO_LEADER ||
		       status->raft_applied > seen->status.raft_applied;
	if (well)
		seen->well_at = now;
	seen->status = *status;
	seen->answered_at = source->result_at;
}

static void address_count_failures(struct address *a, usec_t now)
{
	if (a->result.sample.reply != SERVER_SILENT) {
		a->failures = 0;
	} else if (!a->failures || now - a->failed_at >= a->health->config.again) {
		a->failures++;
		a->failed_at = now;
	}
}

static void health_publish(struct etcd_health *h)
{
	struct server_sample samples[ETCD_MEMBERS_MAX] = {0};
	struct server_verdict verdicts[ETCD_MEMBERS_MAX] = {0};
	struct server_round round = {
		.began = h->asked_at,
		.ended = loop_now(h->etcd->loop),
		.confirm_after = h->config.again,
		.cluster_id = h->etcd->guard.cluster_id,
		.n = h->n_members,
	};

	for (size_t i = 0; i < round.n; i++) {
		samples[i] = member_sample(h, &h->members[i]);
		verdicts[i] = h->seen[i].verdict;
	}
	round.samples = samples;
	h->polled_at = round.began;
	server_verdicts_update(&round, verdicts);
	for (size_t i = 0; i < round.n; i++) {
		h->seen[i].verdict = verdicts[i];
		seen_update(&h->seen[i], member_source(h, &h->members[i]), round.ended);
	}
	for (size_t i = 0; i < h->n; i++)
		address_count_failures(h->addresses[i], round.ended);
	if (h->reads_peers)
		h->peers_due = round.began + PEERS_PERIOD;
	health_report_dead(h);
}

/* A new fault is soon confirmed or withdrawn, and a server that lags is followed closely. */
static usec_t health_pause(const struct etcd_health *h)
{
	usec_t pause = h->config.period;

	if (h->repeat || !list_empty(&h->queued))
		return 0;
	for (size_t i = 0; i < h->n; i++) {
		if (h->addresses[i]->failures > 0 && h->addresses[i]->failures <= FAILURES_MIN)
			return h->config.again;
	}
	for (size_t i = 0; i < h->n_members; i++) {
		const struct server_verdict *v = &h->seen[i].verdict;
		bool faulty = v->state != SERVER_WORKS || v->unreached;

		if (faulty && !v->lasting)
			return h->config.again;
		if ((faulty && h->seen[i].answers) || server_verdict_is_pending(v, h->asked_at))
			pause = usec_min(pause, SERVER_LAG_MAX);
	}
	return pause;
}

/* Ends the round if all addresses have answered or failed. */
static void health_end_round(struct etcd_health *h)
{
	struct etcd_health_request *first;

	for (size_t i = 0; i < h->n; i++) {
		if (h->addresses[i]->pending)
			return;
	}
	h->phase = PHASE_IDLE;
	if (!h->config.own && h->changes != h->etcd->changes) {
		loop_timer_after(h->timer, 0);
		return;
	}
	health_publish(h);
	loop_timer_after(h->timer, health_pause(h));
	h->config.judged(h->config.arg);
	while ((first = list_first(&h->served, struct etcd_health_request, link))) {
		const struct etcd_health_request request = *first;

		etcd_health_cancel(first);
		request.done(
			request.kind == ETCD_ROUND_LISTED ? h->list_error.text : "", request.arg);
	}
}

/* ---- probing ---- */

/* True: it is an endpoint that is no server's own address, and there are too few endpoints for one per server. */
static bool address_may_balance(const struct address *a)
{
	const struct etcd_health *h = a->health;

	for (size_t i = 0; i < h->n_members; i++) {
		if (etcd_health_has_address(&h->members[i], a))
			return false;
	}
	return !h->config.own && h->n_endpoints < h->n_members && address_shows_cluster(a);
}

/* Only new connections show to which servers a load balancer leads. False: the address is done for this round. */
static bool address_repeat(struct address *a)
{
	const struct etcd_health *h = a->health;
	usec_t left = h->asked_at + h->timeout - loop_now(h->etcd->loop);

	if (!address_may_balance(a) || a->n_others + 1 >= h->n_members ||
		a->repeats >= REPEATS_PER_SERVER * h->n_members || left <= 0)
		return false;
	if (!a->others)
		a->others = xcalloc(ETCD_MEMBERS_MAX, sizeof(*a->others));
	a->repeats++;
	etcd_probe_start(a->probe, ETCD_PROBE_BALANCER, false, left);
	return true;
}

static void health_on_probed(const struct etcd_probe_result *result, void *arg)
{
	struct address *a = arg;
	const struct server_sample *s = &result->sample;
	bool ours = s->id && s->cluster_id == a->health->etcd->guard.cluster_id;

	if (!a->repeats) {
		a->result = *result;
		a->result_at = loop_now(a->health->etcd->loop);
	} else if (ours && s->read == SERVER_READ_SERVED &&
		   address_result(a, s->id)->sample.id != s->id) {
		a->others[a->n_others++] = *result;
	}
	if (ours && !address_has_led_to(a, s->id)) {
		if (a->n_ids == ARRAY_SIZE(a->ids))
			a->n_ids = 0;
		a->ids[a->n_ids++] = s->id;
	}
	a->pending = address_repeat(a);
	health_end_round(a->health);
}

static bool has_request(struct list *requests, enum etcd_round kind)
{
	struct etcd_health_request *request;

	list_foreach (request, requests, link) {
		if (request->kind == kind)
			return true;
	}
	return false;
}

static usec_t health_timeout(struct etcd_health *h)
{
	if (has_request(&h->served, ETCD_ROUND_URGENT))
		return URGENT_TIMEOUT;
	return list_empty(&h->served) ? TIMEOUT : REQUEST_TIMEOUT;
}

static bool health_needs_peers(struct etcd_health *h)
{
	bool needed = h->asked_at >= h->peers_due || has_request(&h->served, ETCD_ROUND_PLAIN) ||
		      has_request(&h->served, ETCD_ROUND_LISTED);

	for (size_t i = 0; i < h->n_members; i++)
		needed |= h->seen[i].verdict.unreached != 0;
	return needed && h->n_members > 2;
}

static void health_probe_all(struct etcd_health *h)
{
	enum etcd_probe_kind listed = h->config.own ? ETCD_PROBE_BUILTIN : ETCD_PROBE_LISTED;

	h->phase = PHASE_PROBING;
	h->repeat = false;
	h->asked_at = loop_now(h->etcd->loop);
	h->timeout = health_timeout(h);
	h->reads_peers = health_needs_peers(h);
	for (size_t i = 0; i < h->n; i++) {
		h->addresses[i]->pending = true;
		h->addresses[i]->n_others = h->addresses[i]->repeats = 0;
		etcd_probe_start(h->addresses[i]->probe,
			i < h->n_endpoints ? ETCD_PROBE_ENDPOINT : listed, h->reads_peers,
			h->timeout);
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
	a->probe = etcd_probe_new(h->etcd, url, health_on_probed, a);
	h->addresses[h->n++] = a;
	return a;
}

static void address_free(struct address *a)
{
	etcd_probe_free(a->probe);
	free(a->others);
	free(a->url);
	free(a);
}

bool etcd_health_may_ask(const char *url, bool local)
{
	struct url at;

	return strlen(url) < URL_MAX && url_parse(&at, url) == 0 &&
	       !text_starts(at.host, "169.254.") && !text_starts(at.host, "fe80:") &&
	       (local || !conf_host_is_loopback(at.host));
}

static bool has_local_endpoint(const struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_endpoints; i++) {
		if (conf_url_is_loopback(h->addresses[i]->url))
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
	struct etcd_seen before[ETCD_MEMBERS_MAX] = {0};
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
		/* These bits are for the indexes of the former list. */
		if (n != h->n_members || k != i)
			h->seen[i].verdict.unreached = 0;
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

	if (h->phase == PHASE_PROBING && has_request(&h->served, ETCD_ROUND_LISTED))
		return;
	health_take_members(h, members, n);
	for (size_t i = 0; i < n; i++) {
		if (*members[i].client)
			health_add_url(h, &h->members[i], members[i].client);
	}
	added = h->n > n_before;
	health_remove_unused(h);
	if (added)
		etcd_health_refresh(h);
	/* The round may have waited only for an address that is gone. */
	if (h->phase == PHASE_PROBING)
		loop_timer_after(h->timer, 0);
}

static void health_on_listed(const struct etcd_cluster_result *result, void *arg)
{
	struct etcd_health *h = arg;

	h->list = NULL;
	err_set(&h->list_error, 0, "%s", result->text);
	if (result->outcome == ETCD_OK) {
		h->cluster_id = result->cluster_id;
		etcd_health_take_list(h, result->members, result->n);
	}
	health_probe_all(h);
}

/* False: this round reads no list. */
static bool health_list_builtin(struct etcd_health *h)
{
	static const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_LIST};

	if (has_request(&h->served, ETCD_ROUND_URGENT))
		err_set(&h->list_error, 0, "timed out listing etcd's members");
	else if (has_request(&h->served, ETCD_ROUND_LISTED))
		h->list = etcd_cluster_ask(h->etcd, &request, health_on_listed, h);
	return h->list != NULL;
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
		(void)json_bool(it, "isLearner", &members[n].learner, NULL);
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
	uint64_t cluster_id;

	h->listing = NULL;
	/* A server that was reinstalled lists only itself. */
	if (response->rc == 0 && response->status == 200 &&
		json_parse(response->body, response->len, &answer, NULL) == 0 &&
		json_u64(answer, "header/cluster_id", &cluster_id, NULL) == 0 &&
		cluster_id == h->etcd->guard.cluster_id &&
		json_count(json_at(answer, "members")) > 0)
		health_read_list(h, json_at(answer, "members"));
	health_probe_all(h);
}

/* False: this round reads no list. */
static bool health_list_external(struct etcd_health *h)
{
	struct endpoint *endpoint = h->etcd->endpoints[h->etcd->current];
	const struct etcd_http what = {
		.path = "/cluster/member/list",
		.body = "{}",
		.body_len = strlen("{}"),
		.timeout = health_timeout(h),
		.max_body = ETCD_SMALL_ANSWER,
		.pool = ETCD_SESSION_POOL,
		.on_done = health_on_list,
		.arg = h,
	};

	return etcd_session_was_ready(endpoint) &&
	       etcd_http_send(&h->listing, endpoint, &what, NULL) == 0;
}

/* The endpoints' addresses come first, in their order. */
static void health_take_endpoints(struct etcd_health *h)
{
	h->n_endpoints = h->etcd->n;
	h->changes = h->etcd->changes;
	for (size_t i = 0; i < h->n_endpoints; i++) {
		struct address *a = health_find_address(h, h->etcd->endpoints[i]->url);
		size_t at = i;

		while (h->addresses[at] != a)
			at++;
		h->addresses[at] = h->addresses[i];
		h->addresses[i] = a;
	}
	health_remove_unused(h);
}

/* ---- the beginning of a round ---- */

/* Abandons the round that is under way. Its requests get the new one. */
static void health_begin_round(struct etcd_health *h)
{
	struct etcd_health_request *request;
	bool lists;

	http_cancel(TAKE(h->listing));
	etcd_cluster_cancel(TAKE(h->list));
	for (size_t i = 0; i < h->n; i++)
		etcd_probe_cancel(h->addresses[i]->probe);
	while ((request = list_first(&h->queued, struct etcd_health_request, link))) {
		list_del(&request->link);
		list_add_tail(&h->served, &request->link);
	}
	h->phase = PHASE_LISTING;
	h->requested = !list_empty(&h->served);
	if (!h->config.own && h->changes != h->etcd->changes)
		health_take_endpoints(h);
	lists = h->config.own ? health_list_builtin(h) : health_list_external(h);
	if (!lists)
		health_probe_all(h);
}

static void health_on_timer(void *arg)
{
	struct etcd_health *h = arg;
	/* A requested round runs to its end, or frequent requests would keep any from ending. */
	bool yields =
		h->requested ? has_request(&h->queued, ETCD_ROUND_URGENT) : !list_empty(&h->queued);

	if (h->phase == PHASE_IDLE || yields)
		health_begin_round(h);
	else if (h->phase == PHASE_PROBING)
		health_end_round(h);
}

void etcd_health_refresh(struct etcd_health *h)
{
	h->repeat = true;
	loop_timer_after(h->timer, 0);
}

struct etcd_health_request *etcd_health_request(
	struct etcd_health *h, enum etcd_round kind, etcd_health_fn *done, void *arg)
{
	struct etcd_health_request *request = xcalloc(1, sizeof(*request));

	*request = (struct etcd_health_request){.kind = kind, .done = done, .arg = arg};
	list_add_tail(&h->queued, &request->link);
	loop_timer_after(h->timer, 0);
	return request;
}

void etcd_health_cancel(struct etcd_health_request *request)
{
	if (!request)
		return;
	list_del(&request->link);
	free(request);
}

/* ---- life ---- */

struct etcd_health *etcd_health_new(struct etcd *etcd, const struct etcd_health_config *config)
{
	struct etcd_health *h = xcalloc(1, sizeof(*h));

	h->etcd = etcd;
	h->config = *config;
	list_init(&h->queued);
	list_init(&h->served);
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
	etcd_cluster_cancel(h->list);
	while (!list_empty(&h->queued))
		list_del(h->queued.next);
	while (!list_empty(&h->served))
		list_del(h->served.next);
	etcd_health_forget_dead(h);
	for (size_t i = 0; i < h->n; i++)
		address_free(h->addresses[i]);
	loop_timer_free(h->timer);
	free(h);
}

bool etcd_health_has_grpc_ports(const struct etcd_health *h)
{
	for (size_t i = h->n_endpoints; i < h->n; i++) {
		if (h->addresses[i]->result.only_grpc)
			return true;
	}
	return false;
}

const struct etcd_seen *etcd_health_members(const struct etcd_health *h, size_t *ret_n)
{
	*ret_n = h->n_members;
	return h->seen;
}

usec_t etcd_health_polled_at(const struct etcd_health *h)
{
	return h->polled_at;
}

const struct etcd_seen *etcd_health_find(const struct etcd_health *h, uint64_t id)
{
	static const struct etcd_seen unknown;

	for (size_t i = 0; i < h->n_members; i++) {
		if (h->seen[i].listed.id == id)
			return &h->seen[i];
	}
	return &unknown;
}

char *etcd_health_unusable(const struct etcd_health *h)
{
	char *ids = NULL;

	/* A member that can't use the only server has no quorum, which says more. */
	if (h->config.own || h->n_members == 1)
		return NULL;
	for (size_t i = 0; i < h->n_members; i++) {
		const struct etcd_seen *seen = &h->seen[i];
		char id[sizeof(STOPPING_SILENT) + STOPPING_ID_MAX];

		if (seen->listed.learner || !seen->verdict.since || seen->verdict.usable)
			continue;
		snprintf(id, sizeof(id), "%" PRIx64, seen->listed.id);
		stopping_add_name(&ids, id);
		if (seen->verdict.state != SERVER_DOWN)
			continue;
		snprintf(id, sizeof(id), STOPPING_SILENT "%" PRIx64, seen->listed.id);
		stopping_add_name(&ids, id);
	}
	return ids;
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
