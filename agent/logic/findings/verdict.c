#include "config.h"
#include "findings/verdict.h"

#include <stdio.h>

#include "base/macros.h"
#include "findings/merge.h"

static int verdict_eligible(const struct facts *f)
{
	int n = 0;

	for (size_t i = 0; i < f->n_members; i++)
		n += f->members[i].eligible;
	return n;
}

int verdict_allowed(const struct facts *f)
{
	int servers = verdict_eligible(f);
	int voters = f->etcd.external ? (int)f->etcd.voters : MIN(servers, (int)f->etcd.wanted);

	return MAX(0, MIN((voters - 1) / 2, servers - 1));
}

int verdict_tolerated(const struct facts *f)
{
	if (f->standalone)
		return 0;
	if (!f->quorum || !f->etcd.voters || f->etcd.unknown || !f->nodes.known)
		return TOLERATED_UNKNOWN;
	return (int)f->tolerance.all;
}

static const char *verdict_why_not_redundant(const struct facts *f)
{
	if (f->n_members <= 1)
		return "there is only one server";
	if (verdict_eligible(f) <= 1)
		return "only one member is eligible to lead";
	if (f->etcd.external)
		return "the external etcd has fewer than three members";
	return f->n_members == 2 ? "that takes a third server"
				 : "that takes a third member that is eligible to lead";
}

static void verdict_repeat(struct verdict *v, const struct finding *line, const char *more)
{
	snprintf(v->summary, sizeof(v->summary), "%s%s", line->text, more);
	v->quotes = line->public_text != NULL;
	if (v->quotes)
		snprintf(v->public_summary, sizeof(v->public_summary), "%s", line->public_text);
}

static void verdict_summarize(
	const struct facts *f, const struct findings *list, size_t serious, struct verdict *v)
{
	char *dst = v->summary;
	const size_t size = sizeof(v->summary);
	int tolerated = verdict_tolerated(f);
	const char *nodes = f->tolerance.nodes.text;
	bool redundant = verdict_allowed(f) > 0, critical;
	CLEANUP(findings_done) struct findings lines = {0};
	size_t first = findings_merge(list, &lines);
	const struct finding *merged = first < lines.n ? &lines.at[first] : NULL;

	critical = serious && list->at[0].level == LEVEL_CRITICAL;
	if (critical && !f->quorum && !f->removed)
		snprintf(dst, size, "%s has no quorum", f->name);
	else if (!critical && merged && !merged->silenced && merged->level == LEVEL_WARNING &&
		 (first == 0 || finding_find(merged->id) == FINDING_OFFLINE))
		verdict_repeat(v, merged,
			redundant && tolerated == 0 ? "; it can lose no further server" : "");
	else if (!critical && redundant && tolerated == 0 && !f->tolerance.servers)
		snprintf(dst, size, "it can lose no further server");
	else if (critical || serious == 1)
		verdict_repeat(v, &lines.at[0], "");
	else if (serious)
		snprintf(dst, size, "there are %zu warnings", serious);
	else if (!redundant)
		snprintf(
			dst, size, "it is not redundant, because %s", verdict_why_not_redundant(f));
	else if (tolerated == TOLERATED_UNKNOWN)
		snprintf(dst, size, "it is not known how many servers it can lose");
	else if (tolerated == 0 && *nodes)
		snprintf(dst, size, "its database is redundant, but %s", nodes);
	else if (tolerated == 0)
		snprintf(dst, size, "it can lose no further server");
	else
		snprintf(dst, size, "it can lose %d server%s%s%s", tolerated,
			tolerated == 1 ? "" : "s", *nodes ? " but no more, because " : "", nodes);
}

void verdict_decide(const struct facts *f, const struct findings *list, struct verdict *ret)
{
	static const char *const names[FINDING_LEVELS] = {"ok", "degraded", "critical"};
	const struct finding *worst = list->n && !list->at[0].silenced ? list->at : NULL;
	size_t serious = 0;

	for (size_t i = 0; i < list->n; i++)
		serious += !list->at[i].silenced && list->at[i].level > LEVEL_NOTICE;
	ret->name = names[worst ? worst->level : LEVEL_NOTICE];
	ret->health = worst ? finding_level_name(worst->level) : "ok";
	ret->quotes = false;
	verdict_summarize(f, list, serious, ret);
}
