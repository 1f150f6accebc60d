/*
 * Reports the outcome of a plan.
 */
#include "config.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "plan/plan_objects.h"
#include "plan/plan_private.h"

#define REPORT_MAX ((size_t)64 << 10)
/* The greatest length of a list of names. A longer one is cut; the numbers before it still say how
 * many there are. */
#define LIST_MAX ((size_t)2 << 10)

void plan_outcome(const struct plan *plan, struct plan_outcome *ret)
{
	*ret = (struct plan_outcome){.revision = plan->revision, .why = plan->why};
	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (job->step)
			continue;
		ret->wanted++;
		ret->applied += job->state == JOB_APPLIED;
		ret->unknown += job->state == JOB_UNKNOWN;
	}
}

bool plan_next_result(const struct plan *plan, size_t *at, struct plan_result *ret)
{
	while (*at < plan->n_jobs) {
		const struct job *job = &plan->jobs[(*at)++];

		if (job->step || job->state != JOB_APPLIED)
			continue;
		*ret = (struct plan_result){.object = job->object,
			.new_name = job->to,
			.warnings = (const char *const *)job->warnings.at,
			.n_warnings = job->warnings.n};
		return true;
	}
	return false;
}

/* Returns the names of the jobs in a state, and their number; the caller frees the text. */
static char *plan_report_names(
	const struct plan *plan, bool group, enum job_state state, size_t *ret_n)
{
	CLEANUP(freep) const char **names = xcalloc(plan->n_jobs + 1, sizeof(*names));
	char *text;
	size_t n = 0, len;

	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (!job->step && job->group == group && job->state == state)
			names[n++] = job->object;
	}
	*ret_n = n;
	text = noderange_fold(names, n);
	len = strlen(text);
	if (len > LIST_MAX) {
		while (len > LIST_MAX || text[len] != ',')
			len--;
		memcpy(text + len, ",...", sizeof(",..."));
	}
	return text;
}

/* Ends the text after the last whole item within max bytes. */
static void plan_report_cut(char *text, size_t max)
{
	size_t end = 0;
	bool bracket = false;

	for (size_t i = 0; i <= max; i++) {
		if (!text[i])
			return;
		if (text[i] == '[' || text[i] == ']')
			bracket = text[i] == '[';
		else if (text[i] == ',' && !bracket)
			end = i;
	}
	text[end] = '\0';
}

char *plan_fold(const char *const *names, size_t all, size_t max)
{
	size_t n = MIN(all, (size_t)PLAN_FOLDED_MAX);
	CLEANUP(freep) char *text = noderange_fold(names, n);
	const char *last;

	if (n == all && strlen(text) <= max)
		return TAKE(text);
	last = names[all - 1];
	max -= strlen(",...,") + strlen(last);
	/* a single bracket may be too long */
	for (plan_report_cut(text, max); !*text && n > 1; plan_report_cut(text, max)) {
		n = MIN(n / 2, max / 2);
		free(text);
		text = noderange_fold(names, n);
	}
	return xasprintf("%s,...,%s", text, last);
}

char *plan_noderange(const struct plan *plan, size_t max, size_t *ret_n)
{
	CLEANUP(freep) const char **names = xcalloc(plan->n_jobs + 1, sizeof(*names));

	*ret_n = plan->n_jobs;
	for (size_t i = 0; i < plan->n_jobs; i++)
		names[i] = plan->jobs[i].object;
	return plan_fold(names, plan->n_jobs, max);
}

bool plan_next_node(const struct plan *plan, size_t *at, const char **ret, const char **ret_new)
{
	while (*at < plan->n_jobs && (plan->jobs[*at].group || plan->jobs[*at].state == JOB_FAILED))
		++*at;
	if (*at == plan->n_jobs || plan->records)
		return false;
	*ret = plan->jobs[*at].object;
	*ret_new = plan->jobs[(*at)++].to;
	return true;
}

/* Adds the outcome for the groups or for the nodes of the plan. */
static int plan_report_add(const struct plan *plan, bool group, struct buf *b)
{
	const char *noun = plan->records ? "key" : group ? "group" : "node";
	const char *done =
		group == plan->about_group || plan->backup ? plan->kind->done : "changed";
	size_t applied, failed, unknown;
	CLEANUP(freep) char *these = plan_report_names(plan, group, JOB_APPLIED, &applied);
	CLEANUP(freep) char *those = plan_report_names(plan, group, JOB_FAILED, &failed);
	CLEANUP(freep) char *others = plan_report_names(plan, group, JOB_UNKNOWN, &unknown);
	size_t wanted = applied + failed + unknown;
	int rc;

	if (wanted == 0)
		return 0;
	rc = buf_str(b, b->len ? "; " : "");
	if (rc == 0 && applied == wanted)
		rc = buf_printf(b, "%zu %s%s %s %s (%s)", applied, noun, applied == 1 ? "" : "s",
			applied == 1 ? "was" : "were", done, these);
	else if (rc == 0)
		rc = buf_printf(b, "%zu of %zu %s%s %s %s%s%s%s", applied, wanted, noun,
			wanted == 1 ? "" : "s", applied == 1 ? "was" : "were", done,
			applied ? " (" : "", these, applied ? ")" : "");
	if (rc == 0 && failed)
		rc = buf_printf(b, "; %s %s not", those, failed == 1 ? "was" : "were");
	if (rc == 0 && unknown)
		rc = buf_printf(b, "; of %s it is not known", others);
	return rc;
}

char *plan_report(const struct plan *plan)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(REPORT_MAX);
	int rc = plan_report_add(plan, plan->about_group, &b);

	if (rc == 0)
		rc = plan_report_add(plan, !plan->about_group, &b);
	if (rc == 0 && b.len == 0)
		rc = buf_str(&b, "there was nothing to do");
	if (rc == 0 && plan->why)
		rc = buf_printf(&b, ": %s", plan->why);
	if (rc == 0 && plan->why && plan->remedy)
		rc = buf_printf(&b, " (%s)", plan->remedy);
	(void)rc; /* on an error the text is cut, which is better than none */
	return xstrdup(buf_cstr(&b));
}

static int plan_report_by_bytes(const void *a, const void *b)
{
	const char *const *name_a = a, *const *name_b = b;

	return strcmp(*name_a, *name_b);
}

size_t plan_changed_names(const struct plan *plan, char ***ret)
{
	size_t n = 0, room = 0, unique = 0;
	char **names;

	for (size_t i = 0; i < plan->n_requests; i++)
		room += plan->requests[i].n + 1;
	names = xcalloc(room + 1, sizeof(*names));
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];

		if (request->attribute)
			names[n++] = request->name;
		for (size_t j = 0; j < request->n && !request->attribute; j++)
			names[n++] = request->values[j]->name;
	}
	qsort(names, n, sizeof(*names), plan_report_by_bytes);
	for (size_t i = 0; i < n; i++) {
		if (i == 0 || !text_eq(names[unique - 1], names[i]))
			names[unique++] = xstrdup(names[i]);
	}
	*ret = names;
	return unique;
}
