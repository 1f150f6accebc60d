#include "config.h"
#include "web/metrics.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "status/gather.h"

#define PREFIX "collective_"
/* Names and values by turns. */
#define LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct printer {
	const struct metrics_facts *facts;
	const struct facts *status;
	const struct findings *findings;
	const struct metric *metric;
	struct buf *out;
	int rc; /* the first error */
};

struct metric {
	const char *name, *type;
	void (*print)(struct printer *p);
	const char *help;
	/* In place of print(): it is called for each member. */
	void (*each)(struct printer *p, const struct member_facts *m);
	size_t offset; /* of the value, in the struct that print() reads */
};

/* ---- the format ---- */

static void put(struct printer *p, const char *text, size_t len)
{
	if (p->rc == 0)
		p->rc = buf_add(p->out, text, len);
}

static void put_str(struct printer *p, const char *text)
{
	put(p, text, strlen(text));
}

static void put_label_value(struct printer *p, const char *value)
{
	while (*value) {
		size_t plain = strcspn(value, "\\\"\n");

		put(p, value, plain);
		value += plain;
		if (*value) {
			put_str(p, "\\");
			put(p, *value == '\n' ? "n" : value, 1);
			value++;
		}
	}
}

static void sample(struct printer *p, const char *suffix, const char *const *labels, double value)
{
	char number[32];

	put_str(p, PREFIX);
	put_str(p, p->metric->name);
	put_str(p, suffix);
	for (size_t i = 0; labels && labels[i]; i += 2) {
		put_str(p, i ? "," : "{");
		put_str(p, labels[i]);
		put_str(p, "=\"");
		put_label_value(p, labels[i + 1]);
		put_str(p, labels[i + 2] ? "\"" : "\"}");
	}
	snprintf(number, sizeof(number), " %.15g\n", value);
	put_str(p, number);
}

/* ---- values from the facts ---- */

static const void *field(const struct printer *p, const void *object)
{
	return (const char *)object + p->metric->offset;
}

static double seconds(usec_t t)
{
	return (double)t / (double)USEC_PER_SEC;
}

static void print_count(struct printer *p)
{
	sample(p, "", NULL, (double)*(const uint64_t *)field(p, p->facts));
}

static void print_time(struct printer *p)
{
	const usec_t *at = field(p, p->facts);

	if (*at)
		sample(p, "", NULL, seconds(*at));
}

static void print_histogram(struct printer *p)
{
	const struct histogram *h = field(p, p->facts);

	for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
		char bound[32];

		snprintf(bound, sizeof(bound), "%g", seconds(histogram_bound(i)));
		sample(p, "_bucket", LABELS("le", bound), (double)h->at_most[i]);
	}
	sample(p, "_bucket", LABELS("le", "+Inf"), (double)h->count);
	sample(p, "_sum", NULL, seconds(h->sum));
	sample(p, "_count", NULL, (double)h->count);
}

/* ---- values from the status ---- */

static void print_quorum(struct printer *p)
{
	sample(p, "", NULL, p->status->quorum);
}

static void print_tolerated(struct printer *p)
{
	if (verdict_tolerated(p->status) != TOLERATED_UNKNOWN)
		sample(p, "", NULL, verdict_tolerated(p->status));
}

static void print_nodes(struct printer *p)
{
	sample(p, "", NULL, (double)*(const size_t *)field(p, &p->status->nodes));
}

static void print_info(struct printer *p)
{
	sample(p, "",
		LABELS("name", p->status->name ? p->status->name : "", "version", PACKAGE_VERSION),
		1);
}

static void print_verdict(struct printer *p)
{
	static const char *const verdicts[] = {"ok", "degraded", "critical"};

	for (size_t i = 0; i < ARRAY_SIZE(verdicts); i++)
		sample(p, "", LABELS("verdict", verdicts[i]),
			text_eq(p->facts->status->verdict.name, verdicts[i]));
}

static void print_has_leader(struct printer *p)
{
	sample(p, "", NULL, p->status->leader && *p->status->leader);
}

/* The leader is an active member, too. */
static bool member_is(const struct printer *p, const struct member_facts *m, const char *state)
{
	const char *is = status_member_state(p->status, m);

	return text_eq(text_eq(is, "leader") ? "active" : is, state);
}

static void print_members(struct printer *p)
{
	static const char *const states[] = {"active", "offline", "unknown"};

	for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
		unsigned n = 0;

		for (size_t k = 0; k < p->status->n_members; k++)
			n += member_is(p, &p->status->members[k], states[i]);
		sample(p, "", LABELS("state", states[i]), n);
	}
}

static void print_member_active(struct printer *p, const struct member_facts *m)
{
	if (!member_is(p, m, "unknown"))
		sample(p, "", LABELS("member", m->name), member_is(p, m, "active"));
}

static void print_member_flag(struct printer *p, const struct member_facts *m)
{
	sample(p, "", LABELS("member", m->name), *(const bool *)field(p, m));
}

static void print_member_nodes(struct printer *p, const struct member_facts *m)
{
	sample(p, "", LABELS("member", m->name), (double)m->nodes);
}

static void print_member_out_of_reach(struct printer *p, const struct member_facts *m)
{
	sample(p, "", LABELS("member", m->name), (double)m->out_of_reach.nodes);
}

static void print_member_failures(struct printer *p, const struct member_facts *m)
{
	const json *failed;
	unsigned n = 0;

	json_foreach (failed, p->facts->failures)
		n += text_eq(json_text(failed), m->name);
	if (p->facts->failures)
		sample(p, "", LABELS("member", m->name), n);
}

static void print_member_etcd(struct printer *p, const struct member_facts *m)
{
	if (m->etcd_state != ETCD_STATE_NONE && m->etcd_state != ETCD_STATE_UNKNOWN)
		sample(p, "", LABELS("member", m->name, "role", status_etcd_roles[m->etcd_role]),
			m->etcd_state == ETCD_STATE_IN_SYNC);
}

static void print_findings(struct printer *p)
{
	for (enum finding_level level = LEVEL_NOTICE; level < FINDING_LEVELS; level++) {
		unsigned n = 0;

		for (size_t i = 0; i < p->findings->n; i++)
			n += !p->findings->at[i].silenced && p->findings->at[i].level == level;
		sample(p, "", LABELS("level", finding_level_name(level)), n);
	}
}

struct finding_labels {
	const char *id, *level, *member, *silenced;
};

static int compare_labels(const void *a, const void *b)
{
	const struct finding_labels *x = a, *y = b;
	int rc = strcmp(x->id, y->id);

	rc = rc ? rc : strcmp(x->member, y->member);
	rc = rc ? rc : strcmp(x->level, y->level);
	return rc ? rc : strcmp(x->silenced, y->silenced);
}

/* Findings may differ in their sentences alone, and Prometheus refuses two samples with the same labels. */
static void print_each_finding(struct printer *p)
{
	size_t n = p->findings->n;
	CLEANUP(freep) struct finding_labels *all = xcalloc(n + 1, sizeof(*all));

	for (size_t i = 0; i < n; i++) {
		const struct finding *f = &p->findings->at[i];

		all[i] = (struct finding_labels){f->id, finding_level_name(f->level), f->member,
			f->silenced ? "true" : "false"};
	}
	qsort(all, n, sizeof(*all), compare_labels);
	for (size_t i = 0; i < n; i++) {
		if (i == 0 || compare_labels(&all[i - 1], &all[i]) != 0)
			sample(p, "",
				LABELS("id", all[i].id, "level", all[i].level, "member",
					all[i].member, "silenced", all[i].silenced),
				1);
	}
}

/* ---- the table ---- */

#define FACT(name)   .offset = offsetof(struct metrics_facts, name)
#define NODES(name)  .offset = offsetof(struct node_facts, name)
#define MEMBER(name) .offset = offsetof(struct member_facts, name)

static const struct metric metrics[] = {
	{"info", "gauge", print_info,
		.help = "Always 1; the labels are this agent's name and version."},
	{"verdict", "gauge", print_verdict,
		.help = "1 for the present verdict: ok, degraded or critical."},
	{"quorum", "gauge", print_quorum, .help = "1 if this member has quorum."},
	{"serving", "gauge", print_count, FACT(serving), .help = "1 if /health answers 200."},
	{"has_leader", "gauge", print_has_leader, .help = "1 if this member knows a leader."},
	{"is_leader", "gauge", print_count, FACT(leading),
		.help = "1 if this member is the leader."},
	{"tolerated_failures", "gauge", print_tolerated,
		.help = "Further servers that the collective can lose."},
	{"members", "gauge", print_members,
		.help = "Members by state: active, offline or unknown."},
	{"member_active", "gauge", .each = print_member_active,
		.help = "1 if the member is active, 0 if it is offline."},
	{"member_draining", "gauge", .each = print_member_flag, MEMBER(draining),
		.help = "1 if the member is drained."},
	{"member_shut_down", "gauge", .each = print_member_flag, MEMBER(shut_down),
		.help = "1 if the member's server was shut down in order, and is not back."},
	{"member_recent_failures", "gauge", .each = print_member_failures,
		.help = "Times in the last hour that the member went offline without shutdown or "
			"drain."},
	{"member_etcd_in_sync", "gauge", .each = print_member_etcd,
		.help = "1 if the member's built-in etcd is in sync, 0 if it is behind or down."},
	{"member_nodes", "gauge", .each = print_member_nodes,
		.help = "Nodes that have the member as their manager."},
	{"member_nodes_out_of_reach", "gauge", .each = print_member_out_of_reach,
		.help = "Nodes whose network of BMCs answers other candidates, but not the "
			"member."},
	{"nodes", "gauge", print_nodes, NODES(all), .help = "Nodes in the database."},
	{"unmanaged_nodes", "gauge", print_nodes, NODES(unmanaged),
		.help = "Nodes that have candidates or a BMC, but no manager."},
	{"findings", "gauge", print_findings, .help = "Findings that are not silenced, by level."},
	{"finding", "gauge", print_each_finding, .help = "1 for each present finding."},
	{"failovers_total", "counter", print_count, FACT(failovers.count),
		.help = "Failovers that this member has carried out as the leader."},
	{"unplanned_failovers_total", "counter", print_count, FACT(unplanned_failovers),
		.help = "Those of them that no shutdown, drain or deletion has caused."},
	{"failover_duration_seconds", "histogram", print_histogram, FACT(failovers),
		.help = "Time from the end of a member's lease until its nodes had new managers."},
	{"moved_nodes_total", "counter", print_count, FACT(moved_nodes),
		.help = "Nodes that this member has moved as the leader, for any reason."},
	{"write_duration_seconds", "histogram", print_histogram, FACT(writes),
		.help = "Time that changes of nodes and groups took on this member."},
	{"write_errors_total", "counter", print_count, FACT(failed_writes),
		.help = "Changes of nodes and groups that were refused or have failed."},
	{"relay_duration_seconds", "histogram", print_histogram, FACT(relays),
		.help = "Time until all managers had answered a request for hardware, without "
			"consoles."},
	{"relay_errors_total", "counter", print_count, FACT(failed_relays),
		.help = "Requests for hardware that a manager did not answer."},
	{"bmcs_tried", "gauge", print_count, FACT(requested_nodes),
		.help = "Nodes for whose BMC this member had a request in the last 5 minutes."},
	{"bmcs_failed", "gauge", print_count, FACT(failed_nodes),
		.help = "Of these, the nodes whose last request has failed."},
	{"consoles", "gauge", print_count, FACT(consoles),
		.help = "Consoles that this member should log, and whose state is known."},
	{"consoles_down", "gauge", print_count, FACT(consoles_down),
		.help = "Of these, the consoles that have not been connected for 30 s."},
	{"certificate_start_timestamp_seconds", "gauge", print_time, FACT(certificate_start),
		.help = "When this member's certificate became valid."},
	{"certificate_expiry_timestamp_seconds", "gauge", print_time, FACT(certificate_end),
		.help = "When this member's certificate expires."},
	{"snapshot_timestamp_seconds", "gauge", print_time, FACT(snapshot),
		.help = "When the last snapshot of the built-in etcd was made."},
};

int metrics_print(const struct metrics_facts *facts, struct buf *out)
{
	struct printer p = {.facts = facts,
		.status = &facts->status->facts,
		.findings = &facts->status->findings,
		.out = out};

	for (size_t i = 0; i < ARRAY_SIZE(metrics) && p.rc == 0; i++) {
		p.metric = &metrics[i];
		p.rc = buf_printf(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n",
			p.metric->name, p.metric->help, p.metric->name, p.metric->type);
		if (p.metric->print)
			p.metric->print(&p);
		for (size_t k = 0; p.metric->each && k < p.status->n_members; k++)
			p.metric->each(&p, &p.status->members[k]);
	}
	return p.rc;
}
