#include "config.h"
#include "web/metrics.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

#define PREFIX "collective_"
/* Names and values by turns. */
#define LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct printer {
	const struct metrics_facts *facts;
	const struct metric *metric;
	struct buf *out;
	int rc; /* the first error */
};

struct metric {
	const char *name, *type;
	void (*print)(struct printer *p);
	const char *help;
	/* Where print() finds the value: */
	const char *field; /* of the status, or of each member in it */
	size_t offset;	   /* in struct metrics_facts */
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

static const void *fact(const struct printer *p)
{
	return (const char *)p->facts + p->metric->offset;
}

static double seconds(usec_t t)
{
	return (double)t / (double)USEC_PER_SEC;
}

static void print_count(struct printer *p)
{
	sample(p, "", NULL, (double)*(const uint64_t *)fact(p));
}

static void print_time(struct printer *p)
{
	const usec_t *at = fact(p);

	if (*at)
		sample(p, "", NULL, seconds(*at));
}

static void print_histogram(struct printer *p)
{
	const struct histogram *h = fact(p);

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

static const char *string_of(const json *object, const char *field)
{
	const char *text = json_text(json_get(object, field));

	return text ? text : "";
}

/* A truth value counts as 0 or 1; null has no sample. */
static void sample_json(struct printer *p, const char *const *labels, const json *value)
{
	double number;
	bool flag;

	if (json_as_bool(value, &flag))
		sample(p, "", labels, flag);
	else if (json_as_number(value, &number))
		sample(p, "", labels, number);
}

static void print_field(struct printer *p)
{
	sample_json(p, NULL, json_get(p->facts->status, p->metric->field));
}

static void print_info(struct printer *p)
{
	sample(p, "",
		LABELS("name", string_of(p->facts->status, "name"), "version", PACKAGE_VERSION), 1);
}

static void print_verdict(struct printer *p)
{
	static const char *const verdicts[] = {"ok", "degraded", "critical"};

	for (size_t i = 0; i < ARRAY_SIZE(verdicts); i++)
		sample(p, "", LABELS("verdict", verdicts[i]),
			text_eq(string_of(p->facts->status, "verdict"), verdicts[i]));
}

static void print_has_leader(struct printer *p)
{
	sample(p, "", NULL, *string_of(p->facts->status, "leader") != '\0');
}

static const json *members(const struct printer *p)
{
	return json_get(p->facts->status, "members");
}

/* The leader is an active member, too. */
static const char *member_activity(const json *member)
{
	const char *state = string_of(member, "state");

	return text_eq(state, "leader") ? "active" : state;
}

static void print_members(struct printer *p)
{
	static const char *const states[] = {"active", "offline", "unknown"};

	for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
		const json *member;
		unsigned n = 0;

		json_foreach(member, members(p)) n += text_eq(member_activity(member), states[i]);
		sample(p, "", LABELS("state", states[i]), n);
	}
}

static void print_member_active(struct printer *p)
{
	const json *member;

	json_foreach(member, members(p))
	{
		if (!text_eq(member_activity(member), "unknown"))
			sample(p, "", LABELS("member", string_of(member, "name")),
				text_eq(member_activity(member), "active"));
	}
}

static void print_member_field(struct printer *p)
{
	const json *member;

	json_foreach(member, members(p))
	{
		sample_json(p, LABELS("member", string_of(member, "name")),
			json_get(member, p->metric->field));
	}
}

static void print_member_failures(struct printer *p)
{
	const json *member, *failed;

	json_foreach(member, p->facts->failures ? members(p) : NULL)
	{
		const char *name = string_of(member, "name");
		unsigned n = 0;

		json_foreach(failed, p->facts->failures) n += text_eq(json_text(failed), name);
		sample(p, "", LABELS("member", name), n);
	}
}

static void print_member_etcd(struct printer *p)
{
	const json *member;

	json_foreach(member, members(p))
	{
		const char *state = string_of(member, "etcd_state");

		if (*state && !text_eq(state, "unknown"))
			sample(p, "",
				LABELS("member", string_of(member, "name"), "role",
					string_of(member, "etcd_role")),
				text_eq(state, "in sync"));
	}
}

static bool is_silenced(const json *finding)
{
	bool silenced;

	return json_as_bool(json_get(finding, "silenced"), &silenced) && silenced;
}

static void print_findings(struct printer *p)
{
	static const char *const levels[] = {"notice", "warning", "critical"};

	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		const json *finding;
		unsigned n = 0;

		json_foreach(finding, json_get(p->facts->status, "findings")) n +=
			!is_silenced(finding) && text_eq(string_of(finding, "level"), levels[i]);
		sample(p, "", LABELS("level", levels[i]), n);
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
	const json *findings = json_get(p->facts->status, "findings"), *finding;
	CLEANUP(freep) struct finding_labels *all = xcalloc(json_count(findings) + 1, sizeof(*all));
	size_t n = 0;

	json_foreach(finding, findings)
	{
		all[n++] = (struct finding_labels){string_of(finding, "id"),
			string_of(finding, "level"), string_of(finding, "member"),
			is_silenced(finding) ? "true" : "false"};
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

#define FACT(name) .offset = offsetof(struct metrics_facts, name)

static const struct metric metrics[] = {
	{"info", "gauge", print_info,
		.help = "Always 1; the labels are this agent's name and version."},
	{"verdict", "gauge", print_verdict,
		.help = "1 for the present verdict: ok, degraded or critical."},
	{"quorum", "gauge", print_field, .field = "quorum", .help = "1 if this member has quorum."},
	{"serving", "gauge", print_count, FACT(serving), .help = "1 if /health answers 200."},
	{"has_leader", "gauge", print_has_leader, .help = "1 if this member knows a leader."},
	{"is_leader", "gauge", print_count, FACT(leading),
		.help = "1 if this member is the leader."},
	{"tolerated_failures", "gauge", print_field, .field = "tolerated",
		.help = "Further servers that the collective can lose."},
	{"members", "gauge", print_members,
		.help = "Members by state: active, offline or unknown."},
	{"member_active", "gauge", print_member_active,
		.help = "1 if the member is active, 0 if it is offline."},
	{"member_draining", "gauge", print_member_field, .field = "draining",
		.help = "1 if the member is drained."},
	{"member_shut_down", "gauge", print_member_field, .field = "shut_down",
		.help = "1 if the member's server was shut down in order, and is not back."},
	{"member_recent_failures", "gauge", print_member_failures,
		.help = "Times in the last hour that the member went offline without shutdown or "
			"drain."},
	{"member_etcd_in_sync", "gauge", print_member_etcd,
		.help = "1 if the member's built-in etcd is in sync, 0 if it is behind or down."},
	{"member_nodes", "gauge", print_member_field, .field = "nodes",
		.help = "Nodes that have the member as their manager."},
	{"nodes", "gauge", print_field, .field = "nodes", .help = "Nodes in the database."},
	{"unmanaged_nodes", "gauge", print_field, .field = "unmanaged",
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
	{"certificate_start_timestamp_seconds", "gauge", print_time, FACT(certificate_start),
		.help = "When this member's certificate became valid."},
	{"certificate_expiry_timestamp_seconds", "gauge", print_time, FACT(certificate_end),
		.help = "When this member's certificate expires."},
	{"snapshot_timestamp_seconds", "gauge", print_time, FACT(snapshot),
		.help = "When the last snapshot of the built-in etcd was made."},
};

int metrics_print(const struct metrics_facts *facts, struct buf *out)
{
	struct printer p = {.facts = facts, .out = out};

	for (size_t i = 0; i < ARRAY_SIZE(metrics) && p.rc == 0; i++) {
		p.metric = &metrics[i];
		p.rc = buf_printf(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n",
			p.metric->name, p.metric->help, p.metric->name, p.metric->type);
		p.metric->print(&p);
	}
	return p.rc;
}
