/*
 * A request goes to the endpoint that calls go to, or to the given URL. At an endpoint a linearizable read comes first
 * (session.c), which shows that the member works and belongs to this cluster. cluster_finish() is the only exit.
 */
#include "config.h"
#include "etcd/cluster.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client_private.h"
#include "etcd/cluster_codec.h"
#include "etcd/health.h"
#include "io/loop.h"

#define TIMEOUT	     (5 * USEC_PER_SEC)
#define READ_ATTEMPT (2 * USEC_PER_SEC)
#define REQUEST_MAX  ((size_t)4096 + ETCD_STATUS_PADDING)
#define TEXT_MAX     1024
#define ALARMS_TEXT  1024

static const struct cluster_kind {
	const char *name;
	const char *path;
	bool change; /* to be sent once, unless it was certainly not carried out */
	bool alone;  /* works without a leader */
} kinds[] = {
	[ETCD_CLUSTER_LIST] = {"list the members", "/cluster/member/list", false, false},
	[ETCD_CLUSTER_ADD] = {"add a member", "/cluster/member/add", true, false},
	[ETCD_CLUSTER_PROMOTE] = {"promote a member", "/cluster/member/promote", true, false},
	[ETCD_CLUSTER_REMOVE] = {"remove a member", "/cluster/member/remove", true, false},
	[ETCD_CLUSTER_UPDATE] = {"change the address of a member", "/cluster/member/update", true,
		false},
	[ETCD_CLUSTER_LEADER] = {"transfer etcd's leadership", "/maintenance/transfer-leadership",
		true, false},
	[ETCD_CLUSTER_STATUS] = {"status", "/maintenance/status", false, true},
	[ETCD_CLUSTER_DEFRAGMENT] = {"defragment", "/maintenance/defragment", true, true},
	[ETCD_CLUSTER_COMPACT] = {"compact", "/kv/compaction", false, false},
	[ETCD_CLUSTER_ALARMS] = {"alarms", "/maintenance/alarm", false, false},
	[ETCD_CLUSTER_DISARM] = {"clear alarms", "/maintenance/alarm", false, false},
};

struct etcd_cluster_call {
	struct etcd *etcd;
	const struct cluster_kind *kind;
	struct buf body;
	struct endpoint *at;	   /* of the given URL; NULL: any endpoint */
	struct endpoint *endpoint; /* that is asked */
	unsigned tried;		   /* bit set of endpoints */
	bool maybe;		   /* it may have been carried out */
	bool early;		   /* error in the request itself */
	usec_t deadline;
	struct loop_timer *timer;
	struct loop_defer *defer;
	struct etcd_waiter waiter;
	struct http_request *request;
	unsigned files;
	struct etcd_error error;
	struct etcd_members members;
	struct etcd_member_status status;
	struct etcd_alarms alarms;
	size_t disarmed; /* of DISARM: alarms that were looked at; 0 before they are known */
	bool disarming;
	etcd_cluster_fn *done;
	void *arg;
};

static void cluster_stop(struct etcd_cluster_call *call)
{
	list_del(&call->waiter.link);
	http_cancel(TAKE(call->request));
	loop_timer_free(TAKE(call->timer));
	loop_defer_free(TAKE(call->defer));
}

void etcd_cluster_cancel(struct etcd_cluster_call *call)
{
	if (!call)
		return;
	cluster_stop(call);
	etcd_endpoint_free(call->at);
	buf_done(&call->body);
	free(call);
}

static void format_alarms(const struct etcd_alarms *alarms, char text[ALARMS_TEXT])
{
	size_t len = 0;

	*text = '\0';
	for (size_t i = 0; i < alarms->n && len < ALARMS_TEXT; i++)
		len += (size_t)snprintf(text + len, ALARMS_TEXT - len, "%s%s %" PRIu64,
			i ? ", " : "", alarms->list[i].name, alarms->list[i].member);
}

static void cluster_finish(struct etcd_cluster_call *call, enum etcd_outcome outcome)
{
	bool good = outcome == ETCD_OK;
	char alarms[ALARMS_TEXT];
	char text[TEXT_MAX] = "";
	struct etcd_cluster_result result = {
		.outcome = outcome,
		.error = good ? ETCD_ERROR_NONE : call->error.kind,
		.text = text,
		.members = call->members.list,
		.n = call->members.n,
		.cluster_id = call->members.header.cluster_id,
		.added = call->members.added,
		.status = good && call->status.id ? &call->status : NULL,
		.alarms = alarms,
	};

	if (call->status.id)
		result.cluster_id = call->status.cluster_id;
	format_alarms(&call->alarms, alarms);
	if (!good)
		etcd_endpoint_text(
			text, sizeof(text), call->endpoint, call->kind->name, call->error.text);
	cluster_stop(call);
	call->done(&result, call->arg);
	etcd_cluster_cancel(call);
}

static void cluster_fail(struct etcd_cluster_call *call)
{
	cluster_finish(call, call->maybe ? ETCD_UNKNOWN : ETCD_REFUSED);
}

static void cluster_attempt_failed(struct etcd_cluster_call *call, bool certain)
{
	call->maybe |= !certain && call->kind->change;
	if (call->at || call->maybe ||
		(!etcd_error_of_endpoint(call->error.kind) &&
			call->error.kind != ETCD_ERROR_DROPPED)) {
		cluster_fail(call);
		return;
	}
	if (etcd_endpoint_listed(call->endpoint))
		call->tried |= 1U << call->endpoint->index;
	loop_defer_schedule(call->defer);
}

static int cluster_decode(
	struct etcd_cluster_call *call, const struct http_response *response, struct err *err)
{
	switch ((enum etcd_cluster_kind)(call->kind - kinds)) {
	case ETCD_CLUSTER_LIST:
	case ETCD_CLUSTER_ADD:
	case ETCD_CLUSTER_PROMOTE:
	case ETCD_CLUSTER_REMOVE:
	case ETCD_CLUSTER_UPDATE:
		return etcd_decode_members(&call->members, response->body, response->len, err);
	case ETCD_CLUSTER_STATUS:
		return etcd_decode_status(&call->status, response->body, response->len, err);
	case ETCD_CLUSTER_ALARMS:
	case ETCD_CLUSTER_DISARM:
		if (!call->disarming)
			return etcd_decode_alarms(
				&call->alarms, response->body, response->len, err);
		break;
	case ETCD_CLUSTER_LEADER:
	case ETCD_CLUSTER_DEFRAGMENT:
	case ETCD_CLUSTER_COMPACT:
		break;
	}
	return 0;
}

static void cluster_send(struct etcd_cluster_call *call);

/* etcd ends an alarm only for the member that has it. False: none is left. */
static bool cluster_disarm_next(struct etcd_cluster_call *call)
{
	if (call->kind != &kinds[ETCD_CLUSTER_DISARM])
		return false;
	call->disarming = true;
	while (call->disarmed < call->alarms.n) {
		const struct etcd_alarm *alarm = &call->alarms.list[call->disarmed++];

		if (!text_eq(alarm->name, "NOSPACE"))
			continue;
		buf_reset(&call->body);
		if (etcd_encode_disarm(&call->body, alarm) < 0)
			return false;
		cluster_send(call);
		return true;
	}
	return false;
}

static void cluster_on_answer(const struct http_response *response, void *arg)
{
	struct etcd_cluster_call *call = arg;
	struct err err = {""};

	call->request = NULL;
	if (etcd_http_outdated(call->etcd, response, call->files)) {
		loop_defer_schedule(call->defer);
		return;
	}
	if (!etcd_http_failed(response, &call->error)) {
		if (cluster_decode(call, response, &err) == 0) {
			if (!cluster_disarm_next(call))
				cluster_finish(call, ETCD_OK);
			return;
		}
		etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT, "%s", err.text);
	}
	cluster_attempt_failed(call,
		etcd_error_definite(call->error.kind) || (response->rc < 0 && !response->sent));
}

static void cluster_send(struct etcd_cluster_call *call)
{
	usec_t left = call->deadline - loop_now(call->etcd->loop);
	const struct etcd_http what = {
		.path = call->kind->path,
		.body = buf_cstr(&call->body),
		.body_len = call->body.len,
		.timeout = call->at || call->kind->change ? left : usec_min(left, READ_ATTEMPT),
		.max_body = ETCD_SMALL_ANSWER,
		.pool = ETCD_SESSION_POOL,
		.alone = call->kind->alone,
		.once = call->kind->change,
		.on_done = cluster_on_answer,
		.arg = call,
	};
	struct err err = {""};

	call->files = call->etcd->files;
	if (etcd_http_send(&call->request, call->endpoint, &what, &err) == 0)
		return;
	etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT, "%s", err.text);
	cluster_attempt_failed(call, true);
}

static void cluster_on_ready(int rc, void *arg)
{
	struct etcd_cluster_call *call = arg;

	if (!etcd_endpoint_listed(call->endpoint)) {
		loop_defer_schedule(call->defer);
	} else if (rc < 0) {
		call->error = call->endpoint->error;
		cluster_attempt_failed(call, true);
	} else {
		cluster_send(call);
	}
}

static void cluster_on_begin(void *arg)
{
	struct etcd_cluster_call *call = arg;
	struct etcd *etcd = call->etcd;
	size_t current = etcd->current;
	struct endpoint *next;

	if (call->early) {
		cluster_fail(call);
		return;
	}
	if (call->at) {
		call->endpoint = call->at;
		cluster_send(call);
		return;
	}
	next = etcd_pick(etcd, call->tried);
	etcd->current = current;
	if (!next) {
		cluster_fail(call);
		return;
	}
	call->endpoint = next;
	/* the list of a member that lags behind would be old; this read makes it wait */
	next->identified = false;
	etcd_session_wait(next, &call->waiter);
}

static void cluster_on_deadline(void *arg)
{
	struct etcd_cluster_call *call = arg;

	call->maybe |= call->request && call->kind->change;
	if (call->request || call->error.kind == ETCD_ERROR_NONE)
		etcd_error_set(
			&call->error, ETCD_ERROR_TRANSPORT, "timed out waiting for a response");
	cluster_fail(call);
}

struct etcd_cluster_call *etcd_cluster_ask(struct etcd *etcd,
	const struct etcd_cluster_request *request, etcd_cluster_fn *done, void *arg)
{
	struct etcd_cluster_call *call = xcalloc(1, sizeof(*call));
	usec_t timeout = request->timeout ? request->timeout : TIMEOUT;

	call->etcd = etcd;
	call->kind = &kinds[request->kind];
	call->done = done;
	call->arg = arg;
	call->deadline = usec_add(loop_now(etcd->loop), timeout);
	call->timer = loop_timer_new(etcd->loop, "etcd cluster", cluster_on_deadline, call);
	call->defer = loop_defer_new(etcd->loop, cluster_on_begin, call);
	call->waiter = (struct etcd_waiter){.ready = cluster_on_ready, .arg = call};
	buf_init(&call->body, REQUEST_MAX);
	if (etcd_encode_cluster(&call->body, request) < 0) {
		call->early = true;
		etcd_error_set(&call->error, ETCD_ERROR_TOO_LARGE, "the request is too large");
	}
	if (request->at && !etcd_health_may_ask(request->at, true)) {
		call->early = true;
		etcd_error_set(&call->error, ETCD_ERROR_REFUSED,
			"'%s' is not an allowed URL for etcd", request->at);
	} else if (request->at) {
		call->at = etcd_endpoint_new(etcd, request->at);
	}
	loop_timer_at(call->timer, call->deadline);
	loop_defer_schedule(call->defer);
	return call;
}
