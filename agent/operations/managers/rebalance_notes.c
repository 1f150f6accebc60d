#include "config.h"
#include "managers/rebalance_notes.h"

#include "base/mem.h"
#include "command/row_stream.h"
#include "core/planner.h"
#include "failover/node_scan.h"

enum empty_reason {
	EMPTY_NOT,
	EMPTY_OFFLINE,
	EMPTY_DRAINING,
	EMPTY_OUTAGE,
	EMPTY_UNNAMED,
	EMPTY_UNNAMED_BY_UNMANAGED,
	EMPTY_NAMED_BY_UNMANAGED,
	EMPTY_LIMIT,
	EMPTY_TOO_FEW,
	EMPTY_REASONS
};

/* For one member, and for several. */
static const char *const reasons[EMPTY_REASONS][2] = {
	[EMPTY_OFFLINE] = {"it is offline", "they are offline"},
	[EMPTY_DRAINING] = {"it is being drained; collective undrain ends that",
		"they are being drained; collective undrain ends that"},
	[EMPTY_OUTAGE] = {"it can't drive hardware; collective show says why",
		"they can't drive hardware; collective show says why"},
	[EMPTY_UNNAMED] = {"no node names it as a candidate; add it to "
			   "collective.managercandidates",
		"no node names them as candidates; add them to collective.managercandidates"},
	[EMPTY_UNNAMED_BY_UNMANAGED] = {"no node without a manager names it as a candidate",
		"no node without a manager names them as candidates"},
	[EMPTY_NAMED_BY_UNMANAGED] = {"only nodes without a manager name it as a candidate",
		"only nodes without a manager name them as candidates"},
	[EMPTY_LIMIT] = {"--max-moves was reached", "--max-moves was reached"},
	[EMPTY_TOO_FEW] = {"too few nodes name it as a candidate, and their other candidates have "
			   "none to spare",
		"too few nodes name them as candidates, and their other candidates have none to "
		"spare"},
};

struct notes {
	const struct node_scan *scan;
	bool assign;
	bool limited;	     /* the limit has ended the plan */
	struct bitset given; /* members that get a node by an assignment */
	json *list;
};

static enum empty_reason notes_reason(const struct notes *notes, uint32_t member)
{
	const struct planner *planner = node_scan_planner(notes->scan);
	const struct node_scan_named *named = node_scan_named(notes->scan);
	const struct planner_member *m = planner_member(planner, member);

	if (notes->assign ? m->nodes || bitset_has(&notes->given, member)
			  : planner_load(planner, member) > 0)
		return EMPTY_NOT;
	if (!m->active)
		return EMPTY_OFFLINE;
	if (m->draining)
		return EMPTY_DRAINING;
	if (m->outage != OUTAGE_NONE)
		return EMPTY_OUTAGE;
	if (bitset_has(notes->assign ? &named->by_unmanaged : &named->by_managed, member))
		return notes->limited ? EMPTY_LIMIT : EMPTY_TOO_FEW;
	if (notes->assign)
		return EMPTY_UNNAMED_BY_UNMANAGED;
	return bitset_has(&named->by_unmanaged, member) ? EMPTY_NAMED_BY_UNMANAGED : EMPTY_UNNAMED;
}

static void notes_add(struct notes *notes, char *text)
{
	json_add_str(notes->list, text);
	free(text);
}

static void notes_empty_members(struct notes *notes)
{
	uint32_t n_members = node_scan_real_members(notes->scan);
	const char *names[ROSTER_MAX];

	for (enum empty_reason reason = EMPTY_NOT + 1; reason < EMPTY_REASONS; reason++) {
		CLEANUP(freep) char *some = NULL;
		size_t n = 0;

		for (uint32_t i = 0; i < n_members; i++) {
			if (notes_reason(notes, i) == reason)
				names[n++] =
					planner_member(node_scan_planner(notes->scan), i)->name;
		}
		if (n == 0)
			continue;
		some = row_names_text(names, n);
		notes_add(notes, xasprintf("%s stay%s without nodes: %s", some, n == 1 ? "s" : "",
					 reasons[reason][n > 1]));
	}
}

static void notes_unassigned(struct notes *notes, enum planner_verdict verdict, const char *why)
{
	const char *const *names;
	size_t n = node_scan_nodes(notes->scan, verdict, PLANNER_NOBODY, &names);
	CLEANUP(freep) char *some = row_names_text(names, n);

	if (n)
		notes_add(notes, xasprintf("%zu node%s without a manager (%s): %s", n,
					 n == 1 ? " stays" : "s stay", some, why));
	free((void *)names);
}

static void notes_assignment(struct notes *notes, size_t max)
{
	const struct planner_move *moves;
	size_t n = planner_moves(node_scan_planner(notes->scan), &moves);
	CLEANUP(freep) char *no_candidates = NULL;
	const char *invalid;

	notes->limited = n > max;
	for (size_t i = 0; i < MIN(n, max); i++)
		bitset_add(&notes->given, moves[i].to);
	if (n)
		notes_empty_members(notes);
	if (notes->limited)
		notes_add(notes, xasprintf("%zu node%s without a manager: --max-moves was reached",
					 n - max, n - max == 1 ? " stays" : "s stay"));
	notes_unassigned(notes, PLANNER_ORPHANED, "no candidate is an active member");
	no_candidates =
		node_scan_invalid(notes->scan, &invalid)
			? xasprintf("the candidates are not set, or can't be used: %s", invalid)
			: xstrdup("collective.managercandidates is not set");
	notes_unassigned(notes, PLANNER_UNMANAGED, no_candidates);
}

static void notes_balance(struct notes *notes, size_t max)
{
	const struct planner *planner = node_scan_planner(notes->scan);
	size_t unmanaged = node_scan_named(notes->scan)->unmanaged, balanced = 0;
	size_t nodes = planner_count(planner, PLANNER_NOBODY, PLANNER_UNMANAGED);
	const struct planner_move *moves;

	for (size_t i = 0, n = planner_moves(planner, &moves); i < n; i++)
		balanced += moves[i].cause == PLANNER_BALANCED;
	notes->limited = balanced == max;
	for (uint32_t i = 0; i < node_scan_members(notes->scan); i++)
		nodes += planner_member(planner, i)->nodes;
	/* without any node, an empty member needs no explanation */
	if (nodes)
		notes_empty_members(notes);
	if (unmanaged)
		notes_add(notes,
			xasprintf("%zu node%s candidates but no manager; run: collective rebalance "
				  "--unmanaged",
				unmanaged, unmanaged == 1 ? " has" : "s have"));
}

json *rebalance_notes(const struct node_scan *scan, bool assign, size_t max)
{
	struct notes notes = {scan, assign, .given = BITSET_INIT, .list = json_new_array()};

	if (assign)
		notes_assignment(&notes, max);
	else
		notes_balance(&notes, max);
	bitset_done(&notes.given);
	return notes.list;
}
