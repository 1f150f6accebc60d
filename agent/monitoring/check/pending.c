#include "config.h"
#include "check/pending.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "findings/findings.h"
#include "model/candidates.h"
#include "model/db.h"
#include "model/deployment.h"

#define SLICE_NODES 500
#define GROUPS_MAX  64
#define NAMED_MAX   6
#define TEXT_MAX    4096

/* The nodes that have one problem for the same reason. */
struct group {
	enum finding_id id;
	char *reason;
	char *profile; /* that the reason names; NULL: none */
	struct buf names;
	size_t n;
};

/* A UUID or MAC address of a pending node, in lower case. */
struct address {
	char *text, *node;
};

struct pending {
	const char **names; /* of the members; with the next two */
	const json **reports;
	struct bitset active;
	size_t n_members;

	enum { STAGE_PENDING, STAGE_TWINS, STAGE_FINISHED } stage;
	uint32_t next;
	size_t count;
	bool pxe;
	struct address *addresses;
	size_t n_addresses;
	struct group groups[GROUPS_MAX];
	size_t n_groups;
	char *invalid; /* the first error in a node's candidates; NULL: none */
};

/* One node in one slice. */
struct visit {
	struct pending *p;
	const struct db *db;
	struct candidates *candidates;
	uint32_t node;
	struct buf text;
};

static void visit_report(
	struct visit *v, enum finding_id id, const char *reason, const char *profile)
{
	struct pending *p = v->p;
	struct group *g = p->groups;

	while (g < p->groups + p->n_groups && (g->id != id || !text_eq(g->reason, reason)))
		g++;
	/* each row keeps room for a group without a reason, which takes the rest */
	if (g == p->groups + p->n_groups && p->n_groups >= GROUPS_MAX - 8 && *reason) {
		visit_report(v, id, "", NULL);
		return;
	}
	if (g == p->groups + p->n_groups)
		p->groups[p->n_groups++] = (struct group){.id = id,
			.reason = xstrdup(reason),
			.profile = xstrdup_null(profile),
			.names = BUF_INIT(TEXT_MAX)};
	if (g->n++ < NAMED_MAX && buf_printf(&g->names, "%s%s", g->n > 1 ? ", " : "",
					  db_node_name(v->db, v->node)) < 0)
		abort();
}

/* Valid until the next call; "" if it is unset or broken. */
static const char *visit_text(struct visit *v, const struct db_value *value)
{
	return db_node_text(v->db, v->node, value, &v->text, NULL) == 0 ? buf_cstr(&v->text) : "";
}

static const char *visit_attribute(struct visit *v, const char *name)
{
	struct db_value value;

	return db_node_value(v->db, v->node, name, &value) ? visit_text(v, &value) : "";
}

/* ---- UUIDs and MAC addresses ---- */

/* NULL: confluent does not recognize a node by this attribute. */
static char *visit_address(struct visit *v, const char *name, const struct db_value *value)
{
	if (!attribute_identifies_node(name) || !*visit_text(v, value))
		return NULL;
	return text_lower_all(v->text.data, v->text.len);
}

static bool visit_on_own_address(const char *name, const struct db_value *value, void *arg)
{
	struct visit *v = arg;
	struct pending *p = v->p;
	const char *text = visit_address(v, name, value);

	if (text) {
		p->addresses = xgrow(p->addresses, p->n_addresses, sizeof(*p->addresses));
		p->addresses[p->n_addresses++] =
			(struct address){xstrdup(text), xstrdup(db_node_name(v->db, v->node))};
	}
	return true;
}

static int address_compare(const void *a, const void *b)
{
	return strcmp(((const struct address *)a)->text, ((const struct address *)b)->text);
}

static bool visit_on_any_address(const char *name, const struct db_value *value, void *arg)
{
	struct visit *v = arg;
	const struct address key = {.text = visit_address(v, name, value)};
	const struct address *found = key.text ? bsearch(&key, v->p->addresses, v->p->n_addresses,
							 sizeof(key), address_compare)
					       : NULL;
	CLEANUP(freep) char *reason = NULL;

	/* of equal addresses the search always finds the same, so each other node is reported once */
	if (!found || text_eq(found->node, db_node_name(v->db, v->node)))
		return true;
	reason = xasprintf(" (%s of %s)", found->text, found->node);
	visit_report(v, FINDING_PENDING_TWIN, reason, NULL);
	return false;
}

/* ---- profiles and candidates ---- */

static bool report_lists(const json *report, const char *list, const char *profile)
{
	const json *it;

	json_foreach (it, json_get(report, list)) {
		if (text_eq(json_text(it), profile))
			return true;
	}
	return false;
}

/* The node takes the offer of any of its candidates, so each needs the files. */
static void visit_profile(struct visit *v, const char *profile, bool pxe, const struct bitset *set)
{
	const struct pending *p = v->p;
	CLEANUP(buf_done) struct buf lacking = BUF_INIT(256);
	CLEANUP(freep) char *reason = NULL;
	bool lacks = false, no_image = false, any = false;

	for (uint32_t i = 0; i < p->n_members; i++) {
		any |= p->reports[i] != NULL;
		if (!p->reports[i] || (set && !bitset_has(set, i)))
			continue;
		if (report_lists(p->reports[i], "image", profile))
			continue;
		no_image = true;
		if (report_lists(p->reports[i], "ipxe", profile))
			continue;
		if (buf_printf(&lacking, "%s%s", lacks ? ", " : " on ", p->names[i]) < 0)
			break;
		lacks = true;
	}
	reason = xasprintf(" (%s%s)", profile, buf_cstr(&lacking));
	if (lacks || !any)
		visit_report(v, FINDING_PENDING_PROFILE, reason, profile);
	else if (!pxe && no_image)
		visit_report(v, FINDING_PENDING_PXE, reason, profile);
	else if (!pxe)
		visit_report(v, FINDING_PENDING_HTTPS, "", NULL);
}

static void visit_node(struct visit *v)
{
	struct pending *p = v->p;
	bool pxe = deployment_allows_pxe(v->db, v->node);
	CLEANUP(freep) char *profile = NULL;
	CLEANUP(bitset_done) struct bitset active = BITSET_INIT;
	size_t addresses = p->n_addresses;
	const struct bitset *set;
	const char *why = NULL;

	p->pxe |= pxe;
	if (!*visit_attribute(v, "deployment.pendingprofile"))
		return;
	profile = buf_take(&v->text);
	p->count++;
	db_node_each(v->db, v->node, visit_on_own_address, v);
	if (p->n_addresses == addresses)
		visit_report(v, FINDING_PENDING_UNKNOWN, "", NULL);
	set = candidates_of(v->candidates, v->node, NULL, &why);
	if (why) {
		visit_report(v, FINDING_PENDING_INVALID, "", NULL);
		if (!p->invalid)
			p->invalid = xstrdup(why);
		return;
	}
	bitset_copy(&active, &p->active);
	if (set)
		bitset_intersect(&active, set);
	if (bitset_empty(&active))
		visit_report(v, FINDING_PENDING_CANDIDATES, "", NULL);
	else
		visit_profile(v, profile, pxe, set);
}

bool pending_continue(struct pending *p, const struct db *db)
{
	CLEANUP(candidates_freep)
	struct candidates *candidates = candidates_new(db, p->names, p->n_members);
	struct visit v = {
		.p = p, .db = db, .candidates = candidates, .text = BUF_INIT(ATTRIBUTE_VALUE_MAX)};
	size_t work = 0, count = p->count;

	while (work < SLICE_NODES && bitset_next(db_nodes(db), p->next, &v.node)) {
		if (p->stage == STAGE_TWINS)
			db_node_each(db, v.node, visit_on_any_address, &v);
		else
			visit_node(&v);
		p->next = v.node + 1;
		/* a pending node is compared with each member */
		work += 1 + (p->count - count) * p->n_members / 8;
		count = p->count;
	}
	buf_done(&v.text);
	if (work >= SLICE_NODES)
		return false;
	p->next = 0;
	p->stage = p->stage == STAGE_PENDING && p->n_addresses ? STAGE_TWINS : STAGE_FINISHED;
	if (p->stage == STAGE_TWINS)
		qsort(p->addresses, p->n_addresses, sizeof(*p->addresses), address_compare);
	return p->stage == STAGE_FINISHED;
}

/* ---- results ---- */

bool pending_finished(const struct pending *p)
{
	return p->stage == STAGE_FINISHED;
}

size_t pending_count(const struct pending *p)
{
	return p->count;
}

bool pending_allows_pxe(const struct pending *p)
{
	return p->pxe;
}

void pending_add_findings(const struct pending *p, struct findings *list)
{
	for (const struct group *g = p->groups; g < p->groups + p->n_groups; g++) {
		CLEANUP(freep)
		char *detail = xasprintf("%s%s%s", buf_cstr(&g->names),
			g->n > NAMED_MAX ? ", and more" : "", g->reason);
		struct finding *finding =
			findings_add_named(list, g->id, NULL, g->n, detail, g->profile);

		if (g->id == FINDING_PENDING_INVALID)
			finding_set_quote(finding, ": %s", p->invalid);
	}
}

/* ---- life ---- */

void pending_add_member(struct pending *p, const char *name, bool active, const json *report)
{
	p->names = xgrow(p->names, p->n_members, sizeof(*p->names));
	p->reports = xgrow(p->reports, p->n_members, sizeof(*p->reports));
	if (active)
		bitset_add(&p->active, (uint32_t)p->n_members);
	p->names[p->n_members] = name;
	p->reports[p->n_members++] = report;
}

struct pending *pending_new(void)
{
	return xcalloc(1, sizeof(struct pending));
}

void pending_free(struct pending *p)
{
	if (!p)
		return;
	for (size_t i = 0; i < p->n_addresses; i++) {
		free(p->addresses[i].text);
		free(p->addresses[i].node);
	}
	for (size_t i = 0; i < p->n_groups; i++) {
		free(p->groups[i].reason);
		free(p->groups[i].profile);
		buf_done(&p->groups[i].names);
	}
	bitset_done(&p->active);
	free(p->addresses);
	free(p->invalid);
	free(p->reports);
	free(p->names);
	free(p);
}
