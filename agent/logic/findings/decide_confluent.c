/*
 * What the members that have confluent must agree on: versions, keys, roles, and who holds a floating address.
 */
#include "config.h"
#include "findings/decide.h"

#include <stddef.h>

#include "base/mem.h"
#include "base/text.h"

#define NAMED_MAX  4 /* members for each value */
#define VALUES_MAX 6

bool facts_site_deploys(const char *site)
{
	return site && *site && !text_eq(site, SITE_NONE);
}

/* NULL: the member has no such value. at: its offset in struct member_facts. */
static const char *value_of(const struct member_facts *m, size_t at)
{
	const char *value = *(const char *const *)(const void *)((const char *)m + at);

	return m->active && value && *value ? value : NULL;
}

/* sets: how many checksums have been described. */
static int describe_value(struct buf *b, const struct facts *facts, size_t at, const char *value,
	bool shown, size_t sets)
{
	size_t n = 0;
	int rc = shown || text_eq(value, SITE_NONE)
			 ? buf_printf(b, "%.40s on", value)
			 : buf_str(b, sets ? "another on" : "one set on");

	for (size_t i = 0; i < facts->n_members && rc == 0; i++) {
		if (text_eq(value_of(&facts->members[i], at), value) && n++ < NAMED_MAX)
			rc = buf_printf(b, "%s %s", n > 1 ? "," : "", facts->members[i].name);
	}
	return rc == 0 && n > NAMED_MAX ? buf_printf(b, " and %zu more", n - NAMED_MAX) : rc;
}

/* Writes "3.15.6 on mgt1, mgt2; 4.0.0 on mgt3". False: all have the same. */
static bool describe(struct buf *b, const struct facts *facts, size_t at, bool shown)
{
	const char *values[VALUES_MAX];
	size_t n = 0, sets = 0;
	int rc = 0;

	for (size_t i = 0; i < facts->n_members && n < VALUES_MAX; i++) {
		const char *value = value_of(&facts->members[i], at);
		size_t k = 0;

		while (k < n && !text_eq(values[k], value))
			k++;
		if (value && k == n)
			values[n++] = value;
	}
	for (size_t k = 0; k < n && rc == 0; k++) {
		rc = buf_str(b, k ? "; " : "");
		if (rc == 0)
			rc = describe_value(b, facts, at, values[k], shown, sets);
		sets += !text_eq(values[k], SITE_NONE);
	}
	return n > 1;
}

static void decide_version(const struct facts *facts, enum finding_id id, struct findings *list,
	const char *program, size_t at)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(FINDING_TEXT_MAX);

	if (buf_printf(&b, "%s: ", program) == 0 && describe(&b, facts, at, true))
		findings_add(list, id, NULL, 0, buf_cstr(&b));
}

void decide_versions(const struct facts *facts, enum finding_id id, struct findings *list)
{
	decide_version(facts, id, list, "confluent", offsetof(struct member_facts, confluent));
	decide_version(facts, id, list, "pyghmi", offsetof(struct member_facts, pyghmi));
}

void decide_no_method(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.legacy[LEGACY_NO_METHOD].n,
		f->nodes.legacy[LEGACY_NO_METHOD].noderange);
}

void decide_megasol(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.legacy[LEGACY_MEGASOL].n,
		f->nodes.legacy[LEGACY_MEGASOL].noderange);
}

void decide_site_differs(const struct facts *facts, enum finding_id id, struct findings *list)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(FINDING_TEXT_MAX);

	if (describe(&b, facts, offsetof(struct member_facts, site), false))
		findings_add(list, id, NULL, 0, buf_cstr(&b));
}

void decide_roles_differ(const struct facts *facts, enum finding_id id, struct findings *list)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(FINDING_TEXT_MAX);

	if (describe(&b, facts, offsetof(struct member_facts, roles), false))
		findings_add(list, id, NULL, 0, buf_cstr(&b));
}

void decide_keepalived_missing(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct dependencies *d = &f->depends;
	CLEANUP(freep) char *detail = NULL;

	if (f->own.keepalived || !facts_site_deploys(f->own.site))
		return;
	if (d->keepalived_peer) {
		detail = xasprintf("runs on %s", d->keepalived_peer);
		findings_add(list, id, f->name, 0, detail);
	} else if (d->keepalived_mark) {
		finding_set_local_remedy(findings_add(list, id, f->name, 0, "did before"),
			"On %s, set it up as in deployment.md, and run systemctl enable --now "
			"keepalived; if the site has given up its floating addresses, remove %s",
			f->name, d->keepalived_mark);
	}
}

void decide_floating_unheld(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->unheld.address)
		findings_add_named(list, id, NULL, 0, f->unheld.address, f->unheld.members);
}

void decide_floating_shared(const struct facts *f, enum finding_id id, struct findings *list)
{
	CLEANUP(freep) char *detail = NULL;

	if (!f->shared.address)
		return;
	detail = xasprintf("%s: %s", f->shared.address, f->shared.members);
	findings_add(list, id, NULL, 0, detail);
}
