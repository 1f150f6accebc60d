#include "config.h"
#include "etcd/probe.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "etcd/client_private.h"
#include "etcd/cluster_codec.h"
#include "io/loop.h"

#define METRICS_MAX ((size_t)1 << 20)

struct etcd_probe {
	struct etcd *etcd;
	struct endpoint *at; /* has the token; it is not in the client's list */
	enum etcd_probe_kind kind;
	usec_t deadline;
	bool may_log_in, wants_peers;
	bool denied; /* etcd has refused to show its status */
	struct etcd_cluster_call *call;
	struct http_request *request;
	struct loop_timer *end;
	struct etcd_probe_result result;
	void (*done)(const struct etcd_probe_result *result, void *arg);
	void *arg;
};

static void probe_on_end(void *arg)
{
	struct etcd_probe *p = arg;

	p->done(&p->result, p->arg);
}

static void probe_end(struct etcd_probe *p)
{
	loop_timer_after(p->end, 0);
}

static void probe_fail(struct etcd_probe *p, const char *why)
{
	char text[ERR_TEXT_MAX];

	p->result.sample = (struct server_sample){.reply = SERVER_SILENT};
	etcd_endpoint_text(text, sizeof(text), p->at, NULL, why);
	err_set(&p->result.error, 0, "%s", text);
	probe_end(p);
}

static void probe_take_status(struct etcd_probe *p, const struct etcd_member_status *status)
{
	p->result.status = *status;
	p->result.sample = (struct server_sample){
		.reply = SERVER_ANSWERED,
		.usable = p->kind != ETCD_PROBE_LISTED,
		.has_leader = status->leader != 0,
		.leads = status->leader == status->id,
		.cluster_id = status->cluster_id,
		.id = status->id,
		.term = status->raft_term,
		.committed = status->raft_index,
		.applied = status->raft_applied,
		.revision = status->revision,
	};
}

/* ---- the built-in etcd ---- */

static void probe_on_builtin(const struct etcd_cluster_result *result, void *arg)
{
	struct etcd_probe *p = arg;

	p->call = NULL;
	if (result->outcome != ETCD_OK) {
		probe_fail(p, result->text);
		return;
	}
	probe_take_status(p, result->status);
	probe_end(p);
}

/* ---- an external etcd ---- */

static void probe_read(struct etcd_probe *p);

static void probe_send(struct etcd_probe *p, struct etcd_http what)
{
	struct err err = {""};

	what.body_len = what.body ? strlen(what.body) : 0;
	what.timeout = usec_max(p->deadline - loop_now(p->etcd->loop), USEC_PER_MSEC);
	what.connect_timeout = what.timeout;
	what.max_body = MAX(what.max_body, ETCD_SMALL_ANSWER);
	what.pool = ETCD_SESSION_POOL;
	/* This gets a connection that is new and is not kept. */
	what.certificates = p->kind == ETCD_PROBE_BALANCER;
	what.arg = p;
	if (etcd_http_send(&p->request, p->at, &what, &err) < 0)
		probe_fail(p, err.text);
}

/* The lines are like this: etcd_network_active_peers{Local="8e9e05c5",Remote="91bc3c39"} 1 */
static void sample_read_peers(struct server_sample *sample, const char *metrics)
{
	char start[80];

	snprintf(start, sizeof(start),
		"\netcd_network_active_peers{Local=\"%" PRIx64 "\",Remote=\"", sample->id);
	while (sample->n_peers < SERVER_PEERS_MAX && (metrics = strstr(metrics, start))) {
		const char *digits = metrics + strlen(start);
		CLEANUP(freep) char *remote = xstrndup(digits, strcspn(digits, "\""));
		uint64_t id;

		metrics = digits + strlen(remote);
		if (num_hex(remote, &id) == 0 && !text_starts(metrics, "\"} 0"))
			sample->peers[sample->n_peers++] = id;
	}
}

static void probe_on_metrics(const struct http_response *response, void *arg)
{
	struct etcd_probe *p = arg;

	p->request = NULL;
	if (response->rc == 0 && response->status == 200)
		sample_read_peers(&p->result.sample, response->body);
	probe_end(p);
}

static void probe_after_read(struct etcd_probe *p)
{
	const struct etcd_http what = {
		.path = "//metrics", .max_body = METRICS_MAX, .on_done = probe_on_metrics};

	if (p->wants_peers && p->result.sample.id && p->result.sample.read != SERVER_READ_FAILED)
		probe_send(p, what);
	else
		probe_end(p);
}

/* Such an error says nothing against the server. */
static bool is_denial(enum etcd_error_kind kind)
{
	return kind == ETCD_ERROR_TOKEN || kind == ETCD_ERROR_PERMISSION ||
	       kind == ETCD_ERROR_LOGIN || kind == ETCD_ERROR_AUTH_OLD ||
	       kind == ETCD_ERROR_CERTIFICATE_NAME || kind == ETCD_ERROR_LEARNER;
}

static void probe_read_failed(struct etcd_probe *p, const struct etcd_error *error)
{
	struct server_sample *sample = &p->result.sample;

	/* A token from a later state of etcd makes requests hang. */
	secret_free(TAKE(p->at->token));
	if (is_denial(error->kind)) {
		sample->usable = false;
	} else if (sample->id || p->denied) {
		sample->reply = SERVER_ANSWERED;
		sample->read = SERVER_READ_FAILED;
		sample->has_leader = error->kind != ETCD_ERROR_NO_LEADER;
	} else {
		probe_fail(p, error->text);
		return;
	}
	probe_after_read(p);
}

static void probe_on_login(const struct http_response *response, void *arg)
{
	struct etcd_probe *p = arg;
	CLEANUP(etcd_reply_done) struct etcd_reply reply = {.token = NULL};
	struct etcd_error error;
	struct err err = {""};

	p->request = NULL;
	if (etcd_http_failed(response, &error)) {
		if (error.kind == ETCD_ERROR_AUTH_OFF)
			probe_read(p);
		else
			probe_read_failed(p, &error);
	} else if (etcd_decode_authenticate(&reply, response->body, response->len, &err) < 0) {
		probe_fail(p, err.text);
	} else {
		p->at->token = TAKE(reply.token);
		probe_read(p);
	}
}

static void probe_log_in(struct etcd_probe *p)
{
	struct buf body = BUF_INIT(ETCD_SMALL_ANSWER);
	struct etcd_http what = {.path = "/auth/authenticate", .on_done = probe_on_login};

	p->may_log_in = false;
	secret_free(TAKE(p->at->token));
	if (etcd_encode_authenticate(&body, p->etcd->user, p->etcd->password) == 0) {
		what.body = buf_cstr(&body);
		probe_send(p, what);
	} else {
		probe_fail(p, "etcd.user or its password is too long");
	}
	buf_wipe(&body);
}

static void probe_take_read(struct etcd_probe *p, const struct etcd_header *header)
{
	struct server_sample *sample = &p->result.sample;

	/* There was no status, or a load balancer has passed the two requests to different servers. */
	if (!sample->id || sample->id != header->member_id) {
		const struct etcd_member_status status = {.id = header->member_id,
			.cluster_id = header->cluster_id,
			.raft_term = header->raft_term};

		probe_take_status(p, &status);
	}
	if (!sample->applied)
		sample->revision = header->revision;
	sample->has_leader = true;
	sample->read = SERVER_READ_SERVED;
}

static void probe_on_read(const struct http_response *response, void *arg)
{
	struct etcd_probe *p = arg;
	CLEANUP(etcd_reply_done) struct etcd_reply reply = {.token = NULL};
	struct etcd_error error;
	struct err err = {""};

	p->request = NULL;
	if (etcd_http_failed(response, &error)) {
		if (p->may_log_in &&
			(error.kind == ETCD_ERROR_TOKEN || error.kind == ETCD_ERROR_AUTH_OLD))
			probe_log_in(p);
		else
			probe_read_failed(p, &error);
	} else if (etcd_decode_range(&reply, response->body, response->len, &err) < 0) {
		probe_fail(p, err.text);
	} else {
		probe_take_read(p, &reply.header);
		probe_after_read(p);
	}
}

static void probe_read(struct etcd_probe *p)
{
	const char *key = p->etcd->identity_key;
	const struct etcd_range_request range = {
		.key = key, .key_len = strlen(key), .limit = 1, .keys_only = true};
	CLEANUP(buf_done) struct buf body = BUF_INIT(ETCD_SMALL_ANSWER);
	struct etcd_http what = {.path = "/kv/range", .on_done = probe_on_read};

	if (etcd_encode_range(&body, &range) < 0) {
		probe_fail(p, "etcd.prefix is too long");
		return;
	}
	what.body = buf_cstr(&body);
	probe_send(p, what);
}

static void probe_on_status(const struct http_response *response, void *arg)
{
	struct etcd_probe *p = arg;
	struct etcd_member_status status;
	struct etcd_error error;

	p->request = NULL;
	/* A name or a certificate that is meant for other clients says nothing about the server. */
	if (p->kind == ETCD_PROBE_LISTED && (response->rc == -EPROTO || response->rc == -ENOENT)) {
		probe_end(p);
		return;
	}
	if (p->kind == ETCD_PROBE_LISTED && etcd_http_met_grpc(p->at, response)) {
		p->result.only_grpc = true;
		probe_end(p);
		return;
	}
	if (response->rc < 0) {
		secret_free(TAKE(p->at->token));
		probe_fail(p, response->why);
		return;
	}
	if (etcd_http_failed(response, &error))
		p->denied = is_denial(error.kind);
	else if (etcd_decode_status(&status, response->body, response->len, NULL) == 0)
		probe_take_status(p, &status);
	probe_read(p);
}

/* ---- life ---- */

void etcd_probe_start(struct etcd_probe *p, enum etcd_probe_kind kind, bool peers, usec_t timeout)
{
	const struct etcd_cluster_request builtin = {
		.kind = ETCD_CLUSTER_STATUS, .at = p->at->url, .timeout = timeout};
	const struct etcd_http external = {.path = "/maintenance/status",
		.body = "{}",
		.alone = true,
		.on_done = probe_on_status};

	etcd_probe_cancel(p);
	p->kind = kind;
	p->deadline = loop_now(p->etcd->loop) + timeout;
	p->may_log_in = kind == ETCD_PROBE_ENDPOINT && p->etcd->user;
	p->wants_peers = peers;
	p->denied = false;
	p->result = (struct etcd_probe_result){0};
	if (kind == ETCD_PROBE_BUILTIN)
		p->call = etcd_cluster_ask(p->etcd, &builtin, probe_on_builtin, p);
	else if (kind == ETCD_PROBE_BALANCER)
		probe_read(p);
	else
		probe_send(p, external);
}

void etcd_probe_cancel(struct etcd_probe *p)
{
	etcd_cluster_cancel(TAKE(p->call));
	http_cancel(TAKE(p->request));
	loop_timer_at(p->end, USEC_NEVER);
}

struct etcd_probe *etcd_probe_new(struct etcd *etcd, const char *url,
	void (*done)(const struct etcd_probe_result *result, void *arg), void *arg)
{
	struct etcd_probe *p = xcalloc(1, sizeof(*p));

	p->etcd = etcd;
	p->at = etcd_endpoint_new(etcd, url);
	p->end = loop_timer_new(etcd->loop, "etcd probe", probe_on_end, p);
	p->done = done;
	p->arg = arg;
	return p;
}

void etcd_probe_free(struct etcd_probe *p)
{
	etcd_probe_cancel(p);
	loop_timer_free(p->end);
	etcd_endpoint_free(p->at);
	free(p);
}
