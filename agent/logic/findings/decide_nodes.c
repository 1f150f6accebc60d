/*
 * The functions of the rows about nodes and their candidates.
 */
#include "config.h"
#include "findings/decide.h"

#include "base/mem.h"

/* ---- nodes that can't be managed now ---- */

void decide_orphaned(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.orphaned, NULL);
}

void decide_left_alone(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.left_alone, NULL);
}

void decide_stranded(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.stranded, NULL);
}

void decide_waiting(const struct facts *f, enum finding_id id, struct findings *list)
{
	size_t n = f->nodes.waiting;
	struct finding *finding;

	if (n == 0)
		return;
	if (!f->paused) {
		finding = findings_add(list, id, NULL, n,
			n == 1 ? "waits for another one" : "wait for another one");
		finding->until = f->nodes.waiting_until;
		return;
	}
	finding = findings_add(list, id, NULL, n, "automatic moves are paused");
	finding->level = LEVEL_CRITICAL;
	free(finding->remedy);
	free(finding->command);
	finding->remedy = xstrdup("Start the manager, or: collective resume");
	finding->command = xstrdup("collective resume");
}

void decide_unmanaged(const struct facts *f, enum finding_id id, struct findings *list)
{
	size_t n = f->nodes.unmanaged;
	CLEANUP(freep) char *detail = NULL;

	if (n && f->nodes.first_unmanaged)
		detail = xasprintf("%s%s", n == 1 ? ": " : ", such as ", f->nodes.first_unmanaged);
	findings_add_count(list, id, n, detail);
}

void decide_kept(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->nodes.kept, NULL);
}

/* ---- nodes that would not fail over ---- */

/* On a single server none would. */
static void outlook_add(const struct facts *f, enum finding_id id, struct findings *list, size_t n,
	const char *detail)
{
	/* only the command is about that member */
	if (n && f->n_members > 1)
		*findings_add(list, id, f->nodes.most_affected ? f->nodes.most_affected : f->name,
			n, detail)
			 ->member = '\0';
}

void decide_no_other_candidate(const struct facts *f, enum finding_id id, struct findings *list)
{
	outlook_add(f, id, list, f->nodes.no_other, NULL);
}

void decide_unusable_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	outlook_add(f, id, list, f->nodes.unusable, f->nodes.why_unusable);
}

void decide_unknown_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	outlook_add(f, id, list, f->nodes.unknown, f->nodes.first_unknown);
}

void decide_no_candidates(const struct facts *f, enum finding_id id, struct findings *list)
{
	outlook_add(f, id, list, f->nodes.no_candidates, NULL);
}
