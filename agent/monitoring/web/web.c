#include "config.h"
#include "web/web.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/snapshots.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "database/database.h"
#include "failover/executor.h"
#include "findings/merge.h"
#include "hardware/hardware.h"
#include "hardware/outcome_watch.h"
#include "hardware/relay.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/httpd.h"
#include "io/loop.h"
#include "member/member.h"
#include "record/history.h"
#include "record/orders.h"
#include "status/gather.h"
#include "status/parts.h"
#include "status/share.h"
#include "status/status.h"
#include "web/metrics.h"
#include "web/page.h"
#include "wire/history_sentence.h"
#include "write/writer.h"

#define RETRY	     (2 * USEC_PER_SEC)
#define RECENT	     (3600 * USEC_PER_SEC)
#define PAGE_HISTORY 30 /* entries */
/* A cache that is behind for a moment, as after a broken watch, takes no server out of a load balancer. */
#define CACHE_AGE_MAX (5 * USEC_PER_SEC)

struct web {
	struct web_config config;
	char *listen; /* status.listen as it is in effect; NULL: off */
	struct httpd *httpd;
	int error; /* of the last attempt to listen */
	struct loop_timer *retry;
	char *policy;
};

/* ---- load balancers ---- */

/* Why clients should use another member; NULL: this one can serve them. The verdict does not count: it is the same on
 * all members, and would take all of them out at once. */
static const char *web_obstacle(const struct web *web)
{
	const struct member_parts *parts = web->config.parts;
	const char *name = web->config.rt->identity->name;

	if (web->config.rt->stopping)
		return "collectived is stopping";
	if (!parts->member || member_removed(parts->member))
		return "this server is not a member of a collective";
	if (!member_quorum(parts->member))
		return "this member has no quorum";
	if (!member_active(parts->member))
		return "this member is not active";
	if (replica_age(member_replica(parts->member)) > CACHE_AGE_MAX)
		return "this member's cache of the database is not current";
	if (orders_drain(parts->orders, name))
		return "this member is drained";
	/* The members may share the disk of their logs, and a load balancer would then drop them all. */
	if (orders_outage(parts->orders, name) && !hardware_only_lacks_logs(parts->hardware))
		return "confluent on this member is out of service";
	return NULL;
}

static bool web_leads(const struct web *web)
{
	const struct member *member = web->config.parts->member;

	return member && member_quorum(member) && member_leads(member);
}

static int answer_check(struct httpd_answer *answer, const char *obstacle)
{
	if (obstacle)
		answer->status = 503;
	return buf_printf(&answer->body, "%s\n", obstacle ? obstacle : "ok");
}

static int answer_health(const struct web *web, struct httpd_answer *answer)
{
	return answer_check(answer, web_obstacle(web));
}

static int answer_leader(const struct web *web, struct httpd_answer *answer)
{
	return answer_check(answer, web_leads(web) ? NULL : "this server is not the leader");
}

/* ---- metrics ---- */

static void add_member_facts(const struct member_parts *parts, struct metrics_facts *facts)
{
	const struct failover_executor_totals *moves = failover_executor_totals(parts->executor);
	const struct relay_totals *relays = hardware_relay_totals(parts->hardware);
	const struct outcome_verdict *nodes = &hardware_outcomes(parts->hardware)->nodes;

	facts->failovers = moves->failovers;
	facts->unplanned_failovers = moves->unplanned;
	facts->moved_nodes = moves->moved;
	facts->relays = relays->durations;
	facts->failed_relays = relays->failed;
	facts->requested_nodes = nodes->requested;
	facts->failed_nodes = nodes->failed;
	facts->consoles = nodes->consoles;
	facts->consoles_down = nodes->consoles_down;
	if (parts->cluster) {
		const struct etcd_snapshot_record *last =
			snapshots_last(cluster_snapshots(parts->cluster));

		/* the time comes from etcd */
		if (*last->name && last->at > 0 && last->at < USEC_NEVER / USEC_PER_SEC)
			facts->snapshot = last->at * USEC_PER_SEC;
	}
}

static json *recent_failures(const struct history *history)
{
	json *names = json_new_array();
	const struct history_entry *e;
	usec_t now = clock_wall();

	list_foreach (e, history_list(history), link) {
		/* the leader's clock may be ahead */
		if (e->kind == HISTORY_OFFLINE && !e->planned && e->at > now - RECENT &&
			e->at < now + RECENT)
			json_add(names, json_new_str(e->member));
	}
	return names;
}

static int answer_metrics(const struct web *web, struct httpd_answer *answer)
{
	CLEANUP(gather_done) struct gather status = {0};
	const struct cert *certificate = web->config.rt->identity->facts;
	struct metrics_facts facts = {
		.status = &status, .serving = !web_obstacle(web), .leading = web_leads(web)};
	CLEANUP(json_freep) json *failures = NULL;
	struct writer_status writes;

	status_decide(web->config.status, &status);
	database_writes(web->config.database, &writes);
	facts.writes = writes.durations;
	facts.failed_writes = writes.errors;
	if (certificate) {
		facts.certificate_start = certificate->not_before;
		facts.certificate_end = certificate->not_after;
	}
	if (web->config.parts->member)
		add_member_facts(web->config.parts, &facts);
	if (web->config.parts->history)
		failures = recent_failures(web->config.parts->history);
	facts.failures = failures;
	answer->type = METRICS_TYPE;
	return metrics_print(&facts, &answer->body);
}

/* ---- the page ---- */

static int answer_page(const struct web *web, struct httpd_answer *answer)
{
	answer->type = "text/html; charset=utf-8";
	answer->policy = web->policy;
	return buf_str(&answer->body, web_page_html);
}

static void set_public(json *object, const char *name, const char *public_text)
{
	CLEANUP(freep) char *text = xasprintf("%s: collective status has the details", public_text);

	json_replace_str(object, name, text);
}

/* Replaces an array of findings by one without their quotes. */
static void set_public_findings(json *status, const char *name, const struct findings *list)
{
	json *array;

	json_remove(status, name);
	array = json_set(status, name, json_new_array());
	for (size_t i = 0; i < list->n; i++) {
		json *row = json_add(array, finding_to_json(&list->at[i]));

		if (list->at[i].public_text)
			set_public(row, "text", list->at[i].public_text);
	}
}

/* The reason of a failover may end like the finding `outage`: with a colon and confluent's error. The history
 * stores the reason as one string, so the colon is all that marks the error. */
static json *public_history(const struct history *history)
{
	CLEANUP(json_freep) json *latest = history ? history_latest(history, PAGE_HISTORY) : NULL;
	json *entries = json_new_array();
	const json *entry;

	json_foreach (entry, latest) {
		const char *reason = json_text(json_get(entry, "reason"));
		json *copy = json_add(entries, json_clone(entry));
		CLEANUP(freep) char *cut = NULL;
		CLEANUP(freep) char *text = NULL;

		if (!reason || !text_eq(json_text(json_get(entry, "kind")),
				       history_kind_name(HISTORY_FAILOVER)))
			continue;
		cut = xstrndup(reason, strcspn(reason, ":"));
		json_replace_str(copy, "reason", cut);
		text = history_sentence(copy);
		json_replace_str(copy, "text", text);
	}
	return entries;
}

static int answer_status(const struct web *web, struct httpd_answer *answer)
{
	CLEANUP(gather_done) struct gather g = {0};
	CLEANUP(json_freep) json *status = status_json_of(web->config.status, &g);
	CLEANUP(findings_done) struct findings lines = {0};

	set_public_findings(status, "findings", &g.findings);
	if (findings_merge(&g.findings, &lines) != SIZE_MAX)
		set_public_findings(status, "merged", &lines);
	if (g.verdict.quotes)
		set_public(status, "summary", g.verdict.public_summary);
	json_set(status, "history", public_history(status_history(web->config.status)));
	/* the browser's clock may differ */
	json_set_seconds(status, "now", clock_wall());
	answer->type = "application/json";
	return json_print(status, &answer->body);
}

/* ---- the listener ---- */

static int web_on_request(const char *path, struct httpd_answer *answer, void *arg)
{
	static const struct {
		const char *path;
		int (*answer)(const struct web *web, struct httpd_answer *answer);
	} routes[] = {
		{"/", answer_page},
		{"/status.json", answer_status},
		{"/metrics", answer_metrics},
		{"/health", answer_health},
		{"/leader", answer_leader},
	};
	int rc;

	for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
		if (text_eq(path, routes[i].path))
			return routes[i].answer(arg, answer);
	}
	answer->status = 404;
	rc = buf_str(&answer->body, "not found; the paths are:");
	for (size_t i = 0; i < ARRAY_SIZE(routes) && rc == 0; i++)
		rc = buf_printf(&answer->body, " %s", routes[i].path);
	return rc < 0 ? rc : buf_str(&answer->body, "\n");
}

static const char *listen_remedy(int rc)
{
	if (rc == -EADDRINUSE)
		return "stop the program that is using the port (see ss -ltnp), or choose another "
		       "port";
	if (rc == -EACCES)
		return "choose a port above 1023";
	return "choose an address of this server";
}

static void web_listen(void *arg)
{
	struct web *web = arg;
	struct err err = {""};
	int rc = httpd_new(
		&web->httpd, web->config.rt->loop, web->listen, web_on_request, web, &err);

	if (rc == 0) {
		log_info("http", "status page and metrics at http://%s/", web->listen);
		status_report(web->config.status, FINDING_STATUS_LISTEN, NULL);
		return;
	}
	err_wrap(&err, rc, "cannot listen on %s", web->listen);
	status_report(web->config.status, FINDING_STATUS_LISTEN, err.text);
	if (rc != web->error)
		log_error("http",
			"status.listen: %s; %s. The agent runs without the status page and "
			"metrics, and keeps trying",
			err.text, listen_remedy(rc));
	web->error = rc;
	loop_timer_after(web->retry, RETRY);
}

void web_reload(struct web *web)
{
	const char *listen = web->config.rt->conf->status.listen;

	if (web->httpd && text_eq(listen, web->listen))
		return;
	httpd_free(TAKE(web->httpd));
	loop_timer_at(web->retry, USEC_NEVER);
	free(web->listen);
	web->listen = xstrdup_null(listen);
	web->error = 0;
	if (listen)
		web_listen(web);
	else
		status_report(web->config.status, FINDING_STATUS_LISTEN, NULL);
}

struct web *web_new(const struct web_config *config)
{
	struct web *web = xcalloc(1, sizeof(*web));

	web->config = *config;
	web->policy = web_page_policy();
	web->retry = loop_timer_new(config->rt->loop, "status.listen", web_listen, web);
	web_reload(web);
	return web;
}

void web_free(struct web *web)
{
	if (!web)
		return;
	httpd_free(web->httpd);
	loop_timer_free(web->retry);
	free(web->listen);
	free(web->policy);
	free(web);
}
