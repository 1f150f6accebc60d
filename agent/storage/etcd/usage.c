#include "config.h"
#include "etcd/usage.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "etcd/client_private.h"
#include "io/loop.h"

#define PERIOD	    (15 * USEC_PER_SEC)
#define SOON	    USEC_PER_SEC
#define MIB	    (1 << 20)
#define STEP_MIN    ((uint64_t)256 << 10)
#define TIMEOUT	    (5 * USEC_PER_SEC)
#define METRICS_MAX ((size_t)1 << 20)
#define BYTES_MAX   1e15

struct etcd_usage {
	struct etcd *etcd;
	struct http_request *request;
	struct etcd_cluster_call *compaction;
	struct loop_timer *timer;
	struct etcd_space space;
	struct etcd_compactor compactor;
	uint64_t written; /* bytes that `space` does not include */
	uint64_t asked;	  /* the part of them from before the open request */
	bool compacts;
};

/* line: from the line break before the metric's name to the blank after it. */
static uint64_t usage_metric(const char *metrics, const char *line)
{
	const char *found = strstr(metrics, line);
	double value = found ? strtod(found + strlen(line), NULL) : 0;

	return value > 0 && value < BYTES_MAX ? (uint64_t)value : 0;
}

static void usage_on_compacted(const struct etcd_cluster_result *result, void *arg)
{
	struct etcd_usage *u = arg;

	u->compaction = NULL;
	/* Another member may have been faster. */
	if (result->outcome != ETCD_OK && result->error != ETCD_ERROR_COMPACTED)
		log_warning("etcd", "%s", result->text);
}

static void usage_on_answer(const struct http_response *response, void *arg)
{
	struct etcd_usage *u = arg;
	const char *metrics = response->rc == 0 && response->status == 200 ? response->body : "";
	struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_COMPACT};

	u->request = NULL;
	/* An etcd that is too busy to answer has no more space than before. */
	if (response->rc == -ETIMEDOUT)
		return;
	u->written -= u->asked;
	u->space = (struct etcd_space){
		.size = usage_metric(metrics, "\netcd_mvcc_db_total_size_in_bytes "),
		.used = usage_metric(metrics, "\netcd_mvcc_db_total_size_in_use_in_bytes "),
		.quota = usage_metric(metrics, "\netcd_server_quota_backend_bytes "),
		.revision =
			(int64_t)usage_metric(metrics, "\netcd_debugging_mvcc_current_revision "),
		.compacted =
			(int64_t)usage_metric(metrics, "\netcd_debugging_mvcc_compact_revision ")};
	/* A report lacks the last writes of a large change, which were still under way. */
	if (response->rc < 0 || u->asked >= STEP_MIN ||
		etcd_care_is_reserved(&u->space, u->written + u->compactor.wanted))
		loop_timer_after(u->timer, SOON);
	/* Under an alarm there are no pulses, so each new revision is a deletion. */
	if (*u->etcd->write_error.text)
		etcd_usage_deleting(u);
	if (u->compacts && !u->compaction)
		request.id = (uint64_t)etcd_care_compact(
			&u->compactor, &u->space, loop_now(u->etcd->loop));
	if (request.id)
		u->compaction = etcd_cluster_ask(u->etcd, &request, usage_on_compacted, u);
}

static void usage_poll(void *arg)
{
	struct etcd_usage *u = arg;
	const struct etcd *etcd = u->etcd;
	const struct http_tls tls = {.ca = etcd->ca,
		.certificate = etcd->certificate,
		.key = etcd->key,
		.allow_tls12 = etcd->builtin};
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

	loop_timer_after(u->timer, PERIOD);
	if (!u->request && http_send(&u->request, etcd->http, &options, NULL) == 0)
		u->asked = u->written;
}

const struct etcd_space *etcd_usage_space(const struct etcd_usage *u)
{
	return &u->space;
}

static int usage_refuse_full(const struct etcd_usage *u, struct err *err)
{
	return err_set(err, -ENOSPC,
		"etcd's database takes 80%% of its quota of %" PRIu64
		" MiB, and the remaining space "
		"is reserved for failovers: %s. If that is not enough, remove nodes or clear large "
		"attributes, or raise the quota",
		u->space.quota / MIB,
		u->compacts ? "try again in a minute, when it has been compacted"
			    : "compact it (collective etcdctl compact REVISION, which ends undo up "
			      "to there, "
			      "or etcd.compact = true)");
}

int etcd_usage_admit(struct etcd_usage *u, size_t bytes, struct err *err)
{
	bool reserved = etcd_care_is_reserved(&u->space, u->written);

	if (!reserved)
		u->written += bytes;
	if (u->written >= MAX(u->space.quota / 64, STEP_MIN) || (reserved && u->written))
		loop_timer_after(u->timer, 0);
	return reserved ? usage_refuse_full(u, err) : 0;
}

int etcd_usage_fits(struct etcd_usage *u, size_t bytes, size_t promised, struct err *err)
{
	uint64_t room = etcd_care_room(&u->space, u->written);

	if (!bytes || bytes + promised <= room)
		return 0;
	/* The next attempt is judged by a new report. */
	loop_timer_after(u->timer, 0);
	if (bytes <= room)
		return err_set(err, -ENOSPC,
			"the changes that are under way leave too little of etcd's quota for this "
			"one: try again when they have ended");
	if (etcd_care_is_small(&u->space, bytes)) {
		u->compactor.wanted = MAX(u->compactor.wanted, bytes);
		return usage_refuse_full(u, err);
	}
	return err_set(err, -ENOSPC,
		"the change needs %.1f MiB in etcd, but only %.1f MiB of its quota of %" PRIu64
		" MiB are free (a fifth is reserved for failovers), so nothing was written: set "
		"large values on a group instead of its nodes, raise the quota, or discard old "
		"values (collective etcdctl compact REVISION, which ends undo up to there)",
		(double)bytes / MIB, (double)room / MIB, u->space.quota / MIB);
}

void etcd_usage_deleting(struct etcd_usage *u)
{
	u->compactor.futile = 0;
}

struct etcd_usage *etcd_usage_new(struct etcd *etcd, bool compacts)
{
	struct etcd_usage *u = xcalloc(1, sizeof(*u));

	u->etcd = etcd;
	u->compacts = compacts;
	u->timer = loop_timer_new(etcd->loop, "etcd usage", usage_poll, u);
	loop_timer_after(u->timer, 0);
	return u;
}

void etcd_usage_free(struct etcd_usage *u)
{
	http_cancel(u->request);
	etcd_cluster_cancel(u->compaction);
	loop_timer_free(u->timer);
	free(u);
}
