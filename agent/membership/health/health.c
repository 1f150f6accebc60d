#include "config.h"
#include "health/health.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/care.h"
#include "etcd/health.h"
#include "etcd/usage.h"
#include "log/report.h"
#include "member/member.h"

#define TEXT_MAX 2000

struct health {
	struct etcd_health *etcd;
	struct etcd_usage *usage;
	struct report *report;
	bool own, has_fault;
	char *text; /* NULL: all answer */
};

static int health_add_one(struct buf *b, const struct etcd_dead *dead, bool own)
{
	const char *separator = b->len ? "; " : "";
	const char *who = *dead->name || !own ? dead->name : dead->url;

	if (*who)
		return buf_printf(b, "%s%s (%s)", separator, who, dead->why);
	return buf_printf(b, "%s%s", separator, dead->why);
}

/* The text for the log and for `show`, new; NULL: all answer. Nobody who has never set up an etcd need know that it has
 * members. */
static char *health_text_of(const struct health *h, const struct etcd_dead *dead, size_t n)
{
	CLEANUP(buf_done) struct buf names = BUF_INIT(TEXT_MAX);
	int rc = 0;

	if (n == 0)
		return NULL;
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = health_add_one(&names, &dead[i], h->own);
	if (h->own)
		return xasprintf("the database is not being replicated to %s%s", buf_cstr(&names),
			rc < 0 ? "; …" : "");
	if (n == 1)
		return xasprintf("an etcd member is not responding: %s", buf_cstr(&names));
	return xasprintf("%zu etcd members are not responding: %s%s", n, buf_cstr(&names),
		rc < 0 ? "; …" : "");
}

/* The other faults of the built-in etcd have findings of their own, and so has a lack of quorum. */
static bool health_is_fault(const struct health *h, const struct server_verdict *v)
{
	if (v->state == SERVER_DIVERGED)
		return true;
	return !h->own && v->lasting &&
	       (v->state == SERVER_FOREIGN || v->state == SERVER_CUT_OFF ||
		       v->state == SERVER_BEHIND);
}

/* Adds the servers that answer but do not work. Takes the text, which may be NULL. */
static char *health_add_faults(struct health *h, char *text)
{
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(h->etcd, &n);

	h->has_fault = false;
	for (size_t i = 0; i < n && n > 1; i++) {
		char *before = text;

		if (!health_is_fault(h, &seen[i].verdict))
			continue;
		h->has_fault = true;
		text = xasprintf("%s%sthe etcd server %s %s", before ? before : "",
			before ? "; " : "", seen[i].listed.name,
			server_state_text(seen[i].verdict.state));
		free(before);
	}
	return text;
}

/* The remedies for alarms are those of the built-in etcd. Takes the text, which may be NULL. */
static char *health_add_alarm(const struct health *h, char *text)
{
	size_t n;
	const struct etcd_seen *members = etcd_health_members(h->etcd, &n);
	const char *remedy = NULL;
	char *whole;

	for (size_t i = 0; h->own && i < n && !remedy; i++)
		remedy = etcd_care_remedy(members[i].status.errors);
	if (!remedy)
		return text;
	whole = xasprintf("%s%s%s", remedy, text ? "; " : "", text ? text : "");
	free(text);
	return whole;
}

static void health_on_judged(void *arg)
{
	struct health *h = arg;
	const struct etcd_dead *dead;
	size_t n = etcd_health_dead(h->etcd, &dead);
	char *text = health_add_alarm(h, health_add_faults(h, health_text_of(h, dead, n)));

	if (!text_eq(text, h->text))
		report_change(h->report, text,
			text	 ? text
			: h->own ? "the database is being replicated to all of its servers again"
				 : "all etcd members are responding again");
	free(h->text);
	h->text = text;
}

struct health *health_new(struct loop *loop, struct member *member, bool own, bool compacts)
{
	struct health *h = xcalloc(1, sizeof(*h));
	const struct etcd_health_config config = {.own = own, .judged = health_on_judged, .arg = h};

	h->own = own;
	h->report = report_new(loop, "etcd", 0);
	h->etcd = etcd_health_new(member_etcd(member), &config);
	h->usage = etcd_usage_new(member_etcd(member), own || compacts);
	return h;
}

void health_free(struct health *h)
{
	if (!h)
		return;
	etcd_health_free(h->etcd);
	etcd_usage_free(h->usage);
	report_free(h->report);
	free(h->text);
	free(h);
}

struct etcd_health *health_table(const struct health *h)
{
	return h->etcd;
}

struct etcd_usage *health_usage(const struct health *h)
{
	return h->usage;
}

const char *health_etcd(const struct health *h)
{
	return h->text;
}

bool health_has_fault(const struct health *h)
{
	return h->has_fault;
}
