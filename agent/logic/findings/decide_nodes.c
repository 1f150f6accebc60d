/*
 * The functions of the rows about nodes and their candidates.
 */
#include "config.h"
#include "findings/decide.h"

#include "base/mem.h"
#include "base/text.h"

/* Continues a sentence about n nodes with one of them. The caller frees the result. */
static char *example_text(const char *before, size_t n, const struct node_example *e)
{
	if (!e->node)
		return xstrdup(before);
	return xasprintf("%s%s%s", before, n == 1 ? ": " : "; for example, node ", e->node);
}

/* finding may be NULL. */
static void example_quote(struct finding *finding, const struct node_example *e)
{
	if (!finding || !e->node)
		return;
	finding_set_quote(finding, " (collective.manager=%s%s%s%s)", e->manager,
		e->no_member ? ", which is not a member" : "",
		e->candidates ? "; collective.managercandidates=" : "",
		e->candidates ? e->candidates : "");
}

/* Both may be NULL. */
static void reason_quote(struct finding *finding, const char *reason)
{
	if (finding)
		finding_set_quote(finding, ": %s", reason ? reason : "");
}

/* ---- nodes that can't be managed now ---- */

static struct finding *nodes_add(struct findings *list, enum finding_id id, size_t n,
	const char *before, const struct node_example *e)
{
	CLEANUP(freep) char *detail = example_text(before, n, e);
	struct finding *finding =
		n ? findings_add_named(list, id, NULL, n, detail, e->manager) : NULL;

	example_quote(finding, e);
	/* there is no such member to start; remedies are public, so this one does not repeat the value */
	if (finding && e->no_member)
		finding_set_remedy(finding,
			"Correct collective.manager of %s%s, or invite that server", e->node,
			n == 1 ? "" : " and the others");
	return finding;
}

void decide_orphaned(const struct facts *f, enum finding_id id, struct findings *list)
{
	nodes_add(list, id, f->nodes.orphaned, "", &f->nodes.example.orphaned);
}

void decide_left_alone(const struct facts *f, enum finding_id id, struct findings *list)
{
	nodes_add(list, id, f->nodes.left_alone, "", &f->nodes.example.left_alone);
}

void decide_stranded(const struct facts *f, enum finding_id id, struct findings *list)
{
	nodes_add(list, id, f->nodes.stranded, "", &f->nodes.example.stranded);
}

/* The findings that members decide about themselves are in the list before those about nodes. */
static bool leader_is_refused(const struct facts *f, const struct findings *list)
{
	for (size_t i = 0; i < list->n; i++) {
		enum finding_id id = finding_find(list->at[i].id);

		if ((id == FINDING_ETCD_REFUSAL || id == FINDING_WRITE_REFUSED) &&
			text_eq(list->at[i].member, f->leader))
			return true;
	}
	return false;
}

void decide_waiting(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct node_example *example = &f->nodes.example.waiting;
	size_t n = f->nodes.waiting;
	struct finding *finding;

	if (n == 0)
		return;
	if (!f->paused) {
		finding = nodes_add(list, id, n,
			n == 1 ? "is waiting for a new one" : "are waiting for a new one", example);
		finding->until = f->nodes.waiting_until;
		if (leader_is_refused(f, list))
			finding_set_remedy(finding,
				"etcd refuses requests from the leader %s, which moves the nodes: "
				"fix that first",
				f->leader);
		return;
	}
	finding = nodes_add(list, id, n, "automatic moves are paused", example);
	finding->level = LEVEL_CRITICAL;
	if (!example->no_member)
		finding_set_remedy(finding, "Start %s, or: collective resume",
			example->node ? example->manager : "the manager");
	free(finding->command);
	finding->command = xstrdup("collective resume");
}

void decide_unmanaged(const struct facts *f, enum finding_id id, struct findings *list)
{
	size_t n = f->nodes.unmanaged;
	CLEANUP(freep) char *detail = NULL;

	if (n && f->nodes.first_unmanaged)
		detail = xasprintf(
			"%s%s", n == 1 ? ": " : "; for example, node ", f->nodes.first_unmanaged);
	if (n)
		findings_add_named(list, id, NULL, n, detail, f->nodes.first_unmanaged);
}

void decide_broken_attributes(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->nodes.broken)
		reason_quote(findings_add_named(
				     list, id, NULL, f->nodes.broken, NULL, f->nodes.first_broken),
			f->nodes.why_broken);
}

void decide_kept(const struct facts *f, enum finding_id id, struct findings *list)
{
	nodes_add(list, id, f->nodes.kept, "", &f->nodes.example.kept);
}

/* These findings name no member, so that they are neither merged nor left out as a consequence of its loss. */
void decide_casualties(const struct facts *f, enum finding_id id, struct findings *list)
{
	static const struct {
		enum finding_id id;
		const char *event;
	} kinds[] = {
		[CASUALTY_CUT_OFF] = {FINDING_INSTALL_CUT_OFF, "was lost"},
		[CASUALTY_MOVED] = {FINDING_INSTALL_MOVED, "was lost"},
		[CASUALTY_INTERRUPTED] = {FINDING_INSTALL_INTERRUPTED, "was interrupted"},
		[CASUALTY_OVERDUE] = {FINDING_INSTALL_OVERDUE, "was interrupted"},
	};

	for (size_t i = 0; i < f->n_casualties; i++) {
		const struct casualty_facts *c = &f->casualties[i];
		CLEANUP(freep)
		char *detail =
			xasprintf("%s %s: %s", c->server, kinds[c->kind].event, c->noderange);

		if (kinds[c->kind].id == id)
			findings_add_named(list, id, NULL, c->n, detail, c->noderange);
	}
}

/* ---- nodes that would not fail over ---- */

/* On a single server none would. NULL: there is no finding. */
static struct finding *outlook_add(const struct facts *f, enum finding_id id, struct findings *list,
	size_t n, const char *detail)
{
	if (!n || f->n_members <= 1)
		return NULL;
	return findings_add_named(list, id, NULL, n, detail,
		f->nodes.most_affected ? f->nodes.most_affected : f->name);
}

void decide_no_other_candidate(const struct facts *f, enum finding_id id, struct findings *list)
{
	CLEANUP(freep)
	char *detail = example_text("", f->nodes.no_other, &f->nodes.example.no_other);

	example_quote(
		outlook_add(f, id, list, f->nodes.no_other, detail), &f->nodes.example.no_other);
}

void decide_unusable_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	reason_quote(outlook_add(f, id, list, f->nodes.unusable, NULL), f->nodes.why_unusable);
}

void decide_unknown_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	reason_quote(outlook_add(f, id, list, f->nodes.unknown, NULL), f->nodes.first_unknown);
}

void decide_no_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	CLEANUP(freep)
	char *detail = example_text("", f->nodes.no_candidates, &f->nodes.example.no_candidates);

	example_quote(outlook_add(f, id, list, f->nodes.no_candidates, detail),
		&f->nodes.example.no_candidates);
}

/* ---- nodes that are not where they belong ---- */

void decide_ignored_preference(const struct facts *f, enum finding_id id, struct findings *list)
{
	const char *node = f->nodes.first_ignored;

	if (f->nodes.ignored && f->n_members > 1)
		findings_add_named(list, id, NULL, f->nodes.ignored, node, node);
}

void decide_rebalance_due(const struct facts *f, enum finding_id id, struct findings *list)
{
	/* The command is refused without quorum, and during a pause. */
	if (f->nodes.to_rebalance && f->quorum && !f->paused)
		findings_add(list, id, NULL, f->nodes.to_rebalance, f->nodes.why_rebalance);
}
