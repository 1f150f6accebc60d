#include "config.h"
#include "cluster/host_repair.h"

#include "etcd/health.h"
#include "supervisor/status.h"

/* Returns NULL if this server has no voter. */
static const struct etcd_seen *repair_find_voter(const struct host_repair_view *view)
{
	for (size_t i = 0; i < view->n; i++) {
		const struct etcd_seen *m = &view->members[i];

		if (m->listed.id == view->id && !m->listed.learner)
			return m;
	}
	return NULL;
}

static bool repair_has_diverged(const struct etcd_seen *m)
{
	return m->verdict.state == SERVER_DIVERGED && m->verdict.lasting;
}

static bool repair_majority_is_ahead(
	const struct host_repair_view *view, const struct etcd_seen *own)
{
	size_t voters = 0, ahead = 0;

	for (const struct etcd_seen *m = view->members; m < view->members + view->n; m++) {
		if (m->listed.learner)
			continue;
		voters++;
		ahead += repair_has_diverged(m) && m->status.raft_index > own->status.raft_index;
	}
	return own->verdict.state == SERVER_WORKS && 2 * ahead > voters;
}

bool host_repair_majority_works(const struct host_repair_view *view)
{
	size_t voters = 0, working = 0;

	for (const struct etcd_seen *m = view->members; m < view->members + view->n; m++) {
		if (m->listed.learner)
			continue;
		voters++;
		/* One that is about to count as diverged may have the same history as this one. */
		working += m->verdict.state == SERVER_WORKS && !m->verdict.contradictions;
	}
	return 2 * working > voters;
}

bool host_repair_is_outvoted(const struct host_repair_view *view)
{
	const struct etcd_seen *own = repair_find_voter(view);

	return own && own->verdict.state != SERVER_WORKS && host_repair_majority_works(view);
}

/* A voter that answers but has no leader is cut off by the network, which neither step changes. */
static bool repair_is_to_blame(const struct host_repair_view *view, const struct etcd_seen *own)
{
	return (own->verdict.state == SERVER_DOWN || own->verdict.state == SERVER_BEHIND) &&
	       view->process->state == SUPERVISOR_RUNNING && view->connected &&
	       host_repair_is_outvoted(view);
}

enum host_repair_step host_repair_decide(struct host_repair *r, const struct host_repair_view *view)
{
	const struct etcd_seen *own = repair_find_voter(view);
	usec_t stalled_since;

	if (!own || own->verdict.state == SERVER_WORKS)
		r->restarted = 0;
	if (!own || !r->excused_at || !repair_is_to_blame(view, own))
		r->excused_at = view->now;
	if (!own)
		return HOST_REPAIR_NONE;
	if (repair_majority_is_ahead(view, own) ||
		(repair_has_diverged(own) && host_repair_is_outvoted(view)))
		return HOST_REPAIR_REPLACE;
	stalled_since = usec_max(r->excused_at, usec_max(own->well_at, view->process->since));
	if (view->now - stalled_since < view->timeout)
		return HOST_REPAIR_NONE;
	if (!r->restarted)
		return HOST_REPAIR_RESTART;
	/* A process that can't be ended waits for its disk, and so would a new member. */
	return r->restarted == view->process->since ? HOST_REPAIR_NONE : HOST_REPAIR_REPLACE;
}
